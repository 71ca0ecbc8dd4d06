package migrations_test

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/commands/requests"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/migrations/review/compare"
	"github.com/dbbot/dbbot/ops/migrations/review/definition"
	"github.com/dbbot/dbbot/ops/migrations/review/lint"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
	"github.com/dbbot/dbbot/ops/migrations/review/rehearse"
)

const (
	migrateUpOrders = "migrate up orders"
	replaceRedeem   = "CREATE OR REPLACE FUNCTION redeem() RETURNS int LANGUAGE sql AS 'SELECT 1';"
	correctTotals   = "UPDATE orders SET total = 900 WHERE id < 88;"
)

func newReplacedFunction(name string, lines ...definition.Line) definition.Change {
	return definition.Change{Kind: definition.Function, Action: definition.Replaced, Name: name, Lines: lines}
}

func newLine(sign definition.Sign, weight float64, text string) definition.Line {
	return definition.Line{Sign: sign, Text: text, Weight: weight}
}

// listManyDefinitions has more lines than a card, and the important one comes last.
func listManyDefinitions() []definition.Change {
	var moved []definition.Line
	for i := range 12 {
		moved = append(moved, newLine(definition.Removed, 0, fmt.Sprintf("FROM table_%d", i)))
		moved = append(moved, newLine(definition.Added, 0.1, fmt.Sprintf("FROM public.table_%d", i)))
	}

	return []definition.Change{
		newReplacedFunction("quiet", newLine(definition.Removed, 0, "RETURN NEW;")),
		newReplacedFunction("redeem", append(moved,
			newLine(definition.Kept, 0, "WHERE code = wanted"),
			newLine(definition.Removed, 2, "AND uses < max_uses"))...),
		newReplacedFunction("reformatted"),
	}
}

func formatCard(t *testing.T, s *MigrationFixture) string {
	t.Helper()
	return requests.CardView(planRequest(t, s, migrateUpOrders), requests.CardFacts{}).FormatText()
}

func TestCardOfLongFileListsChangesAndHeaviestLines(t *testing.T) {
	sql := strings.Repeat("-- an explanation\n", 50) + replaceRedeem + `
		ALTER TABLE orders RENAME CONSTRAINT orders_pkey TO orders_key;
		CREATE TABLE carts (id int PRIMARY KEY);
		CREATE TABLE gifts (id int PRIMARY KEY);
		CREATE POLICY own ON gifts USING (true);
		ALTER TABLE orders DROP total;`
	s := newTriedCardFixture(t, sql)
	s.Trace.Comparison = &compare.Report{Definitions: listManyDefinitions()}

	r := planRequest(t, s, migrateUpOrders)
	reply, _ := requests.PlanForThread(r)
	if !strings.Contains(reply.FileText, "DROP total") || !requests.NeedsPlanFile(r) {
		t.Errorf("got %q in the thread, want all SQL before the approval", reply.FileText)
	}

	details, _, _ := strings.Cut(reply.FileText, "\nData loss")
	ExpectGolden(t, "what_changes.golden", formatCard(t, s)+"\n\n=== details\n"+details)
}

func TestCardCountsRowsOrSaysThatItHasNot(t *testing.T) {
	newCounts := func(added, removed, changed int64) *lint.Effects {
		return &lint.Effects{Counts: []lint.RowCounts{{
			Key:            "public.orders",
			RowsBefore:     2000,
			IsCounted:      true,
			Added:          added,
			Removed:        removed,
			Changed:        changed,
			ChangedColumns: []string{"total"},
		}}}
	}
	withoutKey := &lint.Effects{Counts: []lint.RowCounts{{Key: "public.orders", RowsBefore: 50, RowsAfter: 50}}}

	for want, effects := range map[string]*lint.Effects{
		"In the rehearsal, 87 of 2,000 rows of orders changed (total).":  newCounts(0, 0, 87),
		"1 of 2,000 rows of orders was deleted, and 3 were added.":       newCounts(3, 1, 0),
		"In the rehearsal, 1 row was added to orders.":                   newCounts(1, 0, 0),
		"In the rehearsal, no row of orders changed. It has 2,000 rows.": newCounts(0, 0, 0),
		"the changed rows of orders were not counted. It has 50 rows.":   withoutKey,
		"Changed rows of orders: not counted.":                           nil,
	} {
		t.Run(want, func(t *testing.T) {
			s := newTriedCardFixture(t, correctTotals)
			s.Trace.Effects = effects
			if got := formatCard(t, s); !strings.Contains(got, want) {
				t.Errorf("got:\n%s", got)
			}
		})
	}
}

func TestCountsAndDefinitionsAlterNoVerdictAndNoPlan(t *testing.T) {
	s := newComparedFixture(t, replaceRedeem, compare.Report{})
	without := s.Plan(t, migrateUpOrders)

	s.Trace.Comparison.Definitions = listManyDefinitions()
	s.Trace.Effects = &lint.Effects{Counts: []lint.RowCounts{{Key: "public.orders", IsCounted: true, Added: 5}}}
	with := s.Plan(t, migrateUpOrders)

	if !bytes.Equal(with.Plan, without.Plan) {
		t.Errorf("got the plan %s, want %s", with.Plan, without.Plan)
	}
	if with.View.Verdict() != without.View.Verdict() || with.Severe != without.Severe {
		t.Errorf("got the verdict %s, want %s", with.View.Verdict(), without.View.Verdict())
	}
	if _, opensForm := requests.PlanIfTruncatedOnCard(planRequest(t, s, migrateUpOrders)); opensForm {
		t.Error("Approve opens a form, although the card has all SQL")
	}

	document, err := answer.MarshalDocument(with.View)
	for _, want := range []string{`"id": "what_changes"`, "5 rows were added to orders", "FROM table_11"} {
		if err != nil || !bytes.Contains(document, []byte(want)) {
			t.Errorf("got %s, %v, want %q", document, err, want)
		}
	}
}

func TestWarningAboutPolicyIsMaskedAndNotRepeated(t *testing.T) {
	forWeb := []schema.Grant{{Role: "web", Right: "SELECT"}}
	own := schema.Policy{Name: "readers", Command: "SELECT", Roles: []string{"web"}, Using: "door = 'hunter2hunter2'"}
	wide := schema.Policy{Name: "readers", Command: "SELECT", Roles: []string{"web"}, Using: "sent"}

	var report compare.Report
	report.Before = newLetters(1, forWeb, own)
	report.After = newLetters(1, forWeb, wide)
	report.Definitions = []definition.Change{{
		Kind:   definition.Policy,
		Action: definition.Replaced,
		Name:   "readers",
		Key:    "public.letters",
		Lines:  []definition.Line{newLine(definition.Removed, 1, "USING door = '***'")},
	}}

	s := newComparedFixture(t, "ALTER POLICY readers ON letters USING (sent);", report)
	if got := formatCard(t, s); strings.Count(got, "door = '***'") != 1 {
		t.Errorf("want the old rule once in:\n%s", got)
	}
	if stored := planRequest(t, s, migrateUpOrders).PlanView; bytes.Contains(stored, []byte("hunter2")) {
		t.Errorf("the stored plan has the secret: %s", stored)
	}
}

func TestPullRequestGetsOnlyNamesOfDefinitions(t *testing.T) {
	f := newCommentFixture(t)
	f.commenter.Tools.Rehearsals = FakeRehearser{}
	f.database.Trace = rehearse.Observation{
		Copy:       rehearse.Copy{Server: "a temporary server"},
		Steps:      make([]rehearse.Step, 1),
		Comparison: &compare.Report{Definitions: listManyDefinitions()},
	}

	f.push("4_redeem.up.sql", replaceRedeem)
	if got := f.expectComment("Replaced: function quiet, function redeem"); strings.Contains(got, "max") {
		t.Errorf("want no line of a definition in a private repository, got:\n%s", got)
	}

	f.IsPublic = true
	f.push("4_redeem.up.sql", replaceRedeem)
	if got := f.expectComment("public"); strings.Contains(got, "quiet") || strings.Contains(got, "max") {
		t.Errorf("want nothing from the database in a public repository, got:\n%s", got)
	}
}

func TestCardShowsWhereLongLinesDifferAndSkipsRepeats(t *testing.T) {
	beginning := "RETURNS TABLE(" + strings.Repeat("größe integer, ", 20)
	long := newLine(definition.Removed, 1, beginning+"is_paying boolean)")
	long.Offset = len(beginning)
	repeated := slices.Repeat([]definition.Line{newLine(definition.Removed, 2, "AND NOT deleted")}, 9)

	changes := []definition.Change{newReplacedFunction("list", append(repeated, long)...)}
	got := formatCard(t, newComparedFixture(t, replaceRedeem, compare.Report{Definitions: changes}))

	const want = `Function list:
  - AND NOT deleted
  - … größe integer, größe integer, is_paying boolean)
  … 8 more lines in the full plan`
	if !strings.Contains(got, want) {
		t.Errorf("got:\n%s\nwant:\n%s", got, want)
	}
}

func TestRewrittenFunctionLeavesRoomForOthers(t *testing.T) {
	var rewritten []definition.Line
	for i := range 20 {
		rewritten = append(rewritten, newLine(definition.Removed, 5, fmt.Sprintf("PERFORM step_%d();", i)))
	}
	changes := []definition.Change{
		newReplacedFunction("rewritten", rewritten...),
		newReplacedFunction("finish", newLine(definition.Removed, 1, "FOR UPDATE")),
	}

	got := formatCard(t, newComparedFixture(t, replaceRedeem, compare.Report{Definitions: changes}))
	if want := "Function finish:\n  - FOR UPDATE\n  … 13 more lines"; !strings.Contains(got, want) {
		t.Errorf("got:\n%s\nwant:\n%s", got, want)
	}
}

func TestPreviewHasWhatRunsButNeitherVerdictNorSecret(t *testing.T) {
	t.Parallel()
	s := NewMigrationFixture(t, planner.GolangMigrate, map[string]string{
		"0003_a.up.sql": "SELECT 1;",
		"0004_b.up.sql": "ALTER TABLE orders ADD note text;\nALTER ROLE web PASSWORD 'only for this test';",
	})
	partial := command.NewPartialAnswer(nil)
	_, err := s.ParseChange(t, migrateUpOrders).Plan(command.WithPartialAnswer(t.Context(), partial))
	if err != nil || !partial.HasPreview() {
		t.Fatalf("want a preview, got the error %v", err)
	}

	view := partial.BuildView()
	text := view.FormatText()
	hasSQL := strings.Contains(text, "ALTER TABLE orders ADD note text;")
	if !hasSQL || strings.Contains(text, "only for this test") || view.Verdict() != ops.Unknown {
		t.Errorf("want the SQL without its password, and an unknown verdict, got:\n%s", text)
	}
}
