package rehearse

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	pg "github.com/pganalyze/pg_query_go/v6"
	"google.golang.org/protobuf/proto"

	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
	"github.com/dbbot/dbbot/ops/migrations/rowcheck"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

const (
	// probedRowCount is the number of rows that a probe tries at once. If they fail, it tries each half.
	probedRowCount = 10_000
	// maxProbedOffenders ends the search, because each offending row takes up to 28 statements.
	maxProbedOffenders = 100
	// probeAnswerMargin is the time that a probe leaves for reading the keys that it has found.
	probeAnswerMargin = 20 * time.Second
)

// rowProbe is a statement that fails for the same rows of a table as a statement of a migration, and can be limited to some of them.
type rowProbe struct {
	table    *pg.RangeVar
	setupSQL string // may be empty
	columns  []string
	buildSQL func(conditionSQL string) string
}

// newRowProbes returns nothing if the statement does not handle the rows of a table one by one.
func newRowProbes(n *pg.Node) (probes []rowProbe) {
	relation := n.GetAlterTableStmt().GetRelation()
	for _, c := range sqltree.AlterCommands(n) {
		if c.GetSubtype() != pg.AlterTableType_AT_AlterColumnType {
			continue
		}
		definition, value := c.GetDef().GetColumnDef(), sqltree.QuoteIdentifier(c.GetName())
		if using := definition.GetRawDefault(); using != nil {
			value = sqltree.ExpressionSQL(using)
		}
		probes = append(probes, rowProbe{ // INSERT converts values in the same way as ALTER TABLE
			table: relation, columns: []string{c.GetName()},
			setupSQL: "CREATE TEMP TABLE dbbot_values (value " + sqltree.TypeSQL(definition.GetTypeName()) + ")",
			buildSQL: func(conditionSQL string) string {
				return "INSERT INTO pg_temp.dbbot_values SELECT " + value + " FROM " + sqltree.RangeVarSQL(relation) + " WHERE " + conditionSQL
			},
		})
	}
	if table, _ := findSourceTable(n); table != nil {
		probes = append(probes, rowProbe{table: table, buildSQL: func(conditionSQL string) string {
			limited := proto.CloneOf(n)
			_, where := findSourceTable(limited)
			conditions := []*pg.Node{sqltree.ParseExpression(conditionSQL), cmp.Or(*where, sqltree.ParseExpression("true"))}
			*where = pg.MakeBoolExprNode(pg.BoolExprType_AND_EXPR, conditions, -1)
			return sqltree.Deparse(limited)
		}})
	}
	return probes
}

// findSourceTable returns the table whose rows an UPDATE, DELETE or INSERT … SELECT reads, and the place of its WHERE clause.
func findSourceTable(n *pg.Node) (table *pg.RangeVar, where **pg.Node) {
	query := n.GetInsertStmt().GetSelectStmt().GetSelectStmt()
	combinesRows := len(query.GetGroupClause()) > 0 || len(query.GetDistinctClause()) > 0 || query.GetLimitCount() != nil
	switch {
	case n.GetUpdateStmt() != nil:
		return n.GetUpdateStmt().GetRelation(), &n.GetUpdateStmt().WhereClause
	case n.GetDeleteStmt() != nil:
		return n.GetDeleteStmt().GetRelation(), &n.GetDeleteStmt().WhereClause
	case len(query.GetFromClause()) == 0 || combinesRows:
		return nil, nil
	}
	first := query.GetFromClause()[0]
	for first.GetJoinExpr() != nil {
		first = first.GetJoinExpr().GetLarg()
	}
	return first.GetRangeVar(), &query.WhereClause
}

// probeOffendingRows returns the rows of the first probe that fails. The result is empty if there is none, or if the table has no primary key.
func (s *scratchCopy) probeOffendingRows(ctx context.Context, failed *pg.Node) OffendingRows {
	for _, probe := range newRowProbes(failed) {
		table, err := s.readKeyedTable(ctx, sqltree.TableSQL(probe.table.GetSchemaname(), probe.table.GetRelname()))
		if err != nil || len(table.keyColumns) == 0 {
			continue
		}
		rows, err := s.runProbe(ctx, probe, table)
		if err == nil && rows.Count > 0 {
			rows.RepairSQL = rows.buildRepairSQL(table, "", rowcheck.Requirement{Columns: probe.columns}, schema.Table{})
			return rows
		}
	}
	return OffendingRows{}
}

// runProbe numbers the keys of the table, and tries all rows in this order. It undoes everything at the end.
func (s *scratchCopy) runProbe(ctx context.Context, probe rowProbe, table keyedTable) (OffendingRows, error) {
	tx, err := s.conn.Begin(ctx)
	if err != nil {
		return OffendingRows{}, err
	}
	defer func() { _ = tx.Rollback(ctx) }() // the copy is dropped anyway
	keys := strings.Join(table.keyColumns, ", ")
	numberKeysSQL := fmt.Sprintf("SELECT row_number() OVER (ORDER BY %s) AS dbbot_number, %[1]s FROM %s", keys, table.sql)
	numbered, err := tx.Exec(ctx, "CREATE TEMP TABLE dbbot_keys AS "+numberKeysSQL)
	if err == nil {
		_, err = tx.Exec(ctx, "CREATE UNIQUE INDEX ON pg_temp.dbbot_keys (dbbot_number); SET CONSTRAINTS ALL IMMEDIATE; "+probe.setupSQL)
	}
	if err != nil {
		return OffendingRows{}, err
	}
	deadline, _ := ctx.Deadline()
	search := rowSearch{tx: tx, probe: probe, table: table, deadline: deadline.Add(-probeAnswerMargin)}
	if err := search.tryRows(ctx, 0, 0); err != nil { // the statement fails without any row
		return OffendingRows{}, err
	}
	for first := int64(1); first <= numbered.RowsAffected() && err == nil; first += probedRowCount {
		err = search.findOffenders(ctx, first, min(first+probedRowCount-1, numbered.RowsAffected()))
	}
	if err != nil || len(search.offenders) == 0 {
		return OffendingRows{}, err
	}
	rows, err := s.readOffendingRows(
		ctx, table, "SELECT * FROM pg_temp.dbbot_keys WHERE dbbot_number IN ("+strings.Join(search.offenders, ", ")+")",
	)
	rows.MayBeMore = search.hasStopped
	return rows, err
}

// rowSearch finds the rows for which a probe fails. It keeps the changes of other rows, so that it also finds rows that conflict with those.
type rowSearch struct {
	tx         pgx.Tx
	probe      rowProbe
	table      keyedTable
	deadline   time.Time
	offenders  []string // their numbers
	hasStopped bool     // some rows were not tried
}

func (r *rowSearch) findOffenders(ctx context.Context, first, last int64) error {
	if len(r.offenders) >= maxProbedOffenders || time.Now().After(r.deadline) {
		r.hasStopped = true
		return nil
	}
	err := r.tryRows(ctx, first, last)
	switch {
	case !canBeCausedByRows(connect.SQLState(err)):
		return err
	case first == last:
		r.offenders = append(r.offenders, fmt.Sprint(first))
		return nil
	}
	middle := (first + last) / 2
	if err := r.findOffenders(ctx, first, middle); err != nil {
		return err
	}
	return r.findOffenders(ctx, middle+1, last)
}

// tryRows selects the rows by a range of keys, which PostgreSQL checks before it evaluates the conditions of the statement.
func (r *rowSearch) tryRows(ctx context.Context, first, last int64) error {
	alias := sqltree.QuoteIdentifier(cmp.Or(r.probe.table.GetAlias().GetAliasname(), r.probe.table.GetRelname()))
	ownKeys := alias + "." + strings.Join(r.table.keyColumns, ", "+alias+".")
	keyOfNumber := "SELECT " + strings.Join(r.table.keyColumns, ", ") + " FROM pg_temp.dbbot_keys WHERE dbbot_number = "
	sql := r.probe.buildSQL(fmt.Sprintf("(%s) >= (%s%d) AND (%[1]s) <= (%[2]s%[4]d)", ownKeys, keyOfNumber, first, last))
	conn := r.tx.Conn().PgConn()
	err := conn.Exec(ctx, "SAVEPOINT dbbot; "+sql+"; RELEASE dbbot").Close()
	if err != nil {
		_ = conn.Exec(ctx, "ROLLBACK TO dbbot; RELEASE dbbot").Close() // if this fails, so does the next statement
	}
	return err
}
