package rehearse

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"
	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/lazyregexp"
	"github.com/dbbot/dbbot/ops/migrations/review/gap"
	"github.com/dbbot/dbbot/ops/migrations/review/lint"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

const (
	// maxWorkloadStatements limits the statements that run beside the files, each in its own session.
	maxWorkloadStatements = 6
	// maxWorkloadAttempts limits the statements that dbbot tries, because some fail with the values of an existing row.
	maxWorkloadAttempts = 30
	// workloadInterval is the time between two runs of a statement. More load would slow down the files.
	workloadInterval = 50 * time.Millisecond
	// maxWorkloadStatementTime excludes slow statements, for whose locks the files would have to wait.
	maxWorkloadStatementTime = 200 * time.Millisecond
)

// workloadStatement is a frequent statement of the application, with values of the copy as parameters.
type workloadStatement struct {
	table   string // without its schema
	isWrite bool
	sql     string
	conn    *pgx.Conn
	usual   time.Duration // without the migration
	longest time.Duration
}

// runBesideWorkload runs the files together with the application's most frequent reads and writes of the same tables.
// It records the longest wait for each table, and the rows that the files have written.
func (t *trial) runBesideWorkload(ctx context.Context, runner *fileRunner) error {
	started := t.openWorkload(ctx, withDatabase(t.db.server.connectOptions, t.db.server.database))
	untilStopped, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	for _, w := range started {
		running.Go(func() { w.repeat(ctx, untilStopped) })
	}
	if len(started) == 0 {
		unmeasured := gap.New(gap.NoWorkload)
		if err := t.db.job.workload.ReadErr; err != nil {
			unmeasured.Err = err
		}
		t.Gaps.Add(gap.Waits, unmeasured)
	}

	runner.writes = &writeCounter{byTable: map[string]lint.WrittenRows{}}
	before := runner.measureOwnTime()
	err := runner.runSteps(ctx, t.steps)
	ownTime := runner.measureOwnTime() - before
	cancel()
	running.Wait()

	t.MeasuredWaits = map[string]time.Duration{}
	for _, w := range started {
		t.MeasuredWaits[w.table] = max(t.MeasuredWaits[w.table], min(w.longest-w.usual, ownTime))
	}
	if err == nil && t.allStepsPassed() {
		t.WrittenRows = runner.writes.getCounts()
	}
	return err
}

// openWorkload opens a session for the most frequent read and the most frequent write that work in the copy, for each table that the files name.
func (t *trial) openWorkload(ctx context.Context, copyOptions connect.Options) (chosen []*workloadStatement) {
	if _, err := t.db.conn.Exec(ctx, t.db.settingsSQL()); err != nil { // the statements need the search path
		return nil
	}
	used := lint.MentionedRelations(t.steps)
	attempts := 0
	for _, recorded := range t.db.job.workload.Statements {
		query := recorded.Text
		n := schema.ParseStatement(query)
		isWrite := n.GetInsertStmt() != nil || n.GetUpdateStmt() != nil || n.GetDeleteStmt() != nil
		if !isWrite && n.GetSelectStmt() == nil || externalCall.MatchString(query) {
			continue
		}
		for _, name := range schema.NamesInStatements(n) {
			isChosen := func(w *workloadStatement) bool { return w.table == name.Name && w.isWrite == isWrite }
			isFull := len(chosen) == maxWorkloadStatements || attempts == maxWorkloadAttempts
			if !slices.Contains(used, name.Name) || isFull || slices.ContainsFunc(chosen, isChosen) {
				continue
			}
			attempts++
			sql, sqlErr := fillParameters(ctx, t.db.conn, query, n, sqltree.TableSQL(name.Schema, name.Name))
			w := &workloadStatement{table: name.Name, isWrite: isWrite, sql: sql}
			if sqlErr == nil && w.open(ctx, copyOptions) == nil {
				chosen = append(chosen, w)
			}
		}
	}
	return chosen
}

var parameterPattern, offsetPattern = lazyregexp.New(`\$(\d+)`), lazyregexp.New(`(?i)\boffset\s+\$\d+`)

// fillParameters replaces each parameter with the value that its column has in a row of the copy. Other parameters, such as a LIMIT, get
// the value 1, and an OFFSET gets 0.
func fillParameters(
	ctx context.Context, conn *pgx.Conn, query string, n *pg.Node, table string,
) (sql string, err error) {
	columns := parameterColumns(n)
	const valuesOfRow = "pg_catalog.json_each_text(pg_catalog.row_to_json(t))"
	valuesSQL := "SELECT key, pg_catalog.quote_nullable(value) FROM (SELECT * FROM " + table + " LIMIT 1) t, "
	rows, _ := conn.Query(ctx, valuesSQL+valuesOfRow)
	values, err := connect.CollectMap[string, string](rows)
	query = offsetPattern.ReplaceAllString(query, "OFFSET 0")
	sql = parameterPattern.ReplaceAllStringFunc(query, func(parameter string) string {
		number, _ := strconv.Atoi(parameter[1:])
		return cmp.Or(values[columns[int32(number)]], "'1'")
	})
	return sql, err
}

// parameterColumns returns the columns with which parameters are compared, or to which they are assigned, by the number of the parameter.
func parameterColumns(n *pg.Node) map[int32]string {
	columns := map[int32]string{}
	sqltree.VisitColumnValues(n, func(column string, value *pg.Node) {
		if p := sqltree.WithoutCast(value).GetParamRef(); p != nil && column != "" {
			columns[p.GetNumber()] = column
		}
	})
	return columns
}

// open connects to the copy and runs the statement for the first time. It refuses statements that fail or are slow.
func (w *workloadStatement) open(ctx context.Context, o connect.Options) (err error) {
	o.Settings = map[string]string{"statement_timeout": milliseconds(rowRehearsalTimeout)}
	w.conn, err = connect.Open(ctx, o)
	if err != nil {
		return err
	}
	firstRunsCtx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	for range 2 { // the first run reads from the disk
		w.usual, err = w.run(firstRunsCtx)
	}
	if err == nil && w.usual > maxWorkloadStatementTime {
		err = errors.New("the statement is slow")
	}
	if err != nil {
		connect.Close(w.conn)
	}
	return err
}

// run runs the statement and undoes it.
func (w *workloadStatement) run(ctx context.Context) (took time.Duration, err error) {
	startedAt := time.Now()
	_, err = w.conn.Exec(ctx, "BEGIN; "+strings.TrimSuffix(strings.TrimSpace(w.sql), ";")+"; ROLLBACK", pgx.QueryExecModeSimpleProtocol)
	took = time.Since(startedAt)
	if err != nil && !w.conn.IsClosed() {
		_, _ = w.conn.Exec(ctx, "ROLLBACK")
	}
	return took, err
}

// repeat runs the statement until untilStopped ends, or until a file has changed the schema so that it fails. It lets the last run finish.
func (w *workloadStatement) repeat(ctx, untilStopped context.Context) {
	defer connect.Close(w.conn)
	for ops.Sleep(untilStopped, workloadInterval) {
		took, err := w.run(ctx)
		w.longest = max(w.longest, took)
		if err != nil {
			return
		}
	}
}

// writeCounter adds up the rows that the committed transactions of a session have written, also through functions,
// triggers and foreign keys. A nil counter does nothing.
type writeCounter struct {
	byTable      map[string]lint.WrittenRows
	atBegin      map[uint32]lint.WrittenRows // by oid; nil outside a transaction
	isIncomplete bool                        // some code has committed by itself
}

// writtenRowsSQL names a partition's root. PostgreSQL's counters can include those of earlier transactions.
const writtenRowsSQL = `SELECT s.relid, root.oid, n.nspname || '.' || root.relname, n_tup_ins, n_tup_upd, n_tup_del
	FROM pg_catalog.pg_stat_xact_user_tables s
		JOIN pg_catalog.pg_class root ON root.oid = coalesce(pg_catalog.pg_partition_root(s.relid), s.relid)
		JOIN pg_catalog.pg_namespace n ON n.oid = root.relnamespace
	WHERE root.relkind IN ('r', 'p') AND root.relpersistence <> 't' AND (n_tup_ins + n_tup_upd + n_tup_del > 0
		OR s.relid IN (SELECT relation FROM pg_catalog.pg_locks
			WHERE pid = pg_catalog.pg_backend_pid() AND mode = 'RowExclusiveLock'))`

// writtenTable is a row of writtenRowsSQL.
type writtenTable struct {
	OID, RootOID uint32
	RootKey      string
	lint.WrittenRows
}

// queueBegin reads the counters with which a transaction begins, unless it has done that.
func (w *writeCounter) queueBegin(batch *pgx.Batch, isInTransaction bool) {
	switch {
	case w == nil:
	case !isInTransaction: // it may have been rolled back
		w.atBegin = nil
	case w.atBegin == nil:
		w.atBegin = map[uint32]lint.WrittenRows{}
		queueVisit(batch, writtenRowsSQL, func(t writtenTable) { w.atBegin[t.OID] = t.WrittenRows })
	}
}

// queueCommit adds the writes of the transaction. A table of oldRelations keeps its name from before the files.
func (w *writeCounter) queueCommit(batch *pgx.Batch, oldRelations map[uint32]*watchedRelation) {
	if w == nil || w.atBegin == nil {
		return
	}

	atBegin := w.atBegin
	w.atBegin = nil
	queueVisit(batch, writtenRowsSQL, func(t writtenTable) {
		if old := oldRelations[t.RootOID]; old != nil {
			t.RootKey = old.key
		}
		if isUndoTable(t.RootKey) {
			return
		}

		sum := w.byTable[t.RootKey]
		sum.Inserted += max(0, t.Inserted-atBegin[t.OID].Inserted)
		sum.Updated += max(0, t.Updated-atBegin[t.OID].Updated)
		sum.Deleted += max(0, t.Deleted-atBegin[t.OID].Deleted)
		w.byTable[t.RootKey] = sum
	})
}

func (w *writeCounter) markIncomplete() {
	if w != nil {
		w.isIncomplete = true
	}
}

// getCounts returns nil unless all writes were counted.
func (w *writeCounter) getCounts() map[string]lint.WrittenRows {
	if w == nil || w.isIncomplete {
		return nil
	}
	return w.byTable
}
