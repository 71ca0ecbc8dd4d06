package checks

import (
	"slices"
	"strings"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/postgres"
)

// ageLimits has one age of a session, such as that of its query, and the ages from which it is a problem.
type ageLimits struct {
	age               ops.Duration
	warning, critical time.Duration
}

// workRules decides how long a session may take. Reports and jobs take minutes on purpose, so work that blocks nobody
// is only a note at first. It is a problem from transaction_bad on, because it keeps VACUUM from removing dead rows.
type workRules struct {
	thresholds postgres.Thresholds
	locks      postgres.Reading[postgres.Locks]
}

// isHarmless reports whether dbbot has seen that a session neither blocks others nor waits for them.
func (w workRules) isHarmless(s postgres.Session) bool {
	return w.locks.Fault == nil && !w.locks.Value.IsBlocker(s.PID) && s.WaitEventType != "Lock"
}

// chooseThresholds delays the warnings about a harmless session. A threshold that the team has changed still applies.
func (w workRules) chooseThresholds(s postgres.Session) postgres.Thresholds {
	t := w.thresholds
	if !w.isHarmless(s) {
		return t
	}

	defaults := postgres.DefaultThresholds()
	if t.QueryWarning == defaults.QueryWarning {
		t.QueryWarning = max(t.QueryWarning, t.TransactionCritical)
	}
	if t.TransactionWarning == defaults.TransactionWarning {
		t.TransactionWarning = t.TransactionCritical
	}
	if t.IdleWarning == defaults.IdleWarning {
		t.IdleWarning = t.IdleCritical
	}
	return t
}

// chooseCriticalAge lets running work that blocks nobody never be critical: a batch may take hours.
func (w workRules) chooseCriticalAge(s postgres.Session, threshold time.Duration) time.Duration {
	if strings.HasPrefix(s.State, "idle") || w.locks.Value.IsBlocker(s.PID) {
		return threshold
	}
	return never
}

func (w workRules) findQueryLimits(s postgres.Session) ageLimits {
	if s.IsBackup {
		return ageLimits{s.QueryAge, never, never}
	}

	t := w.chooseThresholds(s)
	return ageLimits{s.QueryAge, t.QueryWarning, w.chooseCriticalAge(s, t.QueryCritical)}
}

func (w workRules) findTransactionLimits(s postgres.Session) ageLimits {
	t := w.chooseThresholds(s)
	if s.IsBackup {
		return ageLimits{s.TransactionAge, t.TransactionCritical, never}
	}
	return ageLimits{s.TransactionAge, t.TransactionWarning, w.chooseCriticalAge(s, t.TransactionCritical)}
}

func (w workRules) findIdleLimits(s postgres.Session) ageLimits {
	t := w.chooseThresholds(s)
	return ageLimits{s.StateAge, t.IdleWarning, t.IdleCritical}
}

// judgeFirstOverLimit adds the first session that has reached one of its limits. summary has a place for the age.
func judgeFirstOverLimit(f *ops.Finding, sessions []ageLimits, fix ops.Text, summary string) {
	isOverLimit := func(l ageLimits) bool { return time.Duration(l.age) >= min(l.warning, l.critical) }
	if first, isFound := ops.Find(sessions, isOverLimit); isFound {
		addProblemIfOlder(f, first.age, first.warning, first.critical, fix, summary, first.age)
	}
}

// ListHarmlessLongWork returns the sessions that would be a warning if they blocked others. One may occur twice.
func ListHarmlessLongWork(status postgres.Status) []postgres.Session {
	t := status.Thresholds
	rules := workRules{t, status.Locks}
	activity := status.Activity.Value
	return slices.Concat(
		selectNotes(activity.LongestQueries, t.QueryWarning, rules.findQueryLimits),
		selectNotes(activity.LongestIdle, t.IdleWarning, rules.findIdleLimits),
		selectNotes(activity.LongestTransactions, t.TransactionWarning, rules.findTransactionLimits),
	)
}

// selectNotes returns the sessions that have reached minAge, but are no warning yet.
func selectNotes(
	sessions []postgres.Session, minAge time.Duration, findLimits func(postgres.Session) ageLimits,
) []postgres.Session {
	return ops.Filter(sessions, func(s postgres.Session) bool {
		limits := findLimits(s)
		age := time.Duration(limits.age)
		return !s.IsBackup && age >= minAge && age < limits.warning
	})
}
