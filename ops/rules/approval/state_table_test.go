package approval_test

import (
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops/rules/approval"
)

var update = flag.Bool("update", false, "write the golden files anew")

// testdata/drawing.golden shows on one page what everybody may do in every state, and the text that they get if they may not.
func TestEveryActionInEveryStateMatchesGoldenFile(t *testing.T) {
	granted := []action{approveBy(lee), claimRequest, startRun}
	states := []struct {
		name string
		r    approval.Request
		now  time.Duration // after noon
	}{
		{"pending", requestAfter(t, requireLeads(2), approveBy(mia)), 5 * time.Minute},
		{"pending, its time is over", requestAfter(t, requireLeads(2), approveBy(mia)), 2 * time.Hour},
		{"approved", requestAfter(t, oneLead, approveBy(lee)), 5 * time.Minute},
		{"approved by breaking the glass", requestAfter(t, oneLead, breakGlass(mia, "the shop is down")), 5 * time.Minute},
		{"approved, nobody has to agree", requestAfter(t, approval.RequiredApprovals{}), 5 * time.Minute},
		{"approved and claimed", requestAfter(t, oneLead, approveBy(lee), claimRequest), 5 * time.Minute},
		{"approved and claimed, too long ago", requestAfter(t, oneLead, approveBy(lee), claimRequest), 2 * time.Hour},
		{"running", requestAfter(t, oneLead, granted...), 5 * time.Minute},
		{"running, to be cancelled", requestAfter(t, oneLead, append(granted, cancelBy(ana))...), 5 * time.Minute},
		{"succeeded", requestAfter(t, oneLead, append(granted, finishAs(approval.Succeeded))...), 5 * time.Minute},
		{"failed", requestAfter(t, oneLead, append(granted, finishAs(approval.Failed))...), 3 * time.Hour},
		{"cancelled", requestAfter(t, oneLead, append(granted, finishAs(approval.Cancelled))...), 50 * time.Hour},
		{"interrupted", requestAfter(t, oneLead, append(granted, takeOver, finishAs(approval.Interrupted))...), 7 * time.Minute},
		{"rejected", requestAfter(t, oneLead, rejectBy(lee)), time.Minute + 30*time.Second},
		{"expired", newExpiredRequest(t), 2 * time.Hour},
		{"withdrawn", requestAfter(t, oneLead, withdrawBy(ana)), 5 * time.Minute},
		{"invalidated", requestAfter(t, oneLead, approveBy(lee), claimRequest, invalidateRequest), 5 * time.Minute},
	}
	var page strings.Builder
	for _, s := range states {
		fmt.Fprintf(&page, "%s\n", strings.ToUpper(s.name))
		var outcomes []string
		who := map[string][]string{}
		for _, by := range allActions() {
			m, err := by.run(s.r, noon.Add(s.now))
			outcome := formatOutcome(m, err)
			if len(who[outcome]) == 0 {
				outcomes = append(outcomes, outcome)
			}
			who[outcome] = append(who[outcome], by.name)
		}
		for _, outcome := range outcomes {
			fmt.Fprintf(&page, "  %s\n      %s\n", outcome, strings.Join(who[outcome], ", "))
		}
		page.WriteString("\n")
	}
	compareGolden(t, "testdata/drawing.golden", page.String())
}

func newExpiredRequest(t *testing.T) approval.Request {
	m, err := requestAfter(t, oneLead).Expire(noon.Add(time.Hour))
	if err != nil {
		t.Fatal(err)
	}
	return m.After
}

type namedAction struct {
	name string
	run  action
}

func allActions() []namedAction {
	stranger, unidentified, hidden := newVoter("U0BEN", false), lee, ana
	hidden.IsUnidentified = true
	stranger.NotEntitledReason, unidentified.IsUnidentified, unidentified.IsEntitled = "Only leads can decide this. Ask one of them.", true, false
	return []namedAction{
		{"a lead approves", approveBy(lee)},
		{"who agreed approves", approveBy(mia)},
		{"the requester approves", approveBy(ana)},
		{"a stranger approves", approveBy(stranger)},
		{"somebody unseen approves", approveBy(unidentified)},
		{"a lead rejects", rejectBy(lee)},
		{"who agreed rejects", rejectBy(mia)},
		{"the requester rejects", rejectBy(ana)},
		{"a stranger rejects", rejectBy(stranger)},
		{"somebody unseen rejects", rejectBy(unidentified)},
		{"a lead breaks the glass", breakGlass(lee, "the shop is down")},
		{"… without a reason", breakGlass(lee, " \n")},
		{"a stranger breaks the glass", breakGlass(stranger, "I want to")},
		{"somebody unseen breaks it", breakGlass(unidentified, "I want to")},
		{"the requester withdraws", withdrawBy(ana)},
		{"a lead withdraws", withdrawBy(lee)},
		{"somebody unseen withdraws", withdrawBy(unidentified)},
		{"the requester, unseen, withdraws", withdrawBy(hidden)},
		{"the requester cancels", cancelBy(ana)},
		{"a lead cancels", cancelBy(lee)},
		{"a stranger cancels", cancelBy(stranger)},
		{"somebody unseen cancels", cancelBy(unidentified)},
		{"the requester, unseen, cancels", cancelBy(hidden)},
		{"time: expire", expireRequest},
		{"time: remind", remindApprovers},
		{"a worker claims", claimRequest},
		{"a worker waits", waitForOther},
		{"a worker invalidates", invalidateRequest},
		{"a worker starts", startRun},
		{"another takes over", takeOver},
		{"a worker finishes", finishAs(approval.Succeeded)},
	}
}

func compareGolden(t *testing.T, path, got string) {
	t.Helper()
	if *update {
		if err := os.WriteFile(path, []byte(got), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if got != string(want) {
		t.Errorf("%s differs; run with -update and look at the difference. Got:\n%s", path, got)
	}
}
