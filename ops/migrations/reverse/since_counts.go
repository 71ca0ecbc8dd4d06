package reverse

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/jackc/pgerrcode"
	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/rows/saved"
)

// counter counts rows for the undo of some files.
type counter struct {
	saved.Counter
	reverses []*Reverse // newest first

	ownTransactions []string // of the batches that have only filled temporary columns
}

func newCounter(tx *pgx.Conn, reverses []*Reverse) *counter {
	settings := []string{connect.TransactionSettingsSQL(textSettings), saved.CountTimeoutSQL}
	return &counter{Counter: saved.Counter{Tx: tx, SettingsSQL: settings}, reverses: reverses}
}

// addSettings lets statements precede each query, until the caller calls remove.
func (c *counter) addSettings(statements ...string) (remove func()) {
	earlier := c.SettingsSQL
	c.SettingsSQL = slices.Concat(earlier, statements)
	return func() { c.SettingsSQL = earlier }
}

// buildIsLaterSQL returns a condition: none of the files has written the row.
func (c *counter) buildIsLaterSQL(alias string) string {
	return append(listTransactions(c.reverses), c.ownTransactions...).BuildIsOtherSQL(alias)
}

// countLaterWrites returns those of each reverse.
func countLaterWrites(ctx context.Context, tx *pgx.Conn, reverses []*Reverse) ([]LaterWrites, error) {
	c := newCounter(tx, reverses)
	all := make([]LaterWrites, len(reverses))
	for i, r := range reverses {
		since := &all[i]
		since.SearchTimes = map[saved.TableName]time.Duration{}
		for _, a := range r.Additions {
			c.countAddition(ctx, since, r, a)
		}

		c.countSavedRows(ctx, since, r, c.describeRows(i))
		c.countRemovedRows(since)
		c.countRules(ctx, since, r)
	}
	return all, c.Err
}

// largeCountTimeoutSQL is for the counts that read all saved rows of large tables. None of them runs under a lock.
const largeCountTimeoutSQL = "SET LOCAL statement_timeout = '30s'"

func (c *counter) countSavedRows(ctx context.Context, since *LaterWrites, r *Reverse, rows saved.Rows) {
	laterRows := rows.ForecastLaterRows(ctx, &c.Counter)
	if r.HasLargeTables() {
		defer c.addSettings(largeCountTimeoutSQL, "SET LOCAL work_mem = '64MB'")()
	}

	since.Rows = rows.Forecast(ctx, &c.Counter)
	since.Rows.Named = append(since.Rows.Named, laterRows...)
	for _, column := range r.Retyped {
		since.Rows.Named = saved.AppendCount(since.Rows.Named, c.countUnfitRows(ctx, r, rows, column))
	}
	c.countNewRows(ctx, since, r, rows)
}

// describeRows returns the saved rows of a reverse, among those of the others.
func (c *counter) describeRows(reverse int) saved.Rows {
	rows := c.reverses[reverse].describeRows(Choices{Older: c.reverses[reverse+1:]})
	rows.Transactions = listTransactions(c.reverses)
	for i, other := range c.reverses {
		if i != reverse {
			rows.Others = append(rows.Others, other.describeRows(Choices{}))
		}
	}
	return rows
}

// timeSearch notes how long a search takes that the undo repeats under its lock. search reports its success.
func (c *counter) timeSearch(since *LaterWrites, table saved.TableName, search func() bool) (isSlow bool) {
	startedAt := time.Now()
	if !search() { // a newer file may also have renamed the table
		return connect.SQLState(c.Cause) == pgerrcode.QueryCanceled
	}
	since.SearchTimes[table] += time.Since(startedAt)
	return false
}

func (c *counter) countRules(ctx context.Context, since *LaterWrites, r *Reverse) {
	for _, rule := range r.Rules {
		var count ruleCount
		search := func() bool {
			count.Count = c.countRowsUnder(ctx, r, rule)
			return !count.IsUnknown
		}

		if rule.IsLocked {
			count.isSlow = c.timeSearch(since, rule.Table, search)
		} else {
			search()
		}
		since.underRules = append(since.underRules, count)
		since.Rows.Named = saved.AppendCount(since.Rows.Named, count.Count)
	}
}

// countRemovedRows finds the inserted rows that are gone. Their old form may return, unless the files have only added.
func (c *counter) countRemovedRows(since *LaterWrites) {
	returnsValues := func(r *Reverse) bool {
		return slices.ContainsFunc(r.Tables, func(t SavedTable) bool { return t.Deleted+t.Updated > 0 })
	}
	for _, count := range since.Rows.Needless {
		if count.Kind == saved.Inserted && slices.ContainsFunc(c.reverses, returnsValues) {
			since.Removed = append(since.Removed,
				saved.Count{Table: count.Table, Reason: saved.RemovedSince, Rows: count.Rows})
		}
	}
}

func (c *counter) countNewRows(ctx context.Context, since *LaterWrites, r *Reverse, rows saved.Rows) {
	for _, t := range r.Tables {
		if t.IsDropped() || len(t.ListDroppedColumns()) == 0 {
			continue
		}

		isNewSQL := fmt.Sprintf("t.tableoid = %s::regclass AND %s AND NOT %s",
			t.NameAfter.FormatLiteral(), c.buildIsLaterSQL("t"), rows.BuildIsSavedRowSQL(t.Table))
		if t.HasLargeSource() { // this spares the join most rows
			isNewSQL += " AND " + r.Snapshot.Widen().BuildIsLaterSQL("t")
		}
		found := c.NameLiveRows(ctx, saved.Count{Table: t.Name}, t.NameAfter, isNewSQL)
		if found.Rows == 0 && !found.IsUnknown {
			continue
		}

		for _, column := range t.ListDroppedColumns() {
			found.Column = describeName(column.Name)
			since.NewRows = append(since.NewRows, NewRows{
				Count:      found,
				Label:      t.Label(column),
				HasDefault: column.HasDefault,
				IsRequired: column.IsRequired,
				IsUnique:   slices.Contains(r.listRequiredUniqueColumns(t), column),
			})
		}
	}
}
