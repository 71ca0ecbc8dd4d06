package fix

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"
	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
	"github.com/dbbot/dbbot/ops/rows/relation"
	"github.com/dbbot/dbbot/ops/rows/saved"
)

// insertion is an INSERT whose rows dbbot can restore.
type insertion struct {
	*pg.InsertStmt
	table          *relation.Table
	isUpsert       bool
	updatedColumns []string // in which an upsert may give existing rows other values
}

// readInsertion returns an *ops.Error if dbbot could not restore the rows.
func (s Statement) readInsertion(ctx context.Context, c *relation.Catalog) (insert insertion, err error) {
	tree, err := pg.Parse(s.SQL) // Node may have only the first of many rows
	if err != nil {
		return insert, err
	}
	insert.InsertStmt = tree.GetStmts()[0].GetStmt().GetInsertStmt()
	insert.isUpsert = insert.GetOnConflictClause().GetAction() == pg.OnConflictAction_ONCONFLICT_UPDATE
	insert.updatedColumns = findUpdatedColumns(insert.GetOnConflictClause())

	if err := CheckNoSideEffects(ctx, c.Conn, s.SQL, WithClauseNode(insert.GetWithClause())); err != nil {
		return insert, err
	}
	insert.table, err = c.FindExistingTable(ctx, sqltree.RangeVarSQL(insert.GetRelation()))
	if err != nil {
		return insert, err
	}

	for _, f := range insert.table.ReferredBy {
		updated := ops.Subtract(insert.updatedColumns, insert.table.KeyColumns)
		if !f.OnUpdate.Refuses() && ops.ContainsAny(updated, f.ParentColumns) {
			return insert, &ops.Error{
				Message: "ON CONFLICT DO UPDATE changes a column to which other rows refer, and dbbot could not restore those.",
				Hint:    "Request an INSERT with ON CONFLICT DO NOTHING, and an UPDATE.",
			}
		}
	}
	return insert, insert.table.CheckKeyStays(insert.updatedColumns)
}

// findUpdatedColumns leaves out "ON CONFLICT (id) DO UPDATE SET id = excluded.id", which libraries write and which changes nothing.
func findUpdatedColumns(conflict *pg.OnConflictClause) (columns []string) {
	conflicting := ops.Map(conflict.GetInfer().GetIndexElems(), func(n *pg.Node) string { return n.GetIndexElem().GetName() })
	for _, set := range conflict.GetTargetList() {
		name := set.GetResTarget().GetName()
		source := sqltree.StringValues(set.GetResTarget().GetVal().GetColumnRef().GetFields())
		keepsValue := slices.Contains(conflicting, name) && slices.Equal(source, []string{"excluded", name})
		if !keepsValue {
			columns = append(columns, name)
		}
	}
	return columns
}

// previewInsert counts the new rows without inserting them.
func (s Statement) previewInsert(ctx context.Context, c *relation.Catalog) (effect StatementEffect, err error) {
	insert, err := s.readInsertion(ctx, c)
	if err != nil {
		return effect, err
	}
	effect = StatementEffect{
		Table: insert.table.Name, IsUpsert: insert.isUpsert, HasReturning: len(insert.GetReturningList()) > 0,
		SkipsConflicts: insert.GetOnConflictClause().GetAction() == pg.OnConflictAction_ONCONFLICT_NOTHING,
	}

	event := relation.TableEvent{Table: insert.table, Kinds: relation.Inserts}
	if insert.isUpsert {
		event.Kinds |= relation.Updates
	}
	effect.Triggers, effect.TriggerEffect, err = relation.PreviewTriggers(ctx, c, s.SQL,
		[]relation.TableEvent{event}, insert.table)
	if err != nil {
		return effect, err
	}

	effect.Rows, err = countNewRows(ctx, c.Conn, insert.InsertStmt)
	return effect, err
}

func countNewRows(ctx context.Context, tx *pgx.Conn, insert *pg.InsertStmt) (rows int64, err error) {
	query := insert.GetSelectStmt().GetSelectStmt()
	switch {
	case query == nil: // DEFAULT VALUES
		return 1, nil
	case len(query.GetValuesLists()) > 0:
		return int64(len(query.GetValuesLists())), nil
	}
	hasOwnRowCount := len(query.GetDistinctClause())+len(query.GetGroupClause()) > 0 || query.GetOp() != pg.SetOperation_SETOP_NONE
	selectsColumns := len(query.GetFromClause()) > 0
	if selectsColumns && !hasOwnRowCount { // the functions that compute the new values do not matter
		query.TargetList = nil
	}
	if query.GetWithClause() == nil {
		query.WithClause = insert.GetWithClause()
	}
	source := insert.GetSelectStmt()
	sql := strings.TrimSuffix(sqltree.Deparse(source), ";")
	if err := CheckNoSideEffects(ctx, tx, sql, source); err != nil {
		return 0, err
	}
	err = tx.QueryRow(ctx, fmt.Sprintf("SELECT pg_catalog.count(*) FROM (SELECT FROM (%s) source LIMIT %d) found",
		sql, relation.MaxRows+1)).Scan(&rows)
	return rows, err
}

// runInsert runs the INSERT and saves its rows in the same statement. The rest of that statement still sees the table as it was
// before, and so finds the old values of the rows that an upsert changes.
func runInsert(
	ctx context.Context, u saved.UndoTable, watch *saved.TriggerWatch,
	s Statement, maxRows int64, result *saved.ChangeResult,
) error {
	tx := watch.Catalog.Conn
	insert, err := s.readInsertion(ctx, watch.Catalog)
	if err != nil {
		return err
	}
	t := insert.table
	result.Writes = append(result.Writes, saved.Write{Table: t.Name, Columns: insert.updatedColumns})

	oldRowSQL := "NULL"
	if insert.isUpsert {
		// An upsert also changes rows that others commit while it runs, and whose old values the statement cannot see.
		if err := connect.ExecScript(ctx, tx, saved.BlockWritersSQL(t)); err != nil {
			return err
		}
		oldRowSQL = t.CurrentRowSQL(t.WritableColumns())
	}

	returning := "RETURNING"
	if len(insert.GetReturningList()) > 0 {
		returning = ","
	}

	// The line break ends a comment at the end of the statement.
	const insertSQL = "WITH dbbot_written AS (%s\n%s %s AS dbbot_key) " +
		"INSERT INTO %s (relation, key, was) SELECT %s, k.key, %s FROM (SELECT dbbot_key AS key FROM dbbot_written) k " +
		"ON CONFLICT (relation, key) DO UPDATE SET relation = excluded.relation" // counts the rows that an earlier statement has saved
	keySQL := t.ObjectSQL(RelationAlias(insert.GetRelation()), t.KeyColumns)
	tag, err := tx.Exec(ctx, fmt.Sprintf(insertSQL, s.SQL, returning, keySQL, u, ops.QuoteLiteral(t.Name), oldRowSQL))
	if err != nil {
		return err
	}

	result.Rows += tag.RowsAffected()
	result.Tables = append(result.Tables, relation.ChangedTable{Table: t.Name, Rows: tag.RowsAffected()})
	watch.ExpectWrites(t, tag.RowsAffected())
	return saved.CheckApprovedRows(result.Rows, maxRows)
}
