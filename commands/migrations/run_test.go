package migrations_test

import (
	"context"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/commands/command"
	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/apply"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
	"github.com/dbbot/dbbot/ops/rules/approval"
)

func TestMigrateUpRunsApprovedFiles(t *testing.T) {
	s := NewMigrationFixture(t, planner.GolangMigrate, MigrationFiles)
	change, planned := s.ParseChange(t, "migrate up 2 orders"), s.Plan(t, "migrate up 2 orders")
	s.Report = apply.Report{FinishedSteps: []apply.FinishedStep{{Step: planner.Step{Migration: planner.Migration{Name: "0004_note"}, To: "4"}, Statements: 1, Took: 12 * time.Millisecond}}}
	view, err := change.Run(t.Context(), approval.Request{ID: 7}, planned.Plan, IgnoreProgress)
	if err != nil {
		t.Fatal(err)
	}
	ExpectGolden(t, "migrate_up_ran.golden", view.FormatText()+"\n")
	var ran []string
	for _, p := range s.RanSteps {
		ran = append(ran, string(p.Step.File().SQL))
	}
	if want := []string{MigrationFiles["0004_note.up.sql"], MigrationFiles["0005_index.up.sql"]}; !slices.Equal(ran, want) {
		t.Errorf("ran %q, want %q", ran, want)
	}
	if s.Identity != planned.DatabaseIdentity {
		t.Errorf("ran on %+v, want %+v", s.Identity, planned.DatabaseIdentity)
	}
}

func TestMigrationFilesChangedAfterApprovalDoNotRun(t *testing.T) {
	tests := []struct {
		name           string
		change         func(*MigrationFixture)
		wantDifference string
		want           string
	}{
		{"another text", func(s *MigrationFixture) { s.WriteFile(t, "0005_index.up.sql", "SELECT 1;") }, "0005_index.up.sql has changed since the approval.", "0005_index.up.sql has changed since the approval. Nothing was run."},
		{"one letter", func(s *MigrationFixture) {
			s.WriteFile(t, "0005_index.up.sql", strings.Replace(MigrationFiles["0005_index.up.sql"], "orders (note)", "orders (nota)", 1))
		}, "0005_index.up.sql has changed since the approval.", "0005_index.up.sql has changed since the approval. Nothing was run."},
		{"gone", func(s *MigrationFixture) { _ = os.Remove(filepath.Join(s.Dir, "0005_index.up.sql")) }, "The pending migrations have changed since the approval.", "0005_index.up.sql is no longer in the folder. Nothing was run."},
		{"unreadable", func(s *MigrationFixture) {
			_ = os.Remove(filepath.Join(s.Dir, "0005_index.up.sql"))
			_ = os.Mkdir(filepath.Join(s.Dir, "0005_index.up.sql"), 0o700)
		}, "The pending migrations have changed since the approval.", "0005_index.up.sql"},
		{"another name", func(s *MigrationFixture) {
			_ = os.Rename(filepath.Join(s.Dir, "0005_index.up.sql"), filepath.Join(s.Dir, "0005_other.up.sql"))
		}, "The pending migrations have changed since the approval.", "0005_index.up.sql is no longer in the folder. Nothing was run."},
		{"two swapped", func(s *MigrationFixture) {
			s.WriteFile(t, "0005_index.up.sql", MigrationFiles["0006_forget.up.sql"])
			s.WriteFile(t, "0006_forget.up.sql", MigrationFiles["0005_index.up.sql"])
		}, "0005_index.up.sql has changed since the approval.", "0005_index.up.sql has changed since the approval. Nothing was run."},
		{"no folder", func(s *MigrationFixture) { _ = os.RemoveAll(s.Dir) }, "", "Could not read the migrations folder"},
	}
	for _, tt := range tests {
		s := NewMigrationFixture(t, planner.GolangMigrate, MigrationFiles)
		change, planned := s.ParseChange(t, "migrate up orders"), s.Plan(t, "migrate up orders")
		tt.change(s)
		_, err := change.Run(t.Context(), approval.Request{}, planned.Plan, IgnoreProgress)
		if err == nil || !strings.HasPrefix(err.Error(), tt.want) || s.RanSteps != nil {
			t.Errorf("%s: got %v after %d steps, want %q and no step", tt.name, err, len(s.RanSteps), tt.want)
		}
		if now, err := change.Plan(t.Context()); err == nil && change.DescribeDifference(planned.Plan, now.Plan) != tt.wantDifference {
			t.Errorf("%s: difference = %q, want %q", tt.name, change.DescribeDifference(planned.Plan, now.Plan), tt.wantDifference)
		}
	}
}

// These differences also make an approval invalid.
func TestMigrationPlanChangesWithNewFileOrDatabaseVersion(t *testing.T) {
	s := NewMigrationFixture(t, planner.GolangMigrate, MigrationFiles)
	change, was := s.ParseChange(t, "migrate up orders"), s.Plan(t, "migrate up orders")
	if output := change.DescribeDifference(was.Plan, was.Plan); output != "" {
		t.Errorf("difference of equal plans = %q, want none", output)
	}
	s.WriteFile(t, "0008_new.up.sql", "SELECT 1;")
	if output := change.DescribeDifference(was.Plan, s.Plan(t, "migrate up orders").Plan); output != "More migrations are pending than at the approval: 0008_new is new." {
		t.Errorf("difference = %q, want a new pending migration", output)
	}
	s.History.Rows[0].Version = "4"
	orders := s.Facts.Tables["public.orders"]
	orders.Columns = append(orders.Columns, schema.Column{Name: "note", Type: "text"})
	s.Facts.Tables["public.orders"] = orders
	if output := change.DescribeDifference(was.Plan, s.Plan(t, "migrate up orders").Plan); output != "The database is now at 4. At the approval it was at 3." {
		t.Errorf("difference = %q, want another version of the database", output)
	}
	if output := change.DescribeDifference(json.RawMessage(`{"made":"by another version"}`), was.Plan); output != "" {
		t.Errorf("difference to a plan of another dbbot version = %q, want none", output)
	}
}

func TestFailedMigrateUpReportsStatementAndError(t *testing.T) {
	s := NewMigrationFixture(t, planner.GolangMigrate, MigrationFiles)
	change, planned := s.ParseChange(t, "migrate up orders"), s.Plan(t, "migrate up orders")
	s.Report = apply.Report{
		FinishedSteps: []apply.FinishedStep{{Step: planner.Step{Migration: planner.Migration{Name: "0004_note"}, To: "4"}, Statements: 1, Took: 12 * time.Millisecond}},
		Failure: &apply.Failure{
			Name: "0005_index", Path: "0005_index.up.sql", Statement: 0, Line: 1, Column: 34, Text: "CREATE INDEX CONCURRENTLY orders_note ON orders (note);", Code: "23505",
			Message: "could not create unique index", Hint: "look", AppliedStatements: 0, InvalidIndexes: []string{"public.orders_note"},
		},
		Notes: []string{"It tried 3 times."},
	}
	s.RunErr = &ops.Error{Message: "0005_index.up.sql, line 1: could not.", Cause: ops.ErrOutcomeUnclear}
	view, err := change.Run(t.Context(), approval.Request{}, planned.Plan, IgnoreProgress)
	if !errors.Is(err, ops.ErrOutcomeUnclear) || err.Error() != "0005_index.up.sql, line 1: could not." {
		t.Errorf("error = %v, want the step's ErrOutcomeUnclear", err)
	}
	if want := (ops.RequestResult{FinishedSteps: 1}); view.Result != want {
		t.Errorf("result = %+v, want %+v", view.Result, want)
	}
	ExpectGolden(t, "migrate_up_failed.golden", view.FormatText()+"\n")

	s.Report = apply.Report{Failure: &apply.Failure{Name: "0004_note", Code: "55P03", Message: "Session 4242 of ana has the lock.", Hint: "Try again later.", NothingRemains: true}}
	view, _ = change.Run(t.Context(), approval.Request{}, planned.Plan, IgnoreProgress)
	if text := view.FormatText(); strings.Contains(text, "PostgreSQL says") || !strings.Contains(text, "Session 4242 of ana has the lock. (55P03)") {
		t.Errorf("got %s\nwant the lock holder as dbbot's message, not as PostgreSQL's", text)
	}
	s.Report.Failure = &apply.Failure{Name: "0004_note", Code: "42501", Message: "permission denied", Hint: "GRANT it.", IsDbbotHint: true}
	view, _ = change.Run(t.Context(), approval.Request{}, planned.Plan, IgnoreProgress)
	if text := view.FormatText(); !strings.Contains(text, "PostgreSQL says: permission denied") || strings.Contains(text, "Its hint") {
		t.Errorf("got %s\nwant the hint as dbbot's, not as PostgreSQL's", text)
	}
	s.Report, s.RunErr = apply.Report{}, context.Canceled
	if view, err := change.Run(t.Context(), approval.Request{}, planned.Plan, IgnoreProgress); !errors.Is(err, context.Canceled) || view.Title != "" {
		t.Errorf("cancelled before the start: got %q, %v, want no view and context.Canceled", view.Title, err)
	}
}

func TestOrphanedMigrationTakesOutcomeFromAppliedSteps(t *testing.T) {
	tests := []struct {
		found   apply.OrphanedRun
		other   bool
		outcome command.ChangeOutcome
		lead    string
	}{
		{apply.OrphanedRun{Outcome: apply.AllStepsDone}, false, command.ChangeDone, "Everything was applied."},
		{apply.OrphanedRun{Outcome: apply.NoStepDone}, false, command.ChangeNotDone, "Nothing was applied."},
		{
			apply.OrphanedRun{Outcome: apply.SomeStepsDone, FinishedSteps: []planner.RecordedStep{{Name: "0004_note"}}},
			false,
			command.ChangePartial,
			"1 of 3 files ran: 0004_note. Not finished: 0005_index, 0006_forget.",
		},
		{apply.OrphanedRun{Outcome: apply.OutcomeUnclear, Interrupted: &apply.InterruptedStep{Name: "0005_index", AppliedStatements: 1, TotalStatements: 2}}, false, command.ChangeUnclear, "0005_index failed after 1 of its 2 statements"},
		{apply.OrphanedRun{Outcome: apply.AllStepsDone}, true, command.ChangeUnclear, "The database is on another server now, or does not answer."},
	}
	for _, tt := range tests {
		s := NewMigrationFixture(t, planner.GolangMigrate, MigrationFiles)
		change, planned := s.ParseChange(t, "migrate up orders"), s.Plan(t, "migrate up orders")
		s.FakeMigrator.OrphanedRun = tt.found
		if tt.other {
			s.Server.System = "7300"
		}
		outcome, view, err := change.InspectOrphaned(t.Context(), approval.Request{}, planned.Plan)
		if outcome != tt.outcome || err != nil || !strings.HasPrefix(view.Lead.String(), tt.lead) {
			t.Errorf("%s: got %s, %q, %v, want %s, %q", tt.found.Outcome, outcome, view.Lead, err, tt.outcome, tt.lead)
		}
		s.InspectErr = &ops.Error{Message: "no answer", Cause: ops.ErrUnavailable}
		if _, _, err := change.InspectOrphaned(t.Context(), approval.Request{}, planned.Plan); !tt.other && !errors.Is(err, ops.ErrUnavailable) {
			t.Errorf("%s, unreachable database: error = %v, want ErrUnavailable", tt.found.Outcome, err)
		}
	}
}

func TestResultOfMigrationWarnsOfDeadlocks(t *testing.T) {
	for _, runErr := range []error{nil, errors.New("failed")} {
		for deadlocks, wantsWarning := range map[int]bool{0: false, 2: true} {
			s := NewMigrationFixture(t, planner.GolangMigrate, MigrationFiles)
			change, planned := s.ParseChange(t, "migrate up orders"), s.Plan(t, "migrate up orders")
			s.Report, s.RunErr = apply.Report{FinishedSteps: []apply.FinishedStep{{}}, Deadlocks: deadlocks}, runErr

			view, err := change.Run(t.Context(), approval.Request{ID: 7}, planned.Plan, IgnoreProgress)
			for _, text := range []string{view.FormatText(), view.Short.FormatText()} {
				if !errors.Is(err, runErr) || strings.Contains(text, "deadlocks occurred") != wantsWarning {
					t.Errorf("got %v and\n%s\nwant a warning of deadlocks: %t", err, text, wantsWarning)
				}
			}
		}
	}
}
