package saved

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/pg/publication"
	"github.com/dbbot/dbbot/ops/rows/relation"
)

// Package reverse fills the undo tables of migrations. They have the same columns, readers and lifetime as the others.

// NewMigrationUndoTable returns the table of one step of a request. Each step adds a microsecond to the time in the
// name, so that all versions of dbbot drop the table when it expires.
func NewMigrationUndoTable(request int64, requestedAt time.Time, step int) UndoTable {
	return UndoTable{Request: request, RequestedAt: requestedAt.Add(time.Duration(step+1) * time.Microsecond)}
}

// CreateForMigration creates the empty table for rows of these tables, which must still exist.
func (u UndoTable) CreateForMigration(ctx context.Context, tx *pgx.Conn, names []TableName) (isUnlogged bool, _ error) {
	return u.createForTables(ctx, relation.NewCatalog(tx, relation.MaxRows), names)
}

func (u UndoTable) createForTables(
	ctx context.Context, c *relation.Catalog, tableNames []TableName,
) (isUnlogged bool, _ error) {
	tx := c.Conn
	names := ops.Map(tableNames, func(name TableName) string { return string(name) })
	if err := c.ReadNamedTables(ctx, names); err != nil {
		return false, err
	}
	tables := ops.Map(names, func(name string) *relation.Table { return c.Named[name] })

	var columns []string
	for _, t := range tables {
		for _, column := range t.Columns {
			columns = append(columns, fmt.Sprintf("(%s, %s, %d::oid, %d::smallint)",
				ops.QuoteLiteral(t.Name), ops.QuoteLiteral(column.Name), t.OID, column.Number))
		}
	}

	view := NameValuesView(u.String())
	err := connect.ExecScript(ctx, tx,
		fmt.Sprintf(createUndoTableSQL, u),
		"ALTER TABLE "+u.String()+" REPLICA IDENTITY FULL", // a later publication would refuse deletions
		fmt.Sprintf(createValuesViewSQL, view, strings.Join(columns, ", "), u),
		"GRANT SELECT ON "+view+" TO PUBLIC")
	if err != nil {
		return false, err
	}
	if isUnlogged, err = publication.ExcludeTable(ctx, tx, u.String()); err != nil {
		return false, err
	}
	if err := u.recordLayout(ctx, tx, tables, ChangeResult{}); err != nil {
		return false, err
	}
	return isUnlogged, SetReaders(ctx, tx, u.String(), names)
}

// NameValuesView returns the view that has a line for each saved value of a migration's undo table.
func NameValuesView(undoTable string) string { return strings.TrimSuffix(undoTable, `"`) + `_values"` }

// createValuesViewSQL shows a role only what it may read in the table itself, so hidden columns stay hidden. A column
// counts by its number, or else by its name if an undo has created it again.
const createValuesViewSQL = `CREATE VIEW %s WITH (security_barrier) AS
	WITH readable AS (
		SELECT saved.relation, saved.name FROM (VALUES %s) saved (relation, name, table_oid, number)
		WHERE (
			SELECT has_column_privilege(attrelid, attnum, 'SELECT') AND has_schema_privilege(relnamespace, 'USAGE')
				AND NOT row_security_active(attrelid)
			FROM pg_attribute JOIN pg_class c ON c.oid = attrelid
			WHERE NOT attisdropped AND ((attrelid = table_oid AND attnum = number)
				OR (attrelid = to_regclass(saved.relation) AND attname = saved.name))
			ORDER BY attrelid = table_oid AND attnum = number DESC LIMIT 1))
	SELECT k.relation, k.ctid AS place, k.key, name, k.was ->> name AS old, k.became ->> name AS migrated
	FROM %s k, jsonb_object_keys(coalesce(k.was, k.became)) name
	WHERE (k.relation, name) IN (SELECT * FROM readable)
		AND NOT EXISTS (
			SELECT FROM jsonb_object_keys(k.key) part WHERE (k.relation, part) NOT IN (SELECT * FROM readable))`
