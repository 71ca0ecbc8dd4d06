package bot

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/dbbot/dbbot/bot/chat"
	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/incidents"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup/loss"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/rules/audit"
	"github.com/dbbot/dbbot/ops/rules/policy"
	"github.com/dbbot/dbbot/ops/state/storage"
	"github.com/dbbot/dbbot/ops/status/alarm"
	"github.com/dbbot/dbbot/ops/status/problem"
)

// IncidentMessages returns the messages of an incident: its main message, which dbbot updates, and a short reply below it if people should
// be notified.
func (b *Bot) IncidentMessages(n alarm.IncidentUpdate, now time.Time) []storage.Message {
	i := n.Incident
	if i.Channel == "" {
		return nil
	}
	mainMessage := storage.Message{Key: i.MessageKey(), Kind: storage.NoticeMessage, Recipient: i.Channel}
	mainMessage.Body = b.encodeIncidentBody(i, b.incidentView)
	isSilent := n.Kind == alarm.IncidentBegan || n.Kind == alarm.IncidentChanged || n.Kind == alarm.IncidentUnwatched
	hasReplies := i.NotifiedAt.After(i.BeganAt) // then the channel's last word would be that the problem lasts
	if isSilent || n.Kind == alarm.IncidentEnded && !hasReplies {
		return []storage.Message{mainMessage}
	}
	return []storage.Message{mainMessage, {
		Key:  fmt.Sprintf("%s %s %d %d", i.MessageKey(), n.Kind, i.RecurrenceCount, i.NotifiedAt.Unix()),
		Kind: storage.ReplyMessage, Recipient: i.Channel, Thread: i.MessageKey(),
		Body: b.encodeIncidentBody(i, func(i alarm.Incident) answer.View {
			view := incidents.IncidentUpdateView(alarm.IncidentUpdate{Kind: n.Kind, Incident: i}, now)
			AddCallTokens(view.Buttons)
			return view
		}),
	}}
}

// encodeIncidentBody adds a second view without details of private databases, for the case that dbbot must post in another channel.
func (b *Bot) encodeIncidentBody(i alarm.Incident, buildView func(alarm.Incident) answer.View) []byte {
	body := MessageBody{View: buildView(b.hidePrivateAlarms(i, i.Channel)), IntendedChannel: i.Channel}
	if len(body.View.Buttons) > 0 {
		body.ButtonToken = i.ButtonToken
	}
	if slices.ContainsFunc(i.Alarms, func(a alarm.Alarm) bool { return b.mustHideDetails(a.Database, "") }) {
		body.PublicView = new(buildView(b.hidePrivateAlarms(i, "")))
	}
	if len(i.ActiveAlarms()) > 0 {
		body.MentionedGroups = b.incidentGroups(i)
	}
	return body.Encode()
}

func (b *Bot) incidentView(i alarm.Incident) answer.View {
	view := incidents.IncidentView(i)
	AddCallTokens(view.Buttons)
	if databases := i.Databases(); len(databases) == 1 {
		if target, _ := b.findTarget(databases[0]); target.Environment != "" {
			view.Notes = append(view.Notes, answer.PlainText(answer.FormatTarget(target)))
		}
	}
	return view
}

func (b *Bot) hidePrivateAlarms(i alarm.Incident, channel string) alarm.Incident {
	i.Alarms = ops.Map(i.Alarms, func(a alarm.Alarm) alarm.Alarm {
		a.Problem = b.HidePrivateDetails(a.Problem, channel)
		return a
	})
	return i
}

// HidePrivateDetails leaves only the kind of problem in an observation of a private database if others can read the channel.
func (b *Bot) HidePrivateDetails(o problem.Problem, channel string) problem.Problem {
	if b.mustHideDetails(o.Database, channel) {
		return incidents.WithoutDetails(o)
	}
	return o
}

func (b *Bot) mustHideDetails(database, channel string) bool {
	target, _ := b.findTarget(database)
	isOwnChannel := channel != "" && channel == b.configuredChannel(database)
	return b.isPrivate(target) && !isOwnChannel
}

// isPrivate reports whether the policy keeps what dbbot reads from a database out of channels for others.
func (b *Bot) isPrivate(target ops.Target) bool {
	return b.people.policy.Rule(ops.RiskRead, target).Private
}

// incidentGroups returns the groups to mention in an incident's message. If customers cannot use an application and the configuration names
// no groups, these are the people who may operate on the database.
func (b *Bot) incidentGroups(i alarm.Incident) []string {
	groups := b.mergeAlertGroups(i.Databases())
	switch {
	case !i.IsUrgent():
		return nil
	case len(groups) > 0 || !i.AffectsCustomers():
		return groups
	}
	for _, database := range i.Databases() {
		target, _ := b.findTarget(database)
		groups = append(groups, b.Policy.Rule(ops.RiskOperate, target).Allow...)
	}
	groups = slices.DeleteFunc(groups, func(group string) bool { return group == policy.Everyone })
	return ops.SortedUnique(groups)
}

func (b *Bot) findTarget(database string) (target ops.Target, found bool) {
	return ops.Find(b.Databases, func(t ops.Target) bool { return t.Database == database })
}

// AlertMentions mentions the people to notify about a problem of some databases. It is for messages that do not go through the outbox.
func (b *Bot) AlertMentions(ctx context.Context, databases []string) answer.Text {
	return answer.Mentions(b.people.listMembers(ctx, b.mergeAlertGroups(databases)))
}

// mergeAlertGroups returns the alert groups of all databases, without duplicates.
func (b *Bot) mergeAlertGroups(databases []string) (groups []string) {
	for _, database := range databases {
		groups = append(groups, b.AlertGroups(database)...)
	}
	return ops.SortedUnique(groups)
}

// alarmTokenPrefix begins the token of an incident's buttons. The same token is in the incident's message and in the answers of /db watch.
// It only identifies the incident: dbbot checks the permissions of whoever presses.
const alarmTokenPrefix = "alarm-"

func NewAlarmToken() string { return alarmTokenPrefix + newToken() }

// incidentButtons are the buttons with which people respond to an incident.
var incidentButtons = []struct {
	name         string
	auditEvent   string
	confirmation string
	respond      func(state alarm.State, token string, response alarm.Response) (alarm.State, alarm.IncidentUpdate, bool)
}{
	{incidents.Acknowledge, audit.AlarmAcknowledged, "You have acknowledged this alarm.", alarm.State.Acknowledge},
	{incidents.Snooze, audit.AlarmSnoozed, "Snoozed for 1 hour.", snoozeIncident},
}

func snoozeIncident(state alarm.State, token string, response alarm.Response) (alarm.State, alarm.IncidentUpdate, bool) {
	return state.Snooze(token, response, incidents.SnoozeDuration)
}

type incidentPress struct {
	*interaction
	press        approval.ButtonPress
	people       peopleSnapshot
	incident     alarm.Incident
	intended     problem.Problem // what the press has closed; usually zero
	answer       loss.Answer     // to intended
	helpers      []string        // the groups that may respond, if this person may not
	confirmation string          // what to tell the person if they do not see the incident's message
}

func (i *interaction) handleIncidentPress(in Click) (afterAck func(context.Context), _ error) {
	i.commandPath = command.WatchInfo.Path
	if err := i.checkRateLimit(); err != nil {
		return nil, err
	}
	c := &incidentPress{interaction: i, people: i.bot.people.fetchPeople(i.ctx, i.who), press: in.toButtonPress()}
	c.press.PersonName = c.people.persons[i.who].Name
	err := c.people.decideWithRosters(i.ctx, func() error { return i.stateDB.HandleAlarmButton(i.ctx, c.press, c.updateIncident) })
	if hasRefusalCode(err, approval.NotEntitled) {
		i.addHelpersToRefusal(err, c.helpers)
	}
	if err != nil {
		return nil, err
	}
	if c.intended.IsOpen() {
		return c.storeAnswer, nil
	}
	return c.confirmPressOutsideMessage, nil
}

// updateIncident applies the button to the incident, if the incident is still open and the person may respond to it.
func (i *incidentPress) updateIncident(state alarm.State, now time.Time) (update storage.AlarmUpdate, err error) {
	incident, isOpen := state.FindIncident(i.press.Token)
	if !isOpen {
		return update, i.newRefusal("late", "It is resolved.", "See current alarms with /db watch.")
	}
	if incidents.IsIntendedButton(i.press.Button) {
		return i.closeIntendedAlarm(state, incident, now)
	}
	if err := i.checkPermission(incident); err != nil {
		return update, err
	}
	for _, button := range incidentButtons {
		if !strings.EqualFold(button.name, i.press.Button) {
			continue
		}
		newState, incidentUpdate, _ := button.respond(state, i.press.Token, alarm.Response{Who: i.who, At: now})
		i.incident, i.confirmation = incidentUpdate.Incident, button.confirmation
		return storage.AlarmUpdate{
			State: newState, Messages: i.bot.IncidentMessages(incidentUpdate, now), AuditEntry: i.auditEntry(button.auditEvent),
		}, nil
	}
	return update, i.newRefusal("no such choice", errButtonNotOffered.Message, errButtonNotOffered.Hint)
}

// checkPermission requires the permission to operate on all databases of the incident.
func (i *incidentPress) checkPermission(incident alarm.Incident) (refusal error) {
	person := i.people.persons[i.who]
	if admission := policy.AdmitPerson(person, i.bot.Team()); !admission.Allowed {
		return i.newRefusal(string(person.AccountKind), admission.Why, "")
	}
	databases := incident.Databases()
	if len(databases) == 0 { // an alarm about dbbot itself concerns all databases
		databases = ops.Map(i.bot.Databases, func(t ops.Target) string { return t.Database })
	}
	for _, database := range databases {
		target, known := i.bot.findTarget(database)
		if !known { // during a deploy, an instance with another configuration may have found the incident; its rules are not known here
			return i.newRefusal("unknown database", "The database "+database+" is not in dbbot's configuration.", "Try again in a minute.")
		}
		decision := i.people.checkPermission(i.who, ops.RiskOperate, target)
		if !decision.Allowed && refusal == nil {
			refusal = i.newRefusal(approval.NotEntitled, decision.Why, "See your permissions with /db whoami.")
			i.helpers = decision.AllowedGroups
		}
	}
	missing := i.people.checkRostersFetched() // after the loop, so that the rosters for all databases are fetched together
	if missing != nil && refusal != nil {
		return missing
	}
	return refusal
}

func (i *incidentPress) newRefusal(code, message, hint string) *approval.Refusal {
	return &approval.Refusal{Action: strings.ToLower(i.press.Button), Code: code, UserError: &ops.Error{Message: message, Hint: hint}}
}

func (i *incidentPress) auditEntry(event string) audit.Entry {
	databases := i.incident.Databases()
	entry := audit.Entry{
		Event: event, Team: i.who.Team, User: i.who.User, Name: i.press.PersonName, Channel: i.press.Channel,
		Message: i.press.MessageTimestamp, IdempotencyKey: i.press.IdempotencyKey, Detail: strings.Join(databases, ", "),
	}
	if len(databases) == 1 {
		entry.Database = databases[0]
	}
	return entry
}

// confirmPressOutsideMessage confirms a click outside the incident's message, for example in an answer of /db watch. The message itself shows the
// response.
func (i *incidentPress) confirmPressOutsideMessage(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, stateDBTimeout)
	defer cancel()
	m, err := i.stateDB.FindMessage(ctx, i.incident.MessageKey())
	if err == nil && m.Timestamp == i.press.MessageTimestamp {
		return
	}
	text := appendMessageLink(answer.PlainText(i.confirmation), chat.MessageLocation{Link: m.Link}, "Open alarm")
	i.sendView(i.bot.Responder.ReplyPrivately, answer.View{Lead: text})
}
