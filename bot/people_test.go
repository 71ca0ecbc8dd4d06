package bot

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/policy"
)

var errSlackDown = errors.New("slack: 503")

// describeRights returns whether a person can read orders, in one line.
func describeRights(w *botFixture, user string) string {
	asker, admitted := w.people.identifyAsker(context.Background(), personID(user))
	if !admitted.Allowed {
		return "stranger: " + admitted.Why
	}
	allowed, why := asker.CheckPermission(ops.RiskRead, orders)
	return fmt.Sprint(allowed, " ", asker.Groups, " ", why)
}

func TestPersonLookupIsCachedForAMinuteAndLongerIfSlackIsDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newBotFixture(t)
		expectEqual(t, "ana", describeRights(w, "U0ANA"), "true [engineers] ")
		lookups := w.directory.lookups
		w.directory.err = errSlackDown
		time.Sleep(lookupTTL - time.Second)
		expectEqual(t, "within a minute", describeRights(w, "U0ANA"), "true [engineers] ")
		if w.directory.lookups != lookups {
			t.Errorf("more lookups within a minute = %d, want 0", w.directory.lookups-lookups)
		}
		time.Sleep(2 * time.Second)
		expectEqual(t, "after a minute, with the directory down", describeRights(w, "U0ANA"), "true [engineers] ")
		if w.directory.lookups == lookups {
			t.Error("got no new lookup after a minute, want one")
		}
		time.Sleep(staleLookupTTL)
		if got := describeRights(w, "U0ANA"); !strings.HasPrefix(got, "stranger: ") || !strings.Contains(got, "could not read your account") {
			t.Errorf("rights after ten minutes without the directory = %s, want that the account could not be read", got)
		}
		w.directory.err = nil
		expectEqual(t, "when it is back", describeRights(w, "U0ANA"), "true [engineers] ")
	})
}

// Data that is older than ten minutes can only be a reason to refuse.
func TestStalePersonCacheStillRefusesGuestsAndAdmitsNoMember(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newBotFixture(t)
		guest := describeRights(w, "U0GUS")
		describeRights(w, "U0ANA")
		w.directory.err = errSlackDown
		time.Sleep(time.Hour)
		expectEqual(t, "a guest stays one", describeRights(w, "U0GUS"), guest)
		if got := describeRights(w, "U0ANA"); got == guest || !strings.HasPrefix(got, "stranger: ") {
			t.Errorf("rights of a member = %s, want a refusal other than that of a guest", got)
		}
	})
}

func TestStaleCachedRosterGrantsNoPermission(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newBotFixture(t)
		describeRights(w, "U0ANA")
		time.Sleep(2 * staleLookupTTL)
		read := w.people.rosterCache.fetch
		w.people.rosterCache.fetch = func(ctx context.Context, id string) ([]string, error) {
			if id == "S0ENGINEER" {
				return nil, errSlackDown
			}
			return read(ctx, id)
		}
		if got := describeRights(w, "U0ANA"); !strings.HasPrefix(got, "false [] ") || !strings.Contains(got, "could not read from Slack whether you are a member") {
			t.Errorf("rights = %s, want that the membership could not be read", got)
		}
	})
}

// If Slack's directory hangs, it costs one second, even if many people wait for the same lookup.
func TestHangingDirectoryLookupTimesOutOnceForAllWaiters(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newBotFixture(t)
		w.directory.hangs = true
		startedAt := time.Now()
		var all sync.WaitGroup
		for range 20 {
			all.Go(func() {
				if got := describeRights(w, "U0ANA"); !strings.Contains(got, "could not read your account") {
					t.Errorf("rights = %s, want that the account could not be read", got)
				}
			})
		}
		all.Wait()
		if took := time.Since(startedAt); took != lookupTimeout {
			t.Errorf("took %s, want %s", took, lookupTimeout)
		}
		time.Sleep(time.Second)
		synctest.Wait()
		if w.directory.lookups != 2 { // the person and the roster, once each
			t.Errorf("lookups = %d, want 2", w.directory.lookups)
		}
	})
}

func TestAskerIsRefusedIfDirectoryReturnsAnotherPerson(t *testing.T) {
	w := newBotFixture(t)
	w.people.personCache.fetch = func(context.Context, ops.PersonID) (ops.Person, error) {
		return ops.Person{ID: personID("U0LEE"), AccountKind: ops.FullMember}, nil
	}
	if got := describeRights(w, "U0GUS"); !strings.HasPrefix(got, "stranger: ") {
		t.Errorf("rights = %s, want a refusal", got)
	}
}

func TestLookupCacheStaysWithinItsSizeLimit(t *testing.T) {
	c := newLookupCache(newBotFixture(t).Log, func(_ context.Context, n int) (int, error) { return n, nil })
	for n := range maxCachedLookups + 10 {
		if got, fresh := c.getOrFetch(t.Context(), n); got != n || !fresh {
			t.Fatalf("getOrFetch(%d) = %d, %v, want the same number and true", n, got, fresh)
		}
	}
	if len(c.entries) > maxCachedLookups {
		t.Errorf("entries = %d, want at most %d", len(c.entries), maxCachedLookups)
	}
}

func TestRequiredApprovalsAreDescribedWithApproverNames(t *testing.T) {
	tests := []struct {
		required *policy.RequiredApprovals
		want     string
	}{
		{nil, ""},
		{&policy.RequiredApprovals{By: []string{"leads"}, Count: 1}, "if U0LEE approves"},
		{&policy.RequiredApprovals{By: []string{"engineers", "leads"}, Count: 2}, "if 2 of U0BEN or U0LEE approve"},
		{&policy.RequiredApprovals{By: []string{"leads"}, Count: 2, BreakGlass: true}, "if 2 of U0LEE approve, or one of them alone with break glass"},
		{&policy.RequiredApprovals{By: []string{"leads"}, Count: 2, Alone: true}, ""},
	}
	for _, tt := range tests {
		expectEqual(t, "consent", newBotFixture(t).people.describeRequiredApprovals(t.Context(), tt.required, "U0ANA"), tt.want)
	}
	asker, _ := newBotFixture(t).people.identifyAsker(t.Context(), personID("U0ANA"))
	if allowed, words := asker.CheckPermission(ops.RiskChange, orders); !allowed || words != "if U0LEE approves" {
		t.Errorf("ana's permission to change orders = %v, %q, want true, if U0LEE approves", allowed, words)
	}
	if lee, _ := newBotFixture(t).people.identifyAsker(t.Context(), personID("U0LEE")); !slices.Equal(lee.Groups, []string{"leads"}) {
		t.Errorf("lee's groups = %q, want leads", lee.Groups)
	}
}
