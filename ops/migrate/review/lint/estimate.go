package lint

import (
	"cmp"
	"slices"
	"time"

	pg "github.com/pganalyze/pg_query_go/v6"
	"google.golang.org/protobuf/proto"

	"github.com/dbbot/dbbot/ops/migrate/review/lint/locking"
	"github.com/dbbot/dbbot/ops/migrate/review/lint/schema"
	"github.com/dbbot/dbbot/ops/sql/script"
	"github.com/dbbot/dbbot/ops/sql/sqltree"
)

// RowEstimateQueries returns the queries for which a planner should estimate the number of rows before the steps run. They tell
// how many rows the statements change. There is one query for each different statement about an existing table.
func RowEstimateQueries(steps []ParsedStep, f schema.Facts) []string {
	added := columnsAddedBy(steps)
	var queries []string
	for _, s := range allStatements(steps) {
		key, _ := locking.ChangedTable(s.Node, f)
		if _, exists := f.Tables[key]; !exists {
			continue
		}
		if query := rowEstimateQuery(s, added); query != "" && !slices.Contains(queries, query) {
			queries = append(queries, query)
		}
	}
	return queries
}

func columnsAddedBy(steps []ParsedStep) (names []string) {
	for _, s := range allStatements(steps) {
		for _, c := range sqltree.AlterCommands(s.Node) {
			if c.GetSubtype() == pg.AlterTableType_AT_AddColumn {
				names = append(names, c.GetDef().GetColumnDef().GetColname())
			}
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
	return sqltree.SelectSQL(sqltree.NullNode(), from, combineConditions(conditions))
}

// assignedColumns returns the columns to which an UPDATE or INSERT writes.
func assignedColumns(n *pg.Node) []string {
	return append(targetColumns(n.GetUpdateStmt().GetTargetList()), targetColumns(n.GetInsertStmt().GetCols())...)
}

// targetColumns returns the columns in a list of targets. It ignores parts of a column, such as a[1] and a.b.
func targetColumns(targets []*pg.Node) []string {
	var columns []string
	for _, n := range targets {
		if t := n.GetResTarget(); len(t.GetIndirection()) == 0 {
			columns = append(columns, t.GetName())
		}
	}
	return columns
}

func combineConditions(conditions []*pg.Node) *pg.Node {
	switch len(conditions) {
	case 0:
		return nil
	case 1:
		return conditions[0]
	}
	return pg.MakeBoolExprNode(pg.BoolExprType_AND_EXPR, conditions, 0)
}

// estimateChangedRows returns how many rows a statement changes: the planner's estimate, or a limit that follows from the
// conditions. Without both, it returns the number of rows in the table.
func (j *judgedStatement) estimateChangedRows(key string) int64 {
	if rows, found := j.schema.EstimatedRows[rowEstimateQuery(j.Statement, j.plan.addedColumns)]; found {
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
	isLargeScan := l.Scan && j.schema.Tables[l.Relation].RowCount() >= smallTableRows
	return isLargeScan || j.estimateChangedRows(l.Relation) >= smallTableRows
}

// Estimate is the expected time of a statement, calculated from the size of the rows that it reads or writes.
type Estimate struct {
	Duration       time.Duration
	Bytes          int64
	BytesPerSecond int64 // the assumed speed
}

// Speeds in bytes per second. They are about a quarter of what rates_test.go measures on an idle machine with everything in
// memory, since a server with normal traffic is slower.
const (
	scanRate    = 200 << 20
	rewriteRate = 30 << 20
	indexRate   = 30 << 20
)

// estimateDuration estimates the time of a statement from its locks. It returns false if it cannot: the size of the tables does
// not matter or is unknown, or the time depends on the number of changed rows.
func estimateDuration(s script.Statement, locks []locking.Lock, f schema.Facts) (Estimate, bool) {
	var e Estimate
	for _, l := range locks {
		t, known := f.Tables[l.Relation]
		rate := workRate(s, l)
		if rate == 0 || !known || t.Bytes == 0 {
			continue
		}
		bytes := t.Bytes
		if l.Rewrite { // PostgreSQL rebuilds the indexes, too
			for _, i := range t.Indexes {
				bytes += i.Bytes
			}
		}
		e.Bytes += bytes
		e.Duration += time.Duration(float64(bytes) / float64(rate) * float64(time.Second))
		e.BytesPerSecond = rate
	}
	return e, e.Bytes > 0
}

func workRate(s script.Statement, l locking.Lock) int64 {
	switch {
	case changesQueriedRows(s.Node) || s.Node.GetRefreshMatViewStmt() != nil:
		return 0
	case l.Rewrite:
		return rewriteRate
	case l.Scan && buildsIndex(s):
		return indexRate
	case l.Scan:
		return scanRate
	}
	return 0
}

func buildsIndex(s script.Statement) bool {
	addsKey := func(c *pg.AlterTableCmd) bool {
		kind := c.GetDef().GetConstraint().GetContype()
		return kind == pg.ConstrType_CONSTR_UNIQUE || kind == pg.ConstrType_CONSTR_PRIMARY || sqltree.IsUniqueColumn(c.GetDef().GetColumnDef())
	}
	return s.Node.GetIndexStmt() != nil || s.Node.GetReindexStmt() != nil || slices.ContainsFunc(sqltree.AlterCommands(s.Node), addsKey)
}
