package lint

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/lockwait"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/locking"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
	"github.com/dbbot/dbbot/ops/pg/script"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

// checkWorkWhileLocked reports long work on a table while an earlier lock of the transaction blocks users of the same or another table.
func checkWorkWhileLocked(s *judgedStatement) {
	if !s.transaction.isOpen {
		return
	}
	for _, l := range append(slices.Clone(s.locks), tablesScannedByInsert(s.Node, s.schema.Facts)...) {
		if !s.worksLongOn(l) {
			continue
		}
		access, blockedBy := "reads and writes", s.transaction.readsBlockedBy
		table := s.findBlockedTable(blockedBy, l, locking.AccessExclusive)
		if table == "" {
			access, blockedBy = "writes", s.transaction.writesBlockedBy
			table = s.findBlockedTable(blockedBy, l, locking.Share)
		}
		if table != "" && s.markReportedIfNew("lock-held", l.Relation) {
			f := Finding{Table: l.Relation, SaferSQL: "-- move this statement to a migration of its own"}
			if s.schema.Tables == nil && WorstUnallowedLevel(s.findings) == Warning {
				f.Level = Note // without sizes, one warning about the statement is enough
			}
			s.addRelevantFinding(f.withMessage("%s reads or writes all of %s while statement %d blocks %s of %s.",
				s.Tag, schema.DisplayName(l.Relation), blockedBy[table]+1, access, schema.DisplayName(table)))
		}
		return
	}
}

// worksLongOn reports whether the statement's time depends on the size of the locked table. A lock without a mode comes from
// tablesScannedByInsert.
func (j *judgedStatement) worksLongOn(l locking.Lock) bool {
	if changesQueriedRows(j.Node) {
		return l.Mode == "" || j.isLongWorkOn(l)
	}
	return l.Rewrite || l.Scan
}

// tablesScannedByInsert returns the tables that INSERT … SELECT reads completely. Nobody waits for the locks on them, so they are not
// among the statement's locks.
func tablesScannedByInsert(n *pg.Node, f schema.Facts) (locks []locking.Lock) {
	query := n.GetInsertStmt().GetSelectStmt().GetSelectStmt()
	if query.GetWhereClause() != nil || query.GetLimitCount() != nil {
		return nil
	}
	for _, r := range query.GetFromClause() {
		if r.GetRangeVar() != nil {
			locks = append(locks, locking.Lock{Relation: f.KeyOfRelation(r.GetRangeVar()), Scan: true})
		}
	}
	return locks
}

// findBlockedTable returns a table that an earlier statement blocks. It ignores the table on which this statement works if this
// statement blocks the table anyway.
func (j *judgedStatement) findBlockedTable(blockedBy map[string]int, work locking.Lock, mode string) string {
	for _, table := range slices.Sorted(maps.Keys(blockedBy)) {
		blocksItself := slices.ContainsFunc(j.locks, locking.Lock{Relation: table, Mode: mode}.IsCoveredBy)
		if table != work.Relation || !blocksItself {
			return table
		}
	}
	return ""
}

// changesQueriedRows reports whether a statement's work depends on the number of rows that it finds.
func changesQueriedRows(n *pg.Node) bool {
	return n.GetUpdateStmt() != nil || n.GetDeleteStmt() != nil || sqltree.InsertsFromSelect(n.GetInsertStmt())
}

func checkManyTablesLocked(s *judgedStatement) {
	if s.file.Script.Mode != script.InTransaction || len(s.transaction.readsBlockedBy) < 2 {
		return
	}
	tables := ops.Map(slices.Collect(maps.Keys(s.transaction.readsBlockedBy)), schema.DisplayName)
	slices.Sort(tables)
	f := Finding{Statement: slices.Max(slices.Collect(maps.Values(s.transaction.readsBlockedBy)))}
	s.addRelevantFinding(f.withMessage("One transaction blocks reads and writes of %d tables: %s.",
		len(tables), truncateText(strings.Join(tables, ", "))))
}

// maxShortLockTimeout is the longest lock_timeout that still protects the application.
const maxShortLockTimeout = 10 * time.Second

// checkTimeoutSetInFile finds a long lock_timeout under which a statement blocks a table. A short one is good practice, and
// so is none for CONCURRENTLY.
func checkTimeoutSetInFile(s *judgedStatement) {
	limit, isSet := s.LockTimeout()
	if !isSet || limit > 0 && limit <= maxShortLockTimeout {
		return
	}

	isCreated := map[string]bool{}
	for _, later := range s.file.Script.Statements[s.index+1:] {
		if short, isSet := later.LockTimeout(); isSet && short > 0 && short <= maxShortLockTimeout {
			return
		}
		isCreated[s.schema.KeyOfRelation(sqltree.CreatedRelation(later.Node))] = true
		for _, executed := range later.ExecutedStatements() {
			for _, l := range locking.Predict(executed, s.schema.Facts) {
				if l.BlocksWrites() && !isCreated[l.Relation] && s.schema.ExistedBeforePlan(l.Relation) {
					f := Finding{SaferSQL: "SET lock_timeout = '5s'; -- before that statement"}
					s.addRelevantFinding(f.withMessage("The file lifts dbbot's lock_timeout, and line %d locks %s.",
						later.Line, schema.DisplayName(l.Relation)))
					return
				}
			}
		}
	}
}

// checkTransactionInFile accepts BEGIN and COMMIT around the whole file: dbbot would do the same.
func checkTransactionInFile(s *judgedStatement) {
	switch s.Node.GetTransactionStmt().GetKind() {
	case pg.TransactionStmtKind_TRANS_STMT_BEGIN, pg.TransactionStmtKind_TRANS_STMT_START:
		if !s.file.Script.IsOneTransaction() && s.markReportedIfNew("own-transaction", "") {
			s.addRelevantFinding(Finding{Message: "The file commits in several steps."})
		}
	case pg.TransactionStmtKind_TRANS_STMT_PREPARE:
		s.addRelevantFinding(Finding{
			Level: Warning, Message: "The file prepares a transaction.", SaferSQL: "COMMIT; -- instead",
			Why: "The transaction keeps its locks until somebody commits it.",
		})
	case pg.TransactionStmtKind_TRANS_STMT_ROLLBACK:
		f := Finding{Level: Severe, Why: "The migration counts as applied, but has no effect."}
		s.addRelevantFinding(f.withMessage("ROLLBACK undoes the file's changes."))
	}
}

const (
	// minHeldAge is the age from which on a transaction may stay open for long. A younger one may end before somebody approves
	// the migration.
	minHeldAge = 30 * time.Second
	// minNoticedAge is longer than the normal transactions of an application.
	minNoticedAge = time.Second
)

func checkBlockingSessions(s *judgedStatement) {
	for _, l := range s.locks {
		for _, holder := range s.schema.Tables[l.Relation].Holders {
			isYoung := holder.TransactionAge < minHeldAge
			isDbbot := strings.HasPrefix(holder.Application, "dbbot")
			conflicts := lockwait.MustWait(l.Mode, holder.Modes)
			if isYoung && isDbbot || !conflicts || !s.markReportedIfNew("held", l.Relation) {
				continue
			}
			f := Finding{Table: l.Relation, Holder: &holder}
			f = f.withMessage("%s has locked %s for %s.", holder, schema.DisplayName(l.Relation), ops.Duration(holder.TransactionAge))
			if isYoung {
				f.Holder = nil
				f.Why = "It may end before the run begins. Otherwise the run waits for it, for up to ten minutes."
			}
			if holder.TransactionAge < minNoticedAge {
				f.Level = Note
			}
			s.addRelevantFinding(f)
		}
	}
}

// checkPendingTriggerEvents finds statements that PostgreSQL refuses because an earlier statement wrote rows with deferred
// constraints. A rehearsal cannot show this, since it has no rows.
func checkPendingTriggerEvents(s *judgedStatement) {
	n := s.Node
	relation := cmp.Or(n.GetAlterTableStmt().GetRelation(), n.GetIndexStmt().GetRelation(), n.GetClusterStmt().GetRelation())
	changedTables := append(ops.Map(n.GetTruncateStmt().GetRelations(), s.schema.KeyOfNode), s.schema.KeyOfRelation(relation))
	for _, key := range slices.Sorted(maps.Keys(s.transaction.pendingChecks)) {
		if slices.Contains(changedTables, key) || s.Tag == "DROP TABLE" && s.isTableDropped(key) {
			f := Finding{Table: key, SaferSQL: "SET CONSTRAINTS ALL IMMEDIATE; -- before it"}
			const message = "PostgreSQL refuses %s: the deferred constraints of %s are not checked yet for the rows of statement %d."
			s.addRelevantFinding(f.withMessage(message, s.Tag, schema.DisplayName(key), s.transaction.pendingChecks[key]+1))
		}
	}
}

// transactionState is what the statements of a transaction have done so far. The numbers in its maps are indexes of
// statements.
type transactionState struct {
	isOpen              bool              // otherwise each statement is a transaction of its own
	readsBlockedBy      map[string]int    // by table: the statement that blocks reads
	writesBlockedBy     map[string]int    // by table: the statement that blocks writes, and perhaps reads
	notValidConstraints map[string]int    // constraints that were added NOT VALID, as "table constraint"
	pendingChecks       map[string]int    // by table with unchecked deferred constraints: the statement that wrote
	newEnums            []string          // names of enums that the transaction creates and whose new values it may use
	newEnumValues       map[string]string // values that the transaction adds to older enums, with the name of the enum
	allDeferred         bool              // after SET CONSTRAINTS ALL DEFERRED
	allImmediate        bool              // after SET CONSTRAINTS ALL IMMEDIATE
}

func newTransactionState(isOpen bool) *transactionState {
	return &transactionState{
		isOpen:              isOpen,
		pendingChecks:       map[string]int{},
		newEnumValues:       map[string]string{},
		readsBlockedBy:      map[string]int{},
		writesBlockedBy:     map[string]int{},
		notValidConstraints: map[string]int{},
	}
}

// trackMessageStart begins a transaction where the tool begins a message outside of one.
func (j *judgedStatement) trackMessageStart(index int) {
	file := j.file.Script
	if (index > 0 && !file.Statements[index-1].IsFollowedByCommit) || file.Mode == script.InTransaction {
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
	_, isPending := j.transaction.pendingChecks[key]
	if isPending || !j.transaction.isOpen || !j.hasDeferredCheck(key) {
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
