package apply

import (
	"context"
	_ "embed"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrate/lint"
	"github.com/dbbot/dbbot/ops/migrate/lint/schema"
	"github.com/dbbot/dbbot/ops/postgres/connect"

	"github.com/jackc/pgerrcode"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
)

//go:embed facts.sql
var factsSQL string

// ReadFacts reads what the linter needs to know about the named relations, which may include indexes, and about related
// tables. nil means all relations. EstimateChangedRows tells how many rows the statements would change. ReadFacts
// returns an *ops.Error.
func (c *Conn) ReadFacts(ctx context.Context, relationNames []string) (facts schema.Facts, _ error) {
	ctx, cancel := context.WithTimeout(ctx, historyReadTimeout)
	defer cancel()
	if err := c.queryReadOnly(ctx, historyReadTimeout, &facts, factsSQL, relationNames, false); err != nil {
		return facts, c.explainReadError(err)
	}
	facts.SearchPath, facts.Tool = c.searchPath, c.options.Tool
	c.correctRowEstimates(ctx, facts.Tables)
	c.measureRecentUse(ctx, facts.Tables)
	return facts, nil
}

// ReadAccess reads only who can access the objects of a database.
func ReadAccess(ctx context.Context, conn *pgx.Conn) (facts schema.Facts, err error) {
	err = conn.QueryRow(ctx, factsSQL, nil, true).Scan(&facts)
	return facts, err
}

// ReadPlanFacts is like ReadFacts. It also asks PostgreSQL about the rows, names and types in the statements of the steps.
func (c *Conn) ReadPlanFacts(ctx context.Context, relationNames []string, steps []lint.ParsedStep) (schema.Facts, error) {
	facts, err := c.ReadFacts(ctx, relationNames)
	if err == nil {
		facts.EstimatedRows = c.EstimateChangedRows(ctx, lint.RowEstimateQueries(steps, facts))
		queries := lint.ListFactQueries(steps, facts)
		facts.AnalyzedQueries = c.AnalyzeQueries(ctx, queries.ToAnalyze)
		facts.CountedRows = c.CountRows(ctx, queries.RowCounts)
	}
	return facts, err
}

// queryReadOnly reads one value in a read-only transaction of its own, in one round trip, and waits for a lock at most
// lockTimeout. It disables the JIT compiler, which takes longer for a catalogue query than the query itself.
func (c *Conn) queryReadOnly(ctx context.Context, lockTimeout time.Duration, result any, sql string, args ...any) error {
	return c.queryReadOnlyWithSetting(ctx, "SET LOCAL jit = off", lockTimeout, result, sql, args...)
}

// queryReadOnlyWithSetting does the same with the given SQL instead of disabling the JIT compiler.
func (c *Conn) queryReadOnlyWithSetting(
	ctx context.Context, settingSQL string, lockTimeout time.Duration, result any, sql string, args ...any,
) error {
	var batch pgx.Batch
	batch.Queue("BEGIN READ ONLY")
	batch.Queue(settingSQL)
	batch.Queue(fmt.Sprintf("SET LOCAL lock_timeout = %d", lockTimeout.Milliseconds()))
	batch.Queue(sql, args...).Query(func(rows pgx.Rows) error {
		_, err := pgx.ForEachRow(rows, []any{result}, func() error { return nil }) // a query without rows is no error
		return err
	})
	batch.Queue("ROLLBACK")
	err := c.conn.SendBatch(ctx, &batch).Close()
	if err != nil && !c.conn.IsClosed() { // After an error the server skips the ROLLBACK of the batch.
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), closeTimeout)
		defer cancel()
		_, _ = c.conn.Exec(ctx, "ROLLBACK")
	}
	return err
}

// smallTableRowsSQL counts the rows of small tables, because the catalogue's estimates are often wrong for them. It reads
// only tables that nobody has locked, that this role may read, and whose row security does not apply to it.
const smallTableRowsSQL = `WITH free AS MATERIALIZED (
	SELECT c.oid, n.nspname, c.relname FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
	WHERE n.nspname || '.' || c.relname = ANY ($1) AND c.relkind = 'r' AND c.relpages <= 128 AND NOT row_security_active(c.oid)
	AND has_table_privilege(c.oid, 'SELECT') AND has_schema_privilege(n.oid, 'USAGE')
	AND NOT EXISTS (SELECT FROM pg_locks l WHERE l.relation = c.oid AND l.mode = 'AccessExclusiveLock'))
	SELECT json_object_agg(nspname || '.' || relname,
		(xpath('/table/row/n/text()', query_to_xml(format('SELECT count(*) AS n FROM ONLY %I.%I', nspname, relname), false, false, '')))[1]::text::bigint)
	FROM free WHERE pg_relation_size(oid) <= 128 * 8192`

// correctRowEstimates corrects the estimates of small tables. If the tables cannot be read, the estimates stay.
func (c *Conn) correctRowEstimates(ctx context.Context, tables map[string]schema.Table) {
	var countsByTable map[string]int64
	err := c.queryReadOnly(ctx, explainLockTimeout, &countsByTable, smallTableRowsSQL, slices.Collect(maps.Keys(tables)))
	if err != nil {
		return
	}
	for key, count := range countsByTable {
		t := tables[key]
		t.Rows, t.IsCounted = count, true
		if count == 0 {
			t.Bytes = 0
		}
		tables[key] = t
	}
}

// tableUseSQL reads the counters from which ScansPerSecond and WritesPerSecond are computed.
const tableUseSQL = `SELECT json_object_agg(schemaname || '.' || relname,
	ARRAY[coalesce(seq_scan, 0) + coalesce(idx_scan, 0), n_tup_ins + n_tup_upd + n_tup_del])
	FROM pg_stat_user_tables WHERE schemaname || '.' || relname = ANY ($1)`

// recentActivitySQL finds out whether any other client was active in this database lately. It counts sessions whose
// activity this role may not see.
const recentActivitySQL = `SELECT EXISTS (SELECT FROM pg_stat_activity
	WHERE datname = current_database() AND backend_type = 'client backend' AND application_name NOT LIKE 'dbbot%'
	AND (state IS NULL OR state = 'active' OR state_change > now() - interval '3 seconds'))`

// useSampleDuration is how long dbbot watches the use of the tables. Sessions publish their counters once a second.
const useSampleDuration = 1200 * time.Millisecond

// measureRecentUse replaces a table's average use since the server began to count by its current use, if that is higher
// or if the average looks busy. A table may have been filled an hour ago and be quiet now, or the reverse.
func (c *Conn) measureRecentUse(ctx context.Context, tables map[string]schema.Table) {
	if len(tables) == 0 {
		return
	}
	var hasActivity bool
	if err := c.conn.QueryRow(ctx, recentActivitySQL).Scan(&hasActivity); err != nil {
		return
	}
	keys := slices.Collect(maps.Keys(tables))
	var before, after map[string][2]float64 // scans and writes, by table
	seconds := useSampleDuration.Seconds()
	if hasActivity {
		err := c.queryReadOnly(ctx, explainLockTimeout, &before, tableUseSQL, keys)
		startedAt := time.Now()
		if err != nil || !ops.Sleep(ctx, useSampleDuration) {
			return
		}
		if err := c.queryReadOnly(ctx, explainLockTimeout, &after, tableUseSQL, keys); err != nil {
			return
		}
		seconds = time.Since(startedAt).Seconds()
	}
	for key, t := range tables {
		scans := (after[key][0] - before[key][0]) / seconds
		writes := (after[key][1] - before[key][1]) / seconds
		averageUse := t.ScansPerSecond + t.WritesPerSecond
		if averageUse >= schema.BusyRate || scans+writes > averageUse {
			t.ScansPerSecond, t.WritesPerSecond = scans, writes
			tables[key] = t
		}
	}
}

const (
	// maxExplained limits the statements of one plan for which dbbot asks the planner.
	maxExplained = 50
	// explainTimeout limits the time for all of them, so that people get the plan at once. The remaining statements get
	// no estimate.
	explainTimeout = time.Second
	// explainLockTimeout limits the wait for a locked table, because EXPLAIN takes the same locks as the statement.
	explainLockTimeout = 50 * time.Millisecond
)

// EstimateChangedRows asks PostgreSQL's planner how many rows each statement would write. It uses EXPLAIN, which does
// not run the statement, in a read-only transaction, because the planner calls functions that are declared immutable or
// stable. The result omits statements that cannot be planned now, for example because an earlier file creates their
// column.
func (c *Conn) EstimateChangedRows(ctx context.Context, statements []string) (rowsByStatement map[string]int64) {
	ctx, cancel := context.WithTimeout(ctx, explainTimeout)
	defer cancel()
	rows := map[string]int64{}
	for _, sql := range statements[:min(len(statements), maxExplained)] {
		if n, err := c.estimateAffectedRows(ctx, sql); err == nil {
			rows[sql] = n
		}
		if ctx.Err() != nil || c.conn.IsClosed() {
			break
		}
	}
	return rows
}

// AnalyzeQueries lets PostgreSQL analyze the names and types in queries, without running or planning them. For each query, the result has
// the error, or "" if there is none. It omits queries for which this role lacks a privilege, or which take too long.
func (c *Conn) AnalyzeQueries(ctx context.Context, queries []string) (errorsByQuery map[string]string) {
	ctx, cancel := context.WithTimeout(ctx, explainTimeout)
	defer cancel()
	results := map[string]string{}
	for _, sql := range queries {
		if ctx.Err() != nil || c.conn.IsClosed() {
			break
		}
		_ = c.RunReadOnly(ctx, func(ctx context.Context, tx *pgx.Conn) error {
			_, err := tx.PgConn().Prepare(ctx, "", sql, nil)
			refusal, isRefused := errors.AsType[*pgconn.PgError](err)
			if err == nil {
				results[sql] = ""
			} else if isRefused && isWrongQuery(refusal.Code) {
				results[sql] = refusal.Message
			}
			return err
		})
	}
	return results
}

// isWrongQuery reports whether a name or a value in a query is wrong. Another role, or a value for a placeholder such as $1, would not help.
func isWrongQuery(code string) bool {
	isInconclusive := slices.Contains([]string{pgerrcode.InsufficientPrivilege, pgerrcode.UndefinedParameter, pgerrcode.IndeterminateDatatype}, code)
	return !isInconclusive && (pgerrcode.IsSyntaxErrororAccessRuleViolation(code) || pgerrcode.IsDataException(code) || pgerrcode.IsInvalidSchemaName(code))
}

// countTimeout limits all calls of one CountRows.
const countTimeout = 2 * time.Second

// CountRows runs queries that count rows, without waiting for locks. The result omits queries that failed, and has
// lint.CountTimedOut for those that would take too long.
func (c *Conn) CountRows(ctx context.Context, countQueries []string) (countsByQuery map[string]int64) {
	countUntil := time.Now().Add(countTimeout)
	if deadline, hasDeadline := ctx.Deadline(); hasDeadline {
		latest := deadline.Add(-closeTimeout / 2)
		if latest.Before(countUntil) {
			countUntil = latest
		}
	}
	counts := map[string]int64{}
	for _, sql := range countQueries {
		var n int64
		// With row_security = off, PostgreSQL refuses the query instead of counting only the rows that this role may see.
		settingsSQL := fmt.Sprintf("SELECT set_config('statement_timeout', '%d', true), set_config('row_security', 'off', true)",
			max(1, time.Until(countUntil).Milliseconds()))
		markedSQL := strings.Replace(sql, " ", " /* dbbot */ ", 1) // so that nobody takes it for a statement of the application
		err := c.queryReadOnlyWithSetting(ctx, settingsSQL, explainLockTimeout, &n, markedSQL)
		if connect.SQLState(err) == pgerrcode.QueryCanceled {
			n, err = lint.CountTimedOut, nil
		}
		if err == nil {
			counts[sql] = n
		}
	}
	return counts
}

// estimateAffectedRows asks the planner about one statement. The extended protocol refuses a text with a second one.
func (c *Conn) estimateAffectedRows(ctx context.Context, sql string) (int64, error) {
	var plans []struct{ Plan planNode }
	err := c.queryReadOnlyWithSetting(ctx, c.roleSearchPathSQL(), explainLockTimeout, &plans, "EXPLAIN (FORMAT JSON) "+sql)
	if err != nil {
		return 0, err
	}
	sum := 0.0
	for _, p := range plans { // Rewrite rules can cause several plans.
		sum += p.Plan.writtenRows()
	}
	// A plain query may replace a statement that cannot be planned yet.
	isQuery := len(plans) == 1 && plans[0].Plan.Type != "ModifyTable"
	if sum == 0 && isQuery {
		sum = plans[0].Plan.Rows
	}
	return int64(min(sum, math.MaxInt64/2)), nil
}

// planNode is a node in the output of EXPLAIN.
type planNode struct {
	Type               string  `json:"Node Type"`
	ParentRelationship string  `json:"Parent Relationship"`
	Rows               float64 `json:"Plan Rows"`
	Plans              []planNode
}

// writtenRows adds up the rows that reach the writing nodes. From PostgreSQL 14 on, a writing node has one "Outer"
// child with these rows and reports 0 rows for itself. Before, it had one "Member" child for each partition. Other
// children belong to subqueries.
func (p planNode) writtenRows() (sum float64) {
	for _, child := range p.Plans {
		isInput := child.ParentRelationship == "Outer" || child.ParentRelationship == "Member"
		if p.Type == "ModifyTable" && isInput {
			sum += child.Rows
		}
		sum += child.writtenRows()
	}
	return sum
}
