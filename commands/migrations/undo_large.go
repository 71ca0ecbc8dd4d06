package migrations

import (
	"fmt"
	"slices"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/migrations/wording"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/apply"
	"github.com/dbbot/dbbot/ops/migrations/reverse"
	"github.com/dbbot/dbbot/ops/migrations/review/lint"
	"github.com/dbbot/dbbot/ops/pg/script"
	"github.com/dbbot/dbbot/ops/rows/saved"
)

// This file says what the saving and the return of large tables cost the application.

// describeLargeSaving returns sentences for the card of a migration. They are empty without large tables.
func describeLargeSaving(reverses []*reverse.Reverse) string {
	var space reverse.Space
	var savingTime time.Duration
	var locked, withTriggers []reverse.SavedTable
	for _, r := range ops.Filter(reverses, (*reverse.Reverse).HasLargeTables) {
		space.Bytes += r.Space.Bytes
		space.MaxBytes += r.Space.MaxBytes
		space.IsUnknown = space.IsUnknown || r.Space.IsUnknown
		savingTime += r.SavingTime
		locked = append(locked, r.ListLockedTables()...)
		withTriggers = append(withTriggers, r.ListTablesWithOwnTriggers()...)
	}
	if space.MaxBytes == 0 {
		return ""
	}

	size := fmt.Sprintf("about %v", ops.Bytes(space.Bytes))
	if space.IsUnknown {
		size = fmt.Sprintf("up to %v", ops.Bytes(space.MaxBytes))
	}
	text := "They take " + size + " in the database."

	added := wording.FormatApproximateDuration(savingTime)
	switch {
	case len(locked) > 0:
		text += " Saving them adds " + added + " to the lock of " + reverse.DescribeTables(locked) + "."
	case savingTime >= time.Second:
		text += " Saving them adds " + added + " to the locks."
	}

	if len(withTriggers) > 0 {
		text += " dbbot's trigger locks " + reverse.DescribeTables(withTriggers) +
			" briefly, which can cancel a report on a replica."
	}
	return text
}

// describeReturn says how the values of a generated step return.
func (m migrationPreview) describeReturn(step int) reverse.Return {
	_, file, _ := m.undo.stored.find(m.steps[step].Step.Migration.Name)
	choices := m.undo.choices
	_, choices.Older = m.undo.stored.listReverses(ops.Map(m.steps[step+1:], getStep))
	return file.Reverse.DescribeReturn(choices)
}

// describeStages returns sentences for the card of an undo.
func describeStages(described reverse.Return) (sentences []string) {
	if described.HasBatches {
		sentences = append(sentences, "The values return in batches, while the application goes on.")
	}
	if len(described.FilledTables) == 0 {
		return sentences
	}

	names := answer.JoinNames(ops.Map(described.FilledTables, saved.TableName.Describe))
	return append(sentences, fmt.Sprintf(
		"%s may grow by %v. A prepared SELECT * on it fails once at the start, and once at the end.",
		names, ops.Bytes(described.AddedBytes)))
}

// clearWorkOfStages corrects the linter, which takes each batch for all rows. It returns the first statement that holds
// its locks until the history changes.
func (m migrationPreview) clearWorkOfStages(step int, described reverse.Return) (firstLocking int) {
	firstLocking = len(m.steps[step].Script.Statements) - described.LockingStatements
	if !described.HasStages {
		firstLocking = described.OpeningStatements
	}

	for i := range firstLocking {
		work := lint.StatementWork{Locks: m.WorkByStep[step][i].Locks}
		if i >= firstLocking-described.OpeningStatements { // it locks only dbbot's tables and new ones
			work.Locks = nil
		}
		m.WorkByStep[step][i] = work
	}
	return firstLocking
}

// isAboutFilledColumn is true for a finding about the NOT NULL of a column that the stages fill. The linter loses its
// values at the rename.
func (m migrationPreview) isAboutFilledColumn(f lint.Finding) bool {
	if !m.isAboutOwnStatement(f) {
		return false
	}
	return slices.Contains(m.describeReturn(f.Step).NotNullSQL, m.trimStatement(f.Step, f.Statement))
}

// hasStages reports whether a step of an undo commits some work before its transaction.
func (p plannedStep) hasStages() bool { return p.ReverseOf != 0 && p.Mode != script.InTransaction }

// describeStoppedStages is for an undo that has ended in this step. It may return nil.
func (m MigrationPlan) describeStoppedStages(step int) answer.Text {
	if step == len(m.Steps) || !m.Steps[step].hasStages() {
		return nil
	}
	return answer.PlainText(apply.ContinuationText)
}
