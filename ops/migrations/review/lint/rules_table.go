package lint

import (
	"fmt"
	"slices"
	"strings"

	pg "github.com/pganalyze/pg_query_go/v6"
	"google.golang.org/protobuf/proto"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/locking"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/safersql"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
	"github.com/dbbot/dbbot/ops/pg/catalog"
	"github.com/dbbot/dbbot/ops/pg/script"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

// momentaryStatements are the statements that may block a table without work on its rows.
var momentaryStatements = []string{
	"ALTER TABLE", "CREATE TRIGGER", "CREATE RULE", "CREATE POLICY", "ALTER POLICY", "DROP TRIGGER", "DROP RULE", "DROP POLICY",
}

// checkBriefLock reports short locks on busy or large tables. Statements that hold their lock longer have rules of their own.
func checkBriefLock(s *judgedStatement) {
	if !slices.Contains(momentaryStatements, s.Tag) || len(s.locks) == 0 {
		return
	}
	isPartitionCommand := func(c *pg.AlterTableCmd) bool { return c.GetDef().GetPartitionCmd() != nil }
	if slices.ContainsFunc(sqltree.AlterCommands(s.Node), isPartitionCommand) || slices.ContainsFunc(s.locks, readsRows) {
		return
	}
	l := s.locks[0]
	_, known := s.schema.Tables[l.Relation]
	t := s.schema.TableWithPartitions(l.Relation)
	isQuiet := known && !t.IsBusy() && t.RowCount() < largeTableRows
	if l.BlocksWrites() && !isQuiet && s.markReportedIfNew("closes", l.Relation) {
		f := Finding{Table: l.Relation}
		s.addBriefLockFinding(f.withMessage("%s blocks %s of %s for a moment.", s.Tag, l.BlockedAccess(), schema.DisplayName(l.Relation)))
	}
}

func checkAttachPartition(s *judgedStatement, parent string, c *pg.AlterTableCmd) {
	child := s.schema.KeyOfRelation(c.GetDef().GetPartitionCmd().GetName())
	if !s.schema.ChecksProveBounds(child, parent, c.GetDef().GetPartitionCmd().GetBound()) {
		f := Finding{Table: child, SaferSQL: safersql.Attach(s.schema.Facts, parent, child, c)}
		s.addRelevantFinding(f.withMessage("%s is read completely before it becomes a partition of %s.",
			schema.DisplayName(child), schema.DisplayName(parent)))
	}
}

// checkDefaultPartition reports that PostgreSQL searches the default partition for rows of a new partition.
func checkDefaultPartition(s *judgedStatement) {
	for _, l := range s.locks {
		if t := s.schema.Tables[l.Relation]; t.IsDefaultPartition && addsPartitionTo(s, t.Parent) {
			f := Finding{Table: l.Relation}
			s.addRelevantFinding(f.withMessage("The default partition %s is searched for rows of the new partition.", schema.DisplayName(l.Relation)))
		}
	}
}

func addsPartitionTo(s *judgedStatement, parent string) bool {
	if parents := s.Node.GetCreateStmt().GetInhRelations(); len(parents) > 0 {
		return s.schema.KeyOfRelation(parents[0].GetRangeVar()) == parent
	}
	return sqltree.HasAlterCommand(s.Node, pg.AlterTableType_AT_AttachPartition) &&
		s.alteredTable() == parent
}

func checkPartitionOf(s *judgedStatement) {
	if n := s.Node.GetCreateStmt(); n.GetPartbound() != nil {
		parent, partition := s.schema.KeyOfRelation(n.GetInhRelations()[0].GetRangeVar()), s.schema.KeyOfRelation(n.GetRelation())
		f := Finding{Table: parent, SaferSQL: safersql.CreatePartition(parent, partition, n)}
		s.addBriefLockFinding(f.withMessage("CREATE TABLE … PARTITION OF blocks reads and writes of %s.", schema.DisplayName(parent)))
	}
}

func checkBlockingDetachPartition(s *judgedStatement, parent string, c *pg.AlterTableCmd) {
	partition := c.GetDef().GetPartitionCmd()
	hasConcurrently := s.schema.Version == 0 || s.schema.Version >= 14
	if partition.GetConcurrent() || !hasConcurrently || s.MovesPartitionRows {
		return
	}
	f := Finding{Table: parent, Message: "DETACH PARTITION blocks reads and writes of " + schema.DisplayName(parent) + "."}
	if s.schema.DefaultPartition(parent) == "" { // with a default partition, PostgreSQL refuses CONCURRENTLY
		name := safersql.Relation(s.schema.KeyOfRelation(partition.GetName()))
		f.SaferSQL = safersql.AlterTable(parent, "DETACH PARTITION %s CONCURRENTLY", name) + " -- in a file of its own"
	}
	s.addBriefLockFinding(f)
}

func checkClusterAndVacuum(s *judgedStatement) {
	if c := s.Node.GetClusterStmt(); c != nil {
		key := s.schema.KeyOfRelation(c.GetRelation())
		f := Finding{
			Table:    key,
			Message:  "CLUSTER rewrites " + schema.DisplayName(key) + " in the order of an index.",
			SaferSQL: "-- outside of migrations, with the extension pg_repack, which blocks the table only briefly",
		}
		if key == "" {
			f = Finding{Level: Severe, Message: "CLUSTER without a table rewrites every clustered table."}
		}
		s.addRelevantFinding(f)
	}
	v := s.Node.GetVacuumStmt()
	if !v.GetIsVacuumcmd() || !script.IsOptionOn(v.GetOptions(), "full", script.OffByDefault) {
		return
	}
	for _, r := range v.GetRels() {
		key := s.schema.KeyOfRelation(r.GetVacuumRelation().GetRelation())
		advice := "VACUUM " + safersql.Relation(key) + "; -- outside of migrations, or pg_repack to return disk space"
		f := Finding{Table: key, SaferSQL: advice}
		s.addRelevantFinding(f.withMessage("VACUUM FULL rewrites %s.", schema.DisplayName(key)))
	}
	if len(v.GetRels()) == 0 {
		s.addRelevantFinding(Finding{Level: Severe, Message: "VACUUM FULL without a table rewrites every table."})
	}
}

func checkBlockingRefresh(s *judgedStatement) {
	n := s.Node.GetRefreshMatViewStmt()
	if n == nil || n.GetConcurrent() || n.GetSkipData() {
		return
	}
	key := s.schema.KeyOfRelation(n.GetRelation())
	f := Finding{Table: key, SaferSQL: "-- with CONCURRENTLY, which needs a unique index on all rows of the view"}
	if catalog.CanRefreshConcurrently(s.schema.Tables[key].Indexes) {
		f.SaferSQL = "REFRESH MATERIALIZED VIEW CONCURRENTLY " + safersql.Relation(key) + ";"
	}
	s.addRelevantFinding(f.withMessage("REFRESH blocks reads of %s.", schema.DisplayName(key)))
}

func checkLockTable(s *judgedStatement) {
	n := s.Node.GetLockStmt()
	for _, r := range n.GetRelations() {
		key := s.schema.KeyOfRelation(r.GetRangeVar())
		lock := locking.Lock{Mode: locking.Modes[n.GetMode()-1]}
		if lock.BlocksWrites() && s.schema.ExistedBeforePlan(key) {
			const format = "LOCK TABLE blocks %s of %s."
			s.addRelevantFinding(Finding{Table: key}.withMessage(format, lock.BlockedAccess(), schema.DisplayName(key)))
		}
	}
}

func checkBlockingCreateIndex(s *judgedStatement) {
	n := s.Node.GetIndexStmt()
	if n == nil || n.GetConcurrent() || s.schema.SkipsExistingIndex(n) {
		return
	}
	key := s.schema.KeyOfRelation(n.GetRelation())
	f := Finding{Table: key, SaferSQL: safersql.Index(s.schema.Facts, key, n)}
	format := "The index on %s blocks writes to the table while it is built."
	if s.schema.Tables[key].Kind == schema.PartitionedTable {
		format = "The index on %s blocks writes to all partitions while it is built."
		f.Why = "Build the index of each partition with CONCURRENTLY first."
	}
	s.addRelevantFinding(f.withMessage(format, schema.DisplayName(key)))
}

func checkBlockingDropIndex(s *judgedStatement) {
	n := s.Node.GetDropStmt()
	if n.GetRemoveType() != pg.ObjectType_OBJECT_INDEX || n.GetConcurrent() {
		return
	}
	for _, o := range n.GetObjects() {
		index := s.schema.KeyOfNode(o)
		table := s.schema.TableOfIndex(index)
		if table == "" && s.schema.Tables != nil { // the plan created the index, or it does not exist
			continue
		}
		f := Finding{Table: table}
		if s.schema.Tables[table].Kind != schema.PartitionedTable { // PostgreSQL has no CONCURRENTLY for its indexes
			f.SaferSQL = "DROP INDEX CONCURRENTLY " + safersql.Relation(index) + "; -- in a file of its own"
		}
		const format = "Dropping the index %s blocks reads and writes of its table for a moment."
		s.addBriefLockFinding(f.withMessage(format, schema.DisplayName(index)))
	}
}

// minIndexUses is the number of uses from which on an index certainly serves queries of the application. A person who looks at
// a table causes some uses, too.
const minIndexUses = 100

// checkDropUsedIndex finds dropped indexes that queries use. A unique constraint takes its index with it. After the
// last file, removeReplacedIndexFindings withdraws some of the findings.
func checkDropUsedIndex(s *judgedStatement) {
	if n := s.Node.GetDropStmt(); n.GetRemoveType() == pg.ObjectType_OBJECT_INDEX {
		for _, o := range n.GetObjects() {
			key := s.schema.KeyOfNode(o)
			_, name := schema.SplitKey(key)
			s.reportDroppedIndexIfUsed(s.schema.TableOfIndex(key), name)
		}
	}
	for _, c := range listCommands(s.Node, pg.AlterTableType_AT_DropConstraint) {
		s.reportDroppedIndexIfUsed(s.alteredTable(), c.GetName())
	}
}

func (j *judgedStatement) reportDroppedIndexIfUsed(table, name string) {
	index, found := j.schema.Tables[table].Index(name)
	if !found || index.UseCount < minIndexUses {
		return
	}

	f, uses := Finding{Table: table, indexName: name}, ops.FormatCount(int(index.UseCount), "time")
	if advice := j.schema.Tool.Definition().Advice.DroppedIndex; advice != "" {
		f.Why = usedIndexText + " " + advice
	}
	j.addRelevantFinding(f.withMessage("The index %s is dropped, but queries have used it %s.", truncateName(name), uses))
}

func checkBlockingReindex(s *judgedStatement) {
	n := s.Node.GetReindexStmt()
	if n == nil || script.IsOptionOn(n.GetParams(), "concurrently", script.OffByDefault) {
		return
	}
	if n.GetRelation() == nil {
		f := Finding{Level: Severe, SaferSQL: "-- each index alone, with REINDEX (CONCURRENTLY)"}
		s.addRelevantFinding(f.withMessage("REINDEX rebuilds every index of a schema or a database."))
		return
	}
	key := s.schema.KeyOfRelation(n.GetRelation())
	table, kind := key, "TABLE"
	if n.GetKind() == pg.ReindexObjectType_REINDEX_OBJECT_INDEX {
		table, kind = s.schema.TableOfIndex(key), "INDEX"
	}
	f := Finding{Table: table, SaferSQL: "REINDEX " + kind + " CONCURRENTLY " + safersql.Relation(key) + ";"}
	const format = "REINDEX of %s blocks writes to the table, and reads that would use the index."
	s.addRelevantFinding(f.withMessage(format, schema.DisplayName(key)))
}

func checkIndexSkippedByIfNotExists(s *judgedStatement) {
	n := s.Node.GetIndexStmt()
	if !n.GetIfNotExists() || !n.GetConcurrent() && !s.schema.SkipsExistingIndex(n) {
		return
	}
	key := s.schema.KeyOfRelation(n.GetRelation())
	schemaName, _ := schema.SplitKey(key)
	withoutCondition := proto.Clone(n).(*pg.IndexStmt)
	withoutCondition.IfNotExists = false
	drop := "DROP INDEX CONCURRENTLY IF EXISTS " + safersql.Relation(schema.RelationKey(schemaName, n.GetIdxname())) + ";"
	f := Finding{Table: key, SaferSQL: safersql.JoinLines(drop, safersql.ConcurrentIndex(withoutCondition))}
	index, exists := s.schema.Tables[key].Index(n.GetIdxname())
	switch {
	case !exists:
		f.Message = "IF NOT EXISTS also accepts an invalid index that a failed CONCURRENTLY left."
	case !index.Valid:
		f.Level = Severe
		f.Message = "The index " + truncateName(index.Name) + " exists and is invalid. IF NOT EXISTS does not repair it."
	default:
		f.Message = "The index " + truncateName(index.Name) + " already exists, so nothing happens."
		f.Why = "The existing index may be different."
		f.SaferSQL = ""
	}
	s.addRelevantFinding(f)
}

func checkMixedNontransactionalStatements(s *judgedStatement) {
	count, last := 0, 0 // of the statements that cannot run in a transaction
	for i, statement := range s.file.Script.Statements {
		if statement.ForbidsTransaction && statement.Node.GetAlterEnumStmt() == nil { // enum-value-used describes new values
			count++
			last = i
		}
	}
	if count == 0 || len(s.file.Script.Statements) == 1 {
		return
	}
	f := Finding{
		Statement: last,
		Message:   "The file has a statement that cannot run in a transaction, and other statements.",
	}
	if count > 1 {
		f.Message = fmt.Sprintf("%d statements of the file cannot run in a transaction.", count)
	}
	if file := s.file.Step.File(); file != nil && strings.HasSuffix(file.Path, ".up.sql") { // a name of golang-migrate
		f.Why = "Each one commits alone. If one fails, the earlier ones remain. golang-migrate's own command line cannot run such a file."
	}
	s.addRelevantFinding(f)
}
