package fromcopy

import (
	"context"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/catalog/ownership"
	"github.com/dbbot/dbbot/ops/pg/toolhistory"
	"github.com/dbbot/dbbot/ops/rows/relation"
)

// selectedTablesSQL selects the tables of a copy, and whether each is a record of a migration tool or of dbbot. $1 is
// the name of one table, or empty. If a name means several tables, the one that a statement would use is enough,
// and then the one with the same capitals.
func selectedTablesSQL(history toolhistory.TableName) string {
	return `WITH named AS (
		SELECT c.oid, n.nspname, c.relname, c.oid IN (` + ownership.RecordsSQL(history) + `) AS is_record
		FROM pg_catalog.pg_class c JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace
		WHERE c.relkind IN ('r', 'p') AND NOT c.relispartition AND n.nspname !~ '^(pg_|information_schema$)'
			AND ($1 = '' OR lower($1) IN (lower(c.relname), lower(n.nspname || '.' || c.relname)))
	), ranked AS (
		SELECT *, rank() OVER (ORDER BY is_record, $1 <> '' AND pg_catalog.pg_table_is_visible(oid) DESC,
			$1 IN (relname, nspname || '.' || relname) DESC) AS place
		FROM named
	)
	SELECT oid::bigint, is_record FROM ranked WHERE place = 1 ORDER BY nspname, relname`
}

// selectTables returns the OIDs of the tables with this name, or of all tables. It omits records of migrations, which
// must fit the live schema, and refuses a name that means only such records.
func (c Connection) selectTables(ctx context.Context, name string) (oids []int64, _ error) {
	var oid int64
	var isRecord bool
	rows, _ := c.Conn.Query(ctx, selectedTablesSQL(c.History), strings.ReplaceAll(name, `"`, ""))
	_, err := pgx.ForEachRow(rows, []any{&oid, &isRecord}, func() error {
		if !isRecord {
			oids = append(oids, oid)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}

	if name != "" && isRecord {
		return nil, &ops.Error{
			Message: ops.PrintableName(name) + " belongs to a migration tool or to dbbot, and is not restored.",
			Hint:    "To see what the migration history lacks: /db migrate status",
		}
	}
	return oids, nil
}

// pairSelectedTables begins a transaction in the copy, which the caller must end. It compares no rows.
func (c Connection) pairSelectedTables(
	ctx context.Context, live *relation.Catalog, selection Selection,
) (*comparison, error) {
	if err := c.beginReading(ctx, live.Conn); err != nil {
		return nil, err
	}
	oids, err := c.selectTables(ctx, selection.Table)
	if err != nil {
		return nil, err
	}

	compared := &comparison{
		source:    c,
		selection: selection,
		copied:    relation.NewCatalog(c.Conn, maxCopiedRows),
		live:      live,
		maxRows:   maxCopiedRows,
	}
	compared.authTables, err = relation.QueryTexts(ctx, live.Conn, authTablesSQL) // a copy may have other owners
	if err != nil {
		return nil, err
	}

	tables, err := compared.readSelectedTables(ctx, oids)
	if err != nil {
		return nil, err
	}
	if err := live.ReadNamedTables(ctx, relation.ListTableNames(tables)); err != nil {
		return nil, err
	}

	for _, copied := range tables {
		pair, err := compared.pairTable(ctx, copied.OID)
		if err != nil {
			return nil, err
		}
		pair.IsRelated = false
	}
	return compared, nil
}

// readSelectedTables omits the tables that are empty in the copy and that nobody has named, because nothing can return
// from them. Of Supabase's tables, only the users count among all tables. So a login method returns with its deleted
// user, but not if the user has removed it.
func (c *comparison) readSelectedTables(ctx context.Context, oids []int64) ([]*relation.Table, error) {
	tables, err := c.copied.ReadTables(ctx, oids)
	if err != nil || c.selection.Table != "" {
		return tables, err
	}

	tables = ops.Filter(tables, func(t *relation.Table) bool {
		return !c.isAuthTable(t) || t.BareName == ownership.AuthUsersTable
	})
	readable := ops.Filter(tables, func(t *relation.Table) bool { return t.CanRead })
	firstRows, err := relation.QueryNumbers(ctx, c.copied.Conn, readable, func(t *relation.Table) string {
		return "SELECT pg_catalog.count(*) FROM (SELECT FROM " + t.Name + " LIMIT 1) t"
	})

	return ops.Filter(tables, func(t *relation.Table) bool { return !t.CanRead || firstRows[t] > 0 }), err
}

const authTablesSQL = "SELECT relname::text FROM pg_catalog.pg_class " +
	"WHERE oid IN (" + ownership.ProviderAuthTablesSQL + ")"

func (c *comparison) isAuthTable(t *relation.Table) bool {
	return t.Schema == ownership.AuthSchema && slices.Contains(c.authTables, t.BareName)
}
