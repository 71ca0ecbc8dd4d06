package restore

import (
	"context"

	"github.com/jackc/pgx/v5"
)

// analysableTablesSQL lists the tables that have planner statistics as quoted names, largest first.
const analysableTablesSQL = `SELECT format('%I.%I', nspname, relname) FROM pg_catalog.pg_class c JOIN pg_catalog.pg_namespace n ON n.oid = relnamespace
	WHERE relkind IN ('r', 'p', 'm') AND nspname NOT LIKE 'pg\_%' AND nspname <> 'information_schema' ORDER BY relpages DESC, c.oid`

// analyseTables runs ANALYZE for all tables, each in an idle session. Statistics are optional, so a table that cannot
// be analysed only causes a note. ANALYZE evaluates the expressions of indexes, which may need the application's search
// path.
func (r *restoreRun) analyseTables(ctx context.Context) error {
	rows, _ := r.mainSession.Query(ctx, analysableTablesSQL) // CollectRows has its error
	tables, err := pgx.CollectRows(rows, pgx.RowTo[string])
	if err != nil {
		return explainServerError(err)
	}
	for _, table := range tables {
		sql := setSearchPathSQL(r.applicationSearchPath) + "ANALYZE " + table
		r.runInIdleSession(ctx, func(conn *pgx.Conn) error {
			_, err := conn.Exec(ctx, sql)
			if err == nil || ctx.Err() != nil {
				return context.Cause(ctx)
			}
			r.mu.Lock()
			defer r.mu.Unlock()
			r.unanalysedTables = append(r.unanalysedTables, table+": "+formatReason(err))
			return nil
		})
	}
	return nil
}
