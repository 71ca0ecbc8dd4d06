package batch

import (
	"context"
	"slices"

	"github.com/jackc/pgx/v5"
	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
	"github.com/dbbot/dbbot/ops/rows/fix"
	"github.com/dbbot/dbbot/ops/rows/relation"
)

// This file finds the columns whose changes must wait for a run in batches.

// tableFamiliesSQL selects the names of the tables $1, each with those of its partitions and parents.
const tableFamiliesSQL = `SELECT c.oid::bigint, ARRAY(
		SELECT relname::text FROM pg_catalog.pg_class
		WHERE oid = c.oid OR oid IN (
			SELECT relid FROM pg_catalog.pg_partition_tree(c.oid)
			UNION SELECT relid FROM pg_catalog.pg_partition_ancestors(c.oid)))
	FROM pg_catalog.pg_class c
	WHERE c.oid = ANY ($1::bigint[]::oid[]) AND relkind IN ('r', 'p', 'm')
		AND relnamespace <> 'pg_catalog'::pg_catalog.regnamespace`

// addUsedColumns adds what the statement itself reads or writes, also through views and foreign keys. It does not
// find out to which table a column belongs. read has the OIDs of the other tables in its plan.
func (b batchedStatement) addUsedColumns(
	ctx context.Context, tx *pgx.Conn, events []relation.TableEvent, read []uint32, p *Preview,
) error {
	oids := ops.Map(read, func(oid uint32) int64 { return int64(oid) })
	written := ops.Map(events, func(e relation.TableEvent) int64 { return e.Table.OID })
	rows, _ := tx.Query(ctx, connect.MarkOwnQuery(tableFamiliesSQL), slices.Concat(oids, written))
	families, err := connect.CollectMap[int64, []string](rows)
	if err != nil {
		return err
	}

	named, columns := b.listMentionedNames()
	used := ops.ColumnSet{}
	for _, oid := range oids {
		if ops.ContainsAny(families[oid], named) {
			used.AddColumns(families[oid], columns)
		} else { // a view may use any column
			used.AddTables(families[oid]...)
		}
	}
	for _, event := range events {
		if event.Kinds == relation.Deletes {
			used.AddTables(families[event.Table.OID]...)
		}
		used.AddColumns(families[event.Table.OID], event.Columns)
	}
	used.AddColumns(families[b.Table.OID], slices.Concat(columns, b.Table.KeyColumns))
	p.Columns = used
	p.TableFamily = families[b.Table.OID]
	return nil
}

// listMentionedNames returns the tables that the statement reads, and the columns in all its expressions.
func (b batchedStatement) listMentionedNames() (tables, columns []string) {
	for _, part := range slices.Concat(b.Assignments, b.From, []*pg.Node{b.Where, fix.WithClauseNode(b.With)}) {
		columns = append(columns, sqltree.ReferencedColumns(part)...)
		sqltree.Walk(part, func(n *pg.Node) {
			columns = append(columns, sqltree.StringValues(n.GetJoinExpr().GetUsingClause())...)
			if table := n.GetRangeVar(); table != nil {
				tables = append(tables, table.GetRelname())
			}
		})
	}
	return tables, columns
}
