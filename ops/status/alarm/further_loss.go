package alarm

import (
	"slices"

	"github.com/dbbot/dbbot/ops/status/problem"
)

// followsOtherLoss reports whether the alarm is about lost data, and its database has or recently had another such
// loss. It then needs its own message, because people's answers to the other loss say nothing about this one.
func (e *evaluator) followsOtherLoss(a Alarm) bool {
	isLoss := func(b Alarm) bool { return b.Kind == problem.DataWiped || b.Topic == problem.LostRowsTopic }
	isOtherLoss := func(b Alarm) bool { return isLoss(b) && b.Database == a.Database && !a.isSameProblem(b) }
	hasOtherLoss := func(i Incident) bool { return slices.ContainsFunc(i.Alarms, isOtherLoss) }
	return isLoss(a) && slices.ContainsFunc(slices.Concat(e.Open, e.RecentlyEnded), hasOtherLoss)
}

// startIncident gives an alarm a message of its own.
func (e *evaluator) startIncident(a Alarm, channel string) {
	e.LastIncidentID++
	i := Incident{
		ID:               e.LastIncidentID,
		Channel:          channel,
		ButtonToken:      e.NewToken(),
		BeganAt:          e.now,
		MessageUpdatedAt: e.now,
		Alarms:           []Alarm{a},
	}
	i.restartNotifications(e.now)
	e.Open = append(e.Open, i)
	e.updateKinds[e.LastIncidentID] = IncidentBegan
}
