package migrations_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/migrations/review/access"
	"github.com/dbbot/dbbot/ops/migrations/review/compare"
	"github.com/dbbot/dbbot/ops/migrations/review/gap"
	"github.com/dbbot/dbbot/ops/migrations/review/lint"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
	"github.com/dbbot/dbbot/ops/migrations/review/rehearse"
)

// newComparedFixture has one pending migration, whose single statement succeeded in a rehearsal.
func newComparedFixture(t *testing.T, sql string, report compare.Report) *MigrationFixture {
	t.Helper()
	s := NewMigrationFixture(t, planner.GolangMigrate, map[string]string{
		"0003_total.up.sql": MigrationFiles["0003_total.up.sql"], "0004_change.up.sql": sql,
	})
	s.Tools.Rehearsals = FakeRehearser{}
	s.Trace = rehearse.Observation{
		Copy:       rehearse.Copy{Place: rehearse.LiveServer, Server: "the same server", Version: 160003},
		Comparison: &report,
		Steps:      []rehearse.Step{{Statements: []rehearse.Statement{TracedStatement(time.Millisecond)}}},
	}
	return s
}

func newLetters(oid int64, grants []schema.Grant, policies ...schema.Policy) schema.Facts {
	a := schema.Access{OID: oid, Owner: "app", Grants: grants, HasRowSecurity: true, Policies: policies}
	return schema.Facts{Tables: map[string]schema.Table{"public.letters": {Access: a}}}
}

var frequentStatement = compare.LiveStatement{
	RecordedStatement: compare.RecordedStatement{
		Text: "SELECT phone FROM customers WHERE id = $1 /* for ana@example.com */", Role: "web",
		Usage: compare.Usage{Calls: 57600, CallsPerMinute: 39.7},
	},
	Error: compare.ServerError{Code: "42703", Message: `column "phone" does not exist`},
}

var oneSkippedStatement = compare.StatementReport{
	Total:        9,
	Checked:      7,
	Skipped:      1,
	KnownSkipped: []compare.LiveStatement{frequentStatement},
}

func TestComparisonAppearsOnCardAndNeverRefuses(t *testing.T) {
	frequent := frequentStatement
	recursion := compare.ServerError{Code: "42P17", Message: `infinite recursion detected in policy for relation "members"`}
	members := compare.AccessFailure{Table: "public.members", Roles: []string{"anon", "web"}, Commands: []string{"SELECT", "UPDATE", "DELETE"}, Error: recursion}
	own := schema.Policy{Name: "readers", Command: "SELECT", Roles: []string{"web"}, Using: "author = auth.uid()"}
	wide := schema.Policy{Name: "readers", Command: "SELECT", Roles: []string{""}, Using: "author = auth.uid()\n OR sent"}
	forWeb := []schema.Grant{{Role: "web", Right: "SELECT"}}
	once := frequent
	once.Usage = compare.Usage{Calls: 1, Since: time.Date(2026, 12, 1, 3, 0, 0, 0, time.UTC)}

	var text strings.Builder
	for _, tt := range []struct {
		name   string
		report compare.Report
		want   ops.Severity
	}{
		{"nothing changes", compare.Report{Statements: compare.StatementReport{Total: 230, Checked: 212}}, ops.OK},
		{"a statement of a changed table is skipped", compare.Report{Statements: oneSkippedStatement}, ops.OK},
		{"a function is too slow", compare.Report{Statements: compare.StatementReport{Total: 9, Checked: 9}, UntriedCode: []string{"pay"}}, ops.Unknown},
		{"a live statement fails", compare.Report{
			Statements: compare.StatementReport{Total: 230, Checked: 212, Failing: []compare.LiveStatement{frequent}},
		}, ops.Warning},
		{"many live statements fail", compare.Report{
			Statements: compare.StatementReport{Total: 9, Checked: 9, Failing: append(slices.Repeat([]compare.LiveStatement{frequent}, 3), once)},
		}, ops.Warning},
		{"the backfill of an earlier migration fails", compare.Report{
			Statements: compare.StatementReport{Total: 9, Checked: 9, Failing: []compare.LiveStatement{once}},
		}, ops.OK},
		{"values were not checked", compare.Report{
			Statements: compare.StatementReport{Total: 9, Checked: 9},
			Restrictions: []compare.Restriction{
				{Object: compare.Object{Table: "public.Post", Name: "summary"}, Kind: compare.NewNotNull, IsUsed: true},
				{Object: compare.Object{Table: "public.Post", Name: "Post_slug_key"}, Kind: compare.NewConstraint, IsUsed: true},
			},
		}, ops.OK},
		{"a check is widened", compare.Report{
			Statements: compare.StatementReport{Total: 9, Checked: 9},
			Restrictions: []compare.Restriction{{
				Object: compare.Object{Table: "public.Post", Name: "kinds"},
				Kind:   compare.NewConstraint, OnlyWidens: true,
			}},
		}, ops.OK},
		{"text becomes an enum", compare.Report{
			Statements:   compare.StatementReport{Total: 9, Checked: 9},
			Restrictions: []compare.Restriction{{Object: compare.Object{Table: "public.Post", Name: "state"}, Kind: compare.NewEnum, IsUsed: true}},
		}, ops.Warning},
		{"a view has a new filter", compare.Report{Comparison: lint.Comparison{Findings: []lint.Finding{{
			Rule: "no-row-security", Level: lint.Warning, Effect: access.ChangedView, Message: "mine bypasses row security for anon, and has another filter.",
			Before: "FROM notes WHERE author = auth.uid()", After: "FROM notes",
		}}}}, ops.Warning},
		{"a policy is recursive", compare.Report{AccessFailures: []compare.AccessFailure{members}}, ops.Critical},
		{"one policy breaks several tables", compare.Report{AccessFailures: []compare.AccessFailure{
			members, {Table: "public.notes", Roles: []string{"web"}, Commands: []string{"INSERT"}, Error: recursion},
		}}, ops.Critical},
		{"privileges are lost", compare.Report{Comparison: lint.Comparison{Before: newLetters(1, forWeb), After: newLetters(2, nil)}}, ops.Critical},
		{"a policy is wider", compare.Report{Comparison: lint.Comparison{Before: newLetters(1, forWeb, own), After: newLetters(1, forWeb, wide)}}, ops.Warning},
		{"two tables are opened", compare.Report{Comparison: lint.Comparison{Findings: []lint.Finding{
			{Rule: "no-row-security", Level: lint.Warning, Message: "anon can read rows of notes through the view a."},
			{Rule: "no-row-security", Level: lint.Warning, Message: "anon can read rows of notes through the view b."},
			{Rule: "policy-changed", Level: lint.Warning, Effect: access.ChangedPolicy, Message: "The policy a changes.", After: "USING (a)"},
			{Rule: "policy-changed", Level: lint.Warning, Effect: access.ChangedPolicy, Message: "The policy b changes.", After: "USING (b)"},
		}}}, ops.Warning},
		{"a new policy was not tried", compare.Report{
			Comparison: lint.Comparison{Before: newLetters(1, forWeb), After: newLetters(1, forWeb, own)}, UntriedRoles: []string{"web"},
		}, ops.Unknown},
		{"a key is lost and a sequence is short", compare.Report{
			LostKeys: []compare.LostKey{{Table: "public.Rate", Parts: []string{"plan", "region"}, AllowsDuplicates: true}},
			Comparison: lint.Comparison{Findings: []lint.Finding{{
				Rule: "sequence-ends-early", Level: lint.Warning, Message: "visits.id is widened, but its sequence still ends at 2147483647.",
				Effect: access.ShortSequence, SaferSQL: "ALTER SEQUENCE visits_id_seq AS bigint NO MAXVALUE;",
			}}},
		}, ops.Warning},
	} {
		planned := newComparedFixture(t, "SELECT 1;", tt.report).Plan(t, "migrate up orders")
		if planned.View.Severity != tt.want || planned.Severe != (tt.want == ops.Critical) {
			t.Errorf("%s: severity = %s and severe = %v, want %s", tt.name, planned.View.Severity, planned.Severe, tt.want)
		}
		text.WriteString("=== " + tt.name + "\n" + planned.View.Short.FormatText() + "\n\n")
	}
	ExpectGolden(t, "migrate_up_compared.golden", text.String())
}

func TestSuccessfulRehearsalOverrulesPredictedError(t *testing.T) {
	s := newComparedFixture(t, "CREATE TABLE orders (id bigint);", compare.Report{})
	if planned := s.Plan(t, "migrate up orders"); planned.View.Severity != ops.OK {
		t.Errorf("plan =\n%s\nwant it OK", planned.View.FormatText())
	}

	s.Tools.Rehearsals = FakeRehearser{IsDisabled: true}
	planned := s.Plan(t, "migrate up orders")
	if text := planned.View.Short.FormatText(); !planned.Severe || !strings.Contains(text, "May fail: ") || !strings.Contains(text, "orders already exists.") {
		t.Errorf("without a rehearsal: card =\n%s\nwant a severe warning", text)
	}
}

func TestUnfinishedRehearsalMakesPlanUnknown(t *testing.T) {
	for want, trace := range map[string]rehearse.Observation{
		"Not tried: The copy lacks web.": {
			Copy: rehearse.Copy{Server: "the same server"},
			Gaps: NewGaps(gap.Stopped, "The copy lacks web."),
		},
		"Not tried: pg_dump is too old.":            {Gaps: NewGaps(gap.Refused, "pg_dump is too old.")},
		"Not tried: It took longer than 9 seconds.": {Gaps: NewGaps(gap.Stopped, "It took longer than 9 seconds.")},
		"was not rehearsed. It changes a role.": {
			Copy:  rehearse.Copy{Server: "the same server"},
			Steps: []rehearse.Step{{Gap: NewGaps(gap.File, "It changes a role.")[0]}},
		},

		"could not compare the values": {
			Copy:  rehearse.Copy{Rows: rehearse.SmallTables},
			Steps: make([]rehearse.Step, 1),
		},
	} {
		s := newComparedFixture(t, "SELECT 1;", compare.Report{})
		s.Trace = trace

		planned := s.Plan(t, "migrate up orders")
		if text := planned.View.Short.FormatText(); planned.View.Severity != ops.Unknown || !strings.Contains(text, want) {
			t.Errorf("card =\n%s\nwant it unknown, with %q", text, want)
		}
	}
}

func TestBaselineIsSuggestedOnlyIfAllTablesOfFirstMigrationExist(t *testing.T) {
	for sql, wantsBaseline := range map[string]bool{
		"CREATE TABLE orders (id bigint);":                                 true,
		`CREATE TABLE "public"."orders" (id bigint);`:                      true,
		"CREATE TABLE orders (id bigint); CREATE TABLE gifts (id bigint);": false,
		"ALTER TABLE gifts ADD note text;":                                 false,
	} {
		s := NewMigrationFixture(t, planner.GolangMigrate, map[string]string{"0001_init.up.sql": sql})
		s.History.Rows = nil

		got := s.Plan(t, "migrate up orders").View.Short.FormatText()
		if strings.Contains(got, "type /db migrate baseline 0001_init orders.") != wantsBaseline {
			t.Errorf("%s: got %q, want a baseline: %t", sql, got, wantsBaseline)
		}
	}
}
