package apply

import (
	"context"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/history"
	"github.com/dbbot/dbbot/ops/migrations/planner"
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

// HistoryTable returns the configured table of the database's migration tool.
func (o Options) HistoryTable() planner.HistoryTable {
	if o.Tool == planner.NoTool {
		return o.HistoryOfTool
	}

	table, _ := planner.ConfiguredHistoryTable(o.Tool, o.URL, o.Table) // locateToolTable reports the error
	return table
}

// HistoryTable returns the table of the database's migration tool. It has a schema once the history was located.
func (c *Conn) HistoryTable() planner.HistoryTable {
	if c.options.Tool == planner.NoTool || c.toolTable.table == "" {
		return c.options.HistoryTable()
	}
	return planner.HistoryTable{Schema: c.toolTable.schema, Name: c.toolTable.table}
}

// locateToolTable finds the tool's history table. The choice stays the same for the lifetime of the connection, because
// a migration file may change the search path.
func (c *Conn) locateToolTable(ctx context.Context) error {
	if c.toolTable.table == "" {
		configured, err := planner.ConfiguredHistoryTable(c.options.Tool, c.options.URL, c.options.Table)
		if err != nil {
			return err
		}

		c.historySource = history.Source{Tool: c.options.Tool, Table: configured, Alias: c.options.Alias, FirstSchema: c.server.Schema}
		found, err := c.historySource.Locate(ctx, c.Reader())
		if err != nil {
			return c.ExplainReadError(err)
		}
		c.toolTable = tableName{found.Schema, found.Name}
	}

	c.server.Schema = c.toolTable.schema
	return nil
}
