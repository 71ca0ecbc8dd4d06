package rehearse

import (
	"regexp"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/reverse"
	"github.com/dbbot/dbbot/ops/migrations/review/lint"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/locking"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

// AddToSteps gives the linter what the rehearsal has shown about the steps. The zero value stands for no rehearsal.
func (o *Observation) AddToSteps(steps []lint.ParsedStep) {
	for i := range steps {
		step := &steps[i]
		step.Traces = make([]*lint.StatementTrace, len(step.Script.Statements))
		for n := range step.Traces {
			if s, isTraced := o.StatementAt(i, n); isTraced {
				s.Trace.Took = s.Took - o.Copy.roundTrip
				s.Trace.HadLiveRows = o.HasPassedOnLiveRows()
				step.Traces[n] = &s.Trace
			}
		}

		step.Rehearsal = lint.Rehearsal{
			TriedCount:     o.countTriedStatements(i, len(step.Traces)),
			IsOnRealServer: o.Copy.Place == LiveServer,
			HadRealRights:  o.Copy.HadRealRights,
		}
		step.Rehearsal.TriedOnLiveRowsCount = o.countStatementsOnLiveRows(i, len(step.Traces))
		step.Rehearsal.Effects = o.Effects
		if i < len(o.Reverses.Reverses) && o.Reverses.Reverses[i] != nil {
			step.Saving = describeSaving(o.Reverses.Reverses[i], len(step.Traces))
		}
		if o.Comparison != nil {
			step.Rehearsal.Comparison = &o.Comparison.Comparison
		}
	}
}

func describeSaving(r *reverse.Reverse, statementCount int) lint.Saving {
	locks := ops.Map(r.ListLockedTables(), func(t reverse.SavedTable) locking.Lock {
		if t.BlocksReads {
			return locking.Lock{Relation: t.Name.FormatKey(), Mode: locking.AccessExclusive}
		}
		return locking.Lock{Relation: t.Name.FormatKey(), Mode: locking.Exclusive}
	})
	saving := lint.Saving{
		Locks:           locks,
		Statement:       r.FindCopyStatement(),
		Duration:        r.SavingTime,
		LargeStatements: r.LargeStatements,
	}

	if slices.ContainsFunc(r.ListLockedTables(), reverse.SavedTable.HasLargeSource) { // any write to it may be slow
		saving.LargeStatements = nil
		for i := range statementCount {
			saving.LargeStatements = append(saving.LargeStatements, i)
		}
	}
	return saving
}

// DropSlowSavings removes the reverses whose copies would keep others waiting for slow work, as the linter has found.
func (o *Observation) DropSlowSavings(steps []lint.ParsedStep, workByStep [][]lint.StatementWork) {
	for step, work := range workByStep {
		if slow, isFound := ops.Find(work, func(w lint.StatementWork) bool { return w.OutlastedCopy != "" }); isFound {
			reason := "To save its values, dbbot would have to block " + schema.DisplayName(slow.OutlastedCopy) +
				" during slow work. Move that work to a file of its own."
			o.Reverses = withoutReverse(o.Reverses, steps[step], step, reason)
		}
	}
}

func (o *Observation) countStatementsOnLiveRows(step, statementCount int) int {
	failure := o.Failure
	switch {
	case o.HasPassedOnLiveRows():
		return statementCount
	case failure == nil || !failure.IsOnLiveRows || step > failure.Step:
		return 0
	case step == failure.Step && failure.Statement >= 0:
		return failure.Statement + 1
	}
	return statementCount
}

func (o *Observation) countTriedStatements(step, statementCount int) int {
	hasFailed := o.Failure != nil && o.Failure.Step == step
	switch {
	case hasFailed && o.Failure.Certain: // further errors of the file would mostly follow from this one
		return statementCount
	case step >= len(o.Steps) || o.Steps[step].WasSkipped():
		return 0
	case hasFailed:
		return len(o.Steps[step].Statements) + 1
	}
	return len(o.Steps[step].Statements)
}

// listUnnamedDrops returns the dropped objects and the changed columns that no DROP or ALTER TABLE of the steps names.
func listUnnamedDrops(changes []Change, steps []lint.ParsedStep) (names []string) {
	var statements []string
	for _, s := range lint.ListStatements(steps) {
		if s.Node.GetDropStmt() != nil || s.Node.GetAlterTableStmt() != nil || s.Node.GetRenameStmt() != nil {
			statements = append(statements, sqltree.Deparse(s.Node))
		}
	}

	for _, c := range ops.Filter(changes, func(c Change) bool { return c.Action == Removed || c.Action == Altered && c.Kind == "column" }) {
		name, _, _ := strings.Cut(c.Name, "(")
		name = strings.Trim(name[strings.LastIndexByte(name, '.')+1:], `"`)
		commands := "drop " + c.Kind
		if slices.Contains([]string{"column", "constraint", "index", "sequence"}, c.Kind) {
			commands += "|alter table"
		}
		name = `\b.*\b` + regexp.QuoteMeta(strings.ToValidUTF8(name, "")) + `\b`
		naming := regexp.MustCompile(`(?is)^(?:` + commands + `)` + name + `|^alter ` + c.Kind + name + `.* rename to `)
		if !slices.ContainsFunc(statements, naming.MatchString) && !isColumnOfDroppedView(c, statements) && !isNamedAfterDroppedColumn(c, changes) {
			names = append(names, c.Kind+" "+c.Name)
		}
	}
	return names
}

// isNamedAfterDroppedColumn is true for an index or a constraint such as users_phone_key. It goes with its column, even without CASCADE.
func isNamedAfterDroppedColumn(c Change, changes []Change) bool {
	simplify := strings.NewReplacer(`"`, "", ".", "_").Replace
	return (c.Kind == "constraint" || c.Kind == "index") && slices.ContainsFunc(changes, func(other Change) bool {
		return other.Kind == "column" && other.Action == Removed && strings.Contains(simplify(c.Name), simplify(other.Name)+"_")
	})
}

// isColumnOfDroppedView is true if a statement drops a view, and a new one with its name lacks the column.
func isColumnOfDroppedView(c Change, statements []string) bool {
	if c.Kind != "column" {
		return false
	}

	relation := strings.ToValidUTF8(c.Name[:max(0, strings.LastIndexByte(c.Name, '.'))], "")
	dropping := regexp.MustCompile(`(?is)^drop (?:materialized )?view\b.*[ .]` + regexp.QuoteMeta(relation) + `(?:[ ,;]|$)`)
	return slices.ContainsFunc(statements, dropping.MatchString)
}
