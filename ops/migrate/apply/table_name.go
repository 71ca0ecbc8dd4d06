package apply

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrate"
)

type tableName struct{ schema, table string }

func (t tableName) sql() string { return pgx.Identifier{t.schema, t.table}.Sanitize() }

// oidSQL returns an expression for the oid of one of dbbot's own tables. It is NULL if the table does not exist, or if
// the role may not use its schema; in the latter case to_regclass would fail.
func (t tableName) oidSQL() string {
	return "(SELECT c.oid FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace WHERE n.nspname = " + ops.QuoteLiteral(t.schema) +
		" AND c.relname = " + ops.QuoteLiteral(t.table) + " AND has_schema_privilege(n.oid, 'USAGE'))"
}

func (t tableName) String() string { return t.schema + "." + t.table }

// locateToolTable finds the tool's history table. The tool searches only the first schema of the search path, and
// starts a new history if that schema has none, for example after a change of the search path. For golang-migrate,
// dbbot continues with the table that it used last. In all other cases it lists the tables in other schemas. The choice
// stays the same for the lifetime of the connection, because a migration file may change the search path.
func (c *Conn) locateToolTable(ctx context.Context) error {
	if c.toolTable.table != "" {
		return nil
	}
	configured, err := migrate.ConfiguredHistoryTable(c.options.Tool, c.options.URL, c.options.Table)
	if err != nil {
		return err
	}
	c.toolTable = tableName{cmp.Or(configured.Schema, c.server.Schema), configured.Name}
	if configured.Schema == "" {
		err = c.findToolTableInOtherSchemas(ctx)
	}
	c.server.Schema = c.toolTable.schema
	return err
}

// findToolTableInOtherSchemas searches for the tool's table in other schemas if the first schema of the search path has none or
// an empty one. golang-migrate creates an empty one whenever somebody asks for the version.
func (c *Conn) findToolTableInOtherSchemas(ctx context.Context) error {
	var hasTable, canReadRecord bool
	var schemas []string
	err := c.conn.QueryRow(ctx, `SELECT to_regclass($1) IS NOT NULL,
		coalesce(has_table_privilege(`+recordedStepsTable.oidSQL()+`, 'SELECT'), false), coalesce((SELECT array_agg(n.nspname::text ORDER BY n.nspname)
		FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
		WHERE c.relname = $2 AND c.relkind IN ('r', 'p') AND n.nspname NOT LIKE 'pg\_%' AND n.nspname <> ALL ($3)
		AND cardinality($4::text[]) = (SELECT count(*) FROM pg_attribute
			WHERE attrelid = c.oid AND attname = ANY ($4::text[]) AND NOT attisdropped)), '{}')`,
		c.toolTable.sql(), c.toolTable.table, []string{"information_schema", "dbbot", c.toolTable.schema},
		c.tool().HistoryColumns).Scan(&hasTable, &canReadRecord, &schemas)
	if err != nil {
		return c.explainReadError(err)
	}
	if len(schemas) == 0 {
		return nil
	}
	if hasTable {
		rows, err := c.readToolRows(ctx, c.toolTable)
		if err != nil || len(rows) > 0 {
			return nil // The table exists. If it cannot be read, the next reader explains why.
		}
	}
	lastUsed := ""
	if canReadRecord {
		err = c.conn.QueryRow(ctx, "SELECT history FROM "+recordedStepsTable.sql()+` WHERE alias = $1 AND history NOT LIKE '"dbbot_migrations"%'
			ORDER BY started DESC, step DESC LIMIT 1`, c.options.Alias).Scan(&lastUsed)
		if err != nil && !errors.Is(err, pgx.ErrNoRows) {
			return c.explainReadError(err)
		}
	}
	return c.useLastToolTableOrListOthers(ctx, schemas, lastUsed)
}

// maxOtherTables limits the tables that dbbot reads, because a database with a schema for each customer may have
// thousands.
const maxOtherTables = 20

// useLastToolTableOrListOthers selects the table that dbbot used last, if the tool is golang-migrate and the table still exists.
// Otherwise it lists the tables in the other schemas.
func (c *Conn) useLastToolTableOrListOthers(ctx context.Context, schemas []string, lastUsed string) error {
	i := slices.IndexFunc(schemas, func(s string) bool { return tableName{s, c.toolTable.table}.sql() == lastUsed })
	if i >= 0 && c.tool().StoresOnlyVersion {
		c.expectedSchema = c.toolTable.schema
		c.toolTable.schema = schemas[i]
		return nil
	}
	for _, schema := range schemas[:min(len(schemas), maxOtherTables)] {
		table := tableName{schema, c.toolTable.table}
		rows, err := c.readToolRows(ctx, table)
		if err == nil && len(rows) > 0 { // A table that dbbot may not read belongs to somebody else.
			c.otherHistoryTables = append(c.otherHistoryTables, migrate.OtherHistoryTable{Table: table.String(), Rows: rows})
		}
	}
	return nil
}

// readToolRows reads the rows of a tool's table in another schema, without running its row security policies.
func (c *Conn) readToolRows(ctx context.Context, table tableName) (rows []migrate.HistoryRow, err error) {
	err = c.queryReadOnlyWithSetting(ctx, "SET LOCAL row_security = off", c.lockTimeout, scanInto(&rows), "SELECT "+c.tool().RowsSQL(table.sql()))
	return rows, err
}

// movedTableNote says that the tool's table is not where the tool itself looks for it. It returns "" if it is.
func (c *Conn) movedTableNote() string {
	if c.expectedSchema == "" {
		return ""
	}
	return fmt.Sprintf("The migration history is %s. The search path now begins with %s, where golang-migrate itself would start a new history. "+
		`Change the search path back, or give golang-migrate x-migrations-table="%s"."%s" and x-migrations-table-quoted=true.`,
		ops.PrintableName(c.toolTable.String()), ops.PrintableName(c.expectedSchema), c.toolTable.schema, c.toolTable.table)
}
