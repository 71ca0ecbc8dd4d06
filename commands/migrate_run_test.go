package commands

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

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/approval"
	"github.com/dbbot/dbbot/ops/migrate"
	"github.com/dbbot/dbbot/ops/migrate/apply"
	"github.com/dbbot/dbbot/ops/migrate/lint/schema"
)

func ignoreProgress(string, int64, int64) {}

func TestMigrateUpRunsApprovedFiles(t *testing.T) {
	s := newMigrationFixture(t, migrate.GolangMigrate, migrationFiles)
	change, planned := s.parseChange(t, "migrate up 2 orders"), s.plan(t, "migrate up 2 orders")
	s.report = apply.Report{FinishedSteps: []apply.FinishedStep{{Step: migrate.Step{Migration: migrate.Migration{Name: "0004_note"}, To: "4"}, Statements: 1, Took: 12 * time.Millisecond}}}
	view, err := change.Run(t.Context(), approval.Request{ID: 7}, planned.Plan, ignoreProgress)
	if err != nil {
		t.Fatal(err)
	}
	expectGolden(t, "migrate_up_ran.golden", view.FormatText()+"\n")
	var ran []string
	for _, p := range s.ranSteps {
		ran = append(ran, string(p.Step.File().SQL))
	}
	if want := []string{migrationFiles["0004_note.up.sql"], migrationFiles["0005_index.up.sql"]}; !slices.Equal(ran, want) {
		t.Errorf("ran %q, want %q", ran, want)
	}
	if s.identity != planned.DatabaseIdentity {
		t.Errorf("ran on %+v, want %+v", s.identity, planned.DatabaseIdentity)
	}
}

func TestMigrationFilesChangedAfterApprovalDoNotRun(t *testing.T) {
	tests := []struct {
		name           string
		change         func(*migrationFixture)
		wantDifference string
		want           string
	}{
		{"another text", func(s *migrationFixture) { s.writeFile(t, "0005_index.up.sql", "SELECT 1;") }, "0005_index.up.sql has changed since the approval.", "0005_index.up.sql has changed since the approval. Nothing was run."},
		{"one letter", func(s *migrationFixture) {
			s.writeFile(t, "0005_index.up.sql", strings.Replace(migrationFiles["0005_index.up.sql"], "orders (note)", "orders (nota)", 1))
		}, "0005_index.up.sql has changed since the approval.", "0005_index.up.sql has changed since the approval. Nothing was run."},
		{"gone", func(s *migrationFixture) { _ = os.Remove(filepath.Join(s.dir, "0005_index.up.sql")) }, "The pending migrations have changed since the approval.", "0005_index.up.sql is no longer in the folder. Nothing was run."},
		{"unreadable", func(s *migrationFixture) {
			_ = os.Remove(filepath.Join(s.dir, "0005_index.up.sql"))
			_ = os.Mkdir(filepath.Join(s.dir, "0005_index.up.sql"), 0o700)
		}, "The pending migrations have changed since the approval.", "0005_index.up.sql"},
		{"another name", func(s *migrationFixture) {
			_ = os.Rename(filepath.Join(s.dir, "0005_index.up.sql"), filepath.Join(s.dir, "0005_other.up.sql"))
		}, "The pending migrations have changed since the approval.", "0005_index.up.sql is no longer in the folder. Nothing was run."},
		{"two swapped", func(s *migrationFixture) {
			s.writeFile(t, "0005_index.up.sql", migrationFiles["0006_forget.up.sql"])
			s.writeFile(t, "0006_forget.up.sql", migrationFiles["0005_index.up.sql"])
		}, "0005_index.up.sql has changed since the approval.", "0005_index.up.sql has changed since the approval. Nothing was run."},
		{"no folder", func(s *migrationFixture) { _ = os.RemoveAll(s.dir) }, "", "Could not read the migrations folder"},
	}
	for _, tt := range tests {
		s := newMigrationFixture(t, migrate.GolangMigrate, migrationFiles)
		change, planned := s.parseChange(t, "migrate up orders"), s.plan(t, "migrate up orders")
		tt.change(s)
		_, err := change.Run(t.Context(), approval.Request{}, planned.Plan, ignoreProgress)
		if err == nil || !strings.HasPrefix(err.Error(), tt.want) || s.ranSteps != nil {
			t.Errorf("%s: got %v after %d steps, want %q and no step", tt.name, err, len(s.ranSteps), tt.want)
		}
		if now, err := change.Plan(t.Context()); err == nil && change.DescribeDifference(planned.Plan, now.Plan) != tt.wantDifference {
			t.Errorf("%s: difference = %q, want %q", tt.name, change.DescribeDifference(planned.Plan, now.Plan), tt.wantDifference)
		}
	}
}

// These differences also make an approval invalid.
func TestMigrationPlanChangesWithNewFileOrDatabaseVersion(t *testing.T) {
	s := newMigrationFixture(t, migrate.GolangMigrate, migrationFiles)
	change, was := s.parseChange(t, "migrate up orders"), s.plan(t, "migrate up orders")
	if output := change.DescribeDifference(was.Plan, was.Plan); output != "" {
		t.Errorf("difference of equal plans = %q, want none", output)
	}
	s.writeFile(t, "0008_new.up.sql", "SELECT 1;")
	if output := change.DescribeDifference(was.Plan, s.plan(t, "migrate up orders").Plan); output != "More migrations are pending than at the approval: 0008_new is new." {
		t.Errorf("difference = %q, want a new pending migration", output)
	}
	s.history.Rows[0].Version = "4"
	orders := s.facts.Tables["public.orders"]
	orders.Columns = append(orders.Columns, schema.Column{Name: "note", Type: "text"})
	s.facts.Tables["public.orders"] = orders
	if output := change.DescribeDifference(was.Plan, s.plan(t, "migrate up orders").Plan); output != "The database is now at 4. At the approval it was at 3." {
		t.Errorf("difference = %q, want another version of the database", output)
	}
	if output := change.DescribeDifference(json.RawMessage(`{"made":"by another version"}`), was.Plan); output != "" {
		t.Errorf("difference to a plan of another dbbot version = %q, want none", output)
	}
}

func TestFailedMigrateUpReportsStatementAndError(t *testing.T) {
	s := newMigrationFixture(t, migrate.GolangMigrate, migrationFiles)
	change, planned := s.parseChange(t, "migrate up orders"), s.plan(t, "migrate up orders")
	s.report = apply.Report{
		FinishedSteps: []apply.FinishedStep{{Step: migrate.Step{Migration: migrate.Migration{Name: "0004_note"}, To: "4"}, Statements: 1, Took: 12 * time.Millisecond}},
		Failure: &apply.Failure{
			Name: "0005_index", Path: "0005_index.up.sql", Statement: 0, Line: 1, Column: 34, Text: "CREATE INDEX CONCURRENTLY orders_note ON orders (note);", Code: "23505",
			Message: "could not create unique index", Hint: "look", AppliedStatements: 0, InvalidIndexes: []string{"public.orders_note"},
		},
		Notes: []string{"It tried 3 times."},
	}
	s.runErr = &ops.Error{Message: "0005_index.up.sql, line 1: could not.", Cause: ops.ErrOutcomeUnclear}
	view, err := change.Run(t.Context(), approval.Request{}, planned.Plan, ignoreProgress)
	if !errors.Is(err, ops.ErrOutcomeUnclear) || err.Error() != "0005_index.up.sql, line 1: could not." {
		t.Errorf("error = %v, want the step's ErrOutcomeUnclear", err)
	}
	expectGolden(t, "migrate_up_failed.golden", view.FormatText()+"\n")

	s.report = apply.Report{Failure: &apply.Failure{Name: "0004_note", Code: "55P03", Message: "Session 4242 of ana has the lock.", Hint: "Try again later.", NothingRemains: true}}
	view, _ = change.Run(t.Context(), approval.Request{}, planned.Plan, ignoreProgress)
	if text := view.FormatText(); strings.Contains(text, "PostgreSQL says") || !strings.Contains(text, "Session 4242 of ana has the lock. (55P03)") {
		t.Errorf("got %s\nwant the lock holder as dbbot's message, not as PostgreSQL's", text)
	}
	s.report.Failure = &apply.Failure{Name: "0004_note", Code: "42501", Message: "permission denied", Hint: "GRANT it.", IsDbbotHint: true}
	view, _ = change.Run(t.Context(), approval.Request{}, planned.Plan, ignoreProgress)
	if text := view.FormatText(); !strings.Contains(text, "PostgreSQL says: permission denied") || strings.Contains(text, "Its hint") {
		t.Errorf("got %s\nwant the hint as dbbot's, not as PostgreSQL's", text)
	}
	s.report, s.runErr = apply.Report{}, context.Canceled
	if view, err := change.Run(t.Context(), approval.Request{}, planned.Plan, ignoreProgress); !errors.Is(err, context.Canceled) || view.Title != "" {
		t.Errorf("cancelled before the start: got %q, %v, want no view and context.Canceled", view.Title, err)
	}
}

func TestOrphanedMigrationIsJudgedByAppliedSteps(t *testing.T) {
	tests := []struct {
		found   apply.OrphanedRun
		other   bool
		outcome command.ChangeOutcome
		lead    string
	}{
		{apply.OrphanedRun{Outcome: apply.AllStepsDone}, false, command.ChangeDone, "Everything was applied."},
		{apply.OrphanedRun{Outcome: apply.NoStepDone}, false, command.ChangeNotDone, "Nothing was applied."},
		{apply.OrphanedRun{Outcome: apply.SomeStepsDone, FinishedSteps: []migrate.RecordedStep{{Name: "0004_note"}}}, false, command.ChangeUnclear, "Applied: 1 migration, up to 0004_note. The others left no changes."},
		{apply.OrphanedRun{Outcome: apply.OutcomeUnclear, Interrupted: &apply.InterruptedStep{Name: "0005_index", AppliedStatements: 1, TotalStatements: 2}}, false, command.ChangeUnclear, "0005_index failed after 1 of its 2 statements"},
		{apply.OrphanedRun{Outcome: apply.AllStepsDone}, true, command.ChangeUnclear, "The database is on another server now, or does not answer."},
	}
	for _, tt := range tests {
		s := newMigrationFixture(t, migrate.GolangMigrate, migrationFiles)
		change, planned := s.parseChange(t, "migrate up orders"), s.plan(t, "migrate up orders")
		s.fakeMigrator.orphanedRun = tt.found
		if tt.other {
			s.server.System = "7300"
		}
		outcome, view, err := change.InspectOrphaned(t.Context(), approval.Request{}, planned.Plan)
		if outcome != tt.outcome || err != nil || !strings.HasPrefix(view.Lead.String(), tt.lead) {
			t.Errorf("%s: got %s, %q, %v, want %s, %q", tt.found.Outcome, outcome, view.Lead, err, tt.outcome, tt.lead)
		}
		s.inspectErr = &ops.Error{Message: "no answer", Cause: ops.ErrUnavailable}
		if _, _, err := change.InspectOrphaned(t.Context(), approval.Request{}, planned.Plan); !tt.other && !errors.Is(err, ops.ErrUnavailable) {
			t.Errorf("%s, unreachable database: error = %v, want ErrUnavailable", tt.found.Outcome, err)
		}
	}
}

func TestForceBaselineAndResolveWriteHistory(t *testing.T) {
	later := time.Date(2026, 11, 22, 12, 0, 0, 0, time.UTC)
	prisma := map[string]string{"1_init/migration.sql": "CREATE TABLE a ();", "2_note/migration.sql": "ALTER TABLE a ADD b text;", "3_more/migration.sql": "SELECT 3;"}
	failed := func(s *migrationFixture) {
		s.history.Rows = []migrate.HistoryRow{{Name: "1_init", Finished: &later}, {Name: "2_note"}}
	}
	tests := []struct {
		name      string
		tool      migrate.Tool
		files     map[string]string
		state     func(*migrationFixture)
		line      string
		wantWrite string
	}{
		{"force", migrate.GolangMigrate, migrationFiles, func(s *migrationFixture) { s.history.Rows[0] = migrate.HistoryRow{Version: "4", Dirty: true} }, "migrate force 3 orders", "force 3"},
		{"force_none", migrate.GolangMigrate, migrationFiles, func(s *migrationFixture) { s.history.Rows[0] = migrate.HistoryRow{Version: "1", Dirty: true} }, "migrate force none orders", "force "},
		{"baseline", migrate.GolangMigrate, migrationFiles, func(s *migrationFixture) {
			s.history.Rows, s.history.TableMissing, s.history.HasApplicationTables = nil, true, true
		}, "migrate baseline 2 orders", "baseline 0001_customers 0002_orders"},
		{"resolve_version", migrate.GolangMigrate, migrationFiles, func(s *migrationFixture) { s.history.Rows[0] = migrate.HistoryRow{Version: "4", Dirty: true} }, "migrate resolve 0004_note rolled-back orders", "force 3"},
		{"resolve_applied", migrate.Prisma, prisma, failed, "migrate resolve 2_note applied orders", "2_note applied"},
		{
			"resolve_supabase", migrate.Supabase,
			map[string]string{"1_init.sql": "CREATE TABLE a ();", "2_note.sql": "ALTER TABLE a ADD b text;"},
			func(s *migrationFixture) {
				s.history.Rows = []migrate.HistoryRow{{Version: "1"}, {Version: "2", Name: "2_note", Dirty: true}}
			}, "migrate resolve 2_note applied orders", "2_note applied",
		},
		{"resolve_rolled_back", migrate.Prisma, prisma, failed, "migrate resolve rolled-back 2_note orders", "2_note rolled back"},
	}
	for _, tt := range tests {
		s := newMigrationFixture(t, tt.tool, tt.files)
		tt.state(s)
		change, planned := s.parseChange(t, tt.line), s.plan(t, tt.line)
		expectGolden(t, "migrate_"+tt.name+".golden", planned.View.FormatText()+"\n\n"+string(planned.Plan)+"\n")
		view, err := change.Run(t.Context(), approval.Request{}, planned.Plan, ignoreProgress)
		if err != nil || view.Title != "History updated" || !slices.Equal(s.historyWrites, []string{tt.wantWrite}) || s.identity != planned.DatabaseIdentity {
			t.Errorf("%s: got %q, %v, wrote %q, want %q", tt.name, view.Title, err, s.historyWrites, tt.wantWrite)
		}
		if outcome, _, err := change.InspectOrphaned(t.Context(), approval.Request{}, planned.Plan); outcome != command.ChangeNotDone || err != nil {
			t.Errorf("%s: outcome with an unchanged history = %s, %v, want not done", tt.name, outcome, err)
		}
		s.historyWrites, s.history.Rows = nil, []migrate.HistoryRow{{Version: "6", Name: "3_more", Finished: &later}}
		if _, err := change.Run(t.Context(), approval.Request{}, planned.Plan, ignoreProgress); err == nil || s.historyWrites != nil {
			t.Errorf("%s, changed history: wrote %q, %v, want an error and no write", tt.name, s.historyWrites, err)
		}
	}
}

func TestForceRechecksHistoryAndFiles(t *testing.T) {
	s := newMigrationFixture(t, migrate.GolangMigrate, migrationFiles)
	s.history.Rows[0] = migrate.HistoryRow{Version: "4", Dirty: true}
	change, planned := s.parseChange(t, "migrate force 3 orders"), s.plan(t, "migrate force 3 orders")
	for _, tt := range []struct {
		now  migrate.HistoryRow
		want command.ChangeOutcome
	}{
		{migrate.HistoryRow{Version: "3"}, command.ChangeDone}, {migrate.HistoryRow{Version: "4", Dirty: true}, command.ChangeNotDone}, {migrate.HistoryRow{Version: "5"}, command.ChangeUnclear},
	} {
		s.history.Rows[0] = tt.now
		if outcome, _, err := change.InspectOrphaned(t.Context(), approval.Request{}, planned.Plan); outcome != tt.want || err != nil {
			t.Errorf("at %+v: outcome = %s, %v, want %s", tt.now, outcome, err, tt.want)
		}
	}
	s.writeFile(t, "0003_total.up.sql", "SELECT 'another';")
	s.history.Rows[0] = migrate.HistoryRow{Version: "4", Dirty: true}
	if _, err := change.Run(t.Context(), approval.Request{}, planned.Plan, ignoreProgress); err == nil || s.historyWrites != nil {
		t.Errorf("changed file: wrote %q, %v, want an error and no write", s.historyWrites, err)
	}
}

func TestMigrateStatusAndHistoryMatchGoldenFiles(t *testing.T) {
	s := newMigrationFixture(t, migrate.GolangMigrate, migrationFiles)
	s.history.RecordedSteps = []migrate.RecordedStep{
		{Request: 42, Name: "0002_orders", From: "1", Sum: "other bytes", At: noon.Add(time.Minute), Took: 12 * time.Millisecond},
		{Request: 9, Name: "0003_total", From: "2", At: noon.Add(-time.Hour), Took: time.Second},
	}
	s.tools.Requests = &fakeRequestStore{requests: []approval.Request{
		pendingRequest(func(r *approval.Request) { r.ID, r.Command, r.EncodedCall = 43, "migrate down", "migrate down orders" }),
		pendingRequest(func(r *approval.Request) { r.Command, r.EncodedCall = "migrate up", "migrate up orders" }, markEnded(approval.Succeeded, "")),
		pendingRequest(func(r *approval.Request) { r.ID = 41 }), // of another kind
	}}
	all := All(s.tools)
	expectGolden(t, "migrate_status.golden", askAsText(t, all, "migrate status orders"))
	expectGolden(t, "migrate_history.golden", askAsText(t, all, "migrate history orders"))
	s.history.Rows[0] = migrate.HistoryRow{Version: "5", Dirty: true}
	expectGolden(t, "migrate_status_dirty.golden", askAsText(t, all, "migrate status orders"))
	s.tools.Requests = nil
	if text := askAsText(t, All(s.tools), "migrate history orders"); !strings.Contains(text, "The requesters and approvers could not be read") {
		t.Errorf("history =\n%s\nwant a note that the requests could not be read", text)
	}
	prisma := newMigrationFixture(t, migrate.Prisma, map[string]string{"1_init/migration.sql": "CREATE TABLE a ();", "2_note/migration.sql": "ALTER TABLE a ADD b text;"})
	prisma.history.Rows = []migrate.HistoryRow{{Name: "2_note"}}
	expectGolden(t, "migrate_status_prisma.golden", askAsText(t, All(prisma.tools), "migrate status orders"))
}

func TestSupabaseMigrateStatusMatchesGoldenFiles(t *testing.T) {
	s := newMigrationFixture(t, migrate.Supabase, map[string]string{"20240101000000_carts.sql": "CREATE TABLE carts ();", "20240102000000_late.sql": "SELECT 2;", "20240103000000_note.sql": "SELECT 3;", "20240104000000_Gift notes.sql": "SELECT 4;", "seed.sql": "SELECT 5;"})
	s.history.Rows = []migrate.HistoryRow{{Version: "20240101000000"}, {Version: "20240103000000"}, {Version: "20240103120000"}}
	expectGolden(t, "migrate_status_supabase.golden", askAsText(t, All(s.tools), "migrate status orders"))
	s.history.Rows = s.history.Rows[:2]
	expectGolden(t, "migrate_plan_supabase.golden", askAsText(t, All(s.tools), "migrate plan orders"))
	s.history.Rows = []migrate.HistoryRow{{Version: "20240101000000"}, {Version: "20240104000000", Name: "20240104000000_Gift notes", Dirty: true}}
	s.history.Partial = &migrate.PartialMigration{Name: "20240104000000_Gift notes", To: "20240104000000", AppliedStatements: 1, TotalStatements: 2}
	expectGolden(t, "migrate_status_supabase_failed.golden", askAsText(t, All(s.tools), "migrate status orders"))
}

func TestCheckRatesPendingAndUnknownMigrations(t *testing.T) {
	for want, files := range map[string]map[string]string{
		"OK: matches the files":                                  {"3_at.up.sql": ""},
		"warning: 2 migrations pending":                          {"3_at.up.sql": "", "4_a.up.sql": "SELECT 4;", "5_b.up.sql": "SELECT 5;"},
		"critical: 2 migrations pending, and cannot run: 5_dump": {"3_at.up.sql": "", "4_a.up.sql": "SELECT 4;", "5_dump.up.sql": "\\connect shop"},
		"warning: the database has 3, which the folder lacks":    {"4_a.up.sql": "SELECT 4;"},
	} {
		s := newMigrationFixture(t, migrate.GolangMigrate, files)
		found := s.tools.SplitBySubject().Overview.MigrationFindings(t.Context(), orders)
		if got := found[0].Severity.String() + ": " + found[0].Summary; len(found) != 1 || got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

// migrate status already shows that a pending file cannot run, with the reason that the plan gives.
func TestMigrateStatusListsFilesThatCannotRun(t *testing.T) {
	s := newMigrationFixture(t, migrate.GolangMigrate, map[string]string{
		"3_at.up.sql": "", "4_fine.up.sql": "SELECT 1;", "5_wide.up.sql": "\xff\xfeS\x00", "6_dump.up.sql": "\\connect shop\nSELECT 1;", "7_rows.up.sql": "SELECT 1;\nCOPY orders FROM stdin;\n1\n\\.\n",
	})
	call, err := All(s.tools).ParseLine("migrate status orders")
	if err != nil {
		t.Fatal(err)
	}
	view, err := call.Answer(t.Context(), ana, call.Targets)
	if err != nil {
		t.Fatal(err)
	}
	document, err := answer.MarshalDocument(view)
	if err != nil {
		t.Fatal(err)
	}
	expectGolden(t, "migrate_status_refused.golden", view.FormatText()+"\n\n"+string(document)+"\n")
	_, err = s.parseChange(t, "migrate up orders").Plan(t.Context())
	output, _ := errors.AsType[*ops.Error](err)
	if lines := answer.FormatTexts(view.Parts[0].Section.Lines); output == nil || !strings.HasSuffix(output.Message, view.Parts[0].Section.Reasons["5_wide"]) || output.Hint != lines[len(lines)-1] {
		t.Errorf("status = %q, error of up = %+v, want the same reason and hint", lines, output)
	}
	s.plan(t, "migrate up 1 orders") // the hint recommends this
}
