package migrations_test

import (
	"bytes"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/commands/requests"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/apply"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/migrations/review/gap"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/locking"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
	"github.com/dbbot/dbbot/ops/migrations/review/rehearse"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/testkit/tasktest"
)

const addGiftNote = "ALTER TABLE orders ADD COLUMN gift_note text;"

// newTriedCardFixture is newCardFixture with one file, which has passed a rehearsal.
func newTriedCardFixture(t *testing.T, sql string) *MigrationFixture {
	t.Helper()
	s := newCardFixture(t, sql)
	s.Tools.Rehearsals = FakeRehearser{}
	s.Trace = rehearse.Observation{Copy: rehearse.Copy{Server: "a temporary server"}, Steps: make([]rehearse.Step, 1)}
	return s
}

// newCardFixture has a small table on a database at version 3, and one pending migration for each text.
func newCardFixture(t *testing.T, pending ...string) *MigrationFixture {
	t.Helper()
	files := map[string]string{
		"0002_orders.up.sql": "SELECT 1;", "0003_total.up.sql": "SELECT 1;",
		"0003_total.down.sql": "ALTER TABLE orders DROP COLUMN total;",
	}
	for i, sql := range pending {
		files[fmt.Sprintf("%04d_next.up.sql", 4+i)] = sql
	}

	s := NewMigrationFixture(t, planner.GolangMigrate, files)
	orders := s.Facts.Tables["public.orders"]
	s.Facts.Tables["public.orders"] = schema.Table{Kind: orders.Kind, Columns: orders.Columns, Rows: 18_204, Bytes: 2_000_000}
	return s
}

// planRequest returns the pending request for a line, which needs one approval.
func planRequest(t *testing.T, s *MigrationFixture, line string) approval.Request {
	t.Helper()
	planned := s.Plan(t, line)
	return PendingRequest(func(r *approval.Request) {
		r.Risk, r.Reason, r.RequiredApprovals.Count = ops.RiskChange, "for the next release", 1
		r.Command = strings.Join(strings.Fields(line)[:2], " ")
		r.Plan, r.PlanView = planned.Plan, MarshalView(planned.View)
	})
}

// runRequest returns the request for a line after its run.
func runRequest(t *testing.T, s *MigrationFixture, line string) approval.Request {
	t.Helper()
	return finishRequest(t, s, line, planRequest(t, s, line))
}

func finishRequest(t *testing.T, s *MigrationFixture, line string, r approval.Request) approval.Request {
	t.Helper()
	r.State = approval.Running
	outcome, err := s.ParseChange(t, line).Run(t.Context(), r, r.Plan, IgnoreProgress)
	if err != nil {
		MarkEnded(approval.Failed, ops.ErrorMessageWithHint(err, ""))(&r)
	} else {
		MarkEnded(approval.Succeeded, "")(&r)
	}

	r.OutcomeView = MarshalView(outcome)
	return r
}

type namedRequest struct {
	name    string
	request approval.Request
}

func sampleMigrationRequests(t *testing.T) []namedRequest {
	t.Helper()
	const up = "migrate up orders"
	failing := newCardFixture(t, "ALTER TABLE orders ALTER total SET NOT NULL;")
	failing.RunErr = &ops.Error{Message: `0004_next.up.sql, line 1: column "total" contains null values. No changes of 0004_next remain.`}
	failing.Report = apply.Report{Failure: &apply.Failure{
		Name: "0004_next", Line: 1, Text: "ALTER TABLE orders ALTER total SET NOT NULL", NothingRemains: true,
		OffendingRowsSQL: "SELECT id FROM orders WHERE total IS NULL;",
	}}
	several := newCardFixture(t, "CREATE TABLE carts (id bigint PRIMARY KEY);", "CREATE TABLE gifts (id bigint PRIMARY KEY);", "ALTER TABLE orders DROP total;")

	return []namedRequest{
		{"harmless", planRequest(t, newCardFixture(t, addGiftNote), up)},
		{"dangerous", planRequest(t, newCardFixture(t, "ALTER TABLE orders DROP COLUMN total;"), up)},
		{"several", planRequest(t, several, up)},
		{"down", planRequest(t, newCardFixture(t), "migrate down orders")},
		{"force", planRequest(t, newCardFixture(t), "migrate force 2 orders")},
		{"applied", runRequest(t, newCardFixture(t, addGiftNote), up)},
		{"failed", runRequest(t, failing, up)},
	}
}

func TestMigrationCardsMatchGoldenFile(t *testing.T) {
	var all strings.Builder
	for _, sample := range sampleMigrationRequests(t) {
		card := requests.CardView(sample.request, requests.CardFacts{Approvers: []string{"U0LEE", "U0MIA"}})
		fmt.Fprintf(&all, "=== %s\n%s\n\n", sample.name, card.FormatText())

		if _, opensForm := requests.PlanIfTruncatedOnCard(sample.request); opensForm {
			t.Errorf("%s: Approve opens the plan, want all of it on the card", sample.name)
		}
	}
	ExpectGolden(t, "cards.golden", all.String())
}

func TestSQLThatCardLacksIsInFileBeforeApproval(t *testing.T) {
	const last = "DROP TABLE orders;"
	for name, beginning := range map[string]string{
		"many lines":    strings.Repeat("-- nothing to see\n", 41),
		"one long line": "/* " + strings.Repeat("x", answer.MaxMessageCodeRunes) + " */ ",
	} {
		r := planRequest(t, newCardFixture(t, beginning+last), "migrate up orders")
		reply, _ := requests.PlanForThread(r)
		if !requests.NeedsPlanFile(r) || !strings.Contains(reply.FileText, last) {
			t.Errorf("%s: needs a file = %t, want a file with the last statement", name, requests.NeedsPlanFile(r))
		}
		const want = "Loses data: Drop table orders"
		if got := requests.PlanTitle(r); got != want {
			t.Errorf("%s: title = %q, want %q", name, got, want)
		}
	}
}

// The digest of a request covers only its plan. Otherwise a table that grows would invalidate an approval.
func TestCardDoesNotChangeWhatPeopleApprove(t *testing.T) {
	s := newCardFixture(t, "ALTER TABLE orders DROP total;")
	before := planRequest(t, s, "migrate up orders")

	orders := s.Facts.Tables["public.orders"]
	orders.Rows, orders.LongestTransaction = 5_000_000, time.Minute
	s.Facts.Tables["public.orders"] = orders
	after := planRequest(t, s, "migrate up orders")

	if bytes.Equal(before.PlanView, after.PlanView) || !bytes.Equal(before.Plan, after.Plan) {
		t.Errorf("got the plans %s and %s, want the same plan with different views", before.Plan, after.Plan)
	}
}

func TestMeasuredTimeReplacesEstimateOnCard(t *testing.T) {
	s := newCardFixture(t, "CREATE INDEX ON orders (total);")
	orders := s.Facts.Tables["public.orders"]
	orders.Rows = 1_000_000
	s.Facts.Tables["public.orders"] = orders

	r := planRequest(t, s, "migrate up orders")
	measure := func(took time.Duration) rehearse.Observation {
		index := TracedStatement(took, locking.Lock{Relation: "public.orders", Mode: locking.Share, Scan: true})
		return rehearse.Observation{Steps: []rehearse.Step{{Statements: []rehearse.Statement{index}}}}
	}
	for want, observed := range map[string]rehearse.Observation{
		"For about 2 seconds, nobody can write to orders.":   {Gaps: NewGaps(gap.Refused, "There is no backup.")},
		"For about 40 seconds, nobody can write to orders.":  measure(40 * time.Second),
		"It blocks writes to orders for less than a second.": measure(300 * time.Millisecond),
		"": measure(time.Millisecond),
	} {
		s.Tools.Rehearsals = FakeRehearser{OnRows: observed, IsDisabled: true}
		rehearsal, _ := s.Tools.RehearseOnRows(t.Context(), r)
		card := requests.CardView(r, requests.CardFacts{Rehearsal: rehearsal}).FormatText()
		waits := regexp.MustCompile(`For .* nobody can.*|It blocks.*`).FindAllString(card, -1)
		if strings.Join(waits, "") != want {
			t.Errorf("got\n%s\nwant only this wait: %q", card, want)
		}
	}
}

func TestCardRepeatsOnlyPrismaWarningsThatLinterHasNotChecked(t *testing.T) {
	const unique = "A unique constraint covering the columns `[code]` on the table `orders` will be added."
	for _, c := range []struct {
		warning, sql string
		want         bool
	}{
		{unique, addGiftNote, false},
		{"Made the column `code` on table `orders` required.", addGiftNote, false},
		{unique, "DO $$ BEGIN PERFORM fill_codes(); END $$;", true},
		{"The primary key for the `orders` table will be changed.", addGiftNote, true},
	} {
		r := planRequest(t, newCardFixture(t, "/*\n  Warnings:\n\n  - "+c.warning+"\n*/\n"+c.sql), "migrate up orders")
		card := requests.CardView(r, requests.CardFacts{}).FormatText()
		if got := strings.Contains(card, "Prisma warns"); got != c.want {
			t.Errorf("got\n%s\nwant Prisma's warning: %t", card, c.want)
		}
	}
}

func TestCardOfNewDatabaseHasNoWarningsOfPrisma(t *testing.T) {
	const warning = "/*\n  Warnings:\n\n  - The primary key for the `notes` table will be changed.\n*/\n"
	const sql = "CREATE TABLE notes (id bigint PRIMARY KEY, title text); ALTER TABLE notes DROP COLUMN title;"

	for _, hasTables := range []bool{false, true} {
		s := newCardFixture(t, warning+sql)
		s.History = planner.History{TableMissing: true, HasApplicationTables: hasTables}

		card := requests.CardView(planRequest(t, s, "migrate up orders"), requests.CardFacts{}).FormatText()
		if got := strings.Contains(card, "Prisma warns"); got != hasTables {
			t.Errorf("got\n%s\nwant Prisma's warning: %t", card, hasTables)
		}
	}
}

func TestCardSaysSameWarningAboutSeveralObjectsOnce(t *testing.T) {
	function := func(name string) string {
		return "CREATE FUNCTION " + name + " RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER AS 'BEGIN DELETE FROM orders; END';"
	}
	for sql, want := range map[string]string{
		function("a()"): "The function a runs with its owner's rights, but sets no search_path.",
		function("a()") + function("b()"): "These functions run with their owner's rights, " +
			"but set no search_path: a and b.",
	} {
		card := requests.CardView(planRequest(t, newCardFixture(t, sql), "migrate up orders"), requests.CardFacts{}).FormatText()
		if !strings.Contains(card, want) || strings.Count(card, "search_path") != 1 {
			t.Errorf("got\n%s\nwant only %q", card, want)
		}
	}
}

func TestCardSaysOnceThatRenamesBreakLiveCode(t *testing.T) {
	for sql, want := range map[string]string{
		"ALTER TABLE orders RENAME a TO b; ALTER TABLE orders RENAME c TO d": "These columns are renamed: " +
			"orders.a and orders.c.",
		"ALTER TABLE a RENAME TO c; ALTER TABLE b RENAME TO d": "These tables are renamed: a and b.",
	} {
		card := requests.CardView(planRequest(t, newCardFixture(t, sql), "migrate up orders"), requests.CardFacts{}).FormatText()
		if !strings.Contains(card, want) || strings.Count(card, "Live code may fail") != 1 {
			t.Errorf("got\n%s\nwant only %q", card, want)
		}
	}
}

func TestCardSaysOnceThatEmptyTablesAreDropped(t *testing.T) {
	s := newCardFixture(t, "DROP TABLE drafts; DROP TABLE notes")
	for _, name := range []string{"public.drafts", "public.notes"} {
		s.Facts.Tables[name] = schema.Table{Kind: s.Facts.Tables["public.orders"].Kind}
	}

	card := requests.CardView(planRequest(t, s, "migrate up orders"), requests.CardFacts{}).FormatText()
	want := "These empty tables are dropped: drafts and notes."
	if !strings.Contains(card, want) || strings.Count(card, "Live code may fail") != 1 {
		t.Errorf("got\n%s\nwant only %q", card, want)
	}
}

func TestCardCountsTheObjectsOfOneHarmThatItDoesNotName(t *testing.T) {
	var sql strings.Builder
	for i := range 203 {
		fmt.Fprintf(&sql, "DROP FUNCTION f%d();", i)
	}

	plan := newCardFixture(t, sql.String()).Plan(t, "migrate up orders").View.Short.FormatText()
	if want := "f38, f39 and 163 others."; !strings.Contains(plan, want) {
		t.Errorf("got\n%s\nwant %q", plan, want)
	}
}

func TestCardWithManyWarningsStillSaysWhetherItCanBeUndone(t *testing.T) {
	s := newTriedCardFixture(t, addGiftNote)
	s.Tools.TaskRecords = &tasktest.MemoryStore{}
	r := planRequest(t, s, "migrate up orders")

	plan, _ := answer.ParseView(r.PlanView)
	warning := answer.Part{Section: answer.Paragraph(ops.Warning, answer.PlainText("A warning."))}
	plan.Short.Parts = append(slices.Repeat([]answer.Part{warning}, answer.MaxMessageParts), plan.Short.Parts...)
	r.PlanView = MarshalView(plan)

	card := requests.CardView(r, requests.CardFacts{}).FormatText()
	if !strings.Contains(card, "No Undo") || !strings.Contains(card, "more parts") {
		t.Errorf("got\n%s\nwant a shortened card with the line about Undo", card)
	}
}
