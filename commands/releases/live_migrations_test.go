package releases_test

import (
	"testing"

	"github.com/dbbot/dbbot/commands/command"
	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/migrations/release"
)

func TestLiveReleaseLacksOnlyItsOwnMigrations(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		row       planner.HistoryRow
		isRunning bool
		want      int
	}{
		"its migration is pending": {row: planner.HistoryRow{Version: "1"}, want: 1},
		"its migration has failed": {row: planner.HistoryRow{Version: "2", Dirty: true}, want: 1},
		"its migration has run":    {row: planner.HistoryRow{Version: "2"}},
		"a later one has run":      {row: planner.HistoryRow{Version: "3"}},
		"a later one runs":         {row: planner.HistoryRow{Version: "3", Dirty: true}, isRunning: true},
		"a later one has failed":   {row: planner.HistoryRow{Version: "3", Dirty: true}},
	} {
		r, end := NewReleaseFixture(t)
		r.Apps, r.Branch = []command.App{r.App}, FakeBranch{1, 2}
		r.Vercel.IgnoreChecks()
		r.StartBuild(1)
		r.FinishBuild(1)
		r.History.Rows = []planner.HistoryRow{tt.row}
		if tt.isRunning {
			r.History.Running = &planner.RunningMigration{}
		}

		got, err := newTools(r.Project).FindUnmigratedReleases(t.Context(), Orders)
		if err != nil || len(got) != tt.want {
			t.Errorf("%s: got %+v, %v, want %d findings", name, got, err, tt.want)
		}
		end()
	}
}

func TestSleepingDatabaseIsReadOncePerLiveBuildAndAfterRun(t *testing.T) {
	t.Parallel()
	r, end := NewReleaseFixture(t)
	defer end()
	r.Apps, r.Branch = []command.App{r.App}, FakeBranch{1, 2}
	Configure(r.Databases, "orders", func(d *command.Database) { d.SuspendsWhenIdle = true })

	database := &sleepingDatabase{Migrator: r.FakeMigrator}
	migrationTools := newMigrationTools(r.Project)
	migrationTools.Migrator = database

	tools := newTools(r.Project)
	tools.Migrations = migrationTools
	tools.Requests, tools.BuildChecks = database, &release.Cache{}
	expect := func(when string, wantFindings, wantReads int) {
		t.Helper()
		for range 3 {
			got, err := tools.FindUnmigratedReleases(t.Context(), Orders)
			if err != nil || len(got) != wantFindings || database.readCount != wantReads {
				t.Errorf("%s: got %+v, %v after %d reads, want %d findings after %d", when, got, err, database.readCount, wantFindings, wantReads)
			}
		}
	}
	expect("at the start", 0, 1)

	r.Vercel.IgnoreChecks()
	r.StartBuild(1)
	r.FinishBuild(1)
	expect("after the release", 1, 2)

	r.MigrateTo(2)
	database.lastRunAt = Noon
	expect("after the migration", 0, 3)
}

func TestRollingReleaseWithoutItsMigrationsIsFound(t *testing.T) {
	t.Parallel()
	r, end := NewReleaseFixture(t)
	defer end()
	r.Apps, r.Branch = []command.App{r.App}, FakeBranch{1, 3}
	r.StartBuild(1)
	r.FinishBuild(1)
	r.Vercel.StartRollingRelease("dpl_1")

	const want = "0000000 “Step” is live for some visitors, but 0002_step, 0003_step have not run"
	got, err := newTools(r.Project).FindUnmigratedReleases(t.Context(), Orders)
	if err != nil || len(got) != 1 || got[0].Summary != want {
		t.Errorf("got %+v, %v, want %q", got, err, want)
	}
}
