package incidents

import (
	"slices"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/databases"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/alarm"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/status/postgres/checks"
	"github.com/dbbot/dbbot/ops/status/problem"
)

// observeIdleTransaction names the oldest session that is critical by itself. A whole pool may have none.
func (t Tools) observeIdleTransaction(s postgres.Status, f ops.Finding) problem.Problem {
	observation := t.observeFinding(s.Target, problem.IdleInTransaction, f)
	session, found := ops.Find(s.Activity.Value.LongestIdle, func(session postgres.Session) bool {
		alone := s
		alone.Activity.Value = postgres.Activity{LongestIdle: []postgres.Session{session}}
		return slices.ContainsFunc(checks.StatusFindings(alone, s.Thresholds), func(own ops.Finding) bool {
			return own.Topic == f.Topic && own.Severity == ops.Critical
		})
	})
	if found {
		observation.Culprit = session.WorkID()
		addForgottenTransaction(&observation, s.Target, session)
	}
	return observation
}

// addForgottenTransaction does nothing for any other session. The policy applies when somebody presses the button.
func addForgottenTransaction(observation *problem.Problem, target ops.Target, session postgres.Session) {
	sentence, isForgotten := databases.DescribeForgottenTransaction(session)
	if !isForgotten {
		return
	}

	observation.Consequence = answer.JoinNonEmpty(" ", sentence, observation.Consequence)
	for _, button := range databases.EndSessionButtons(command.UnrestrictedAsker, target, session) {
		warning := "The session is on " + answer.ShortName(target.Database) + ". " + button.Confirm.Text
		observation.Suggestion = &ops.Suggestion{Name: button.Name, Call: button.Call, Warning: warning}
	}
}

// mergeForgottenTransactions leaves out the alarm about a transaction if the one about its waiters names it.
func mergeForgottenTransactions(alarms []alarm.Alarm) []alarm.Alarm {
	return ops.Filter(alarms, func(a alarm.Alarm) bool {
		namesIt := func(b alarm.Alarm) bool {
			return b.Kind == problem.SessionsBlocked && b.Database == a.Database && b.Culprit == a.Culprit
		}
		return a.Kind != problem.IdleInTransaction || a.Culprit == "" || !slices.ContainsFunc(alarms, namesIt)
	})
}
