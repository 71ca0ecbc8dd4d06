package commands

import (
	"strings"
	"testing"

	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops/postgres"
	"github.com/dbbot/dbbot/ops/testkit/emulator"
)

func TestReleaseFindingsReportMigratingBuildAndMissingMigrations(t *testing.T) {
	t.Parallel()
	r, end := newReleaseFixture(t)
	defer end()
	r.tools.Apps = []command.App{r.app}
	if got := r.tools.SplitBySubject().Releases.ReleaseFindings(t.Context(), orders); len(got) != 0 {
		t.Errorf("findings = %+v, want none", got)
	}
	r.branch = fakeBranch{2}
	r.vercel.Deploy(emulator.Build{
		ID: "dpl_self", SHA: commitSHA(0), Created: noon, ReadyAt: noon, LogLines: []string{"> web@1.0.0 build", "> prisma generate && prisma migrate deploy && next build"},
	})
	if _, err := r.app.Deployments.ReleaseDeployment(t.Context(), "dpl_self", nil, confirmRelease); err != nil { // somebody forces it
		t.Fatal(err)
	}
	got := r.tools.SplitBySubject().Releases.ReleaseFindings(t.Context(), orders)
	if len(got) != 2 || got[0].Summary != "it runs prisma migrate deploy itself" || !strings.Contains(got[1].Summary, "and not all of its migrations have run") {
		t.Errorf("findings = %+v, want a build that migrates, and missing migrations", got)
	}
	r.tools.Reader = fakeReader(fakeStatus{"orders": {ReportHeader: postgres.ReportHeader{Target: orders, At: noon}}})
	if output := r.tools.SplitBySubject().Overview.ReadDatabaseStatus(t.Context(), orders).BuildReport().SummarizeProblems().String(); !strings.Contains(output, "not all of its migrations have run") {
		t.Errorf("status = %s, want the missing migrations", output)
	}
}
