package reverse

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/connect"
)

// An undo drops the new tables and columns of a file. A checksum of what the file has written into them shows whether
// somebody has added, changed or removed values there since.

// ownValuesSQL takes a table and a column, as literals and as names. It omits the value that ADD COLUMN has given all
// rows.
const ownValuesSQL = `(SELECT (attmissingval::text::text[])[1] AS initial FROM pg_attribute
		WHERE attrelid = %s::regclass AND quote_ident(attname) = %s) added, %s t
	WHERE CASE WHEN initial IS NULL THEN num_nonnulls(t.%[4]s) > 0
		ELSE num_nulls(t.%[4]s) > 0 OR concat(t.%[4]s) <> initial END`

// buildSumSQL counts the values, and those that meet a condition. It then selects their checksum.
func (a Addition) buildSumSQL(conditionSQL string) string {
	valueSQL := "t.*"
	fromSQL := "ONLY " + a.Table + " t"
	if a.Column != "" {
		fromSQL = fmt.Sprintf(ownValuesSQL, ops.QuoteLiteral(a.Table), ops.QuoteLiteral(a.Column), a.Table, a.Column)
	}
	if len(a.Key) > 0 {
		valueSQL = "t." + strings.Join(a.Key, ", t.") + ", t." + a.Column
	}

	const sumSQL = `SELECT count(*), count(*) FILTER (WHERE %s),
		coalesce(sum(hashtextextended(ROW(%s)::text, 0)), 0)::text FROM %s`
	return fmt.Sprintf(sumSQL, conditionSQL, valueSQL, fromSQL)
}

// sumAdditions follows the commit, because it reads whole tables. If that takes too long, or if somebody has already
// written there, the values stay unknown.
func (r *Reverse) sumAdditions(ctx context.Context, conn *pgx.Conn) {
	if !slices.ContainsFunc(r.Additions, func(a Addition) bool { return !a.IsUnwritten }) {
		return
	}
	defer connect.DiscardTransaction(ctx, conn)

	c := &counter{tx: conn, reverses: []*Reverse{r}}
	c.err = connect.ExecScript(ctx, conn, connect.BeginReadOnlySQL, connect.DiscardPointSQL,
		connect.TransactionSettingsSQL(textSettings), countTimeoutSQL)

	for i, a := range r.Additions {
		var laterRows int64
		sql := a.buildSumSQL(c.buildIsLaterSQL("t"))
		if !a.IsUnwritten && c.tryQuery(ctx, sql, &a.Rows, &laterRows, &a.Checksum) && laterRows == 0 {
			r.Additions[i] = a
		}
	}
}

func (c *counter) countAdditions(ctx context.Context, r *Reverse) {
	for _, a := range r.Additions {
		destroyed := Count{Table: describeName(a.Table), Column: describeName(a.Column)}
		removed := destroyed

		var rows int64
		var checksum string
		destroyed.IsUnknown = !c.tryQuery(ctx, a.buildSumSQL(c.buildIsLaterSQL("t")), &rows, &destroyed.Rows, &checksum)
		if !destroyed.IsUnknown && checksum == a.Checksum {
			continue
		}
		destroyed.IsUpperLimit = a.Column != "" && !a.IsUnwritten && r.MayWrite
		appendCount(&c.since.Destroyed, destroyed)

		if !destroyed.IsUnknown {
			removed.Rows = a.Rows - rows
			removed.IsUnknown = r.MayWrite && !a.IsUnwritten && a.Checksum == "" && destroyed.Rows == 0
			appendCount(&c.since.Removed, removed)
		}
	}
}

// markUnwrittenAdditions spares the checksum of a new column that only has its initial value.
func (r *Reverse) markUnwrittenAdditions(file File) {
	written := ops.Map(r.FilledTables, file.findNameAfter)
	for _, t := range ops.Filter(r.Tables, func(t SavedTable) bool { return t.IsWritten }) {
		written = append(written, t.NameAfter)
	}

	for i, a := range r.Additions {
		table := file.After["TABLE "+a.Table]
		isPartitioned := table == nil || !table.Facts.HasRows
		r.Additions[i].IsUnwritten = a.Column != "" && !isPartitioned && !slices.Contains(written, a.Table)
	}
}
