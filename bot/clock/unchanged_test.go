package clock

import (
	"context"
	"testing"
	"time"

	"github.com/dbbot/dbbot/commands/migrations"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/testkit"
)

type fakeServer struct {
	revision     string
	refusesLogin bool
}

func (f fakeServer) CanOwnerLogIn(context.Context, string) bool { return !f.refusesLogin }

func (f fakeServer) ReadCatalogRevision(context.Context, string) string { return f.revision }

func TestSchemaIsComparedUnlessTheLastResultHolds(t *testing.T) {
	n := newSchedulerFixture(t)
	current := &tick{Scheduler: n.Scheduler, state: n.fakeStateDB}
	for _, step := range []struct {
		name       string
		server     fakeServer
		last       driftCheck
		later      time.Duration
		isCompared bool
	}{
		{"first check", fakeServer{revision: "a"}, driftCheck{}, 0, true},
		{"no change", fakeServer{revision: "a"}, driftCheck{}, time.Hour, false},
		{"change", fakeServer{revision: "b"}, driftCheck{}, 0, true},
		{"open problem", fakeServer{revision: "b"}, driftCheck{HasProblem: true}, 0, true},
		{"refused login", fakeServer{revision: "b", refusesLogin: true}, driftCheck{}, 0, true},
		{"much later", fakeServer{revision: "b"}, driftCheck{}, fullCheckPeriod, true},
		{"no revision", fakeServer{}, driftCheck{}, 0, true},
		{"still no revision", fakeServer{}, driftCheck{}, 0, true},
	} {
		isCompared := false
		n.TrackDrift = func(context.Context, ops.Target) (planner.Drift, error) {
			isCompared = true
			return planner.Drift{}, nil
		}
		n.Servers, n.now = step.server, n.now.Add(step.later)

		_, err := current.checkChangedCatalog(t.Context(), orders, step.last, n.now)
		testkit.FailOnError(t, err)
		if isCompared != step.isCompared {
			t.Errorf("%s: compared = %t, want %t", step.name, isCompared, step.isCompared)
		}
	}
}

func TestMergesAreSettledOnlyUntilAnythingChanges(t *testing.T) {
	type files = migrations.FolderReading
	for name, change := range map[string]func(*tick, *files){
		"new commit":        func(_ *tick, f *files) { f.Set.Commit.ID = "b" },
		"unread repository": func(_ *tick, f *files) { f.Err = ops.ErrUnavailable },
		"refused login":     func(c *tick, _ *files) { c.Servers = fakeServer{refusesLogin: true} },
		"unread database":   func(c *tick, _ *files) { c.readings.statuses = nil },
		"sleeping database": func(c *tick, _ *files) { c.Databases[0].SuspendsWhenIdle = true },
		"other history": func(c *tick, _ *files) {
			c.readings.statuses[0].MigrationHistory.Value = planner.History{Tool: planner.Prisma, TableMissing: true}
		},
	} {
		n := newSchedulerFixture(t)
		folder := files{Set: planner.MigrationSet{Tool: planner.Prisma, Commit: &planner.Commit{ID: "a"}}}
		n.Databases[0].ReadMigrationFiles = func(context.Context) files { return folder }
		status := postgres.Status{ReportHeader: postgres.ReportHeader{Target: orders}}
		status.MigrationHistory.Value = planner.History{Tool: planner.Prisma}
		current := &tick{Scheduler: n.Scheduler, readings: databaseReadings{statuses: []postgres.Status{status}}}
		merged := migrations.MergedMigrations{Target: orders, Commit: *folder.Set.Commit}
		current.rememberSettledMerge(merged)

		before := current.isMergeSettled(t.Context(), "orders", merged.Summarize())
		change(current, &folder)
		if after := current.isMergeSettled(t.Context(), "orders", merged.Summarize()); !before || after {
			t.Errorf("%s: settled = %t and then %t, want true and false", name, before, after)
		}
	}
}
