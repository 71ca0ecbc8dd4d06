package clock

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops/platform/vercel"
)

// promotingApp is a rolledBackApp whose promotion takes time.
type promotingApp struct {
	rolledBackApp
	isPromoting bool
}

func (p *promotingApp) ReadProduction(ctx context.Context) (vercel.Production, error) {
	if !p.isPromoting {
		return p.rolledBackApp.ReadProduction(ctx)
	}
	promotion := vercel.LastChange{Kind: vercel.Promote, At: p.promotedAt, Status: "in-progress"}
	return vercel.Production{LiveDeployment: "dpl_old", LastChange: promotion}, nil
}

func TestWaitingDeploymentIsClosedOnlyWhenItsPromotionHasFinished(t *testing.T) {
	n := newSchedulerFixture(t, func(d *BackupSettings) { d.Schedule = nil })
	web := &promotingApp{}
	web.builds = []vercel.Deployment{{ID: "dpl_fix", ReadyAt: testStart.Add(minute), State: vercel.Ready}}
	n.Apps = []command.App{{Name: "web", Target: orders, Deployments: web}}
	n.advanceAndTick(t, minute)

	web.promotedAt = testStart.Add(time.Hour)
	web.isPromoting = true
	if messages := n.advanceAndTick(t, minute); messages != "" {
		t.Errorf("messages during the promotion = %s, want none", messages)
	}

	web.isPromoting = false
	if messages := n.advanceAndTick(t, minute); !strings.Contains(messages, "automatically again") {
		t.Errorf("messages = %s, want that pushes go live automatically again", messages)
	}
}
