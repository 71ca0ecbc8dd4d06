package batch

import (
	"errors"
	"fmt"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"
	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
	"github.com/dbbot/dbbot/ops/rows/fix"
	"github.com/dbbot/dbbot/ops/rows/relation"
	"github.com/dbbot/dbbot/ops/rows/saved"
)

// splitText returns the statement's text before its WHERE, and its condition. It omits RETURNING. Batches run this text
// and not a printed syntax tree, because people have approved it.
func (b batchedStatement) splitText() (head, condition string) {
	tokens, _ := pg.Scan(b.SQL) // the statement has been parsed
	end := len(b.SQL)
	depth := 0
	var where *pg.ScanToken
	for _, token := range tokens.GetTokens() {
		switch kind := token.GetToken(); {
		case kind == pg.Token_ASCII_40:
			depth++
		case kind == pg.Token_ASCII_41:
			depth--
		case depth == 0 && kind == pg.Token_WHERE && where == nil:
			where = token
		case depth == 0 && kind == pg.Token_RETURNING:
			end = min(end, int(token.GetStart()))
		}
	}

	if b.Where == nil {
		return b.SQL[:end] + "\n", "true"
	}
	return b.SQL[:where.GetStart()], "(" + b.SQL[where.GetEnd():end] + "\n)"
}

// aliasSQL is the name by which the statement refers to its table.
func (b batchedStatement) aliasSQL() string { return connect.QuoteIdent(fix.RelationAlias(b.Relation)) }

// compareKeySQL returns a condition that compares columns of the key with their values in a stored key.
func (b batchedStatement) compareKeySQL(columns []string, operator string, key relation.RowValues) string {
	if key == nil || len(columns) == 0 {
		return "true"
	}
	return b.compareWithKey(columns, key).BuildSQL(operator)
}

func (b batchedStatement) compareWithKey(columns []string, key relation.RowValues) relation.RowComparison {
	return relation.RowComparison{
		Table:     b.Table,
		Columns:   columns,
		ColumnSQL: func(name string) string { return b.aliasSQL() + "." + connect.QuoteIdent(name) },
		ValueSQL: func(name string) string {
			return ops.QuoteLiteral(*key[name]) + "::" + b.Table.FindColumn(name).Type
		},
	}
}

// rangeSQL returns the condition of the keys above after, up to last. PostgreSQL estimates and ends a comparison of
// several columns only by the first one, so the condition names the first column that differs on its own.
func (b batchedStatement) rangeSQL(after, last relation.RowValues) string {
	key := b.Table.KeyColumns
	equal := 0
	for equal < len(key)-1 && len(last.DifferingColumns(after, key[equal:equal+1])) == 0 {
		equal++
	}

	conditions := []string{b.compareKeySQL(key[equal:], ">", after), b.compareKeySQL(key[equal:], "<=", last)}
	for i := range equal {
		conditions = append(conditions, b.compareKeySQL(key[i:i+1], "=", last))
	}
	if first := key[equal : equal+1]; equal < len(key)-1 {
		conditions = append(conditions, b.compareKeySQL(first, ">=", after), b.compareKeySQL(first, "<=", last))
	}
	return strings.Join(conditions, " AND ")
}

// rangeEndSQL returns a query for the key that ends the next range of this size. It has no row for the last range.
func (b batchedStatement) rangeEndSQL(after, end relation.RowValues, size int64) string {
	key := b.Table.KeyColumns
	keySQL := relation.JoinWithCommas(key, connect.QuoteIdent)
	conditions := []string{"true"}
	if after != nil {
		conditions = b.compareWithKey(key, after).ListBranches(">")
	}
	searches := ops.Map(conditions, func(condition string) string {
		const searchSQL = "(SELECT %[1]s FROM %[2]s WHERE %[3]s ORDER BY %[1]s LIMIT %[4]d)"
		return fmt.Sprintf(searchSQL, keySQL, b.sourceSQL(), condition, size)
	})

	const endSQL = `SELECT %[1]s
		FROM (SELECT * FROM (%[3]s) found ORDER BY %[2]s OFFSET %[5]d LIMIT 1) %[4]s
		WHERE %[6]s`
	return connect.MarkOwnQuery(fmt.Sprintf(endSQL, b.Table.ObjectSQL(fix.RelationAlias(b.Relation), key), keySQL,
		strings.Join(searches, " UNION ALL "), b.aliasSQL(), size-1, b.compareKeySQL(key, "<", end)))
}

// batchSQL changes a range and stores the position. It does neither, and has no row, if the position or the table is
// not as expected. It takes the digest, the request, the number of batches, the definition and the last key.
// If a row gets a key that a later batch would meet, it fails, because the column batches may not be NULL.
const batchSQL = `WITH /* dbbot */ dbbot_position AS (
	SELECT FROM %[1]s p, %[2]s
	WHERE digest = $1 AND request = $2 AND batches = $3 AND table_marks <@ live.marks AND live.definition = $4
	FOR UPDATE OF p),
dbbot_changed AS (
%[3]s WHERE %[4]s AND %[5]s AND EXISTS (TABLE dbbot_position) RETURNING %[6]s AS is_ahead)
UPDATE %[1]s p
SET batches = CASE WHEN NOT EXISTS (SELECT FROM dbbot_changed WHERE is_ahead) THEN batches + 1 END,
	changed_rows = changed_rows + (SELECT pg_catalog.count(*) FROM dbbot_changed), last_key = $5
WHERE digest = $1 AND EXISTS (TABLE dbbot_position)
RETURNING pg_catalog.to_jsonb(p)`

func (b batchedStatement) buildBatchSQL(after, last relation.RowValues) string {
	head, condition := b.splitText()
	isAheadSQL := b.compareKeySQL(b.Table.KeyColumns, ">", last)
	return fmt.Sprintf(batchSQL, b.Positions, b.tableStateSQL(), head, condition, b.rangeSQL(after, last), isAheadSQL)
}

// isKeyMoved reports whether batchSQL has failed because of a row's new key.
func isKeyMoved(err error) bool {
	refusal, isRefusal := errors.AsType[*pgconn.PgError](err)
	return isRefusal && refusal.SchemaName == saved.Schema && refusal.ColumnName == "batches"
}

// countMatchesSQL returns a query for the number of rows that the statement would change. sourceSQL is a FROM item with
// rows of the table, under the statement's name for it. endSQL follows the condition.
func (b batchedStatement) countMatchesSQL(sourceSQL, endSQL string) string {
	_, condition := b.splitText()
	if len(b.From) > 0 {
		condition = "EXISTS (" + sqltree.SelectSQL(sqltree.NullNode(), b.From, nil) + " WHERE " + condition + ")"
	}

	withAndSelect := strings.TrimSuffix(sqltree.Deparse(fix.WithClauseNode(b.With)), ";")
	const countSQL = "%s pg_catalog.count(*) FROM (SELECT FROM %s WHERE %s %s) matching"
	return connect.MarkOwnQuery(fmt.Sprintf(countSQL, withAndSelect, sourceSQL, condition, endSQL))
}

// sourceSQL returns the table as a FROM item.
func (b batchedStatement) sourceSQL() string { return b.Table.Name + " " + b.aliasSQL() }
