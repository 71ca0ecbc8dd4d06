package migrations_test

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/commands/answer"
	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/commands/requests"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/apply"
	"github.com/dbbot/dbbot/ops/migrations/review/compare"
)

// findFirstWarning returns the first warning of a card if it stands below the SQL and the question to the approvers.
func findFirstWarning(card answer.View) string {
	isWarning := func(p answer.Part) bool { return p.Section != nil && p.Section.Severity >= ops.Warning }
	switch slices.IndexFunc(card.Parts, isWarning) {
	case -1:
		return ""
	case 0:
		return card.Parts[0].Section.Summary.String()
	}
	return "a warning below the beginning"
}

func TestOfferAndRequestBeginWithHarmAndHaveNoGreenButton(t *testing.T) {
	for _, tt := range []struct {
		sql, harm string
		style     answer.ButtonStyle
	}{
		{addGiftNote, "", answer.Primary},
		{"CREATE TABLE carts (id bigint)", "", answer.Primary},
		{"ALTER TABLE orders DROP total", "Data will be lost: The column total of orders is dropped.", answer.Danger},
		{
			addGiftNote + "TRUNCATE orders",
			"Data will be lost: orders is emptied (about 18,000 rows, 1.9 MB).",
			answer.Danger,
		},
		{
			"ALTER TABLE orders RENAME total TO sum",
			"Live code may fail: The column total of orders becomes sum.",
			answer.Danger,
		},
		{"UPDATE orders SET total = 0 WHERE total < 0", "", answer.Primary},
		{
			"ALTER TYPE mood RENAME VALUE 'a' TO 'b'",
			"Live code may fail: The value 'a' of the enum mood is renamed to 'b'.",
			answer.Danger,
		},
		{"DROP FUNCTION f()", "Live code may fail: The function f is dropped.", answer.Ordinary},
	} {
		r := planRequest(t, newTriedCardFixture(t, tt.sql), "migrate up orders")
		offer := requests.OfferView(r, answer.PlainText("Leads decide."))
		style := requests.ChooseButtonStyle(requests.JudgeRequest(r, requests.CardFacts{}))
		if style != tt.style || offer.Buttons[0].Style != tt.style {
			t.Errorf("%s: styles = %q and %q, want %q", tt.sql, style, offer.Buttons[0].Style, tt.style)
		}

		for _, card := range []answer.View{offer, requests.CardView(r, requests.CardFacts{})} {
			isRepeated := tt.harm != "" && strings.Count(card.FormatText(), tt.harm) > 1
			if findFirstWarning(card) != tt.harm || isRepeated {
				t.Errorf("got\n%s\nwant %q at the beginning", card.FormatText(), tt.harm)
			}
		}
	}
}

func TestHarmNamesAllTablesThatWaitForLongStatement(t *testing.T) {
	s := newCardFixture(t, "ALTER TABLE tags ADD n int; CREATE INDEX ON orders (total);")
	orders := s.Facts.Tables["public.orders"]
	s.Facts.Tables["public.tags"] = orders
	orders.Rows = 3_000_000
	s.Facts.Tables["public.orders"] = orders

	card := requests.CardView(planRequest(t, s, "migrate up orders"), requests.CardFacts{})
	const want = "For about 7 seconds, nobody can read or write tags, or write to orders."
	if findFirstWarning(card) != want {
		t.Errorf("got\n%s\nwant %q at the beginning", card.FormatText(), want)
	}
}

// newFixtureWithLargeOrders also has the small table tags.
func newFixtureWithLargeOrders(t *testing.T, sql string) *MigrationFixture {
	t.Helper()
	s := newCardFixture(t, sql)

	orders := s.Facts.Tables["public.orders"]
	orders.Rows = 10
	s.Facts.Tables["public.tags"] = orders
	orders.Rows = 3_000_000
	s.Facts.Tables["public.orders"] = orders
	return s
}

func TestTitleBeginsWithStatementThatHasWorstWarning(t *testing.T) {
	const rewrite = "ALTER TABLE orders ADD code uuid DEFAULT gen_random_uuid();"
	for sql, want := range map[string]string{
		"CREATE INDEX ON tags (id);" + rewrite:                         "Add column orders.code",
		"ALTER TABLE tags ADD n int;" + rewrite:                        "Add column orders.code",
		"ALTER TABLE tags ADD n int; ALTER TABLE tags ADD “m” int;":    "Add column tags.“m”",
		"UPDATE tags SET id = 1 WHERE id = 0; CREATE TABLE “pets” ();": "Create table “pets”",
		"GRANT SELECT ON tags TO app; CREATE INDEX ON orders (total);": "Create index on orders (total)",
		"-- dbbot:allow drop-table unused\nDROP TABLE tags;" + rewrite: "Drop table tags",
	} {
		s := newFixtureWithLargeOrders(t, sql)
		short := s.Plan(t, "migrate up orders").View.Short
		if title := strings.TrimPrefix(short.Title, short.Forecast); !strings.HasPrefix(title, want) {
			t.Errorf("%s: title = %q, want %q first", sql, title, want)
		}
	}
}

func TestEndedCardNamesSameChangeAsPendingCard(t *testing.T) {
	const sql = "CREATE INDEX ON tags (id); ALTER TABLE orders ADD code uuid DEFAULT gen_random_uuid();"
	for _, tt := range []struct {
		runErr      error
		isOlderPlan bool
		want        string
	}{
		{nil, false, "✅ Added column orders.code"},
		{errors.New("it broke"), false, "❌ Failed: Add column orders.code"},
		{nil, true, "✅ Created index on tags (id)"},
		{errors.New("it broke"), true, "❌ Failed: Create index on tags (id)"},
	} {
		s := newFixtureWithLargeOrders(t, sql)
		s.RunErr = tt.runErr
		if tt.runErr != nil {
			s.Report.Failure = &apply.Failure{Message: "it broke"}
		}

		r := planRequest(t, s, "migrate up orders")
		if tt.isOlderPlan {
			plan, _ := answer.ParseView(r.PlanView)
			plan.Short.PastTitle = ""
			r.PlanView = MarshalView(plan)
		}

		title := requests.CardTitle(finishRequest(t, s, "migrate up orders", r))
		if !strings.HasPrefix(title, tt.want) {
			t.Errorf("%+v: title = %q", tt, title)
		}
	}
}

func TestCardLeavesOutRiskThatFailingStatementProves(t *testing.T) {
	total := compare.Object{Table: "public.orders", Name: "total"}
	view := compare.Object{Table: "public.totals"}
	const mayWriteNull, stopsRefresh = "may still write NULL", "of this view then fails"

	for _, tt := range []struct {
		cause  compare.Object
		calls  int64
		line   string
		onCard bool
	}{
		{total, 9, mayWriteNull, false},
		{total, 9, stopsRefresh, true},
		{view, 9, stopsRefresh, false},
		{view, 1, stopsRefresh, true}, // one call is no warning
		{compare.Object{Table: "public.orders", Name: "note"}, 9, mayWriteNull, true},
	} {
		failing := compare.LiveStatement{
			RecordedStatement: compare.RecordedStatement{Text: "SELECT 1", Usage: compare.Usage{Calls: tt.calls}},
			Error:             compare.ServerError{Code: "23502", Message: "it fails", Cause: tt.cause},
		}
		report := compare.Report{
			Statements:   compare.StatementReport{Total: 1, Checked: 1, Failing: []compare.LiveStatement{failing}},
			Restrictions: []compare.Restriction{{Object: total, Kind: compare.NewNotNull}},
			LostKeys:     []compare.LostKey{{Table: view.Table, Parts: []string{"team"}, StopsRefresh: true}},
		}

		plan := newComparedFixture(t, "SELECT 1;", report).Plan(t, "migrate up orders").View
		isOnCard := strings.Contains(plan.Short.FormatText(), tt.line)
		isInDetails := strings.Contains(plan.Details().FormatText(), tt.line)
		if isOnCard != tt.onCard || !isInDetails || plan.Short.Severity != ops.Warning {
			t.Errorf("%+v: got\n%s", tt, plan.FormatShortAndDetails())
		}
	}
}

func TestCardSaysOnceThatUpsertsFailWithoutKey(t *testing.T) {
	key := compare.LostKey{Table: "public.rates", Name: "by_plan", Parts: []string{"plan"}, AllowsDuplicates: true}
	for cause, predictsFailure := range map[string]bool{"by_plan": false, "by_code": true} {
		failing := compare.LiveStatement{
			RecordedStatement: compare.RecordedStatement{Text: "SELECT 1", Usage: compare.Usage{Calls: 9}},
			Error:             compare.ServerError{Code: "42P10", Cause: compare.Object{Table: key.Table, Name: cause}},
		}
		report := compare.Report{
			Statements: compare.StatementReport{Total: 1, Checked: 1, Failing: []compare.LiveStatement{failing}},
			LostKeys:   []compare.LostKey{key},
		}

		card := newComparedFixture(t, "SELECT 1;", report).Plan(t, "migrate up orders").View.Short.FormatText()
		hasDuplicates := strings.Contains(card, "Duplicates of rates (plan) are then possible.")
		if !hasDuplicates || strings.Contains(card, "Upserts on this key then fail.") != predictsFailure {
			t.Errorf("got\n%s\nwant duplicates, and a prediction: %t", card, predictsFailure)
		}
	}
}

func TestCardBeginsWithProblemThatItsPlanHasNoSentenceFor(t *testing.T) {
	r := planRequest(t, newCardFixture(t, addGiftNote), "migrate up orders")
	failure := answer.Section{Title: "On real rows", Severity: ops.Critical, Summary: answer.PlainText("it fails")}
	card := requests.CardView(r, requests.CardFacts{Rehearsal: []answer.Section{failure}})
	if want := "On real rows: it fails"; findFirstWarning(card) != want {
		t.Errorf("got\n%s\nwant %q at the beginning", card.FormatText(), want)
	}

	r.PlanView = []byte(`{"Short": {"Verdict": "bad", "Harm": {"Summary": [{"Text": "This destroys data."}]}, "Parts": [
		{"Section": {"Verdict": "bad", "IsParagraph": true, "Summary": [{"Text": "Data will be lost."}]}},
		{"Code": {"Text": "DROP TABLE orders"}}]}}`) // as version 0.14 stored it
	card = requests.CardView(r, requests.CardFacts{})
	if !strings.HasPrefix(findFirstWarning(card), "Data will be lost.") {
		t.Errorf("got\n%s\nwant the loss at the beginning", card.FormatText())
	}
}

func TestCardNamesEachErrorOnceAndDetailsHaveAllStatements(t *testing.T) {
	report := compare.Report{Statements: compare.StatementReport{Total: 3, Checked: 3}}
	for calls, column := range []string{"rare", "usual", "frequent"} {
		report.Statements.Failing = append(report.Statements.Failing, compare.LiveStatement{
			RecordedStatement: compare.RecordedStatement{
				Text: "SELECT " + column + " FROM orders", Usage: compare.Usage{Calls: int64(2 + calls)},
			},
			Error: compare.ServerError{Code: "42P01", Message: `relation "orders" does not exist`},
		})
	}

	plan := newComparedFixture(t, "DROP TABLE orders;", report).Plan(t, "migrate up orders").View
	card, details := plan.Short.FormatText(), plan.Details().FormatText()
	if strings.Count(card, "does not exist") != 1 || !strings.Contains(card, "4 calls") {
		t.Errorf("got\n%s\nwant the error once, with the calls of the most frequent statement", card)
	}
	if !strings.Contains(details, "SELECT frequent") || !strings.Contains(details, "SELECT rare") ||
		!strings.Contains(details, "SELECT usual") {
		t.Errorf("got\n%s\nwant all statements", details)
	}
	if !strings.Contains(card, "Data will be lost:") || !strings.Contains(card, "3 live statements will fail") {
		t.Errorf("got\n%s\nwant the loss, and the number of statements", card)
	}
}

func TestDetailsHaveUncheckedValuesOfWidenedRule(t *testing.T) {
	widened := compare.Restriction{
		Object: compare.Object{Table: "public.orders", Name: "kinds"}, Kind: compare.NewConstraint, OnlyWidens: true,
	}
	required := compare.Restriction{Object: compare.Object{Table: "public.orders", Name: "total"}}

	for _, restrictions := range [][]compare.Restriction{{widened}, {widened, required}} {
		fixture := newComparedFixture(t, "SELECT 1;", compare.Report{Restrictions: restrictions})
		plan := fixture.Plan(t, "migrate up orders").View
		const line = "may violate orders.kinds"
		if strings.Contains(plan.Short.FormatText(), line) || !strings.Contains(plan.Details().FormatText(), line) {
			t.Errorf("got\n%s\nwant %q only in the details", plan.FormatShortAndDetails(), line)
		}
	}
}

func TestCardStatesTheSameLossOfManyStatementsOnce(t *testing.T) {
	sql := strings.Repeat("DELETE FROM orders WHERE id = 1;\n", 200) + "ALTER TABLE orders DROP total;"

	card := newCardFixture(t, sql).Plan(t, "migrate up orders").View.Short.FormatText()

	for _, words := range []string{
		"Rows of orders are deleted.", "This holds for each of 200 statements.", "total of orders is dropped.",
	} {
		if got := strings.Count(card, words); got != 1 {
			t.Errorf("got %q %d times, want once:\n%s", words, got, card)
		}
	}
}
