package checks

import (
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/postgres"
)

// recentOrSinceReset returns the recent counters if they are large enough to judge, otherwise those since
// the reset. period names the older counters if an answer shows both.
func recentOrSinceReset(c postgres.Counters, isEnough func(postgres.CounterValues) bool) (values postgres.CounterValues, period string) {
	switch {
	case c.Recent == nil:
		return c.CounterValues, ""
	case isEnough(*c.Recent):
		return *c.Recent, ""
	}
	return c.CounterValues, " since the statistics were reset"
}

func judgeRollbacks(f *ops.Finding, c postgres.Counters, failures postgres.Failures, t postgres.Thresholds) {
	if unnamed := CheckFailures(failures, t); unnamed.Topic == ThroughputTopic {
		*f = unnamed
	}

	isEnough := func(w postgres.CounterValues) bool { return w.Transactions() >= t.RollbacksMinTransactions }
	w, period := recentOrSinceReset(c, isEnough)
	if t.RollbacksWarning > 0 && isEnough(w) && w.RollbackPercent() >= t.RollbacksWarning {
		addProblem(f, ops.Warning, nil, "%.0f%% of the transactions are rolled back%s", w.RollbackPercent(), period)
	}
}

func judgeCache(f *ops.Finding, c postgres.Counters, t postgres.Thresholds) {
	isEnough := func(w postgres.CounterValues) bool { return w.BlocksRead >= t.CacheMinReads }
	w, period := recentOrSinceReset(c, isEnough)
	if isEnough(w) && w.CacheHitPercent() < t.CacheHitsWarning {
		addProblem(f, ops.Warning, ops.Words("Either shared_buffers is too small, or a query reads whole tables."),
			"cache hit ratio is only %.1f%%%s", w.CacheHitPercent(), period)
	}
}

// minRecurringDeadlocks is the number from which deadlocks are a warning, if there is also one a minute. PostgreSQL ends
// each deadlock at once, so a rare one needs nobody. The values are dbbot's own choice.
const minRecurringDeadlocks = 3

func hasRecurringDeadlocks(c postgres.Counters) bool {
	minutes := time.Duration(c.RecentPeriod).Minutes()
	return c.Recent != nil && float64(c.Recent.Deadlocks) >= max(minRecurringDeadlocks, minutes)
}

// minTempFilesPeriod is the shortest time since a reset from which the temporary files of an hour are estimated.
const minTempFilesPeriod = ops.Duration(10 * time.Minute)

func judgeDeadlocksAndTempFiles(f *ops.Finding, c postgres.Counters, t postgres.Thresholds) {
	if hasRecurringDeadlocks(c) {
		addProblem(f, ops.Warning, ops.Words("The server's log shows both statements of each deadlock."), "%s in the last %s",
			ops.FormatCount(int(c.Recent.Deadlocks), "deadlock"), c.RecentPeriod)
	}
	judgeTempFiles(f, c, float64(t.TempBytesWarning))
}

// judgeTempFiles uses the totals since the reset only until dbbot has watched the database for a whole period.
func judgeTempFiles(f *ops.Finding, c postgres.Counters, hourlyLimit float64) {
	fix := ops.Words("Sorts and hashes need more than work_mem.")
	if c.Recent != nil && estimateHourlyTempBytes(c) >= hourlyLimit {
		addProblem(f, ops.Warning, fix, "%s went to temporary files in the last %s", c.Recent.TempBytes, c.RecentPeriod)
		return
	}

	hasWholePeriod := time.Duration(c.RecentPeriod) >= postgres.CounterPeriod
	if hasWholePeriod || c.SinceReset < minTempFilesPeriod {
		return
	}

	hourly := float64(c.TempBytes) / time.Duration(c.SinceReset).Hours()
	if hourly >= hourlyLimit {
		addProblem(f, ops.Warning, fix, "%s an hour go to temporary files", ops.Bytes(hourly))
	}
}

// estimateHourlyTempBytes counts the peak only once, because a report or a new index does not recur every few minutes.
func estimateHourlyTempBytes(c postgres.Counters) float64 {
	period := max(time.Duration(c.RecentPeriod), postgres.CounterPeriod)
	recurring := c.Recent.TempBytes - c.PeakTempBytes
	return float64(c.PeakTempBytes) + float64(recurring)/period.Hours()
}
