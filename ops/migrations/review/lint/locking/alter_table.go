package locking

import (
	"slices"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
	"github.com/dbbot/dbbot/ops/pg/script"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

// addAlterTableLocks adds the locks of all commands. PostgreSQL takes the strongest of them for the whole statement.
func (l *lockCollector) addAlterTableLocks(n *pg.Node) {
	key := l.facts.KeyOfRelation(n.GetAlterTableStmt().GetRelation())
	for _, c := range sqltree.AlterCommands(n) {
		mode := alterLockMode(c)
		switch c.GetSubtype() {
		case pg.AlterTableType_AT_AttachPartition:
			l.addLock(mode, key)
			l.addAttachPartitionLocks(key, c)
		case pg.AlterTableType_AT_DetachPartition, pg.AlterTableType_AT_DetachPartitionFinalize:
			l.addLock(mode, key)
			partitionMode := mode
			if mode == ShareUpdateExclusive {
				partitionMode = AccessExclusive // CONCURRENTLY takes it at the end
			}
			l.addLock(partitionMode, l.facts.KeyOfRelation(c.GetDef().GetPartitionCmd().GetName()))
			l.addReferencedTableLocks(ShareRowExclusive, key)
		case pg.AlterTableType_AT_AddInherit, pg.AlterTableType_AT_DropInherit:
			l.addLock(mode, key)
			l.addLock(ShareUpdateExclusive, l.facts.KeyOfRelation(c.GetDef().GetRangeVar()))
		case pg.AlterTableType_AT_SetRelOptions, pg.AlterTableType_AT_ResetRelOptions, pg.AlterTableType_AT_ChangeOwner,
			pg.AlterTableType_AT_EnableRowSecurity, pg.AlterTableType_AT_DisableRowSecurity, pg.AlterTableType_AT_ForceRowSecurity:
			l.addLock(mode, key) // these commands do not lock partitions
		case pg.AlterTableType_AT_AddConstraint:
			con := c.GetDef().GetConstraint()
			partitionMode := mode
			if len(sqltree.StringValues(con.GetKeys())) > 0 && canSkipNullCheck(l.facts, key, con) {
				partitionMode = Share // PostgreSQL only builds an index on each partition
			}
			l.addLockWithPartitions(partitionMode, key, rowWork{scans: l.scansTable(key, c)})
			l.addLock(mode, key)
			l.addOtherTableLocks(key, c)
		default:
			l.addLockWithPartitions(mode, key, rowWork{rewrites: RewritesTable(l.facts, key, c), scans: l.scansTable(key, c)})
			l.addOtherTableLocks(key, c)
		}
	}
}

// alterLockMode returns the lock mode of a command, as PostgreSQL's AlterTableGetLockLevel does.
func alterLockMode(c *pg.AlterTableCmd) string {
	switch c.GetSubtype() {
	case pg.AlterTableType_AT_AddConstraint:
		if c.GetDef().GetConstraint().GetContype() == pg.ConstrType_CONSTR_FOREIGN {
			return ShareRowExclusive
		}
	case pg.AlterTableType_AT_EnableTrig, pg.AlterTableType_AT_EnableAlwaysTrig, pg.AlterTableType_AT_EnableReplicaTrig,
		pg.AlterTableType_AT_EnableTrigAll, pg.AlterTableType_AT_EnableTrigUser, pg.AlterTableType_AT_DisableTrig,
		pg.AlterTableType_AT_DisableTrigAll, pg.AlterTableType_AT_DisableTrigUser:
		return ShareRowExclusive
	case pg.AlterTableType_AT_SetStatistics, pg.AlterTableType_AT_ClusterOn, pg.AlterTableType_AT_DropCluster,
		pg.AlterTableType_AT_SetOptions, pg.AlterTableType_AT_ResetOptions, pg.AlterTableType_AT_ValidateConstraint,
		pg.AlterTableType_AT_AttachPartition, pg.AlterTableType_AT_DetachPartitionFinalize:
		return ShareUpdateExclusive
	case pg.AlterTableType_AT_SetRelOptions, pg.AlterTableType_AT_ResetRelOptions:
		if !script.HasOption(c.GetDef().GetList().GetItems(), "user_catalog_table") {
			return ShareUpdateExclusive
		}
	case pg.AlterTableType_AT_DetachPartition:
		if c.GetDef().GetPartitionCmd().GetConcurrent() {
			return ShareUpdateExclusive
		}
	}
	return AccessExclusive
}

func RewritesTable(f schema.Facts, key string, c *pg.AlterTableCmd) bool {
	t := f.Tables[key]
	switch c.GetSubtype() {
	case pg.AlterTableType_AT_AddColumn:
		return f.NewColumnRewriteReason(c.GetDef().GetColumnDef()) != ""
	case pg.AlterTableType_AT_AlterColumnType:
		return f.PredictTypeChange(key, c).RewritesRows
	case pg.AlterTableType_AT_SetLogged:
		return f.Tables == nil || t.Unlogged
	case pg.AlterTableType_AT_SetUnLogged:
		return !t.Unlogged
	case pg.AlterTableType_AT_SetTableSpace, pg.AlterTableType_AT_SetAccessMethod, pg.AlterTableType_AT_SetExpression:
		return true
	}
	return false
}

func (l *lockCollector) scansTable(key string, c *pg.AlterTableCmd) bool {
	switch c.GetSubtype() {
	case pg.AlterTableType_AT_AddColumn:
		d := c.GetDef().GetColumnDef()
		needsCheck := sqltree.IsUniqueColumn(d) || sqltree.FindConstraint(d, pg.ConstrType_CONSTR_CHECK) != nil
		lacksValues := sqltree.IsNotNullColumn(d) && !sqltree.HasAutomaticValue(d)
		return needsCheck || lacksValues || l.facts.NewColumnRewriteReason(d) != ""
	case pg.AlterTableType_AT_AlterColumnType:
		change := l.facts.PredictTypeChange(key, c)
		return change.RewritesRows || len(change.RebuiltIndexes) > 0 || len(l.facts.RecheckedConstraints(key, c.GetName())) > 0
	case pg.AlterTableType_AT_SetNotNull:
		return !l.facts.IsProvenNotNull(key, c.GetName())
	case pg.AlterTableType_AT_ValidateConstraint:
		constraint, known := l.facts.Tables[key].Constraint(c.GetName())
		return !known || !constraint.Valid
	case pg.AlterTableType_AT_AddConstraint:
		return l.scansForNewConstraint(key, c.GetDef().GetConstraint())
	case pg.AlterTableType_AT_SetLogged, pg.AlterTableType_AT_SetUnLogged,
		pg.AlterTableType_AT_SetAccessMethod, pg.AlterTableType_AT_SetExpression:
		return RewritesTable(l.facts, key, c)
	}
	return false
}

// scansForNewConstraint reports whether a new constraint makes PostgreSQL read the table. A key that uses an existing index
// does so only to check that its columns have no NULL.
func (l *lockCollector) scansForNewConstraint(key string, c *pg.Constraint) bool {
	if c.GetSkipValidation() {
		return false
	}
	if c.GetIndexname() == "" {
		return true
	}
	index, found := l.facts.Tables[key].Index(c.GetIndexname())
	isNotNull := found && areNotNull(l.facts, key, index.Columns)
	return c.GetContype() == pg.ConstrType_CONSTR_PRIMARY && !isNotNull
}

// canSkipNullCheck reports whether PostgreSQL can add a key without a search for NULL: the key allows NULL, or its columns have
// none.
func canSkipNullCheck(f schema.Facts, key string, con *pg.Constraint) bool {
	return con.GetContype() != pg.ConstrType_CONSTR_PRIMARY || areNotNull(f, key, sqltree.StringValues(con.GetKeys()))
}

func areNotNull(f schema.Facts, key string, columns []string) bool {
	return !slices.ContainsFunc(columns, func(name string) bool { return !f.IsProvenNotNull(key, name) })
}

func (l *lockCollector) addOtherTableLocks(key string, c *pg.AlterTableCmd) {
	t := l.facts.Tables[key]
	switch c.GetSubtype() {
	case pg.AlterTableType_AT_AddColumn:
		if fk := sqltree.FindConstraint(c.GetDef().GetColumnDef(), pg.ConstrType_CONSTR_FOREIGN); fk != nil {
			l.addLockWithPartitions(ShareRowExclusive, l.facts.KeyOfRelation(fk.GetPktable()), rowWork{})
		}
	case pg.AlterTableType_AT_AddConstraint:
		if fk := c.GetDef().GetConstraint(); fk.GetContype() == pg.ConstrType_CONSTR_FOREIGN {
			l.addLockWithPartitions(ShareRowExclusive, l.facts.KeyOfRelation(fk.GetPktable()), rowWork{scans: !fk.GetSkipValidation()})
		}
	case pg.AlterTableType_AT_ValidateConstraint:
		constraint, _ := t.Constraint(c.GetName())
		if constraint.Kind == schema.ForeignKey && !constraint.Valid {
			l.addLock(RowShare, constraint.ReferencedTable).Scan = true
		}
	case pg.AlterTableType_AT_DropConstraint:
		constraint, _ := t.Constraint(c.GetName())
		l.addDroppedReferenceLocks(key, constraint, rowWork{})
	case pg.AlterTableType_AT_DropColumn, pg.AlterTableType_AT_AlterColumnType:
		// For a new type, PostgreSQL drops the column's constraints and creates them again. It then checks foreign keys if it
		// rewrites the rows.
		isRechecked := c.GetSubtype() == pg.AlterTableType_AT_AlterColumnType && l.facts.PredictTypeChange(key, c).RewritesRows
		for _, constraint := range t.Constraints {
			if slices.Contains(constraint.Columns, c.GetName()) {
				l.addDroppedReferenceLocks(key, constraint, rowWork{scans: isRechecked})
			}
		}
	}
}

// addDroppedReferenceLocks adds locks on the tables at the other end of the foreign keys that disappear with a constraint. A
// foreign key has triggers on both tables.
func (l *lockCollector) addDroppedReferenceLocks(key string, dropped schema.Constraint, work rowWork) {
	var otherTables []string
	switch dropped.Kind {
	case schema.ForeignKey:
		otherTables = []string{dropped.ReferencedTable}
	case schema.PrimaryKey, schema.UniqueConstraint:
		otherTables = l.facts.ReferencingTables(key)
	}
	for _, other := range otherTables {
		lock := l.addLock(AccessExclusive, other)
		lock.Scan = lock.Scan || work.scans
	}
}

func (l *lockCollector) addAttachPartitionLocks(parent string, c *pg.AlterTableCmd) {
	partition := c.GetDef().GetPartitionCmd()
	key := l.facts.KeyOfRelation(partition.GetName())
	l.addLockWithPartitions(AccessExclusive, key, rowWork{scans: !l.facts.ChecksProveBounds(key, parent, partition.GetBound())})
	l.addDefaultPartitionLock(parent)
}

// addDefaultPartitionLock adds a lock with a scan, since PostgreSQL searches the default partition for rows that belong to the new
// one.
func (l *lockCollector) addDefaultPartitionLock(parent string) {
	l.addLockWithPartitions(AccessExclusive, l.facts.DefaultPartition(parent), rowWork{scans: true})
}

func (l *lockCollector) addAlterIndexLocks(n *pg.Node) {
	for _, c := range sqltree.AlterCommands(n) {
		switch c.GetSubtype() {
		case pg.AlterTableType_AT_AttachPartition, pg.AlterTableType_AT_SetStatistics, pg.AlterTableType_AT_SetRelOptions:
			l.addIndexOrSequenceLock(ShareUpdateExclusive, l.facts.KeyOfRelation(n.GetAlterTableStmt().GetRelation()))
		default:
			l.addIndexOrSequenceLock(AccessExclusive, l.facts.KeyOfRelation(n.GetAlterTableStmt().GetRelation()))
		}
	}
}
