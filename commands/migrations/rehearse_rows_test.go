package migrations_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/commands/migrations/proposal"
	"github.com/dbbot/dbbot/commands/migrations/render"
	"github.com/dbbot/dbbot/commands/requests"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/migrations/review/compare"
	"github.com/dbbot/dbbot/ops/migrations/review/gap"
	"github.com/dbbot/dbbot/ops/migrations/review/lint"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/locking"
	"github.com/dbbot/dbbot/ops/migrations/review/rehearse"
	"github.com/dbbot/dbbot/ops/rules/approval"
)

// migrateUpRequest is a request for all migrations of a scene.
func migrateUpRequest(t *testing.T, s *MigrationFixture) approval.Request {
	t.Helper()
	return approval.Request{Command: "migrate up", Target: ops.Target{Database: "orders", Environment: "production"}, Plan: s.Plan(t, "migrate up orders").Plan}
}

func TestRehearsalOnRowsResultsMatchGoldenFile(t *testing.T) {
	rewrite := TracedStatement(3200*time.Millisecond, locking.Lock{Relation: "public.orders", Mode: locking.ShareRowExclusive, Scan: true})
	rewrite.Trace.HeldModes = map[string]string{}
	whole := rehearse.Observation{
		Copy: rehearse.Copy{Rows: rehearse.AllRows, RowsAt: time.Date(2026, 12, 23, 3, 0, 0, 0, time.UTC)},
		Steps: []rehearse.Step{
			{Statements: []rehearse.Statement{rewrite}},
			{Statements: []rehearse.Statement{{Took: 37800 * time.Millisecond}}},
			{},
		},
	}
	refused := rehearse.Failure{
		Step: 1, Line: 1, Code: "23514", Message: `check constraint "paid" of relation "orders" is violated by some row`,
		Rows: &rehearse.OffendingRows{Table: "orders", Count: 3, Keys: []string{"4", "9", "17"}, AreKeysOpaque: true, RepairSQL: "UPDATE orders SET total = … WHERE id IN (4, 9, 17);"},
	}
	named := refused
	named.Rows = &rehearse.OffendingRows{Table: "customers", Count: 1200, Keys: []string{"ada@example.com"}}
	unknown := refused
	unknown.Rows = nil
	var text strings.Builder
	for _, change := range []func(*rehearse.Observation){
		func(*rehearse.Observation) {},
		func(r *rehearse.Observation) { r.Failure = &refused },
		func(r *rehearse.Observation) { r.Failure = &named },
		func(r *rehearse.Observation) { r.Failure = &unknown },
		func(r *rehearse.Observation) {
			r.Steps = []rehearse.Step{{}, {Gap: SampleRehearsal().Steps[1].Gap}, {}}
		},
		func(r *rehearse.Observation) {
			*r = rehearse.Observation{
				Copy: rehearse.Copy{Rows: rehearse.AllRows},
				Gaps: NewGaps(gap.Refused, "orders has no verified backup. Take one: /db backup now."),
			}
		},
	} {
		trace := whole
		change(&trace)
		s := NewMigrationFixture(t, planner.GolangMigrate, MigrationFiles)
		s.Tools.Rehearsals = FakeRehearser{OnRows: trace, IsDisabled: true}
		tools, r := s.Tools, migrateUpRequest(t, s)
		if !tools.CanRehearseOnRows(r) {
			t.Error("CanRehearseOnRows = false, want true")
		}
		var view answer.View
		sections, _ := tools.RehearseOnRows(t.Context(), r)
		for _, section := range ops.Filter(sections, func(s answer.Section) bool { return len(s.Summary) > 0 }) {
			view.AddSections(requests.AsParagraph(section))
		}
		text.WriteString(view.FormatText() + "\n")
	}
	ExpectGolden(t, "migrate_up_on_rows.golden", text.String())
}

func TestRehearsalOnOldRowsOffersNewBackup(t *testing.T) {
	requestedAt := time.Date(2026, 12, 23, 12, 0, 0, 0, time.UTC)
	failure := &rehearse.Failure{Code: "23502", Message: "column contains null values"}
	for _, tt := range []struct {
		age     time.Duration
		failure *rehearse.Failure
		want    bool
	}{
		{9 * time.Hour, nil, false}, {72 * time.Hour, nil, true}, {9 * time.Hour, failure, true}, {-time.Second, failure, false},
	} {
		s := NewMigrationFixture(t, planner.GolangMigrate, MigrationFiles)
		s.Tools.Rehearsals = FakeRehearser{
			OnRows: rehearse.Observation{
				Copy:    rehearse.Copy{Rows: rehearse.AllRows, RowsAt: requestedAt.Add(-tt.age)},
				Failure: tt.failure,
			},
			IsDisabled: true,
		}
		r := migrateUpRequest(t, s)
		r.RequestedAt = requestedAt

		sections, _ := s.Tools.RehearseOnRows(t.Context(), r)
		if got := len(sections[0].Buttons) == 1; got != tt.want {
			t.Errorf("rows of age %s, failure %v: offers a backup = %v, want %v", tt.age, tt.failure, got, tt.want)
		}
	}
}

func TestRehearsalOnRowsReportsQueriesThatOnlyFailOnRows(t *testing.T) {
	failure := compare.AccessFailure{
		Table: "public.crew", Roles: []string{"web"}, Commands: []string{"SELECT"},
		Error: compare.ServerError{Code: "54001", Message: "stack depth limit exceeded"},
	}
	for needsRows, want := range map[bool]ops.Severity{true: ops.Critical, false: ops.OK} {
		failure.NeedsRows = needsRows
		s := NewMigrationFixture(t, planner.GolangMigrate, MigrationFiles)
		report := compare.Report{AccessFailures: []compare.AccessFailure{failure}}
		s.Tools.Rehearsals = FakeRehearser{
			OnRows:     rehearse.Observation{Copy: rehearse.Copy{Rows: rehearse.AllRows}, Comparison: &report},
			IsDisabled: true,
		}

		sections, _ := s.Tools.RehearseOnRows(t.Context(), migrateUpRequest(t, s))
		if slices.Max(ops.Map(sections, func(s answer.Section) ops.Severity { return s.Severity })) != want {
			t.Errorf("needs rows = %v: got %+v, want %s", needsRows, sections, want)
		}
	}
}

func TestFailureOnRowsReplacesOnlyPredictionForSameStatement(t *testing.T) {
	for statement, keepsPrediction := range []bool{true, false} {
		s := newCardFixture(t, addGiftNote+"ALTER TABLE orders ADD code text NOT NULL;")
		failure := rehearse.Failure{Statement: statement, Message: "contains null values"}
		s.Tools.Rehearsals = FakeRehearser{OnRows: rehearse.Observation{Failure: &failure}, IsDisabled: true}

		r := planRequest(t, s, "migrate up orders")
		result, _ := s.Tools.RehearseOnRows(t.Context(), r)
		card := requests.CardView(r, requests.CardFacts{Rehearsal: result}).FormatText()
		if strings.Count(card, failure.Message) != 1 || strings.Contains(card, "has no default") != keepsPrediction {
			t.Errorf("got\n%s\nwant the failure once, and the prediction: %t", card, keepsPrediction)
		}
	}
}

func TestCountedRowsReplaceTheirEstimates(t *testing.T) {
	const update = "UPDATE orders SET total = 0 WHERE total < 0"
	const deletion = "DELETE FROM orders WHERE total < 0"
	for _, tt := range []struct {
		sql     string
		written lint.WrittenRows
		want    string
	}{
		{update, lint.WrittenRows{Updated: 120}, "The rehearsal updated 120 rows of orders."},
		{update, lint.WrittenRows{}, "The rehearsal changed no row."},
		{deletion, lint.WrittenRows{Deleted: 120}, "Data may be lost: It deletes 120 rows of orders."},
		{deletion, lint.WrittenRows{}, "The rehearsal changed no row."},
		{deletion, lint.WrittenRows{}, "Data may be lost: Rows of orders are deleted."}, // newer rows may match
	} {
		s := newLargeTableFixture(t, tt.sql)
		s.Facts.EstimatedRows = map[string]int64{tt.sql: 540_000}
		observed := rehearse.Observation{WrittenRows: map[string]lint.WrittenRows{"public.orders": tt.written}}
		s.Tools.Rehearsals = FakeRehearser{OnRows: observed, IsDisabled: true}

		r := planRequest(t, s, "migrate up orders")
		if card := requests.CardView(r, requests.CardFacts{}).FormatText(); strings.Count(card, "540,000") != 1 {
			t.Errorf("got\n%s\nwant the estimate once", card)
		}

		result, _ := s.Tools.RehearseOnRows(t.Context(), r)
		card := requests.CardView(r, requests.CardFacts{Rehearsal: result}).FormatText()
		hasEstimate := strings.Contains(card, "540,000") || strings.Contains(card, "not counted")
		if hasEstimate || !strings.Contains(card, tt.want) {
			t.Errorf("got\n%s\nwant only %q", card, tt.want)
		}
	}
}

func TestOlderRowsDoNotReplaceCountOfPresentOnes(t *testing.T) {
	counted := answer.Paragraph(ops.Warning, answer.PlainText("Deletes 7 rows of orders."))
	counted.Subject = "deleted public.orders"
	counted.IsMeasured = true

	r := planRequest(t, newCardFixture(t, addGiftNote), "migrate up orders")
	r.PlanView = MarshalView(answer.View{Short: &answer.View{Parts: []answer.Part{{Section: counted}}}})
	card := requests.CardView(r, requests.CardFacts{Rehearsal: []answer.Section{{Subject: counted.Subject}}})

	if !strings.Contains(card.FormatText(), "Deletes 7 rows of orders.") {
		t.Errorf("got\n%s\nwant the count", card.FormatText())
	}
}

func TestQuickRehearsalKeepsWarningAboutLongTransactions(t *testing.T) {
	s := NewMigrationFixture(t, planner.GolangMigrate, MigrationFiles)
	s.Tools.Rehearsals = FakeRehearser{OnRows: rehearse.Observation{Steps: make([]rehearse.Step, 1)}, IsDisabled: true}

	r := planRequest(t, s, "migrate up 1 orders")
	result, _ := s.Tools.RehearseOnRows(t.Context(), r)
	card := requests.CardView(r, requests.CardFacts{Rehearsal: result}).FormatText()
	if want := "warning: For up to 2 seconds at a time"; !strings.Contains(card, want) {
		t.Errorf("got\n%s\nwant %q", card, want)
	}
}

func TestRehearsalOfStatementDoesNotCountItsRowsAgain(t *testing.T) {
	s := newCardFixture(t)
	observed := rehearse.Observation{WrittenRows: map[string]lint.WrittenRows{"public.orders": {Deleted: 7}}}
	s.Tools.Rehearsals = FakeRehearser{OnRows: observed, IsDisabled: true}

	r := approval.Request{Command: "run", Target: Orders, State: approval.Pending}
	r.Plan = []byte(`{"sql": "DELETE FROM orders WHERE total < 0"}`)
	result, _ := s.Tools.RehearseOnRows(t.Context(), r)
	card := requests.CardView(r, requests.CardFacts{Rehearsal: result}).FormatText()
	if !strings.Contains(card, "OK: On real rows") || strings.Contains(card, "7 rows") {
		t.Errorf("got\n%s\nwant the time, and no count of an older copy", card)
	}
}

func TestMeasurementKeepsTheButtonsOfHarms(t *testing.T) {
	button := answer.Button{Name: "Run after release"}
	card := render.BuildShort(proposal.Proposal{
		Files: []proposal.File{{Name: "4_drop"}},
		Harms: proposal.NewHarms(
			proposal.Note{Sentence: answer.PlainText("A loss.")},
			proposal.Note{Sentence: answer.PlainText("A wait."), Subject: proposal.LocksSubject},
			proposal.Note{Buttons: []answer.Button{button}},
		),
	}, render.OnCard)

	if loss := card.Parts[0].Section; len(loss.Buttons) != 1 {
		t.Errorf("got %+v, want the button at the paragraph that no measurement replaces", loss)
	}
}

func TestCardSaysThatItsFirstSQLIsNotAll(t *testing.T) {
	card := render.BuildShort(proposal.Proposal{
		Files:   []proposal.File{{Name: "4_drop", SQL: answer.Code{Text: strings.Repeat("SELECT 1;\n", 99) + "END;"}}},
		Changes: proposal.Changes{FirstSQL: answer.Code{Text: "ALTER TABLE a ALTER b DROP NOT NULL;"}},
	}, render.OnCard)

	if got := card.FormatText(); !strings.Contains(got, "The plan has 100 more lines of SQL.") {
		t.Errorf("got\n%s\nwant the size of the SQL that is not shown", got)
	}
}
