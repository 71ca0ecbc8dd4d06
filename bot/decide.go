package bot

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/dbbot/dbbot/bot/chat"
	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/requests"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/rules/audit"
	"github.com/dbbot/dbbot/ops/rules/policy"
)

type decisionButton struct {
	name   string
	action string // for approval.Refusal
	apply  func(q approval.Request, v approval.Voter, input string, now time.Time) (approval.Transition, error)
	// buildForm returns the form that the person must read or fill in first. It is nil, or returns nil, if no form is needed.
	buildForm func(q approval.Request) *chat.Form
}

var decisionButtons = []decisionButton{
	{
		name: answer.Approve, action: "approve", buildForm: approveFormIfNeeded,
		apply: func(q approval.Request, v approval.Voter, input string, now time.Time) (approval.Transition, error) {
			transition, err := q.Approve(v, now) // ops/rules/approval/votes.go
			if err == nil && needsTypedName(q) && !strings.EqualFold(strings.TrimSpace(input), q.Target.Database) {
				return approval.Transition{}, &approval.Refusal{Action: "approve", Code: "wrong name", UserError: &ops.Error{
					Message: "Not approved yet.", Hint: "Type: " + q.Target.Database,
				}}
			}
			return transition, err
		},
	},
	{name: answer.Reject, action: "reject", buildForm: rejectForm, apply: approval.Request.Reject},
	{name: answer.BreakGlass, action: "break glass", buildForm: breakGlassForm, apply: approval.Request.BreakGlass},
	{
		name: answer.Withdraw, action: "withdraw",
		apply: func(q approval.Request, v approval.Voter, _ string, now time.Time) (approval.Transition, error) {
			return q.Withdraw(markRequesterIdentified(q, v), now)
		},
	},
	{name: answer.Cancel, action: "cancel", apply: cancelRun},
	{name: answer.EndSeries, action: "cancel", apply: cancelRun},
	{name: answer.CancelBatches, action: "cancel", apply: cancelRun},
}

func cancelRun(q approval.Request, v approval.Voter, _ string, now time.Time) (approval.Transition, error) {
	return q.RequestCancellation(markRequesterIdentified(q, v), "", now)
}

// markRequesterIdentified marks the requester as identified. They may withdraw or cancel their own request without being in any group, so dbbot
// need not fetch the rosters of user groups.
func markRequesterIdentified(q approval.Request, v approval.Voter) approval.Voter {
	v.IsUnidentified = v.IsUnidentified && v.ID != q.Requester
	return v
}

func findDecisionButton(button string) (decisionButton, bool) {
	return ops.Find(decisionButtons, func(d decisionButton) bool { return strings.EqualFold(d.name, button) })
}

// errNeedsForm ends the transaction of a valid decision that needs a form first. Nothing is stored until the person sends the form.
var errNeedsForm = errors.New("a form comes first")

// acceptClick handles a button of a request or an incident, or a button that calls a Change.
func (i *interaction) acceptClick(in Click) (afterAck func(context.Context), _ error) {
	if strings.HasPrefix(in.Token, alarmTokenPrefix) {
		return i.handleIncidentPress(in)
	}
	if in.hasCall() {
		return i.runOrStoreCall(in, in.parseCall())
	}
	d, known := findDecisionButton(in.Button)
	if !known {
		return i.handleStoredCallPress(in)
	}
	hasOpenedPlan := false
	if d.name == answer.Approve {
		_, hasOpenedPlan = i.bot.Coordinator.LoadValue(i.ctx, planOpenedKey(in))
	}
	approvesWithoutCard := d.name == answer.Approve && in.toButtonPress().MessageTimestamp == ""
	var form *chat.Form
	err := i.decideRequest(in.toButtonPress(), d, func(q approval.Request, v approval.Voter, now time.Time) (approval.Transition, error) {
		if d.buildForm != nil {
			form = d.buildForm(q)
		}
		switch {
		case approvesWithoutCard && requests.NeedsPlanFile(q):
			return approval.Transition{}, &approval.Refusal{Action: d.action, Code: "plan not readable", UserError: &ops.Error{
				Message: "This plan is too long to show here.", Hint: "Read the file in the card's thread, and approve it on the card.",
			}}
		case approvesWithoutCard:
			form = approveForm(q, "This is what will run on "+requests.DescribeTarget(q.Target).String()+".")
		case hasOpenedPlan:
			form = omitPlan(form)
		}
		form = i.builds.addToForm(form, q)
		if form == nil {
			return d.apply(q, v, "", now)
		}
		if _, err := d.apply(q, v, buildSampleInput(form, q), now); err != nil {
			return approval.Transition{}, err
		}
		return approval.Transition{}, errNeedsForm
	})
	if !errors.Is(err, errNeedsForm) {
		return nil, err
	}
	press := in.toButtonPress()
	press = approval.ButtonPress{Token: press.Token, Channel: press.Channel, MessageTimestamp: press.MessageTimestamp}
	metadata, _ := json.Marshal(formMetadata{press, i.builds.warnings.Apps()}) // strings only: cannot fail
	form.Name, form.Metadata = strings.ToLower(d.name), string(metadata)
	return func(ctx context.Context) { i.bot.openForm(ctx, in, *form) }, nil
}

func (i *interaction) acceptDecisionForm(in FormSubmission) error {
	d, known := findDecisionButton(in.Form)
	if !known || d.buildForm == nil {
		return i.recordUnknownPress(in.toButtonPress(), errUnknownButton)
	}
	input := strings.TrimSpace(in.Text)
	return i.decideRequest(in.toButtonPress(), d, func(q approval.Request, v approval.Voter, now time.Time) (approval.Transition, error) {
		form := d.buildForm(q)
		needsInput := form != nil && form.FieldLabel != ""
		if needsInput && input == "" {
			return approval.Transition{}, errNothingWritten
		}
		transition, err := d.apply(q, v, input, now)
		if err != nil {
			return approval.Transition{}, err
		}
		return transition, i.builds.refuseOutdatedForm(d, in.parseMetadata().WarnedApps)
	})
}

// recordUnknownPress writes an audit entry for a button or form that belongs to no request; the state database records all other clicks. It
// returns reason, even if the entry cannot be written: the click has no effect in either case.
func (i *interaction) recordUnknownPress(press approval.ButtonPress, reason error) (sameReason error) {
	err := i.stateDB.RecordAuditEntry(i.ctx, audit.Entry{
		Team: i.who.Team, User: i.who.User, Event: audit.ClickUnknown, Channel: press.Channel, Message: press.MessageTimestamp,
		IdempotencyKey: press.IdempotencyKey, Detail: strings.ToLower(press.Button) + ": " + approval.UnknownToken,
	})
	if err != nil {
		i.log.Warn("a refused click could not be recorded in the audit log", "error", errorForLog(err))
	}
	return reason
}

type decideFunc func(approval.Request, approval.Voter, time.Time) (approval.Transition, error)

// decideRequest makes a decision about a request in one transaction. It first reads the person from Slack, past every cache. Only full
// members of the workspace decide, even about requests that they made while they were members.
func (i *interaction) decideRequest(press approval.ButtonPress, d decisionButton, decide decideFunc) error {
	i.commandPath = strings.ToLower(d.name)
	if err := i.checkRateLimit(); err != nil {
		return err
	}
	people := i.bot.people.fetchPeople(i.ctx, i.who) // people.go
	person := people.persons[i.who]
	press.PersonName, press.Button = person.Name, d.name
	press.IsForAwaited = d.name == answer.CancelBatches
	var approverGroups, requesterGroups []string
	var plan planCheck
	wayToProceedAlone := ""
	decideAsVoter := func(q approval.Request, now time.Time) (approval.Transition, error) {
		approverGroups = q.RequiredApprovals.Groups
		if q.Requester.IsDbbot() {
			requesterGroups = people.policy.Rule(q.Risk, q.Target).Allow
		}
		if admission := policy.AdmitPerson(person, i.bot.Team()); !admission.Allowed {
			return approval.Transition{}, &approval.Refusal{
				Action: d.action, Code: string(person.AccountKind), UserError: &ops.Error{Message: admission.Why},
			}
		}
		if d.name == answer.Approve || d.name == answer.BreakGlass {
			if err := plan.refuseUnreadPlan(q, d.action); err != nil {
				return approval.Transition{}, err
			}
			if err := i.requireBuildCheck(q); err != nil { // builds.go
				return approval.Transition{}, err
			}
		}
		voter := people.describeVoterOnRequest(i.who, q)
		if voter.IsEntitled && d.name == answer.Approve {
			wayToProceedAlone = i.bot.describeWayToProceedAlone(q)
		}

		transition, err := decide(i.bot.withCurrentBreakGlass(q), voter, now)
		if hasRefusalCode(err, approval.Unidentified) && people.checkRostersFetched() != nil {
			return transition, errRostersNeeded
		}
		return transition, err
	}
	handlePress := func() error {
		_, err := i.stateDB.HandleRequestButton(i.ctx, press, decideAsVoter) // ops/state/storage/update_request.go
		return err
	}
	err := people.decideWithRosters(i.ctx, handlePress)
	if errors.Is(err, errPlanUnchecked) {
		plan.check(i.ctx, i.stateDB)
		err = people.decideWithRosters(i.ctx, handlePress)
	}
	if errors.Is(err, errBuildsUnchecked) {
		i.checkBuilds()
		err = people.decideWithRosters(i.ctx, handlePress)
	}
	if err == nil {
		ops.MarkCrashPoint(i.ctx, "decided")
	}

	switch {
	case hasRefusalCode(err, approval.NotEntitled) && len(approverGroups) > 0:
		approvers, areNames := i.bot.people.nameMembersOrGroups(i.ctx, approverGroups, i.who.User)
		refusal, _ := errors.AsType[*approval.Refusal](err)
		refusal.UserError.Message = "Only " + approvers + " can decide this." // the original message names only groups
		if !areNames {
			i.addHelpersToRefusal(err, approverGroups)
		}
	case hasRefusalCode(err, approval.NotEntitled):
		i.addHelpersToRefusal(err, requesterGroups)
	case hasRefusalCode(err, approval.OwnRequest) && d.name == answer.Approve:
		i.addHelpersToRefusal(err, approverGroups)
		appendHintToRefusal(err, wayToProceedAlone)
	case hasRefusalCode(err, approval.VotedAlready):
		appendHintToRefusal(err, wayToProceedAlone)
	}
	return err
}

func appendHintToRefusal(err error, hint string) {
	if refusal, isRefusal := errors.AsType[*approval.Refusal](err); isRefusal {
		refusal.UserError.Hint = answer.JoinNonEmpty(" ", refusal.UserError.Hint, hint)
	}
}

// addHelpersToRefusal may ask Slack for names, so it runs after the transaction that has refused.
func (i *interaction) addHelpersToRefusal(err error, groups []string) {
	if refusal, isRefusal := errors.AsType[*approval.Refusal](err); isRefusal {
		refusal.UserError.Hint = answer.JoinNonEmpty(" ", i.bot.people.nameHelpers(i.ctx, groups, i.who.User), refusal.UserError.Hint)
	}
}

func hasRefusalCode(err error, code string) bool {
	refusal, ok := errors.AsType[*approval.Refusal](err)
	return ok && refusal.Code == code
}

// maxFormTitleLength is Slack's limit, in characters.
const maxFormTitleLength = 24

func (c Click) toButtonPress() approval.ButtonPress {
	press := approval.ButtonPress{IdempotencyKey: c.IdempotencyKey, Token: c.Token, Who: c.Who, Button: c.Button}
	if !c.Location.IsEphemeral { // an answer for one person has tokens that only this person can use, like a home tab
		press.Channel, press.MessageTimestamp = c.Location.Channel, c.Location.MessageTimestamp
	}
	return press
}

// formMetadata comes back with the submission of a form.
type formMetadata struct {
	approval.ButtonPress
	WarnedApps []string `json:",omitempty"` // the form has said that their builds cannot go live
}

// parseMetadata returns the zero value if the metadata is invalid.
func (f FormSubmission) parseMetadata() (m formMetadata) {
	if json.Unmarshal([]byte(f.Metadata), &m) != nil {
		return formMetadata{}
	}
	return m
}

// toButtonPress returns the click that opened the form, from the form's metadata. If the metadata is invalid, the result has no token, and
// therefore belongs to no request.
func (f FormSubmission) toButtonPress() approval.ButtonPress {
	p := f.parseMetadata().ButtonPress
	p.IdempotencyKey, p.Who, p.Button = f.IdempotencyKey, f.Who, f.Form
	return p
}

// openForm opens the form for the person who pressed the button. Slack allows this only within three seconds after the click.
func (b *Bot) openForm(ctx context.Context, in Click, form chat.Form) {
	r := b.newInteractionWithTimeout(ctx, sendTimeout, "form", in.Who, in.Location, in.ReceivedAt)
	r.commandPath = form.Name
	defer r.finishAndLog()
	err := CatchPanic(r.log, func() error { return b.Messenger.OpenForm(r.ctx, in.Location.TriggerID, form) })
	if err == nil {
		return
	}
	if _, hasUserText := errors.AsType[*ops.Error](err); !hasUserText {
		err = &outcomeError{outcomeFailed, &ops.Error{
			Message: "Slack did not open the form, so nothing was decided.", Hint: "Press the button again.", Cause: err,
		}}
	}
	r.err = err
	r.sendView(b.Responder.ReplyPrivately, errorView(err, r.reference))
}

// approveFormIfNeeded shows the complete plan if the card leaves out SQL or a risk. It asks for the database's name if the change can lose data in
// production or has critical risks. It returns nil if neither is needed.
func approveFormIfNeeded(q approval.Request) *chat.Form {
	form := approveForm(q, "The card shows only a part. This is the full plan.")
	if _, isTruncated := requests.PlanIfTruncatedOnCard(q); isTruncated {
		return form
	}
	return omitPlan(form)
}

// approveForm shows the plan. If the person must type the database's name, the reason for that replaces lead.
func approveForm(q approval.Request, lead string) *chat.Form {
	form := chat.Form{
		Title: formTitle("Approve", q), SubmitLabel: answer.Approve, MaxInputLength: 200,
		Lead: lead, ViewToRead: new(requests.PlanToApprove(q)),
	}
	if needsTypedName(q) {
		danger := "can lose data"
		switch {
		case q.Risk != ops.RiskDestroy:
			danger = "has critical risks"
		case command.EffectOf(q) == command.RunsMigrations && q.ReadPlanFacts().Severity < ops.Warning:
			danger = "runs" // its review has found no loss
		}
		form.Lead = fmt.Sprintf("“%s” %s in %s, on %s.", requests.PlanTitle(q), danger, q.Target.Environment, q.Target.Database)
		form.FieldLabel, form.FieldHint = "Name of the database", "Type: "+q.Target.Database
	}
	return &form
}

// omitPlan is for a person who has seen the complete plan already. It returns nil if the plan was the only reason for
// the form.
func omitPlan(f *chat.Form) (formOrNil *chat.Form) {
	if f == nil || f.ViewToRead == nil {
		return f
	}
	if f.FieldLabel == "" {
		return nil
	}
	f.ViewToRead = nil
	return f
}

func rejectForm(q approval.Request) *chat.Form {
	return &chat.Form{
		Title: formTitle("Reject", q), SubmitLabel: answer.Reject, IsMultiline: true, MaxInputLength: approval.MaxReason,
		Lead:       fmt.Sprintf("“%s” will not run.", requests.PlanTitle(q)),
		FieldLabel: "Why", FieldHint: "The requester will read this.",
	}
}

func needsTypedName(q approval.Request) bool {
	return q.NeedsTypedName(q.ReadPlanFacts().Severity == ops.Critical)
}

// buildSampleInput returns an input that the form accepts. With it, acceptClick finds out whether the person may decide
// before it shows the form.
func buildSampleInput(f *chat.Form, q approval.Request) string {
	if needsTypedName(q) {
		return q.Target.Database
	}
	return f.FieldLabel
}

// formTitle adds the number of the request if Slack's limit allows it.
func formTitle(action string, q approval.Request) string {
	title := action + " " + q.ID.String()
	if len(title) > maxFormTitleLength {
		return action
	}
	return title
}

// planOpenedKey is the key under which the Coordinator remembers for half an hour that a person opened the complete plan. If the key is
// lost, Approve shows the plan once more.
func planOpenedKey(in Click) string {
	return "opened " + in.Who.Team + " " + in.Who.User + " " + in.Token
}
