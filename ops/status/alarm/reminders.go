package alarm

import (
	"slices"
	"time"
)

// decideUpdateAndScheduleReminder returns the kind of update that an incident needs, or an empty string. It schedules the next reminder if this update is one.
func (e *evaluator) decideUpdateAndScheduleReminder(i *Incident) UpdateKind {
	_, isOver := i.EndedAt()
	_, hasRecovered := i.ExpectedEnd()
	isReminderDue := i.IsUrgent() && !e.now.Before(i.RemindAt)
	kind := e.updateKinds[i.ID]
	switch {
	case isOver && i.Alarms[0].IsUnwatched:
		return IncidentUnwatched
	case isOver:
		return IncidentEnded
	case isReminderDue && !hasRecovered && !e.awaitsOwnTask(*i):
		i.scheduleReminder(e.now)
		return IncidentReminder
	case kind == "" && i.needsMessageUpdate(e.now):
		return IncidentChanged
	}
	return kind
}

// maxReminderWait covers the time until the next check.
const maxReminderWait = 90 * time.Second

// awaitsOwnTask reports whether a reminder must wait for the only task that can see a repair.
func (e *evaluator) awaitsOwnTask(i Incident) bool {
	isConfirmed := func(a Alarm) bool {
		isCurrent := !a.Kind.Definition().HasOwnTask || slices.ContainsFunc(e.Observations, a.IsSame)
		return a.Kind.IsUrgent() && isCurrent
	}
	hasOwnTask := func(a Alarm) bool { return a.Kind.Definition().HasOwnTask }

	active := i.ActiveAlarms()
	mayBeRepaired := slices.ContainsFunc(active, hasOwnTask) && !slices.ContainsFunc(active, isConfirmed)
	return mayBeRepaired && e.now.Sub(i.RemindAt) < maxReminderWait
}

// refreshRemarks copies the remarks of the present observations into the incident's alarms.
func (e *evaluator) refreshRemarks(i *Incident) {
	for n, a := range i.Alarms {
		present := slices.IndexFunc(e.Observations, a.IsSame)
		if present >= 0 {
			i.Alarms[n].Remark = e.Observations[present].Remark
		}
	}
}

// needsMessageUpdate reports whether the message shows old numbers and may be changed. The time between two changes grows with the age of
// the incident, so a whole day has at most ten.
func (i Incident) needsMessageUpdate(now time.Time) bool {
	interval := max(i.MessageUpdatedAt.Sub(i.BeganAt), messageUpdateInterval)
	hasNewText := slices.ContainsFunc(i.Alarms, func(a Alarm) bool { return a.Summary != a.ShownProblem })
	return hasNewText && now.Sub(i.MessageUpdatedAt) >= interval
}

func (i *Incident) markMessageUpdated(now time.Time) {
	i.MessageUpdatedAt = now
	for n := range i.Alarms {
		i.Alarms[n].ShownProblem = i.Alarms[n].Summary
	}
}

func (i *Incident) scheduleReminder(now time.Time) {
	i.NotifiedAt, i.SnoozedBy = now, nil
	i.ReminderCount++
	i.RemindAt = now.Add(reminderDelays[min(i.ReminderCount, len(reminderDelays)-1)])
}
