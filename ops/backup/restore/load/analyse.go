package load

import (
	"context"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup/restore"
	"github.com/dbbot/dbbot/ops/backup/restore/dbserver"
	"github.com/dbbot/dbbot/ops/pg/archive"
)

// analysableTablesSQL lists the tables that have planner statistics, largest first. A partitioned table gets the size $1.
const analysableTablesSQL = `SELECT format('%I.%I', nspname, relname),
		CASE relkind WHEN 'p' THEN $1::bigint ELSE pg_catalog.pg_relation_size(c.oid) END
	FROM pg_catalog.pg_class c JOIN pg_catalog.pg_namespace n ON n.oid = relnamespace
	WHERE relkind IN ('r', 'p', 'm') AND nspname NOT LIKE 'pg\_%' AND nspname <> 'information_schema' ORDER BY 2 DESC, c.oid`

type analysableTable struct {
	QuotedName string
	Bytes      int64
}

// analyseTables runs ANALYZE for all tables in idle sessions. Statistics are optional, so a table that cannot be
// analysed only causes a note.
func (r *restoreRun) analyseTables(ctx context.Context) error {
	rows, _ := r.mainSession.Query(ctx, analysableTablesSQL, maxBatchBytes) // CollectRows has its error
	tables, err := pgx.CollectRows(rows, pgx.RowToStructByPos[analysableTable])
	if err != nil {
		return dbserver.ExplainServerError(err)
	}

	for _, batch := range splitIntoBatches(tables, func(t analysableTable) int64 { return t.Bytes }) {
		r.runInIdleSession(ctx, func(conn *pgx.Conn) error {
			r.analyseBatch(ctx, conn, batch)
			return context.Cause(ctx)
		})
	}
	return nil
}

// analyseBatch sets the application's search path, because ANALYZE evaluates the expressions of indexes.
func (r *restoreRun) analyseBatch(ctx context.Context, conn *pgx.Conn, tables []analysableTable) {
	failures, err := archive.ExecBatch(ctx, conn, ops.Map(tables, func(t analysableTable) string {
		return SetSearchPathSQL(r.applicationSearchPath) + "ANALYZE " + t.QuotedName
	}))
	if err != nil {
		failures = slices.Repeat([]error{err}, len(tables))
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	for i, failure := range failures {
		if failure != nil {
			r.unanalysedTables = append(r.unanalysedTables, tables[i].QuotedName+": "+restore.FormatReason(failure))
		}
	}
}
