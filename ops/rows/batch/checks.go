package batch

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
	"github.com/dbbot/dbbot/ops/rows/fix"
	"github.com/dbbot/dbbot/ops/rows/relation"
)

// readTablesSQL selects the tables that this transaction has locked for reading. After EXPLAIN, these are the tables
// that a statement reads, also through views. Its own table has a stronger lock, unless it reads that a second time.
const readTablesSQL = `SELECT relation FROM pg_catalog.pg_locks
	WHERE pid = pg_catalog.pg_backend_pid() AND locktype = 'relation' AND mode = 'AccessShareLock'`

// checkIndependentRows refuses a statement if one batch could change which rows a later one matches, or what they get.
// It adds the tables that change too, and the triggers, to the preview.
func checkIndependentRows(
	ctx context.Context, s fix.Statement, c *relation.Catalog, p *Preview,
) (b batchedStatement, _ error) {
	if err := s.Split().CheckCondition(ctx, c.Conn); err != nil {
		return b, err
	}
	// The first plan of a session also locks the parents of partitions, while it fills PostgreSQL's cache.
	explainSQL := "EXPLAIN " + s.SQL + "\n"
	err := connect.ExecScript(ctx, c.Conn, "SAVEPOINT first_plan", explainSQL, "ROLLBACK TO first_plan", explainSQL)
	if err != nil {
		return b, err
	}
	locks, _ := c.Conn.Query(ctx, readTablesSQL) // CollectRows has its error
	readByStatement, err := pgx.CollectRows(locks, pgx.RowTo[uint32])
	if err != nil {
		return b, err
	}

	if b, err = prepareBatches(ctx, s, c); err != nil {
		return b, err
	}
	events, _, err := s.ListEvents(ctx, c)
	if err != nil {
		return b, err
	}
	search, err := relation.SearchTriggers(ctx, c, events, s.SQL)
	if err != nil {
		return b, err
	}
	readByCode, err := b.listTablesReadByCode(ctx, c, events[0])
	if err != nil {
		return b, err
	}

	p.Triggers = ops.SortedUnique(search.Names)
	p.TriggerEffect = search.UnsavedEffect()
	p.addRelatedTables(events)
	if reason := b.findWayBack(events, search); reason != "" {
		return b, dependentBatchesError(reason, "")
	}

	read := slices.Concat(readByStatement, readByCode)
	written := ops.Map(events, func(e relation.TableEvent) *relation.Table { return e.Table })
	for _, t := range slices.AppendSeq(written, maps.Keys(search.Written)) {
		if ops.ContainsAny(read, t.Parts) {
			reason := "It reads other rows of " + ops.PrintableName(t.BareName) + ", which it also changes."
			return b, dependentBatchesError(reason, "Store what it needs in a table of its own, and join that table.")
		}
	}
	if err := b.checkKeyStaysInBatches(ctx, c.Conn, events[0]); err != nil {
		return b, err
	}
	return b, b.addUsedColumns(ctx, c.Conn, events, readByStatement, p)
}

func dependentBatchesError(reason, hint string) error {
	const message = "This changes too many rows for one transaction, and its result would depend on the batches. "
	return &ops.Error{
		Message: message + reason,
		Hint:    strings.TrimSpace(hint + " Up to 100,000 rows, or in a migration, it runs as one statement."),
	}
}

// findWayBack says how a trigger, a rule or a foreign key leads back to the statement's table. It may return "".
func (b batchedStatement) findWayBack(events []relation.TableEvent, search *relation.TriggerSearch) string {
	name := ops.PrintableName(b.Table.BareName)
	isRunningRule := func(t relation.Trigger) bool { return t.Function == 0 && t.RunsFor(events[0]) }
	if slices.ContainsFunc(b.Table.Triggers, isRunningRule) {
		return "A rule of " + name + " rewrites it."
	}
	for written := range search.Written {
		if written.RootOID == b.Table.RootOID {
			return "A trigger or function writes to " + name + " too."
		}
	}

	for _, event := range events {
		isOwn := func(f relation.ForeignKey) bool { return f.Child == b.Table.OID }
		for _, f := range ops.Filter(event.Table.ReferredBy, isOwn) {
			changesCondition := !f.OnDelete.Cascades() && ops.ContainsAny(sqltree.ReferencedColumns(b.Where), f.Columns)
			switch {
			case event.Kinds == relation.Deletes && (f.OnDelete.Refuses() || changesCondition),
				event.Kinds == relation.Updates && ops.ContainsAny(event.Columns, f.ParentColumns):
				column := ops.PrintableName(f.Columns[0])
				return "Rows of " + name + " refer to the changed rows, through " + column + "."
			}
		}
	}
	return ""
}

// viewTablesSQL selects the relations $1, and those that views among them read.
const viewTablesSQL = `WITH RECURSIVE found (oid) AS (
		SELECT pg_catalog.unnest($1::bigint[]::oid[])
		UNION
		SELECT refobjid FROM found JOIN pg_catalog.pg_class c USING (oid)
		JOIN pg_catalog.pg_rewrite r ON ev_class = c.oid AND relkind = 'v'
		JOIN pg_catalog.pg_depend ON classid = 'pg_catalog.pg_rewrite'::regclass AND objid = r.oid)
	SELECT ARRAY(TABLE found)`

// listTablesReadByCode follows the code that gives the rows their values: called functions, and BEFORE triggers.
func (b batchedStatement) listTablesReadByCode(
	ctx context.Context, c *relation.Catalog, own relation.TableEvent,
) (oids []uint32, _ error) {
	search := relation.NewTriggerSearch(c)
	search.FollowsReads = true
	before := ops.Filter(b.Table.Triggers, func(t relation.Trigger) bool { return t.RunsBefore && t.RunsFor(own) })
	functions := ops.Map(before, func(t relation.Trigger) int64 { return t.Function })
	if err := search.VisitFunctions(ctx, functions); err != nil {
		return nil, err
	}
	if err := search.VisitStatement(ctx, b.SQL); err != nil || len(search.Read) == 0 {
		return nil, err
	}
	err := c.Conn.QueryRow(ctx, viewTablesSQL, search.Read).Scan(&oids)
	return oids, err
}

func (p *Preview) addRelatedTables(events []relation.TableEvent) {
	for i, event := range events {
		if event.Kinds == relation.Deletes {
			p.DeletedTables = ops.AppendNew(p.DeletedTables, event.Table.Name)
		} else if i > 0 {
			p.ClearedTables = ops.AppendNew(p.ClearedTables, event.Table.Name)
		}
	}
}
