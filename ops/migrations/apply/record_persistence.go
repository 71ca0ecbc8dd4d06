package apply

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/history"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/pg/publication"
)

// This file keeps dbbot's record out of publications, and copies what a crash must not lose. See history.LostStepsSQL.

// recordPersistence describes one of the two places of the record.
type recordPersistence struct {
	isPublished bool // if the table is logged
	isUnlogged  bool // or will be, when it is created
}

func (r *recordPersistence) queueRead(batch *pgx.Batch, table tableName) {
	const readSQL = `SELECT is_published,
			coalesce((SELECT relpersistence = 'u' FROM pg_class WHERE oid = %s AND relkind = 'r'), is_published)
		FROM (SELECT %s <> '') found (is_published)`
	batch.Queue(fmt.Sprintf(readSQL, table.oidSQL(), publication.FindSQL(table.schema))).
		QueryRow(connect.ScanInto(&r.isPublished, &r.isUnlogged))
}

func (r recordPersistence) createSQL(table tableName) string {
	if r.isUnlogged {
		return fmt.Sprintf(createRecordSQL, "UNLOGGED TABLE", table.sql())
	}
	return fmt.Sprintf(createRecordSQL, "TABLE", table.sql())
}

// rowsSQL returns a FROM item for the record, with the steps that it has lost.
func (r recordPersistence) rowsSQL(table tableName) string {
	if !r.isUnlogged {
		return table.sql()
	}
	return "(SELECT " + allStepColumns + " FROM " + table.sql() + " UNION ALL " + selectLostSteps(table) + ") recorded"
}

const allStepColumns = recordedStepColumns + ", mark, objects, alias, history"

func selectLostSteps(table tableName) string {
	return "SELECT " + allStepColumns + " FROM (" + history.LostStepsSQL(table.sql(), table.oidSQL()) + ") lost"
}

// findPersistence describes the table into which c writes.
func (c *Conn) findPersistence() (_ recordPersistence, exists bool) {
	if c.recordTable == recordedStepsTable {
		return c.lastTables.own, c.lastTables.hasTable
	}
	return c.lastTables.older, c.lastTables.olderHasAlias
}

// prepareRecord precedes the writes of a request. It returns lost steps to the record, and changes its persistence if
// a publication has come or gone.
func (c *Conn) prepareRecord(ctx context.Context) error {
	if persistence, exists := c.findPersistence(); exists && persistence.isUnlogged {
		if err := c.exec(ctx, c.returnLostStepsSQL()); err != nil {
			return c.ExplainReadError(err)
		}
	}

	// If this fails, the request goes on. A subscriber has the tables that were there when it began.
	if sql := c.changePersistenceSQL(); sql == "" || !c.tryBriefly(ctx, sql) {
		return nil
	}
	if _, err := c.findTablesAndChooseRecord(ctx); err != nil {
		return c.ExplainReadError(err)
	}
	return nil
}

func (c *Conn) returnLostStepsSQL() string {
	return "INSERT INTO " + c.recordTable.sql() + " (" + allStepColumns + ") " + selectLostSteps(c.recordTable)
}

// changePersistenceSQL is empty unless a publication has come or gone.
func (c *Conn) changePersistenceSQL() string {
	persistence, exists := c.findPersistence()
	if !exists || persistence.isUnlogged == persistence.isPublished {
		return ""
	}

	table := c.recordTable.sql()
	changeSQL := publication.SetPersistenceSQL(table, persistence.isPublished)
	if persistence.isPublished {
		return changeSQL + "; " + c.buildRecordCopySQL() + ";"
	}
	return c.returnLostStepsSQL() + "; " + changeSQL + "; COMMENT ON TABLE " + table + " IS NULL;"
}

// tryBriefly runs statements in a transaction that hardly waits for a lock, and reports whether it has committed.
func (c *Conn) tryBriefly(ctx context.Context, sql string) bool {
	const transactionSQL = "BEGIN; SET LOCAL lock_timeout = %d; %s; COMMIT"
	err := c.exec(ctx, fmt.Sprintf(transactionSQL, moveLockTimeout.Milliseconds(), sql))
	if err != nil {
		c.rollBack(ctx)
	}
	return err == nil
}

// recordCopySQL must follow each change of a step, in its transaction. It is empty for a logged record.
func (c *Conn) recordCopySQL() string {
	if persistence, _ := c.findPersistence(); !persistence.isUnlogged {
		return ""
	}
	return c.buildRecordCopySQL()
}

func (c *Conn) queueRecordCopy(b *pgx.Batch) {
	if sql := c.recordCopySQL(); sql != "" {
		b.Queue(sql)
	}
}

// buildRecordCopySQL copies the steps that may still have an Undo, the unfinished ones, and those of undone files.
func (c *Conn) buildRecordCopySQL() string {
	const blockSQL = `BEGIN
		EXECUTE pg_catalog.format('COMMENT ON TABLE %%s IS %%L', %[2]s, %[3]s || (
			SELECT pg_catalog.jsonb_agg(s)::text FROM %[1]s s
			WHERE request <> 0 AND (started > pg_catalog.now() - interval '8 days' OR finished IS NULL
				OR name IN (SELECT name FROM %[1]s WHERE down))));
		END`
	table := c.recordTable.sql()
	prefix := ops.QuoteLiteral(history.RecordCopyPrefix)
	return "DO " + ops.QuoteLiteral(fmt.Sprintf(blockSQL, table, ops.QuoteLiteral(table), prefix))
}
