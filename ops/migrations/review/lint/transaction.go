package lint

import (
	"strings"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/locking"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
	"github.com/dbbot/dbbot/ops/pg/script"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

// transactionState is what the statements of a transaction have done so far. The numbers in its maps are indexes of statements.
type transactionState struct {
	isOpen              bool              // otherwise each statement is a transaction of its own
	readsBlockedBy      map[string]int    // by table: the statement that blocks reads
	writesBlockedBy     map[string]int    // by table: the statement that blocks writes, and perhaps reads
	notValidConstraints map[string]int    // constraints that were added NOT VALID, as "table constraint"
	pendingChecks       map[string]int    // by table with unchecked deferred constraints: the statement that wrote the rows
	newEnums            []string          // names of enums that the transaction creates and whose new values it may use
	newEnumValues       map[string]string // values that the transaction adds to older enums, with the name of the enum
	allDeferred         bool              // after SET CONSTRAINTS ALL DEFERRED
	allImmediate        bool              // after SET CONSTRAINTS ALL IMMEDIATE
}

func newTransactionState(isOpen bool) *transactionState {
	return &transactionState{
		isOpen: isOpen, pendingChecks: map[string]int{}, newEnumValues: map[string]string{},
		readsBlockedBy: map[string]int{}, writesBlockedBy: map[string]int{}, notValidConstraints: map[string]int{},
	}
}

// trackMessageStart begins a transaction where the tool begins a message outside of one.
func (j *judgedStatement) trackMessageStart(index int) {
	file := j.file.Script
	if index > 0 && !file.Statements[index-1].IsFollowedByCommit || file.Mode == script.InTransaction {
		return
	}
	if last := file.AtomicGroupEnd(index) - 1; file.Statements[last].IsFollowedByCommit {
		*j.transaction = *newTransactionState(last > index)
	}
}

// trackTransaction records the effects of the statement that matter until the transaction ends.
func (j *judgedStatement) trackTransaction() {
	if sqltree.IsTransactionBoundary(j.Node) {
		*j.transaction = *newTransactionState(sqltree.BeginsTransaction(j.Node))
		return
	}
	j.trackBlockedTables()
	j.trackDeferredConstraintChecks()
	for _, c := range sqltree.AlterCommands(j.Node) {
		if con := c.GetDef().GetConstraint(); con.GetSkipValidation() {
			key := j.alteredTable()
			j.transaction.notValidConstraints[key+" "+schema.ConstraintName(key, con)] = j.index
		}
	}
}

// trackBlockedTables records which tables the transaction blocks, and which rows may have changed.
func (j *judgedStatement) trackBlockedTables() {
	for _, l := range j.locks {
		if l.Mode == locking.RowExclusive || j.Node.GetTruncateStmt() != nil {
			j.schema.MarkRowsChanged(l.Relation)
		}
		if !j.schema.ExistedBeforePlan(l.Relation) {
			continue
		}
		if _, isBlocked := j.transaction.readsBlockedBy[l.Relation]; !isBlocked && l.Mode == locking.AccessExclusive {
			j.transaction.readsBlockedBy[l.Relation] = j.index
		}
		if _, isBlocked := j.transaction.writesBlockedBy[l.Relation]; !isBlocked && l.BlocksWrites() {
			j.transaction.writesBlockedBy[l.Relation] = j.index
		}
	}
}

// trackDeferredConstraintChecks records tables whose new rows PostgreSQL checks only at the end of the transaction.
func (j *judgedStatement) trackDeferredConstraintChecks() {
	if set := j.Node.GetConstraintsSetStmt(); set != nil {
		j.transaction.allDeferred = set.GetDeferred()
		j.transaction.allImmediate = !set.GetDeferred()
		if j.transaction.allImmediate {
			clear(j.transaction.pendingChecks)
		}
	}
	key, _ := locking.ChangedTable(j.Node, j.schema.Facts)
	if n := j.Node.GetInsertStmt(); n != nil {
		key = j.schema.KeyOfRelation(n.GetRelation())
	}
	if _, isPending := j.transaction.pendingChecks[key]; isPending || !j.transaction.isOpen || !j.hasDeferredCheck(key) {
		return
	}
	if j.Tag == "INSERT" || j.schema.TableWithPartitions(key).RowCount() > 0 {
		j.transaction.pendingChecks[key] = j.index
	}
}

// isDeferred reports whether later statements can still correct the rows that a constraint refuses.
func (t *transactionState) isDeferred(c schema.Constraint) bool {
	return c.Deferred || (c.Deferrable && t.allDeferred)
}

func (j *judgedStatement) hasDeferredCheck(key string) bool {
	if j.transaction.allImmediate {
		return false
	}
	writtenColumns := assignedColumns(j.Node)
	for _, c := range j.schema.Tables[key].Constraints {
		events, _, _ := strings.Cut(c.Definition, " ON ")
		isWritten := j.Tag == "INSERT" || (j.Tag == "UPDATE" && ops.ContainsAny(writtenColumns, c.Columns))
		checksReference := c.Kind == schema.ForeignKey && isWritten
		runsTrigger := c.Kind == schema.ConstraintTrigger && strings.Contains(events, j.Tag)
		if j.transaction.isDeferred(c) && (checksReference || runsTrigger) {
			return true
		}
	}
	if j.Tag != "DELETE" {
		return false
	}
	for _, other := range j.schema.ReferencingTables(key) {
		for _, c := range j.schema.Tables[other].Constraints {
			hasAction := strings.Contains(c.Definition, "ON DELETE") // PostgreSQL runs the action at once
			if c.ReferencedTable == key && j.transaction.isDeferred(c) && !hasAction {
				return true
			}
		}
	}
	return false
}
