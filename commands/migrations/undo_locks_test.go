package migrations

import (
	"testing"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/migrations/proposal"
	"github.com/dbbot/dbbot/ops/migrations/apply"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/migrations/reverse"
	"github.com/dbbot/dbbot/ops/migrations/review"
	"github.com/dbbot/dbbot/ops/migrations/review/lint"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/locking"
	"github.com/dbbot/dbbot/ops/rows/saved"
)

func TestUndoWarnsOfItsLocksByTheNumberOfReturningRows(t *testing.T) {
	const addColumn = "ALTER TABLE public.likes ADD COLUMN source integer"
	const sql = addColumn + "; UPDATE public.likes SET source = 1;"
	const warning = "likes stays blocked for about 6 seconds, until the commit."

	for name, tt := range map[string]struct {
		rows   int64
		values lint.StatementWork
		want   string
	}{
		"many rows":              {580_000, lint.StatementWork{MayTakeLonger: true}, warning},
		"few rows":               {300, lint.StatementWork{MayTakeLonger: true}, ""},
		"few rows, large table":  {300, lint.StatementWork{Duration: time.Minute}, ""},
		"measured on their copy": {300, lint.StatementWork{Duration: 6 * time.Second, IsMeasured: true}, warning},
	} {
		table := reverse.SavedTable{Changes: saved.Changes{Updated: tt.rows}}
		saved := &reverse.Reverse{First: []string{addColumn}, Tables: []reverse.SavedTable{table}}
		migration := planner.Migration{Name: "2_source", Down: planner.NewGeneratedFile("2_source", sql, sql)}
		lock := locking.Lock{Relation: "public.likes", Mode: locking.AccessExclusive}

		var m migrationPreview
		m.steps = apply.ParseSteps([]planner.Step{{Migration: migration, Down: true}})
		m.undo.stored = storedReverses{{Files: []reverse.StoredFile{{Name: migration.Name, Reverse: saved}}}}
		m.WorkByStep = [][]lint.StatementWork{{{Locks: []locking.Lock{lock}}, tt.values}}

		var got string
		for _, f := range m.timeLocksOfReverse(0) {
			got += f.Message
		}
		if got != tt.want {
			t.Errorf("%s: got %q, want %q", name, got, tt.want)
		}
	}
}

func TestDetailsDoNotBlameStatementForLockOfUndo(t *testing.T) {
	const sql = "UPDATE likes SET source = 1"
	migration := planner.Migration{Name: "2_source", Up: planner.NewGeneratedFile("2_source", sql, sql)}
	work := lint.StatementWork{
		Locks:       []locking.Lock{{Relation: "public.likes", Mode: locking.RowExclusive, Scan: true}},
		SavingLocks: []locking.Lock{{Relation: "public.likes", Mode: locking.Exclusive}},
	}

	var r review.Result
	r.TracedSteps = review.ToParsedSteps(apply.ParseSteps([]planner.Step{{Migration: migration}}))
	r.WorkByStep = [][]lint.StatementWork{{work}}
	lines := proposal.New(proposal.Input{Review: r}).Files[0].Lines

	const want = "Before line 1, saving values for Undo: briefly blocks writes of likes; " +
		"Line 1, UPDATE: locks the rows that it changes in likes"
	if got := answer.JoinTexts("; ", lines...).String(); got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}
