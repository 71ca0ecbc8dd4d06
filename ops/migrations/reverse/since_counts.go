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
}

func newCounter(tx *pgx.Conn, reverses []*Reverse) *counter {
	settings := []string{connect.TransactionSettingsSQL(textSettings), saved.CountTimeoutSQL}
	return &counter{Counter: saved.Counter{Tx: tx, SettingsSQL: settings}, reverses: reverses}
}

// buildIsLaterSQL returns a condition: none of the files has written the row.
func (c *counter) buildIsLaterSQL(alias string) string {
	return listTransactions(c.reverses).BuildIsOtherSQL(alias)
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

		rows := c.describeRows(i)
		since.Rows = rows.Forecast(ctx, &c.Counter)
		since.Rows.Named = append(since.Rows.Named, rows.ForecastLaterRows(ctx, &c.Counter)...)
		c.countRemovedRows(since)
		c.countRules(ctx, since, r)
		c.countNewRows(ctx, since, r, rows)
	}
	return all, c.Err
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
