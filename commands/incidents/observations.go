package incidents

import (
	"slices"
	"strings"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/databases"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/alarm"
	"github.com/dbbot/dbbot/ops/migrate"
	"github.com/dbbot/dbbot/ops/postgres"
	"github.com/dbbot/dbbot/ops/postgres/checks"
)

// conditionOfTopic has the topics of a status that have a rule of their own. A critical finding raises the alarm, so that
// the alarm has the same thresholds as the status.
var conditionOfTopic = map[ops.Topic]alarm.Condition{
	checks.ConnectionsTopic:       alarm.ConnectionsFull,
	checks.BlockedTopic:           alarm.SessionsBlocked,
	checks.LoadTopic:              alarm.Overloaded,
	checks.IdleInTransactionTopic: alarm.IdleInTransaction,
	checks.ReplicationTopic:       alarm.ReplicationBehind,
	checks.SizeTopic:              alarm.DatabaseTooLarge,
	checks.WraparoundTopic:        alarm.TransactionIDsLow,
}

// ObserveStatus returns what a reading of a database says about the alarm rules. It says nothing about what could not be
// read. If the database is down, it says nothing at all, not even that, because a single attempt may fail.
func (t Tools) ObserveStatus(s postgres.Status) []alarm.Observation {
	if s.Down != nil {
		return nil
	}

	// Hidden and untracked values never raise an alarm, so they must not keep one open either.
	s.Activity.Value.Hidden, s.Activity.Value.UntrackedCount = 0, 0
	s.Connections.Value.Hidden, s.Replication.Value.Hidden = 0, 0

	observations := []alarm.Observation{{Database: s.Target.Database, Condition: alarm.Unreachable}}
	var withoutOwnRule []ops.Finding
	for _, f := range checks.StatusFindings(s, s.Thresholds) {
		condition, hasOwnRule := conditionOfTopic[f.Topic]
		switch {
		case !hasOwnRule:
			withoutOwnRule = append(withoutOwnRule, f)
		case condition == alarm.Overloaded && f.Severity == ops.Critical:
			observations = append(observations, t.observeOverload(s, f))
		case condition == alarm.SessionsBlocked && f.Severity != ops.Unknown:
			observations = append(observations, t.observeBlockedSessions(s, f))
		case f.Severity != ops.Unknown:
			observations = append(observations, t.observeFinding(s.Target, condition, f))
		}
	}

	for i := range observations {
		observations[i].Age = time.Duration(findProblemAge(s, observations[i].Condition))
	}

	observations = append(observations, t.observeFailingStatements(s.Target, withoutOwnRule))
	history, hasHistory := s.MigrationHistory.Value.(migrate.History)
	if hasHistory && s.MigrationHistory.Fault == nil {
		observations = append(observations, observeMigrations(s.Target, history))
	}
	return observations
}

// findProblemAge returns 0 if the server does not know since when the condition holds.
func findProblemAge(s postgres.Status, condition alarm.Condition) ops.Duration {
	idle, waits := s.Activity.Value.LongestIdle, s.Locks.Value.Waits
	switch {
	case condition == alarm.IdleInTransaction && len(idle) > 0:
		return idle[0].StateAge
	case condition == alarm.SessionsBlocked && len(waits) > 0:
		return waits[0].Waited
	}
	return 0
}

func (t Tools) observeFinding(target ops.Target, condition alarm.Condition, f ops.Finding) alarm.Observation {
	observation := alarm.Observation{Database: target.Database, Condition: condition}
	switch f.Severity {
	case ops.Critical:
		observation.Problem, observation.Cause = f.Summary, f.Why
		t.addFix(&observation, target, f.Fix)
	case ops.Warning:
		observation.Remark = f.Summary
	}
	return observation
}

// observeFailingStatements raises one alarm for all critical findings that stop customers. It has the fix of the first.
func (t Tools) observeFailingStatements(target ops.Target, findings []ops.Finding) alarm.Observation {
	stopping := ops.Filter(findings, func(f ops.Finding) bool { return f.Severity == ops.Critical && f.StopsCustomers })
	if len(stopping) == 0 {
		unread := ops.Filter(findings, func(f ops.Finding) bool { return f.Severity == ops.Unknown })
		return alarm.Observation{
			Database: target.Database, Condition: alarm.StatementsFailing,
			UnreadTopics: ops.Map(unread, func(f ops.Finding) string { return f.ID }),
		}
	}

	observation := t.observeFinding(target, alarm.StatementsFailing, stopping[0])
	observation.Topic = stopping[0].ID
	for _, f := range stopping[1:] {
		observation.Problem += "; " + f.Summary
	}
	return observation
}

// observeOverload names the statement that causes the load, and offers its index.
func (t Tools) observeOverload(s postgres.Status, f ops.Finding) alarm.Observation {
	observation := t.observeFinding(s.Target, alarm.Overloaded, f)
	top := s.Load.TopStatement()
	if top.Query == "" {
		return observation
	}

	observation.Statement = databases.AbbreviateStatement(top.Query)
	observation.Cause = databases.DescribeShareCostAndCause(top).String()
	if top.MissingIndex.SQL != "" {
		t.addFix(&observation, s.Target, top.MissingIndex.Fix())
	}
	return observation
}

// addFix separates the lines that are only SQL from the advice. A single statement gets a button if the policy allows it.
func (t Tools) addFix(observation *alarm.Observation, target ops.Target, fix ops.Text) {
	var advice, statements []string
	for _, line := range fix.Lines() {
		hasWords := slices.ContainsFunc(line, func(s ops.Span) bool { return !s.IsRecommended && strings.TrimSpace(s.Text) != "" })
		if hasWords {
			advice = append(advice, line.Verbatim())
		} else {
			statements = append(statements, line.Statements()...)
		}
	}
	observation.Fix, observation.FixSQL = strings.Join(advice, " "), strings.Join(statements, "\n")

	if len(statements) != 1 || t.Rows.Statements == nil {
		return
	}
	button, err := t.Rows.BuildStatementRequestButton(statements[0], command.UnrestrictedAsker, target)
	if err != nil {
		return
	}
	if button.Name == answer.AskAgain { // "it" could mean anything in a message with several problems
		button.Name = "Request this SQL"
	}
	observation.Suggestion = &ops.Suggestion{Name: button.Name, Call: button.Call}
}

func observeMigrations(target ops.Target, history migrate.History) alarm.Observation {
	observation := alarm.Observation{Database: target.Database, Condition: alarm.MigrationUnfinished}
	failed := migrate.MigrationSet{Tool: history.Tool}.CompareWith(history).Failed
	if len(failed) > 0 {
		observation.Problem = "migration " + answer.JoinNames(failed) + " is unfinished, and no other migrations run until this is fixed"
	}
	return observation
}
