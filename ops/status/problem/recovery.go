package problem

import (
	"slices"
	"time"
)

// The values are dbbot's own choice.
const (
	// minMissingRollbacks is how many rollbacks a lasting failure would have caused before their absence is evidence.
	minMissingRollbacks = 20
	// maxRemainingShare is the part of these rollbacks that chance or bad input explains.
	maxRemainingShare = 0.25
	// minSuccessShare is the part of its usual calls with which a statement that hardly succeeded has recovered.
	minSuccessShare = 0.2
	// A failure that only sessions have shown is over if none tries the statement for this long, beside other traffic.
	minQuietPeriod       = 3 * time.Minute
	minQuietTransactions = 100
	// maxUnnamedAge is when rollbacks without a failing statement count as the application's new behaviour.
	maxUnnamedAge = 24 * time.Hour
)

// Counters are PostgreSQL's totals for a database at one moment.
type Counters struct {
	At                 time.Time
	Commits, Rollbacks int64
	Calls              int64 // of the application's statements; 0 without pg_stat_statements
}

// Traffic is what a check has read about the application's statements.
type Traffic struct {
	Counters
	CallsByID map[int64]int64
	Attempts  []Attempt
	Refusals  []Attempt // without ids
}

// Attempt is the last statement of a session.
type Attempt struct {
	ID, TextHash int64
	At           time.Time
}

// Failure is stored with a problem, so that any process can tell whether the statements still fail. Finding a failure
// needs a history, which only one process has.
type Failure struct {
	Counters                      // at the last evidence of the failure
	Statements []FailingStatement `json:",omitempty"` // empty if dbbot could name none

	RefusedTexts []int64 `json:",omitempty"` // hashes of what PostgreSQL has refused since the statements stopped

	// These are shares of all transactions. They are 0 if only sessions have shown the failure.
	UsualRollbacks, ExcessRollbacks float64

	ConfirmedAt time.Time // by a process with a history
	QuietSince  time.Time `json:",omitzero"` // the first check after Counters that saw no attempt
}

// FailingStatement identifies a statement of pg_stat_statements.
type FailingStatement struct {
	ID, TextHash int64
	Calls        int64   // its successes at the time of the failure's Counters
	UsualRate    float64 `json:",omitempty"` // calls a minute; 0 if it has not succeeded at all since it stopped
}

// JudgeRecovery decides whether a check that has not confirmed a known problem ends it. It does so only with evidence.
// Otherwise, updated is the problem for the next check.
func (p Problem) JudgeRecovery(known Problem) (updated Problem, hasRecovered bool) {
	if slices.Contains(p.UnreadTopics, known.Topic) || slices.Contains(p.UnreadSources, known.Source) {
		return known, false
	}
	if known.Failure == nil || p.Traffic == nil {
		return known, true
	}

	failure, hasRecovered := known.Failure.compare(*p.Traffic)
	known.Failure = &failure
	return known, hasRecovered
}

// compare finds a recovery if the statements succeed. Usual rollbacks under traffic are one too, because a fix may
// replace a statement.
func (f Failure) compare(now Traffic) (next Failure, hasRecovered bool) {
	rollbacks := now.Rollbacks - f.Rollbacks
	transactions := f.countTransactions(now)
	wasReset := now.Commits < f.Commits || rollbacks < 0
	areCallsComparable := now.Calls >= f.Calls && (f.Calls > 0 || now.Calls == 0)

	switch {
	case now.At.Before(f.At):
		return f, false
	case len(f.Statements) == 0 && now.At.Sub(f.ConfirmedAt) > maxUnnamedAge, f.haveAllSucceeded(now):
		return f, true
	case wasReset, !areCallsComparable, f.isStillAttempted(now), f.isStillRefused(now):
		return f.restartAt(now), false
	case f.ExcessRollbacks == 0:
		if f.QuietSince.IsZero() {
			f.QuietSince = now.At
		}
		return f, now.At.Sub(f.QuietSince) >= minQuietPeriod && transactions >= minQuietTransactions
	}

	expectedExcess := f.ExcessRollbacks * transactions
	if expectedExcess < minMissingRollbacks {
		return f, false
	}
	if float64(rollbacks)-f.UsualRollbacks*transactions > maxRemainingShare*expectedExcess {
		return f.restartAt(now), false
	}
	return f, true
}

// countTransactions leaves out dbbot's own ones if it can, because they would look like traffic without failures.
func (f Failure) countTransactions(now Traffic) float64 {
	commits := now.Commits - f.Commits
	if now.Calls > 0 {
		commits = min(commits, now.Calls-f.Calls)
	}
	return float64(commits + now.Rollbacks - f.Rollbacks)
}

func (f Failure) haveAllSucceeded(now Traffic) bool {
	stillFails := func(s FailingStatement) bool { return !f.hasSucceeded(s, now) }
	return len(f.Statements) > 0 && !slices.ContainsFunc(f.Statements, stillFails)
}

func (f Failure) hasSucceeded(s FailingStatement, now Traffic) bool {
	successes := now.CallsByID[s.ID] - s.Calls
	if successes < 0 { // the statistics were reset
		successes = now.CallsByID[s.ID]
	}
	return float64(successes) > minSuccessShare*s.UsualRate*max(now.At.Sub(f.At).Minutes(), 1)
}

// isStillAttempted also compares the texts, because a statement has no id after a change of its table.
func (f Failure) isStillAttempted(now Traffic) bool {
	return slices.ContainsFunc(f.Statements, func(s FailingStatement) bool {
		isAttempt := func(a Attempt) bool {
			isSame := a.ID == s.ID || a.ID == 0 && a.TextHash == s.TextHash
			return isSame && a.At.After(f.At)
		}
		return !f.hasSucceeded(s, now) && slices.ContainsFunc(now.Attempts, isAttempt)
	})
}

func (f Failure) isStillRefused(now Traffic) bool {
	return slices.ContainsFunc(now.Refusals, func(a Attempt) bool {
		return a.At.After(f.At) && slices.Contains(f.RefusedTexts, a.TextHash)
	})
}

// restartAt begins a new period, so that the rollbacks of a long failure do not hide its end.
func (f Failure) restartAt(now Traffic) Failure {
	f.Counters, f.QuietSince = now.Counters, time.Time{}
	f.Statements = slices.Clone(f.Statements)
	for i, s := range f.Statements {
		if calls, isListed := now.CallsByID[s.ID]; isListed {
			f.Statements[i].Calls = calls
		}
	}
	return f
}
