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
	n.MergedMigrations = MergedMigrations{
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
	} {
		outcome = tt.outcome
		if messages := n.advanceAndTick(t, minute); (messages == "") != (tt.want == "") || !strings.Contains(messages, tt.want) {
			t.Errorf("%s: messages = %q, want %q", tt.name, messages, tt.want)
		}
	}
}
