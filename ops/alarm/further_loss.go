package alarm

import (
	"slices"

	"github.com/dbbot/dbbot/ops/problem"
)

// notifyOfFurtherLoss tells people that another table has lost rows. The alarm about a loss can stay open for weeks,
// and Slack tells nobody that its message has changed.
func (e *evaluator) notifyOfFurtherLoss(open *openAlarm, observation problem.Problem) {
	isNew := func(table string) bool { return !slices.Contains(open.LostTables, table) }
	areTablesKnown := len(open.LostTables) > 0 // an older instance drops them
	if !areTablesKnown || !slices.ContainsFunc(observation.LostTables, isNew) {
		return
	}

	open.incident.restartNotifications(e.now)
	e.updateKinds[open.incident.ID] = IncidentWorsened
}

// followsOtherWipe reports whether the alarm is about lost data, and its database has or recently had another such
// loss. It then needs its own message, because people's answers to the other loss say nothing about this one.
func (e *evaluator) followsOtherWipe(a Alarm) bool {
	isOtherWipe := func(b Alarm) bool { return b.Kind == a.Kind && b.Database == a.Database && !a.isSameProblem(b) }
	hasOtherWipe := func(i Incident) bool { return slices.ContainsFunc(i.Alarms, isOtherWipe) }
	return a.Kind == problem.DataWiped && slices.ContainsFunc(slices.Concat(e.Open, e.RecentlyEnded), hasOtherWipe)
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
