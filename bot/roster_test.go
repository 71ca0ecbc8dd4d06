package bot

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dbbot/dbbot/bot/chat"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/policy"
)

// fourGroups has two Slack user groups in each group of changePolicy.
var fourGroups = map[string]policy.Group{
	"engineers": {Usergroups: []string{"S0ENGINEER", "S0NEW"}, Users: []string{"U0DAN"}},
	"leads":     {Usergroups: []string{"S0LEAD", "S0DEPUTY"}, Users: []string{"U0MIA"}},
	"others":    {Usergroups: []string{"S0OTHER"}},
}

// recordRosterFetches starts counting the fetched rosters. The returned function lists those since its last call.
func (c *changeFixture) recordRosterFetches() (since func() string) {
	var mu sync.Mutex
	var read []string
	c.people.rosterCache.fetch = func(ctx context.Context, id string) ([]string, error) {
		mu.Lock()
		defer mu.Unlock()
		read = append(read, id)
		return c.directory.FetchRoster(ctx, id)
	}
	return func() string {
		mu.Lock()
		defer mu.Unlock()
		slices.Sort(read)
		defer func() { read = nil }()
		return strings.Join(read, " ")
	}
}

// Slack allows reading about twenty rosters a minute. dbbot reads only those that can change the decision, and never takes them from the
// cache.
func TestDecisionFetchesOnlyRostersThatCanChangeIt(t *testing.T) {
	w := newChangeFixture(t)
	w.people.policy.Groups = fourGroups
	w.directory.rosters["S0LEAD"] = []string{"U0LEE"}
	w.directory.persons["U0DAN"] = ops.FullMember
	read := w.recordRosterFetches()
	const leads, both = "S0DEPUTY S0LEAD", "S0DEPUTY S0ENGINEER S0LEAD S0NEW"
	for _, step := range []struct {
		name                   string
		do                     func() string
		wantReply, wantRosters string
	}{
		{"ana is in no list of the file", func() string { return w.requestChangeAs("U0ANA", "up orders") }, "", both},
		{"the requester cannot approve", func() string { return w.pressCardButton("U0ANA", "approve", 1) }, "You requested this", ""},
		{"a guest is refused as one", func() string { return w.pressCardButton("U0GUS", "approve", 1) }, "You are a guest", ""},
		{"ben may be a lead", func() string { return w.pressCardButton("U0BEN", "approve", 1) }, "can decide this", leads},
		{"lee is one", func() string { return w.pressCardButton("U0LEE", "approve", 1) }, "", leads},
		{"a late vote", func() string { return w.pressCardButton("U0LEE", "approve", 1) }, "approved", ""},
		{"before the run", func() string {
			return describeRecheckError(w.RecheckRequestBeforeRun(t.Context(), w.requireFirstRequest(t, "approved")))
		}, "", both},
		{"ana takes it back", func() string { return w.pressCardButton("U0ANA", "withdraw", 1) }, "", ""},
		{"the file names dan", func() string { return w.requestChangeAs("U0DAN", "up orders") }, "", ""},
		{"and mia", func() string { return w.pressCardButton("U0MIA", "approve", 2) }, "", ""},
		{"everyone may", func() string {
			w.plan = func(context.Context) (command.PlannedChange[json.RawMessage], error) {
				return newPlan("to version 8"), nil
			}
			return w.requestChangeAs("U0ANA", "up reporting")
		}, "", ""},
		{"a requester who may act alone", func() string { return w.requestChangeAs("U0DAN", "drop reporting") }, "", leads},
	} {
		if reply := step.do(); !strings.Contains(reply, step.wantReply) || step.wantReply == "" && reply != "" {
			t.Errorf("%s: reply = %q, want %q", step.name, reply, step.wantReply)
		}
		expectEqual(t, step.name, read(), step.wantRosters)
	}
}

// If many people press at the same time, dbbot reads the roster once, and never takes it from the cache.
func TestConcurrentRosterLookupsShareOneFetch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		reads, in := 0, []string{"U0ANA"}
		c := newLookupCache(newBotFixture(t).Log, func(context.Context, string) ([]string, error) {
			reads++
			time.Sleep(lookupTimeout / 2)
			return in, nil
		})
		for _, want := range []int{1, 2} {
			var all sync.WaitGroup
			for range 20 {
				all.Go(func() {
					if got, err := c.fetchShared(t.Context(), "S0LEAD"); err != nil || !slices.Equal(got, in) {
						t.Errorf("roster = %q, %v, want %q", got, err, in)
					}
				})
			}
			all.Wait()
			if in = nil; reads != want {
				t.Errorf("%d reads, want %d", reads, want)
			}
		}
		late, cancel := context.WithTimeout(t.Context(), time.Millisecond)
		defer cancel()
		if _, err := c.fetchShared(late, "S0LEAD"); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("error after the timeout = %v, want DeadlineExceeded", err)
		}
		time.Sleep(lookupTimeout)
	})
}

// A click counts as much for the rate limit as a command.
func TestUserRateLimitAppliesToClicksAndForms(t *testing.T) {
	w := newChangeFixture(t)
	w.requestChangeAs("U0ANA", "up orders")
	w.pressCardButton("U0LEE", "reject", 1)
	w.coordinator.wait = 1500 * time.Millisecond
	const wantReply = "fault: Too many requests. Try again in 2 s."
	expectEqual(t, "a click", w.pressCardButton("U0LEE", "approve", 1), wantReply)
	expectEqual(t, "a form", w.submitForm("U0LEE", "no"), wantReply)
	origin := chat.Location{Team: testTeam, Channel: "C0ORDERS"}
	expectEqual(t, "an alarm", w.pressButtonAt("U0LEE", "acknowledge", NewAlarmToken(), origin), wantReply)
	expectEqual(t, "nothing counted", w.describeState(1), "pending")
}
