package storage

import (
	"context"
	"errors"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/proxytest"
)

// Ways in which a connection fails: the data of one side is swallowed until the toxic is removed, and then the
// connection breaks.
const (
	dropRepliesToxic  = `{"name": "bad", "type": "timeout", "stream": "downstream", "attributes": {"timeout": 0}}`
	dropRequestsToxic = `{"name": "bad", "type": "timeout", "stream": "upstream", "attributes": {"timeout": 0}}`
)

// openProxiedStore returns a store behind a proxy, and one with a direct connection to the same database.
func openProxiedStore(tb testing.TB) (s *Store, proxy proxytest.Proxy, direct *Store) {
	tb.Helper()
	databaseURL := newStateDatabase(tb)
	proxy = proxytest.Start(tb, databaseURL)
	return openStore(tb, proxy.URL), proxy, openStore(tb, databaseURL)
}

// withCommitHook returns a context that calls do the first time that a COMMIT is about to be sent.
func withCommitHook(tb testing.TB, do func()) context.Context {
	var once sync.Once
	return ops.WithCrashPoints(tb.Context(), func(step string) {
		if step == "committing" {
			once.Do(do)
		}
	})
}

// The answer to a COMMIT is lost with its connection. dbbot finds out whether the transaction was committed, and
// repeats it if not. The caller gets the true result.
func TestLostStateDatabaseCommitIsResolvedAndAppliedOnce(t *testing.T) {
	for name, swallowed := range map[string]string{"reply is lost": dropRepliesToxic, "COMMIT is lost": dropRequestsToxic} {
		t.Run(name, func(t *testing.T) {
			s, proxy, direct := openProxiedStore(t)
			r := mustCreate(t, s, withApprovals(2))
			var broken sync.WaitGroup
			ctx := withCommitHook(t, func() {
				proxy.AddToxic(swallowed)
				broken.Go(func() {
					if swallowed == dropRepliesToxic {
						clustertest.WaitUntil(t, "the commit arrives", func() bool { return mustFind(t, direct, r.ID).Version == 2 })
					}
					proxy.RemoveToxics()
				})
			})
			got, err := s.UpdateRequest(ctx, r.ID, approveBy(lee))
			broken.Wait()
			if err != nil || got.Version != 2 {
				t.Fatalf("version %d, %v (%v); want version 2", got.Version, err, causeOf(err))
			}
			if stored := mustFind(t, direct, r.ID); len(stored.Votes) != 1 || stored.Version != 2 {
				t.Errorf("stored version %d, votes %+v; want version 2 with one vote", stored.Version, stored.Votes)
			}
			if n := len(collectAll(verifiedEntries(t, direct))); n != 2 {
				t.Errorf("got %d audit entries, want 2", n)
			}
		})
	}
}

// If dbbot cannot find that out, it tells the caller so, at most half a second after the caller's deadline.
func TestUnresolvableCommitReturnsErrCommitUnclear(t *testing.T) {
	testkit.SkipIfShort(t)
	s, proxy, direct := openProxiedStore(t)
	r := mustCreate(t, s)
	ctx, cancel := context.WithTimeout(withCommitHook(t, func() { proxy.AddToxic(dropRepliesToxic) }), 2*time.Second) // long enough to reach the commit on a busy machine
	defer cancel()
	_, err := s.UpdateRequest(ctx, r.ID, approveBy(lee))
	if !errors.Is(err, ErrCommitUnclear) || !strings.Contains(err.Error(), "not known yet") {
		t.Errorf("got %v (%v), want ErrCommitUnclear", err, causeOf(err))
	}
	if got := mustFind(t, direct, r.ID); got.State != approval.Approved { // it was committed here, and the card will show that
		t.Errorf("state = %s, want approved", got.State)
	}
	proxy.RemoveToxics()
	if _, err := s.UpdateRequest(t.Context(), r.ID, claimBy(1)); err != nil { // the store works again
		t.Errorf("update after the outage: %v (%v), want no error", err, causeOf(err))
	}
}

// Whatever is slow, both a yes and a no are reliable. Nothing is stored after the answer.
func TestRequestUpdateResultMatchesStoredStateUnderLatency(t *testing.T) {
	testkit.SkipIfShort(t)
	s, proxy, direct := openProxiedStore(t)
	yes, no := 0, 0
	for _, delay := range []int{0, 5, 20, 40, 60, 80, 120, 200, 400} {
		r := mustCreate(t, direct)
		proxy.AddLatency(time.Duration(delay) * time.Millisecond)
		timeout := 500 * time.Millisecond
		if delay == 0 {
			timeout = time.Minute // a busy machine must not look like a slow database
		}
		ctx, cancel := context.WithTimeout(t.Context(), timeout)
		_, err := s.UpdateRequest(ctx, r.ID, approveBy(lee))
		cancel()
		proxy.RemoveToxics()
		clustertest.WaitUntil(t, "no transaction of ours is open", func() bool {
			var open int
			if err := direct.pool.QueryRow(t.Context(), `SELECT count(*) FROM pg_stat_activity WHERE datname = current_database() AND application_name = 'dbbot'
				AND pid <> pg_backend_pid() AND xact_start IS NOT NULL`).Scan(&open); err != nil {
				t.Fatal(err)
			}
			return open == 0
		})
		state := mustFind(t, direct, r.ID).State
		switch {
		case err == nil && state == approval.Approved:
			yes++
		case err != nil && !errors.Is(err, ErrCommitUnclear) && state == approval.Pending:
			no++
			expectErrorMessage(t, err, "dbbot's own database does not answer in time.")
		case !errors.Is(err, ErrCommitUnclear):
			t.Errorf("latency %d ms: state = %s, error = %v; want them to agree", delay, state, err)
		}
	}
	if yes == 0 || no == 0 {
		t.Errorf("got %d successes and %d timeouts, want some of both", yes, no)
	}
}

// If the transaction is still open when dbbot checks it, dbbot ends its session, so that a late COMMIT has no effect.
func TestCommitCheckTerminatesOpenTransaction(t *testing.T) {
	t.Parallel()
	databaseURL := newStateDatabase(t)
	s := openStore(t, databaseURL)
	conn := clustertest.Connect(t, databaseURL)
	left := commitProof{sql: "SELECT EXISTS (SELECT FROM dbbot.homes)"}
	for _, sql := range []string{"BEGIN", "INSERT INTO dbbot.homes (team, member, opened) VALUES ('T0DEMO', 'U0ANA', now())"} {
		if _, err := conn.Exec(t.Context(), sql); err != nil {
			t.Fatal(err)
		}
	}
	if err := conn.QueryRow(t.Context(), "SELECT pg_current_xact_id()::text").Scan(&left.xid); err != nil {
		t.Fatal(err)
	}
	if stored, err := s.endSessionAndCheckCommitted(t.Context(), left); stored || err != nil {
		t.Errorf("committed = %v, %v; want false", stored, err)
	}
	if _, err := conn.Exec(t.Context(), "COMMIT"); err == nil {
		t.Error("COMMIT succeeded after it was reported as not committed, want an error")
	}
	if homes, err := s.ListHomeTabs(t.Context()); err != nil || len(homes) != 0 {
		t.Errorf("home tabs = %+v, %v; want none", homes, err)
	}
}

// dbbot does not send a COMMIT whose answer could not arrive in time.
func TestStateDatabaseCommitIsNotSentWithoutTimeForReply(t *testing.T) {
	t.Parallel()
	s := openStore(t, newStateDatabase(t))
	r := mustCreate(t, s)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	err := s.runTransaction(ctx, func(ctx context.Context, tx *transaction) error {
		tx.roundTripTime = time.Hour
		_, err := tx.applyAndCommitTransition(ctx, r, approval.ButtonPress{}, time.Now(), approveBy(lee))
		return err
	})
	if !errors.Is(err, errNoTimeToCommit) {
		t.Errorf("error = %v, want %v", err, errNoTimeToCommit)
	}
	expectErrorMessage(t, explainError(err), "dbbot's own database does not answer in time.")
	if got := mustFind(t, s, r.ID); got.State != approval.Pending {
		t.Errorf("state = %s, want pending", got.State)
	}
}

// An error is reliable even while another transaction has locked the row, because the server gives up waiting, too.
func TestUpdateOfLockedRequestRowFailsWithoutEffect(t *testing.T) {
	s := openStore(t, newStateDatabase(t))
	r := mustCreate(t, s)
	tx := must(s.pool.Begin(t.Context()))
	if _, err := tx.Exec(t.Context(), "SELECT FROM dbbot.requests WHERE id = $1 FOR UPDATE", r.ID); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
	defer cancel()
	if _, err := s.UpdateRequest(ctx, r.ID, approveBy(lee)); err == nil {
		t.Error("the update of a locked row succeeded, want an error")
	}
	if err := tx.Rollback(t.Context()); err != nil {
		t.Fatal(err)
	}
	if got := mustFind(t, s, r.ID); got.State != approval.Pending {
		t.Errorf("state = %s, want pending", got.State)
	}
}

// Errors of the server are explained to people without anything that could be secret. Errors that callers compare stay
// as they are.
func TestStateStoreErrorsAreExplainedWithoutSecrets(t *testing.T) {
	t.Parallel()
	expectErrorMessage(t, explainError(&net.OpError{Op: "dial", Err: errors.New("password=swordfish")}),
		"dbbot's own database cannot be reached.")
	expectErrorMessage(t, explainError(context.DeadlineExceeded), "dbbot's own database does not answer in time.")
	for _, err := range []error{nil, approval.ErrNotFound, approval.ErrDuplicate, approval.ErrStaleFence, &approval.BusyError{RunningRequest: 3}, context.Canceled, approval.RefuseMisplacedButton(approval.ButtonPress{})} {
		if got := explainError(err); !errors.Is(got, err) {
			t.Errorf("explainError(%v) = %v, want it unchanged", err, got)
		}
	}
	s := openStore(t, newStateDatabase(t))
	_, _, err := s.CreateRequest(t.Context(), newDraft(func(r *approval.Request) { r.EncodedCall = "terminate\x00" }))
	expectErrorMessage(t, err, "dbbot's own database cannot store a zero byte or an invalid character.")
	_, _, err = s.CreateRequest(t.Context(), newDraft(func(r *approval.Request) { r.EncodedCall = strings.Repeat("x", 20_000) }))
	expectErrorMessage(t, err, "dbbot's own database cannot store such a long text.")
	_, _, err = s.CreateRequest(t.Context(), newDraft(func(r *approval.Request) { r.Plan = []byte(`"` + strings.Repeat("x", maxFieldBytes) + `"`) }))
	expectErrorMessage(t, err, "The plan is too large to store.")
	if e := lastEntry(t, s); e.Seq != 0 {
		t.Errorf("last entry = %+v, want none after refused requests", e)
	}
	huge := mustCreate(t, s, withoutApprovals)
	mustUpdate(t, s, huge.ID, claimBy(1), startRun, func(r approval.Request, now time.Time) (approval.Transition, error) {
		outcome := approval.Outcome{View: make([]byte, maxFieldBytes+1)}
		return r.Finish(r.Fence, approval.Failed, "It failed.", outcome, now)
	})
	if got := mustFind(t, s, huge.ID); got.State != approval.Failed ||
		got.StateReason != "It failed. The report was too long to store." || got.OutcomeView != nil {
		t.Errorf("got %s (%s) with %d bytes of outcome, want failed with a note and no outcome",
			got.State, got.StateReason, len(got.OutcomeView))
	}
	if e := lastEntry(t, s); e.Event != string(approval.EventFinished) || e.Outcome != "It failed. The report was too long to store." {
		t.Errorf("last entry = %+v, want the end with a note about the long report", e)
	}
}
