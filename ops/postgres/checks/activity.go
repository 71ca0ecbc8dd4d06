package checks

import (
	"strings"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/postgres"
)

// ActivityFindings judges blocked sessions, forgotten transactions and long queries by the same rules as StatusFindings.
func ActivityFindings(a postgres.ActivityReport) []ops.Finding {
	return findingsForTopics(a.Status, BlockedTopic, IdleInTransactionTopic, LongestRunningTopic)
}

// minSlowQueryAge is the age from which a running query is shown although it is no problem yet. People ask why something is slow
// before a query has run for a minute.
const minSlowQueryAge = ops.Duration(3 * time.Second)

// RunsSlowQuery reports whether a query of the application runs long enough to be noticed.
func RunsSlowQuery(a postgres.Activity) bool {
	return len(a.LongestQueries) > 0 && !a.LongestQueries[0].IsBackup && a.LongestQueries[0].QueryAge >= minSlowQueryAge
}

// judgeLongRunning judges the longest query, the oldest transaction and the oldest prepared transaction. Work that blocks
// nobody is never critical: a backup or a batch may take hours.
func judgeLongRunning(f *ops.Finding, a postgres.Activity, t postgres.Thresholds, locks postgres.Locks, grantSQL string) {
	unlessHarmless := func(s postgres.Session, critical time.Duration) time.Duration {
		if !strings.HasPrefix(s.State, "idle") && !locks.IsBlocker(s.PID) {
			return never
		}
		return critical
	}

	if len(a.LongestQueries) > 0 && !a.LongestQueries[0].IsBackup {
		q := a.LongestQueries[0]
		addProblemIfOlder(f, q.QueryAge, t.QueryWarning, unlessHarmless(q, t.QueryCritical), nil, "a query has been running for %s", q.QueryAge)
	}
	if len(a.LongestTransactions) > 0 {
		x := a.LongestTransactions[0]
		warning, critical := t.TransactionWarning, unlessHarmless(x, t.TransactionCritical)
		if x.IsBackup {
			warning, critical = t.TransactionCritical, never
		}
		addProblemIfOlder(f, x.TransactionAge, warning, critical, nil, "a transaction has been open for %s", x.TransactionAge)
	}
	if len(a.PreparedTransactions) > 0 {
		p := a.PreparedTransactions[0]
		addProblemIfOlder(f, p.Age, t.TransactionWarning, t.TransactionCritical,
			ops.Textf("%v COMMIT PREPARED would complete it.", ops.SQL(RollbackPreparedSQL(p))),
			"a prepared transaction has been open for %s%s", p.Age, wrapName(" (", p.Name, ")"))
	}
	judgeVisibility(f, a, grantSQL)
}

func RollbackPreparedSQL(p postgres.PreparedTransaction) string {
	return "ROLLBACK PREPARED " + ops.QuoteLiteral(p.Name) + ";"
}

func judgeIdleTransactions(f *ops.Finding, a postgres.Activity, t postgres.Thresholds, grant string) {
	if len(a.LongestIdle) > 0 {
		i := a.LongestIdle[0]
		addProblemIfOlder(f, i.StateAge, t.IdleWarning, t.IdleCritical,
			ops.Words("The session keeps its locks and dead rows until it ends."),
			"a session has been idle in a transaction for %s", i.StateAge)
	}
	judgeVisibility(f, a, grant)
}

func judgeVisibility(f *ops.Finding, a postgres.Activity, grant string) {
	judgeHiddenSessions(f, a.Hidden, grant)
	if a.UntrackedCount > 0 {
		addProblem(f, ops.Unknown, AlterSystem("track_activities = on"),
			"activity of %s is unknown, because track_activities is off", ops.FormatCount(a.UntrackedCount, "session"))
	}
}

func judgeHiddenSessions(f *ops.Finding, sessions int, grant string) {
	if sessions > 0 {
		addProblem(f, ops.Unknown, ops.SQL(grant), "dbbot cannot see the activity of %s", ops.FormatCount(sessions, "session"))
	}
}

func judgeHiddenStatements(f *ops.Finding, s postgres.Statements, grant string) {
	if s.Hidden > 0 {
		addProblem(f, ops.Unknown, ops.SQL(grant), "other roles' statements are hidden")
	}
}
