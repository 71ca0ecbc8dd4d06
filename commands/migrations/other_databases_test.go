package migrations_test

import (
	"context"
	"crypto/sha256"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/commands/command"
	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/apply"
	"github.com/dbbot/dbbot/ops/migrations/planner"
)

// stagingMigrator has its own history for the database staging.
type stagingMigrator struct {
	*FakeMigrator
	history planner.History
	err     error
}

func (s stagingMigrator) ReadHistory(ctx context.Context, database string) (apply.Server, planner.History, error) {
	if database == "staging" {
		return apply.Server{}, s.history, s.err
	}
	return s.FakeMigrator.ReadHistory(ctx, database)
}

func TestCardForProductionSaysWhatStagingHasRun(t *testing.T) {
	const sql = "CREATE TABLE gifts (id bigint);"
	history := func(row planner.HistoryRow, runs ...planner.RecordedStep) stagingMigrator {
		return stagingMigrator{history: planner.History{Tool: planner.GolangMigrate, Rows: []planner.HistoryRow{row}, RecordedSteps: runs}}
	}
	run := planner.RecordedStep{Name: "0004_gifts", Sum: fmt.Sprintf("%x", sha256.Sum256([]byte(sql))), From: "3", At: Noon, Took: 40 * time.Millisecond}
	undo := planner.RecordedStep{Request: 7, Name: run.Name, Sum: run.Sum, Down: true}
	otherRun := run
	otherRun.Sum = strings.Repeat("0", 64)
	down := &ops.Error{Message: "staging is down."}

	for _, tt := range []struct {
		staging  stagingMigrator
		want     string
		severity ops.Severity
	}{
		{history(planner.HistoryRow{Version: "4"}, run), "ran this file in 40 ms", ops.Unknown},
		{history(planner.HistoryRow{Version: "4"}), "has applied this file.", ops.Unknown},
		{history(planner.HistoryRow{Version: "3"}), "had not applied this file by ", ops.Unknown},
		{history(planner.HistoryRow{Version: "4", Dirty: true}), "failed at 0004_gifts.", ops.Warning},
		{history(planner.HistoryRow{Version: "4"}, otherRun), "has run another version of 0004_gifts.", ops.Warning},
		{history(planner.HistoryRow{Version: "3"}, run, undo), "has undone 0004_gifts with request #7.", ops.Warning},
		{stagingMigrator{err: down}, "could not be read: staging is down.", ops.Unknown},
	} {
		s := NewMigrationFixture(t, planner.GolangMigrate, map[string]string{
			"0003_total.up.sql": MigrationFiles["0003_total.up.sql"], "0004_gifts.up.sql": sql,
		})
		tt.staging.FakeMigrator = s.FakeMigrator
		s.Tools.Migrator = tt.staging
		s.Tools.Targets = []ops.Target{Orders, {Database: "staging", Environment: "staging"}, {Database: "blog", Environment: "staging"}}
		s.Tools.Databases["staging"] = s.Tools.Databases["orders"]
		s.Tools.Databases["blog"] = command.Database{Migrations: planner.Folder{Tool: planner.GolangMigrate, Dir: "blog"}}

		card := s.Plan(t, "migrate up orders").View.Short
		if text := card.FormatText(); !strings.Contains(text, tt.want) || strings.Contains(text, "blog") || card.Severity != tt.severity {
			t.Errorf("card =\n%s\nwant it %s, with %q and nothing about blog", text, tt.severity, tt.want)
		}
	}
}
