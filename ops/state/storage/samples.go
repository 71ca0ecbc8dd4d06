package storage

import (
	"context"
	"encoding/json"
	"strings"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/trend"

	"github.com/jackc/pgx/v5"
)

// dbbot keeps one sample a minute for a day, to show an incident; one every ten minutes for two weeks, to compare with
// last week; and one an hour for 400 days, to compare with the same month of last year. A database needs 1,440 + 1,872
// + 9,264 rows.
const (
	minuteSampleTTL    = "1 day"
	tenMinuteSampleTTL = "14 days"
	hourSampleTTL      = "400 days"
)

// The columns of a sample. Merging keeps the highest value of a gauge and adds up the counters, so the result does not
// depend on the order or the number of merges.
var (
	gaugeColumns   = []string{"connections", "usable", "active", "idle_in_transaction", "blocked", "size", "lag", "lag_bytes"}
	counterColumns = []string{"transactions", "rollbacks", "hit", "read", "spent", "deadlocks", "temp_bytes"}
	summedColumns  = append([]string{"looks", "up", "seconds"}, counterColumns...)
)

// expandColumns repeats a piece of SQL for each column. The column replaces $.
func expandColumns(columns []string, sql string) string {
	return strings.Join(ops.Map(columns, func(column string) string { return strings.ReplaceAll(sql, "$", column) }), ", ")
}

// binOriginSQL is the time from which bins are counted: a midnight, so that bins begin at full hours. truncateToBin
// does in Go what date_bin does in SQL. time.Truncate counts from another day, which would differ for bins of several
// days.
const binOriginSQL = "timestamptz '2000-01-01 00:00:00+00'"

func truncateToBin(t time.Time, width time.Duration) time.Time {
	return t.Add(-(t.Sub(time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC)) % width))
}

// addSampleSQL stores one reading of every database per minute. Any instance may try; the first row of a minute stays. A
// counter's value is the increase since the previous reading. It is NULL if the server was restarted in between (its
// uptime then differs from the elapsed time), or if somebody has reset the counter. The query first locks the rows of
// the previous reading, so that two instances never count the same increase twice.
var addSampleSQL = `WITH look AS (SELECT * FROM json_to_recordset($1::json) AS l (
	database text, running bigint, ` + expandColumns(append(gaugeColumns, counterColumns...), "$ bigint") + `)),
before AS MATERIALIZED (SELECT b.* FROM dbbot.looks b JOIN look USING (database) ORDER BY database FOR UPDATE OF b),
known AS (SELECT look.*, extract(epoch FROM now() - before.at) AS elapsed, look.running - before.running AS aged,
		` + expandColumns(counterColumns, "nullif(greatest(look.$ - before.$, -1), -1) AS new_$") + `
	FROM look LEFT JOIN before USING (database)),
kept AS (INSERT INTO dbbot.samples (database, step, at, looks, up,
		` + expandColumns(gaugeColumns, "$") + `, seconds, ` + expandColumns(counterColumns, "$") + `)
	SELECT database, 1, date_trunc('minute', now()), 1, (running IS NOT NULL)::int, ` + expandColumns(gaugeColumns, "$") + `,
		CASE WHEN same AND new_transactions IS NOT NULL THEN elapsed END, ` + expandColumns(counterColumns, "CASE WHEN same THEN new_$ END") + `
	FROM known, LATERAL (SELECT elapsed >= 0 AND abs(elapsed - aged) < 15 AS same) run
	ON CONFLICT DO NOTHING RETURNING database)
INSERT INTO dbbot.looks (database, at, running, ` + expandColumns(counterColumns, "$") + `)
	SELECT database, now(), running, ` + expandColumns(counterColumns, "$") + ` FROM look JOIN kept USING (database)
	ON CONFLICT (database) DO UPDATE SET at = excluded.at, running = excluded.running, ` + expandColumns(counterColumns, "$ = excluded.$") + `
	WHERE excluded.running IS NOT NULL AND looks.at < excluded.at`

// mergeSamplesSQL merges the samples of one step that are older than ttl into samples of the next step. One statement
// deletes and adds the rows, so repeated or concurrent calls count nothing twice. $1 limits the number of rows.
func mergeSamplesSQL(fromMinutes, toMinutes, ttl string) string {
	bin := func(t string) string { return "date_bin('" + toMinutes + " minutes', " + t + ", " + binOriginSQL + ")" }
	return `WITH old AS (DELETE FROM dbbot.samples
	WHERE ctid = ANY (ARRAY(` + oldSamplesSQL(fromMinutes, bin("now() - interval '"+ttl+"'")) + `)) RETURNING *)
INSERT INTO dbbot.samples (database, step, at, ` + expandColumns(gaugeColumns, "$") + `, ` + expandColumns(summedColumns, "$") + `)
	SELECT database, ` + toMinutes + `, ` + bin("at") + `,
		` + expandColumns(gaugeColumns, "max($)") + `, ` + expandColumns(summedColumns, "sum($)") + `
	FROM old GROUP BY 1, 3
	ON CONFLICT (database, step, at) DO UPDATE SET ` + expandColumns(gaugeColumns, "$ = greatest(samples.$, excluded.$)") + `,
		` + expandColumns(summedColumns, "$ = coalesce(samples.$ + excluded.$, samples.$, excluded.$)")
}

// oldSamplesSQL finds the samples of one step that are older than a time. It searches one database after the other, so
// that PostgreSQL can use the index.
func oldSamplesSQL(stepMinutes, beforeSQL string) string {
	return `SELECT s.ctid FROM dbbot.looks l CROSS JOIN LATERAL
		(SELECT ctid FROM dbbot.samples WHERE database = l.database AND step = ` + stepMinutes + ` AND at < ` + beforeSQL + `
			ORDER BY at LIMIT $1) s LIMIT $1`
}

// compactSamplesSQL merges and finally deletes old samples.
var compactSamplesSQL = []string{
	mergeSamplesSQL("1", "10", minuteSampleTTL),
	mergeSamplesSQL("10", "60", tenMinuteSampleTTL),
	`DELETE FROM dbbot.samples WHERE ctid = ANY (ARRAY(` + oldSamplesSQL("60", "now() - interval '"+hourSampleTTL+"'") + `))`,
}

// AddSamples stores one reading of every database, and merges older samples. It ignores a second reading within a
// minute.
func (s *Store) AddSamples(ctx context.Context, readings []trend.Reading) error {
	data, err := json.Marshal(readings)
	if err != nil {
		return err
	}
	if _, err := s.exec(ctx, addSampleSQL, string(data)); err != nil {
		return err
	}
	return s.execInBatches(ctx, compactSamplesSQL)
}

// historySQL reads the samples of a database since $2, merged into points of width $3.
var historySQL = `SELECT date_bin($3, at, ` + binOriginSQL + `) AS at,
		` + expandColumns(gaugeColumns, "max($)::bigint AS $") + `, ` + expandColumns(summedColumns, "sum($)::bigint AS $") + `
	FROM dbbot.samples WHERE database = $1 AND step IN (1, 10, 60) AND at >= $2 GROUP BY 1 ORDER BY 1`

// historyBoundsSQL reads the present time, that of the oldest sample, and the counters of the newest reading.
const historyBoundsSQL = `SELECT now(),
	(SELECT min(first) FROM (VALUES (1), (10), (60)) steps (step),
		LATERAL (SELECT min(at) AS first FROM dbbot.samples WHERE database = $1 AND samples.step = steps.step) of),
	coalesce((SELECT to_json(looks) FROM dbbot.looks WHERE database = $1), '{}')`

// maxPresentAge is how old the last sample may be to count as the current state.
const maxPresentAge = 3 * time.Minute

// ReadHistory returns the samples of a database for the last period, or for as long as there are samples.
func (s *Store) ReadHistory(ctx context.Context, database string, period time.Duration) (h trend.History, err error) {
	type bounds struct {
		Now            time.Time
		OldestSampleAt *time.Time
		Totals         trend.Counters
	}
	found, err := queryOne(ctx, s, pgx.RowToStructByPos[bounds], historyBoundsSQL, database)
	h.ReadAt = found.Now
	h.Totals = found.Totals
	if err != nil || found.OldestSampleAt == nil {
		return h, err
	}
	h.OldestSampleAt = *found.OldestSampleAt
	period = min(period, h.ReadAt.Sub(h.OldestSampleAt))
	h.PointWidth = trend.PointWidth(period)
	h.FirstPointAt = truncateToBin(h.ReadAt.Add(-period), h.PointWidth)
	h.Points, err = queryAll(ctx, s, pgx.RowToStructByName[trend.Point], historySQL, database, h.FirstPointAt, h.PointWidth)
	if err != nil {
		return h, err
	}
	presentSince := h.ReadAt.Add(-maxPresentAge)
	latest, err := queryAll(ctx, s, pgx.RowToStructByName[trend.Point], historySQL, database, presentSince, time.Minute)
	if len(latest) > 0 {
		h.LatestPoint = &latest[len(latest)-1]
	}
	return h, err
}

const (
	// inboxTTL is how long dbbot remembers a settled click or command, to recognize a second delivery and to look it
	// up. Slack repeats deliveries within an hour.
	inboxTTL = "30 days"
	// messageTTL is how long dbbot remembers where it posted a message. It keeps cards for ever, like their requests,
	// and messages about an incident as long as the incident is open.
	messageTTL = "30 days"
	// workerTTL is how long a process stays in the list after its end.
	workerTTL = "30 days"
	// pruneBatchSize limits the rows of one statement, so that none holds locks for long.
	pruneBatchSize = 5000
)

// pruneSQL deletes old rows, but never requests, votes, cards or the audit. The statements use now() instead of
// clock_timestamp(), because now() is constant within a statement and so can be compared with an index.
var pruneSQL = []string{
	`DELETE FROM dbbot.inbox WHERE ctid = ANY (ARRAY(SELECT ctid FROM dbbot.inbox WHERE settled < now() - interval '` + inboxTTL + `' LIMIT $1))`,
	`DELETE FROM dbbot.messages WHERE ctid = ANY (ARRAY(SELECT ctid FROM dbbot.messages
		WHERE kind <> 'card' AND sent >= wanted AND sent_at < now() - interval '` + messageTTL + `'
		AND key <> ALL (ARRAY(SELECT 'incident ' || jsonb_path_query(alarms::jsonb, '$.Open[*].ID')::text FROM dbbot.board)) LIMIT $1))`,
	`DELETE FROM dbbot.tokens WHERE ctid = ANY (ARRAY(SELECT t.ctid FROM dbbot.tokens t JOIN dbbot.requests r ON r.id = t.request
		WHERE t.message IS NULL AND coalesce(r.ended, r.asked) < now() - interval '` + homeTTL + `' AND r.ended IS NOT NULL LIMIT $1))`,
	`DELETE FROM dbbot.homes WHERE ctid = ANY (ARRAY(SELECT ctid FROM dbbot.homes WHERE opened < now() - interval '` + homeTTL + `' LIMIT $1))`,
	`DELETE FROM dbbot.task_records WHERE ctid = ANY (ARRAY(SELECT ctid FROM dbbot.task_records
		WHERE expires < now() LIMIT $1))`,
	`DELETE FROM dbbot.workers WHERE ctid = ANY (ARRAY(SELECT ctid FROM dbbot.workers
		WHERE started < now() - interval '` + workerTTL + `' AND id NOT IN (` + livingWorkersSQL + `)
		AND NOT EXISTS (SELECT FROM dbbot.requests WHERE worker = workers.id AND state IN ('approved', 'running')) LIMIT $1))`,
}

// Prune deletes rows that nobody needs any more. Each call deletes a limited number of them, so call it regularly.
func (s *Store) Prune(ctx context.Context) error { return s.execInBatches(ctx, pruneSQL) }

// execInBatches runs each statement for at most pruneBatchSize rows.
func (s *Store) execInBatches(ctx context.Context, statements []string) error {
	for _, sql := range statements {
		if _, err := s.exec(ctx, sql, pruneBatchSize); err != nil {
			return err
		}
	}
	return nil
}
