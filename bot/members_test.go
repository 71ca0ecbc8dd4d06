package bot

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/state/storage"
)

// formatCardAndReminder returns the texts that ask for the approval of the first request.
func formatCardAndReminder(t *testing.T, w *changeFixture) []string {
	t.Helper()
	r := w.requireFirstRequest(t, approval.Pending)
	card := w.buildRequestCard(t.Context(), storage.Message{Recipient: r.Conversation.Channel}, r)

	messages := w.MessagesFor(approval.Transition{After: r, Event: approval.EventReminded})
	reminder, _, err := (&delivery{bot: w.Bot, message: messages[0], request: r}).buildPost(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return []string{card.View.FormatText(), reminder.View.FormatText()}
}

func TestCardAndReminderDoNotAskLeadWhoHasJustLeft(t *testing.T) {
	w := newChangeFixture(t)
	describeRights(w.botFixture, "U0LEE") // the cache has an active account
	w.directory.persons["U0LEE"] = ops.DeactivatedAccount

	w.requestChangeAs("U0ANA", "up orders")
	lookups := w.directory.lookups

	for _, text := range formatCardAndReminder(t, w) {
		if strings.Contains(text, "U0LEE") || !strings.Contains(text, "U0MIA") {
			t.Errorf("got\n%s\nwant only U0MIA", text)
		}
	}
	if more := w.directory.lookups - lookups; more != 0 {
		t.Errorf("the card and the reminder needed %d lookups, want 0", more)
	}
}

func TestCardAndReminderNameWayOutIfTooFewLeadsAreLeft(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newChangeFixture(t)
		w.requestChangeAs("U0ANA", "drop orders")
		w.directory.persons["U0LEE"] = ops.DeactivatedAccount
		time.Sleep(lookupTTL)

		const want = "Too few people can approve this: it needs 2 approvals from leads, but only U0MIA can approve. " +
			"Deactivated in Slack: U0LEE. Ask dbbot's operator to add approvers. " +
			"If it cannot wait, press Break glass on the card."
		for _, text := range formatCardAndReminder(t, w) {
			if !strings.Contains(text, want) || strings.Contains(text, "@U0LEE") {
				t.Errorf("got\n%s\nwant no mention of U0LEE, and %s", text, want)
			}
		}
	})
}

func TestCardAsksAllLeadsIfSlackCannotTellWhoIsActive(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newChangeFixture(t)
		w.directory.persons["U0LEE"] = ops.DeactivatedAccount
		w.requestChangeAs("U0ANA", "up orders")
		w.directory.err = errSlackDown
		time.Sleep(staleLookupTTL)

		for _, text := range formatCardAndReminder(t, w) {
			if !strings.Contains(text, "@U0LEE") || !strings.Contains(text, "@U0MIA") {
				t.Errorf("got\n%s\nwant both leads", text)
			}
		}
	})
}

func TestListingLargeGroupNeedsFewLookups(t *testing.T) {
	w := newChangeFixture(t)
	w.directory.rosters["S0ENGINEER"] = nil
	for i := range 100 {
		user := fmt.Sprint("U1", i)
		w.directory.persons[user] = ops.FullMember
		w.directory.rosters["S0ENGINEER"] = append(w.directory.rosters["S0ENGINEER"], user)
	}
	w.directory.persons["U0LEE"] = ops.DeactivatedAccount

	members := w.people.listMembers(t.Context(), []string{"engineers", "leads"})

	if len(members) != 101 || w.directory.lookups != maxCheckedMembers+1 {
		t.Errorf("got %d members after %d lookups, want 101 after %d",
			len(members), w.directory.lookups, maxCheckedMembers+1)
	}
}

func TestAskerKnowsOnlyOfDeactivationsThatSlackHasConfirmed(t *testing.T) {
	w := newBotFixture(t)
	asker, _ := w.people.identifyAsker(t.Context(), personID("U0ANA"))

	for user, want := range map[string]bool{"U0DAN": true, "U0LEE": false, "U0UNKNOWN": false} {
		if got := asker.IsDeactivated(user); got != want {
			t.Errorf("%s: is deactivated = %v, want %v", user, got, want)
		}
	}
}
