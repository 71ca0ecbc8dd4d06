package databases

import (
	"strings"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/status/postgres/checks"
)

// ListNotes describes what people may want to know, although it is no problem.
func (s ServerStatus) ListNotes() []answer.Text {
	slots := describePausedSlots(s.Status.Replication.Value, s.Status.Thresholds)
	return answer.NonEmptyTexts(s.describeLongWork(), slots)
}

// describeLongWork leaves out the longest query, which the status has as a figure.
func (s ServerStatus) describeLongWork() answer.Text {
	activity := s.Status.Activity.Value
	session, isFound := ops.Find(checks.ListHarmlessLongWork(s.Status), func(session postgres.Session) bool {
		isFigure := checks.RunsSlowQuery(activity) && activity.LongestQueries[0].PID == session.PID
		hasStandbys := len(s.Status.Locks.Value.AllWaitersOf(session.PID)) > 0
		return !isFigure && !hasStandbys
	})

	if !isFound || len(s.SessionProblems(SessionTopics...)) > 0 { // it may be a part of such a problem
		return nil
	}
	return answer.Textf("%v. It blocks nobody.", beginSessionSentence(session))
}

// endLongWorkButtons is for people who know that a long query or transaction is a mistake.
func (s ServerStatus) endLongWorkButtons() []answer.Button {
	isOfApplication := func(other postgres.Session) bool { return !strings.HasPrefix(other.Application, ops.DbbotUser) }
	session, isFound := ops.Find(checks.ListHarmlessLongWork(s.Status), isOfApplication)
	if !isFound {
		return nil
	}
	return EndSessionButtons(s.Asker, s.Target, session)
}

// describePausedSlots says nothing about a replica, whose slots are inactive until a failover.
func describePausedSlots(r postgres.Replication, t postgres.Thresholds) answer.Text {
	paused := ops.Filter(r.Slots, func(s postgres.Slot) bool { return checks.IsHarmlessPause(s, t) })
	if len(paused) == 0 || r.Receiver != nil {
		return nil
	}

	largest := paused[0]
	state := "is inactive"
	if largest.InactiveFor > 0 {
		state = "has been inactive for " + largest.InactiveFor.String()
	}

	note := answer.Textf("Slot %v %s, and keeps %s of WAL.", answer.LiteralName(largest.Name), state, largest.KeptWAL)
	if len(paused) > 1 {
		note = answer.Textf("%v In all, %d small slots are inactive.", note, len(paused))
	}
	return note
}
