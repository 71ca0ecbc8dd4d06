package apply

import (
	"context"
	"errors"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrate"
	"github.com/dbbot/dbbot/ops/migrate/history"
	"github.com/dbbot/dbbot/ops/postgres/connect"
)

// historyReadTimeout limits the time for reading a migration history. Reading waits for no lock of the tools.
const historyReadTimeout = 5 * time.Second

type existingTables struct {
	hasToolTable      bool
	toolTableComplete bool // the tool's table has all of its columns
	recordTables
}

// ReadHistory reads the migration history of the tool and of dbbot. It uses plain SQL and no lock of a tool, and reads
// everything at one moment. It returns an *ops.Error.
func (c *Conn) ReadHistory(ctx context.Context) (migrate.History, error) {
	ctx, cancel := context.WithTimeout(ctx, historyReadTimeout)
	defer cancel()

	var running *migrate.RunningMigration
	var reading history.Reading
	existing, err := c.findTablesAndChooseRecord(ctx)
	if err == nil {
		running, err = c.findRunningMigration(ctx, existing)
	}
	if err == nil {
		reading, err = c.historySource.Read(ctx, c.conn)
	}

	h := reading.History
	h.Tool, h.Running, h.MisplacedRecordNote = c.options.Tool, running, c.misplacedRecordNote(existing.recordTables)
	unreadable, isUnreadable := errors.AsType[*history.UnreadableError](err)
	switch {
	case isUnreadable:
		return h, c.explainUnreadableHistory(unreadable)
	case isLockTimeout(err) && running != nil: // Drizzle's table is locked, so that Drizzle waits for dbbot
		return h, &ops.Error{Message: running.String(), Hint: "Its history can be read when the migration has ended.", Cause: err}
	case err != nil:
		return h, c.explainReadError(err)
	case reading.Table.Schema != c.toolTable.schema:
		return h, &ops.Error{
			Message: "The migration history of " + c.options.printableName() + " has just moved to " + ops.PrintableName(reading.Table.String()) + ".",
			Hint:    "Check /db migrate status.",
		}
	}
	return h, nil
}

func (c *Conn) explainUnreadableHistory(err *history.UnreadableError) error {
	switch err.Obstacle {
	case history.Denied:
		return c.deniedHistoryError(err)
	case history.Hidden:
		return c.hiddenHistoryError(tableName{err.Table.Schema, err.Table.Name})
	}
	return &ops.Error{
		Message: "The table " + ops.PrintableName(c.toolTable.String()) + " in " + c.options.printableName() + " does not belong to " +
			string(c.options.Tool) + ": it has other columns, or is a view.",
		Hint: "Rails, Ecto and dbmate use the same table name. Set another one under migrations, such as table: public.golang_migrations. " +
			"For golang-migrate's command line, use x-migrations-table.",
		Cause: err,
	}
}

func (c *Conn) deniedHistoryError(cause error) error {
	return &ops.Error{
		Message: "dbbot's role " + ops.PrintableName(c.server.Role) + " may not read the migration history in " + c.options.printableName() + ".",
		Hint:    "It needs the privileges of the role that runs migrations.", Cause: cause,
	}
}

// hiddenHistoryError says that the applied migrations are unknown. An empty history would wrongly say that none was
// applied.
func (c *Conn) hiddenHistoryError(table tableName) error {
	return &ops.Error{
		Message: "Row security hides the migration history " + ops.PrintableName(table.String()) + " of " + c.options.printableName() +
			" from dbbot's role " + ops.PrintableName(c.server.Role) + ". The applied migrations are unknown.",
		Hint: "ALTER TABLE " + table.sql() + " DISABLE ROW LEVEL SECURITY; or connect as a role that bypasses row security.",
	}
}

func (c *Conn) findTablesAndChooseRecord(ctx context.Context) (existing existingTables, err error) {
	err = c.conn.QueryRow(ctx, `SELECT to_regclass($1) IS NOT NULL,
		(SELECT count(*) FROM pg_attribute WHERE attrelid = to_regclass($1) AND attname = ANY ($2::text[])) = $3`,
		c.toolTable.sql(), c.tool().AddedColumns, len(c.tool().AddedColumns)).Scan(&existing.hasToolTable, &existing.toolTableComplete)
	if err == nil {
		existing.recordTables, err = c.findAndChooseRecordTable(ctx)
	}
	return existing, err
}

// createMissingTablesSQL creates the tool's table and dbbot's record, as far as they do not exist.
func (c *Conn) createMissingTablesSQL(existing existingTables) string {
	return c.createToolTableSQL(existing) + c.createRecordTableSQL(existing.recordTables)
}

// createToolTableSQL creates the tool's table with the same statement as the tool.
func (c *Conn) createToolTableSQL(existing existingTables) string {
	if existing.hasToolTable && existing.toolTableComplete {
		return ""
	}
	return c.tool().CreateTableSQL(connect.QuoteIdent(c.toolTable.schema), c.toolTable.sql())
}

func (c *Conn) checkSchemaExistsOrCreatable(ctx context.Context) error {
	var hasOrCanCreate bool
	err := c.conn.QueryRow(ctx, `SELECT EXISTS (SELECT FROM pg_namespace WHERE nspname = $1)
		OR has_database_privilege(current_database(), 'CREATE')`, c.toolTable.schema).Scan(&hasOrCanCreate)
	if err != nil {
		return c.explainReadError(err)
	}
	if !hasOrCanCreate {
		return c.deniedError("create the schema "+ops.PrintableName(c.toolTable.schema),
			"CREATE ON DATABASE "+connect.QuoteIdent(c.server.Database))
	}
	return nil
}
