package storage

import (
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"

	"github.com/jackc/pgx/v5"
)

// startWorker registers a worker and holds its lock until the test calls die.
func startWorker(tb testing.TB, s *Store, databaseURL string) (id int64, die func()) {
	tb.Helper()
	id, err := s.RegisterWorker(tb.Context(), "host\x00\n", "v1")
	if err != nil {
		tb.Fatal(err)
	}
	conn := clustertest.Connect(tb, databaseURL)
	if _, err := conn.Exec(tb.Context(), "SELECT pg_advisory_lock($1::int, $2::int)", ops.WorkerLockClass, id); err != nil {
		tb.Fatal(err)
	}
	return id, func() { closeAndWait(tb, s, conn) }
}

// closeAndWait closes a connection and waits until the server has noticed.
func closeAndWait(tb testing.TB, s *Store, conn *pgx.Conn) {
	tb.Helper()
	pid := conn.PgConn().PID()
	if err := conn.Close(tb.Context()); err != nil {
		tb.Fatal(err)
	}
	clustertest.WaitUntil(tb, "the session ends", func() bool {
		var there bool
		if err := s.pool.QueryRow(tb.Context(), "SELECT EXISTS (SELECT FROM pg_stat_activity WHERE pid = $1)", pid).Scan(&there); err != nil {
			tb.Fatal(err)
		}
		return !there
	})
}

func findOrphaned(tb testing.TB, s *Store) approval.OrphanedWork {
	tb.Helper()
	found, err := s.FindOrphanedWork(tb.Context())
	if err != nil {
		tb.Fatalf("%v (%v)", err, causeOf(err))
	}
	return found
}

func expectOrphaned(tb testing.TB, s *Store, when string, want approval.OrphanedWork) {
	tb.Helper()
	if got := findOrphaned(tb, s); formatValue(got) != formatValue(want) {
		tb.Errorf("%s: got %+v, want %+v", when, got, want)
	}
}

// backdateWork moves all times into the past, beyond every timeout.
func backdateWork(tb testing.TB, databaseURL string) {
	tb.Helper()
	clustertest.Exec(tb, databaseURL, "UPDATE dbbot.requests SET moved = moved - interval '6 seconds', expires = expires - interval '1 day'",
		"UPDATE dbbot.messages SET due = due - interval '11 seconds'")
}

// A worker's work belongs to it until its lock is free. Then it is orphaned.
func TestWorkIsOrphanedWhenWorkerLockIsReleased(t *testing.T) {
	t.Parallel()
	databaseURL := newStateDatabase(t)
	s := openStore(t, databaseURL)
	worker, die := startWorker(t, s, databaseURL)
	mine := openStore(t, databaseURL, func(o *Options) { o.WorkerID = func() int64 { return worker } })
	running, claimed := mustCreate(t, s, withoutApprovals), mustCreate(t, s, withoutApprovals, onDatabase("stock"))
	mustUpdate(t, s, running.ID, claimBy(worker), startRun)
	mustUpdate(t, s, claimed.ID, claimBy(worker))
	in := Invocation{IdempotencyKey: "T1.7", Who: ana, Text: "terminate 1", Channel: "C0ORDERS", WorkerID: worker}
	for _, key := range []string{"T1.7", "T1.8"} {
		in.IdempotencyKey = key
		if err := mine.AddInvocation(t.Context(), in); err != nil {
			t.Fatal(err)
		}
	}
	if err := mine.SettleInvocation(t.Context(), "T1.8", "done"); err != nil {
		t.Fatal(err)
	}
	expectOrphaned(t, s, "while it lives", approval.OrphanedWork{})
	die()
	expectOrphaned(t, s, "as long as it may still be answered",
		approval.OrphanedWork{Running: []approval.RequestID{running.ID}, Approved: []approval.RequestID{claimed.ID}})
	clustertest.Exec(t, databaseURL, "UPDATE dbbot.inbox SET received = received - interval '21 seconds'")
	expectOrphaned(t, s, "after its death", approval.OrphanedWork{Running: []approval.RequestID{running.ID}, Approved: []approval.RequestID{claimed.ID}, Invocations: []string{"T1.7"}})
}

// Locks of another class, of another database, or shared locks do not count as a living worker.
func TestUnrelatedAdvisoryLocksDoNotKeepWorkerAlive(t *testing.T) {
	t.Parallel()
	databaseURL := newStateDatabase(t)
	s := openStore(t, databaseURL)
	r := mustCreate(t, s, withoutApprovals)
	mustUpdate(t, s, r.ID, claimBy(5), startRun)
	elsewhere := clustertest.Connect(t, newStateDatabase(t))
	if _, err := elsewhere.Exec(t.Context(), "SELECT pg_advisory_lock($1::int, 5)", ops.WorkerLockClass); err != nil {
		t.Fatal(err)
	}
	here := clustertest.Connect(t, databaseURL)
	if _, err := here.Exec(t.Context(), "SELECT pg_advisory_lock($1::int, 5), pg_advisory_lock($2::bigint)", ops.WorkerLockClass+1, int64(ops.WorkerLockClass)<<32|5); err != nil {
		t.Fatal(err)
	}
	if got := findOrphaned(t, s); len(got.Running) != 1 {
		t.Errorf("orphaned work = %+v, want one running request", got)
	}
}

// Work whose notification was lost is found after a few seconds, except for a request that waits for a running one.
func TestWorkWithLostNotificationIsFoundAsOrphaned(t *testing.T) {
	t.Parallel()
	databaseURL := newStateDatabase(t)
	s := openStore(t, databaseURL)
	worker, _ := startWorker(t, s, databaseURL)
	pending, approved := mustCreate(t, s, onDatabase("a")), mustCreate(t, s, withoutApprovals, onDatabase("b"))
	holder, waiting := mustCreate(t, s, withoutApprovals, onDatabase("c")), mustCreate(t, s, withoutApprovals, onDatabase("c"))
	mustUpdate(t, s, holder.ID, claimBy(worker), startRun)
	mustUpdate(t, s, waiting.ID, claimBy(worker), func(r approval.Request, now time.Time) (approval.Transition, error) {
		return r.WaitFor(r.Fence, holder.ID, now)
	})
	expectOrphaned(t, s, "at first", approval.OrphanedWork{})
	backdateWork(t, databaseURL)
	all := approval.OrphanedWork{Approved: []approval.RequestID{approved.ID}, Overdue: []approval.RequestID{pending.ID}, Messages: []int64{1, 2, 3, 4}}
	expectOrphaned(t, s, "later", all)

	m, _, _ := leaseMessage(t, s, 1, longLease)
	all.Messages = []int64{2, 3, 4}
	expectOrphaned(t, s, "while one is sent", all)
	if err := s.GiveUpMessage(t.Context(), m, "gone"); err != nil {
		t.Fatal(err)
	}
	expectOrphaned(t, s, "when one is given up", all)
	m, _, _ = leaseMessage(t, s, 2, longLease)
	recordDelivery(t, s, m, "17.1", m.WantedVersion)
	m, _, _ = leaseMessage(t, s, 3, longLease)
	if err := s.PostponeMessage(t.Context(), m, "later"); err != nil {
		t.Fatal(err)
	}
	all.Messages = []int64{4}
	expectOrphaned(t, s, "when one is sent and one postponed", all)

	clustertest.Exec(t, databaseURL, "UPDATE dbbot.messages SET due = due - interval '1 hour' WHERE id = 2")
	mustUpdate(t, s, approved.ID, claimBy(worker))
	all.Approved = nil
	expectOrphaned(t, s, "when an old card has just got something new to show", all)

	mustUpdate(t, s, holder.ID, finishRun)
	backdateWork(t, databaseURL)
	if got := findOrphaned(t, s).Approved; formatValue(got) != formatValue([]approval.RequestID{waiting.ID}) {
		t.Errorf("after the running request ended: approved = %v, want the waiting request", got)
	}
}

// Prune deletes old rows, but nothing that people may still ask for.
func TestPruningStateDatabaseDeletesOnlyOldUnneededRows(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	databaseURL := newStateDatabase(t)
	s := openStore(t, databaseURL, func(o *Options) {
		o.MessagesFor = func(m approval.Transition) []Message {
			return []Message{{Key: m.After.ID.String() + string(m.Event), Kind: NoticeMessage, Recipient: "C0DBOPS"}}
		}
	})
	worker, _ := startWorker(t, s, databaseURL)
	gone, err := s.RegisterWorker(t.Context(), "gone", "v0")
	if err != nil {
		t.Fatal(err)
	}
	r, open := mustCreate(t, s, withoutApprovals), mustCreate(t, s)
	for _, key := range []string{"old", "unsettled"} {
		if err := s.AddInvocation(t.Context(), Invocation{IdempotencyKey: key}); err != nil {
			t.Fatal(err)
		}
	}
	if err := s.SettleInvocation(t.Context(), "old", "done"); err != nil {
		t.Fatal(err)
	}
	if _, err := s.EnsureHomeButtonTokens(t.Context(), ana, []approval.RequestID{r.ID, open.ID}); err != nil {
		t.Fatal(err)
	}
	if err := s.RecordHomeOpened(t.Context(), ana); err != nil {
		t.Fatal(err)
	}
	for id := range int64(2) {
		m, _, _ := leaseMessage(t, s, id+1, longLease)
		recordDelivery(t, s, m, "17.1", m.WantedVersion)
	}
	mustUpdate(t, s, r.ID, claimBy(worker), startRun, finishRun)
	var notifications atomic.Int64
	if err := s.UpdateAlarms(t.Context(), newAlarmCheck(true, &notifications)); err != nil {
		t.Fatal(err)
	}
	alarm, err := s.FindMessage(t.Context(), "incident 1")
	if err != nil {
		t.Fatal(err)
	}
	alarm, _, _ = leaseMessage(t, s, alarm.ID, longLease)
	recordDelivery(t, s, alarm, "17.2", alarm.WantedVersion)
	before := countRows(t, s)
	if err := s.Prune(t.Context()); err != nil || countRows(t, s) != before {
		t.Errorf("row counts = %s, %v; want them unchanged: %s", countRows(t, s), err, before)
	}
	clustertest.Exec(t, databaseURL, "UPDATE dbbot.inbox SET settled = settled - interval '31 days'",
		"UPDATE dbbot.messages SET sent_at = sent_at - interval '31 days'",
		"UPDATE dbbot.requests SET ended = ended - interval '31 days'", "UPDATE dbbot.homes SET opened = opened - interval '31 days'", "UPDATE dbbot.workers SET started = started - interval '31 days'")
	if err := s.Prune(t.Context()); err != nil {
		t.Fatal(err)
	}
	// Prune deletes the sent notice but not the one of an open incident, and the home tab's token of the ended request.
	if got, want := countRows(t, s), "inbox 1, messages 7, tokens 3, homes 0, workers 1, requests 2"; got != want {
		t.Errorf("left: %s, want %s (%s before, worker %d lives, %d does not)", got, want, before, worker, gone)
	}
}

func countRows(tb testing.TB, s *Store) (all string) {
	tb.Helper()
	if err := s.pool.QueryRow(tb.Context(), `SELECT format('inbox %s, messages %s, tokens %s, homes %s, workers %s, requests %s', (SELECT count(*) FROM dbbot.inbox),
		(SELECT count(*) FROM dbbot.messages), (SELECT count(*) FROM dbbot.tokens), (SELECT count(*) FROM dbbot.homes), (SELECT count(*) FROM dbbot.workers),
		(SELECT count(*) FROM dbbot.requests))`).Scan(&all); err != nil {
		tb.Fatal(err)
	}
	return all
}

// A progress report returns a requested cancellation at once, and nothing of other requests.
func TestCancellationIsNotifiedAndReturnedWithProgress(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	databaseURL := newStateDatabase(t)
	s := openStore(t, databaseURL)
	listener := clustertest.Connect(t, databaseURL)
	if _, err := listener.Exec(t.Context(), "LISTEN dbbot_cancel"); err != nil {
		t.Fatal(err)
	}
	r := mustCreate(t, s, withoutApprovals)
	mustUpdate(t, s, r.ID, claimBy(1), startRun, func(r approval.Request, now time.Time) (approval.Transition, error) {
		return r.RequestCancellation(lee, "enough", now)
	})
	notification, err := listener.WaitForNotification(t.Context())
	if err != nil || notification.Payload != strconv.FormatInt(int64(r.ID), 10) {
		t.Fatalf("notification = %+v, %v; want the request's id", notification, err)
	}
	cancellation, err := s.ReportProgress(t.Context(), r.ID, 1, approval.Progress{Phase: "ending\x00"})
	if err != nil || cancellation == nil || cancellation.By != lee.ID || cancellation.Why != "enough" || cancellation.At.IsZero() {
		t.Errorf("cancellation = %+v, %v; want Lee's, with reason and time", cancellation, err)
	}
}
