package apply

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/pg/script"
)

// runOperations runs the statements of a migration of Prisma 8 with their checks, in the open transaction.
func (r *run) runOperations(ctx context.Context, p PreparedStep) (failedStatement int, err error) {
	r.skippedOperations = nil
	clear(r.affectedRows) // an earlier attempt may have run an operation that this one skips
	statements, next := p.Script.Statements, 0
	for i, operation := range p.Step.File().Operations {
		first := next
		for next < len(statements) && operation.Contains(statements[next]) {
			next++
		}

		var isDone bool
		check := func() (err error) {
			isDone, err = IsOperationDone(ctx, r.conn, operation)
			if err == nil && !isDone {
				err = requireChecks(ctx, r.conn, operation.Prechecks)
			}
			return err
		}
		reportActivity := func(activity string) { r.reportProgress(p, first, "Prisma's check: "+activity) }
		if err := r.runWatched(ctx, check, reportActivity); err != nil {
			return first, err
		}
		if isDone {
			r.skippedOperations = append(r.skippedOperations, i)
			if err := r.skipWatchedStatements(ctx, p, first, next); err != nil {
				return first, err
			}
			continue
		}

		if failedStatement, err := r.runWatchedStatements(ctx, p, first, next); err != nil {
			return failedStatement, err
		}
		check = func() error { return requireChecks(ctx, r.conn, operation.Postchecks) }
		if err := r.runWatched(ctx, check, reportActivity); err != nil {
			return first, err
		}
	}
	return 0, nil
}

// skipWatchedStatements lets the observer copy the tables that later operations change.
func (r *run) skipWatchedStatements(ctx context.Context, p PreparedStep, first, end int) error {
	for _, n := range p.listWatchedStatements(first, end) {
		if err := r.announceStatement(ctx, p, n, script.Statement{}); err != nil {
			return err
		}
		if err := p.Observer.AfterStatement(ctx, r.conn); err != nil {
			return err
		}
	}
	return nil
}

// IsOperationDone reports whether Prisma would skip an operation. conn must be in a transaction.
func IsOperationDone(ctx context.Context, conn *pgx.Conn, o planner.Operation) (bool, error) {
	err := requireChecks(ctx, conn, o.Postchecks)
	if _, hasFailed := errors.AsType[failedCheckError](err); hasFailed {
		return false, nil
	}
	return err == nil && len(o.Postchecks) > 0, err
}

// failedCheckError has the description of a check that does not hold.
type failedCheckError string

func (f failedCheckError) Error() string {
	return "Prisma's check failed: " + ops.Printable(ops.Redact(string(f)), maxMessageRunes)
}

// requireChecks returns a failedCheckError for the first check that does not hold. Checks can only read, since
// the linter and the card look only at the statements.
func requireChecks(ctx context.Context, conn *pgx.Conn, checks []planner.Query) error {
	for _, check := range checks {
		if parsed := script.Parse([]byte(check.SQL)); len(parsed.Statements) != 1 || parsed.Statements[0].Node.GetSelectStmt() == nil {
			return &ops.Error{Message: "A check in ops.json is not a single SELECT.", Hint: "Correct it in migration.ts, and write ops.json again."}
		}
		if _, err := conn.PgConn().Exec(ctx, "SAVEPOINT dbbot_check; SET LOCAL transaction_read_only = on").ReadAll(); err != nil {
			return err
		}

		holds := false
		rows := conn.PgConn().ExecParams(ctx, check.SQL, nil, nil, nil, nil)
		if rows.NextRow() && len(rows.Values()) > 0 {
			holds = !slices.Contains([]string{"", "f", "false", "0"}, strings.ToLower(string(rows.Values()[0])))
		}
		if _, err := rows.Close(); err != nil {
			return err
		}

		if _, err := conn.PgConn().Exec(ctx, "ROLLBACK TO dbbot_check; RELEASE dbbot_check").ReadAll(); err != nil {
			return err
		}
		if !holds {
			return failedCheckError(check.Description)
		}
	}
	return nil
}

// CheckCanRecordPrisma8 returns an *ops.Error if the role may not write the history of Prisma 8.
func (c *Conn) CheckCanRecordPrisma8(ctx context.Context, layout planner.Prisma8Layout) error {
	schema, tables := layout.Schema, append(layout.WrittenTables(), layout.Schema+".ledger_id_seq")
	var missingRight string
	err := c.Reader().QueryRow(ctx, `SELECT coalesce(min(CASE
			WHEN n.oid IS NULL THEN CASE WHEN NOT has_database_privilege(current_database(), 'CREATE') THEN $3 END
			WHEN c.oid IS NULL THEN CASE WHEN NOT has_schema_privilege(n.oid, 'CREATE') THEN 'CREATE ON SCHEMA ' || $1 END
			WHEN relkind = 'S' THEN CASE WHEN NOT has_sequence_privilege(c.oid, 'USAGE, UPDATE') THEN 'USAGE ON SEQUENCE ' || wanted END
			WHEN NOT (has_table_privilege(c.oid, 'INSERT') AND has_table_privilege(c.oid, 'UPDATE'))
				THEN 'INSERT, UPDATE ON ALL TABLES IN SCHEMA ' || $1 END), '')
		FROM unnest($2::text[]) wanted LEFT JOIN pg_namespace n ON nspname = $1::text
		LEFT JOIN pg_class c ON relnamespace = n.oid AND nspname || '.' || relname = wanted`,
		schema, tables, "CREATE ON DATABASE "+connect.QuoteIdent(c.server.Database)).Scan(&missingRight)
	switch {
	case err != nil:
		return c.ExplainReadError(err)
	case missingRight != "":
		return c.deniedError("write Prisma's history in the schema "+schema, missingRight)
	}
	return nil
}

// CheckCanUndoPrisma8 returns an *ops.Error if the role may not take a migration out of the history of Prisma 8.
func (c *Conn) CheckCanUndoPrisma8(ctx context.Context, layout planner.Prisma8Layout) error {
	const isDeniedSQL = `SELECT EXISTS (SELECT FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
		WHERE nspname = $1::text AND nspname || '.' || relname IN ($1 || '.ledger', $2)
			AND NOT has_table_privilege(c.oid, 'DELETE'))`

	var isDenied bool
	err := c.Reader().QueryRow(ctx, isDeniedSQL, layout.Schema, layout.SignatureTable()).Scan(&isDenied)
	if err != nil {
		return c.ExplainReadError(err)
	}
	if isDenied {
		return c.deniedError("delete from Prisma's history", "DELETE ON ALL TABLES IN SCHEMA "+layout.Schema)
	}
	return nil
}
