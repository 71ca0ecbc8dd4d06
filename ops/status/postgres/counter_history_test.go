package postgres_test

import (
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/status/postgres/checks"
)

// counterWorkload returns the totals of a server after some seconds.
type counterWorkload func(second int64) postgres.CounterValues

func deadlockEvery(seconds, until int64) counterWorkload {
	return func(second int64) postgres.CounterValues {
		return postgres.CounterValues{Deadlocks: min(second, until) / seconds}
	}
}

func writeTempFiles(bytes, from, until int64) counterWorkload {
	return func(second int64) postgres.CounterValues {
		elapsed := max(min(second, until)-from, 0)
		return postgres.CounterValues{TempBytes: ops.Bytes(bytes * elapsed / (until - from))}
	}
}

// newCounterJudge returns a function that reads the status at a second, and returns X for a warning, or else a dot.
func newCounterJudge(workload counterWorkload, topic ops.Topic) func(second int64) string {
	fillChanges := postgres.NewStatusHistory()

	return func(second int64) string {
		var status postgres.Status
		status.Counters.Value.CounterValues = workload(second)
		fillChanges(&status, time.Unix(second, 0))

		if findFinding(checks.StatusFindings(status, postgres.DefaultThresholds()), topic).Severity == ops.Warning {
			return "X"
		}
		return "."
	}
}

// want has the verdict at each full minute.
func TestVerdictOnCountersDoesNotDependOnHowOftenPeopleAsk(t *testing.T) {
	for name, test := range map[string]struct {
		workload counterWorkload
		want     string
	}{
		"a deadlock every 3 s":      {deadlockEvery(3, 600), ".XXXXXXXXX"},
		"a deadlock every 40 s":     {deadlockEvery(40, 600), "..XXXXXXXX"},
		"a deadlock every 3 min":    {deadlockEvery(180, 600), ".........."},
		"deadlocks end":             {deadlockEvery(3, 120), ".XXXXXX..."},
		"a queue sorts its backlog": {writeTempFiles(465<<20, 60, 180), "...XXXX..."},
		"one report":                {writeTempFiles(465<<20, 70, 71), ".........."},
		"an hour's limit at once":   {writeTempFiles(2<<30, 70, 71), "..XXXXX..."},
		"steadily below the limit":  {writeTempFiles(900<<20, 0, 3600), ".........."},
		"steadily above the limit":  {writeTempFiles(2<<30, 0, 3600), "....XXXXXX"},
	} {
		for _, interval := range []int64{2, 15, 60} {
			judge := newCounterJudge(test.workload, checks.DeadlocksAndTempFilesTopic)

			var got strings.Builder
			for second := int64(0); second < 600; second += interval {
				if verdict := judge(second); second%60 == 0 {
					got.WriteString(verdict)
				}
			}

			if got.String() != test.want {
				t.Errorf("%s, read every %d s: verdicts = %s, want %s", name, interval, &got, test.want)
			}
		}
	}
}

func TestAskingAgainHidesNoWarningAboutCounters(t *testing.T) {
	const hour = 3600
	lateDeadlocks := func(second int64) postgres.CounterValues {
		return postgres.CounterValues{Deadlocks: max(second-hour, 0) / 3}
	}
	batchesOfRollbacks := func(second int64) postgres.CounterValues {
		return postgres.CounterValues{Commits: 1000 + 5*second, Rollbacks: second / 10 * 100}
	}
	deadlocks := checks.DeadlocksAndTempFilesTopic

	for name, test := range map[string]struct {
		workload counterWorkload
		topic    ops.Topic
		seconds  []int64
		want     string
	}{
		"deadlocks":         {deadlockEvery(3, hour), deadlocks, []int64{0, 60, 62, 65, 120, 122}, ".XXXXX"},
		"after a pause":     {deadlockEvery(3, 2*hour), deadlocks, []int64{0, hour, hour + 2, hour + 30}, ".XXX"},
		"new after a pause": {lateDeadlocks, deadlocks, []int64{0, hour, hour + 30, hour + 32}, "..XX"},
		"rollbacks":         {batchesOfRollbacks, checks.ThroughputTopic, []int64{0, 60, 120, 122}, "..XX"},
	} {
		verdicts := ops.Map(test.seconds, newCounterJudge(test.workload, test.topic))
		if got := strings.Join(verdicts, ""); got != test.want {
			t.Errorf("%s: verdicts = %s, want %s", name, got, test.want)
		}
	}
}
