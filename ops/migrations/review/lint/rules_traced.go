package lint

import (
	"cmp"
	"slices"
	"strings"
	"time"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/review/access"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/locking"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
	"github.com/dbbot/dbbot/ops/migrations/review/standin"
	"github.com/dbbot/dbbot/ops/pg/script"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

func rewritesRows(l locking.Lock) bool { return l.Rewrite }

func readsRows(l locking.Lock) bool { return l.Rewrite || l.Scan }

// isDisprovedByTrace reports whether the rule expects a lock on the table that a rehearsal did not show.
func (j *judgedStatement) isDisprovedByTrace(table string) bool {
	if j.rule.expectsLock == nil || j.rehearsalTrace() == nil {
		return false
	}
	return !slices.ContainsFunc(j.locks, func(l locking.Lock) bool {
		return (l.Relation == table || j.schema.IsPartition(table, l.Relation)) && j.rule.expectsLock(l)
	})
}

// rehearsalTrace returns the statement's trace from a rehearsal, or nil.
func (j *judgedStatement) rehearsalTrace() *StatementTrace {
	if j.index >= len(j.file.Traces) {
		return nil
	}
	return j.file.Traces[j.index]
}

// checkUnforeseenLocks reports locks and rewrites that a rehearsal showed, but the rules did not expect. A weaker lock than
// expected is no problem.
func checkUnforeseenLocks(s *judgedStatement) {
	if s.rehearsalTrace() == nil {
		return
	}
	expectedLocks := locking.Predict(s.Statement, s.schema.Facts)
	for _, l := range s.locks {
		if !l.BlocksWrites() || l.New {
			continue
		}
		expected, found := findLock(expectedLocks, l.Relation)
		isAsStrong := locking.StrongerMode(expected.Mode, l.Mode) == expected.Mode
		if found && isAsStrong && (expected.Rewrite || !l.Rewrite) {
			continue
		}
		f := Finding{Table: l.Relation}.withMessage("In the rehearsal, this statement blocked %s of %s",
			l.BlockedAccess(), schema.DisplayName(l.Relation))
		if l.Rewrite {
			f.Message += ", and rewrote every row"
		}
		f.Message += "."
		if readsRows(l) {
			s.addRelevantFinding(f)
		} else {
			s.addBriefLockFinding(f)
		}
	}
}

// StatementTrace is what a rehearsal showed about one statement. It is more reliable than the rules, except for things that a
// rehearsal cannot show.
type StatementTrace struct {
	// Locks are the statement's locks on relations that existed before the plan. The mode is empty if the transaction already
	// had the lock.
	Locks     []locking.Lock
	HeldModes map[string]string // by relation: the lock mode that the transaction already had
	HadRows   bool              // the tables had rows; otherwise PostgreSQL may skip scans that it needs on the real database

	HadLiveRows bool          // the rows were those of the real database; a template may have far fewer
	Took        time.Duration // in the server, without the network

	WrittenRows map[string]WrittenRows // by relation that the transaction has locked for writes
}

// WrittenRows counts the writes to a table, including those of triggers, functions and foreign keys.
type WrittenRows struct{ Inserted, Updated, Deleted int64 }

// countWrittenRows returns what a statement did to a table and its partitions on a copy of the real rows.
func (p ParsedStep) countWrittenRows(index int, key string, f schema.Facts) (sum WrittenRows, isCounted bool) {
	if index >= len(p.Traces) || p.Traces[index] == nil || !p.Traces[index].HadLiveRows {
		return WrittenRows{}, false
	}

	for relation, rows := range p.Traces[index].WrittenRows {
		if relation == key || f.IsPartition(key, relation) {
			sum.Inserted += rows.Inserted
			sum.Updated += rows.Updated
			sum.Deleted += rows.Deleted
			isCounted = true
		}
	}
	return sum, isCounted
}

// findLocks uses no trace for a renamed relation, because a trace has the names from before the plan.
func (j *judgedStatement) findLocks() []locking.Lock {
	expected := locking.Predict(j.Statement, j.schema.Facts)
	isMoved := func(l locking.Lock) bool { return j.schema.IsMoved(l.Relation) }
	if j.rehearsalTrace() == nil || slices.ContainsFunc(expected, isMoved) {
		return expected
	}
	return j.file.TracedOrExpectedLocks(j.index, j.Statement, j.schema.Facts)
}

// TracedOrExpectedLocks returns the locks of a statement from the rehearsal or, without a rehearsal, those that the rules
// expect. s is the statement with this index, or a part of its DO block.
func (p ParsedStep) TracedOrExpectedLocks(index int, s script.Statement, f schema.Facts) []locking.Lock {
	expected := locking.Predict(s, f)
	if index >= len(p.Traces) || p.Traces[index] == nil {
		return expected
	}
	var blockLocks []locking.Lock
	for _, other := range p.Script.Statements[index].ExecutedStatements() {
		blockLocks = append(blockLocks, locking.Predict(other, f)...)
	}
	return slices.DeleteFunc(p.Traces[index].correctExpectedLocks(s, expected), func(l locking.Lock) bool {
		_, isExpected := findLock(expected, l.Relation)
		_, isOfBlock := findLock(blockLocks, l.Relation)
		return !isExpected && isOfBlock // the lock belongs to another statement of the block
	})
}

func findLock(locks []locking.Lock, relation string) (l locking.Lock, found bool) {
	return ops.Find(locks, func(l locking.Lock) bool { return l.Relation == relation })
}

// correctExpectedLocks replaces the expected locks by those from the rehearsal, as far as it could show them.
func (s *StatementTrace) correctExpectedLocks(statement script.Statement, expectedLocks []locking.Lock) []locking.Lock {
	var locks []locking.Lock
	for _, expected := range expectedLocks {
		traced, isTraced := findLock(s.Locks, expected.Relation)
		heldMode := s.HeldModes[expected.Relation]
		switch {
		case expected.New: // a rehearsal has no locks on new relations
			locks = append(locks, expected)
		case isTraced && locking.StrongerMode(heldMode, traced.Mode) != heldMode:
			traced.Scan = s.scansRelation(statement, expected, traced)
			locks = append(locks, traced)
		case isTraced, heldMode != "" && locking.StrongerMode(heldMode, expected.Mode) == heldMode:
			// The earlier lock hides the mode of the statement's own lock.
			expected.Scan = s.scansRelation(statement, expected, traced)
			expected.Rewrite = traced.Rewrite
			locks = append(locks, expected)
		}
	}
	for _, traced := range s.Locks {
		if _, isExpected := findLock(expectedLocks, traced.Relation); isExpected {
			continue
		}
		if traced.Mode == "" && !traced.Rewrite { // an earlier statement took the lock
			continue
		}
		traced.Mode = cmp.Or(traced.Mode, locking.AccessExclusive) // a rewrite always needs this mode
		traced.Scan = s.scansRelation(statement, locking.Lock{}, traced)
		locks = append(locks, traced)
	}
	return locks
}

// scansRelation reports whether the statement will read all rows of a relation. The rehearsal decides if it had rows. On empty
// tables, PostgreSQL skips the check of a foreign key, and the planner finds rows in another way, so there the expected lock
// counts, too.
func (s *StatementTrace) scansRelation(statement script.Statement, expected, traced locking.Lock) bool {
	switch {
	case s.HadRows:
		return traced.Scan
	case sqltree.UsesPlanner(statement.Node), statement.Node.GetDoStmt() != nil && !traced.BlocksWrites():
		return expected.Scan
	case statement.Node.GetCreateStmt().GetPartbound() != nil: // PostgreSQL searches even an empty default partition
		return traced.Scan
	}
	isRehearsalReliable := statement.Node.GetAlterTableStmt() != nil && !checksForeignKey(statement.Node, expected)
	return traced.Scan || expected.Scan && !isRehearsalReliable
}

// checksForeignKey reports whether an ALTER TABLE checks a foreign key. PostgreSQL uses a query for this check. A new column
// type causes the check on the referenced table, which PostgreSQL does not rewrite.
func checksForeignKey(n *pg.Node, expected locking.Lock) bool {
	changesType := sqltree.HasAlterCommand(n, pg.AlterTableType_AT_AlterColumnType) && !expected.Rewrite
	addsKey := slices.ContainsFunc(schema.ListParts[*pg.Constraint](n), func(c *pg.Constraint) bool {
		return c.GetContype() == pg.ConstrType_CONSTR_FOREIGN
	})
	return changesType || addsKey || sqltree.HasAlterCommand(n, pg.AlterTableType_AT_ValidateConstraint)
}

// Rehearsal is what PostgreSQL has shown about a file. The rules do not predict these things. The zero value stands for
// no rehearsal.
type Rehearsal struct {
	TriedCount     int         // of the file's first statements: PostgreSQL has accepted or refused them
	IsOnRealServer bool        // so the version and the available extensions were the real ones
	HadRealRights  bool        // the file ran as the real role, and all objects had their owners and privileges
	Comparison     *Comparison // of the whole plan; nil unless all files succeeded

	TriedOnLiveRowsCount int      // like TriedCount, on a copy of the real rows
	Effects              *Effects // of the whole plan on that copy; nil if dbbot has not compared its rows
}

// BrokenCodeRule is the rule of a function or trigger that fails after the plan. Only a rehearsal shows that.
const BrokenCodeRule = "broken-code"

// AmbiguousEmbeddingRule is the rule of a second foreign key between tables that Supabase's API joins. It needs a
// rehearsal and recorded statements.
const AmbiguousEmbeddingRule = "ambiguous-embedding"

// OldRuleKeptRule is the rule of a constraint or policy that stays beside its replacement. Only a rehearsal shows that.
const OldRuleKeptRule = "old-rule-kept"

// Comparison is the difference between the catalogues of a rehearsal before and after a plan.
type Comparison struct {
	Before, After schema.Facts // who can access what; zero if the copy lacks roles
	access.Traffic

	// Findings are about dropped values, broken calls and triggers, enums, sequences and views. They have no position
	// yet.
	Findings      []Finding
	LostIndexes   []LostIndex
	FilledColumns []string // as "public.orders.note": a default, a trigger or all live INSERTs give them a value
	UnnamedDrops  []string // objects that are gone although no statement names them, for example "policy orders.own"

	OmittedColumns  []OmittedColumn
	ReplacedIndexes []string // keys of the dropped indexes whose work others do

	BrokenNamedCalls []string // those of the broken functions that also fail for callers who name the arguments

	// FunctionCallers has the IDs of the live statements that name each dropped function. It is empty if some
	// statements are unknown.
	FunctionCallers map[string][]int64
}

// OmittedColumn is a newly required column that some recorded INSERTs leave out.
type OmittedColumn struct {
	Key                     string // as in FilledColumns
	OmittingIDs, FillingIDs []int64
}

// StillWorks reports whether a required column gets a value in each INSERT. Without a table, it reports whether all old
// calls of a function work. It returns false without a name, and if c is nil.
func (c *Comparison) StillWorks(table, name string) bool {
	switch {
	case c == nil || name == "":
		return false
	case table == "":
		isDrop := func(f Finding) bool { return f.Rule == "function-dropped" && f.Name == name }
		return !slices.ContainsFunc(c.Findings, isDrop)
	}
	return slices.Contains(c.FilledColumns, table+"."+name)
}

// reportsCallsOf reports whether an object of UnnamedDrops is a function whose failing calls have their own finding.
func (c *Comparison) reportsCallsOf(object string) bool {
	return slices.ContainsFunc(c.BrokenNamedCalls, func(name string) bool {
		return strings.HasPrefix(object, "function "+name+"(") && !access.IsCalledInDatabase(name, c.Before)
	})
}

// addRefusal adds PostgreSQL's refusal to the findings, unless a rule has explained it already.
func (p ParsedStep) addRefusal(findings []Finding) []Finding {
	isExplanation := func(f Finding) bool {
		r, _ := findRule(f.Rule)
		return f.Statement == p.Refusal.Statement && f.Level == Severe && r.harm == Fails && !r.dependsOnSize
	}
	if p.Refusal == nil || slices.ContainsFunc(findings, isExplanation) {
		return findings
	}

	refusal := *p.Refusal
	refusal.Rule = "does-not-fit"
	return slices.Insert(findings, 0, refusal)
}

// wasTried is false for an extension that the rehearsal has replaced, which the server may lack or refuse.
func (j *judgedStatement) wasTried() bool {
	return j.index < j.file.Rehearsal.TriedCount && !standin.Exists(j.Node.GetCreateExtensionStmt().GetExtname())
}

func (j *judgedStatement) wasTriedOnLiveRows() bool {
	return j.index < j.file.Rehearsal.TriedOnLiveRowsCount
}

func (j *judgedStatement) wasTriedOnRealServer() bool {
	return j.wasTried() && j.file.Rehearsal.IsOnRealServer
}

func (j *judgedStatement) wasTriedWithRealRights() bool {
	return j.wasTried() && j.file.Rehearsal.HadRealRights
}

func (j *judgedStatement) wasCompared() bool { return j.file.Rehearsal.Comparison != nil }

// areLiveStatementsKnown reports whether the rehearsal knew all statements of the application.
func (j *judgedStatement) areLiveStatementsKnown() bool {
	return j.wasCompared() && len(j.file.Rehearsal.Comparison.ActiveRoles) > 0
}
