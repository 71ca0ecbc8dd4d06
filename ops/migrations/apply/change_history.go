package apply

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/history"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/pg/publication"
)

// HistoryWriter changes the history of a migration tool. It runs none of the migrations' SQL.
type HistoryWriter interface {
	ReadHistory(ctx context.Context) (planner.History, error)
	ForceVersion(ctx context.Context, version string) error
	MarkAppliedOrRolledBack(ctx context.Context, m planner.Migration, applied bool) error
	BaselineMigrations(ctx context.Context, all []planner.Migration) error
	AcceptDifferences(ctx context.Context, all []planner.Migration) error
}

// ForceVersion sets the version of golang-migrate and marks it as clean, without running a migration. An empty version is the
// state before the first migration. Call Lock before. Force returns an *ops.Error, which wraps ops.ErrOutcomeUnclear if
// nobody knows whether the change was committed.
func (c *Conn) ForceVersion(ctx context.Context, version string) error {
	return c.changeHistory(ctx, func(b *pgx.Batch, _ existingTables) {
		queueHistoryStatements(b, planner.SetGolangMigrateVersion(c.toolTable.sql(), version, false)...)
	})
}

// MarkAppliedOrRolledBack marks a failed migration as applied or as rolled back, as prisma migrate resolve and supabase migration
// repair do.
func (c *Conn) MarkAppliedOrRolledBack(ctx context.Context, m planner.Migration, markAsApplied bool) error {
	mark := c.tool().MarkRolledBack
	if markAsApplied {
		mark = c.tool().MarkApplied
	}
	return c.markMigrations(ctx, []planner.Migration{m}, mark)
}

// BaselineMigrations marks migrations as applied without running them, for a database that has their tables already.
func (c *Conn) BaselineMigrations(ctx context.Context, migrations []planner.Migration) error {
	if c.tool().StoresOnlyVersion {
		migrations = migrations[len(migrations)-1:]
	}
	return c.markMigrations(ctx, migrations, c.tool().MarkApplied)
}

// markMigrations runs the statements that mark returns for each migration, in one transaction.
func (c *Conn) markMigrations(
	ctx context.Context, migrations []planner.Migration, mark func(table string, m planner.Migration) []planner.HistoryStatement,
) error {
	return c.changeHistory(ctx, func(b *pgx.Batch, existing existingTables) {
		for _, m := range migrations {
			queueHistoryStatements(b, mark(c.toolTable.sql(), m)...)
			if c.tool().OmitsFailures && existing.hasRecordedSteps() {
				c.queueUnfinishedMarkRemoval(b, m)
			}
		}
		if c.tool().OmitsFailures && existing.hasRecordedSteps() {
			c.queueRecordCopy(b)
		}
	})
}

// acceptedDifferencesTable has the differences between a folder and the migration history that somebody has accepted.
var acceptedDifferencesTable = tableName{recordedStepsTable.schema, history.AcceptedTable}

// AcceptDifferences records that somebody has accepted how the files of these migrations differ from the history.
func (c *Conn) AcceptDifferences(ctx context.Context, migrations []planner.Migration) error {
	existing, err := c.findTablesAndChooseRecord(ctx)
	if err != nil {
		return c.ExplainReadError(err)
	}
	if c.recordTable != recordedStepsTable && !existing.isUsable {
		return &ops.Error{
			Message: "dbbot's role " + ops.PrintableName(c.server.Role) + " may not create a schema in " + c.options.printableName() +
				", which dbbot needs to record this. Nothing was changed.",
			Hint: "GRANT CREATE ON DATABASE " + connect.QuoteIdent(c.server.Database) + " TO " + connect.QuoteIdent(c.server.Role) + ";",
		}
	}
	if err := c.prepareRecord(ctx); err != nil {
		return err
	}

	b := &pgx.Batch{}
	for _, m := range migrations {
		sum := ""
		if m.Up != nil {
			sum = m.Up.Sum
		}
		b.Queue("INSERT INTO "+acceptedDifferencesTable.sql()+` (history, name, sum, request) VALUES ($1, $2, $3, $4)
			ON CONFLICT (history, name) DO UPDATE SET sum = excluded.sum, request = excluded.request, at = now()`,
			c.toolTable.sql(), m.Name, sum, c.options.Request)
	}
	if err := c.queueDriftAcceptance(ctx, b, migrations); err != nil {
		return err
	}

	err = pgx.BeginFunc(ctx, c.conn, func(tx pgx.Tx) error {
		if err := c.createAcceptedTable(ctx, existing); err != nil {
			return err
		}
		return tx.SendBatch(ctx, b).Close()
	})
	return c.historyChangeError(ctx, err)
}

const createAcceptedSQL = `CREATE TABLE IF NOT EXISTS %[1]s (
		history text NOT NULL, name text NOT NULL, sum text NOT NULL,
		request bigint NOT NULL, at timestamptz NOT NULL DEFAULT now(), PRIMARY KEY (history, name));
	GRANT SELECT ON %[1]s TO PUBLIC`

func (c *Conn) createAcceptedTable(ctx context.Context, existing existingTables) error {
	sql := fmt.Sprintf(createAcceptedSQL, acceptedDifferencesTable.sql())
	if !existing.hasSchema {
		sql = createSchemaSQL + "; GRANT USAGE ON SCHEMA dbbot_migrations TO PUBLIC; " + sql
	}
	if err := c.exec(ctx, sql); err != nil {
		return err
	}

	_, err := publication.ExcludeTable(ctx, c.conn, acceptedDifferencesTable.sql())
	return err
}

// changeHistory runs the statements that queueChanges adds, in one transaction. It creates the tool's table if that is
// missing.
func (c *Conn) changeHistory(ctx context.Context, queueChanges func(*pgx.Batch, existingTables)) error {
	existing, err := c.findTablesAndChooseRecord(ctx)
	if err != nil {
		return c.ExplainReadError(err)
	}
	if err := c.prepareRecord(ctx); err != nil {
		return err
	}
	tx, err := c.conn.Begin(ctx)
	if err != nil {
		return c.ExplainReadError(err)
	}
	defer tx.Rollback(context.WithoutCancel(ctx)) // does nothing after the commit
	if err := c.exec(ctx, c.createToolTableSQL(existing)); err != nil {
		return c.historyChangeError(ctx, err)
	}
	b := &pgx.Batch{}
	queueChanges(b, existing)
	if err := tx.SendBatch(ctx, b).Close(); err != nil {
		return c.historyChangeError(ctx, err)
	}
	err = tx.Commit(ctx)
	if err != nil && c.conn.IsClosed() {
		return c.unclearError(err)
	}
	return c.historyChangeError(ctx, err)
}

// historyChangeError returns nil for nil.
func (c *Conn) historyChangeError(ctx context.Context, err error) error {
	switch {
	case err == nil:
		return nil
	case ctx.Err() != nil:
		return c.stoppedError(ctx, "Nothing was changed.")
	case connect.IsLockTimeout(err):
		return &ops.Error{Message: "Another session locks the migration history. Nothing was changed.", Hint: "See /db locks.", Cause: err}
	}
	return &ops.Error{Message: "The migration history could not be changed" + formatReason(err) + ". Nothing was changed.", Cause: err}
}
