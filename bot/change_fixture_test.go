package bot

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/dbbot/dbbot/bot/chat"
	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/rules/policy"
)

// changeFixture is a botFixture for Changes: a policy with approvals, a command for each risk, a state database in memory, and a Messenger that opens
// forms.
type changeFixture struct {
	*botFixture
	ctx       context.Context
	state     *fakeStateDB
	messenger *fakeMessenger
	plan      func(context.Context) (command.PlannedChange[json.RawMessage], error)
	run       func(context.Context, json.RawMessage, ops.Progress) (answer.View, error)
	inspect   func(context.Context, json.RawMessage) (command.ChangeOutcome, answer.View, error)
	risk      ops.Risk

	difference string // result of DescribeDifference
}

func newChangeFixture(t testing.TB, change ...func(*Options)) *changeFixture {
	t.Helper()
	w := &changeFixture{ctx: context.WithoutCancel(t.Context()), state: newFakeStateDB(), messenger: &fakeMessenger{}, risk: ops.RiskChange}
	options := []func(*Options){func(o *Options) {
		o.Commands, o.Policy, o.StateDB, o.Messenger = w, changePolicy, w.state.open, w.messenger
		o.ChannelOf = func(database string) string { return "C0" + strings.ToUpper(database) }
	}}
	w.botFixture = newBotFixture(t, append(options, change...)...)
	w.directory.persons["U0MIA"] = ops.FullMember
	w.plan = func(context.Context) (command.PlannedChange[json.RawMessage], error) {
		return newPlan("to version 7"), nil
	}
	w.run = func(_ context.Context, plan json.RawMessage, progress ops.Progress) (answer.View, error) {
		progress("applying", 1, 1)
		return answer.View{Lead: answer.PlainText("done " + string(plan))}, nil
	}
	w.inspect = func(context.Context, json.RawMessage) (command.ChangeOutcome, answer.View, error) {
		return command.ChangeUnclear, answer.View{}, nil
	}
	return w
}

func newPlan(what string) command.PlannedChange[json.RawMessage] {
	body, _ := json.Marshal(what)
	return command.PlannedChange[json.RawMessage]{Plan: body, View: answer.View{Lead: answer.PlainText(what)}, DatabaseIdentity: approval.DatabaseIdentity{System: "7300000000000000001", Database: "shop"}}
}

// changePolicy lets engineers change production with one lead's approval, and destroy with two. Leads may break the glass there. In
// staging, everybody may change, and leads need no second person to destroy.
var changePolicy = policy.Policy{
	Groups: map[string]policy.Group{"engineers": {Usergroups: []string{"S0ENGINEER"}}, "leads": {Users: []string{"U0LEE", "U0MIA"}}},
	Entries: []policy.Entry{
		{Environments: []string{"production"}, Rules: map[ops.Risk]policy.Rule{
			ops.RiskRead:    {Allow: []string{policy.Everyone}},
			ops.RiskChange:  {Allow: []string{"engineers", "leads"}, Approve: &policy.RequiredApprovals{By: []string{"leads"}, Count: 1, BreakGlass: true}},
			ops.RiskDestroy: {Allow: []string{"engineers", "leads"}, Approve: &policy.RequiredApprovals{By: []string{"leads"}, Count: 2, BreakGlass: true}},
		}},
		{Environments: []string{policy.AnyEnvironment}, Rules: map[ops.Risk]policy.Rule{
			ops.RiskRead:    {Allow: []string{policy.Everyone}},
			ops.RiskChange:  {Allow: []string{policy.Everyone}},
			ops.RiskDestroy: {Allow: []string{"engineers", "leads"}, Approve: &policy.RequiredApprovals{By: []string{"leads"}, Count: 1, Alone: true}},
		}},
	},
}

// ParseLine knows the commands of botFixture, and "up <database>" and "drop <database>", with a reason after two dashes.
func (c *changeFixture) ParseLine(words string) (command.BoundCall, error) {
	requested, reason, _ := strings.Cut(words, " -- ")
	targets := map[string]ops.Target{"orders": orders, "reporting": reporting}
	path, database, _ := strings.Cut(requested, " ")
	risk, changes := map[string]ops.Risk{"up": c.risk, "drop": ops.RiskDestroy}[path]
	target, known := targets[database]
	if !changes || !known {
		return c.botFixture.ParseLine(words)
	}
	call := newDatabaseCall(path, database)
	call.Reason = reason
	info := command.CommandInfo{Path: path, Risk: risk}
	return command.BoundCall{CommandInfo: info, Call: call, Targets: []ops.Target{target}, Change: &command.BoundChange{
		Plan:               func(ctx context.Context) (command.PlannedChange[json.RawMessage], error) { return c.plan(ctx) },
		DescribeDifference: func(_, _ json.RawMessage) string { return c.difference },
		ApprovalCovers:     func(_, _ json.RawMessage) bool { return false },
		Run: func(ctx context.Context, _ approval.Request, plan json.RawMessage, p ops.Progress) (answer.View, error) {
			return c.run(ctx, plan, p)
		},
		InspectOrphaned: func(ctx context.Context, _ approval.Request, plan json.RawMessage) (command.ChangeOutcome, answer.View, error) {
			return c.inspect(ctx, plan)
		},
	}}, nil
}

// newDatabaseCall returns the call of a command on a database.
func newDatabaseCall(path, database string) ops.CommandCall {
	return ops.CommandCall{Path: path, Args: ops.Args{"database": database}}
}

func (c *changeFixture) Bind(call ops.CommandCall) (command.BoundCall, error) {
	line := command.FormatCall(call)
	if call.Reason != "" {
		line += " -- " + call.Reason
	}
	return c.ParseLine(line)
}

// requestChangeAs lets a person type a Change in the channel of orders, and returns the reply.
func (c *changeFixture) requestChangeAs(user, words string) string {
	return c.requestChangeIn(user, words, chat.Location{Team: testTeam, Channel: "C0ORDERS"})
}

func (c *changeFixture) requestChangeIn(user, words string, location chat.Location) string {
	c.actionCount++
	return c.handleAction(UserAction{Invocation: &Invocation{IdempotencyKey: fmt.Sprint("type ", c.actionCount), Who: personID(user), Text: words, Location: location, ReceivedAt: time.Now()}})
}

// handleAction handles an action in the same order as bot/slack: accept it, ack it, do the rest.
func (c *changeFixture) handleAction(a UserAction) string {
	if !c.MustAcceptBeforeAck(a) {
		return "handled after the ack"
	}
	beforeAck, cancel := context.WithTimeout(c.ctx, 2300*time.Millisecond)
	defer cancel()
	acceptance := c.AcceptBeforeAck(beforeAck, a)
	if acceptance.Refusal != "" {
		return "fault: " + acceptance.Refusal
	}
	if acceptance.AfterAck != nil {
		acceptance.AfterAck(c.ctx)
	}
	return c.responder.takeMessages()
}

// pressCardButton lets a person press a button on the card of a request, and returns the reply. If a form opens, it stays open.
func (c *changeFixture) pressCardButton(user, button string, request approval.RequestID) string {
	card := c.state.cards[request]
	return c.pressButtonAt(
		user,
		button,
		card.ButtonToken,
		chat.Location{Team: testTeam, Channel: card.Channel, MessageTimestamp: card.Timestamp, TriggerID: "trigger"},
	)
}

func (c *changeFixture) pressButtonAt(user, button, token string, location chat.Location) string {
	c.actionCount++
	return c.handleAction(UserAction{Click: &Click{IdempotencyKey: fmt.Sprint("click ", c.actionCount), Who: personID(user), Button: button, Token: token, Location: location, ReceivedAt: time.Now()}})
}

// submitForm submits the form that was opened last.
func (c *changeFixture) submitForm(user, written string) string {
	c.actionCount++
	form := c.messenger.lastForm()
	return c.handleAction(UserAction{Submission: &FormSubmission{IdempotencyKey: fmt.Sprint("form ", c.actionCount), Who: personID(user), Form: form.Name, Metadata: form.Metadata, Text: written, ReceivedAt: time.Now()}})
}

// describeState returns the state of a request in one line.
func (c *changeFixture) describeState(request approval.RequestID) string {
	q, err := c.state.FindRequest(context.Background(), request)
	if err != nil {
		return err.Error()
	}
	line := string(q.State)
	if q.DecidedBy.User != "" {
		line += " by " + q.DecidedBy.User
	}
	if q.StateReason != "" {
		line += ": " + q.StateReason
	}
	return line
}

// formatRefusals returns the refusals in the audit record, shortened.
func (c *changeFixture) formatRefusals() string {
	var all []string
	for _, r := range c.state.Refusals() {
		all = append(all, r.Action+" ("+r.Code+")")
	}
	return strings.Join(all, ", ")
}

// formatAuditEntries returns the audit entries besides the transitions, shortened.
func (c *changeFixture) formatAuditEntries() string {
	var all []string
	for _, f := range c.state.auditEntries {
		all = append(all, strings.Join(strings.Fields(f.Event+" "+f.User+" "+f.Command+" "+f.Database), " ")+": "+f.Detail)
	}
	return strings.Join(all, "\n")
}

// fakeMessenger is a Messenger in memory.
type fakeMessenger struct {
	mu     sync.Mutex
	posted []string
	edits  []string
	keys   map[string]bool
	forms  []chat.Form
	err    error
	panics bool
}

func (f *fakeMessenger) lastForm() chat.Form {
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(f.forms) == 0 {
		return chat.Form{}
	}
	return f.forms[len(f.forms)-1]
}

func (f *fakeMessenger) PostMessage(
	_ context.Context, to chat.Destination, key string, post chat.Post,
) (chat.MessageLocation, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.err != nil {
		return chat.MessageLocation{}, f.err
	}
	if f.keys == nil {
		f.keys = map[string]bool{}
	}
	f.keys[key] = true
	f.posted = append(f.posted, to.Channel+": "+strings.ReplaceAll(post.View.FormatText(), "\n\n", " / "))
	return chat.MessageLocation{Channel: to.Channel, Timestamp: fmt.Sprintf("%d.9", len(f.posted))}, nil
}

func (f *fakeMessenger) LocateMessage(
	_ context.Context, _ chat.Destination, key string, _ time.Time,
) (chat.MessageLocation, bool, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return chat.MessageLocation{}, f.keys[key], f.err
}

func (f *fakeMessenger) OpenForm(_ context.Context, trigger ops.Secret, form chat.Form) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.panics {
		panic("the messenger panics")
	}
	if f.err != nil {
		return f.err
	}
	f.forms = append(f.forms, form)
	return nil
}

func (f *fakeMessenger) UpdateMessage(_ context.Context, at chat.MessageLocation, post chat.Post) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.edits = append(f.edits, at.Channel+": "+strings.ReplaceAll(post.View.FormatText(), "\n\n", " / "))
	return nil
}

func (f *fakeMessenger) AttachFiles(_ context.Context, to chat.MessageLocation, files ...chat.Attachment) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, attachment := range files {
		first, _, _ := strings.Cut(string(attachment.Content), "\n")
		f.posted = append(f.posted, fmt.Sprintf("%s under %s: %s, %d lines, %s", to.Channel, to.Timestamp, attachment.Name, strings.Count(string(attachment.Content), "\n"), first))
	}
	return f.err
}
