package alarm

import (
	"slices"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/problem"
)

const (
	// groupingWindow is how long after a notification further problems join the same incident. People who were notified ten minutes ago still
	// watch the message, but not those who were notified yesterday.
	groupingWindow = 10 * time.Minute
	// messageUpdateInterval is the minimum time between two edits of a message that only change numbers.
	messageUpdateInterval = 2 * time.Minute
	// recoveryDelay is how long no process may have seen the problem before an alarm counts as recovered. Each process checks active alarms
	// within this time. So a process that cannot reach a database reports that before another process, which can, reports a recovery.
	recoveryDelay = 20 * time.Second
	// unwatchedTimeout is how long an alarm continues if no process watches its condition. Processes that do watch it note that every minute.
	// During a deployment, some processes have the old configuration and some the new one.
	unwatchedTimeout = 5 * time.Minute
	// recurrenceWindow is how long after its end an incident continues if the same problem comes back.
	recurrenceWindow = time.Hour
)

// reminderDelays are the times between the notification and the first reminders of an incident. After an hour, people are back at their
// phones. After four hours, the next shift has started. The last delay repeats until the incident is over.
var reminderDelays = []time.Duration{time.Hour, 4 * time.Hour, 24 * time.Hour}

// customerReminderDelay is the time until the first reminder if customers cannot use the application.
const customerReminderDelay = 10 * time.Minute

// CheckResult is the result of a check of some or all databases.
type CheckResult struct {
	Observations   []problem.Problem
	IsComplete     bool // all databases were checked, which happens every minute
	TaskResults    []TaskResult
	TaskAlarmDelay time.Duration // how long a task must fail before it raises an alarm
	// IsWatched reports whether this process's configuration watches a condition of a database. An alarm that no process watches ends
	// silently.
	IsWatched func(database string, condition problem.Kind) bool
	ChannelOf func(database string) string // channel for the database's alarms
	NewToken  func() string                // returns a random token for buttons
}

// IncidentUpdate is an incident about which people should get a message.
type IncidentUpdate struct {
	Kind     UpdateKind
	Incident Incident
}

type UpdateKind string

// The kinds of updates. Every incident begins once. After an end, it can recur.
const (
	IncidentBegan     UpdateKind = "began"
	IncidentRecurred  UpdateKind = "back"    // it was over and has come back
	IncidentWorsened  UpdateKind = "worse"   // a new alarm is more urgent than those of which people know
	IncidentChanged   UpdateKind = "changed" // only the text of its message changes
	IncidentReminder  UpdateKind = "again"   // it continues and nobody takes care of it
	IncidentEnded     UpdateKind = "ended"
	IncidentUnwatched UpdateKind = "left" // it ended because nobody watches it any more; people get no message
)

type Evaluation struct {
	State                       State
	Updates                     []IncidentUpdate
	RaisedAlarms, ClearedAlarms []Alarm // by this check
}

// Evaluate updates the state with the result of a check. It does not modify b.
func (state State) Evaluate(result CheckResult, now time.Time) Evaluation {
	s := &evaluator{State: state.clone(), CheckResult: result, now: now, updateKinds: map[int64]UpdateKind{}}
	if result.IsComplete {
		s.CheckedAt = now
	}
	observations := slices.Concat(result.Observations, s.recordTaskResults())
	s.recordSuccesses()
	s.endUnwatchedAlarmsAndForgetOld()
	for _, observation := range observations {
		if !result.IsWatched(observation.Database, observation.Kind) {
			continue
		}
		if open := s.findOpenAlarm(observation); open != nil {
			s.updateAlarm(open, observation)
		} else {
			s.raiseAlarmIfDue(observation)
		}
	}
	return s.buildEvaluation()
}

// clone copies everything that Evaluate, Acknowledge and Snooze modify.
func (state State) clone() State {
	state.Pending, state.Open, state.RecentlyEnded = slices.Clone(state.Pending), slices.Clone(state.Open), slices.Clone(state.RecentlyEnded)
	state.Tasks = slices.Clone(state.Tasks)
	for i := range state.Open {
		state.Open[i].Alarms = slices.Clone(state.Open[i].Alarms)
	}
	return state
}

// evaluator is the state of one call of Evaluate.
type evaluator struct {
	State
	CheckResult
	now         time.Time
	updateKinds map[int64]UpdateKind // by the id of the incident

	raised, cleared []Alarm
}

// openAlarm is an alarm that is not over, with its incident.
type openAlarm struct {
	*Alarm
	incident *Incident
}

func (e *evaluator) findOpenAlarm(observation problem.Problem) *openAlarm {
	for i := range e.Open {
		for j := range e.Open[i].Alarms {
			a := &e.Open[i].Alarms[j]
			if a.IsSame(observation) && !a.IsOver {
				return &openAlarm{a, &e.Open[i]}
			}
		}
	}
	return nil
}

func (e *evaluator) endUnwatchedAlarmsAndForgetOld() {
	e.Pending = slices.DeleteFunc(e.Pending, func(a Alarm) bool { return e.now.Sub(a.LastSeenAt) > unwatchedTimeout })
	e.RecentlyEnded = slices.DeleteFunc(e.RecentlyEnded, func(i Incident) bool {
		endedAt, _ := i.EndedAt()
		return e.now.Sub(endedAt) > recurrenceWindow
	})
	for i := range e.Open {
		for j := range e.Open[i].Alarms {
			a := &e.Open[i].Alarms[j]
			unwatchedFor := e.now.Sub(a.WatchedAt)
			isForgottenTask := a.Kind == problem.TaskFailing && e.findTask(a.Task) < 0
			switch {
			case a.IsOver:
			case e.IsWatched(a.Database, a.Kind) && !isForgottenTask || a.WatchedAt.IsZero():
				if unwatchedFor > minCheckInterval {
					a.WatchedAt = e.now
				}
			case unwatchedFor > unwatchedTimeout:
				a.GoodSince, a.IsUnwatched = &e.now, true
				e.endAlarm(&openAlarm{a, &e.Open[i]})
			}
		}
	}
}

func (e *evaluator) markIncidentChanged(id int64) {
	if e.updateKinds[id] == "" {
		e.updateKinds[id] = IncidentChanged
	}
}

func (e *evaluator) endAlarm(open *openAlarm) {
	open.IsOver = true
	e.cleared = append(e.cleared, *open.Alarm)
	e.markIncidentChanged(open.incident.ID)
}

// updateAlarm updates an alarm with a new observation: the problem continues, has just disappeared, or has been absent for long enough.
func (e *evaluator) updateAlarm(open *openAlarm, observation problem.Problem) {
	if observation.Confirms(open.Problem) {
		if open.GoodSince != nil {
			e.markIncidentChanged(open.incident.ID) // the message says that the problem has disappeared
		} else {
			observation = observation.KeepSeverity(open.Problem)
		}
		e.showNewSeverity(open, observation)
		if open.Suggestion != nil && observation.Suggestion == nil { // its button must go at once
			e.markIncidentChanged(open.incident.ID)
		}
		observation.Since = open.Since
		open.Problem, open.LastSeenAt, open.GoodSince = observation, e.now, nil
		return
	}

	if !e.recordRecovery(open, observation) {
		return
	}

	clearDelay := open.incident.clearDelay(open.Kind)
	if open.GoodSince == nil {
		if clearDelay > 0 && e.now.Sub(open.LastSeenAt) < recoveryDelay {
			return
		}
		open.GoodSince = &e.now
		e.markIncidentChanged(open.incident.ID)
	}
	if e.now.Sub(*open.GoodSince) >= clearDelay {
		e.endAlarm(open)
	}
}

// raiseAlarmIfDue raises an alarm if the problem has lasted for long enough. Otherwise it remembers the problem for the next check.
func (e *evaluator) raiseAlarmIfDue(observation problem.Problem) {
	a := Alarm{Problem: observation, FirstSeenAt: e.now, LastSeenAt: e.now, WatchedAt: e.now}
	if i := e.findTask(a.Task); i >= 0 {
		a.FirstSeenAt = e.Tasks[i].FailingSince
	}
	if i := slices.IndexFunc(e.Pending, a.isSameProblem); i >= 0 {
		earlier := e.Pending[i]
		if !observation.IsOpen() && earlier.Culprit != "" {
			return // the next request may wait for the same culprit
		}
		if earlier.Culprit == observation.Culprit {
			a.FirstSeenAt = earlier.FirstSeenAt
		}
		e.Pending = slices.Delete(e.Pending, i, i+1)
	}
	if !a.Since.Before(a.FirstSeenAt) {
		a.Since = time.Time{}
	}

	switch {
	case !observation.IsOpen(), e.wasJustAnswered(a):
	case e.now.Sub(a.FirstSeenAt) < max(observation.Kind.Definition().RaiseDelay, observation.RaiseDelay):
		e.Pending = append(e.Pending, a)
	default:
		e.assignToIncident(a)
	}
}

// assignToIncident adds a new alarm to a recent incident with the same database or the same condition, or else starts a new incident. So a
// server that is down, or a store with the backups of all databases, is one message however many databases it has. An incident that has
// just ended continues if its problem comes back.
func (e *evaluator) assignToIncident(a Alarm) {
	channel := e.ChannelOf(a.Database)
	if a.Kind.Definition().Urgency == problem.Silent {
		channel = ""
	}

	e.raised = append(e.raised, a)
	if e.followsOtherLoss(a) {
		e.startIncident(a, channel)
		return
	}

	hasCause := func(i Incident) bool { return i.Channel == channel && i.hasCauseOf(a) }
	if open := slices.IndexFunc(e.Open, hasCause); open >= 0 { // people know the cause, so they get no notification
		e.markIncidentChanged(e.Open[open].ID)
		e.Open[open].addAlarm(a)
		return
	}

	canInclude := func(i Incident) bool { return i.Channel == channel && i.canIncludeAlarm(a, e.now) }
	if open := slices.IndexFunc(e.Open, canInclude); open >= 0 {
		e.addToIncident(&e.Open[open], a)
		return
	}
	canReopen := func(i Incident) bool { return i.Channel == channel && i.canReopenFor(a, e.now) }
	if ended := slices.IndexFunc(e.RecentlyEnded, canReopen); ended >= 0 {
		i := e.RecentlyEnded[ended]
		e.RecentlyEnded = slices.Delete(e.RecentlyEnded, ended, ended+1)
		e.reopenIncident(i, a)
		return
	}
	e.startIncident(a, channel)
}

// addToIncident notifies people again if the alarm is more urgent than what they know.
func (e *evaluator) addToIncident(i *Incident, a Alarm) {
	e.markIncidentChanged(i.ID)
	mustNotify := i.mustNotifyAgain(a, e.now)
	i.addAlarm(a)
	if !mustNotify {
		return
	}
	i.restartNotifications(e.now)
	if e.updateKinds[i.ID] == IncidentChanged {
		e.updateKinds[i.ID] = IncidentWorsened
	}
}

// reopenIncident continues an incident that was over. It notifies people again, because whoever took care of it may be away. A snooze stays
// in force.
func (e *evaluator) reopenIncident(i Incident, a Alarm) {
	i.RecurrenceCount++
	e.updateKinds[i.ID] = IncidentChanged
	mustNotify := !i.isSnoozed(e.now) || i.mustNotifyAgain(a, e.now)
	i.Alarms = slices.Clone(i.Alarms)
	i.addAlarm(a)
	if mustNotify {
		i.restartNotifications(e.now)
		e.updateKinds[i.ID] = IncidentRecurred
	}
	e.Open = append(e.Open, i)
}

// addAlarm replaces an earlier alarm with the same database and condition. So an incident does not grow if a condition comes and goes.
func (i *Incident) addAlarm(a Alarm) {
	i.Alarms = append(slices.DeleteFunc(i.Alarms, a.isSameProblem), a)
}

// restartNotifications notifies people anew and discards earlier responses and reminders.
func (i *Incident) restartNotifications(now time.Time) {
	i.AcknowledgedBy, i.SnoozedBy = nil, nil
	i.NotifiedAt, i.ReminderCount, i.RemindAt = now, 0, now.Add(reminderDelays[0])
	if i.AffectsCustomers() {
		i.RemindAt = now.Add(customerReminderDelay)
	}
}

// isRecent reports whether the alarm's condition holds or held a short time ago. A condition that comes and goes is not new each time.
func (a Alarm) isRecent(now time.Time) bool {
	return a.GoodSince == nil || now.Sub(*a.GoodSince) <= recurrenceWindow
}

// mustNotifyAgain reports whether people must hear of a new alarm although they know the incident. This is the case if the alarm is more
// urgent than what they know, because Slack tells nobody that a message has changed. If customers are affected, people must hear of that
// even during a snooze.
func (i Incident) mustNotifyAgain(a Alarm, now time.Time) bool {
	// A server takes all its databases with it, which should cause only one notification. So at first, alarms of other databases count too.
	countsAllDatabases := now.Sub(i.NotifiedAt) < groupingWindow
	isKnown := func(b Alarm) bool {
		isAsUrgent := urgencyRank(b.Kind) <= urgencyRank(a.Kind) && b.Severity() >= a.Severity()
		// People believe that a problem is solved if it was over for a while. Customers who are affected again are news.
		isBack := a.Kind.AffectsCustomers() && b.IsOver && now.Sub(*b.GoodSince) > groupingWindow
		return isAsUrgent && !isBack && b.isRecent(now) && (countsAllDatabases || b.Database == a.Database)
	}
	if slices.ContainsFunc(i.Alarms, isKnown) {
		return false
	}
	return a.Kind.AffectsCustomers() || !i.isSnoozed(now)
}

func (a Alarm) isSameProblem(b Alarm) bool {
	return a.IsSame(b.Problem)
}

// canReopenFor reports whether the alarm belongs to this ended incident: the incident had the same alarm, or somebody works on the database
// and has snoozed it.
func (i Incident) canReopenFor(a Alarm, now time.Time) bool {
	isSnoozed := i.isSnoozed(now) && slices.ContainsFunc(i.Alarms, a.isSameKind)
	return slices.ContainsFunc(i.Alarms, func(b Alarm) bool { return a.isSameProblem(b) || isSnoozed && b.Database == a.Database })
}

// canIncludeAlarm reports whether the alarm belongs to this open incident.
func (i Incident) canIncludeAlarm(a Alarm, now time.Time) bool {
	isOfOtherDatabase := func(b Alarm) bool { return b.Kind == a.Kind && b.Database != a.Database }
	if a.Kind.Definition().HasOwnMessage && slices.ContainsFunc(i.Alarms, isOfOtherDatabase) {
		return false
	}

	// A response covers only the databases of the incident. The person may have no rights on others.
	hasResponse := i.AcknowledgedBy != nil || i.isSnoozed(now)
	isRelated := func(b Alarm) bool { return b.Database == a.Database || b.Kind == a.Kind && !hasResponse }
	if !slices.ContainsFunc(ops.Filter(i.Alarms, a.isSameKind), isRelated) {
		return false
	}
	// During a snooze somebody works on the database, and all its problems belong to that work.
	if i.isSnoozed(now) || now.Sub(i.NotifiedAt) < groupingWindow {
		return true
	}
	return slices.ContainsFunc(i.Alarms, func(b Alarm) bool { return a.isSameProblem(b) && b.isRecent(now) })
}

// buildEvaluation closes incidents that are over, and decides which incidents need a message.
func (e *evaluator) buildEvaluation() Evaluation {
	var updates []IncidentUpdate
	open := e.Open[:0]
	for _, i := range e.Open {
		i.removeUnwatched()
		kind := e.decideUpdateAndScheduleReminder(&i)
		if kind != "" {
			e.refreshRemarks(&i)
			i.markMessageUpdated(e.now)
			updates = append(updates, IncidentUpdate{kind, i})
		}
		_, isOver := i.EndedAt()
		switch {
		case !isOver:
			open = append(open, i)
		case kind == IncidentEnded:
			e.RecentlyEnded = append(e.RecentlyEnded, i)
		}
	}
	e.Open = open
	e.History = e.History.add(e.cleared, e.now)
	return Evaluation{e.State, updates, e.raised, e.cleared}
}

// removeUnwatched removes alarms that no process watches any more, unless there are no others. Otherwise the message would list them as
// recovered.
func (i *Incident) removeUnwatched() {
	watched := slices.DeleteFunc(slices.Clone(i.Alarms), func(a Alarm) bool { return a.IsUnwatched })
	if len(watched) > 0 {
		i.Alarms = watched
	}
}
