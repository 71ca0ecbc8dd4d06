// Package alarm decides when dbbot tells people about problems of databases: when a problem is worth a message, which problems share a
// message, and when a problem is over. It is pure. State.Evaluate gets the observations and the known state, and returns the new state and
// the updates for people (evaluate.go). Start with this file.
package alarm

import (
	"slices"
	"strconv"
	"time"

	"github.com/dbbot/dbbot/ops"
)

// Condition is one kind of problem. Its values are in the configuration, in metrics and in the audit record.
type Condition string

// The conditions, the most urgent first.
const (
	Unreachable           Condition = "unreachable"
	LimitReached          Condition = "limit_reached" // a limit of the provider stops connections or writes
	EndpointFailing       Condition = "health"
	StatementsFailing     Condition = "failing" // a critical finding without a condition of its own stops customers
	ReleaseUnmigrated     Condition = "release" // a migration of the live release has not run
	ConnectionsFull       Condition = "connections"
	SessionsBlocked       Condition = "blocked"
	Overloaded            Condition = "load"
	IdleInTransaction     Condition = "idle_in_transaction"
	ReplicationBehind     Condition = "replication"
	DatabaseTooLarge      Condition = "size"
	TransactionIDsLow     Condition = "transaction_ids"
	MigrationUnfinished   Condition = "migration"
	BackupNotStarted      Condition = "backup_late"  // a backup was due and has not started
	BackupTooOld          Condition = "backup_age"   // the newest verified backup is too old
	BackupUnusual         Condition = "backup_odd"   // the newest backup differs from earlier ones
	BackupSpaceLow        Condition = "backup_room"  // the disk with the backups will soon be full
	BackupStoreUnreadable Condition = "backup_store" // dbbot does not know which backups exist
	LimitNear             Condition = "limit"        // a limit of the provider is nearly reached, or will be within a week
	TaskFailing           Condition = "task"         // a background task of dbbot keeps failing
)

const (
	// LoginTopic is the topic of an alarm whose cause is that the server answers, but refuses dbbot's login.
	LoginTopic = "login"
	// NewSessionsTopic is the topic of an alarm about the application's login, which dbbot's migrations often share.
	NewSessionsTopic = "new_sessions"
)

// AffectsCustomers reports whether customers probably cannot use an application while the condition holds.
func (c Condition) AffectsCustomers() bool {
	return c == Unreachable || c == LimitReached || c == EndpointFailing || c == StatementsFailing
}

// IsUrgent reports whether somebody must act soon. A problem that can wait until the morning mentions nobody and has no reminders.
func (c Condition) IsUrgent() bool { return c != BackupUnusual && c != LimitNear && c != TaskFailing }

// Rule says when a condition becomes an alarm, and when the alarm is over.
type Rule struct {
	Condition Condition
	// RaiseDelay is how long the condition must hold before it becomes an alarm. It is 0 for thresholds that are durations. A value of one
	// moment, such as a number of connections, must be too high in two checks.
	RaiseDelay time.Duration
	// ClearDelay is how long the condition must be absent before the alarm is over. So a problem that comes and goes every minute is one alarm
	// and not ten. The delay doubles each time the problem comes back after its end.
	ClearDelay time.Duration
}

const (
	// minCheckInterval is shorter than the minute between two checks, because these are not exactly on time.
	minCheckInterval = 50 * time.Second
	// defaultClearDelay lets an alarm end with the second check after the first good one.
	defaultClearDelay = 2*time.Minute - 10*time.Second
	// maxClearDelay limits the doubling of ClearDelay.
	maxClearDelay = time.Hour
	// migrationRaiseDelay is how long a migration may run. golang-migrate marks a version as dirty before it starts, so a running migration
	// looks like a failed one.
	migrationRaiseDelay = 10 * time.Minute
	// backupStoreRaiseDelay is how long a backup store may be unreadable. Nothing gets lost meanwhile.
	backupStoreRaiseDelay = 10 * time.Minute
)

// Rules has one rule for each condition, in the order in which messages list them.
var Rules = []Rule{
	{Unreachable, 0, defaultClearDelay}, // the check itself has tried twice
	{LimitReached, 0, 0},
	{EndpointFailing, minCheckInterval, defaultClearDelay},
	{StatementsFailing, 0, defaultClearDelay},
	{ReleaseUnmigrated, 0, 0},
	{ConnectionsFull, minCheckInterval, defaultClearDelay},
	{SessionsBlocked, 0, defaultClearDelay},
	{Overloaded, minCheckInterval, defaultClearDelay},
	{IdleInTransaction, 0, defaultClearDelay},
	{ReplicationBehind, minCheckInterval, defaultClearDelay},
	{DatabaseTooLarge, 0, defaultClearDelay},
	{TransactionIDsLow, 0, defaultClearDelay},
	{MigrationUnfinished, migrationRaiseDelay, 0},
	{BackupNotStarted, 0, 0}, // a backup exists or does not, so there is nothing to wait for
	{BackupTooOld, 0, 0},
	{BackupUnusual, 0, 0},
	{BackupSpaceLow, minCheckInterval, defaultClearDelay},
	{BackupStoreUnreadable, backupStoreRaiseDelay, 0},
	{LimitNear, 0, maxClearDelay},
	{TaskFailing, 0, 0}, // tasks.go has waited already
}

func findRule(condition Condition) Rule {
	if i := urgencyRank(condition); i >= 0 {
		return Rules[i]
	}
	return Rule{Condition: condition}
}

// urgencyRank returns the position of the condition in Rules: 0 for the most urgent one, and -1 for an unknown one.
func urgencyRank(condition Condition) int {
	return slices.IndexFunc(Rules, func(r Rule) bool { return r.Condition == condition })
}

// Observation is the result of one check of one condition. A check that could not read anything has no Observation.
type Observation struct {
	Database   string
	Condition  Condition       `json:"What"`
	Problem    string          `json:"Wrong"` // a sentence without full stop; empty if everything is well
	Fix        string          // a sentence; may be empty
	Suggestion *ops.Suggestion `json:"Next,omitempty"`  // command for a button; may be nil
	Remark     string          `json:"Still,omitempty"` // a detail worth mentioning although nothing is wrong

	Statement string `json:",omitempty"` // the statement of the application that causes the problem, without its values
	Cause     string `json:",omitempty"` // sentences: why the problem exists, or why it matters
	FixSQL    string `json:",omitempty"` // statements that solve the problem

	// A condition may stand for several topics of a status. Topic is the one with the problem. An observation without a
	// problem does not end an alarm whose topic is among its UnreadTopics.
	Topic        string   `json:",omitempty"`
	UnreadTopics []string `json:"-"`

	// Culprit identifies the transaction that causes the problem. If RaiseDelay is set, the problem counts only when the same
	// culprit has caused it for that long. Checks without the problem may lie in between.
	Culprit    string        `json:",omitempty"`
	RaiseDelay time.Duration `json:"-"`

	Age time.Duration `json:"-"` // how long the problem has existed, if the server knows that

	Task Task `json:",omitzero"` // the task of the condition TaskFailing
}

// IsAboutDbbot reports whether dbbot cannot do its own work. That says nothing about the application.
func (o Observation) IsAboutDbbot() bool {
	ownWork := []Condition{TaskFailing, BackupNotStarted, BackupTooOld, BackupSpaceLow, BackupStoreUnreadable}
	return o.Topic == LoginTopic || slices.Contains(ownWork, o.Condition)
}

// Alarm is a problem of a database, now or recently.
type Alarm struct {
	Observation
	ShownProblem string     `json:"Told"` // the Problem that the message shows
	FirstSeenAt  time.Time  `json:"Since"`
	BeganAt      time.Time  `json:",omitzero"` // zero unless the problem is older than FirstSeenAt
	LastSeenAt   time.Time  `json:"Last,omitzero"`
	WatchedAt    time.Time  `json:"Kept,omitzero"`  // time of the last check by a process whose configuration watches this condition
	GoodSince    *time.Time `json:"Good,omitempty"` // since when the condition is absent; nil while it holds
	IsOver       bool       `json:"Over,omitempty"` // the condition has been absent for long enough
	IsUnwatched  bool       `json:"Left,omitempty"` // the alarm ended because no process watches the condition any more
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
	RemindAt         time.Time `json:"Again,omitzero"`    // time of the next reminder; zero if there is none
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
		if end := a.GoodSince.Add(i.clearDelay(a.Condition)); end.After(at) {
			at = end
		}
	}
	return at, !at.IsZero()
}

// clearDelay returns how long the condition must be absent before its alarm in this incident is over.
func (i Incident) clearDelay(condition Condition) time.Duration {
	return min(findRule(condition).ClearDelay<<min(i.RecurrenceCount, 10), maxClearDelay)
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
	return slices.ContainsFunc(i.OpenAlarms(), func(a Alarm) bool { return a.Condition.IsUrgent() })
}

// AffectsCustomers reports whether customers cannot use an application because of an open alarm.
func (i Incident) AffectsCustomers() bool {
	return slices.ContainsFunc(i.OpenAlarms(), func(a Alarm) bool { return a.Condition.AffectsCustomers() && a.Topic != LoginTopic })
}

func sortByUrgency(alarms []Alarm) {
	slices.SortStableFunc(alarms, func(a, b Alarm) int { return urgencyRank(a.Condition) - urgencyRank(b.Condition) })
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
