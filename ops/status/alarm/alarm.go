// Package alarm decides when dbbot tells people about problems of databases: when a problem is worth a message, which problems share a
// message, and when a problem is over. It is pure. State.Evaluate gets the observations and the known state, and returns the new state and
// the updates for people (evaluate.go). Start with this file.
package alarm

import (
	"cmp"
	"slices"
	"strconv"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/problem"
)

const (
	// minCheckInterval is shorter than the minute between two checks, because these are not exactly on time.
	minCheckInterval = 50 * time.Second
	// maxClearDelay limits the ClearDelay of a kind, which doubles each time a problem comes back after its end.
	maxClearDelay = time.Hour
)

func urgencyRank(kind problem.Kind) int { return kind.Definition().Rank }

// Alarm is a problem of a database, now or recently.
type Alarm struct {
	problem.Problem
	ShownProblem string     `json:"Told"` // the Summary that the message shows
	FirstSeenAt  time.Time  `json:"Since"`
	LastSeenAt   time.Time  `json:"Last,omitzero"`
	WatchedAt    time.Time  `json:"Kept,omitzero"`  // time of the last check by a process whose configuration watches this condition
	GoodSince    *time.Time `json:"Good,omitempty"` // since when the condition is absent; nil while it holds
	IsOver       bool       `json:"Over,omitempty"` // the condition has been absent for long enough
	IsUnwatched  bool       `json:"Left,omitempty"` // the alarm ended because no process watches the condition any more

	IntendedBy ops.PersonID `json:",omitzero"` // who has ended it without a repair
}

// Incident is a group of alarms that share a message. All its databases report to the same channel.
type Incident struct {
	ID               int64
	Channel          string    // empty if nobody gets a message
	ButtonToken      string    `json:"Token"` // identifies the incident in the buttons of its message
	BeganAt          time.Time `json:"Began"`
	MessageUpdatedAt time.Time `json:"Drawn"` // when dbbot last changed the message
	Alarms           []Alarm   // in the order in which they started
	AcknowledgedBy   *Response `json:"Has,omitempty"`     // who takes care of the incident; may be nil
	SnoozedBy        *Response `json:"Snoozed,omitempty"` // who wants no messages, and until when; may be nil
	NotifiedAt       time.Time `json:"Called,omitzero"`   // when people were last notified
	RemindAt         time.Time `json:"Again,omitzero"`    // time of the next reminder
	ReminderCount    int       `json:"Times,omitempty"`   // automatic reminders since the last notification
	RecurrenceCount  int       `json:"Back,omitempty"`    // how often the incident came back after its end
}

// Response is a person's answer to an incident.
type Response struct {
	Who ops.PersonID
	At  time.Time // for SnoozedBy, the end of the silence
}

// State is everything that dbbot knows about alarms. It is stored as JSON.
type State struct {
	LastIncidentID int64        `json:"Last"`
	Pending        []Alarm      `json:",omitempty"`     // problems that have not lasted long enough for an alarm
	Open           []Incident   `json:",omitempty"`     // the oldest first
	RecentlyEnded  []Incident   `json:"Past,omitempty"` // incidents that continue if their problem comes back soon
	History        History      `json:",omitzero"`
	Tasks          []TaskRecord `json:",omitempty"`
	CheckedAt      time.Time    `json:"Looked,omitzero"` // time of the last check of all databases
	ReadAt         time.Time    `json:"-"`               // when dbbot read this state, by the clock of the state database
	LastRequestAt  time.Time    `json:"-"`               // when a request was last made or ended, by the same clock

	Successes map[string]problem.Successes `json:",omitempty"` // by database
}

// MaxCheckAge is how old the last complete check may be. There is one every minute.
const MaxCheckAge = 5 * time.Minute

// CheckFreshness returns an error if the state database has stored no check for a while, because the state may then be outdated.
func (state State) CheckFreshness() error {
	if state.CheckedAt.IsZero() || state.ReadAt.Sub(state.CheckedAt) <= MaxCheckAge {
		return nil
	}
	return &ops.Error{
		Message: "dbbot's own database has stored no check for " + ops.Duration(state.ReadAt.Sub(state.CheckedAt)).String() + ".",
		Hint:    "Check whether its disk is full or it is read-only: /db ping",
	}
}

func (i Incident) MessageKey() string { return "incident " + strconv.FormatInt(i.ID, 10) }

// OpenAlarms returns the alarms that are not over, the most urgent first. The condition of some of them may be absent already.
func (i Incident) OpenAlarms() []Alarm {
	return i.filterAlarms(func(a Alarm) bool { return !a.IsOver })
}

// ActiveAlarms returns the alarms whose condition holds now, the most urgent first.
func (i Incident) ActiveAlarms() []Alarm {
	return i.filterAlarms(func(a Alarm) bool { return a.GoodSince == nil })
}

// RecoveredAlarms returns the alarms whose condition is absent now, whether they are over or not.
func (i Incident) RecoveredAlarms() []Alarm {
	return i.filterAlarms(func(a Alarm) bool { return a.GoodSince != nil })
}

func (i Incident) filterAlarms(isWanted func(Alarm) bool) []Alarm {
	alarms := ops.Filter(i.Alarms, isWanted)
	sortByUrgency(alarms)
	return alarms
}

// EndedAt returns when the last alarm ended. ok is false if an alarm is not over.
func (i Incident) EndedAt() (at time.Time, ok bool) {
	for _, a := range i.Alarms {
		if !a.IsOver {
			return time.Time{}, false
		}
		if a.GoodSince.After(at) {
			at = *a.GoodSince
		}
	}
	return at, true
}

// ExpectedEnd returns when the incident will be over if no condition comes back. ok is false if a condition holds now.
func (i Incident) ExpectedEnd() (at time.Time, ok bool) {
	if len(i.ActiveAlarms()) > 0 {
		return time.Time{}, false
	}
	for _, a := range i.OpenAlarms() {
		if end := a.GoodSince.Add(i.clearDelay(a.Kind)); end.After(at) {
			at = end
		}
	}
	return at, !at.IsZero()
}

// clearDelay returns how long the condition must be absent before its alarm in this incident is over.
func (i Incident) clearDelay(condition problem.Kind) time.Duration {
	return min(condition.Definition().ClearDelay<<min(i.RecurrenceCount, 10), maxClearDelay)
}

func (i Incident) isSnoozed(now time.Time) bool {
	return i.SnoozedBy != nil && now.Before(i.SnoozedBy.At)
}

// Databases returns the databases with open alarms or, after the end of the incident, all its databases. Tasks of dbbot
// itself have none.
func (i Incident) Databases() (names []string) {
	alarms := i.OpenAlarms()
	if len(alarms) == 0 {
		alarms = i.Alarms
	}
	for _, a := range alarms {
		if a.Database != "" && !slices.Contains(names, a.Database) {
			names = append(names, a.Database)
		}
	}
	return names
}

// IsUrgent reports whether an open alarm of the incident is urgent.
func (i Incident) IsUrgent() bool {
	return slices.ContainsFunc(i.OpenAlarms(), func(a Alarm) bool { return a.Kind.IsUrgent() })
}

// AffectsCustomers reports whether customers cannot use an application because of an open alarm.
func (i Incident) AffectsCustomers() bool {
	return slices.ContainsFunc(i.OpenAlarms(), func(a Alarm) bool {
		return a.Kind.AffectsCustomers() && a.Topic != problem.LoginTopic
	})
}

func sortByUrgency(alarms []Alarm) {
	slices.SortStableFunc(alarms, func(a, b Alarm) int {
		return cmp.Or(cmp.Compare(b.Severity(), a.Severity()), urgencyRank(a.Kind)-urgencyRank(b.Kind))
	})
}

// FindIncident returns the open incident with this button token.
func (state State) FindIncident(token string) (Incident, bool) {
	for _, i := range state.Open {
		if i.ButtonToken == token {
			return i, true
		}
	}
	return Incident{}, false
}

// OpenAlarms returns the alarms of a database that are not over, the most urgent first.
func (state State) OpenAlarms(database string) (alarms []Alarm) {
	for _, i := range state.Open {
		alarms = append(alarms, i.filterAlarms(func(a Alarm) bool { return !a.IsOver && a.Database == database })...)
	}
	sortByUrgency(alarms)
	return alarms
}

// acknowledgedReminderDelay is how long dbbot leaves an incident to the person who has acknowledged it. That person may be asleep or gone.
const acknowledgedReminderDelay = 4 * time.Hour

// Acknowledge records that somebody takes care of the incident, which postpones the reminders. ok is false if no open incident has this
// token.
func (state State) Acknowledge(token string, response Response) (_ State, _ IncidentUpdate, ok bool) {
	return state.applyResponse(token, response.At, func(i *Incident) {
		i.AcknowledgedBy, i.SnoozedBy, i.RemindAt = &response, nil, response.At.Add(acknowledgedReminderDelay)
	})
}

// Snooze stops messages about the incident for a while. If the incident still continues then, people get a reminder.
func (state State) Snooze(token string, response Response, duration time.Duration) (_ State, _ IncidentUpdate, ok bool) {
	now := response.At
	response.At = now.Add(duration)
	return state.applyResponse(token, now, func(i *Incident) { i.SnoozedBy, i.RemindAt = &response, response.At })
}

func (state State) applyResponse(token string, now time.Time, applyResponse func(*Incident)) (State, IncidentUpdate, bool) {
	state = state.clone()
	position := slices.IndexFunc(state.Open, func(i Incident) bool { return i.ButtonToken == token })
	if position < 0 {
		return state, IncidentUpdate{}, false
	}
	applyResponse(&state.Open[position])
	state.Open[position].markMessageUpdated(now)
	return state, IncidentUpdate{IncidentChanged, state.Open[position]}, true
}
