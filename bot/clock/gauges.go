package clock

import (
	"sync"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/status/alarm"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/status/problem"
	"github.com/dbbot/dbbot/ops/status/trend"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
)

// gaugeTTL is how long a reading is exported. The clock runs on one instance, and that may change every minute. An instance that does not read
// the databases any more must export nothing rather than old values.
const gaugeTTL = 3 * time.Minute

// gauges are the metrics of the databases, their backups and alarms. The alarms have the same names as in /db watch.
type gauges struct {
	clock                           *Scheduler
	backupVerifiedAt, backupTakenAt *prometheus.GaugeVec

	mu           sync.Mutex
	readings     []postgres.Status
	readingsAt   time.Time
	alarmState   alarm.State
	alarmStateAt time.Time // when alarmState was read
}

func newGauges(c *Scheduler) *gauges {
	// Export times, not ages: then max() over all instances is right, although they read at different times.
	newTimeGauge := func(name, help string) *prometheus.GaugeVec {
		return promauto.With(c.Registry).NewGaugeVec(prometheus.GaugeOpts{Name: name, Help: help}, []string{"database"})
	}
	g := &gauges{
		clock: c,
		backupVerifiedAt: newTimeGauge("dbbot_backup_verified_timestamp_seconds",
			"Start of the latest verified backup in seconds since 1970, or 0 if there is none. Its age is time() minus this value."),
		backupTakenAt: newTimeGauge("dbbot_backup_taken_timestamp_seconds", "When the newest backup was begun, since 1970. 0: there is none."),
	}
	c.Registry.MustRegister(g)
	return g
}

func (g *gauges) setBackups(database string, health backup.Health) {
	verifiedAt, takenAt := 0.0, 0.0
	if health.Newest != nil {
		takenAt = float64(health.Newest.Started.Unix())
	}
	if health.Verified != nil {
		verifiedAt = float64(health.Verified.Started.Unix())
	}
	g.backupVerifiedAt.WithLabelValues(database).Set(verifiedAt)
	g.backupTakenAt.WithLabelValues(database).Set(takenAt)
}

func (g *gauges) setReadings(readings []postgres.Status) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.readings, g.readingsAt = readings, g.clock.Now()
}

func (g *gauges) setAlarmState(alarms alarm.State) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.alarmState, g.alarmStateAt = alarms, g.clock.Now()
}

// gauge is one metric of a database. valueOf returns ok = false if the value could not be read.
type gauge struct {
	desc    *prometheus.Desc
	valueOf func(postgres.Status) (value float64, ok bool)
}

func newDatabaseDesc(name, help string, labels ...string) *prometheus.Desc {
	return prometheus.NewDesc(name, help, append([]string{"database"}, labels...), nil)
}

func newGauge[T any](name, help string, section func(postgres.Status) postgres.Reading[T], valueOf func(T) float64) gauge {
	return gauge{newDatabaseDesc("dbbot_database_"+name, help), func(s postgres.Status) (float64, bool) {
		r := section(s)
		if s.Down != nil || r.Fault != nil {
			return 0, false
		}
		return valueOf(r.Value), true
	}}
}

var (
	alarmDesc       = newDatabaseDesc("dbbot_alarm", "Whether something is wrong by a rule that /db watch lists. Every instance knows.", "what")
	taskFailingDesc = newDatabaseDesc("dbbot_task_failing", "1 if the last run of a background task failed, otherwise 0.", "task", "app")
	taskSuccessDesc = newDatabaseDesc("dbbot_task_success_timestamp_seconds",
		"Last success of a background task in seconds since 1970, or 0 if there is none.", "task", "app")
	databaseGauges = []gauge{
		newGauge("connections", "Connections of the whole server.", connectionsReading,
			func(v postgres.Connections) float64 { return float64(v.Used) }),
		newGauge("connections_usable", "Connections that ordinary roles may have.", connectionsReading,
			func(v postgres.Connections) float64 { return float64(v.UsableSlots()) }),
		newGauge("oldest_transaction_seconds", "Age of the oldest open transaction; 0: none is open.",
			func(s postgres.Status) postgres.Reading[postgres.Activity] { return s.Activity }, oldestTransactionSeconds),
		newGauge("blocked_sessions", "Sessions that wait for a lock of another one.",
			func(s postgres.Status) postgres.Reading[postgres.Locks] { return s.Locks },
			func(v postgres.Locks) float64 { return float64(v.WaitingSessions) }),
		newGauge("transaction_ids_used_ratio", "Used share of the transaction ids. At 1, PostgreSQL refuses writes.",
			func(s postgres.Status) postgres.Reading[postgres.Wraparound] { return s.Wraparound },
			func(v postgres.Wraparound) float64 { return v.UsedPercent() / 100 }),
		newGauge("size_bytes", "Size on disk.",
			func(s postgres.Status) postgres.Reading[postgres.Size] { return s.Size },
			func(v postgres.Size) float64 { return float64(v.Bytes) }),
		{
			newDatabaseDesc("dbbot_database_replication_lag_seconds", "How far the last replica is behind, or this one if it is one."),
			maxReplicationLagSeconds,
		},
	}
)

func oldestTransactionSeconds(v postgres.Activity) float64 {
	if len(v.LongestTransactions) == 0 {
		return 0
	}
	return v.LongestTransactions[0].TransactionAge.Seconds()
}

func maxReplicationLagSeconds(s postgres.Status) (seconds float64, ok bool) {
	lag, _ := maxReplicationLag(s.Replication)
	if s.Down != nil || lag == nil {
		return 0, false
	}
	return float64(*lag) / 1000, true
}

func connectionsReading(s postgres.Status) postgres.Reading[postgres.Connections] {
	return s.Connections
}

// Describe implements prometheus.Collector.
func (g *gauges) Describe(descs chan<- *prometheus.Desc) {
	descs <- alarmDesc
	descs <- taskFailingDesc
	descs <- taskSuccessDesc
	for _, f := range databaseGauges {
		descs <- f.desc
	}
}

// Collect exports the values that are not older than gaugeTTL.
func (g *gauges) Collect(metrics chan<- prometheus.Metric) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.clock.Now().Sub(g.readingsAt) < gaugeTTL {
		for _, status := range g.readings {
			for _, f := range databaseGauges {
				if value, ok := f.valueOf(status); ok {
					metrics <- prometheus.MustNewConstMetric(f.desc, prometheus.GaugeValue, value, status.Target.Database)
				}
			}
		}
	}
	if g.clock.Now().Sub(g.alarmStateAt) >= gaugeTTL {
		return
	}
	for _, r := range g.alarmState.Tasks {
		isFailing, succeededAt := float64(min(r.FailureCount, 1)), float64(max(r.LastSuccessAt.Unix(), 0))
		metrics <- prometheus.MustNewConstMetric(taskFailingDesc, prometheus.GaugeValue, isFailing, r.Database, r.Name, r.App)
		metrics <- prometheus.MustNewConstMetric(taskSuccessDesc, prometheus.GaugeValue, succeededAt, r.Database, r.Name, r.App)
	}
	for _, d := range g.clock.Databases {
		openAlarms := map[problem.Kind]float64{}
		for _, a := range g.alarmState.OpenAlarms(d.Name) {
			openAlarms[a.Kind] = 1
		}
		for _, rule := range problem.ListRules() {
			if d.Watches(rule.Kind) && rule.Urgency != problem.Silent { // teams page on this metric
				value := openAlarms[rule.Kind]
				metrics <- prometheus.MustNewConstMetric(alarmDesc, prometheus.GaugeValue, value, d.Name,
					string(rule.Kind))
			}
		}
	}
}

func toTrendReading(s postgres.Status) trend.Reading {
	l := trend.Reading{Database: s.Target.Database}
	if s.Down != nil {
		return l
	}
	l.UptimeSeconds = new(int64(s.Server.Value.Uptime.Seconds()))
	l.Connections = trendValue(s.Connections, func(v postgres.Connections) int64 { return int64(v.Used) })
	l.Usable = trendValue(s.Connections, func(v postgres.Connections) int64 { return int64(v.UsableSlots()) })
	l.Active = trendValue(s.Activity, func(v postgres.Activity) int64 { return int64(v.Active) })
	l.IdleInTransaction = trendValue(s.Activity, func(v postgres.Activity) int64 { return int64(v.IdleInTransaction) })
	l.Blocked = trendValue(s.Locks, func(v postgres.Locks) int64 { return int64(v.WaitingSessions) })
	l.Size = trendValue(s.Size, func(v postgres.Size) int64 { return int64(v.Bytes) })
	l.Transactions = trendValue(s.Counters, func(v postgres.Counters) int64 { return v.Transactions() })
	l.Rollbacks = trendValue(s.Counters, func(v postgres.Counters) int64 { return v.Rollbacks })
	l.Hit = trendValue(s.Counters, func(v postgres.Counters) int64 { return v.BlocksHit })
	l.Read = trendValue(s.Counters, func(v postgres.Counters) int64 { return v.BlocksRead })
	l.Deadlocks = trendValue(s.Counters, func(v postgres.Counters) int64 { return v.Deadlocks })
	l.TempBytes = trendValue(s.Counters, func(v postgres.Counters) int64 { return int64(v.TempBytes) })
	l.Spent = trendValue(s.Statements, func(v postgres.Statements) int64 { return milliseconds(v.TotalTime) })
	l.Lag, l.LagBytes = maxReplicationLag(s.Replication)
	return l
}

// trendValue returns nil if the reading failed.
func trendValue[T any](r postgres.Reading[T], valueOf func(T) int64) *int64 {
	if r.Fault != nil {
		return nil
	}
	return new(valueOf(r.Value))
}

// maxReplicationLag returns the lag of the slowest replica, in milliseconds and bytes. If the database is a replica itself, its own lag
// counts, too. Both results are nil if there is no replication or if it could not be read.
func maxReplicationLag(r postgres.Reading[postgres.Replication]) (lagMilliseconds, lagBytes *int64) {
	if r.Fault != nil {
		return nil, nil
	}
	var maxMilliseconds, maxBytes int64
	if receiver := r.Value.Receiver; receiver != nil {
		maxMilliseconds, maxBytes = milliseconds(receiver.Lag()), int64(receiver.UnreplayedBytes)
	} else if len(r.Value.Replicas) == 0 {
		return nil, nil
	}
	for _, replica := range r.Value.Replicas {
		maxMilliseconds = max(maxMilliseconds, milliseconds(replica.ReplayLag))
		maxBytes = max(maxBytes, int64(replica.UnreplayedBytes))
	}
	return &maxMilliseconds, &maxBytes
}

func milliseconds(d ops.Duration) int64 { return time.Duration(d).Milliseconds() }
