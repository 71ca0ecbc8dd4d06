package commands

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrate"
	"github.com/dbbot/dbbot/ops/migrate/lint"
	"github.com/dbbot/dbbot/ops/migrate/rehearse"
)

// fakeRehearser is a rehearser with a finished rehearsal.
type fakeRehearser struct {
	trace       rehearse.Trace
	onRows      rehearse.Trace
	isDisabled  bool
	orphaned    []rehearse.OrphanedDatabase
	orphanedErr error
}

func (f fakeRehearser) CanRehearse(string) bool { return !f.isDisabled }

func (f fakeRehearser) Rehearse(context.Context, string, []lint.ParsedStep) rehearse.Trace {
	return f.trace
}

func (f fakeRehearser) CanRehearseOnRows(string) bool { return f.onRows.HasRows }

func (f fakeRehearser) RehearseOnRows(context.Context, string, migrate.Status, []lint.ParsedStep) rehearse.Trace {
	return f.onRows
}

func (f fakeRehearser) FindAndDropOrphaned(context.Context, string) ([]rehearse.OrphanedDatabase, error) {
	return f.orphaned, f.orphanedErr
}

func tracedStatement(took time.Duration, locks ...lint.Lock) rehearse.Statement {
	return rehearse.Statement{Traced: true, Took: took, Trace: lint.StatementTrace{Locks: locks, HadRows: true}}
}

// sampleRehearsal is what a rehearsal of sqlFiles observes on a branch with rows.
func sampleRehearsal() rehearse.Trace {
	closed := lint.Lock{Relation: "public.orders", Mode: lint.AccessExclusive}
	return rehearse.Trace{
		Server: "the server of rehearsal_url", HasRows: true, Version: 160003, Took: 1240 * time.Millisecond, Missing: []string{"the extension pg_cron"},
		Changes: []rehearse.Change{{Action: rehearse.Removed, Kind: "column", Name: "orders.total"}, {Action: rehearse.Added, Kind: "column", Name: "orders.note"}, {Action: rehearse.Added, Kind: "index", Name: "orders_note"}},
		Steps: []rehearse.Step{
			{Statements: []rehearse.Statement{tracedStatement(2*time.Millisecond, closed)}},
			{RefusalReason: "Line 2, ALTER ROLE, acts outside the database."},
			{Statements: []rehearse.Statement{tracedStatement(312*time.Millisecond, lint.Lock{Relation: "public.orders", Mode: lint.AccessExclusive, Rewrite: true})}},
		},
	}
}

func newRehearsedFixture(t testing.TB, trace rehearse.Trace) *migrationFixture {
	t.Helper()
	s := newMigrationFixture(t, migrate.GolangMigrate, migrationFiles)
	s.tools.Rehearsals = fakeRehearser{trace: trace}
	return s
}

func TestRehearsalAppearsInViewButNotInApprovedPlan(t *testing.T) {
	s := newMigrationFixture(t, migrate.GolangMigrate, migrationFiles)
	byRules := s.plan(t, "migrate up orders")
	s = newRehearsedFixture(t, sampleRehearsal())
	planned := s.plan(t, "migrate up orders")
	expectGolden(t, "migrate_up_rehearsed.golden", planned.View.FormatText()+"\n")
	if string(planned.Plan) != string(byRules.Plan) {
		t.Errorf("plan with a rehearsal = %s, want %s", planned.Plan, byRules.Plan)
	}
	expectGolden(t, "migrate_plan_rehearsed.golden", askAsText(t, All(s.tools), "migrate plan orders"))
}

func TestPlanSaysThatRehearsalSucceeded(t *testing.T) {
	trace := sampleRehearsal()
	trace.Steps[1] = rehearse.Step{Statements: make([]rehearse.Statement, 2)}
	for rows, want := range map[bool]string{true: "It succeeded in a rehearsal. No down", false: "It succeeded in a rehearsal without rows. No down"} {
		trace.HasRows = rows
		if lead := newRehearsedFixture(t, trace).plan(t, "migrate up orders").View.Lead.String(); !strings.Contains(lead, want) {
			t.Errorf("lead = %s, want %q", lead, want)
		}
	}
}

func TestLongListOfSchemaChangesIsTruncated(t *testing.T) {
	trace := sampleRehearsal()
	trace.Changes = nil
	for range 40 {
		trace.Changes = append(trace.Changes, rehearse.Change{Action: rehearse.Added, Kind: "table", Name: "one"})
	}
	text := newRehearsedFixture(t, trace).plan(t, "migrate up orders").View.FormatText()
	if !strings.Contains(text, "Schema changes: 40 new, in the rehearsal\n  new: table one, table one") || !strings.Contains(text, "table one and 28 more\n") {
		t.Errorf("plan =\n%s\nwant 12 of 40 changes and a count of the rest", text)
	}
}

func TestFailedRehearsalMakesPlanSevereOrRefusesIt(t *testing.T) {
	trace := sampleRehearsal()
	trace.Steps, trace.Took, trace.HasRows, trace.Changes = trace.Steps[:2], time.Second, false, nil
	trace.Steps[1] = rehearse.Step{Statements: nil}
	trace.Failure = &rehearse.Failure{
		Step: 1, Statement: 0, Line: 1, Column: 34, Code: "P0001", Message: "a function raised an error. The error text may contain row values, so read it in PostgreSQL's log",
		Doubt: "The scratch database has no rows, and the statement may need some.",
	}
	s := newRehearsedFixture(t, trace)
	planned := s.plan(t, "migrate up orders")
	if !planned.Severe || planned.View.Severity != ops.Critical {
		t.Errorf("severe = %v, severity = %s, want true and critical", planned.Severe, planned.View.Severity)
	}
	expectGolden(t, "migrate_up_rehearsal_doubt.golden", planned.View.FormatText()+"\n")

	certain := *trace.Failure
	certain.Certain, certain.Doubt, certain.Code, certain.Message, certain.Hint = true, "", "42703", `column "nota" does not exist`, `Perhaps you meant to reference the column "orders.note".`
	trace.Failure = &certain
	s = newRehearsedFixture(t, trace)
	_, err := s.parseChange(t, "migrate up orders").Plan(t.Context())
	explained, marked := errors.AsType[*ops.Error](err)
	if !marked || explained.Message != `0005_index.up.sql, line 1 would fail: column "nota" does not exist (42703). dbbot tried it in a scratch database on the server of rehearsal_url, made from the schema, without rows.` {
		t.Errorf("error = %v, want the failure of the rehearsal", err)
	}
	if answer := askAsText(t, All(s.tools), "migrate plan orders"); !strings.Contains(answer, "The rehearsal failed: critical, 0005_index, line 1") || !strings.Contains(answer, "The real database would also refuse it.") {
		t.Errorf("migrate plan =\n%s\nwant the certain failure of the rehearsal", answer)
	}
}

func TestPlanExplainsWhyRehearsalIsIncomplete(t *testing.T) {
	first := sampleRehearsal()
	first.Steps, first.Took = first.Steps[:1], 0
	for _, tt := range []struct {
		modify func(*rehearse.Trace)
		want   []string
	}{
		{func(r *rehearse.Trace) { *r = rehearse.Trace{RefusalReason: "The rehearsal server is a replica."} }, []string{"Not rehearsed. Blocking is estimated by the linter's rules. The rehearsal server is a replica."}},
		{func(r *rehearse.Trace) { *r = rehearse.Trace{IsRunning: true} }, []string{"The rehearsal is starting"}},
		{func(r *rehearse.Trace) { r.IsRunning = true }, []string{"The rehearsal is still running. The rest is estimated by the linter's rules."}},
		{func(r *rehearse.Trace) { r.StopReason = "It took longer than 60 seconds." }, []string{"The rehearsal stopped. The rest is estimated by the linter's rules. It took longer than 60 seconds."}},
	} {
		trace := first
		tt.modify(&trace)
		text := newRehearsedFixture(t, trace).plan(t, "migrate up orders").View.FormatText()
		for _, want := range tt.want {
			if !strings.Contains(text, want) {
				t.Errorf("want %q, got\n%s", want, text)
			}
		}
		if strings.Contains(text, "It succeeded") {
			t.Error("plan says that an unfinished rehearsal succeeded, want no such claim")
		}
	}
	s := newRehearsedFixture(t, first)
	s.tools.Rehearsals = fakeRehearser{trace: first, isDisabled: true}
	if text := s.plan(t, "migrate up orders").View.FormatText(); !strings.Contains(text, "Not rehearsed. ") || strings.Contains(text, "traced") {
		t.Errorf("plan =\n%s\nwant it not rehearsed", text)
	}
}

// The rehearsal also locks tables that no file names. The plan needs their sizes, too.
func TestPlanReadsSizesOfTablesLockedInRehearsal(t *testing.T) {
	trace := sampleRehearsal()
	trace.Steps[0].Statements[0].Trace.Locks = append(trace.Steps[0].Statements[0].Trace.Locks, lint.Lock{Relation: "public.unnamed", Mode: lint.AccessExclusive})
	s := newRehearsedFixture(t, trace)
	s.plan(t, "migrate up orders")
	if want := "orders unnamed"; strings.Join(s.factNames, " ") != want {
		t.Errorf("read facts of %q, want %s", s.factNames, want)
	}
}

// dbbot rehearses SQL only for people who may request the migration.
func TestReadOnlyUserGetsNoRehearsal(t *testing.T) {
	s := newRehearsedFixture(t, sampleRehearsal())
	call, err := All(s.tools).ParseLine("migrate plan orders")
	if err != nil {
		t.Fatal(err)
	}
	guest := command.Asker{CheckPermission: func(risk ops.Risk, _ ops.Target) (bool, string) { return risk == ops.RiskRead, "no" }}
	view, err := call.Answer(t.Context(), guest, call.Targets)
	if text := view.FormatText(); err != nil || strings.Contains(text, "traced") || !strings.Contains(text, "Rehearsals run in Slack, for people who may request the migration.") {
		t.Errorf("got %v\n%s\nwant no rehearsal, and the reason", err, text)
	}
}

func TestMigrateStatusListsOrphanedScratchDatabases(t *testing.T) {
	s := newRehearsedFixture(t, rehearse.Trace{})
	s.tools.Rehearsals = fakeRehearser{orphaned: []rehearse.OrphanedDatabase{
		{Name: "dbbot_scratch_rehearsal_a", Comment: "dbbot rehearsal of migrations of orders, begun 2026-11-23 03:12 UTC. It may be dropped when nobody is connected to it."},
		{Name: "dbbot_scratch_rehearsal_b", Sessions: 2},
	}}
	text := askAsText(t, All(s.tools), "migrate status orders")
	for _, want := range []string{
		"Old scratch databases: warning, 2 scratch databases", "dbbot_scratch_rehearsal_a (dbbot rehearsal of migrations of orders, begun 2026-11-23 03:12 UTC)",
		"dbbot_scratch_rehearsal_b, used by 2 sessions", "dbbot drops the unused ones now",
	} {
		if !strings.Contains(text, want) {
			t.Errorf("want %q, got\n%s", want, text)
		}
	}
	s.tools.Rehearsals = fakeRehearser{orphanedErr: &ops.Error{Message: "The rehearsal server did not answer."}}
	if text := askAsText(t, All(s.tools), "migrate status orders"); !strings.Contains(text, "could not check for old scratch databases: The rehearsal server did not answer.") {
		t.Errorf("status =\n%s\nwant the error of the rehearsal server", text)
	}
}
