package requests_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/commands/answer"
	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/commands/requests"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/approval"
)

func cancelledBy(who ops.PersonID, why string) func(*approval.Request) {
	return func(r *approval.Request) { r.Cancellation = &approval.Cancellation{By: who, Why: why, At: Noon} }
}

func addOutcome(r *approval.Request) {
	r.OutcomeView = MarshalView(answer.View{Lead: answer.PlainText("Session 4242 is gone; the three behind it go on."), Parts: []answer.Part{{Section: &answer.Section{Title: "It had", Summary: answer.PlainText("2 locks")}}}})
}

var twoLeads = requests.CardFacts{Approvers: []string{"U0LEE", "U0MIA"}}

var shortPlan = []func(*approval.Request){func(r *approval.Request) {
	short := answer.NewShort(ops.Critical, "Drop column customers.phone")
	short.AddParagraph(ops.Critical, answer.PlainText("It deletes 18,204 values."))
	short.AddCode("", "ALTER TABLE customers DROP COLUMN phone;")
	short.Notes = answer.NonEmptyLines("000005_no_phone")
	r.PlanView, r.Reason = MarshalView(answer.View{Title: "Up from 4 to 5", Parts: short.Parts, Short: short}), "unused"
}}

func addShortOutcome(r *approval.Request) {
	short := answer.NewShort(ops.OK, "Dropped column customers.phone")
	short.Lead = answer.Textf("%v is now at %v.", answer.StrongSpan("orders"), answer.LiteralSpan("000005_no_phone"))
	details := answer.View{Title: "1 migration applied", Short: short}
	details.AddSection(answer.Section{Title: "000005_no_phone", Summary: answer.PlainText("1 statement in 3 ms")})
	r.OutcomeView = MarshalView(details)
}

// cardCases has a request for each state with a different card.
var cardCases = []struct {
	name   string
	change []func(*approval.Request)
}{
	{"nobody has agreed yet", nil},
	{"one of two has", []func(*approval.Request){ApprovedBy(LeeID)}},
	{"one of several groups is enough", []func(*approval.Request){func(r *approval.Request) {
		r.RequiredApprovals = approval.RequiredApprovals{Groups: []string{"leads", "owners"}, Count: 1, AllowsBreakGlass: true}
		r.Reason, r.Risk, r.Target.Environment = "", ops.RiskOperate, ""
	}}},
	{"agreed", []func(*approval.Request){MarkApproved}},
	{"agreed, and another one runs", []func(*approval.Request){MarkApproved, func(r *approval.Request) { r.WaitsFor = 41 }}},
	{"approved, and its check fails", []func(*approval.Request){MarkApproved, func(r *approval.Request) {
		r.Fence, r.WorkerID = 1, 1
		waiting, _ := r.RecordFailedCheck(r.Fence, "orders refused dbbot's password.")
		*r = waiting.After
	}}},
	{"its checks kept failing", []func(*approval.Request){MarkApproved, func(r *approval.Request) {
		r.Fence, r.WorkerID = 1, 1
		ended, _ := r.GiveUpChecking(r.Fence, "orders refused dbbot's password.", Noon)
		*r = ended.After
	}}},
	{"alone", []func(*approval.Request){MarkApproved, func(r *approval.Request) { r.RequiredApprovals.RequesterSuffices, r.Votes = true, nil }}},
	{"nobody has to agree", []func(*approval.Request){MarkApproved, func(r *approval.Request) { r.RequiredApprovals, r.Votes = approval.RequiredApprovals{}, nil }}},
	{"broken glass", []func(*approval.Request){MarkApproved, func(r *approval.Request) {
		r.BrokeGlass, r.DecidedBy, r.StateReason = true, LeeID, "it is 3 a.m. and the shop is down"
		r.Votes = []approval.Vote{{By: LeeID, Approves: true, Why: r.StateReason, At: Noon}}
	}}},
	{"just begun", []func(*approval.Request){MarkRunning}},
	{"half way", []func(*approval.Request){MarkRunning, func(r *approval.Request) {
		r.Progress = approval.Progress{Phase: "waiting for it to go", Done: 7, Total: 12}
	}}},
	{"no end known", []func(*approval.Request){MarkRunning, func(r *approval.Request) { r.Progress = approval.Progress{Phase: "rows", Done: 900} }}},
	{"being stopped", []func(*approval.Request){MarkRunning, cancelledBy(MiaID, "wrong session")}},
	{"being stopped with dbbot", []func(*approval.Request){MarkRunning, cancelledBy(ops.PersonID{}, "dbbot is being restarted")}},
	{"succeeded", []func(*approval.Request){MarkEnded(approval.Succeeded, ""), addShortOutcome}},
	{"failed", []func(*approval.Request){MarkEnded(approval.Failed, "The session was not there any more")}},
	{"cancelled by somebody", []func(*approval.Request){MarkEnded(approval.Cancelled, "Nothing was changed."), cancelledBy(MiaID, "wrong session")}},
	{"cancelled by the end of dbbot", []func(*approval.Request){MarkEnded(approval.Cancelled, "dbbot was being restarted."), cancelledBy(ops.PersonID{}, "")}},
	{"interrupted", []func(*approval.Request){MarkEnded(approval.Interrupted, "The connection was lost before the server answered.")}},
	{"rejected", []func(*approval.Request){ApprovedBy(MiaID), func(r *approval.Request) {
		r.State, r.DecidedBy, r.StateReason = approval.Rejected, LeeID, "wait until the import is through"
		r.Votes = append(r.Votes, approval.Vote{By: LeeID, Why: r.StateReason})
	}}},
	{"expired", []func(*approval.Request){ApprovedBy(LeeID), func(r *approval.Request) { r.State = approval.Expired }}},
	{"withdrawn", []func(*approval.Request){func(r *approval.Request) { r.State, r.DecidedBy = approval.Withdrawn, AnaID }}},
	{"invalidated", []func(*approval.Request){MarkApproved, func(r *approval.Request) {
		r.State, r.StateReason = approval.Invalidated, "Session 4242 has begun another transaction since."
	}}},
}

func TestRequestCardsOfAllStatesMatchGoldenFile(t *testing.T) {
	var all strings.Builder
	for _, c := range cardCases {
		fmt.Fprintf(&all, "=== %s\n%s\n\n", c.name, requests.CardView(PendingRequest(slices.Concat(shortPlan, c.change)...), twoLeads).FormatText())
	}
	ExpectGolden(t, "cards.golden", all.String())
}

func TestCardsOfOlderPlansAndOutcomesMatchGoldenFile(t *testing.T) {
	pending := requests.CardView(PendingRequest(), twoLeads)
	succeeded := requests.CardView(PendingRequest(MarkEnded(approval.Succeeded, ""), addOutcome), twoLeads)
	ExpectGolden(t, "older_cards.golden", pending.FormatText()+"\n\n===\n"+succeeded.FormatText()+"\n")
}

func TestEveryCardNamesItsNumberStateDatabaseAndEnvironment(t *testing.T) {
	seen := map[approval.State]bool{}
	for _, c := range cardCases {
		r := PendingRequest(c.change...)
		seen[r.State] = true

		card := requests.CardView(r, requests.CardFacts{})
		if !strings.HasPrefix(card.Title, requests.StateEmoji[r.State]+" ") {
			t.Errorf("%s: title = %q, want the emoji of the state first", c.name, card.Title)
		}
		if want := "Request #42 · " + string(r.State); !strings.HasPrefix(card.Notes[0].String(), want) {
			t.Errorf("%s: small print = %q, want %q first", c.name, card.Notes[0], want)
		}
		if lead := card.Lead.String(); !strings.Contains(lead, "orders") || !strings.Contains(lead, r.Target.Environment) {
			t.Errorf("%s: lead = %q, want the database and its environment", c.name, lead)
		}
		for _, part := range card.Parts {
			if part.Section != nil && len(part.Section.Buttons) > 0 {
				t.Errorf("%s: buttons = %v, want none from the details of a plan", c.name, part.Section.Buttons)
			}
		}
	}
	if len(seen) != len(requests.StateEmoji) {
		t.Errorf("cards show %d states, want %d", len(seen), len(requests.StateEmoji))
	}
}

func TestCardAndNotificationMentionEveryApprover(t *testing.T) {
	for _, count := range []int{1, 2, 9, 16, 100} {
		var facts requests.CardFacts
		for i := range count {
			facts.Approvers = append(facts.Approvers, fmt.Sprintf("U%03d", i))
		}

		card := requests.CardView(PendingRequest(shortPlan...), facts)
		for _, text := range []string{card.FormatText(), card.Notification.String()} {
			for _, id := range facts.Approvers {
				if !strings.Contains(text, "@"+id) {
					t.Fatalf("%d approvers: got %s, want a mention of %s", count, text, id)
				}
			}
		}
	}
}

func TestApproveOpensPlanIfShortFormLacksSQL(t *testing.T) {
	const first, second = "ALTER TABLE a ADD x int;", "DROP TABLE b;"
	for name, tt := range map[string]struct {
		details, short []string
		want           bool
	}{
		"all SQL":            {[]string{first, second}, []string{first, second}, false},
		"all SQL in one":     {[]string{first, second}, []string{first + "\n" + second}, false},
		"no SQL":             {[]string{first}, nil, true},
		"the first of two":   {[]string{first, second}, []string{first}, true},
		"once but not twice": {[]string{first, first}, []string{first}, true},
		"the beginning":      {[]string{first}, []string{first[:12] + "…"}, true},
	} {
		plan := answer.View{Title: "Plan", Short: answer.NewShort(ops.OK, "Add column a.x")}
		for _, sql := range tt.details {
			plan.AddCode("file", sql)
		}
		for _, sql := range tt.short {
			plan.Short.AddCode("", sql)
		}
		r := PendingRequest(func(r *approval.Request) { r.PlanView = MarshalView(plan) })

		form, opensForm := requests.PlanIfTruncatedOnCard(r)
		_, isInThread := requests.PlanForThread(r)
		if opensForm != tt.want || isInThread != tt.want || form.Short != nil {
			t.Errorf("%s: form = %t, thread = %t, want %t and the details", name, opensForm, isInThread, tt.want)
		}
	}
}

func TestProblemAfterSuccessColoursTitle(t *testing.T) {
	r := PendingRequest(MarkEnded(approval.Succeeded, ""), addShortOutcome)
	followUp := &answer.Section{Title: "Since then", Severity: ops.Critical, Summary: answer.PlainText("checkout fails")}

	card := requests.CardView(r, requests.CardFacts{FollowUp: followUp})
	if card.Severity != ops.Critical || card.Title != "Dropped column customers.phone" {
		t.Errorf("got %s %q, want a critical title without the emoji of success", card.Severity, card.Title)
	}
	if _, isInThread := requests.OutcomeForThread(r); isInThread {
		t.Error("got a reply with the outcome, want none because the card has it")
	}
}

func TestCommitIsFoundInPlansThatHaveOne(t *testing.T) {
	for stored, want := range map[string]string{
		`{"Commit": {"Kind": "literal", "Text": "9115cc1"}}`: "9115cc1",
		`{"Lead": [{"Text": "1 migration."}]}`:               "",
	} {
		commit, isFound := requests.FindPlanCommit(approval.Request{PlanView: []byte(stored)})
		if commit.Text != want || isFound != (want != "") {
			t.Errorf("%s: got %q, %t, want %q", stored, commit.Text, isFound, want)
		}
	}
}

func TestNotificationTitleHasNumberChangeAndState(t *testing.T) {
	for state := range requests.StateEmoji {
		r := PendingRequest(shortPlan...)
		r.State = state

		want := fmt.Sprintf("%s %s %s: %s", requests.StateEmoji[state], r.ID, requests.PlanTitle(r), state)
		for _, view := range []answer.View{requests.CardView(r, requests.CardFacts{}), requests.NoticeView(r)} {
			if got, _ := view.NotificationLines(); got != want {
				t.Errorf("notification title = %q, want %q", got, want)
			}
		}
	}
}

func TestTitleHasForecastOnlyWhileRequestIsPending(t *testing.T) {
	short := answer.NewShort(ops.Critical, "Will fail: Add check")
	short.Forecast = "Will fail: "

	for state, want := range map[approval.State]string{approval.Pending: short.Title, approval.Withdrawn: "Add check"} {
		if got := requests.PlanTitle(approval.Request{State: state, PlanView: MarshalView(answer.View{Short: short})}); got != want {
			t.Errorf("%s: got %q, want %q", state, got, want)
		}
	}
}
