// Package load measures how busy a database is at this moment, and which statement causes that. It looks at the sessions
// a few times in a row, so it needs neither pg_stat_statements nor earlier readings, but it uses both if they exist. Read
// meter.go first. failures.go asks PostgreSQL about statements that no longer succeed.
package load

import (
	"context"
	"strconv"
	"time"

	"golang.org/x/sync/singleflight"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/status/postgres/checks"
	"github.com/dbbot/dbbot/ops/status/postgres/explain"
	"github.com/dbbot/dbbot/ops/status/trend"
)

const (
	// Each sample costs a round trip, so only a possible problem gets more than minSampleCount.
	minSampleCount = 3
	maxSampleCount = 5
	sampleInterval = 80 * time.Millisecond
	// historyTimeout is short, because questions must also work while the state database hangs.
	historyTimeout = 300 * time.Millisecond
)

// HistoryReader reads the stored samples of a database.
type HistoryReader interface {
	ReadHistory(ctx context.Context, database string, period time.Duration) (trend.History, error)
}

// Meter adds the load to the reports of a Reader. Its methods are safe for concurrent use.
type Meter struct {
	FindChange ChangeFinder // may be nil; set it before any use

	reader       *postgres.Reader
	explainer    *explain.Explainer
	history      HistoryReader
	measurements singleflight.Group // by database: in an incident, many people ask at once

	statementChecks singleflight.Group // by database
	failures        failureRecords
}

// NewMeter does no I/O. history is nil if nothing stores samples.
func NewMeter(reader *postgres.Reader, history HistoryReader) *Meter {
	return &Meter{
		reader: reader, explainer: explain.New(reader), history: history,
		failures: failureRecords{byDatabase: map[string]failureRecord{}},
	}
}

// ReadStatus is Reader.Status with the load, the failures and the slow statements.
func (m *Meter) ReadStatus(ctx context.Context, database string) postgres.Status {
	status := m.reader.Status(ctx, database)
	status.Load = m.measureIfActive(ctx, status)
	m.completeFailures(ctx, &status, checkTTLForQuestions)
	m.reader.AddSlowStatements(ctx, &status)
	return status
}

// ReadStatusForAlarms is Reader.FreshStatus with the load and the failures. Each instance has its own cache, so
// a cached status could undo what another instance has just stored.
func (m *Meter) ReadStatusForAlarms(ctx context.Context, database string) postgres.Status {
	status := m.reader.FreshStatus(ctx, database)
	status.Load = m.measureForAlarms(ctx, status)
	m.completeFailures(ctx, &status, checkTTLForAlarms)
	return status
}

// measureForAlarms reads the counters of all statements only for a load that can be critical, because they are many
// times larger than a status.
func (m *Meter) measureForAlarms(ctx context.Context, status postgres.Status) postgres.Load {
	first := status.BusySessions.Value
	limit := min(status.Thresholds.LoadWarning, status.Thresholds.LoadCritical)
	if status.Down != nil || len(first.RecentSessions) == 0 || float64(first.BusyCount) >= limit {
		return m.measureIfActive(ctx, status)
	}

	load := m.sampleSessions(ctx, status, false).summarize()
	if load.BusySessions < limit {
		return load
	}
	return m.measureIfActive(ctx, status)
}

// ReadActivity is Reader.Activity with the load.
func (m *Meter) ReadActivity(ctx context.Context, database string) postgres.ActivityReport {
	activity := m.reader.Activity(ctx, database)
	activity.Load = m.measureIfActive(ctx, activity.Status)
	return activity
}

// measureIfActive takes the status as the first sample. An idle database costs neither time nor a query.
func (m *Meter) measureIfActive(ctx context.Context, status postgres.Status) postgres.Load {
	if status.Down != nil || status.BusySessions.Fault != nil {
		return postgres.Load{}
	}
	if len(status.BusySessions.Value.RecentSessions) == 0 {
		return postgres.Load{IsMeasured: true}
	}

	load, _, _ := m.measurements.Do(status.Target.Database, func() (any, error) { return m.measure(ctx, status), nil })
	return load.(postgres.Load)
}

// measure returns what it knows when ctx ends.
func (m *Meter) measure(ctx context.Context, status postgres.Status) postgres.Load {
	database := status.Target.Database
	load := m.sampleSessions(ctx, status, true).summarize()
	if !checks.MayBeLoadProblem(load, status.Thresholds) {
		return load
	}

	ops.RunParallel(
		func() { load.UsualSessions = m.readHistory(ctx, database).UsualActiveSessions() },
		func() {
			if len(load.Statements) > 0 {
				top := &load.Statements[0]
				top.MissingIndex = m.findMissingIndex(ctx, database, *top)
				top.IsLooped = top.IsLooped && top.MissingIndex.SQL == "" // a fast server scans a table as quickly as a loop calls
			}
		})
	return load
}

// sampleSessions can also read the statements' counters, with its first sample and with each that may be its last.
func (m *Meter) sampleSessions(ctx context.Context, status postgres.Status, withCounters bool) window {
	w := window{samples: []postgres.SessionSample{status.BusySessions.Value}}
	for !w.hasEnoughSamples(status.Thresholds) && ops.Sleep(ctx, sampleInterval) {
		var sample postgres.Reading[postgres.SessionSample]
		var stats postgres.Reading[postgres.StatementStats]
		queries := []postgres.Query{postgres.QueryInto("busy_sessions", &sample).AsRoutine()}
		readsCounters := withCounters && (len(w.samples) < minSampleCount || len(w.samples) == maxSampleCount-1)
		if readsCounters {
			queries = append(queries, postgres.QueryInto("slow", &stats))
		}

		header := m.reader.RunQueries(ctx, status.Target.Database, queries...)
		if header.Down != nil || sample.Fault != nil {
			break
		}
		w.samples = append(w.samples, sample.Value)
		if readsCounters && stats.Fault == nil {
			w.counters = append(w.counters, stats.Value)
		}
	}
	return w
}

// readHistory returns an empty history if there is none. The fixed limits still apply then.
func (m *Meter) readHistory(ctx context.Context, database string) trend.History {
	if m.history == nil {
		return trend.History{}
	}

	ctx, cancel := context.WithTimeout(ctx, historyTimeout)
	defer cancel()
	history, err := m.history.ReadHistory(ctx, database, trend.UsualPeriod)
	if err != nil {
		return trend.History{}
	}
	return history
}

func (m *Meter) findMissingIndex(ctx context.Context, database string, s postgres.LoadStatement) postgres.IndexAdvice {
	if s.ID != 0 { // pg_stat_statements has the whole text, which pg_stat_activity truncates
		return m.explainer.Explain(ctx, database, strconv.FormatInt(s.ID, 10)).MissingIndex()
	}
	return m.explainer.ExplainObserved(ctx, database, s.Query).MissingIndex()
}
