package incidents

import (
	"slices"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/platform/sentry"
	"github.com/dbbot/dbbot/ops/status/alarm"
	"github.com/dbbot/dbbot/ops/status/postgres/load"
	"github.com/dbbot/dbbot/ops/status/problem"
)

// separateEnded moves what has ended to c.past, so that it sets no colour and offers no undo. Call it after addFailure.
func (c *changeEffects) separateEnded(failure load.Failure) {
	hasRecovered := func(a alarm.Alarm) bool { return a.GoodSince != nil }
	recovered := ops.Filter(c.alarms, hasRecovered)
	c.alarms = slices.DeleteFunc(c.alarms, hasRecovered)
	for _, group := range groupAlarms(recovered) {
		c.past = append(c.past, describePast(group, alarm.Incident{}))
	}

	// The share of rollbacks stays high for a while after the statements have stopped failing.
	includesFailure := func(a alarm.Alarm) bool {
		return a.Kind == problem.StatementsFailing && a.GoodSince.After(failure.Since)
	}
	if slices.ContainsFunc(recovered, includesFailure) {
		c.readings.rollbacks = ""
		c.failure = ops.Finding{}
	}
	if failure.IsOver && c.failure.Summary != "" {
		c.past = append(c.past, answer.Textf("The status no longer says %s.", answer.InCurlyQuotes(c.failure.Summary)))
		c.failure = ops.Finding{}
	}

	hasEnded := func(i sentry.Issue) bool {
		return !i.LastSeenAt.IsZero() && slices.ContainsFunc(recovered, func(a alarm.Alarm) bool {
			return a.Kind.AffectsCustomers() && i.LastSeenAt.Before(*a.GoodSince)
		})
	}
	for i := range c.apps {
		c.apps[i].issues = slices.DeleteFunc(c.apps[i].issues, hasEnded)
	}
}

// buildRecovery is the follow-up if all problems since the change have ended.
func (c changeEffects) buildRecovery(card answer.Section) FollowUp {
	name := answer.ShortName(c.request.Target.Database)
	thread := answer.NewShort(ops.Warning, name+" has recovered since request "+c.request.ID.String())
	thread.Lead = answer.JoinTexts(" ", c.past...)

	card.Severity = ops.Warning
	card.Summary = answer.Textf("%s has recovered. %v", name, thread.Lead)
	return FollowUp{CardSection: card, ThreadView: thread}
}
