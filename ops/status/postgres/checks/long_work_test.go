package checks

import (
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/postgres"
)

func TestLongWorkIsOnlyANoteWhileItBlocksNobody(t *testing.T) {
	report := func(age ops.Duration) postgres.Activity {
		sessions := []postgres.Session{{PID: 7, State: "active", QueryAge: age, TransactionAge: age}}
		return postgres.Activity{LongestQueries: sessions, LongestTransactions: sessions}
	}
	job := func(age, idle ops.Duration) postgres.Activity {
		sessions := []postgres.Session{{PID: 7, State: "idle in transaction", StateAge: idle, TransactionAge: age}}
		return postgres.Activity{LongestIdle: sessions, LongestTransactions: sessions}
	}

	alone := func(*postgres.Status) {}
	blocks := func(s *postgres.Status) { s.Locks.Value.Waits = []postgres.LockWait{{PID: 8, BlockerPIDs: []int{7}}} }
	waits := func(s *postgres.Status) { s.Activity.Value.LongestQueries[0].WaitEventType = "Lock" }
	unreadLocks := func(s *postgres.Status) { s.Locks.Fault = &ops.Error{Message: "not read"} }
	ownLimits := func(s *postgres.Status) {
		s.Thresholds.QueryWarning = 30 * time.Second
		s.Thresholds.IdleWarning = 30 * time.Second
		s.Thresholds.TransactionWarning = 10 * time.Minute
	}
	behindReport := func(s *postgres.Status) {
		older := postgres.Session{PID: 6, State: "active", QueryAge: 20 * minutes}
		s.Activity.Value.LongestQueries = append([]postgres.Session{older}, s.Activity.Value.LongestQueries...)
	}

	for name, test := range map[string]struct {
		activity postgres.Activity
		change   func(*postgres.Status)
		want     ops.Severity
		hasNote  bool
	}{
		"a short query":          {report(20 * seconds), alone, ops.OK, false},
		"a report":               {report(78 * seconds), alone, ops.OK, true},
		"a long report":          {report(40 * minutes), alone, ops.OK, true},
		"a report of hours":      {report(2 * hours), alone, ops.Warning, false},
		"a report that blocks":   {report(78 * seconds), blocks, ops.Warning, false},
		"a query that waits":     {report(78 * seconds), waits, ops.Warning, false},
		"locks are unknown":      {report(78 * seconds), unreadLocks, ops.Warning, false},
		"the second one blocks":  {report(6 * minutes), combineChanges(behindReport, blocks), ops.Critical, true},
		"a job":                  {job(96*seconds, 96*seconds), alone, ops.OK, true},
		"a job that blocks":      {job(96*seconds, 96*seconds), blocks, ops.Warning, false},
		"an import":              {job(20*minutes, seconds), alone, ops.OK, true},
		"own limit for a report": {report(78 * seconds), ownLimits, ops.Warning, false},
		"own limit for a job":    {job(96*seconds, 96*seconds), ownLimits, ops.Warning, false},
		"own limit for imports":  {job(20*minutes, seconds), ownLimits, ops.Warning, false},
	} {
		s := healthyStatus()
		s.Thresholds = postgres.DefaultThresholds()
		s.Activity.Value = test.activity
		test.change(&s)

		findings := findingsForTopics(s, IdleInTransactionTopic, LongestRunningTopic)
		got := max(findings[0].Severity, findings[1].Severity)
		if hasNote := len(ListHarmlessLongWork(s)) > 0; got != test.want || hasNote != test.hasNote {
			t.Errorf("%s: got %s and a note: %t, want %s and %t", name, got, hasNote, test.want, test.hasNote)
		}
	}
}
