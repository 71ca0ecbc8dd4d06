package locking

import (
	"slices"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
	"github.com/dbbot/dbbot/ops/pg/script"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

// Predict returns the locks that a statement takes on existing relations, and whether it rewrites or reads all their
// rows. The rules come from measurements with PostgreSQL 15, which the test repeats. The result has an index only if the
// statement names it. Locks of triggers, functions and DO blocks are unknown.
func Predict(s script.Statement, f schema.Facts) []Lock {
	l := &lockCollector{facts: f}
	switch n := s.Node.GetNode().(type) {
	case *pg.Node_AlterTableStmt:
		if n.AlterTableStmt.GetObjtype() == pg.ObjectType_OBJECT_INDEX {
			l.addAlterIndexLocks(s.Node)
		} else {
			l.addAlterTableLocks(s.Node)
		}
	case *pg.Node_CreateStmt:
		l.addCreateTableLocks(n.CreateStmt)
	case *pg.Node_IndexStmt:
		mode := Share
		if n.IndexStmt.GetConcurrent() {
			mode = ShareUpdateExclusive
		}
		l.addLockWithPartitions(mode, f.KeyOfRelation(n.IndexStmt.GetRelation()), rowWork{scans: !f.SkipsExistingIndex(n.IndexStmt)})
	case *pg.Node_ReindexStmt:
		l.addReindexLocks(n.ReindexStmt)
	case *pg.Node_DropStmt:
		l.addDropLocks(n.DropStmt)
	case *pg.Node_RenameStmt:
		l.addRenameLocks(n.RenameStmt)
	case *pg.Node_AlterObjectSchemaStmt:
		l.addLock(AccessExclusive, f.KeyOfRelation(n.AlterObjectSchemaStmt.GetRelation()))
	case *pg.Node_TruncateStmt:
		l.addTruncateLocks(n.TruncateStmt)
	case *pg.Node_CommentStmt:
		l.addLock(ShareUpdateExclusive, f.KeyOfNameParts(sqltree.CommentedRelation(n.CommentStmt)))
	case *pg.Node_LockStmt:
		for _, r := range n.LockStmt.GetRelations() {
			l.addLockWithPartitions(Modes[n.LockStmt.GetMode()-1], f.KeyOfRelation(r.GetRangeVar()), rowWork{})
		}
	case *pg.Node_CreateTrigStmt:
		l.addLockWithPartitions(ShareRowExclusive, f.KeyOfRelation(n.CreateTrigStmt.GetRelation()), rowWork{})
		l.addLock(ShareRowExclusive, f.KeyOfRelation(n.CreateTrigStmt.GetConstrrel()))
	case *pg.Node_RuleStmt:
		l.addLock(AccessExclusive, f.KeyOfRelation(n.RuleStmt.GetRelation()))
	case *pg.Node_CreatePolicyStmt:
		l.addLock(AccessExclusive, f.KeyOfRelation(n.CreatePolicyStmt.GetTable()))
	case *pg.Node_AlterPolicyStmt:
		l.addLock(AccessExclusive, f.KeyOfRelation(n.AlterPolicyStmt.GetTable()))
	case *pg.Node_ViewStmt:
		if key := f.KeyOfRelation(n.ViewStmt.GetView()); !f.IsNewRelation(key) && n.ViewStmt.GetReplace() {
			l.addLock(AccessExclusive, key)
		}
	case *pg.Node_ClusterStmt:
		l.addLockWithPartitions(AccessExclusive, f.KeyOfRelation(n.ClusterStmt.GetRelation()), rowWork{rewrites: true, scans: true})
	case *pg.Node_VacuumStmt:
		l.addVacuumLocks(n.VacuumStmt)
	case *pg.Node_RefreshMatViewStmt:
		l.addRefreshLock(n.RefreshMatViewStmt)
	case *pg.Node_CreateStatsStmt:
		for _, r := range n.CreateStatsStmt.GetRelations() {
			l.addLock(ShareUpdateExclusive, f.KeyOfRelation(r.GetRangeVar()))
		}
	case *pg.Node_AlterSeqStmt:
		l.addIndexOrSequenceLock(ShareRowExclusive, f.KeyOfRelation(n.AlterSeqStmt.GetSequence()))
	case *pg.Node_InsertStmt:
		l.addLock(RowExclusive, f.KeyOfRelation(n.InsertStmt.GetRelation()))
	case *pg.Node_UpdateStmt, *pg.Node_DeleteStmt:
		key, _ := ChangedTable(s.Node, f)
		l.addLockWithPartitions(RowExclusive, key, rowWork{scans: !hasIndexFor(f, key, s.Node)})
	case *pg.Node_CopyStmt:
		if n.CopyStmt.GetIsFrom() {
			l.addLock(RowExclusive, f.KeyOfRelation(n.CopyStmt.GetRelation()))
		}
	}
	return l.locks
}

// addTruncateLocks adds no rewrite, since PostgreSQL only replaces the table's file by an empty one.
func (l *lockCollector) addTruncateLocks(s *pg.TruncateStmt) {
	for _, r := range s.GetRelations() {
		key := l.facts.KeyOfRelation(r.GetRangeVar())
		l.addLockWithPartitions(AccessExclusive, key, rowWork{})
		if s.GetBehavior() == pg.DropBehavior_DROP_CASCADE {
			for _, other := range l.facts.ReferencingTables(key) {
				l.addLockWithPartitions(AccessExclusive, other, rowWork{})
			}
		}
	}
}

// addCreateTableLocks adds the locks on tables to which the new table refers, and on its parents.
func (l *lockCollector) addCreateTableLocks(s *pg.CreateStmt) {
	for _, parent := range s.GetInhRelations() {
		key := l.facts.KeyOfRelation(parent.GetRangeVar())
		if s.GetPartbound() == nil {
			l.addLock(ShareUpdateExclusive, key)
			continue
		}
		l.addLock(AccessExclusive, key)
		l.addDefaultPartitionLock(key)
		l.addReferencedTableLocks(ShareRowExclusive, key)
	}
	newTable := l.facts.KeyOfRelation(s.GetRelation())
	for _, fk := range sqltree.ForeignKeys(s) {
		if key := l.facts.KeyOfRelation(fk.GetPktable()); key != newTable {
			l.addLockWithPartitions(ShareRowExclusive, key, rowWork{})
		}
	}
}

func (l *lockCollector) addDropLocks(s *pg.DropStmt) {
	for _, o := range s.GetObjects() {
		key := l.facts.KeyOfNode(o)
		switch s.GetRemoveType() {
		case pg.ObjectType_OBJECT_TABLE, pg.ObjectType_OBJECT_FOREIGN_TABLE:
			l.addDropTableLocks(key, s.GetBehavior() == pg.DropBehavior_DROP_CASCADE)
		case pg.ObjectType_OBJECT_SEQUENCE:
			l.addIndexOrSequenceLock(AccessExclusive, key)
		case pg.ObjectType_OBJECT_INDEX:
			mode := AccessExclusive
			if s.GetConcurrent() {
				mode = ShareUpdateExclusive
			}
			l.addLockWithPartitions(mode, l.facts.TableOfIndex(key), rowWork{})
			l.addIndexOrSequenceLock(mode, key)
		case pg.ObjectType_OBJECT_VIEW, pg.ObjectType_OBJECT_MATVIEW,
			pg.ObjectType_OBJECT_TRIGGER, pg.ObjectType_OBJECT_RULE, pg.ObjectType_OBJECT_POLICY:
			l.addLock(AccessExclusive, l.facts.KeyOfNameParts(sqltree.DroppedRelation(s.GetRemoveType(), o)))
		}
	}
}

func (l *lockCollector) addDropTableLocks(key string, isCascade bool) {
	l.addLockWithPartitions(AccessExclusive, key, rowWork{})
	l.addLock(AccessExclusive, l.facts.Tables[key].Parent)
	l.addReferencedTableLocks(AccessExclusive, key)
	if isCascade {
		for _, other := range l.facts.ReferencingTables(key) {
			l.addLock(AccessExclusive, other)
		}
	}
}

func (l *lockCollector) addReferencedTableLocks(mode, key string) {
	for _, c := range l.facts.Tables[key].Constraints {
		if c.Kind == schema.ForeignKey {
			l.addLock(mode, c.ReferencedTable)
		}
	}
}

func (l *lockCollector) addRenameLocks(s *pg.RenameStmt) {
	key := l.facts.KeyOfRelation(s.GetRelation())
	switch s.GetRenameType() {
	case pg.ObjectType_OBJECT_INDEX:
		l.addIndexOrSequenceLock(ShareUpdateExclusive, key)
	case pg.ObjectType_OBJECT_COLUMN, pg.ObjectType_OBJECT_TABCONSTRAINT:
		l.addLockWithPartitions(AccessExclusive, key, rowWork{})
	case pg.ObjectType_OBJECT_TABLE, pg.ObjectType_OBJECT_VIEW, pg.ObjectType_OBJECT_MATVIEW,
		pg.ObjectType_OBJECT_TRIGGER, pg.ObjectType_OBJECT_POLICY, pg.ObjectType_OBJECT_RULE, pg.ObjectType_OBJECT_FOREIGN_TABLE:
		l.addLock(AccessExclusive, key)
	case pg.ObjectType_OBJECT_SEQUENCE:
		l.addIndexOrSequenceLock(AccessExclusive, key)
	}
}

func (l *lockCollector) addReindexLocks(s *pg.ReindexStmt) {
	isConcurrent := script.IsOptionOn(s.GetParams(), "concurrently", script.OffByDefault)
	key := l.facts.KeyOfRelation(s.GetRelation())
	mode := Share
	if isConcurrent {
		mode = ShareUpdateExclusive
	}
	switch s.GetKind() {
	case pg.ReindexObjectType_REINDEX_OBJECT_TABLE:
		l.addLockWithPartitions(mode, key, rowWork{scans: true})
		if !isConcurrent {
			l.addIndexLocks(key)
		}
	case pg.ReindexObjectType_REINDEX_OBJECT_INDEX:
		l.addLock(mode, l.facts.TableOfIndex(key)).Scan = true
		indexMode := AccessExclusive
		if isConcurrent {
			indexMode = mode
		}
		l.addIndexOrSequenceLock(indexMode, key).Rewrite = true
	}
}

// addIndexLocks adds locks on the indexes of a table and its partitions. REINDEX locks one after the other, and blocks everybody
// who plans a query for the table.
func (l *lockCollector) addIndexLocks(key string) {
	for _, k := range append([]string{key}, l.facts.Tables[key].Partitions...) {
		schemaName, _ := schema.SplitKey(k)
		for _, i := range l.facts.Tables[k].Indexes {
			l.addIndexOrSequenceLock(AccessExclusive, schema.RelationKey(schemaName, i.Name)).Rewrite = l.facts.Tables[k].Kind != schema.PartitionedTable
		}
	}
}

func (l *lockCollector) addVacuumLocks(s *pg.VacuumStmt) {
	isFull := s.GetIsVacuumcmd() && script.IsOptionOn(s.GetOptions(), "full", script.OffByDefault)
	mode := ShareUpdateExclusive
	if isFull {
		mode = AccessExclusive
	}
	for _, r := range s.GetRels() {
		key := l.facts.KeyOfRelation(r.GetVacuumRelation().GetRelation())
		l.addLockWithPartitions(mode, key, rowWork{rewrites: isFull, scans: isFull})
	}
}

func (l *lockCollector) addRefreshLock(s *pg.RefreshMatViewStmt) {
	isConcurrent := s.GetConcurrent()
	mode := AccessExclusive
	if isConcurrent {
		mode = Exclusive
	}
	lock := l.addLock(mode, l.facts.KeyOfRelation(s.GetRelation()))
	lock.Rewrite = !isConcurrent
	lock.Scan = true
}

// ChangedTable returns the key of the table whose rows a statement changes, and a verb for the change. Both are empty
// for statements whose work does not depend on the number of rows.
func ChangedTable(n *pg.Node, f schema.Facts) (key, verb string) {
	switch {
	case n.GetUpdateStmt() != nil:
		return f.KeyOfRelation(n.GetUpdateStmt().GetRelation()), "writes"
	case n.GetDeleteStmt() != nil:
		return f.KeyOfRelation(n.GetDeleteStmt().GetRelation()), "deletes"
	case n.GetMergeStmt() != nil:
		return f.KeyOfRelation(n.GetMergeStmt().GetRelation()), "looks at"
	case sqltree.InsertsFromSelect(n.GetInsertStmt()):
		return f.KeyOfRelation(n.GetInsertStmt().GetRelation()), "adds"
	}
	return "", ""
}

// hasIndexFor reports whether PostgreSQL can find the rows of a statement with an index, and need not read the whole
// table.
func hasIndexFor(f schema.Facts, key string, n *pg.Node) bool {
	where, _ := sqltree.SearchCondition(n)
	columns := sqltree.ReferencedColumns(where)
	return slices.ContainsFunc(f.Tables[key].Indexes, func(i schema.Index) bool {
		return len(i.Columns) > 0 && i.Valid && !i.Partial && slices.Contains(columns, i.Columns[0])
	})
}
