package bot

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/backups"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/requests"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/rules/policy"
	"github.com/dbbot/dbbot/ops/state/job"
	"github.com/dbbot/dbbot/ops/state/storage"
)

// backupFixture is a changeFixture that also has backups.
type backupFixture struct {
	*changeFixture
	path string // path of the command that "backup now" is parsed to
}

func newBackupFixture(t testing.TB) *backupFixture {
	t.Helper()
	n := &backupFixture{path: "backup now"}
	n.changeFixture = newChangeFixture(t, func(o *Options) {
		o.Commands, o.Policy = n, policyWithLeadOperators()
		o.Databases, o.AlertGroups = []ops.Target{orders, reporting}, func(string) []string { return nil }
	})
	return n
}

// policyWithLeadOperators is changePolicy, but only leads may request backups.
func policyWithLeadOperators() policy.Policy {
	p := changePolicy
	p.Entries = slices.Clone(p.Entries)
	rules := maps.Clone(p.Entries[0].Rules)
	rules[ops.RiskOperate] = policy.Rule{Allow: []string{"leads"}, Approve: &policy.RequiredApprovals{By: []string{"leads"}, Count: 1}}
	p.Entries[0].Rules = rules
	return p
}

// ParseLine knows "backup now orders" in addition to the commands of changeFixture.
func (b *backupFixture) ParseLine(words string) (command.BoundCall, error) {
	if words != "backup now orders" {
		return b.changeFixture.ParseLine(words)
	}
	return command.BoundCall{CommandInfo: command.CommandInfo{Path: b.path, Risk: ops.RiskOperate}, Targets: []ops.Target{orders}, Change: &command.BoundChange{
		Plan: func(context.Context) (command.PlannedChange[json.RawMessage], error) {
			return newPlan("a backup of orders"), nil
		},
		DescribeDifference: func(_, _ json.RawMessage) string { return "" },
		ApprovalCovers:     func(_, _ json.RawMessage) bool { return false },
	}}, nil
}

func (b *backupFixture) Bind(call ops.CommandCall) (command.BoundCall, error) {
	if line := command.FormatCall(call); line == "backup now orders" {
		return b.ParseLine(line)
	}
	return b.changeFixture.Bind(call)
}

// createScheduledBackup creates the request for a scheduled backup, as the package clock does.
func (b *backupFixture) createScheduledBackup(t testing.TB) approval.Request {
	t.Helper()
	q, err := b.PlanBackup(t.Context(), orders)
	if err != nil {
		t.Fatal(err)
	}
	q.IdempotencyKey, q.Reason, q.Conversation.Channel = "schedule/orders/2026-11-23T02:00:00Z", "0 3 * * * Europe/Berlin", "C0ORDERS"
	q, _, err = b.state.CreateRequest(t.Context(), func(now time.Time) (approval.Transition, error) { return approval.NewRequest(q, now) })
	if err != nil || q.State != approval.Approved {
		t.Fatalf("state = %s, %v, want approved", q.State, err)
	}
	return q
}

// A request of dbbot itself may only be a backup, and nobody's vote can change that.
func TestRecheckRefusesDbbotsOwnRequestsExceptBackups(t *testing.T) {
	good := approval.Request{
		Command: "backup now", EncodedCall: "backup now orders", Risk: ops.RiskOperate, Target: orders, Requester: ops.PersonID{Team: testTeam, User: ops.DbbotUser},
		DatabaseIdentity: newPlan("").DatabaseIdentity, Plan: newPlan("a backup of orders").Plan,
	}
	for name, tt := range map[string]struct {
		edit func(*approval.Request)
		want string
	}{
		"a backup":       {func(*approval.Request) {}, ""},
		"another team's": {func(q *approval.Request) { q.Requester.Team = "T0OTHER" }, "only backups"},
		"a migration":    {func(q *approval.Request) { q.Command, q.EncodedCall, q.Risk = "up", "up orders", ops.RiskChange }, "only backups"},
		"with required approvals": {func(q *approval.Request) {
			q.RequiredApprovals = approval.RequiredApprovals{Groups: []string{"leads"}, Count: 1}
		}, "only backups"},
		"alone":                 {func(q *approval.Request) { q.RequiredApprovals.RequesterSuffices = true }, "only backups"},
		"with a vote":           {func(q *approval.Request) { q.Votes = []approval.Vote{{By: personID("U0LEE"), Approves: true}} }, "only backups"},
		"by breaking the glass": {func(q *approval.Request) { q.BrokeGlass = true }, "only backups"},
		"by a person":           {func(q *approval.Request) { q.Requester = personID("U0EVE") }, "no longer has permission"},
		"another plan":          {func(q *approval.Request) { q.Plan = newPlan("another").Plan }, "has changed since the approval"},
	} {
		t.Run(name, func(t *testing.T) {
			n := newBackupFixture(t)
			q := good
			tt.edit(&q)
			q.Digest = approval.Digest(q.Command, q.DatabaseIdentity, q.Plan)
			err := n.RecheckRequestBeforeRun(t.Context(), q)
			if tt.want == "" && err != nil || tt.want != "" && (err == nil || !strings.Contains(err.Error(), tt.want) || errors.Is(err, job.ErrUnchecked)) {
				t.Errorf("error = %v, want %q", err, tt.want)
			}
		})
	}
	n := newBackupFixture(t)
	n.path = "drop"
	if q, err := n.PlanBackup(t.Context(), orders); err == nil {
		t.Errorf("PlanBackup planned %q, want an error", q.Command)
	}
}

// Nobody can pretend to be dbbot, because Slack's directory has no such person.
func TestUserCannotRequestChangeUnderDbbotsID(t *testing.T) {
	n := newBackupFixture(t)
	got := n.requestChangeAs(ops.DbbotUser, "up orders")
	if all, err := n.state.ListRequests(t.Context(), approval.Filter{}); strings.Contains(got, "request") || len(all) != 0 || err != nil {
		t.Errorf("reply = %s, requests = %v, %v, want no request", got, all, err)
	}
}

// Only people who may make the same request can stop a request of dbbot.
func TestOnlyPermittedPeopleCanRejectScheduledBackup(t *testing.T) {
	for user, want := range map[string]string{"U0LEE": "rejected by U0LEE", "U0EVE": "approved"} {
		n := newBackupFixture(t)
		n.createScheduledBackup(t)
		said := n.pressCardButton(user, answer.Reject, 1)
		if form := n.messenger.lastForm(); form.Name != "" {
			said = n.submitForm(user, "not tonight")
		}
		if got := n.describeState(1); !strings.HasPrefix(got, want) {
			t.Errorf("%s: state = %s, reply = %s, want %s", user, got, said, want)
		}
	}
}

// Messages about dbbot's own requests do not mention dbbot as a person.
func TestScheduledBackupMessagesDependOnOutcomeAndChannel(t *testing.T) {
	n := newBackupFixture(t)
	q := n.createScheduledBackup(t)
	long := make([]answer.Part, 60)
	for i := range long {
		long[i] = answer.Part{Code: &answer.Code{Title: "a table", Text: strings.Repeat("x", 900)}}
	}
	q.PlanView = EncodeView(answer.View{Title: "Plan", Parts: long})
	q.OutcomeView = EncodeView(answer.View{Title: "Taken", Parts: long[:1]})
	quiet := q
	quiet.Conversation.Channel = ""
	retried, quietRetried := q, quiet
	retried.OutcomeView = EncodeView(backups.WithRetry(answer.View{Title: "No backup"}.WithShortTitle("No backup"), q))
	quietRetried.OutcomeView = retried.OutcomeView
	for name, tt := range map[string]struct {
		q    approval.Request
		end  approval.State
		want string
	}{
		"good": {q, approval.Succeeded, "reply C0ORDERS"}, "failed": {q, approval.Failed, "reply C0ORDERS"}, "invalidated": {q, approval.Invalidated, ""},
		"rejected":       {q, approval.Rejected, ""},
		"quiet and good": {quiet, approval.Succeeded, ""}, "quiet and failed": {quiet, approval.Failed, "card C0ORDERS, reply "},
		"retried": {retried, approval.Failed, ""}, "quiet and retried": {quietRetried, approval.Failed, "card C0ORDERS"},
		"quiet and stopped by dbbot": {quiet, approval.Cancelled, "card C0ORDERS, reply "},
	} {
		after := tt.q
		after.State = tt.end
		event := approval.EventFinished
		switch tt.end {
		case approval.Invalidated:
			event = approval.EventInvalidated
		case approval.Rejected:
			event = approval.EventRejected
		}
		var said []string
		for _, m := range n.MessagesFor(approval.Transition{Before: tt.q, After: after, Event: event}) {
			said = append(said, string(m.Kind)+" "+m.Recipient)
		}
		if got := strings.Join(said, ", "); got != tt.want {
			t.Errorf("%s: messages = %q, want %q", name, got, tt.want)
		}
	}
	stopped := quiet
	stopped.State, stopped.Cancellation = approval.Cancelled, &approval.Cancellation{By: personID("U0LEE")}
	if got := n.MessagesFor(approval.Transition{Before: quiet, After: stopped, Event: approval.EventFinished}); len(got) > 0 {
		t.Errorf("messages after a person's cancellation = %+v, want none", got)
	}
	for channel, want := range map[string]int{"": 0, "C0ORDERS": 1} {
		created := q
		created.Conversation.Channel = channel
		if got := n.MessagesFor(approval.Transition{After: created, Event: approval.EventRequested}); len(got) != want {
			t.Errorf("messages for a new request in %q = %+v, want %d", channel, got, want)
		}
	}
	text := requests.CardView(q, requests.CardFacts{}).FormatText()
	if strings.Contains(text, "@") || !strings.Contains(text, "Scheduled for orders (production): 0 3 * * * Europe/Berlin") {
		t.Errorf("request = %s, want the schedule as requester and no mention", text)
	}
	d := &delivery{bot: n.Bot, message: storage.Message{Kind: storage.CardMessage, Recipient: "C0ORDERS"}, request: q}
	if got := strings.Join(d.possibleChannels(), " "); got != "C0ORDERS" {
		t.Errorf("possible channels = %s, want C0ORDERS", got)
	}
}

// Nobody looks at a card that changes at night. So if dbbot's own request fails, dbbot also posts a new message. If a person's request
// fails, dbbot notifies that person directly.
func TestFailureNoticeIsPostedBesideCardOnlyForScheduledRequests(t *testing.T) {
	for who, want := range map[string]int{ops.DbbotUser: 1, "U0ANA": 0} {
		n := newBackupFixture(t)
		d := &delivery{
			bot: n.Bot, message: storage.Message{Kind: storage.NoticeMessage, Recipient: "C0ORDERS", Key: "failed", Body: MessageBody{}.Encode()},
			request: approval.Request{Requester: personID(who)}, card: storage.Message{Channel: "C0ORDERS", Timestamp: "17.1"},
		}
		if err := d.postOrUpdate(t.Context()); err != nil {
			t.Fatal(err)
		}
		if got := len(n.messenger.posted); got != want {
			t.Errorf("requester %s: messages = %d, want %d", who, got, want)
		}
	}
}

// The metric has the time and outcome of the last backup, and ignores other commands.
func TestBackupEndMetricIgnoresOtherCommands(t *testing.T) {
	n := newBackupFixture(t)
	n.metrics.recordBackupEnd(approval.Request{Command: "backup now", Target: orders}, approval.Failed)
	n.metrics.recordBackupEnd(approval.Request{Command: "up", Target: orders}, approval.Failed)
	if got := testutil.CollectAndCount(n.metrics.backupEndedAt); got != 1 {
		t.Errorf("series = %d, want 1", got)
	}
}
