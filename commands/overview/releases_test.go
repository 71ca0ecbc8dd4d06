package overview_test

import (
	"io/fs"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/commands/command"
	. "github.com/dbbot/dbbot/commands/commandtest"
	. "github.com/dbbot/dbbot/commands/wiredtest"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/emulator"
)

func TestStatusNamesMigrationsThatTheLiveReleaseLacks(t *testing.T) {
	t.Parallel()
	r, end := NewReleaseFixture(t)
	defer end()
	r.Apps = []command.App{r.App}
	r.Branch = FakeBranch{2}

	r.Vercel.Deploy(emulator.Build{ID: "dpl_forced", SHA: CommitSHA(0), Created: Noon, ReadyAt: Noon})
	_, err := r.App.Deployments.ReleaseDeployment(t.Context(), "dpl_forced", nil, ConfirmRelease)
	testkit.FailOnError(t, err)

	tools := NewProjectTools(r.Project)
	tools.SetStatus(FakeStatus{"orders": {ReportHeader: postgres.ReportHeader{Target: Orders, At: Noon}}})
	report := tools.Subjects().Overview.ReadDatabaseStatus(t.Context(), command.Asker{}, Orders).BuildReport()

	output := strings.Join(report.OverviewSection("status").FormatLines(), "\n")
	if !strings.Contains(output, "but 0002_step has not run") {
		t.Errorf("status = %s, want the missing migrations", output)
	}
}

// unreachableBranch has the content that dbbot read last.
type unreachableBranch struct{ FakeBranch }

func (u *unreachableBranch) ReadFolderOrLastKnown(dir, at string, wait time.Duration) (fs.FS, planner.Commit, error) {
	files, commit, err := u.FakeBranch.ReadFolderOrLastKnown(dir, at, wait)
	commit.UnreachableReason = "acme/shop does not answer."
	return files, commit, err
}

func TestChecklistCallsMigrationsUnknownWhileRepositoryIsUnreachable(t *testing.T) {
	m := NewMigrationFixture(t, planner.GolangMigrate, nil)
	m.Tools.Configure("orders", func(d *command.Database) {
		d.Migrations.Repository = &unreachableBranch{FakeBranch{3}}
	})

	got := m.Tools.Subjects().Overview.MigrationFindings(t.Context(), Orders)

	if got[0].Severity != ops.Unknown {
		t.Errorf("findings = %+v, want severity unknown", got)
	}
}
