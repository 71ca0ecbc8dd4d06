package approval_test

import (
	"errors"
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/approval"
)

func TestNewRequestIsPendingIfApprovalsAreRequired(t *testing.T) {
	r := newDraft(oneLead)
	m, err := approval.NewRequest(r, noon)
	if err != nil {
		t.Fatal(err)
	}
	want := r
	want.Version, want.State, want.RequestedAt, want.ExpiresAt = 1, approval.Pending, noon, noon.Add(time.Hour)
	if !reflect.DeepEqual(m.After, want) {
		t.Errorf("got  %+v\nwant %+v", m.After, want)
	}
	if m.Event != approval.EventRequested || m.Actor != ana.ID || m.Before.ID != 0 || m.Before.Version != 0 {
		t.Errorf("%s by %v, from %+v; want Ana's request from nothing", m.Event, m.Actor, m.Before)
	}
}

func TestNewRequestIsApprovedIfNoOtherPersonIsNeeded(t *testing.T) {
	alone := oneLead
	alone.RequesterSuffices = true
	short := alone
	short.Timeout = time.Second
	for name, tt := range map[string]struct {
		required approval.RequiredApprovals
		until    time.Duration
	}{
		"no approvals": {approval.RequiredApprovals{}, 30 * time.Minute},
		"alone":        {alone, time.Hour},
		"very short":   {short, time.Minute},
	} {
		m, err := approval.NewRequest(newDraft(tt.required), noon)
		isApprovedWithoutVote := m.After.State == approval.Approved && m.Event == approval.EventRequested
		if err != nil || !isApprovedWithoutVote || !m.After.DecidedAt.Equal(noon) {
			t.Errorf("%s: %s, %s, decided %s, %v; want approved at noon",
				name, m.Event, m.After.State, m.After.DecidedAt, err)
		}
		if got := m.After.ExpiresAt.Sub(noon); got != tt.until || len(m.After.Votes) > 0 || m.After.BrokeGlass {
			t.Errorf("%s: holds for %s, want %s; votes %v", name, got, tt.until, m.After.Votes)
		}
	}
}

// NewRequest ignores times and states that the caller has set.
func TestNewRequestIgnoresPresetStateAndTimes(t *testing.T) {
	r := newDraft(oneLead)
	r.ID, r.Version, r.State, r.BrokeGlass, r.DecidedBy, r.StateReason = 9, 8, approval.Running, true, lee.ID, "why not"
	r.Votes = []approval.Vote{{By: lee.ID, Approves: true}}
	r.WorkerID, r.Fence, r.WaitsFor, r.Cancellation, r.OutcomeView = 1, 2, 3, &approval.Cancellation{}, []byte(`{}`)
	r.DecidedAt, r.StartedAt, r.EndedAt, r.RemindedAt, r.Progress = noon, noon, noon, noon, approval.Progress{Done: 1}
	got, err := approval.NewRequest(r, noon)
	want, _ := approval.NewRequest(newDraft(oneLead), noon)
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("%v\ngot  %+v\nwant %+v", err, got.After, want.After)
	}
}

func TestNewRequestRejectsIncompleteOrInconsistentDraft(t *testing.T) {
	required := func(edit func(*approval.RequiredApprovals)) func(*approval.Request) {
		return func(r *approval.Request) { edit(&r.RequiredApprovals) }
	}
	for name, edit := range map[string]func(*approval.Request){
		"no key":                     func(r *approval.Request) { r.IdempotencyKey = "" },
		"no command":                 func(r *approval.Request) { r.Command = "" },
		"no words":                   func(r *approval.Request) { r.EncodedCall = "" },
		"a question":                 func(r *approval.Request) { r.Risk = ops.RiskRead },
		"an unknown risk":            func(r *approval.Request) { r.Risk = "vandalise" },
		"no risk":                    func(r *approval.Request) { r.Risk = "" },
		"no database":                func(r *approval.Request) { r.Target.Database = "" },
		"no server":                  func(r *approval.Request) { r.DatabaseIdentity.System = "" },
		"no name there":              func(r *approval.Request) { r.DatabaseIdentity.Database = "" },
		"no requester":               func(r *approval.Request) { r.Requester.User = "" },
		"no team":                    func(r *approval.Request) { r.Requester.Team = "" },
		"no plan":                    func(r *approval.Request) { r.Plan = nil },
		"half a plan":                func(r *approval.Request) { r.Plan = []byte(`{"pid":`) },
		"a foreign digest":           func(r *approval.Request) { r.Digest = strings.Repeat("0", 64) },
		"another's plan":             func(r *approval.Request) { r.Plan = []byte(`{"pid":4243}`) },
		"negative count":             required(func(t *approval.RequiredApprovals) { t.Count = -1 }),
		"count without groups":       required(func(t *approval.RequiredApprovals) { t.Groups = nil }),
		"no timeout":                 required(func(t *approval.RequiredApprovals) { t.Timeout = 0 }),
		"groups without count":       required(func(t *approval.RequiredApprovals) { t.Count, t.AllowsBreakGlass = 0, false }),
		"alone without groups":       required(func(t *approval.RequiredApprovals) { *t = approval.RequiredApprovals{RequesterSuffices: true} }),
		"break glass without groups": required(func(t *approval.RequiredApprovals) { *t = approval.RequiredApprovals{AllowsBreakGlass: true} }),
		"negative timeout":           required(func(t *approval.RequiredApprovals) { *t = approval.RequiredApprovals{Timeout: -1} }),
	} {
		r := newDraft(oneLead)
		edit(&r)
		if name != "a foreign digest" && name != "another's plan" {
			r.Digest = approval.Digest(r.Command, r.DatabaseIdentity, r.Plan)
		}
		m, err := approval.NewRequest(r, noon)
		if _, shown := errors.AsType[*ops.Error](err); err == nil || shown || m.After.State != "" {
			t.Errorf("%s: %s, %v; want an error of the program", name, m.After.State, err)
		}
	}
}

func TestRequestReasonIsSanitizedAndRefusedIfTooLong(t *testing.T) {
	for _, tt := range []struct{ reason, want string }{
		{"", ""},
		{"  it blocks\r\n\tcheckout \n", "it blocks checkout"},
		{"ab\u202ec\x00", `ab\u202ec\u0000`},
		{"postgres://bot:hunter2@db/orders is slow", "postgres://bot:***@db/orders is slow"},
		{strings.Repeat("é", approval.MaxReason), strings.Repeat("é", approval.MaxReason)},
	} {
		r := newDraft(oneLead)
		r.Reason = tt.reason
		m, err := approval.NewRequest(r, noon)
		if err != nil || m.After.Reason != tt.want {
			t.Errorf("%q became %q, %v; want %q", tt.reason, m.After.Reason, err, tt.want)
		}
	}
	r := newDraft(oneLead)
	r.Reason = strings.Repeat("é", approval.MaxReason+1)
	_, err := approval.NewRequest(r, noon)
	if shown, ok := errors.AsType[*ops.Error](err); !ok || shown.Hint == "" {
		t.Errorf("overlong reason: error = %v, want a refusal with a hint", err)
	}
	// Other texts are truncated visibly: a rejection must not fail because its reason is too long.
	long, err := requestAfter(t, oneLead).Reject(lee, strings.Repeat("\x00é ", approval.MaxReason), noon)
	why := []rune(long.After.StateReason)
	if err != nil || len(why) != approval.MaxReason || why[len(why)-1] != '…' || long.After.Votes[0].Why != long.After.StateReason {
		t.Errorf("%d characters, ending in %q, %v; want MaxReason characters ending in …",
			len(why), why[max(0, len(why)-5):], err)
	}
}

func TestRequestExpiresOnTimeAndAllowsRemindersAndVotesUntilThen(t *testing.T) {
	r := requestAfter(t, oneLead)
	moment := time.Microsecond // the precision of PostgreSQL's times
	for _, tt := range []struct {
		name string
		do   action
		at   time.Time
		want error
	}{
		{"expire, a moment early", expireRequest, r.ExpiresAt.Add(-moment), approval.ErrNotDue},
		{"expire, on time", expireRequest, r.ExpiresAt, nil},
		{"remind, in time", remindApprovers, r.ExpiresAt.Add(-moment), nil},
		{"remind, when it is over", remindApprovers, r.ExpiresAt, approval.ErrWrongState},
		{"agree, in time", approveBy(lee), r.ExpiresAt.Add(-moment), nil},
		{"break the glass, in time", breakGlass(lee, "now"), r.ExpiresAt.Add(-moment), nil},
	} {
		if _, err := tt.do(r, tt.at); !errors.Is(err, tt.want) {
			t.Errorf("%s: %v, want %v", tt.name, err, tt.want)
		}
	}
	if _, err := requestAfter(t, oneLead, remindApprovers).Remind(noon); !errors.Is(err, approval.ErrWrongState) {
		t.Errorf("second reminder: error = %v, want ErrWrongState", err)
	}
	if r := requestAfter(t, oneLead, remindApprovers); !r.RemindedAt.Equal(noon.Add(time.Minute)) {
		t.Errorf("reminded at %s, want 12:01", r.RemindedAt)
	}
}

// If the last approval comes shortly before the expiry, the request still has time to start: as long again as the policy waits for
// approvals.
func TestApprovalRestartsRequestTimeoutWithAtLeastOneMinute(t *testing.T) {
	for _, within := range []time.Duration{time.Second, time.Hour} {
		required := oneLead
		required.Timeout = within
		m, err := requestAfter(t, required).Approve(lee, noon.Add(within-time.Millisecond))
		if err != nil {
			t.Fatal(err)
		}
		held, _ := m.After.Claim(7, noon)
		until := noon.Add(within - time.Millisecond).Add(max(within, time.Minute))
		if _, err = startRun(held.After, until.Add(-time.Millisecond)); err != nil {
			t.Errorf("timeout %s: start just in time: %v, want no error", within, err)
		}
		if _, err = startRun(held.After, until); !isUserError(err) {
			t.Errorf("timeout %s: late start: error = %v, want a refusal", within, err)
		}
	}
}

func isUserError(err error) bool {
	_, is := errors.AsType[*ops.Error](err)
	return is
}

func TestFollowUpWorkQueuesRunOnlyOnApproval(t *testing.T) {
	day := oneLead
	day.Timeout = 24 * time.Hour
	fresh := func(required approval.RequiredApprovals) approval.Transition {
		m, err := approval.NewRequest(newDraft(required), noon)
		if err != nil {
			t.Fatal(err)
		}
		m.After.ID = 42
		return m
	}
	apply := func(r approval.Request, do action) approval.Transition {
		m, err := do(r, noon.Add(time.Minute))
		if err != nil {
			t.Fatal(err)
		}
		return m
	}
	for name, tt := range map[string]struct {
		m    approval.Transition
		want []approval.Work
	}{
		"asked":            {fresh(oneLead), nil},
		"approved at once": {fresh(approval.RequiredApprovals{}), []approval.Work{{Kind: approval.WorkEndSession, ID: 42}}},
		"one of two":       {apply(requestAfter(t, requireLeads(2)), approveBy(lee)), nil},
		"the last one":     {apply(requestAfter(t, requireLeads(2), approveBy(lee)), approveBy(mia)), []approval.Work{{Kind: approval.WorkEndSession, ID: 42}}},
		"glass":            {apply(requestAfter(t, oneLead), breakGlass(lee, "now")), []approval.Work{{Kind: approval.WorkEndSession, ID: 42}}},
		"claimed":          {apply(requestAfter(t, approval.RequiredApprovals{}), claimRequest), nil},
		"waits":            {apply(requestAfter(t, approval.RequiredApprovals{}, claimRequest), waitForOther), nil},
		"rejected":         {apply(requestAfter(t, oneLead), rejectBy(lee)), nil},
	} {
		want := append(tt.want, approval.Work{Kind: approval.WorkRefreshHomes})
		if got := tt.m.FollowUpWork(); !reflect.DeepEqual(got, want) {
			t.Errorf("%s: %+v, want %+v", name, got, want)
		}
	}
}

func TestPlanDigestIsUnambiguousAndStable(t *testing.T) {
	seen := map[string]string{}
	for _, tt := range []struct {
		command, system, database, plan string
	}{
		{"cancel", "71", "orders", "{}"},
		{"cance", "l71", "orders", "{}"},
		{"cancel", "7", "1orders", "{}"},
		{"cancel", "71", "order", "s{}"},
		{"cancel", "71", "orders", "{} "},
		{"cancel", "71", "orders", ""},
		{"", "71", "orders", "{}"},
		{"cancel71", "", "orders", "{}"},
	} {
		name := fmt.Sprintf("%q", tt)
		digest := approval.Digest(tt.command, approval.DatabaseIdentity{System: tt.system, Database: tt.database}, []byte(tt.plan))
		if other, same := seen[digest]; same || len(digest) != 64 || strings.ToLower(digest) != digest {
			t.Errorf("digest of %s (also of %q) = %s, want 64 unique lower-case digits", name, other, digest)
		}
		seen[digest] = name
	}
	// Digests must never change, because a new version of dbbot finds open requests of the old one.
	const fixed = "0f23eb2c0f01dd8377dcc4076d63664da3df5937d608380d7de33fc8e28b4ee0"
	if got := approval.Digest("terminate", approval.DatabaseIdentity{System: "71", Database: "orders"}, []byte(`{"pid":4242}`)); got != fixed {
		t.Errorf("digest = %s, want %s", got, fixed)
	}
}

func TestTypedNameIsNeededForRiskyProductionChanges(t *testing.T) {
	for _, tt := range []struct {
		command     string
		risk        ops.Risk
		environment string
		critical    bool
		want        bool
	}{
		{"migrate down", ops.RiskDestroy, "production", false, true},
		{"migrate down", ops.RiskDestroy, "prod", false, true},
		{"migrate down", ops.RiskDestroy, "prod-eu", false, true},
		{"migrate down", ops.RiskDestroy, "staging", true, false},
		{"migrate up", ops.RiskChange, "production", false, false},
		{"migrate up", ops.RiskChange, "production", true, true},
		{"terminate", ops.RiskDestroy, "production", false, false},
	} {
		r := approval.Request{Command: tt.command, Risk: tt.risk, Target: ops.Target{Environment: tt.environment}}
		if r.NeedsTypedName(tt.critical) != tt.want {
			t.Errorf("NeedsTypedName for %+v = %v, want %v", tt, !tt.want, tt.want)
		}
	}
}
