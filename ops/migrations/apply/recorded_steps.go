package apply

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/history"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/pg/catalog/ownership"
	"github.com/dbbot/dbbot/ops/pg/connect"
)

// queueStepRecord queues dbbot's own row for a step that begins.
func (c *Conn) queueStepRecord(b *pgx.Batch, stepIndex int, p PreparedStep) {
	aliasColumns, aliasValues := "", ""
	if c.recordHasAlias {
		aliasColumns = ", alias, history"
		aliasValues = ", " + ops.QuoteLiteral(c.options.Alias) + ", " + ops.QuoteLiteral(c.toolTable.sql())
	}
	b.Queue("INSERT INTO "+c.recordTable.sql()+` (request, asked, step, name, sum, down, from_version, to_version,
			statements, whole, done, objects, mark, started`+aliasColumns+`)
		VALUES ($1, $2, $3, $4, $5, $6, $7, $8, $9, $10, $11, jsonb_build_object($12::text, $13::text),
			`+transactionIDSQL+`, clock_timestamp()`+aliasValues+`)`,
		c.options.Request, c.options.RequestedAt, stepIndex, p.Step.Migration.Name,
		p.checksumOfFirstStatements(p.Step.AppliedStatements), p.Step.Down, p.Step.From, p.Step.To,
		p.progressUnits(), p.Script.ParseError != "", p.Step.AppliedStatements,
		history.TokenSumKey, p.Step.SumRecordedTokens())
}

// transactionIDSQL is the id of the current transaction in the form of the xmin of the rows that it writes. If the
// recorded id and the xmin of the tool's row are equal, nobody has changed that row since.
const transactionIDSQL = "(txid_current() & 4294967295)"

func (c *Conn) queueStepRecordEnd(b *pgx.Batch, stepIndex int, p PreparedStep) {
	b.Queue("UPDATE "+c.recordTable.sql()+" SET finished = clock_timestamp(), done = statements, sum = $4 WHERE (request, asked, step) = ($1, $2, $3)",
		c.options.Request, c.options.RequestedAt, stepIndex, p.Step.RecordedSum())
	c.queueRecordCopy(b)
}

// errHistoryMoved means that somebody, or the previous file, changed the migration history between two steps.
var errHistoryMoved = errors.New("the migration history has changed since this was planned")

func (c *Conn) tool() *planner.ToolDefinition {
	if c.isPrisma8 {
		return planner.Prisma8.Definition()
	}
	return c.options.Tool.Definition()
}

func (c *Conn) historyStep(p PreparedStep) planner.HistoryStep {
	return planner.HistoryStep{Step: p.Step, Table: c.toolTable.sql(), UndoneFinishedAt: &c.undoneFinishedAt, SkippedOperations: c.skippedOperations}
}

// queueHistoryStatements queues statements for the tool's table. The transaction fails with errHistoryMoved if the history is not
// as a statement expects it.
func queueHistoryStatements(b *pgx.Batch, statements ...planner.HistoryStatement) {
	for _, s := range statements {
		if s.SQL == "" {
			continue
		}
		queued := b.Queue(s.SQL, s.Args...)
		if s.Result == nil {
			queued.Exec(func(tag pgconn.CommandTag) error {
				if !s.Rows.Allows(tag.RowsAffected()) {
					return errHistoryMoved
				}
				return nil
			})
			continue
		}
		queued.QueryRow(func(row pgx.Row) error {
			err := row.Scan(s.Result)
			if errors.Is(err, pgx.ErrNoRows) {
				return errHistoryMoved
			}
			return err
		})
	}
}

// queueHistoryEnd queues what the tool writes after a file.
func (c *Conn) queueHistoryEnd(b *pgx.Batch, p PreparedStep) {
	queueHistoryStatements(b, c.tool().End(c.historyStep(p))...)
	mayHaveFailedBefore := p.Step.Resume || p.Step.Down
	if c.tool().OmitsFailures && mayHaveFailedBefore { // it reads the whole record
		c.queueUnfinishedMarkRemoval(b, p.Step.Migration)
	}
}

// queueUnfinishedMarkRemoval removes the marks of a migration's unfinished steps, so that it no longer counts as failed.
func (c *Conn) queueUnfinishedMarkRemoval(b *pgx.Batch, m planner.Migration) {
	b.Queue("UPDATE "+c.recordTable.sql()+" SET mark = NULL WHERE finished IS NULL AND to_version = $1 AND history = $2",
		c.tool().RecordedVersion(m), c.toolTable.sql())
}

// recordedStepsTable has dbbot's own record of each step. It is in a schema of its own, so that no tool takes it for a
// part of the application. If the role may not create a schema, the record is in fallbackTable, in the schema of the
// tool's table, where earlier versions of dbbot always had it.
var recordedStepsTable = tableName{ownership.RecordSchema, history.StepsTable}

const fallbackTable = history.FallbackTable

// recordTables says which tables with dbbot's record exist, and what the role may do with them.
type recordTables struct {
	hasSchema, hasTable bool
	isReadable          bool
	isUsable            bool // the role may write the table, or create it
	hasOlderTable       bool // fallbackTable exists and has not been moved yet
	hasOlderView        bool // a view with the name of the moved table exists
	olderIsComplete     bool // fallbackTable has the columns mark and objects
	olderHasAlias       bool // fallbackTable has the columns alias and history

	own, older recordPersistence // of recordedStepsTable and of fallbackTable
}

func (r recordTables) hasRecordedSteps() bool { return r.isReadable || r.hasOlderTable }

// recordTablesSQL returns the fields of recordTables. It takes dbbot's own schema and the older table.
var recordTablesSQL = `WITH own AS MATERIALIZED (SELECT to_regnamespace($1)::oid AS schema, ` + recordedStepsTable.oidSQL() + ` AS steps)
	SELECT schema IS NOT NULL, steps IS NOT NULL,
	coalesce(has_table_privilege(steps, 'SELECT'), false),
	CASE WHEN schema IS NULL THEN has_database_privilege(current_database(), 'CREATE') AND NOT pg_is_in_recovery()
		WHEN steps IS NULL THEN has_schema_privilege(schema, 'USAGE') AND has_schema_privilege(schema, 'CREATE')
		ELSE has_table_privilege(steps, 'INSERT') AND has_table_privilege(steps, 'UPDATE') AND has_table_privilege(steps, 'DELETE') END,
	coalesce((SELECT relkind = 'r' FROM pg_class WHERE oid = to_regclass($2)), false),
	coalesce((SELECT relkind = 'v' FROM pg_class WHERE oid = to_regclass($2)), false),
	EXISTS (SELECT FROM pg_attribute WHERE attrelid = to_regclass($2) AND attname = 'objects'),
	EXISTS (SELECT FROM pg_attribute WHERE attrelid = to_regclass($2) AND attname = 'history') FROM own`

func (c *Conn) chooseRecordTable(t recordTables) {
	older := tableName{c.toolTable.schema, fallbackTable}
	switch {
	case t.hasOlderTable:
		c.recordTable, c.recordHasAlias = older, t.olderHasAlias
	case t.isUsable:
		c.recordTable, c.recordHasAlias = recordedStepsTable, true
	default:
		c.recordTable, c.recordHasAlias = older, true
	}
}

// misplacedRecordNote names the missing right if dbbot's record is, or will be, in the application's schema. Prisma
// would take it for a table of the application. For other tools it returns "".
func (c *Conn) misplacedRecordNote(t recordTables) string {
	if !c.tool().ReportsOtherTables || t.isUsable {
		return ""
	}
	right := "CREATE ON DATABASE " + connect.QuoteIdent(c.server.Database)
	switch {
	case t.hasTable:
		right = "SELECT, INSERT, UPDATE, DELETE ON " + recordedStepsTable.sql()
	case t.hasSchema:
		right = "USAGE, CREATE ON SCHEMA " + connect.QuoteIdent(recordedStepsTable.schema)
	}
	table := tableName{c.toolTable.schema, fallbackTable}
	return "dbbot records its migrations in " + ops.PrintableName(table.String()) +
		", which Prisma reports as drift. migrate dev may then offer to reset the database. " +
		"To let dbbot use its own schema: GRANT " + right + " TO " + connect.QuoteIdent(c.server.Role) + ";"
}

// markTablesCreated updates existing after the first step has created the missing tables.
func (c *Conn) markTablesCreated(existing *existingTables) {
	existing.hasToolTable, existing.toolTableComplete = true, true
	if c.recordTable == recordedStepsTable {
		existing.hasSchema, existing.hasTable, existing.isReadable = true, true, true
	} else {
		existing.hasOlderTable, existing.olderIsComplete = true, true
	}
}

// recordedStepColumns are the columns that all versions of the table have.
const recordedStepColumns = "request, asked, step, name, sum, down, from_version, to_version, statements, done, whole, started, finished"

// recordedStepsSQL returns a subquery for the steps that dbbot recorded for the tool's table, in both places.
func (c *Conn) recordedStepsSQL(t recordTables) string {
	var queries []string
	if t.isReadable {
		rowsSQL := t.own.rowsSQL(recordedStepsTable)
		queries = append(queries, "SELECT "+recordedStepColumns+", mark, objects FROM "+rowsSQL+
			" WHERE history IS NULL OR history = "+ops.QuoteLiteral(c.toolTable.sql()))
	}
	if t.hasOlderTable {
		newerColumns := ", NULL::bigint AS mark, NULL::jsonb AS objects"
		if t.olderIsComplete {
			newerColumns = ", mark, objects"
		}
		table := tableName{c.toolTable.schema, fallbackTable}
		queries = append(queries, "SELECT "+recordedStepColumns+newerColumns+" FROM "+t.older.rowsSQL(table))
	}
	return "(" + strings.Join(queries, " UNION ALL ") + ")"
}

// createRecordTableSQL creates what is missing of dbbot's record. Everybody may read the record: it contains only
// names, and a backup must not fail because of it.
func (c *Conn) createRecordTableSQL(t recordTables) string {
	sql := ""
	switch {
	case c.recordTable == recordedStepsTable && !t.hasTable:
		if !t.hasSchema {
			sql = createSchemaSQL + "; GRANT USAGE ON SCHEMA dbbot_migrations TO PUBLIC; " +
				"COMMENT ON SCHEMA dbbot_migrations IS 'What dbbot recorded of the migrations that it ran';\n"
		}
		sql += t.own.createSQL(c.recordTable) + "GRANT SELECT ON " + c.recordTable.sql() + " TO PUBLIC;\n"
	case c.recordTable == recordedStepsTable:
	case !t.hasOlderTable:
		sql = t.older.createSQL(c.recordTable)
	case !t.olderIsComplete:
		sql = fmt.Sprintf("ALTER TABLE %s ADD COLUMN IF NOT EXISTS mark bigint, ADD COLUMN IF NOT EXISTS objects jsonb;\n", c.recordTable.sql())
	}
	return sql
}

const createSchemaSQL = "CREATE SCHEMA dbbot_migrations"

// createRecordSQL creates the table with dbbot's record. Its columns:
//   - sum is Step.RecordedSum, or that of the applied statements (their number is done) until the file is finished;
//   - whole means that the file was sent in one message, so that nobody counted its statements;
//   - mark has the value of transactionIDSQL;
//   - objects has history.TokenSumKey, or a baseline in a row that is no step (drift_baseline.go);
//   - alias is what people call the database, and history is the tool's table.
const createRecordSQL = `CREATE %s %s (
    request bigint NOT NULL, asked timestamptz NOT NULL, step integer NOT NULL,
    name text NOT NULL, sum text NOT NULL, down boolean NOT NULL, from_version text NOT NULL, to_version text NOT NULL,
    statements integer NOT NULL, done integer NOT NULL DEFAULT 0, whole boolean NOT NULL,
    started timestamptz NOT NULL, finished timestamptz, mark bigint, objects jsonb, alias text, history text,
    PRIMARY KEY (request, asked, step)
);
`

// moveLockTimeout limits the wait for the lock that a move or a rewrite needs. A reader such as pg_dump must not
// delay a migration.
const moveLockTimeout = 500 * time.Millisecond

// moveRecordedStepsToOwnSchema moves the older record into dbbot's own schema, or drops the view that versions up to
// 0.19 left in its place. The run does not depend on this: if it fails, the next run tries again.
func (r *run) moveRecordedStepsToOwnSchema(ctx context.Context) error {
	older := tableName{r.toolTable.schema, fallbackTable}.sql()
	var sql string
	switch {
	case r.existing.hasOlderTable && r.existing.isUsable:
		r.recordTable = recordedStepsTable
		newerColumns := "NULL::bigint, NULL::jsonb"
		if r.existing.olderIsComplete {
			newerColumns = "mark, objects"
		}
		sql = r.createRecordTableSQL(r.existing.recordTables) +
			"INSERT INTO " + recordedStepsTable.sql() + " (" + recordedStepColumns + ", mark, objects, history) SELECT " + recordedStepColumns +
			", " + newerColumns + ", " + ops.QuoteLiteral(r.toolTable.sql()) + " FROM " + older + " WHERE request <> 0 ON CONFLICT DO NOTHING;\n" +
			"DROP TABLE " + older
	case r.existing.hasOlderView && r.existing.isReadable:
		sql = "DROP VIEW " + older
	default:
		return nil
	}
	r.tryBriefly(ctx, sql)
	existing, err := r.findTablesAndChooseRecord(ctx)
	if err != nil {
		return r.ExplainReadError(err)
	}
	r.existing = existing
	return nil
}
