package rehearse

import (
	"context"
	"errors"
	"fmt"

	"github.com/jackc/pgerrcode"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/review/compare"
	"github.com/dbbot/dbbot/ops/migrations/review/lint"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
	"github.com/dbbot/dbbot/ops/migrations/review/probe"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

// A new trigger, or a constraint that is NOT VALID, meets the existing rows only when the application updates them.

const (
	updateTimeout = "3s"
	// updateEveryRowSQL names all columns, because a trigger can be limited to some.
	updateEveryRowSQL = `DO $$ DECLARE target regclass := current_setting('dbbot.table'); BEGIN
		EXECUTE (SELECT format('UPDATE %s SET %s', target, string_agg(format('%1$I = %1$I', attname), ', ')) FROM pg_attribute
			WHERE attrelid = target AND attnum > 0 AND NOT attisdropped AND attgenerated = '' AND attidentity = '');
	END $$`
)

func (o *Observation) listTablesWithNewChecks() []string {
	if o.Comparison == nil {
		return nil
	}
	return o.Comparison.TablesWithNewChecks
}

// tryLaterUpdates updates the rows after the files have succeeded, and undoes that.
func (r *rowTrial) tryLaterUpdates(ctx context.Context) {
	keys := r.onSchema.listTablesWithNewChecks()
	if len(keys) == 0 || dropExternalObjects(ctx, r.db.conn, &missingObjects{}) != nil {
		return
	}

	for _, key := range keys {
		schemaName, name := schema.SplitKey(key)
		settings := connect.TransactionSettingsSQL(map[string]string{
			"dbbot.table":       sqltree.TableSQL(schemaName, name),
			"search_path":       r.db.job.real.currentSchemas,
			"statement_timeout": updateTimeout,
		})
		err := connect.ExecScript(ctx, r.db.conn, "ROLLBACK", "BEGIN", settings, updateEveryRowSQL, "ROLLBACK")
		exceedsTempFiles := connect.SQLState(err) == pgerrcode.ConfigurationLimitExceeded
		if exceedsTempFiles || (err != nil && wasInterrupted(ctx, r.db.conn, err)) {
			r.untriedUpdates = append(r.untriedUpdates, schema.DisplayName(key))
			continue
		}

		if serverError, isOfServer := errors.AsType[*pgconn.PgError](err); isOfServer && r.isCausedByFiles(serverError, name) {
			message := ops.RedactedExcerpt(r.removeValues(Failure{serverError: serverError}).Message)
			if pgerrcode.IsDataException(serverError.Code) {
				message = "in " + ops.PrintableName(probe.FindFunctionName(serverError.Where)) + ", " + message
			}
			r.failedUpdates = append(r.failedUpdates, lint.Finding{
				Rule: lint.BrokenCodeRule, Level: lint.Warning, Table: key, Why: "dbbot tried it on a copy of the rows.",
				Message: fmt.Sprintf("Updates of some existing rows in %s will fail: %s.", compare.TableKey(key), message),
			})
		}
	}
}

// isCausedByFiles is true for a value that a constraint or a function of the files refuses. Other errors may come from
// tables that the copy lacks, or from a caller who has not signed in.
func (r *rowTrial) isCausedByFiles(e *pgconn.PgError, table string) bool {
	function := probe.FindFunctionName(e.Where)
	switch e.Code {
	case pgerrcode.CheckViolation:
		return e.TableName == table && containsName(fmt.Sprint(r.onSchema.Schema.Changes), e.ConstraintName)
	case pgerrcode.DivisionByZero, pgerrcode.NullValueNotAllowedDataException:
		return false
	}
	return pgerrcode.IsDataException(e.Code) && e.Routine != "exec_stmt_raise" && containsName(joinFiles(r.steps), function)
}
