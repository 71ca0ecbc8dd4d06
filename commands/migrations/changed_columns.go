package migrations

import (
	"slices"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/effects"
)

// This file says what a plan means for the statements that run in batches.

// listChangedColumns is empty for a plan that goes down, which never waits.
func (m migrationPreview) listChangedColumns() ops.ColumnSet {
	if m.steps[0].Step.Down {
		return nil
	}

	var all []effects.Effect
	reader := effects.NewReader(nil)
	for i, s := range m.steps {
		for _, e := range reader.ReadFile("", s.Script) {
			if m.mayCallUnreadCode(i, e) {
				e.Action = effects.Unknown
			}
			all = append(all, e)
		}
	}
	return effects.ListChangedColumns(all)
}

// mayCallUnreadCode is true for a statement that only calls a stored function, if that may write.
func (m migrationPreview) mayCallUnreadCode(step int, e effects.Effect) bool {
	statements := m.steps[step].Script.Statements
	if !e.Is(effects.Call) || step >= len(m.WorkByStep) || e.Statement >= len(m.WorkByStep[step]) {
		return false
	}
	isCall := slices.Contains([]string{"SELECT", "CALL", "DO"}, statements[e.Statement].Tag)
	return isCall && m.WorkByStep[step][e.Statement].MayOverwrite
}

// ListChangedColumns returns the columns that the text of the statement changes.
func (s StatementReview) ListChangedColumns() ops.ColumnSet { return s.preview.listChangedColumns() }

// listReturningTables returns the tables whose rows a plan that goes down writes.
func (m migrationPreview) listReturningTables() (tables []string) {
	for _, s := range m.steps {
		_, stored, _ := m.undo.stored.find(s.Step.Migration.Name)
		switch {
		case isGenerated(s):
			tables = append(tables, stored.Reverse.ListTableKeys()...)
		case s.Step.Down:
			writes := ops.Filter(effects.NewReader(nil).ReadFile("", s.Script), effects.Effect.WritesRows)
			tables = append(tables, ops.Map(writes, effects.Effect.TableKey)...)
		}
	}
	return ops.SortedUnique(ops.Map(tables, answer.WithoutPublicSchema))
}
