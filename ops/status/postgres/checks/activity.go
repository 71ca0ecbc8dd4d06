package checks

import (
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/postgres"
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

// judgeLongRunning judges the longest queries, the oldest transactions and the oldest prepared transaction.
func judgeLongRunning(f *ops.Finding, a postgres.Activity, rules workRules, grantSQL string) {
	queries := ops.Map(a.LongestQueries, rules.findQueryLimits)
	judgeFirstOverLimit(f, queries, nil, "a query has been running for %s")

	transactions := ops.Map(a.LongestTransactions, rules.findTransactionLimits)
	judgeFirstOverLimit(f, transactions, nil, "a transaction has been open for %s")

	if len(a.PreparedTransactions) > 0 {
		p := a.PreparedTransactions[0]
		addProblemIfOlder(f, p.Age, rules.thresholds.TransactionWarning, rules.thresholds.TransactionCritical,
			ops.Textf("%v COMMIT PREPARED would complete it.", ops.SQL(RollbackPreparedSQL(p))),
			"a prepared transaction has been open for %s%s", p.Age, wrapName(" (", p.Name, ")"))
	}
	judgeVisibility(f, a, grantSQL)
}

func RollbackPreparedSQL(p postgres.PreparedTransaction) string {
	return "ROLLBACK PREPARED " + ops.QuoteLiteral(p.Name) + ";"
}

// The server does not know the size of a pool, so dbbot takes the sessions of a client for it. The values are dbbot's own choice.
const (
	minFullPoolPercent = 80
	minSmallPoolSize   = 3 // so few transactions may also belong to workers, so they get more time
	minPoolSize        = 5
	usualPoolSize      = 10               // several pools may look like one client, for example behind a pooler
	poolTimeout        = 10 * time.Second // Prisma's requests wait so long for a connection
)

// PoolFinding judges whether idle transactions leave a client no connection for its requests.
func PoolFinding(pool postgres.IdlePool, t postgres.Thresholds) ops.Finding {
	count := len(pool.PIDs)
	isFull := ops.Percent(int64(count), int64(pool.Size)) >= minFullPoolPercent

	warning, critical := never, never
	switch {
	case !pool.IsInTransaction():
	case isFull && count >= minPoolSize:
		warning, critical = 0, poolTimeout
	case count >= usualPoolSize:
		warning, critical = 0, t.IdleWarning
	case isFull && count >= minSmallPoolSize:
		warning, critical = poolTimeout, t.IdleWarning
	}

	f := ops.Finding{Topic: IdleInTransactionTopic, Severity: ops.OK}
	addProblemIfOlder(&f, pool.Longest.StateAge, warning, critical,
		ops.Words("Requests fail when their pool has no free connection. Find the code that does not end its transaction."),
		"%d of %d connections of %s%s are idle in a transaction, for up to %s", count, pool.Size,
		ops.Printable(pool.Longest.User, maxNameLength), wrapName(" via ", pool.Longest.Application, ""), pool.Longest.StateAge)
	return f
}

func judgeIdleTransactions(f *ops.Finding, a postgres.Activity, rules workRules, grant string) {
	for _, pool := range a.IdlePools {
		found := PoolFinding(pool, rules.thresholds)
		addProblem(f, found.Severity, found.Fix, "%s", found.Summary)
	}

	judgeFirstOverLimit(f, ops.Map(a.LongestIdle, rules.findIdleLimits),
		ops.Words("The session keeps its locks and dead rows until it ends."),
		"a session has been idle in a transaction for %s")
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
