package bot

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/approval"
	"github.com/dbbot/dbbot/ops/policy"
)

// works is a world for Changes: a policy with approvals, a command for each risk, a state database in memory, and a Messenger that opens
// forms.
type works struct {
	*world
	ctx   context.Context
	state *vault
	room  *room
	plan  func(context.Context) (command.PlannedChange[json.RawMessage], error)
	run   func(context.Context, json.RawMessage, ops.Progress) (answer.View, error)
	look  func(context.Context, json.RawMessage) (command.ChangeOutcome, answer.View, error)
	risk  ops.Risk

	differ string // result of DescribeDifference
}

func newWorks(t testing.TB, change ...func(*Options)) *works {
	t.Helper()
	w := &works{ctx: context.WithoutCancel(t.Context()), state: newVault(), room: &room{}, risk: ops.RiskChange}
	options := []func(*Options){func(o *Options) {
		o.Commands, o.Policy, o.StateDB, o.Messenger = w, changePolicy, w.state.state, w.room
		o.ChannelOf = func(database string) string { return "C0" + strings.ToUpper(database) }
	}}
	w.world = newWorld(t, append(options, change...)...)
	w.directory.persons["U0MIA"] = ops.FullMember
	w.plan = func(context.Context) (command.PlannedChange[json.RawMessage], error) {
		return planned("to version 7"), nil
	}
	w.run = func(_ context.Context, plan json.RawMessage, progress ops.Progress) (answer.View, error) {
		progress("applying", 1, 1)
		return answer.View{Lead: answer.PlainText("done " + string(plan))}, nil
	}
	w.look = func(context.Context, json.RawMessage) (command.ChangeOutcome, answer.View, error) {
		return command.ChangeUnclear, answer.View{}, nil
	}
	return w
}

func planned(what string) command.PlannedChange[json.RawMessage] {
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

// ParseLine knows the commands of world, and "up <database>" and "drop <database>", with a reason after two dashes.
func (w *works) ParseLine(words string) (command.BoundCall, error) {
	asked, reason, _ := strings.Cut(words, " -- ")
	targets := map[string]ops.Target{"orders": orders, "reporting": reporting}
	path, database, _ := strings.Cut(asked, " ")
	risk, changes := map[string]ops.Risk{"up": w.risk, "drop": ops.RiskDestroy}[path]
	target, known := targets[database]
	if !changes || !known {
		return w.world.ParseLine(words)
	}
	call := calls(path, database)
	call.Reason = reason
	return command.BoundCall{CommandInfo: command.CommandInfo{Path: path, Risk: risk}, Call: call, Targets: []ops.Target{target}, Change: &command.BoundChange{
		Plan:               func(ctx context.Context) (command.PlannedChange[json.RawMessage], error) { return w.plan(ctx) },
		DescribeDifference: func(_, _ json.RawMessage) string { return w.differ },
		ApprovalCovers:     func(_, _ json.RawMessage) bool { return false },
		Run: func(ctx context.Context, _ approval.Request, plan json.RawMessage, p ops.Progress) (answer.View, error) {
			return w.run(ctx, plan, p)
		},
		InspectOrphaned: func(ctx context.Context, _ approval.Request, plan json.RawMessage) (command.ChangeOutcome, answer.View, error) {
			return w.look(ctx, plan)
		},
	}}, nil
}

// calls returns the call of a command on a database.
func calls(path, database string) ops.CommandCall {
	return ops.CommandCall{Path: path, Args: ops.Args{"database": database}}
}

func (w *works) Bind(call ops.CommandCall) (command.BoundCall, error) {
	line := command.FormatCall(call)
	if call.Reason != "" {
		line += " -- " + call.Reason
	}
	return w.ParseLine(line)
}

// asks lets a person type a Change in the channel of orders, and returns the reply.
func (w *works) asks(user, words string) string {
	return w.asksIn(user, words, Location{Team: team, Channel: "C0ORDERS"})
}

func (w *works) asksIn(user, words string, location Location) string {
	w.acts++
	return w.does(UserAction{Invocation: &Invocation{IdempotencyKey: fmt.Sprint("type ", w.acts), Who: id(user), Text: words, Location: location, ReceivedAt: time.Now()}})
}

// does handles an action in the same order as bot/slack: accept it, ack it, do the rest.
func (w *works) does(a UserAction) string {
	if !w.MustAcceptBeforeAck(a) {
		return "not first"
	}
	taken := w.AcceptBeforeAck(w.ctx, a)
	if taken.Refusal != "" {
		return "fault: " + taken.Refusal
	}
	if taken.AfterAck != nil {
		taken.AfterAck(w.ctx)
	}
	return w.chat.since()
}

// presses lets a person press a button on the card of a request, and returns the reply. If a form opens, it stays open.
func (w *works) presses(user, button string, request approval.RequestID) string {
	card := w.state.cards[request]
	return w.pressesAt(user, button, card.ButtonToken, Location{Team: team, Channel: card.Channel, MessageTimestamp: card.Timestamp, TriggerID: "trigger"})
}

func (w *works) pressesAt(user, button, token string, location Location) string {
	w.acts++
	return w.does(UserAction{Click: &Click{IdempotencyKey: fmt.Sprint("click ", w.acts), Who: id(user), Button: button, Token: token, Location: location, ReceivedAt: time.Now()}})
}

// sends submits the form that was opened last.
func (w *works) sends(user, written string) string {
	w.acts++
	form := w.room.last()
	return w.does(UserAction{Submission: &FormSubmission{IdempotencyKey: fmt.Sprint("form ", w.acts), Who: id(user), Form: form.Name, Metadata: form.Metadata, Text: written, ReceivedAt: time.Now()}})
}

// is returns the state of a request in one line.
func (w *works) is(request approval.RequestID) string {
	q, err := w.state.FindRequest(context.Background(), request)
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

// refusals returns the refusals in the audit record, shortened.
func (w *works) refusals() string {
	var all []string
	for _, r := range w.state.Refusals() {
		all = append(all, r.Action+" ("+r.Code+")")
	}
	return strings.Join(all, ", ")
}

// facts returns the audit entries besides the transitions, shortened.
func (w *works) facts() string {
	var all []string
	for _, f := range w.state.facts {
		all = append(all, strings.Join(strings.Fields(f.Event+" "+f.User+" "+f.Command+" "+f.Database), " ")+": "+f.Detail)
	}
	return strings.Join(all, "\n")
}

// room is a Messenger in memory.
type room struct {
	mu    sync.Mutex
	said  []string
	edits []string
	keys  map[string]bool
	forms []Form
	fail  error
	panic bool
}

func (r *room) last() Form {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.forms) == 0 {
		return Form{}
	}
	return r.forms[len(r.forms)-1]
}

func (r *room) PostMessage(_ context.Context, to Destination, key string, post Post) (MessageLocation, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.fail != nil {
		return MessageLocation{}, r.fail
	}
	if r.keys == nil {
		r.keys = map[string]bool{}
	}
	r.keys[key] = true
	r.said = append(r.said, to.Channel+": "+strings.ReplaceAll(post.View.FormatText(), "\n\n", " / "))
	return MessageLocation{Channel: to.Channel, Timestamp: fmt.Sprintf("%d.9", len(r.said))}, nil
}

func (r *room) LocateMessage(_ context.Context, _ Destination, key string, _ time.Time) (MessageLocation, bool, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return MessageLocation{}, r.keys[key], r.fail
}

func (r *room) OpenForm(_ context.Context, trigger ops.Secret, form Form) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.panic {
		panic("the room is broken")
	}
	if r.fail != nil {
		return r.fail
	}
	r.forms = append(r.forms, form)
	return nil
}

func (r *room) UpdateMessage(_ context.Context, at MessageLocation, post Post) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.edits = append(r.edits, at.Channel+": "+strings.ReplaceAll(post.View.FormatText(), "\n\n", " / "))
	return nil
}

func (r *room) AttachFiles(_ context.Context, to MessageLocation, files ...Attachment) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, f := range files {
		first, _, _ := strings.Cut(string(f.Content), "\n")
		r.said = append(r.said, fmt.Sprintf("%s under %s: %s, %d lines, %s", to.Channel, to.Timestamp, f.Name, strings.Count(string(f.Content), "\n"), first))
	}
	return r.fail
}
