package saved

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/rows/relation"
)

const (
	maxNamedKeys = 10
	maxShownRows = 100
)

// Counter counts rows in a transaction. A query that fails makes its count unknown, and the others go on.
type Counter struct {
	Tx          *pgx.Conn
	SettingsSQL []string // SET LOCAL statements for each query; the transaction keeps its own settings

	Cause error // of the last unknown count
	Err   error // has ended the transaction
}

// CountTimeoutSQL limits a count, because people wait for an undo during an outage.
const CountTimeoutSQL = "SET LOCAL statement_timeout = '5s'"

// TryQuery reports whether a query has succeeded. It may reach the time limit, or miss a table that was renamed later.
func (c *Counter) TryQuery(ctx context.Context, sql string, values ...any) bool {
	return c.try(ctx, nil, sql, func(query *pgx.QueuedQuery) { query.QueryRow(connect.ScanInto(values...)) })
}

// try runs a query with further settings in one round trip, and lets read take its rows.
func (c *Counter) try(ctx context.Context, settings []string, sql string, read func(*pgx.QueuedQuery)) bool {
	if c.Err != nil {
		return false
	}
	leave := []string{"ROLLBACK TO dbbot_count", "RELEASE dbbot_count"}

	var batch pgx.Batch
	for _, statement := range slices.Concat([]string{"SAVEPOINT dbbot_count"}, c.SettingsSQL, settings) {
		batch.Queue(statement)
	}
	read(batch.Queue(connect.MarkOwnQuery(sql)))
	for _, statement := range leave {
		batch.Queue(statement)
	}

	err := c.Tx.SendBatch(ctx, &batch).Close()
	if err != nil {
		c.Cause = err
		c.Err = connect.ExecScript(ctx, c.Tx, leave...)
	}
	return err == nil
}

// NameLiveRows returns found with the number and the first keys of the rows t of a table that meet a condition.
func (c *Counter) NameLiveRows(ctx context.Context, found Count, table TableName, conditionSQL string) Count {
	const countSQL = "SELECT count(*), (array_agg(t.ctid))[:%d]::text FROM %s t WHERE %s"
	var addresses *string
	found.IsUnknown = !c.TryQuery(ctx, fmt.Sprintf(countSQL, maxNamedKeys, table, conditionSQL), &found.Rows,
		&addresses)
	if found.Rows == 0 {
		return found
	}

	live, err := relation.NewCatalog(c.Tx, relation.MaxRows).FindTable(ctx, string(table))
	if c.Err = err; err != nil || live == nil || !live.HasPrimaryKey {
		return found
	}

	const keysSQL = "SELECT (array_agg(%s ORDER BY %s))[:%d] FROM %s t WHERE t.ctid = ANY (%s) AND %s"
	t := describeTable(live, live.KeyColumns)
	var keys []map[string]string
	c.TryQuery(ctx, fmt.Sprintf(keysSQL, live.KeySQL(), strings.Join(qualify("t", ops.Map(t.ListKey(), getName)), ", "),
		maxNamedKeys, table, ops.QuoteLiteral(*addresses), conditionSQL), &keys)
	found.Keys = t.formatKeys(keys)
	return found
}

// formatKeys returns nothing unless the keys say nothing about people, because a channel reads them.
func (t Table) formatKeys(keys []map[string]string) (texts []string) {
	columns := t.ListKey()
	for _, key := range keys {
		getValue := func(c Column) string { return key[ops.UnquoteName(c.Name)] }
		telling := ops.Filter(columns, func(c Column) bool { return !relation.IsOpaqueKey(c.Type, getValue(c)) })
		if !t.HasPrimaryKey || len(telling) > 0 {
			return nil
		}

		text := joinMapped(columns, ", ", getValue)
		if len(columns) > 1 {
			text = "(" + text + ")"
		}
		texts = append(texts, text)
	}
	return texts
}
