package clock

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/commands/incidents"
	"github.com/dbbot/dbbot/commands/losses"
	"github.com/dbbot/dbbot/commands/releases"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/loss"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/migrations/watched"
	"github.com/dbbot/dbbot/ops/pg/toolhistory"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/status/postgres/load"
	"github.com/dbbot/dbbot/ops/status/problem"
	"github.com/dbbot/dbbot/ops/testkit"
)

func TestWatchedDriftWakesNoDatabaseAndFailsOnlyAfterItHasWorked(t *testing.T) {
	n := newSchedulerFixture(t)
	n.WatchedDatabases = []ops.Target{orders}
	refusal := &ops.Error{Message: "orders is a read-only replica."}

	for i, step := range []struct {
		name            string
		isAsleep, isOff bool
		result, want    error
	}{
		{name: "asleep", isAsleep: true, want: errSkipped},
		{name: "turned off", isOff: true, want: errSkipped},
		{name: "after the upgrade", result: refusal},
		{name: "working"},
		{name: "broken", result: refusal, want: refusal},
	} {
		n.Databases = []Database{{Name: "orders", Watches: func(problem.Kind) bool { return !step.isOff }}}
		n.TrackDrift = func(context.Context, ops.Target) (planner.Drift, error) { return planner.Drift{}, step.result }

		current := &tick{Scheduler: n.Scheduler, state: n.fakeStateDB}
		if !step.isAsleep {
			status := postgres.Status{ReportHeader: postgres.ReportHeader{Target: orders}}
			table := toolhistory.Table{Rows: &toolhistory.Rows{Count: i}}
			status.MigrationHistory.Value = toolhistory.State{Tables: []toolhistory.Table{table}}
			current.readings.statuses = []postgres.Status{status}
		}

		if err := current.checkDriftIfDue(t.Context(), orders); !errors.Is(err, step.want) {
			t.Errorf("%s: got %v, want %v", step.name, err, step.want)
		}
	}
}

func TestWatchedDriftThatHasNeverWorkedIsAnnouncedOnce(t *testing.T) {
	refusal := &ops.Error{Message: "The login was refused.", Hint: "Correct migrate_url."}
	const notice = "orders for changes outside migrations: unknown / The login was refused. Correct migrate_url."

	for _, tt := range []struct {
		name        string
		results     []error // repeated
		wantNotices int
	}{
		{"lasting error", []error{refusal}, 1},
		{"several long outages", append(slices.Repeat([]error{refusal}, startFailuresUntilNotice), nil), 1},
		{"read-only login", []error{nil}, 0},
		{"read-only login with short outages", []error{refusal, refusal, nil}, 0},
	} {
		n := newSchedulerFixture(t)
		n.WatchedDatabases = []ops.Target{orders}
		n.Databases = []Database{{Name: "orders", Watches: func(problem.Kind) bool { return true }}}
		checkCount := 0
		n.TrackDrift = func(context.Context, ops.Target) (planner.Drift, error) {
			checkCount++
			return planner.Drift{UncomparedReason: "It needs migrate_url."}, tt.results[checkCount%len(tt.results)]
		}

		for i := range 100 {
			rows := &toolhistory.Rows{Count: i / 30} // some migrations
			status := postgres.Status{ReportHeader: postgres.ReportHeader{Target: orders}}
			status.MigrationHistory.Value = toolhistory.State{Tables: []toolhistory.Table{{Rows: rows}}}
			current := &tick{Scheduler: n.Scheduler, state: n.fakeStateDB}
			current.readings.statuses = []postgres.Status{status}

			if err := current.checkDriftIfDue(t.Context(), orders); err != nil && !errors.Is(err, errSkipped) {
				t.Fatalf("%s: got %v, want no error, which would raise an alarm", tt.name, err)
			}
		}

		if len(n.messages) != tt.wantNotices || strings.Count(strings.Join(n.messages, ""), notice) != tt.wantNotices {
			t.Errorf("%s: got %q, want %d notices", tt.name, n.messages, tt.wantNotices)
		}
	}
}

func TestWatchedMigrationExplainsOnlyWhatFollowsIt(t *testing.T) {
	n := newSchedulerFixture(t)
	record := watched.Record{Changes: []watched.Change{{Tool: "Knex", Kind: watched.Migrated, SeenAt: n.now}}}
	testkit.FailOnError(t, watched.Records.Write(t.Context(), n.fakeStateDB, "orders", record))
	tools := losses.Tools{Records: n.fakeStateDB}
	app := releases.AppReleases{Schema: releases.SchemaHistory{Watched: record}}

	for minutes, want := range map[time.Duration]bool{-10: false, -1: true, 5: true, 90: false} {
		at := n.now.Add(minutes * time.Minute)
		stored := []backup.Backup{{}, {Manifest: backup.Manifest{ID: "older"}}}
		stored[0].Started = at
		stored[1].Started = at.Add(-time.Hour)
		stored[1].KeepReason = &backup.KeepReason{LostTables: []loss.LostTable{{Name: "public.a", IsDropped: true}}}
		found, err := tools.CheckBackups(t.Context(), "orders", stored, nil)
		testkit.FailOnError(t, err)

		findChange := incidents.NewChangeFinder(noRequests{}, n.fakeStateDB, ReleaseRecords{})
		change, _ := findChange(t.Context(), "orders", at, load.SeenMigration{})
		for place, text := range map[string]string{
			"loss":              found[0].Summary,
			"error":             app.FindCauses([]releases.CustomerError{{FirstAt: at}})[0].DescribeCause().String(),
			"failing statement": change,
		} {
			if strings.Contains(text, "a migration by Knex, seen ") != want {
				t.Errorf("%s after %d minutes: got %q, want the migration: %t", place, minutes, text, want)
			}
		}
	}
}
