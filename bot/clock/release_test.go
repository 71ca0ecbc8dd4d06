package clock

import (
	"context"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/releases"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/platform/vercel"
)

// People are told once that a build is live, when visitors get it and not when dbbot no longer holds it back.
func TestHeldReleaseIsAnnouncedOnceWhenItGoesLive(t *testing.T) {
	n := newSchedulerFixture(t, func(d *BackupSettings) { d.Schedule = nil })
	var outcome releases.ReleaseOutcome
	n.Apps = []command.App{{Name: "web", Target: orders, Deployments: &rolledBackApp{}, ReleaseAfterMigrations: true}}
	n.merges = mergeFuncs{
		ReleaseApp: func(context.Context, command.App, func(vercel.Deployment) error) (releases.ReleaseOutcome, error) {
			return outcome, nil
		},
		FindUnmigratedReleases: func(context.Context, ops.Target) ([]ops.Finding, error) { return nil, nil },
	}
	build := func(id string) vercel.Deployment { return vercel.Deployment{ID: id} }
	for _, tt := range []struct {
		name    string
		outcome releases.ReleaseOutcome
		want    string // empty if nobody is told
	}{
		{"it waits for its migrations", releases.ReleaseOutcome{Live: build("dpl_0"), WaitingIDs: []string{"dpl_1"}}, ""},
		{"Vercel holds it back", releases.ReleaseOutcome{Live: build("dpl_0"), Released: build("dpl_1")}, ""},
		{"Vercel holds it back for long", releases.ReleaseOutcome{Live: build("dpl_0"), Released: build("dpl_1"), Blocked: build("dpl_1"), BlockedReason: "Vercel waits."}, "dpl_1 is not live. Vercel waits."},
		{"it is still held back", releases.ReleaseOutcome{Live: build("dpl_0"), Released: build("dpl_1"), Blocked: build("dpl_1"), BlockedReason: "Vercel waits."}, ""},
		{"it is live", releases.ReleaseOutcome{Live: build("dpl_1")}, "dpl_1 is live. Its migrations ran first."},
		{"it stays live", releases.ReleaseOutcome{Live: build("dpl_1")}, ""},
		{"without migrations", releases.ReleaseOutcome{Live: build("dpl_2"), Released: build("dpl_2")}, ""},
		{"another one waits", releases.ReleaseOutcome{Live: build("dpl_2"), WaitingIDs: []string{"dpl_3"}}, ""},
		{"somebody forces it", releases.ReleaseOutcome{Live: build("dpl_3")}, ""},
		{"one needs a person", releases.ReleaseOutcome{Live: build("dpl_3"), Blocked: build("dpl_4"), BlockedReason: "No commit."}, "dpl_4 is not live."},
		{"a person promotes it", releases.ReleaseOutcome{Live: build("dpl_4")}, "dpl_4 is live, and waits no longer."},
		{"it stays live too", releases.ReleaseOutcome{Live: build("dpl_4")}, ""},
		{"one with a drop waits", releases.ReleaseOutcome{Live: build("dpl_4"), WaitingIDs: []string{"dpl_5"}}, ""},
		{"the drop is deferred", releases.ReleaseOutcome{Live: build("dpl_5"), Released: build("dpl_5"), HasDeferredMigrations: true}, "can run now."},
		{"another one needs a person", releases.ReleaseOutcome{Blocked: build("dpl_6")}, "dpl_6 is not live."},
		{"it is outdated", releases.ReleaseOutcome{Outdated: []vercel.Deployment{build("dpl_6")}}, "waits no longer."},
	} {
		n.restart()
		outcome = tt.outcome
		if messages := n.advanceAndTick(t, minute); (messages == "") != (tt.want == "") || !strings.Contains(messages, tt.want) {
			t.Errorf("%s: messages = %q, want %q", tt.name, messages, tt.want)
		}
	}
}

func TestBuildsThatAreNoLongerStagedAreReportedInOneMessage(t *testing.T) {
	n := newSchedulerFixture(t, func(d *BackupSettings) { d.Schedule = nil })
	project := &rolledBackApp{}
	n.Apps = []command.App{{Name: "web", Target: orders, Deployments: project, ReleaseAfterMigrations: true}}
	n.merges.ReleaseApp = func(context.Context, command.App, func(vercel.Deployment) error) (r releases.ReleaseOutcome, _ error) {
		return r, nil
	}

	for i, tt := range []struct {
		err  error
		want string // empty if nobody is told
	}{
		{nil, ""},
		{ops.ErrUnavailable, ""},
		{vercel.ErrNotStaged, "C0ORDERS: New builds of web do not wait for their migrations"},
		{vercel.ErrNotStaged, ""},
		{ops.ErrUnavailable, ""},
		{nil, "C0ORDERS, update: New builds of web wait again"},
		{nil, ""},
		{vercel.ErrNotStaged, "C0ORDERS: New builds of web do not wait for their migrations"},
	} {
		n.restart()
		project.stagingErr = tt.err
		if messages := n.advanceAndTickDespiteErrors(t, minute); (messages == "") != (tt.want == "") || !strings.HasPrefix(messages, tt.want) {
			t.Errorf("minute %d: messages = %q, want %q", i, messages, tt.want)
		}
	}
}
