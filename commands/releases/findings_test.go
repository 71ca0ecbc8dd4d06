package releases_test

import (
	"strings"
	"testing"

	"github.com/dbbot/dbbot/commands/command"
	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/ops/testkit/emulator"
)

func TestReleaseFindingsReportMigratingBuildAndMissingMigrations(t *testing.T) {
	t.Parallel()
	r, end := NewReleaseFixture(t)
	defer end()
	r.Apps = []command.App{r.App}
	if got := newTools(r.Project).ReleaseFindings(t.Context(), Orders); len(got) != 0 {
		t.Errorf("findings = %+v, want none", got)
	}
	r.Branch = FakeBranch{2}
	r.Vercel.Deploy(emulator.Build{
		ID: "dpl_self", SHA: CommitSHA(0), Created: Noon, ReadyAt: Noon, LogLines: []string{"> web@1.0.0 build", "> prisma generate && prisma migrate deploy && next build"},
	})
	if _, err := r.App.Deployments.ReleaseDeployment(t.Context(), "dpl_self", nil, ConfirmRelease); err != nil { // somebody forces it
		t.Fatal(err)
	}
	got := newTools(r.Project).ReleaseFindings(t.Context(), Orders)
	if len(got) != 2 || got[0].Summary != "it runs prisma migrate deploy itself" || !strings.Contains(got[1].Summary, "but 0002_step has not run") {
		t.Errorf("findings = %+v, want a build that migrates, and missing migrations", got)
	}
}
