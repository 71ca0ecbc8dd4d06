// Package saved keeps the rows that a migration or a row fix has changed, and returns them. Read rows.go first.
//
// A change leaves its rows in an undo table (undo_table.go): their keys, what they were, and what they became. One rule
// returns them. A row that still has what it became gets its old values, all together. Any other row stays whole, and
// is named with the reason (outcome.go).
//
// The rows return through plain SQL (return.go, removal.go, return_columns.go), which a migration's reverse contains,
// and which undo.go runs for a row fix. The same comparison gives the forecast and the outcome (forecast.go).
package saved

import (
	"fmt"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rows/relation"
)

// Rows are the saved rows of one change.
type Rows struct {
	UndoTable string  // has the columns relation, key, was and became
	Tables    []Table // a table follows those to which it refers
	HasView   bool    // see NameValuesView

	Snapshot     Snapshot     // of the change; empty if it is not known
	Transactions Transactions // of the change, and of the others that the same request undoes
	Others       []Rows       // those others

	OverwritesEdits bool

	// Values are for the rows that are newer than the change, by the Label of a dropped column. They are constants.
	Values map[string]string
	// AppliesDeletions gives the returning rows what their foreign keys would have done after later deletions.
	AppliesDeletions bool
}

func (r Rows) nameSource(t Table) string {
	if t.sourceSQL != "" {
		return t.sourceSQL
	}
	return r.UndoTable
}

// buildFromSQL returns the saved rows of a table as k, and begins the conditions.
func (r Rows) buildFromSQL(t Table) string {
	return r.nameSource(t) + " k WHERE " + t.BuildIsSavedSQL()
}

func (r Rows) findTable(name TableName) (_ Table, isSaved bool) {
	return ops.Find(r.Tables, func(t Table) bool { return t.Name == name })
}

// ListReturnStatements returns the statements that return the rows, for one transaction. Afterwards the undo table has
// only the rows that could not return.
func (r Rows) ListReturnStatements() []string {
	var disables, enables []string
	for _, t := range r.Tables {
		if t.HasSavedRows() || len(r.listCompletions(t)) > 0 {
			off, on := t.listTriggerSwitches(t.Name)
			disables = append(disables, off...)
			enables = append(enables, on...)
		}
	}

	writes := slices.Concat(relation.ByLookups.Surround(r.ListLocks()...), r.listWrites())
	if len(writes) == 0 {
		return nil
	}
	return slices.Concat([]string{"SET LOCAL jit = off"}, disables, writes, enables, r.listCleanups())
}

func (t Table) listTriggerSwitches(name TableName) (disables, enables []string) {
	for _, trigger := range t.Triggers {
		disables = append(disables, fmt.Sprintf("ALTER TABLE ONLY %s DISABLE TRIGGER %s", name, trigger.Name))
		enables = append(enables,
			fmt.Sprintf("ALTER TABLE ONLY %s %s TRIGGER %s", name, trigger.EnableSQL, trigger.Name))
	}
	return disables, enables
}

// ListLocks waits for the writers of the saved rows. The later statements see what these have committed.
func (r Rows) ListLocks() (locks []string) {
	for _, t := range r.Tables {
		if t.Inserted > 0 { // also waits for new rows that refer to them
			locks = append(locks, r.buildLockSQL(t, "k.was IS NULL", "UPDATE"))
		}

		mode := "NO KEY UPDATE"
		if len(t.listClearingKeys()) > 0 {
			mode = "UPDATE"
		}
		if len(t.listUpdatedColumns()) > 0 {
			locks = append(locks, r.buildLockSQL(t, isUpdatedSQL, mode))
		}
	}
	return locks
}

// isUpdatedSQL is a condition: the change has given the row other values, and has not only dropped some.
const isUpdatedSQL = "k.was IS NOT NULL AND k.became <> '{}'"

func (r Rows) buildLockSQL(t Table, conditionSQL, mode string) string {
	const lockSQL = "SELECT pg_catalog.count(*) FROM %s k, LATERAL (%s FOR %s) t\nWHERE %s AND %s"
	return fmt.Sprintf(lockSQL, r.nameSource(t), t.buildLookupSQL(""), mode, t.BuildIsSavedSQL(), conditionSQL)
}

// listWrites removes the added rows twice. They may hold a unique value of a returning row, but rows that refer to them
// must get their old values first.
func (r Rows) listWrites() []string {
	var refills, completions []string
	for _, t := range r.Tables {
		if t.Deleted > 0 && t.IsDropped() && !t.IsPrefilled {
			refills = append(refills, r.buildInsertSQL(t))
		}
		completions = append(completions, r.listCompletions(t)...)
	}

	removals := r.listRemovals()
	writes := slices.Concat(removals, refills)
	if returnSQL := r.buildReturnSQL(); returnSQL != "" {
		writes = slices.Concat(writes, relation.ByLookups.Surround(returnSQL), removals)
	}
	writes = append(writes, completions...)
	if len(writes) == 0 {
		return nil
	}
	return append(writes, relation.RunDeferredTriggersSQL) // ALTER TABLE refuses a table with a pending check
}

// BuildBlockSQL returns a DO statement.
func BuildBlockSQL(body string) string {
	if strings.Contains(body, "$loop$") {
		return "DO " + ops.QuoteLiteral(body)
	}
	return "DO $loop$ " + body + " $loop$"
}
