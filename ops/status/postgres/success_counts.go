package postgres

import (
	"github.com/dbbot/dbbot/ops/status/problem"
)

// usesDataSQL is the condition for statements in pg_stat_statements that name a table, or call a function that may use
// one. Pings such as SELECT 1 and SELECT now() do neither. The search for a function is slow, so it has a limit.
const usesDataSQL = `(query ~* '\m(from|into|update|call)\M'
    OR left(query, 300) ~* '\m(?!(now|version|cast|select|set_config)\M|current_|pg_)\w+"?[(]')`

// StatementKind says whether the successes of a statement show that the application works.
type StatementKind string

// The kinds, as statements.sql names them.
const (
	ApplicationStatement StatementKind = ""
	QueueStatement       StatementKind = "queue"     // a worker sends it, also while the application is down
	UncountedStatement   StatementKind = "uncounted" // dbbot's own, pings, BEGIN and the like
)

// Caller is a statement together with one of the roles that send it.
type Caller struct {
	StatementID int64
	RoleID      int64
	Role        string
}

// countSuccesses returns the successes of each client between two reads.
func countSuccesses(previous, current timedValue[Statements]) (counts map[problem.Client]int64, isKnown bool) {
	before := previous.value
	now := current.value
	isComplete := before.IsTracked && now.IsTracked && now.Hidden == 0
	if !isComplete || !now.ResetAt.Equal(before.ResetAt) || current.readAt.Sub(previous.readAt) > maxCounterPeriod {
		return nil, false
	}

	counts = map[problem.Client]int64{}
	for caller, calls := range now.CallsByCaller {
		kind := now.Kinds[caller.StatementID]
		client := problem.Client{Role: caller.Role}
		if kind == QueueStatement {
			client = problem.JobQueue
		}

		_, wasListed := before.Calls[caller.StatementID]
		switch earlierCalls := before.CallsByCaller[caller]; {
		case kind == UncountedStatement:
		case calls < earlierCalls: // its counter has started again
			counts[client] += calls
		case wasListed || len(before.Calls) < maxCountedStatements:
			counts[client] += calls - earlierCalls
		}
	}
	return counts, true
}
