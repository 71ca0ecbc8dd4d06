package bot

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/rules/policy"
	"github.com/dbbot/dbbot/ops/state/job"
)

// newApprovedFixture returns Ana's request after Lee has approved it.
func newApprovedFixture(t testing.TB) (*changeFixture, approval.Request) {
	t.Helper()
	w := newChangeFixture(t)
	w.requestChangeAs("U0ANA", "up orders")
	w.pressCardButton("U0LEE", "approve", 1)
	return w, w.requireFirstRequest(t, approval.Approved)
}

// requireFirstRequest returns the first request, which must be in the given state.
func (c *changeFixture) requireFirstRequest(t testing.TB, want approval.State) approval.Request {
	t.Helper()
	q, err := c.state.FindRequest(t.Context(), 1)
	if err != nil || q.State != want {
		t.Fatalf("request 1 is %q, %v, want %s", q.State, err, want)
	}
	return q
}

func describeRecheckError(err error) string {
	switch marked, ok := errors.AsType[*ops.Error](err); {
	case errors.Is(err, job.ErrUnchecked):
		return "unchecked"
	case err == nil:
		return ""
	case ok:
		return marked.Message
	}
	return "unmarked: " + err.Error()
}

// policyWithApprovals returns the policy with other required approvals for changes in production.
func policyWithApprovals(required *policy.RequiredApprovals, allow ...string) policy.Policy {
	p := changePolicy
	p.Entries = append([]policy.Entry{{Environments: []string{"production"}, Rules: map[ops.Risk]policy.Rule{
		ops.RiskChange: {Allow: allow, Approve: required},
	}}}, p.Entries...)
	return p
}

var oneLead = &policy.RequiredApprovals{By: []string{"leads"}, Count: 1}

// Many things can change between the approval and the run. RecheckRequestBeforeRun finds each of them and gives the reason.
var changesAfterApproval = []struct {
	name   string
	change func(*changeFixture, *approval.Request)
	want   string
}{
	{"nothing", func(*changeFixture, *approval.Request) {}, ""},
	{"ana left", func(w *changeFixture, _ *approval.Request) { w.directory.persons["U0ANA"] = ops.DeactivatedAccount }, "U0ANA, the requester, no longer has permission."},
	{"ana became a guest", func(w *changeFixture, _ *approval.Request) { w.directory.persons["U0ANA"] = ops.MultiChannelGuest }, "U0ANA, the requester, no longer has permission."},
	{"ana is no engineer any more", func(w *changeFixture, _ *approval.Request) { w.directory.rosters["S0ENGINEER"] = nil }, "U0ANA, the requester, no longer has permission."},
	{"lee left", func(w *changeFixture, _ *approval.Request) { w.directory.persons["U0LEE"] = ops.DeactivatedAccount }, "U0LEE, who approved this, is no longer an approver."},
	{"lee became external", func(w *changeFixture, _ *approval.Request) { w.directory.persons["U0LEE"] = ops.ExternalAccount }, "U0LEE, who approved this, is no longer an approver."},
	{"lee is no lead any more", func(w *changeFixture, _ *approval.Request) {
		w.people.policy.Groups = map[string]policy.Group{"engineers": changePolicy.Groups["engineers"], "leads": {Users: []string{"U0MIA"}}}
	}, "U0LEE, who approved this, is no longer an approver."},
	{"the policy requires other approvers", func(w *changeFixture, _ *approval.Request) {
		w.people.policy = policyWithApprovals(&policy.RequiredApprovals{By: []string{"engineers"}, Count: 1}, "engineers")
	}, "U0LEE, who approved this, is no longer an approver."},
	{"the policy requires two approvals", func(w *changeFixture, _ *approval.Request) {
		w.people.policy = policyWithApprovals(&policy.RequiredApprovals{By: []string{"leads"}, Count: 2}, "engineers")
	}, "1 approved, but the policy now requires 2."},
	{"the policy requires no approval", func(w *changeFixture, _ *approval.Request) { w.people.policy = policyWithApprovals(nil, "engineers") }, ""},
	{"no approval is required, and lee left", func(w *changeFixture, _ *approval.Request) {
		w.people.policy, w.directory.persons["U0LEE"] = policyWithApprovals(nil, "engineers"), ops.DeactivatedAccount
	}, "U0LEE, who approved this, is no longer an approver."},
	{"engineers may not any more", func(w *changeFixture, _ *approval.Request) { w.people.policy = policyWithApprovals(oneLead, "leads") }, "U0ANA, the requester, no longer has permission."},
	{"an approval is required now", func(_ *changeFixture, q *approval.Request) {
		q.Votes, q.RequiredApprovals = nil, approval.RequiredApprovals{}
	}, "The policy now requires an approval for this."},
	{"the requester no longer suffices", func(_ *changeFixture, q *approval.Request) {
		q.Votes, q.RequiredApprovals.RequesterSuffices = nil, true
	}, "The policy now requires an approval for this."},
	{"glass broken", func(_ *changeFixture, q *approval.Request) { q.BrokeGlass, q.DecidedBy = true, personID("U0LEE") }, ""},
	{"break glass by a former lead", func(w *changeFixture, q *approval.Request) {
		q.BrokeGlass, q.DecidedBy = true, personID("U0LEE")
		w.directory.persons["U0LEE"] = ops.MultiChannelGuest
	}, "U0LEE, who approved this alone, no longer has permission."},
	{"glass broken, and the policy has none now", func(w *changeFixture, q *approval.Request) {
		q.BrokeGlass, q.DecidedBy = true, personID("U0LEE")
		w.people.policy = policyWithApprovals(oneLead, "engineers")
	}, "The policy no longer allows break glass for this."},
	{"a negative vote by somebody who is no lead", func(_ *changeFixture, q *approval.Request) {
		q.Votes = append(q.Votes, approval.Vote{By: personID("U0BEN")})
	}, ""},
	{"lee moved to a newly required group", func(w *changeFixture, _ *approval.Request) {
		w.people.policy = policyWithApprovals(&policy.RequiredApprovals{By: []string{"engineers", "leads"}, Count: 1}, "engineers")
		w.people.policy.Groups = map[string]policy.Group{"engineers": {Users: []string{"U0ANA", "U0LEE"}}, "leads": {Users: []string{"U0MIA"}}}
	}, "U0LEE, who approved this, is no longer an approver."},
	{"a roster that nobody needs cannot be read", func(w *changeFixture, _ *approval.Request) {
		w.people.policy.Groups = map[string]policy.Group{"engineers": {Users: []string{"U0ANA"}}, "leads": {Users: []string{"U0LEE"}}, "others": {Usergroups: []string{"S0OTHER"}}}
		w.people.rosterCache.fetch = func(context.Context, string) ([]string, error) { return nil, errSlackDown }
	}, ""},
	{"another plan", func(w *changeFixture, _ *approval.Request) {
		w.plan = func(context.Context) (command.PlannedChange[json.RawMessage], error) {
			return newPlan("to version 8"), nil
		}
	}, "The plan has changed since the approval, because orders has changed."},
	{"another plan with a described difference", func(w *changeFixture, _ *approval.Request) {
		w.difference = "0007_total.up.sql has changed since the approval."
		w.plan = func(context.Context) (command.PlannedChange[json.RawMessage], error) {
			return newPlan("to version 8"), nil
		}
	}, "0007_total.up.sql has changed since the approval."},
	{"another server", func(w *changeFixture, _ *approval.Request) {
		w.plan = func(context.Context) (command.PlannedChange[json.RawMessage], error) {
			p := newPlan("to version 7")
			p.DatabaseIdentity.System = "7300000000000000002"
			return p, nil
		}
	}, "orders now points to another server or database than at the approval."},
	{"another database of that server", func(w *changeFixture, _ *approval.Request) {
		w.plan = func(context.Context) (command.PlannedChange[json.RawMessage], error) {
			p := newPlan("to version 7")
			p.DatabaseIdentity.Database = "shop_old"
			return p, nil
		}
	}, "orders now points to another server or database than at the approval."},
	{"nothing to do any more", func(w *changeFixture, _ *approval.Request) {
		w.plan = func(context.Context) (command.PlannedChange[json.RawMessage], error) {
			return command.PlannedChange[json.RawMessage]{}, &ops.Error{Message: "Nothing is pending."}
		}
	}, "Nothing is pending."},
	{"no such command any more", func(_ *changeFixture, q *approval.Request) { q.EncodedCall = "dance" }, "This version of dbbot reads “dance” differently."},
	{"a question now", func(_ *changeFixture, q *approval.Request) { q.EncodedCall = "status" }, "This version of dbbot reads “status” differently."},
	{"another command now", func(_ *changeFixture, q *approval.Request) { q.EncodedCall = "drop orders" }, "This version of dbbot reads “drop orders” differently."},
	{"another environment now", func(_ *changeFixture, q *approval.Request) { q.Target.Environment = "staging" }, "The configuration of orders has changed."},
	{"riskier now", func(w *changeFixture, _ *approval.Request) { w.risk = ops.RiskDestroy }, "The risk of “up” is now destroy. It was change at the approval."},
}

func TestRecheckBeforeRunReportsChangesSinceApproval(t *testing.T) {
	for _, tt := range changesAfterApproval {
		w, q := newApprovedFixture(t)
		w.people.policy.Groups = changePolicy.Groups
		tt.change(w, &q)
		expectEqual(t, tt.name, describeRecheckError(w.RecheckRequestBeforeRun(t.Context(), q)), tt.want)
	}
}

// If a check is impossible, the request neither runs nor becomes invalid. A known reason counts only if all other checks were possible.
func TestRecheckReturnsUncheckedIfSlackOrDatabaseIsUnavailable(t *testing.T) {
	tests := []struct {
		name   string
		change func(*changeFixture)
	}{
		{"slack is down", func(w *changeFixture) { w.directory.err = errSlackDown }},
		{"the directory panics", func(w *changeFixture) { w.directory.panics = true }},
		{"the database is down", func(w *changeFixture) { w.failPlanWith(errors.New("dial tcp: refused")) }},
		{"the database does not answer", func(w *changeFixture) {
			w.failPlanWith(&ops.Error{Message: "gone", Cause: errors.Join(ops.ErrUnavailable, errors.New("EOF"))})
		}},
		{"the database is slow", func(w *changeFixture) {
			w.failPlanWith(&ops.Error{Message: "not read in time", Cause: context.DeadlineExceeded})
		}},
		{"the database hangs", func(w *changeFixture) {
			w.plan = func(ctx context.Context) (command.PlannedChange[json.RawMessage], error) {
				<-ctx.Done()
				return command.PlannedChange[json.RawMessage]{}, &ops.Error{Message: "given up"}
			}
		}},
	}
	for _, tt := range tests {
		w, q := newApprovedFixture(t)
		tt.change(w)
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
		expectEqual(t, tt.name, describeRecheckError(w.RecheckRequestBeforeRun(ctx, q)), "unchecked")
		cancel()
	}
}

func (c *changeFixture) failPlanWith(err error) {
	c.plan = func(context.Context) (command.PlannedChange[json.RawMessage], error) {
		return command.PlannedChange[json.RawMessage]{}, err
	}
}

// A cached answer of Slack may serve a question, but it must never let a Change run.
func TestRecheckBeforeRunIgnoresCachedPeople(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, q := newApprovedFixture(t)
		expectEqual(t, "just now", describeRights(w.botFixture, "U0ANA")+describeRights(w.botFixture, "U0LEE"), "true [engineers] true [leads] ")
		w.directory.err = errSlackDown
		expectEqual(t, "slack is down", describeRecheckError(w.RecheckRequestBeforeRun(t.Context(), q)), "unchecked")
		w.directory.err = nil
		w.directory.persons["U0LEE"] = ops.DeactivatedAccount
		expectEqual(t, "lee has left", describeRecheckError(w.RecheckRequestBeforeRun(t.Context(), q)), "U0LEE, who approved this, is no longer an approver.")
		w.directory.hangs = true
		startedAt := time.Now()
		expectEqual(t, "slack hangs", describeRecheckError(w.RecheckRequestBeforeRun(t.Context(), q)), "unchecked")
		if took := time.Since(startedAt); took != lookupTimeout { // the clock of synctest: exact
			t.Errorf("took %s, want %s", took, lookupTimeout)
		}
	})
}

// dbbot checks the policy's hours again right before the run. Commands that only end a session may always run.
func TestClosedHoursBlockRequestsAndRunsExceptTerminate(t *testing.T) {
	w, q := newApprovedFixture(t)
	saturday := time.Date(2026, 11, 21, 12, 0, 0, 0, time.UTC)
	w.people.policy = policyWithApprovals(oneLead, "engineers")
	w.people.policy.Entries[0].Rules[ops.RiskChange] = policy.Rule{Allow: []string{"engineers"}, Approve: oneLead, Windows: &policy.ClosedHours{Closed: []string{"Sat"}}}
	w.Now = func() time.Time { return saturday }
	want := "dbbot's policy does not allow anyone to change orders (production) until Sunday, 22 November, at 00:00 (UTC)."
	if got := describeRecheckError(w.RecheckRequestBeforeRun(t.Context(), q)); got != want {
		t.Errorf("recheck = %q, want %q", got, want)
	}
	if got := w.requestChangeAs("U0ANA", "up orders"); !strings.Contains(got, want) {
		t.Errorf("reply = %q, want %q", got, want)
	}
	if why := w.explainClosedHours("terminate", ops.RiskChange, q.Target); why != "" {
		t.Errorf("refusal of terminate = %q, want none", why)
	}
	w.Now = func() time.Time { return saturday.AddDate(0, 0, 1) }
	if err := w.RecheckRequestBeforeRun(t.Context(), q); err != nil {
		t.Error(err)
	}
}

// The policy may demand more approvals if the linter finds something severe. dbbot counts them at the request and again right before the
// run.
func TestSevereFindingsRequireMoreApprovals(t *testing.T) {
	severe := func(context.Context) (command.PlannedChange[json.RawMessage], error) {
		p := newPlan("to version 7")
		p.Severe = true
		return p, nil
	}
	w, q := newApprovedFixture(t)
	w.people.policy = policyWithApprovals(&policy.RequiredApprovals{By: []string{"leads"}, Count: 1, Severe: 2, Alone: true}, "engineers", "leads")
	if err := w.RecheckRequestBeforeRun(t.Context(), q); err != nil {
		t.Error(err)
	}
	w.plan = severe
	if got := describeRecheckError(w.RecheckRequestBeforeRun(t.Context(), q)); got != "The plan now has severe findings, which need 2 approvals. It has 1." {
		t.Errorf("recheck = %q, want that severe findings need 2 approvals", got)
	}

	w = newChangeFixture(t, func(o *Options) {
		o.Policy = w.people.policy
		o.Policy.Groups = maps.Clone(o.Policy.Groups)
		o.Policy.Groups["leads"] = policy.Group{Users: []string{"U0LEE", "U0MIA", "U0BEN"}}
	})
	w.plan = severe
	w.requestChangeAs("U0MIA", "up orders")
	if q := w.requireFirstRequest(t, approval.Pending); q.RequiredApprovals.Count != 2 || q.RequiredApprovals.RequesterSuffices {
		t.Errorf("required approvals = %+v, want 2, and not the requester alone", q.RequiredApprovals)
	}
}
