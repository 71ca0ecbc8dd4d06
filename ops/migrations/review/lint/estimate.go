package lint

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"time"

	pg "github.com/pganalyze/pg_query_go/v6"
	"google.golang.org/protobuf/proto"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/locking"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
	"github.com/dbbot/dbbot/ops/migrations/rowcheck"
	"github.com/dbbot/dbbot/ops/pg/script"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

// RowEstimateQueries returns the queries for which a planner should estimate the number of rows before the steps run. They tell
// how many rows the statements change. There is one query for each different statement about an existing table.
func RowEstimateQueries(steps []ParsedStep, f schema.Facts) []string {
	added := columnsAddedBy(steps)
	var queries []string
	for _, s := range ListStatements(steps) {
		key, _ := locking.ChangedTable(s.Node, f)
		if _, exists := f.Tables[key]; exists {
			queries = ops.AppendNew(queries, rowEstimateQuery(s, slices.Concat(added, unanalyzedColumns(s.Node, f))))
		}
	}
	return ops.Subtract(queries, []string{""})
}

func columnsAddedBy(steps []ParsedStep) (names []string) {
	for _, s := range ListStatements(steps) {
		for _, c := range listCommands(s.Node, pg.AlterTableType_AT_AddColumn) {
			names = append(names, c.GetDef().GetColumnDef().GetColname())
		}
	}
	return names
}

// rowEstimateQuery returns a query that finds as many rows as a statement changes. Usually this is the statement itself. If the
// statement names columns that do not exist yet, the query searches for its rows without the conditions on these columns. Such
// a column is NULL in all rows, so a condition on it does not limit them.
func rowEstimateQuery(s script.Statement, addedColumns []string) string {
	isAdded := func(column string) bool { return slices.Contains(addedColumns, column) }
	usesAddedColumn := len(addedColumns) > 0 && slices.ContainsFunc(slices.Concat(sqltree.ReferencedColumns(s.Node), assignedColumns(s.Node)), isAdded)
	if !usesAddedColumn {
		return s.Text
	}
	table := cmp.Or(s.Node.GetUpdateStmt().GetRelation(), s.Node.GetDeleteStmt().GetRelation())
	if table == nil {
		return ""
	}
	where, otherTables := sqltree.SearchCondition(s.Node)
	from := append([]*pg.Node{{Node: &pg.Node_RangeVar{RangeVar: proto.Clone(table).(*pg.RangeVar)}}}, otherTables...)
	conditions := slices.DeleteFunc(sqltree.Conjuncts(where), func(c *pg.Node) bool {
		return slices.ContainsFunc(sqltree.ReferencedColumns(c), isAdded)
	})
	return formatWithClause(findWithClause(s.Node)) + sqltree.SelectSQL(sqltree.NullNode(), from, joinByAnd(conditions))
}

// unanalyzedColumns returns the columns in the condition of an UPDATE or DELETE about which the planner only guesses.
func unanalyzedColumns(n *pg.Node, f schema.Facts) []string {
	key, _ := locking.ChangedTable(n, f)
	where, _ := sqltree.SearchCondition(n)
	return ops.Filter(sqltree.ReferencedColumns(where), func(name string) bool {
		column, _ := f.Tables[key].Column(name)
		return column.IsUnanalyzed && !f.Tables[key].IsCounted
	})
}

const (
	// sampleSQL says how many of a million rows meet a condition. It reads about sampledRows of them.
	sampleSQL   = "SELECT 1000000 * count(*) FILTER (WHERE %s) / count(*) FROM %s TABLESAMPLE SYSTEM (%f) REPEATABLE (0)"
	sampledRows = 20_000
)

// findRowEstimate returns the planner's estimate of the changed rows. A sample judges the conditions on unanalyzed columns.
func (j *judgedStatement) findRowEstimate(key string) (rows int64, found bool) {
	unanalyzed, tableRows := unanalyzedColumns(j.Node, j.schema.Facts), j.schema.TableWithPartitions(key).RowCount()
	rows, found = j.schema.EstimatedRows[rowEstimateQuery(j.Statement, slices.Concat(j.plan.addedColumns, unanalyzed))]
	if !found || len(unanalyzed) == 0 {
		return rows, found
	}

	n := j.schema.AddSchemasToNames(j.Node)
	where, otherTables := sqltree.SearchCondition(n)
	if len(otherTables) > 0 { // the query may lack the condition of the join
		rows = min(rows, tableRows)
	}

	table := fromAndWhereSQL(cmp.Or(n.GetUpdateStmt().GetRelation(), n.GetDeleteStmt().GetRelation()), nil)
	for _, c := range sqltree.Conjuncts(where) {
		query := fmt.Sprintf(sampleSQL, sqltree.ExpressionSQL(c), table, 100*sampledRows/float64(max(tableRows, sampledRows)))
		isGuessed := ops.ContainsAny(sqltree.ReferencedColumns(c), unanalyzed)
		if !isGuessed || !j.canCountRowsBeforePlan(rowcheck.Requirement{OffendingRowsSQL: query}) {
			continue
		}
		if share, isCounted := j.readOrQueueNumber(query); isCounted {
			rows = int64(float64(rows) * float64(share) / 1e6)
		}
	}
	return rows, true
}

// assignedColumns returns the columns to which an UPDATE or INSERT writes.
func assignedColumns(n *pg.Node) []string {
	return append(targetColumns(n.GetUpdateStmt().GetTargetList()), targetColumns(n.GetInsertStmt().GetCols())...)
}

// targetColumns returns the columns in a list of targets. It ignores parts of a column, such as a[1] and a.b.
func targetColumns(targets []*pg.Node) (columns []string) {
	for _, n := range targets {
		if t := n.GetResTarget(); len(t.GetIndirection()) == 0 {
			columns = append(columns, t.GetName())
		}
	}
	return columns
}

func joinByAnd(conditions []*pg.Node) *pg.Node {
	if len(conditions) < 2 {
		return cmp.Or(conditions...)
	}
	return pg.MakeBoolExprNode(pg.BoolExprType_AND_EXPR, conditions, 0)
}

// estimateChangedRows returns how many rows a statement changes: the planner's estimate, or a limit that follows from the
// conditions. Without both, it returns the number of rows in the table.
func (j *judgedStatement) estimateChangedRows(key string) int64 {
	if rows, found := j.findRowEstimate(key); found {
		return rows
	}
	tableRows := j.schema.TableWithPartitions(key).RowCount()
	where, otherTables := sqltree.SearchCondition(j.Node)
	if rows := maxRowsByUniqueKey(j.schema.Facts, key, where); rows > 0 && len(otherTables) == 0 {
		return min(rows, max(tableRows, 1))
	}
	return tableRows
}

// maxRowsByUniqueKey returns how many rows can match a condition that gives values for all columns of a unique index. It returns 0
// for other conditions.
func maxRowsByUniqueKey(f schema.Facts, key string, where *pg.Node) int64 {
	values := map[string]int64{}
	for _, c := range sqltree.Conjuncts(where) {
		e := c.GetAExpr()
		name := sqltree.UnqualifiedName(e.GetLexpr().GetColumnRef().GetFields())
		switch {
		case name == "" || !slices.Equal(sqltree.StringValues(e.GetName()), []string{"="}):
		case e.GetKind() == pg.A_Expr_Kind_AEXPR_IN:
			values[name] = int64(len(e.GetRexpr().GetList().GetItems()))
		case e.GetKind() == pg.A_Expr_Kind_AEXPR_OP && len(sqltree.ReferencedColumns(e.GetRexpr())) == 0:
			values[name] = 1
		}
	}
	for _, i := range f.Tables[key].Indexes {
		rows := int64(1)
		for _, name := range i.Columns {
			rows *= values[name]
		}
		if i.Unique && !i.Partial && i.Valid && rows > 0 {
			return rows
		}
	}
	return 0
}

// isLongWorkOn reports whether the statement's work on the rows of a table takes long: it changes many rows, or searches a large
// table without an index.
func (j *judgedStatement) isLongWorkOn(l locking.Lock) bool {
	key, _ := locking.ChangedTable(j.Node, j.schema.Facts)
	if key != l.Relation && !j.schema.IsPartition(key, l.Relation) {
		return l.Rewrite || l.Scan
	}

	table := j.schema.Tables[l.Relation]
	_, joinedTables := sqltree.SearchCondition(j.Node)
	mayReadAllRows := l.Scan || len(joinedTables) > 0 // a join can compare all rows, however few it changes
	isLargeScan := mayReadAllRows && !isSmallWork(table, table.RowCount())
	return isLargeScan || !isSmallWork(table, j.estimateChangedRows(l.Relation))
}

// isSmallWork reports whether this many rows of a table are few, and also have few bytes.
func isSmallWork(t schema.Table, rows int64) bool {
	bytesPerRow := t.Bytes / max(t.RowCount(), 1)
	return rows < smallTableRows && min(rows*bytesPerRow, t.Bytes) < SmallTableBytes
}

// Rounded speeds of a small server. Compare them with rates_test.go. The number of rows matters more than their size.
const (
	scanRate  = 500 << 20 // bytes a second
	writeRate = 200 << 20

	scanRowTime    = 300 * time.Nanosecond
	deleteRowTime  = time.Microsecond
	rewriteRowTime = 2 * time.Microsecond // for the table, and again for each index
	writeRowTime   = 4 * time.Microsecond // likewise
	indexRowTime   = 2 * time.Microsecond
)

// estimateDuration estimates the time of the statement's work on the tables that it locks.
func (j *judgedStatement) estimateDuration() (total time.Duration) {
	if j.isBatch() {
		return 0
	}

	for _, l := range ops.Filter(j.locks, readsRows) {
		t := j.schema.Tables[l.Relation]
		rows := time.Duration(t.RowCount())
		total += rows*scanRowTime + time.Duration(t.Bytes/1024)*(1024*time.Second/scanRate)
		if l.Rewrite {
			total += rows*time.Duration(1+len(t.Indexes))*rewriteRowTime + time.Duration(t.Bytes/1024)*(1024*time.Second/writeRate)
		} else if buildsIndex(j.Statement) {
			total += rows * indexRowTime
		}
	}

	if key, _ := locking.ChangedTable(j.Node, j.schema.Facts); key != "" && j.schema.Tables != nil {
		total += EstimateRowChange(j.Tag, 0, j.estimateChangedRows(key), len(j.schema.Tables[key].Indexes))
	}
	return total
}

// EstimateRowChange estimates the time of a statement that reads and changes rows, without triggers and foreign keys.
func EstimateRowChange(tag string, readRows, changedRows int64, indexes int) time.Duration {
	rowTime := time.Duration(1+indexes) * writeRowTime
	if tag == "DELETE" {
		rowTime = deleteRowTime
	}
	changedRows = min(changedRows, math.MaxUint32) // prevents an overflow
	return time.Duration(readRows)*scanRowTime + time.Duration(changedRows)*rowTime
}

// hasUnknownWork reports whether the statement does work whose time does not follow from the size of its tables.
func (j *judgedStatement) hasUnknownWork() bool {
	key, _ := locking.ChangedTable(j.Node, j.schema.Facts)
	worksOnRows := key != "" || slices.ContainsFunc(j.locks, func(l locking.Lock) bool { return readsRows(l) && !l.New })
	switch {
	case schema.RunsUnknownCode(j.Statement), j.Node.GetRefreshMatViewStmt() != nil, j.Node.GetInsertStmt().GetWithClause() != nil:
		return true
	case !worksOnRows:
		return sqltree.UsesPlanner(j.Node) && j.Tag != "INSERT"
	case j.schema.Tables == nil, j.Tag == "DELETE" && len(j.schema.ReferencingTables(key)) > 0: // each deleted row causes queries in these tables
		return true
	}

	_, hasRowEstimate := j.findRowEstimate(key)
	isPlainIndex := slices.Contains([]string{"", "btree", "brin"}, j.Node.GetIndexStmt().GetAccessMethod())
	return (key != "" && !hasRowEstimate) || !isPlainIndex || containsNode(j.Node, func(n *pg.Node) bool {
		usesOtherRows := n.GetRangeVar() != nil || n.GetCommonTableExpr() != nil
		isExclusion := n.GetConstraint().GetContype() == pg.ConstrType_CONSTR_EXCLUSION
		return usesOtherRows || isExclusion || !isHarmlessCall(n.GetFuncCall())
	})
}

func buildsIndex(s script.Statement) bool {
	needsIndex := func(c *pg.AlterTableCmd) bool {
		kind := c.GetDef().GetConstraint().GetContype()
		isKey := kind == pg.ConstrType_CONSTR_UNIQUE || kind == pg.ConstrType_CONSTR_PRIMARY || sqltree.IsUniqueColumn(c.GetDef().GetColumnDef())
		return isKey || c.GetSubtype() == pg.AlterTableType_AT_AlterColumnType
	}
	return s.Node.GetIndexStmt() != nil || s.Node.GetReindexStmt() != nil || slices.ContainsFunc(sqltree.AlterCommands(s.Node), needsIndex)
}
