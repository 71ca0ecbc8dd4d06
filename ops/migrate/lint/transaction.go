package lint

import (
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops/migrate/lint/schema"
	"github.com/dbbot/dbbot/ops/sqltree"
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

// trackTransaction records the effects of the statement that matter until the transaction ends.
func (s *judgedStatement) trackTransaction() {
	if sqltree.IsTransactionBoundary(s.Node) {
		*s.transaction = *newTransactionState(sqltree.BeginsTransaction(s.Node))
		return
	}
	s.trackBlockedTables()
	s.trackDeferredConstraintChecks()
	for _, c := range sqltree.AlterCommands(s.Node) {
		if con := c.GetDef().GetConstraint(); con.GetSkipValidation() {
			key := s.alteredTable()
			s.transaction.notValidConstraints[key+" "+schema.ConstraintName(key, con)] = s.index
		}
	}
}

// trackBlockedTables records which tables the transaction blocks, and which rows may have changed.
func (s *judgedStatement) trackBlockedTables() {
	for _, l := range s.locks {
		if l.Mode == RowExclusive || s.Node.GetTruncateStmt() != nil {
			s.schema.MarkRowsChanged(l.Relation)
		}
		if !s.schema.ExistedBeforePlan(l.Relation) {
			continue
		}
		if _, isBlocked := s.transaction.readsBlockedBy[l.Relation]; !isBlocked && l.Mode == AccessExclusive {
			s.transaction.readsBlockedBy[l.Relation] = s.index
		}
		if _, isBlocked := s.transaction.writesBlockedBy[l.Relation]; !isBlocked && l.BlockedAccess() != "" {
			s.transaction.writesBlockedBy[l.Relation] = s.index
		}
	}
}

// trackDeferredConstraintChecks records tables whose new rows PostgreSQL checks only at the end of the transaction.
func (s *judgedStatement) trackDeferredConstraintChecks() {
	if set := s.Node.GetConstraintsSetStmt(); set != nil {
		s.transaction.allDeferred = set.GetDeferred()
		s.transaction.allImmediate = !set.GetDeferred()
		if s.transaction.allImmediate {
			clear(s.transaction.pendingChecks)
		}
	}
	key, _ := changedTable(s.Node, s.schema.Facts)
	if n := s.Node.GetInsertStmt(); n != nil {
		key = s.schema.KeyOfRelation(n.GetRelation())
	}
	if _, isPending := s.transaction.pendingChecks[key]; isPending || !s.transaction.isOpen || !s.hasDeferredCheck(key) {
		return
	}
	if s.Tag == "INSERT" || s.schema.TableWithPartitions(key).RowCount() > 0 {
		s.transaction.pendingChecks[key] = s.index
	}
}

func (s *judgedStatement) hasDeferredCheck(key string) bool {
	isDeferred := func(c schema.Constraint) bool {
		return !s.transaction.allImmediate && (c.Deferred || c.Deferrable && s.transaction.allDeferred)
	}
	writtenColumns := assignedColumns(s.Node)
	isWritten := func(c schema.Constraint) bool {
		return slices.ContainsFunc(writtenColumns, func(name string) bool { return slices.Contains(c.Columns, name) })
	}
	for _, c := range s.schema.Tables[key].Constraints {
		events, _, _ := strings.Cut(c.Definition, " ON ")
		checksReference := c.Kind == schema.ForeignKey && (s.Tag == "INSERT" || s.Tag == "UPDATE" && isWritten(c))
		runsTrigger := c.Kind == schema.ConstraintTrigger && strings.Contains(events, s.Tag)
		if isDeferred(c) && (checksReference || runsTrigger) {
			return true
		}
	}
	if s.Tag != "DELETE" {
		return false
	}
	for _, other := range s.schema.ReferencingTables(key) {
		for _, c := range s.schema.Tables[other].Constraints {
			hasAction := strings.Contains(c.Definition, "ON DELETE") // PostgreSQL runs the action at once
			if c.ReferencedTable == key && isDeferred(c) && !hasAction {
				return true
			}
		}
	}
	return false
}
