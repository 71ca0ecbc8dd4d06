package incidents

import (
	"slices"
	"strings"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/databases"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/status/postgres/checks"
	"github.com/dbbot/dbbot/ops/status/problem"
)

// findKindOfFinding returns the kind that a critical finding opens, so that an alarm has the thresholds of the status.
func findKindOfFinding(f ops.Finding) (_ problem.Kind, found bool) {
	rule, found := ops.Find(problem.ListRules(), func(d problem.Definition) bool { return d.CriticalFinding == f.ID })
	return rule.Kind, found
}

// ObserveStatus returns what a reading of a database says about the alarm rules. It says nothing about what could not be
// read. If the database is down, it says nothing at all, not even that, because a single attempt may fail.
func (t Tools) ObserveStatus(s postgres.Status) []problem.Problem {
	if s.Down != nil {
		return nil
	}

	// Hidden and untracked values never raise an alarm, so they keep one open only if they were visible then.
	seesSessions := s.Server.Value.SeesAllSessions && s.Activity.Value.UntrackedCount == 0
	s.Activity.Value.Hidden, s.Activity.Value.UntrackedCount = 0, 0
	s.Connections.Value.Hidden, s.Replication.Value.Hidden = 0, 0

	observations := []problem.Problem{{Database: s.Target.Database, Kind: problem.Unreachable}}
	var withoutOwnRule []ops.Finding
	shown, omitted := checks.StatusFindings(s, s.Thresholds), checks.ListOmittedFindings(s)
	for _, f := range shown {
		condition, hasOwnRule := findKindOfFinding(f)
		switch {
		case !hasOwnRule:
			withoutOwnRule = append(withoutOwnRule, f)
		case condition == problem.Overloaded && f.Severity == ops.Critical:
			observations = append(observations, t.observeOverload(s, f))
		case condition == problem.SessionsBlocked && f.Severity != ops.Unknown:
			observations = append(observations, t.observeBlockedSessions(s, f))
		case condition == problem.IdleInTransaction && f.Severity == ops.Critical:
			observations = append(observations, t.observeIdleTransaction(s, f))
		case f.Severity != ops.Unknown:
			observations = append(observations, t.observeFinding(s.Target, condition, f))
		}
	}

	for i := range observations {
		if age := findProblemAge(s, observations[i].Kind); age > 0 {
			observations[i].Since = s.At.Add(-time.Duration(age))
		}
	}

	all := slices.Concat(shown, omitted)
	failing := t.observeFailingStatements(s, withoutOwnRule, all)
	failing.Successes = s.Failures.Successes
	observations = append(observations, failing, t.observeRollbacks(s))
	observations = append(observations, t.observeOtherFindings(s, all, observations)...)
	markSessionSource(observations, seesSessions)

	history, hasHistory := s.MigrationHistory.Value.(planner.History)
	if hasHistory && s.MigrationHistory.Fault == nil {
		observations = append(observations, observeMigrations(s.Target, history))
	}
	return observations
}

// allSessionsSource is the source of a problem that a role without pg_monitor might not see.
const allSessionsSource = "all_sessions"

var kindsOfSessions = []problem.Kind{problem.IdleInTransaction, problem.Overloaded, problem.ReplicationBehind}

// markSessionSource keeps a lost privilege from ending the problems that it hides.
func markSessionSource(observations []problem.Problem, seesSessions bool) {
	for i, p := range observations {
		switch {
		case !slices.Contains(kindsOfSessions, p.Kind) && p.Topic != checks.LongestRunningTopic.ID:
		case !seesSessions:
			observations[i].UnreadSources = []string{allSessionsSource}
		case p.IsOpen():
			observations[i].Source = allSessionsSource
		}
	}
}

// findProblemAge returns 0 if the server does not know since when the condition holds.
func findProblemAge(s postgres.Status, condition problem.Kind) ops.Duration {
	idle, waits := s.Activity.Value.LongestIdle, s.Locks.Value.Waits
	switch {
	case condition == problem.IdleInTransaction && len(idle) > 0:
		return idle[0].StateAge
	case condition == problem.SessionsBlocked && len(waits) > 0:
		return waits[0].Waited
	}
	return 0
}

func (t Tools) observeFinding(target ops.Target, condition problem.Kind, f ops.Finding) problem.Problem {
	observation := problem.Problem{Database: target.Database, Kind: condition}
	switch f.Severity {
	case ops.Critical:
		return t.describeFinding(target, condition, f)
	case ops.Warning:
		observation.Remark = f.Summary
	}
	return observation
}

// describeFinding returns an open problem with the words of a finding.
func (t Tools) describeFinding(target ops.Target, kind problem.Kind, f ops.Finding) problem.Problem {
	observation := problem.Problem{Database: target.Database, Kind: kind, Summary: f.Summary, Consequence: f.Why}
	t.addFix(&observation, target, f.Fix)
	return observation
}

// observeOverload names the statement that causes the load, and offers its index.
func (t Tools) observeOverload(s postgres.Status, f ops.Finding) problem.Problem {
	observation := t.observeFinding(s.Target, problem.Overloaded, f)
	top := s.Load.TopStatement()
	if top.Query == "" {
		return observation
	}

	observation.Statement = databases.AbbreviateStatement(top.Query)
	observation.Consequence = databases.DescribeShareCostAndCause(top).String()
	if top.MissingIndex.SQL != "" {
		t.addFix(&observation, s.Target, top.MissingIndex.Fix())
	}
	return observation
}

// addFix separates the lines that are only SQL from the advice. A single statement gets a button if the policy allows it.
func (t Tools) addFix(observation *problem.Problem, target ops.Target, fix ops.Text) {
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

	if len(statements) != 1 {
		return
	}
	button, err := t.StatementButtons.BuildStatementRequestButton(statements[0], command.UnrestrictedAsker, target)
	if err != nil {
		return
	}
	if button.Name == answer.AskAgain { // "it" could mean anything in a message with several problems
		button.Name = "Request this SQL"
	}
	observation.Suggestion = &ops.Suggestion{Name: button.Name, Call: button.Call}
}

func observeMigrations(target ops.Target, history planner.History) problem.Problem {
	observation := problem.Problem{Database: target.Database, Kind: problem.MigrationUnfinished}
	failed := planner.MigrationSet{Tool: history.Tool}.CompareWith(history).Failed
	if len(failed) > 0 {
		observation.Summary = "migration " + answer.JoinNames(failed) +
			" is unfinished, and no other migrations run until this is fixed"
	}
	return observation
}
