// Package livefacts reads what the linter needs to know about a database: its tables with their size and use, and
// PostgreSQL's answers about the rows, names and types in a plan. It changes nothing. Read facts.go first.
package livefacts

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"time"

	"github.com/jackc/pgerrcode"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/apply"
	"github.com/dbbot/dbbot/ops/migrations/review/lint"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
	"github.com/dbbot/dbbot/ops/pg/catalog"
	"github.com/dbbot/dbbot/ops/pg/connect"
)

// Reader is not safe for concurrent use.
type Reader struct {
	conn      *apply.Conn
	useSample *useSample // see BeginUseSample
}

func NewReader(conn *apply.Conn) *Reader { return &Reader{conn: conn} }

// ReadFacts reads what the linter needs to know about the named relations, which may include indexes, and about related
// tables. nil means all relations. EstimateChangedRows tells how many rows the statements would change. ReadFacts
// returns an *ops.Error.
func (r *Reader) ReadFacts(ctx context.Context, relationNames []string) (schema.Facts, error) {
	var database catalog.Database
	sql := catalog.PlanSQL(r.conn.HistoryTable())
	if err := r.conn.Reader().QueryRow(ctx, sql, relationNames).Scan(&database); err != nil {
		return schema.Facts{}, r.conn.ExplainReadError(err)
	}

	facts := schema.NewFacts(&database)
	facts.SearchPath = r.conn.SearchPath().Schemas
	facts.SearchPathSetting = r.conn.SearchPath().Setting
	facts.Tool = r.conn.Tool()
	if len(facts.Tables) > 0 {
		r.correctRowsAndUse(ctx, facts.Tables)
	}
	return facts, nil
}

// ReadPlanFacts is like ReadFacts. It also asks PostgreSQL about the rows, names and types in the statements of the steps.
func (r *Reader) ReadPlanFacts(ctx context.Context, relationNames []string, steps []lint.ParsedStep) (schema.Facts, error) {
	if len(steps) == 1 && steps[0].IsRowFix {
		r.useSample = &useSample{err: errUseNotNeeded}
	}

	facts, err := r.ReadFacts(ctx, relationNames)
	r.useSample = nil
	if err == nil {
		facts.EstimatedRows = r.EstimateChangedRows(ctx, lint.RowEstimateQueries(steps, facts))
		queries := lint.ListFactQueries(steps, facts)
		facts.AnalyzedQueries = r.AnalyzeQueries(ctx, queries.ToAnalyze)
		facts.CountedRows = r.CountRows(ctx, queries.RowCounts, queries.Conversions...)

		functions, functionsErr := r.readCalledFunctions(ctx, queries.Functions)
		facts.CalledFunctions = functions
		facts.LacksCalledFunctions = functionsErr != nil
	}
	return facts, err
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

// tableUseSQL reads the counters from which ScansPerSecond and WritesPerSecond are computed.
const tableUseSQL = `SELECT json_object_agg(schemaname || '.' || relname,
	ARRAY[coalesce(seq_scan, 0) + coalesce(idx_scan, 0), n_tup_ins + n_tup_upd + n_tup_del]) FROM pg_stat_user_tables WHERE `

// recentActivitySQL finds out whether any other client was active in this database lately. It counts sessions whose
// activity this role may not see.
const recentActivitySQL = `EXISTS (SELECT FROM pg_stat_activity
	WHERE datname = current_database() AND backend_type = 'client backend' AND application_name NOT LIKE 'dbbot%'
	AND (state IS NULL OR state = 'active' OR state_change > now() - interval '3 seconds'))`

// useSampleDuration is how long dbbot at least watches the use of the tables. Sessions publish their counters once a second.
const useSampleDuration = 1200 * time.Millisecond

// errUseNotNeeded is in a sample for which nobody should wait. The tables then keep their average use.
var errUseNotNeeded = errors.New("the current use of the tables is not needed")

type useSample struct {
	counters map[string][2]float64 // scans and writes, by table; nil if no client was active
	at       time.Time
	err      error
}

// BeginUseSample begins to watch the use of the tables for the next ReadFacts, which then waits less or not at all.
func (r *Reader) BeginUseSample(ctx context.Context) error {
	sample := &useSample{}
	sample.err = r.conn.Reader().QueryRow(ctx, tableUseSQL+recentActivitySQL).Scan(&sample.counters)
	sample.at, r.useSample = time.Now(), sample
	return sample.err
}

// correctRowsAndUse counts the rows of small tables and measures the use of all. What cannot be read stays as it is.
func (r *Reader) correctRowsAndUse(ctx context.Context, tables map[string]schema.Table) {
	if r.useSample == nil {
		_ = r.BeginUseSample(ctx) // the sample has the error
	}
	before, after := *r.useSample, useSample{}
	r.useSample = nil

	keys := slices.Collect(maps.Keys(tables))
	var batch pgx.Batch
	if before.counters != nil && ops.Sleep(ctx, useSampleDuration-time.Since(before.at)) {
		batch.Queue(tableUseSQL+"schemaname || '.' || relname = ANY ($1)", keys).QueryRow(connect.ScanInto(&after.counters))
	}
	var countsByTable map[string]int64
	batch.Queue(smallTableRowsSQL, keys).QueryRow(connect.ScanInto(&countsByTable))
	after.at = time.Now()
	_ = r.conn.BriefLockReader().SendBatch(ctx, &batch).Close()

	isUseKnown := before.err == nil && (before.counters == nil || after.counters != nil)
	for key, t := range tables {
		if count, isCounted := countsByTable[key]; isCounted {
			t.Rows, t.IsCounted = count, true
		}
		if t.IsCounted && t.Rows == 0 {
			t.Bytes = 0
		}
		if isUseKnown {
			setRecentUse(&t, key, before, after)
		}
		tables[key] = t
	}
}

// setRecentUse replaces a table's average use since the server began to count by its current use, if that is higher
// or if the average looks busy. A table may have been filled an hour ago and be quiet now, or the reverse.
func setRecentUse(t *schema.Table, key string, before, after useSample) {
	seconds := max(after.at.Sub(before.at), useSampleDuration).Seconds()
	scans := (after.counters[key][0] - before.counters[key][0]) / seconds
	writes := (after.counters[key][1] - before.counters[key][1]) / seconds
	averageUse := t.ScansPerSecond + t.WritesPerSecond
	if averageUse >= schema.BusyRate || scans+writes > averageUse {
		t.ScansPerSecond, t.WritesPerSecond = scans, writes
	}
}

const (
	// maxExplained limits the statements of one plan for which dbbot asks the planner.
	maxExplained = 50
	// explainTimeout limits the server's time for all of them. The remaining statements get no estimate.
	explainTimeout = time.Second
)

// EstimateChangedRows asks PostgreSQL's planner how many rows each statement would write. It uses EXPLAIN, which does
// not run the statement, in a read-only transaction, because the planner calls functions that are declared immutable or
// stable. The result omits statements that cannot be planned now, for example because an earlier file creates their
// column.
func (r *Reader) EstimateChangedRows(ctx context.Context, statements []string) (rowsByStatement map[string]int64) {
	statements = statements[:min(len(statements), maxExplained)]
	outcomes := r.tryEach(ctx, explainTimeout, statements, func(p *pgconn.Pipeline, sql string) {
		connect.Queries(r.conn.RoleSearchPathSQL(), "EXPLAIN (FORMAT JSON) "+sql)(p)
	})

	rows := map[string]int64{}
	for sql, o := range outcomes {
		var plans []struct{ Plan planNode }
		if o.Err == nil && json.Unmarshal(o.Value, &plans) == nil {
			rows[sql] = countWrittenRows(plans)
		}
	}
	return rows
}

// AnalyzeQueries lets PostgreSQL analyze the names and types in queries, without running or planning them. For each query, the result has
// the error, or "" if there is none. It omits queries for which this role lacks a privilege, or which take too long.
func (r *Reader) AnalyzeQueries(ctx context.Context, queries []string) (errorsByQuery map[string]string) {
	outcomes := r.tryEach(ctx, explainTimeout, queries, func(p *pgconn.Pipeline, sql string) {
		connect.Queries(r.conn.RoleSearchPathSQL(), noRowSecuritySQL)(p)
		p.SendPrepare("", sql, nil)
	})

	results := map[string]string{}
	for sql, o := range outcomes {
		refusal, isRefused := errors.AsType[*pgconn.PgError](o.Err)
		if o.Err == nil {
			results[sql] = ""
		} else if isRefused && isWrongQuery(refusal.Code) {
			results[sql] = refusal.Message
		}
	}
	return results
}

// noRowSecuritySQL makes PostgreSQL refuse a query, instead of showing only the rows that this role may see.
const noRowSecuritySQL = "SET LOCAL row_security = off"

// isWrongQuery reports whether a name or a value in a query is wrong. Another role, or a value for a placeholder such as $1, would not help.
func isWrongQuery(code string) bool {
	isInconclusive := slices.Contains([]string{pgerrcode.InsufficientPrivilege, pgerrcode.UndefinedParameter, pgerrcode.IndeterminateDatatype}, code)
	return !isInconclusive && (pgerrcode.IsSyntaxErrororAccessRuleViolation(code) || pgerrcode.IsDataException(code) || pgerrcode.IsInvalidSchemaName(code))
}

// countTimeout limits the server's time for all queries of one CountRows.
const countTimeout = 2 * time.Second

// CountRows runs queries that count rows, without waiting for locks. The result omits queries that failed, and has
// lint.CountTimedOut for those that would take too long. The conversions get the remaining time, and the result has
// lint.ConversionFailed for those that fail because of a value.
func (r *Reader) CountRows(ctx context.Context, countQueries []string, conversions ...string) map[string]int64 {
	queries := slices.Concat(countQueries, conversions)
	outcomes := r.tryEach(ctx, countTimeout, queries, func(p *pgconn.Pipeline, sql string) {
		connect.Queries(noRowSecuritySQL, connect.MarkOwnQuery(sql))(p)
	})

	counts := map[string]int64{}
	for sql, o := range outcomes {
		n, parseErr := strconv.ParseInt(cmp.Or(string(o.Value), "0"), 10, 64) // a query without rows is no error
		switch code := connect.SQLState(o.Err); {
		case code == pgerrcode.QueryCanceled:
			counts[sql] = lint.CountTimedOut
		case pgerrcode.IsDataException(code) && slices.Contains(conversions, sql):
			counts[sql] = lint.ConversionFailed
		case o.Err == nil && parseErr == nil:
			counts[sql] = n
		}
	}
	return counts
}

func countWrittenRows(plans []struct{ Plan planNode }) int64 {
	sum := 0.0
	for _, p := range plans { // Rewrite rules can cause several plans.
		sum += p.Plan.writtenRows()
	}
	// A plain query may replace a statement that cannot be planned yet.
	isQuery := len(plans) == 1 && plans[0].Plan.Type != "ModifyTable"
	if sum == 0 && isQuery {
		sum = plans[0].Plan.Rows
	}
	return int64(min(sum, math.MaxInt64/2))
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

// remainingTimeSQL gives the next statement what the transaction has left of a number of milliseconds.
const remainingTimeSQL = `SELECT set_config('statement_timeout',
	greatest(1, %d - 1000 * extract(epoch FROM clock_timestamp() - now()))::int::text, true)`

// tryEach sends all statements in one round trip and one read-only transaction. A rollback after each of them ends its
// error and releases its locks. The server enforces the timeout for all together, so that the distance does not count.
func (r *Reader) tryEach(
	ctx context.Context, timeout time.Duration, statements []string, send func(*pgconn.Pipeline, string),
) map[string]connect.Outcome {
	if len(statements) == 0 {
		return nil
	}

	const undoSQL = "ROLLBACK TO dbbot"
	session := r.conn.BriefLockReader()
	settingsSQL := connect.TransactionSettingsSQL(session.Settings)
	parts := []func(*pgconn.Pipeline){connect.Queries(connect.BeginReadOnlySQL, settingsSQL, "SAVEPOINT dbbot")}
	for _, sql := range statements {
		parts = append(parts, func(p *pgconn.Pipeline) {
			connect.Queries(undoSQL, fmt.Sprintf(remainingTimeSQL, timeout.Milliseconds()))(p)
			send(p, sql)
		})
	}
	// This is connect.DiscardTransaction without its round trip. If the last timeout cancels undoSQL, COMMIT rolls back.
	parts = append(parts, connect.Queries(undoSQL), connect.Queries("COMMIT"), connect.Queries(connect.UnlockAllSQL))
	outcomes, err := connect.SendEach(ctx, session.Conn.PgConn(), parts)
	if err != nil {
		return nil
	}

	outcomesBySQL := map[string]connect.Outcome{}
	for i, sql := range statements {
		outcomesBySQL[sql] = outcomes[i+1]
	}
	return outcomesBySQL
}

// calledFunctionsSQL selects the definitions of the functions with the names in $1, and of those whose names occur in
// them, at any depth. It omits those of PostgreSQL and of the extensions in $2. Of other extensions, and in C, only
// volatile functions can write.
const calledFunctionsSQL = `WITH RECURSIVE own AS MATERIALIZED (
	SELECT p.oid, proname::text AS name
	FROM pg_proc p
	JOIN pg_namespace n ON n.oid = pronamespace
	JOIN pg_language l ON l.oid = prolang
	LEFT JOIN pg_depend ON classid = p.tableoid AND objid = p.oid AND deptype = 'e'
	LEFT JOIN pg_extension e ON e.oid = refobjid
	WHERE prokind IN ('f', 'p') AND nspname !~ '^(pg_|information_schema$)' AND coalesce(extname, '') <> ALL ($2)
		AND (provolatile = 'v' OR (extname IS NULL AND lanname NOT IN ('c', 'internal')))
), called AS (
	SELECT name, pg_get_functiondef(oid) AS definition FROM own WHERE name = ANY ($1)
	UNION
	SELECT own.name, pg_get_functiondef(own.oid)
	FROM called JOIN own ON strpos(lower(definition), lower(own.name)) > 0
), known AS (
	TABLE called UNION ALL SELECT proname, NULL FROM pg_proc WHERE proname = ANY ($1)
)
SELECT json_object_agg(name, definitions)
FROM (SELECT name, array_remove(array_agg(definition), NULL) AS definitions FROM known GROUP BY name) by_name`

// readCalledFunctions returns the definitions by name. It waits only briefly for a table that a body names.
func (r *Reader) readCalledFunctions(ctx context.Context, names []string) (definitions map[string][]string, _ error) {
	if len(names) == 0 {
		return nil, nil
	}
	row := r.conn.BriefLockReader().QueryRow(ctx, calledFunctionsSQL, names, schema.ValueGeneratingExtensions)
	err := row.Scan(&definitions)
	return definitions, err
}
