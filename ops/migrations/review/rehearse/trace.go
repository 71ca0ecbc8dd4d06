package rehearse

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/review/lint"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/locking"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
	"github.com/dbbot/dbbot/ops/migrations/snapshot"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

// watchedRelation is a relation of the scratch database, as it was when the watcher last read it.
type watchedRelation struct {
	key          string   // its name before the plan, by which the real database knows it
	kind         string   // pg_class.relkind
	indexedTable uint32   // oid of the table, if this is an index
	fileNode     uint32   // its relfilenode
	scans        int64    // sequential scans in this transaction
	lockModes    []string // of the locks that this transaction holds on it
	wasUsed      bool     // a statement has read or written it

	scansAsTarget int64            // by statements that changed or indexed it, in all transactions
	written       lint.WrittenRows // counted like scans
}

// lockTracer finds out after each statement what the transaction has locked, rewritten and scanned.
type lockTracer struct {
	conn      *pgx.Conn
	hasRows   bool                        // the scratch database has a copy of the rows
	relations map[uint32]*watchedRelation // by oid; those that existed before the plan

	writes     *writeCounter   // may be nil
	usedTables map[string]bool // by key: a statement has scanned or written it

	scannedTables []string // keys
}

// firstNormalOID is PostgreSQL's FirstNormalObjectId. Objects with a lower oid belong to the system.
const firstNormalOID = 16384

// newLockTracer reads the relations that exist before the plan.
func newLockTracer(ctx context.Context, c *pgx.Conn, hasRows bool) (*lockTracer, error) {
	w := &lockTracer{conn: c, hasRows: hasRows, relations: map[uint32]*watchedRelation{}, usedTables: map[string]bool{}}
	rows, _ := c.Query(ctx, `SELECT c.oid, n.nspname || '.' || c.relname, c.relkind::text, coalesce(i.indrelid, 0), c.relfilenode
		FROM pg_catalog.pg_class c JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace LEFT JOIN pg_catalog.pg_index i ON i.indexrelid = c.oid
		WHERE c.oid >= $1 AND n.nspname NOT LIKE 'pg\_%' AND c.relkind <> 'c'`, uint32(firstNormalOID))
	var oid uint32
	var r watchedRelation
	_, err := pgx.ForEachRow(rows, []any{&oid, &r.key, &r.kind, &r.indexedTable, &r.fileNode}, func() error {
		w.relations[oid] = new(r)
		return nil
	})
	return w, err
}

// refreshFileNodes reads the file numbers again after changes that were not traced: those outside a transaction, or
// rolled back.
func (l *lockTracer) refreshFileNodes(ctx context.Context) error {
	rows, _ := l.conn.Query(ctx, "SELECT oid, relfilenode FROM pg_catalog.pg_class WHERE oid >= $1", uint32(firstNormalOID))
	fileNodes, err := connect.CollectMap[uint32, uint32](rows)
	for oid, fileNode := range fileNodes {
		if r := l.relations[oid]; r != nil {
			r.fileNode = fileNode
		}
	}
	return err
}

// relationState describes a relation that the transaction has locked.
type relationState struct {
	OID       uint32
	LockModes []string
	FileNode  uint32 // 0 if the relation no longer exists
	Scans     int64
	lint.WrittenRows
}

// resetLocksAndScanCounts forgets the locks of the previous transaction, and reads how often each relation was scanned. PostgreSQL
// continues these counters in the next transaction if the session has not published them yet. firstSQL runs before that, in
// the same round trip.
func (l *lockTracer) resetLocksAndScanCounts(ctx context.Context, firstSQL ...string) error {
	for _, r := range l.relations {
		r.lockModes, r.scans, r.written = nil, 0, lint.WrittenRows{}
	}

	var batch pgx.Batch
	for _, sql := range firstSQL {
		batch.Queue(sql)
	}
	l.writes.queueBegin(&batch, len(firstSQL) > 0 || l.conn.PgConn().TxStatus() != 'I')
	const countersSQL = `SELECT relid, seq_scan, n_tup_ins, n_tup_upd, n_tup_del
		FROM pg_catalog.pg_stat_xact_user_tables WHERE seq_scan + n_tup_ins + n_tup_upd + n_tup_del > 0`
	batch.Queue(countersSQL).Query(func(rows pgx.Rows) error {
		var s relationState
		_, err := pgx.ForEachRow(rows, []any{&s.OID, &s.Scans, &s.Inserted, &s.Updated, &s.Deleted}, func() error {
			if r := l.relations[s.OID]; r != nil {
				r.scans = s.Scans
				r.written = s.WrittenRows
			}
			return nil
		})
		return err
	})
	queueExtensionCheck(&batch)
	return l.conn.SendBatch(ctx, &batch).Close()
}

// traceLastStatement returns what the last successful statement has locked, rewritten and scanned. Call it before the
// transaction ends. isTruncate says that new files are empty, so that nothing was rewritten or scanned. It follows
// each statement, so it also looks for a real extension.
func (l *lockTracer) traceLastStatement(ctx context.Context, isTruncate bool) (lint.StatementTrace, error) {
	trace := lint.StatementTrace{HadRows: l.hasRows, HeldModes: map[string]string{}}
	trace.WrittenRows = map[string]lint.WrittenRows{}

	var states []relationState
	var batch pgx.Batch
	queueStructs(&batch, &states, lockedRelationsSQL, uint32(firstNormalOID))
	queueExtensionCheck(&batch)
	if err := l.conn.SendBatch(ctx, &batch).Close(); err != nil {
		return trace, err
	}

	strongestModes := map[uint32]string{} // by oid
	for _, s := range states {
		strongestModes[s.OID] = locking.StrongestMode(s.LockModes)
	}
	for _, s := range states {
		r := l.relations[s.OID]
		if r == nil {
			continue // The plan has created this relation, so nobody else uses it.
		}
		r.wasUsed = r.wasUsed || ops.ContainsAny(s.LockModes, modesOfQueries)
		if !isTruncate {
			l.recordUse(r, s)
		}
		if len(r.lockModes) > 0 {
			trace.HeldModes[r.key] = locking.StrongestMode(r.lockModes)
		}
		lock := r.detectStatementLock(s, isTruncate)
		isIndex := r.indexedTable != 0
		tableMode := strongestModes[r.indexedTable]
		isCoveredByTable := isIndex && locking.StrongestMode([]string{tableMode, lock.Mode}) == tableMode
		hasEffect := lock.Mode != "" || lock.Rewrite || lock.Scan
		if hasEffect && lock.Mode != locking.AccessShare && !isCoveredByTable {
			trace.Locks = append(trace.Locks, lock)
		}
		if l.hasRows && slices.Contains(s.LockModes, locking.RowExclusive) {
			trace.WrittenRows[r.key] = lint.WrittenRows{
				Inserted: s.Inserted - r.written.Inserted,
				Updated:  s.Updated - r.written.Updated,
				Deleted:  s.Deleted - r.written.Deleted,
			}
		}
		r.lockModes = s.LockModes
		r.fileNode = s.FileNode
		r.scans = s.Scans
		r.written = s.WrittenRows
	}
	slices.SortFunc(trace.Locks, func(a, b locking.Lock) int { return strings.Compare(a.Relation, b.Relation) })
	return trace, nil
}

var modesOfQueries = []string{locking.AccessShare, locking.RowShare, locking.RowExclusive}

// listUsedRelations returns the keys of the relations that the traced statements have read or written.
func (l *lockTracer) listUsedRelations() (keys []string) {
	for _, r := range l.relations {
		if r.wasUsed {
			keys = append(keys, r.key)
		}
	}
	return keys
}

const lockedRelationsSQL = `SELECT l.relation, l.modes, coalesce(c.relfilenode, 0),
			coalesce(pg_catalog.pg_stat_get_xact_numscans(l.relation), 0),
			pg_catalog.pg_stat_get_xact_tuples_inserted(l.relation),
			pg_catalog.pg_stat_get_xact_tuples_updated(l.relation),
			pg_catalog.pg_stat_get_xact_tuples_deleted(l.relation)
		FROM (SELECT relation, array_agg(replace(mode, 'Lock', '')) AS modes FROM pg_catalog.pg_locks
			WHERE locktype = 'relation' AND pid = pg_catalog.pg_backend_pid() AND granted AND relation >= $1
			AND database = (SELECT oid FROM pg_catalog.pg_database WHERE datname = pg_catalog.current_database()) GROUP BY relation) l
		LEFT JOIN pg_catalog.pg_class c ON c.oid = l.relation`

// detectStatementLock returns what the last statement did to the relation: its new lock, and whether it rewrote or scanned the relation.
func (w *watchedRelation) detectStatementLock(s relationState, isTruncate bool) locking.Lock {
	newModes := ops.Subtract(s.LockModes, w.lockModes)
	lock := locking.Lock{Relation: w.key, Mode: locking.StrongestMode(newModes)}
	if isTruncate {
		return lock
	}
	hasNewFile := s.FileNode != w.fileNode && s.FileNode != 0
	isSequence := w.kind == "S"
	lock.Rewrite = hasNewFile && !isSequence
	lock.Scan = s.Scans > w.scans && w.indexedTable == 0
	if lock.Rewrite { // A rewrite needs the strongest lock, even if the transaction held that before.
		lock.Mode = locking.StrongestMode(s.LockModes)
	}
	return lock
}

const clearSearchPathSQL = "SET search_path = ''"

// unreportedKinds are kinds of objects whose changes are only a part of other changes.
var unreportedKinds = []string{"version", "order of columns", "parent of", "enum value"}

// maxChanges limits the listed changes. People judge a larger plan by its files.
const maxChanges = 500

// compareSchemas returns the differences between two schemas. If a table was created or dropped, it does not list the
// table's parts.
func compareSchemas(before, after snapshot.Schema) []Change {
	var changes []Change
	created, dropped, changed := snapshot.Compare(before, after)
	for action, objects := range map[Action][]snapshot.Object{Added: created, Removed: dropped, Altered: changed} {
		for _, o := range objects {
			if !slices.Contains(unreportedKinds, o.Kind) {
				name := ops.PrintableName(strings.TrimPrefix(o.Name, "public."))
				changes = append(changes, Change{Action: action, Kind: o.Kind, Name: name})
			}
		}
	}

	slices.SortFunc(changes, func(a, b Change) int {
		return cmp.Or(cmp.Compare(a.Action, b.Action), cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Name, b.Name))
	})
	return changes[:min(len(changes), maxChanges)]
}

// listUsedTables returns the tables that the files have scanned or written in the empty copy. It adds those that
// queries and concurrent indexes name, perhaps without their schema. mayUseOthers is true if some code was not
// observed.
func (r record) listUsedTables(steps []lint.ParsedStep) (keys []string, mayUseOthers bool) {
	keys = slices.Concat(r.usedTables, r.listTablesWithNewChecks())
	if stop := r.stoppedAt; stop != nil {
		keys = append(keys, ops.Map(stop.neededTables, func(name string) string { return "." + name })...)
		mayUseOthers = true
	}

	for i, step := range steps {
		for n, statement := range step.Script.Statements {
			_, isTraced := r.StatementAt(i, n)
			mayUseOthers = mayUseOthers || (!isTraced && schema.RunsUnknownCode(statement))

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

// useCounters are PostgreSQL's statistics of a table or an index. Unlike locks, they outlast an error and a COMMIT in a
// procedure.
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

// compareUseCounters returns the keys of the tables that the files have used. Those in read may have influenced other
// tables. The others were only the target of a statement, such as CREATE INDEX.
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
