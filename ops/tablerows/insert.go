package tablerows

import (
	"context"
	"fmt"
	"strings"

	"github.com/jackc/pgx/v5"
	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/sqltree"
)

// parseInsert returns an INSERT whose new rows dbbot can remove again.
func (s Statement) parseInsert() (*pg.InsertStmt, error) {
	tree, err := pg.Parse(s.SQL) // Node may have only the first of many rows
	if err != nil {
		return nil, err
	}
	insert := tree.GetStmts()[0].GetStmt().GetInsertStmt()
	switch {
	case insert.GetOnConflictClause().GetAction() == pg.OnConflictAction_ONCONFLICT_UPDATE:
		return nil, &ops.Error{
			Message: "ON CONFLICT DO UPDATE also changes existing rows, which dbbot could not restore.",
			Hint:    "Request an INSERT with ON CONFLICT DO NOTHING, and an UPDATE.",
		}
	case len(insert.GetReturningList()) > 0:
		return nil, &ops.Error{Message: "dbbot shows no rows: Slack would keep them.", Hint: "Remove RETURNING."}
	}
	return insert, nil
}

// previewInsert counts the new rows without inserting them.
func (s Statement) previewInsert(ctx context.Context, tx *pgx.Conn) (c StatementEffect, err error) {
	insert, err := s.parseInsert()
	if err != nil {
		return c, err
	}
	t, err := findStatementTable(ctx, tx, insert.GetRelation())
	if err == nil {
		_, err = tx.Exec(ctx, "EXPLAIN "+s.SQL) // finds errors that PostgreSQL reports before it runs a statement
	}
	if err != nil {
		return c, err
	}
	c.Table, c.Triggers = t.Name, t.Triggers
	c.Rows, err = countNewRows(ctx, tx, insert)
	if err == nil && c.Rows > MaxRows {
		err = tooManyRowsError(c.Rows)
	}
	return c, err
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
	if err := checkNoSideEffects(ctx, tx, statementParts{from: []*pg.Node{source}}); err != nil {
		return 0, err
	}
	sql := strings.TrimSuffix(sqltree.Deparse(source), ";")
	err = tx.QueryRow(ctx, fmt.Sprintf("SELECT pg_catalog.count(*) FROM (SELECT FROM (%s) source LIMIT %d) found", sql, MaxRows+1)).Scan(&rows)
	return rows, err
}

// runInsert runs the INSERT and saves the new rows, so that UndoChanges can remove them. If there are more than maxRows, it changes nothing.
func (u UndoTable) runInsert(s Statement, maxRows int64, result *ChangeResult) TxFunc {
	insertRows := func(ctx context.Context, tx *pgx.Conn) (rows int64, err error) {
		insert, err := s.parseInsert()
		if err != nil {
			return 0, err
		}
		t, err := findStatementTable(ctx, tx, insert.GetRelation())
		if err != nil {
			return 0, err
		}
		// The line break ends a comment at the end of the statement.
		const insertSQL = "WITH added AS (%s\nRETURNING *) INSERT INTO %s (relation, key, became) SELECT %s, %s, %s FROM added t"
		sql := fmt.Sprintf(insertSQL, strings.TrimSpace(s.SQL), u, ops.QuoteLiteral(t.Name), t.keyJSONSQL(), t.rowJSONSQL())
		tag, err := tx.Exec(ctx, sql, pgx.QueryExecModeSimpleProtocol)
		return tag.RowsAffected(), err
	}
	saveResults := func(ctx context.Context, tx *pgx.Conn) (int64, error) {
		_, err := u.saveResultingRows(ctx, tx)
		return 0, err
	}
	return u.saveRowsThenChange(maxRows, result, insertRows, saveResults)
}
