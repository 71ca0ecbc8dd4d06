package rehearse

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/review/lint"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/locking"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

// listUsedTables returns the tables that the files have scanned or written in the empty copy. It adds those that queries and
// concurrent indexes name, perhaps without their schema. mayUseOthers is true if some code was not observed.
func (r record) listUsedTables(steps []lint.ParsedStep) (keys []string, mayUseOthers bool) {
	keys = slices.Concat(r.usedTables, r.listTablesWithNewChecks())
	if stop := r.stoppedAt; stop != nil {
		keys = append(keys, ops.Map(stop.neededTables, func(name string) string { return "." + name })...)
		mayUseOthers = true
	}

	for i, step := range steps {
		for n, statement := range step.Script.Statements {
			_, isTraced := r.StatementAt(i, n)
			mayUseOthers = mayUseOthers || !isTraced && schema.RunsUnknownCode(statement)

			for _, s := range statement.ExecutedStatements() {
				if !sqltree.UsesPlanner(s.Node) && (isTraced || s.Node.GetIndexStmt() == nil) {
					continue
				}
				for _, name := range schema.NamesInStatements(s.Node) {
					keys = append(keys, name.Schema+"."+name.Name)
				}
			}
		}
	}

	return ops.SortedUnique(keys), mayUseOthers
}

// recordUse notes what the last statement did with the rows of a relation.
func (l *lockTracer) recordUse(r *watchedRelation, s relationState) {
	scans := s.Scans - r.scans
	table := cmp.Or(l.relations[r.indexedTable], r)
	if scans > 0 || slices.Contains(s.LockModes, locking.RowExclusive) {
		l.usedTables[table.key] = true
	}
	if scans > 0 && !slices.Contains(l.scannedTables, table.key) {
		l.scannedTables = append(l.scannedTables, table.key)
	}

	isSource := slices.Contains(s.LockModes, locking.AccessShare) || slices.Contains(s.LockModes, locking.RowShare)
	if table == r && !isSource {
		r.scansAsTarget += scans
	}
}

// useCounters are PostgreSQL's statistics of a table or an index. Unlike locks, they outlast an error and a COMMIT in a procedure.
type useCounters struct {
	Table          uint32
	Scans, Inserts int64
	Writes         int64 // updated and deleted rows
}

const (
	// waitForStatisticsSQL is for PostgreSQL 14, whose statistics can be half a second old.
	waitForStatisticsSQL = "SELECT pg_sleep(0.6) WHERE current_setting('server_version_num')::int < 150000"
	useCountersSQL       = `SELECT json_object_agg(oid, json_build_object('Table', coalesce(indrelid, oid)::bigint,
			'Scans', pg_stat_get_numscans(oid) + pg_stat_get_xact_numscans(oid),
			'Writes', pg_stat_get_tuples_updated(oid) + pg_stat_get_xact_tuples_updated(oid)
				+ pg_stat_get_tuples_deleted(oid) + pg_stat_get_xact_tuples_deleted(oid),
			'Inserts', pg_stat_get_tuples_inserted(oid) + pg_stat_get_xact_tuples_inserted(oid)))
		FROM pg_class LEFT JOIN pg_index ON indexrelid = oid WHERE oid >= 16384 AND relkind IN ('r', 'm', 'i')`
)

// readUseCounters ends a failed transaction. The counters are exact only if no other session has used the database.
func readUseCounters(ctx context.Context, conn *pgx.Conn) (byOID map[uint32]useCounters, _ error) {
	var batch pgx.Batch
	batch.Queue("ROLLBACK")
	batch.Queue("RESET statement_timeout")
	batch.Queue(connect.CatalogSettingsSQL)
	batch.Queue(waitForStatisticsSQL)
	batch.Queue(useCountersSQL).QueryRow(connect.ScanInto(&byOID))
	err := conn.SendBatch(ctx, &batch).Close()
	return byOID, err
}

// compareUseCounters returns the keys of the tables that the files have used. Those in read may have influenced other tables.
// The others were only the target of a statement, such as CREATE INDEX.
func (l *lockTracer) compareUseCounters(before, after map[uint32]useCounters) (used, read []string) {
	used = slices.Collect(maps.Keys(l.usedTables))
	for oid, counters := range after {
		table := l.relations[counters.Table]
		if table == nil { // the files have created it
			continue
		}

		scans := counters.Scans - before[oid].Scans
		if scans > 0 || counters.Inserts > before[oid].Inserts {
			used = append(used, table.key)
		}
		if oid == counters.Table {
			scans -= table.scansAsTarget
		}
		if scans > 0 {
			read = append(read, table.key)
		}
	}

	for oid, r := range l.relations {
		if _, hasCounters := after[oid]; !hasCounters && r.wasUsed { // the files have dropped it
			read = append(read, cmp.Or(l.relations[r.indexedTable], r).key)
		}
	}
	return used, read
}
