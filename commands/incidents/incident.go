package incidents

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/alarm"
)

// The buttons of an incident that call no command.
const (
	Acknowledge    = "Acknowledge" // the person who presses takes care of the incident, so dbbot stops its reminders
	Snooze         = "Snooze 1 h"
	SnoozeDuration = time.Hour
)

// alarmGroup is all alarms of an incident with the same condition, for one or several databases.
type alarmGroup struct {
	title           string
	pluralText      string // follows "3 databases"
	helpfulQuestion string // path of the question that helps first
	recurredText    string // goes before "again" in "orders: … again"; if empty, the title does
	alarms          []alarm.Alarm
}

var alarmGroupTemplates = map[alarm.Condition]alarmGroup{
	alarm.Unreachable: {title: "No answer", pluralText: "do not answer", helpfulQuestion: "diagnose", recurredText: "it does not answer"},
	alarm.ConnectionsFull: {
		title: "Connections", pluralText: "are short of connections",
		helpfulQuestion: "connections", recurredText: "connections are short",
	},
	alarm.SessionsBlocked: {
		title: "Blocked sessions", pluralText: "have blocked sessions",
		helpfulQuestion: "locks", recurredText: "sessions are blocked",
	},
	alarm.IdleInTransaction: {title: "Idle in transaction", pluralText: "have sessions that are idle in a transaction", helpfulQuestion: "locks"},
	alarm.EndpointFailing: {
		title: "Application", pluralText: "have an application that fails",
		helpfulQuestion: "timeline", recurredText: "the application fails",
	},
	alarm.ReplicationBehind:     {title: "Replication", pluralText: "have replication problems", helpfulQuestion: "replication"},
	alarm.DatabaseTooLarge:      {title: "Size", pluralText: "are above their size limit", helpfulQuestion: "sizes"},
	alarm.TransactionIDsLow:     {title: "Transaction ids", pluralText: "are running out of transaction ids", helpfulQuestion: "vacuum"},
	alarm.MigrationUnfinished:   {title: "Migrations", pluralText: "have an unfinished migration", helpfulQuestion: "migrate status"},
	alarm.BackupNotStarted:      {title: "Backup due", pluralText: "have an overdue backup", helpfulQuestion: "backup schedule"},
	alarm.BackupTooOld:          {title: "Backup too old", pluralText: "have no recent verified backup", helpfulQuestion: "backup list"},
	alarm.BackupUnusual:         {title: "Unusual backup", pluralText: "have an unusual latest backup", helpfulQuestion: "backup list"},
	alarm.BackupSpaceLow:        {title: "Disk space for backups", pluralText: "have little disk space for backups", helpfulQuestion: "backup list"},
	alarm.BackupStoreUnreadable: {title: "Backup store", pluralText: "have an unreadable backup store", helpfulQuestion: "backup list"},
}

// WithoutDetails returns an observation that only says what kind of problem there is, and whom to ask for more.
func WithoutDetails(o alarm.Observation) alarm.Observation {
	status := "/db status " + command.QuoteArg(o.Database)
	short := alarm.Observation{Database: o.Database, Condition: o.Condition}
	if o.Problem != "" {
		short.Problem = "Problem with " + o.Database + ": " + strings.ToLower(alarmGroupTemplates[o.Condition].title)
		short.Fix = "It is private, so only people who may read it get details: " + status
	}
	if o.Remark != "" {
		short.Remark = "see " + status
	}
	return short
}

// groupAlarms groups alarms by condition, in the order in which the conditions first appear.
func groupAlarms(alarms []alarm.Alarm) (groups []alarmGroup) {
	indexes := map[alarm.Condition]int{}
	for _, a := range alarms {
		i, exists := indexes[a.Condition]
		if !exists {
			i = len(groups)
			indexes[a.Condition] = i
			groups = append(groups, alarmGroupTemplates[a.Condition])
		}
		groups[i].alarms = append(groups[i].alarms, a)
	}
	return groups
}

// describe says in one or two sentences what is wrong. It names the database if the incident is about several.
func (ag alarmGroup) describe(incident alarm.Incident) string {
	first, database := alarmSentence(ag.alarms[0]), ag.alarms[0].Database
	if len(ag.alarms) == 1 {
		needsName := len(incident.Databases()) > 1 && !strings.Contains(first, database)
		if needsName {
			return answer.ShortName(database) + ": " + first
		}
		return first
	}

	names := ops.Map(ag.alarms, func(a alarm.Alarm) string { return answer.ShortName(a.Database) })
	return fmt.Sprintf("%s %s: %s. Of %s: %s", ops.FormatCount(len(names), "database"), ag.pluralText, answer.JoinFewNames(names), names[0], first)
}

// alarmSentence does not capitalize a sentence that begins with the name of the database.
func alarmSentence(a alarm.Alarm) string {
	sentence := strings.TrimSuffix(a.Problem, ".") + "."
	if strings.HasPrefix(a.Problem, a.Database+" ") {
		return sentence
	}
	return answer.Capitalize(sentence)
}

func (ag alarmGroup) firstSeenAt() time.Time {
	first := slices.MinFunc(ag.alarms, func(a, b alarm.Alarm) int { return a.FirstSeenAt.Compare(b.FirstSeenAt) })
	return first.FirstSeenAt
}

// recoveredAt returns the time since when all databases of the group have been fine again.
func (ag alarmGroup) recoveredAt() time.Time {
	return *slices.MaxFunc(ag.alarms, func(a, b alarm.Alarm) int { return a.GoodSince.Compare(*b.GoodSince) }).GoodSince
}

// IncidentView is the message of an incident, which dbbot keeps up to date. The worst problem comes first.
func IncidentView(i alarm.Incident) answer.View {
	groups := groupAlarms(i.ActiveAlarms())
	if len(groups) == 0 {
		return recoveredView(i)
	}

	noticed := func(t alarmGroup) answer.Text {
		return answer.Textf("%s Detected %v.", t.describe(i), answer.MomentSpan(t.firstSeenAt()))
	}

	view := answer.View{Title: incidentTitle(i), Severity: groups[0].severity(), Lead: noticed(groups[0])}
	if fix := strings.TrimSuffix(groups[0].alarms[0].Fix, "."); fix != "" {
		view.Lead = answer.Textf("%v %s.", view.Lead, fix)
	}

	for _, t := range groups[1:] {
		view.AddSection(answer.Section{ID: "alarm", Title: t.title, Severity: t.severity(), Summary: noticed(t)})
	}

	// Nothing is known about databases that do not answer, so their other alarms may not have recovered.
	isUnreachable := func(a alarm.Alarm) bool { return a.Condition == alarm.Unreachable }
	unreachable := alarm.Incident{Alarms: ops.Filter(i.ActiveAlarms(), isUnreachable)}.Databases()
	recovered := ops.Filter(i.RecoveredAlarms(), func(a alarm.Alarm) bool { return !slices.Contains(unreachable, a.Database) })
	for _, t := range groupAlarms(recovered) {
		names := answer.JoinFewNames(ops.Map(alarm.Incident{Alarms: t.alarms}.Databases(), answer.ShortName))
		severity, state, remark := describeRecovery(t.alarms)
		if len(i.Databases()) > 1 {
			state = names + ": " + state
		}

		summary := answer.Textf("%s since %v%s", state, answer.MomentSpan(t.recoveredAt()), remark)
		view.AddSection(answer.Section{ID: "alarm", Title: t.title, Severity: severity, Summary: summary})
	}

	view.Notes, view.Buttons = acknowledgementNotes(i), incidentButtons(i, groups[0])
	return view
}

func (ag alarmGroup) severity() ops.Severity {
	if ag.alarms[0].Condition.IsUrgent() {
		return ops.Critical
	}
	return ops.Warning
}

func incidentTitle(i alarm.Incident) string {
	names := i.Databases()
	if len(names) == 1 {
		return answer.ShortName(names[0])
	}
	return ops.FormatCount(len(names), "database")
}

// recoveredView is the same message once all alarms have recovered. For some time the incident may still return. After that it is
// over.
func recoveredView(i alarm.Incident) answer.View {
	groups := groupAlarms(i.RecoveredAlarms())
	view := answer.View{Title: incidentTitle(i)}
	endedAt, hasEnded := i.EndedAt()
	expectedEnd, _ := i.ExpectedEnd()
	severity, state, remark := describeRecovery(i.RecoveredAlarms())
	switch {
	case !hasEnded:
		view.Severity = ops.Warning
		view.Lead = answer.Textf("%s since %v. Closes %v if it stays so. What happened:",
			answer.Capitalize(state), answer.MomentSpan(groups[0].recoveredAt()), answer.MomentSpan(expectedEnd))
		view.Buttons = append(acknowledgementButtons(i), groups[0].questionButtons()...) // a fix could break what is well again
	case slices.ContainsFunc(i.Alarms, func(a alarm.Alarm) bool { return a.IsUnwatched }):
		view.Lead = answer.PlainText("dbbot no longer checks this.")
	default:
		if !i.HasOtherAlarms {
			view.Severity = severity
		}
		view.Lead = answer.Textf("Resolved %v%s%s. What happened:", answer.MomentSpan(endedAt), describeIncidentDuration(i, endedAt), remark)
	}

	for _, t := range groups {
		view.AddSection(answer.Section{
			ID: "alarm", Title: t.title, Summary: answer.PlainText(pastTense.Replace(t.describe(i))),
		})
	}

	view.Notes = acknowledgementNotes(i)
	return view
}

// pastTense changes the sentences that say what customers could not do.
var pastTense = strings.NewReplacer("ustomers cannot", "ustomers could not", " does not answer", " did not answer", " fails", " failed")

func acknowledgementNotes(i alarm.Incident) (notes []answer.Text) {
	if i.AcknowledgedBy != nil {
		notes = append(notes, answer.Textf("%v has acknowledged this, %v", answer.MentionSpan(i.AcknowledgedBy.Who), answer.MomentSpan(i.AcknowledgedBy.At)))
	}
	if i.SnoozedBy != nil {
		notes = append(notes, answer.Textf("Snoozed until %v by %v", answer.MomentSpan(i.SnoozedBy.At), answer.MentionSpan(i.SnoozedBy.Who)))
	}
	return notes
}

// acknowledgementButtons returns no buttons once somebody has acknowledged the incident.
func acknowledgementButtons(i alarm.Incident) []answer.Button {
	if i.AcknowledgedBy == nil {
		return []answer.Button{{Name: Acknowledge, Style: answer.Primary}, {Name: Snooze}}
	}
	return nil
}

func incidentButtons(i alarm.Incident, worst alarmGroup) []answer.Button {
	buttons := append(acknowledgementButtons(i), worst.questionButtons()...)
	if suggestion := worst.alarms[0].Suggestion; suggestion != nil {
		buttons[0].Style = ""
		buttons = slices.Insert(buttons, 0, answer.Button{Name: suggestion.Name, Style: answer.Primary, Call: suggestion.Call})
	}
	return buttons
}

func (ag alarmGroup) questionButtons() []answer.Button {
	return ops.Map(slices.Compact([]string{ag.helpfulQuestion, "status"}), func(path string) answer.Button {
		return command.CallButton(command.DatabaseCall(path, ag.alarms[0].Database))
	})
}

// IncidentUpdateView is a short new message about an incident that lasts, returned, got worse or ended. It exists because Slack
// notifies nobody when dbbot updates the incident's own message.
func IncidentUpdateView(update alarm.IncidentUpdate, now time.Time) answer.View {
	i := update.Incident
	if endedAt, hasEnded := i.EndedAt(); hasEnded {
		names := i.Databases()
		_, state, remark := describeRecovery(i.RecoveredAlarms())
		return answer.View{Lead: answer.PlainText(fmt.Sprintf("🟢 %s%s %s%s%s.", answer.JoinFewNames(ops.Map(names, answer.ShortName)),
			ops.Plural(len(names), " is", " are"), state, describeIncidentDuration(i, endedAt), remark))}
	}
	active := alarm.Incident{Alarms: i.ActiveAlarms()}
	names := active.Databases()
	worst := groupAlarms(active.Alarms)[0]
	state := "still critical after " + answer.FormatElapsed(now, alarmGroup{alarms: active.Alarms}.firstSeenAt())
	switch {
	case update.Kind == alarm.IncidentRecurred:
		state = cmp.Or(worst.recurredText, strings.ToLower(worst.title[:1])+worst.title[1:]) + " again"
	case update.Kind == alarm.IncidentWorsened:
		state = "it got worse"
	case i.AcknowledgedBy == nil:
		state += ", not acknowledged"
	default:
		state += ", acknowledged " + answer.FormatElapsed(now, i.AcknowledgedBy.At) + " ago"
	}
	affected := answer.JoinFewNames(ops.Map(names, answer.ShortName))
	return answer.View{Lead: answer.PlainText(fmt.Sprintf("🔴 %s: %s. %s", affected, state, worst.describe(active)))}
}

// describeRecovery describes alarms that have ended. A value that is no longer critical may still need attention. Then the remark
// says why.
func describeRecovery(alarms []alarm.Alarm) (severity ops.Severity, state, remark string) {
	for _, a := range alarms {
		if a.Remark != "" {
			return ops.Warning, "no longer critical", ". Warning: " + answer.ShortName(a.Database) + ", " + a.Remark
		}
	}
	return ops.OK, "OK again", ""
}

// describeIncidentDuration says how long an incident lasted, and how often it returned, because the problem did not exist all the
// time.
func describeIncidentDuration(i alarm.Incident, until time.Time) string {
	beganAt := alarmGroup{alarms: i.Alarms}.firstSeenAt()
	if i.BeganAt.Before(beganAt) { // an alarm that came back begins anew
		beganAt = i.BeganAt
	}

	text := ", after " + answer.FormatElapsed(until, beganAt)
	if i.RecurrenceCount > 0 {
		text += fmt.Sprintf(", with %d occurrences", i.RecurrenceCount+1)
	}
	if affected := i.CustomersAffectedFor(); affected > 0 {
		text += ". Customers could not use the application for " + ops.Duration(affected).String()
	}

	return text
}

// StateDatabaseDownView is the message while dbbot's own database is unusable, so that no alarm can be stored. It names the databases
// that do not answer, the reason, and the consequences for dbbot.
func StateDatabaseDownView(down []alarm.Observation, began time.Time, reason *ops.Error) answer.View {
	consequences := reason.MessageWithHint() +
		" Until it recovers, approvals, changes and backups do not work. Questions still work."
	if len(down) == 0 {
		return answer.View{Title: "dbbot", Severity: ops.Critical, Lead: answer.Textf("%s Since %v.", consequences, answer.MomentSpan(began))}
	}

	alarms := newAlarms(down, began)
	incident := alarm.Incident{Alarms: alarms}
	worst, fix := groupAlarms(alarms)[0], down[0].Fix
	if fix != "" {
		fix = " " + fix
	}

	return answer.View{
		Title: incidentTitle(incident), Severity: ops.Critical, Buttons: worst.questionButtons(),
		Lead: answer.Textf("%s Since %v.%s", worst.describe(incident), answer.MomentSpan(began), fix),
		Parts: []answer.Part{{Section: &answer.Section{
			ID: "dbbot", Title: "dbbot", Severity: ops.Critical, Summary: answer.PlainText(consequences),
		}}},
	}
}

func newAlarms(down []alarm.Observation, since time.Time) []alarm.Alarm {
	return ops.Map(down, func(o alarm.Observation) alarm.Alarm { return alarm.Alarm{Observation: o, FirstSeenAt: since} })
}

// MoreDatabasesDownView is a new message about further databases that do not answer, because Slack notifies nobody when dbbot
// updates a message.
func MoreDatabasesDownView(down []alarm.Observation) answer.View {
	return answer.View{Lead: answer.PlainText("🔴 " + groupAlarms(newAlarms(down, time.Time{}))[0].describe(alarm.Incident{}))}
}

// OwnDatabaseBackView replaces StateDatabaseDownView once dbbot's own database answers again.
func OwnDatabaseBackView(began, now time.Time) answer.View {
	lead := "dbbot's own database answers again, after " + answer.FormatElapsed(now, began) + ". dbbot reports remaining problems again."
	return answer.View{Title: "dbbot", Severity: ops.OK, Lead: answer.PlainText(lead)}
}

// UnwritableChannelNote explains why a message is not in its proper channel.
func UnwritableChannelNote(channel string) answer.Text {
	return answer.Textf("dbbot cannot post this in %v. Invite it there: /invite @dbbot", answer.Span{Kind: answer.Channel, Text: channel})
}
