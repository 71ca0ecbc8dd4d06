package incidents

import (
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/postgres"
	"github.com/dbbot/dbbot/ops/postgres/checks"
	"github.com/dbbot/dbbot/ops/problem"
)

// observeFailingStatements raises one alarm for all critical findings that stop customers. It has the fix of the first.
// findings have no rule of their own. all says which topics could not be read.
func (t Tools) observeFailingStatements(s postgres.Status, findings, all []ops.Finding) problem.Problem {
	stopping := ops.Filter(findings, func(f ops.Finding) bool { return f.Severity == ops.Critical && f.StopsCustomers })
	if len(stopping) == 0 {
		observation := observeTraffic(s, problem.StatementsFailing, checks.FailingStatementsTopic)
		for _, f := range all {
			if f.Severity == ops.Unknown {
				observation.UnreadTopics = append(observation.UnreadTopics, f.ID)
			}
		}
		return observation
	}

	observation := t.observeFinding(s.Target, problem.StatementsFailing, stopping[0])
	observation.Topic = stopping[0].ID
	for _, f := range stopping[1:] {
		observation.Summary += "; " + f.Summary
	}
	if stopping[0].Topic == checks.FailingStatementsTopic {
		observation.Since = s.Failures.FindBeginning()
		return addFailure(observation, s)
	}
	return observation
}

// observeRollbacks stores the warning about unusual rollbacks, so that other processes know it.
func (t Tools) observeRollbacks(s postgres.Status) problem.Problem {
	rollbacks := s.Failures.Transactions
	isUnusual := rollbacks.IsUnusual(s.Thresholds)
	isUsualAtThisTime := rollbacks.DailyPercent > 0 && !isUnusual
	observation := problem.RollbacksUnusual.AbsentFrom(s.Target.Database)

	switch {
	case len(s.Failures.Statements) > 0, isUsualAtThisTime:
		return observation
	case !isUnusual:
		return observeTraffic(s, problem.RollbacksUnusual, checks.ThroughputTopic)
	}

	observation.Topic = checks.ThroughputTopic.ID
	observation.Summary = checks.DescribeRollbackShare(rollbacks)
	observation.Since = rollbacks.Since
	t.addFix(&observation, s.Target, checks.CheckFailures(s.Failures, s.Thresholds).Fix)
	return addFailure(observation, s)
}

// observeTraffic returns the result of a check that has found no failure, perhaps only because it has no history.
func observeTraffic(s postgres.Status, kind problem.Kind, topic ops.Topic) problem.Problem {
	observation := kind.AbsentFrom(s.Target.Database)
	if s.Counters.Fault != nil {
		observation.UnreadTopics = []string{topic.ID}
		return observation
	}

	observation.Traffic = new(toTraffic(s))
	return observation
}

func toTraffic(s postgres.Status) problem.Traffic {
	counters, statements := s.Counters.Value, s.Statements.Value
	traffic := problem.Traffic{
		Counters:  problem.Counters{At: s.At, Commits: counters.Commits, Rollbacks: counters.Rollbacks},
		CallsByID: statements.Calls,
	}
	for _, calls := range statements.Calls {
		traffic.Calls += calls
	}

	for _, a := range statements.Attempts {
		age := statements.ReadAt.Sub(a.StartedAt) // both are by the server's clock
		traffic.Attempts = append(traffic.Attempts, problem.Attempt{ID: a.ID, TextHash: a.TextHash, At: s.At.Add(-age)})
	}
	return traffic
}

// addFailure adds what a later check needs to find the recovery. If the status lacks these numbers, only the history of
// this process shows the failure, so the observation changes nothing.
func addFailure(observation problem.Problem, s postgres.Status) problem.Problem {
	if s.Counters.Fault != nil || len(s.Failures.Statements) > 0 && s.Statements.Fault != nil {
		unread := observation.Kind.AbsentFrom(observation.Database)
		unread.UnreadTopics = []string{observation.Topic}
		return unread
	}

	traffic := toTraffic(s)
	failure := &problem.Failure{Counters: traffic.Counters, ConfirmedAt: s.At}
	if rollbacks := s.Failures.Transactions; rollbacks.IsUnusual(s.Thresholds) {
		failure.UsualRollbacks = rollbacks.UsualPercent() / 100
		failure.ExcessRollbacks = rollbacks.RollbackPercent()/100 - failure.UsualRollbacks
	}

	for _, stopped := range s.Failures.Statements {
		statement := problem.FailingStatement{
			ID: stopped.ID, TextHash: stopped.TextHash, Calls: traffic.CallsByID[stopped.ID],
		}
		if stopped.SuccessCount > 0 {
			statement.UsualRate = stopped.UsualRate
		}
		failure.Statements = append(failure.Statements, statement)
	}

	observation.Failure = failure
	return observation
}
