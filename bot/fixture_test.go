package bot

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/goleak"

	"github.com/dbbot/dbbot/bot/chat"
	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/parse"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/policy"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const testTeam = "T0DEMO"

var (
	orders    = ops.Target{Database: "orders", Environment: "production"}
	reporting = ops.Target{Database: "reporting", Environment: "staging"}
)

// botFixture is a bot whose dependencies are all in memory. It records everything as a conversation.
type botFixture struct {
	*Bot
	responder    *fakeResponder
	directory    *fakeDirectory
	coordinator  *fakeCoordinator
	log          *bytes.Buffer
	registry     *prometheus.Registry
	answer       func(ctx context.Context, asker command.Asker, targets []ops.Target) (answer.View, error)
	commandCalls int // how often a command was called
	actionCount  int
}

func newBotFixture(t testing.TB, change ...func(*Options)) *botFixture {
	t.Helper()
	w := &botFixture{
		responder: &fakeResponder{}, coordinator: &fakeCoordinator{claimedKeys: map[string]bool{}, values: map[string][]byte{}},
		log: &bytes.Buffer{}, registry: prometheus.NewRegistry(), directory: newFakeDirectory(),
	}
	w.answer = func(_ context.Context, _ command.Asker, targets []ops.Target) (answer.View, error) {
		w.commandCalls++
		return answer.View{
			Title: fmt.Sprint("look ", w.commandCalls), Lead: answer.PlainText(joinDatabaseNames(targets)),
			Buttons: []answer.Button{{Name: answer.Refresh}, {Name: answer.Share}},
		}, nil
	}
	o := Options{
		Commands: w, Policy: readPolicy, Team: func() string { return testTeam }, Responder: w.responder, Directory: w.directory, Coordinator: w.coordinator,
		Log: slog.New(slog.NewTextHandler(w.log, nil)), Registry: w.registry,
	}
	for _, c := range change {
		c(&o)
	}
	w.Bot = New(o)
	return w
}

// readPolicy lets engineers read production, and everybody read the rest.
var readPolicy = policy.Policy{
	Groups: map[string]policy.Group{"engineers": {Usergroups: []string{"S0ENGINEER"}}, "leads": {Users: []string{"U0LEE"}}},
	Entries: []policy.Entry{
		{Environments: []string{"production"}, Rules: map[ops.Risk]policy.Rule{
			ops.RiskRead:   {Allow: []string{"engineers"}},
			ops.RiskChange: {Allow: []string{"engineers"}, Approve: &policy.RequiredApprovals{By: []string{"leads"}, Count: 1}},
		}},
		{Environments: []string{policy.AnyEnvironment}, Rules: map[ops.Risk]policy.Rule{ops.RiskRead: {Allow: []string{policy.Everyone}}}},
	},
}

// ParseLine knows "status", "status <database>", "up" (a Change), a pasted error, and "whoami", which concerns no
// database.
func (b *botFixture) ParseLine(words string) (command.BoundCall, error) {
	call := command.BoundCall{CommandInfo: command.CommandInfo{Path: "status", Risk: ops.RiskRead}, Call: ops.CommandCall{LegacyLine: words}, Answer: func(ctx context.Context, a command.Asker, t []ops.Target) (answer.View, error) {
		return b.answer(ctx, a, t)
	}}
	switch words {
	case "":
		return call, parse.ErrNoCommand
	case "ERROR: deadlock detected":
		call.Path = command.CauseInfo.Path
		call.Targets = []ops.Target{orders}
	case "status":
		call.Targets = []ops.Target{orders, reporting}
	case "status orders":
		call.Targets = []ops.Target{orders}
	case "status reporting":
		call.Targets = []ops.Target{reporting}
	case "vouchers look funny":
		return call, &ops.Error{Message: "Not sure.", Cause: parse.ErrUnclearSentence}
	case "whoami":
		call.Path = "whoami"
	case "up":
		return command.BoundCall{CommandInfo: command.CommandInfo{Path: "up", Risk: ops.RiskChange}, Targets: []ops.Target{orders}}, nil
	default:
		return call, &ops.Error{Message: "There is no command like that.", Hint: "/db help"}
	}
	return call, nil
}

func (b *botFixture) BindErrorOfMessage(_, message string) (command.BoundCall, error) {
	if call, err := b.ParseLine(message); err == nil && call.Path == command.CauseInfo.Path {
		return call, nil
	}
	return command.BoundCall{}, parse.ErrNoErrorInMessage
}

func (b *botFixture) Bind(call ops.CommandCall) (command.BoundCall, error) {
	return b.ParseLine(command.FormatCall(call))
}

// askQuestion lets a person type a command, and returns the reply.
func (b *botFixture) askQuestion(user, words string) string {
	b.actionCount++
	b.AnswerQuestionPrivately(
		context.Background(),
		Invocation{
			IdempotencyKey: fmt.Sprint("type ", b.actionCount),
			Who:            personID(user),
			Text:           words,
			Location:       chat.Location{Team: testTeam, Channel: "C0ORDERS"},
			ReceivedAt:     time.Now(),
		},
	)
	return b.responder.takeMessages()
}

// pressLastButton lets a person press a button of the last message.
func (b *botFixture) pressLastButton(user, button string) string {
	return b.pressAnswerButton(user, button, b.responder.lastToken)
}

func (b *botFixture) pressAnswerButton(user, button, token string) string {
	b.actionCount++
	b.HandleAnswerButton(
		context.Background(),
		Click{
			IdempotencyKey: fmt.Sprint("click ", b.actionCount),
			Who:            personID(user),
			Button:         button,
			Token:          token,
			Location:       chat.Location{Team: testTeam, Channel: "C0ORDERS", MessageTimestamp: "1.1"},
			ReceivedAt:     time.Now(),
		},
	)
	return b.responder.takeMessages()
}

func personID(user string) ops.PersonID {
	if user == "U0EVE" {
		return ops.PersonID{Team: "T0OTHER", User: user}
	}
	return ops.PersonID{Team: testTeam, User: user}
}

func joinDatabaseNames(targets []ops.Target) string {
	var all []string
	for _, t := range targets {
		all = append(all, t.Database)
	}
	return strings.Join(all, " and ")
}

// fakeResponder is a Responder that records every message and its recipient.
type fakeResponder struct {
	mu           sync.Mutex
	lines        []string
	lastToken    string // token of the last post with buttons
	lastPost     chat.Post
	failuresLeft int // number of calls that fail before one succeeds
	panics       bool
}

func (f *fakeResponder) recordPost(ctx context.Context, where string, p chat.Post) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.panics {
		panic("the responder panics")
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if f.failuresLeft > 0 {
		f.failuresLeft--
		return errors.New("slack: invalid_blocks xoxb-1234-secret")
	}
	f.lastPost = p
	line := where + ": " + strings.ReplaceAll(strings.ReplaceAll(p.View.FormatText(), "\n\n", " / "), "\n", " / ")
	if p.SharedBy != "" {
		line += " (by " + p.SharedBy + ")"
	}
	for _, b := range p.View.Buttons {
		line += " [" + b.Name + "]"
		f.lastToken = p.ButtonToken
	}
	f.lines = append(f.lines, line)
	return nil
}

func (f *fakeResponder) takeMessages() string {
	f.mu.Lock()
	defer f.mu.Unlock()
	defer func() { f.lines = nil }()
	return strings.Join(f.lines, "\n")
}

func (f *fakeResponder) ReplyPrivately(ctx context.Context, who ops.PersonID, to chat.Location, p chat.Post) error {
	if to.Thread != "" {
		return f.recordPost(ctx, "only "+who.User+" in thread "+to.Thread, p)
	}
	return f.recordPost(ctx, "only "+who.User, p)
}

func (f *fakeResponder) ReplaceMessage(ctx context.Context, _ ops.PersonID, at chat.Location, p chat.Post) error {
	return f.recordPost(ctx, "message "+at.MessageTimestamp, p)
}

func (f *fakeResponder) ShareInChannel(ctx context.Context, to chat.Location, p chat.Post) error {
	return f.recordPost(ctx, to.Channel, p)
}

func (f *fakeResponder) ShowHomeTab(ctx context.Context, who ops.PersonID, p chat.Post) error {
	return f.recordPost(ctx, "home of "+who.User, p)
}

// fakeDirectory is a Directory in memory. It can fail, hang, and count its calls.
type fakeDirectory struct {
	mu               sync.Mutex
	persons          map[string]ops.AccountKind
	rosters          map[string][]string
	err              error
	panics           bool
	hangs            bool
	lookups          int
	externalChannels map[string]bool     // channels that another organisation reads
	hidesChannelInfo bool                // Slack does not say who reads a channel
	members          map[string][]string // of a channel
	alert            string              // begins every thread; empty if a person has begun them
	alertErr         error
	alertReads       int
}

func newFakeDirectory() *fakeDirectory {
	return &fakeDirectory{
		persons: map[string]ops.AccountKind{
			"U0ANA": ops.FullMember, "U0BEN": ops.FullMember, "U0LEE": ops.FullMember, "U0GUS": ops.MultiChannelGuest,
			"U0SIA": ops.SingleChannelGuest, "U0DAN": ops.DeactivatedAccount, "U0EVE": ops.ExternalAccount, "U0BOT": ops.BotAccount,
		},
		rosters: map[string][]string{"S0ENGINEER": {"U0ANA", "U0BEN"}},
	}
}

func (f *fakeDirectory) beginLookup(ctx context.Context) error {
	f.mu.Lock()
	f.lookups++
	err, hang, broken := f.err, f.hangs, f.panics
	f.mu.Unlock()
	if broken {
		panic("the directory is broken")
	}
	if hang {
		<-ctx.Done()
		return ctx.Err()
	}
	return err
}

func (f *fakeDirectory) FetchPerson(ctx context.Context, who ops.PersonID) (ops.Person, error) {
	err := f.beginLookup(ctx)
	f.mu.Lock()
	defer f.mu.Unlock()
	kind, found := f.persons[who.User]
	if !found {
		err = errors.New("users.info: user_not_found")
	}
	return ops.Person{ID: who, Name: who.User, AccountKind: kind}, err
}

func (f *fakeDirectory) FetchRoster(ctx context.Context, usergroup string) ([]string, error) {
	err := f.beginLookup(ctx)
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.rosters[usergroup], err
}

func (f *fakeDirectory) FetchAlert(context.Context, chat.Location) (text string, isAlert bool, err error) {
	f.alertReads++
	return f.alert, f.alert != "", f.alertErr
}

// ListChannelMembers says that everybody is in every channel, unless the test names the members.
func (f *fakeDirectory) ListChannelMembers(_ context.Context, channel string) ([]string, error) {
	if members, isSet := f.members[channel]; isSet {
		return members, nil
	}
	return slices.Sorted(maps.Keys(f.persons)), f.err
}

func (f *fakeDirectory) IsExternallyShared(ctx context.Context, channel string) (bool, error) {
	err := f.beginLookup(ctx)
	if err != nil || f.hidesChannelInfo {
		err = &ops.Error{Message: "Slack did not say who can read this channel.", Cause: err}
	}
	return f.externalChannels[channel], err
}

type fakeCoordinator struct {
	mu          sync.Mutex
	claimedKeys map[string]bool
	values      map[string][]byte
	wait        time.Duration
}

func (f *fakeCoordinator) TryClaimKey(_ context.Context, key string) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	defer func() { f.claimedKeys[key] = true }()
	return !f.claimedKeys[key]
}

func (f *fakeCoordinator) TakeCommandAllowance(context.Context, ops.PersonID) time.Duration {
	return f.wait
}

func (f *fakeCoordinator) StoreValue(ctx context.Context, token string, value []byte) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if ctx.Err() == nil { // like Redis, which stores nothing after the deadline
		f.values[token] = value
	}
}

func (f *fakeCoordinator) LoadValue(_ context.Context, token string) ([]byte, bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	value, found := f.values[token]
	return value, found
}
