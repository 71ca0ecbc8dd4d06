package storage

import (
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops/rules/audit"
	"github.com/dbbot/dbbot/ops/testkit"
)

func TestDeliveryIsStalledOnlyIfNothingWasSentSinceAFailingMessage(t *testing.T) {
	t.Parallel()
	s := openStore(t, newStateDatabase(t))
	ctx := t.Context()

	add := func(key string) {
		notice := Message{Key: key, Kind: NoticeMessage, Recipient: "C0ORDERS", Body: []byte("{}")}
		testkit.FailOnError(t, s.AddMessage(ctx, notice, audit.Entry{Event: audit.BackupSummaryPosted}))
	}
	lease := func(key string) Message {
		m, err := s.FindMessage(ctx, key)
		testkit.FailOnError(t, err)
		m, _, _ = leaseMessage(t, s, m.ID, longLease)
		return m
	}
	fail := func(key string) { testkit.FailOnError(t, s.PostponeMessage(ctx, lease(key), "is_archived")) }
	send := func(key string) {
		m := lease(key)
		recordDelivery(t, s, m, "17.1", m.WantedVersion)
	}
	expect := func(when string, minDelay time.Duration, want bool) {
		if got, err := s.IsDeliveryStalled(ctx, minDelay); got != want || err != nil {
			t.Errorf("%s: stalled = %t, %v; want %t", when, got, err, want)
		}
	}

	add("archived")
	expect("before the first attempt", 0, false)

	fail("archived")
	expect("after a failure", 0, true)
	expect("after a recent failure", time.Hour, false)

	add("first")
	send("first")
	fail("archived")
	expect("while other messages arrive", 0, false)

	add("second")
	fail("second")
	expect("when the others fail too", 0, true)

	send("second")
	expect("after the repair", 0, false)

	add("second")
	fail("second")
	expect("when an update fails", 0, true)

	testkit.FailOnError(t, s.GiveUpMessage(ctx, lease("second"), "is_archived"))
	expect("after that message was given up", 0, false)
}
