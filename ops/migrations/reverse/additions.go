package reverse

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgerrcode"
	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/rows/saved"
)

// An undo drops the new tables and columns of a file. A checksum of what the file has written into them shows whether
// somebody has added, changed or removed values there since.

func (a Addition) String() string { return string(a.Table) + " " + a.Column }

func (a Addition) newCount() saved.Count {
	return saved.Count{Table: a.Table, Column: describeName(a.Column)}
}

// countUnsavedRows stands for the late values of a table that is too large to search under a lock.
func (a Addition) countUnsavedRows() saved.Count {
	unsaved := a.newCount()
	unsaved.Reason = saved.WrittenLate
	unsaved.IsUnknown = true
	return unsaved
}

// buildHasValueSQL returns a condition for t. It omits the value that ADD COLUMN has given all rows.
func (a Addition) buildHasValueSQL() string {
	if a.Column == "" {
		return "true"
	}
	if a.LossSQL != "" {
		return a.LossSQL
	}

	const initialSQL = `(SELECT (attmissingval::text::text[])[1] FROM pg_attribute
		WHERE attrelid = %s::regclass AND quote_ident(attname) = %s)`
	const hasValueSQL = `CASE WHEN %[1]s IS NULL THEN num_nonnulls(t.%[2]s) > 0
		ELSE num_nulls(t.%[2]s) > 0 OR concat(t.%[2]s) <> %[1]s END`
	return fmt.Sprintf(hasValueSQL, fmt.Sprintf(initialSQL, a.Table.FormatLiteral(), ops.QuoteLiteral(a.Column)),
		a.Column)
}

// additionSum is the row of buildSumSQL.
type additionSum struct {
	rows, laterRows int64
	checksum        string
}

func (a *additionSum) listTargets() []any { return []any{&a.rows, &a.laterRows, &a.checksum} }

// buildSumSQL counts the values, and those that meet a condition. It then selects their checksum.
func (a Addition) buildSumSQL(conditionSQL string) string {
	valueSQL := "t.*"
	table := a.Table
	if a.Column == "" {
		table = "ONLY " + table
	}
	if len(a.Key) > 0 {
		valueSQL = "t." + strings.Join(a.Key, ", t.") + ", t." + a.Column
	}

	const sumSQL = `SELECT count(*), count(*) FILTER (WHERE %s),
		coalesce(sum(hashtextextended(ROW(%s)::text, 0)), 0)::text FROM %s t WHERE %s`
	return fmt.Sprintf(sumSQL, conditionSQL, valueSQL, table, a.buildHasValueSQL())
}

// sumAdditions follows the commit, because it reads whole tables. If that takes too long, or if somebody has already
// written there, the values stay unknown.
func (r *Reverse) sumAdditions(ctx context.Context, conn *pgx.Conn) {
	if !slices.ContainsFunc(r.Additions, func(a Addition) bool { return !a.IsUnwritten }) {
		return
	}
	defer connect.DiscardTransaction(ctx, conn)

	c := newCounter(conn, []*Reverse{r})
	c.Err = connect.ExecScript(ctx, conn, connect.BeginReadOnlySQL, connect.DiscardPointSQL)

	for i, a := range r.Additions {
		var sum additionSum
		sql := a.buildSumSQL(c.buildIsLaterSQL("t"))
		if !a.IsUnwritten && c.TryQuery(ctx, sql, sum.listTargets()...) && sum.laterRows == 0 {
			r.Additions[i].Rows = sum.rows
			r.Additions[i].Checksum = sum.checksum
		}
	}
}

func (c *counter) countAddition(ctx context.Context, since *LaterWrites, r *Reverse, a Addition) {
	var sum additionSum
	destroyed := a.newCount()
	isSlow := c.timeSearch(since, destroyed.Table, func() bool {
		destroyed.IsUnknown = !c.TryQuery(ctx, a.buildSumSQL(c.buildIsLaterSQL("t")), sum.listTargets()...)
		return !destroyed.IsUnknown
	})
	if isSlow {
		since.slowAdditions = append(since.slowAdditions, a)
	}
	if !destroyed.IsUnknown && sum.checksum == a.Checksum {
		return
	}

	if a.LossSQL != "" {
		destroyed.Reason = saved.Narrowed
		destroyed.IsUnknown = destroyed.IsUnknown && !pgerrcode.IsDataException(connect.SQLState(c.Cause))
	}
	destroyed.Rows = sum.laterRows
	destroyed.IsUpperLimit = a.Column != "" && !a.IsUnwritten && r.MayWrite
	since.Destroyed = saved.AppendCount(since.Destroyed, destroyed)

	if !destroyed.IsUnknown {
		removed := a.newCount()
		removed.Reason = saved.RemovedSince
		removed.Rows = a.Rows - sum.rows
		removed.IsUnknown = r.MayWrite && !a.IsUnwritten && a.Checksum == "" && destroyed.Rows == 0
		since.Removed = saved.AppendCount(since.Removed, removed)
	}
}

// markUnwrittenAdditions spares the checksum of a new column that only has its initial value.
func (r *Reverse) markUnwrittenAdditions(file File) {
	written := ops.Map(r.FilledTables, file.findNameAfter)
	for _, t := range ops.Filter(r.Tables, func(t SavedTable) bool { return t.IsWritten }) {
		written = append(written, t.NameAfter)
	}

	for i, a := range r.Additions {
		table := file.After.findTable(a.Table)
		isPartitioned := table == nil || !table.Facts.HasRows
		isUnwritten := a.Column != "" && !isPartitioned && !slices.Contains(written, a.Table)
		r.Additions[i].IsUnwritten = isUnwritten || a.LossSQL != ""
	}
}
