package probe

import (
	"slices"

	"github.com/jackc/pgerrcode"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/lazyregexp"
	"github.com/dbbot/dbbot/ops/pg/catalog"
)

// foreignKeyAction matches the statement with which PostgreSQL cascades a delete, in the context of an error.
var foreignKeyAction = lazyregexp.New(`(?m)^SQL statement "(DELETE FROM|UPDATE) ONLY `)

// isDeleteBlocked reports whether the rows that refer to a row now keep it from being deleted. Their foreign key may
// forbid that, or their constraints and triggers may refuse its action.
func (e *Examination) isDeleteBlocked(p probePair) bool {
	r := p.after
	if r.Command != "DELETE" || !p.before.hasWorked() {
		return false
	}

	if r.findFunctionName() == "" {
		return pgerrcode.IsIntegrityConstraintViolation(r.Code)
	}
	if !r.isRaised() && (e.isFault(r) || r.Code == pgerrcode.InsufficientPrivilege) {
		return false // these errors are reported without a recorded statement
	}

	isOfAction := foreignKeyAction.MatchString(r.Context) || e.isInTriggerOfOtherTable(p)
	return isOfAction && (r.isRaised() || !e.failsWithAnyValues(p))
}

// isInTriggerOfOtherTable finds an AFTER trigger. It runs when the action has ended, so its context lacks the action.
func (e *Examination) isInTriggerOfOtherTable(p probePair) bool {
	var tables []string
	for _, frame := range functionFrame.FindAllStringSubmatch(p.after.Context, -1) {
		for _, f := range ops.Filter(e.Functions, func(f catalog.Function) bool { return f.Name == frame[1] }) {
			for _, t := range e.triggers[f.OID] {
				tables = append(tables, t.Table)
			}
		}
	}
	return len(tables) > 0 && !slices.Contains(tables, p.table)
}
