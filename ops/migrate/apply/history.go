package apply

import (
	"context"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrate"
	"github.com/dbbot/dbbot/ops/postgres/connect"
)

// historyReadTimeout limits the time for reading a migration history. Reading waits for no lock of the tools.
const historyReadTimeout = 5 * time.Second

type existingTables struct {
	hasToolTable      bool
	toolTableComplete bool // the tool's table has all of its columns
	hasOtherTables    bool // the application's
	hasPrisma8        bool
	hasRowSecurity    bool // row security may hide rows of the tool's table from this role
	recordTables
}

// ReadHistory reads the migration history of the tool and of dbbot. It uses plain SQL and no lock of a tool, and reads
// everything at one moment. It returns an *ops.Error.
func (c *Conn) ReadHistory(ctx context.Context) (migrate.History, error) {
	ctx, cancel := context.WithTimeout(ctx, historyReadTimeout)
	defer cancel()
	existing, err := c.findTablesAndChooseRecord(ctx)
	h := migrate.History{
		Tool: c.options.Tool, TableMissing: !existing.hasToolTable, HasApplicationTables: existing.hasOtherTables,
		HasPrisma8: existing.hasPrisma8, OtherHistoryTables: c.otherHistoryTables,
		MovedTableNote: c.movedTableNote(), MisplacedRecordNote: c.misplacedRecordNote(existing.recordTables),
	}
	if err == nil {
		h.Running, err = c.findRunningMigration(ctx, existing)
	}
	if err == nil {
		err = c.conn.QueryRow(ctx, c.historySQL(existing)).Scan(&h.Rows, &h.RecordedSteps, &h.Partial, &h.Accepted)
	}
	switch {
	case isLockTimeout(err) && h.Running != nil: // Drizzle's table is locked, so that Drizzle waits for dbbot
		return h, &ops.Error{Message: h.Running.String(), Hint: "Its history can be read when the migration has ended.", Cause: err}
	case err != nil:
		return h, c.explainReadError(err)
	case existing.hasRowSecurity && h.Rows == nil:
		return h, c.hiddenHistoryError()
	}
	return h, nil
}

// hiddenHistoryError says that the applied migrations are unknown. An empty history would wrongly say that none was
// applied.
func (c *Conn) hiddenHistoryError() error {
	return &ops.Error{
		Message: "Row security hides the migration history " + ops.PrintableName(c.toolTable.String()) + " of " + c.options.printableName() +
			" from dbbot's role " + ops.PrintableName(c.server.Role) + ". The applied migrations are unknown.",
		Hint: "ALTER TABLE " + c.toolTable.sql() + " DISABLE ROW LEVEL SECURITY; or connect as a role that bypasses row security.",
	}
}

// extensionTables are names that Prisma attributes to PostGIS, whoever created the tables. Prisma starts a history even
// if they exist.
var extensionTables = []string{"spatial_ref_sys", "geometry_columns", "geography_columns", "raster_columns", "raster_overviews"}

func (c *Conn) findTablesAndChooseRecord(ctx context.Context) (existing existingTables, err error) {
	err = c.conn.QueryRow(ctx, `SELECT to_regclass($1) IS NOT NULL,
		EXISTS (SELECT FROM pg_class WHERE relkind = 'r' AND relnamespace = to_regnamespace($2) AND relname <> ALL ($3) AND lower(relname) <> ALL ($4)),
		EXISTS (SELECT FROM pg_namespace WHERE nspname = 'prisma_contract'),
		cardinality($5::text[]) = (SELECT count(*) FROM pg_attribute WHERE attrelid = to_regclass($1) AND attname = ANY ($5) AND NOT attisdropped),
		coalesce(row_security_active(to_regclass($1)::oid), false)`,
		c.toolTable.sql(), connect.QuoteIdent(c.toolTable.schema), []string{c.toolTable.table, olderStepsTable}, extensionTables,
		c.tool().HistoryColumns).
		Scan(&existing.hasToolTable, &existing.hasOtherTables, &existing.hasPrisma8, &existing.toolTableComplete, &existing.hasRowSecurity)
	if err == nil {
		existing.recordTables, err = c.findAndChooseRecordTable(ctx)
	}
	return existing, err
}

// partialMigrationSQL selects the migration that failed while dbbot ran it outside a transaction, if nobody has changed
// the tool's row since.
func (c *Conn) partialMigrationSQL(existing existingTables) string {
	const selectSQL = "(SELECT json_build_object('Name', name, 'Sum', sum, 'From', from_version, 'To', to_version, 'Applied', done, 'Of', statements) FROM "
	if c.tool().OmitsFailures {
		return selectSQL + c.unfinishedStepsSQL(existing) + " AND NOT whole ORDER BY started DESC LIMIT 1)"
	}
	return selectSQL + c.recordedStepsSQL(existing.recordTables) + ` o WHERE finished IS NULL AND NOT down AND NOT whole
		AND EXISTS (SELECT FROM ` + c.toolTable.sql() + " t WHERE " + c.tool().UnfinishedStepSQL +
		" AND t.xmin::text::bigint = o.mark) ORDER BY started DESC LIMIT 1)"
}

// historySQL reads the tables of the tool and of dbbot in one statement, so that both show the same moment.
func (c *Conn) historySQL(existing existingTables) string {
	const nothing = "NULL::json"
	toolRows, recordedSteps, partial, accepted := nothing, nothing, nothing, nothing
	if existing.hasToolTable {
		toolRows = c.tool().RowsSQL(c.toolTable.sql())
	}
	if existing.hasRecordedSteps() {
		recordedSteps = `(SELECT json_agg(json_build_object('Request', request, 'Name', name, 'Sum', sum, 'From', from_version,
			'Down', down, 'At', started,
			'Took', (1e9 * extract(epoch FROM finished - started))::bigint)
			ORDER BY started, step) FROM ` + c.recordedStepsSQL(existing.recordTables) + " o WHERE finished IS NOT NULL)"
	}
	if existing.hasToolTable && existing.hasRecordedSteps() {
		partial = c.partialMigrationSQL(existing)
		if c.tool().OmitsFailures {
			toolRows = c.withUnfinishedStepsSQL(toolRows, existing)
		}
	}
	if existing.hasAccepted {
		accepted = "(SELECT json_agg(json_build_object('Name', name, 'Sum', sum)) FROM " + acceptedDifferencesTable.sql() +
			" WHERE history = " + ops.QuoteLiteral(c.toolTable.sql()) + ")"
	}
	return "SELECT " + toolRows + ", " + recordedSteps + ", " + partial + ", " + accepted
}

// createMissingTablesSQL creates the tool's table and dbbot's record, as far as they do not exist.
func (c *Conn) createMissingTablesSQL(existing existingTables) string {
	return c.createToolTableSQL(existing) + c.createRecordTableSQL(existing.recordTables)
}

// createToolTableSQL creates the tool's table with the same statement as the tool.
func (c *Conn) createToolTableSQL(existing existingTables) string {
	needsColumns := c.tool().AddsColumns && !existing.toolTableComplete
	if existing.hasToolTable && !needsColumns {
		return ""
	}
	return c.tool().CreateTableSQL(connect.QuoteIdent(c.toolTable.schema), c.toolTable.sql())
}

// unfinishedStepsSQL selects the up migrations that dbbot began outside a transaction and that did not finish,
// including a running one.
func (c *Conn) unfinishedStepsSQL(existing existingTables) string {
	return c.recordedStepsSQL(existing.recordTables) + ` o WHERE finished IS NULL AND NOT down AND mark IS NOT NULL
		AND NOT EXISTS (SELECT FROM ` + c.toolTable.sql() + ` t WHERE ` + c.tool().UnfinishedStepSQL + ")"
}

// withUnfinishedStepsSQL adds the unfinished steps as dirty rows to the rows of a tool's table that omits failures.
func (c *Conn) withUnfinishedStepsSQL(rows string, existing existingTables) string {
	return `(SELECT json_agg(entry) FROM (SELECT json_array_elements(` + rows + `) AS entry
		UNION ALL SELECT DISTINCT ON (to_version) json_build_object('Version', to_version, 'Name', name, 'Dirty', true)
		FROM ` + c.unfinishedStepsSQL(existing) + `) every)`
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
