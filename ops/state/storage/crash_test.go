package storage

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/rules/audit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"

	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/jackc/pgx/v5"
)

// killBackend kills a session's server process with SIGKILL. PostgreSQL then ends all other sessions, recovers and
// accepts connections again.
func killBackend(t *testing.T, pid uint32) {
	t.Helper()
	if err := syscall.Kill(int(pid), syscall.SIGKILL); err != nil {
		t.Error(err)
	}
}

// openBackend returns the process of a connection to another database of the same server.
func openBackend(t *testing.T, databaseURL string) uint32 {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	for {
		conn, err := pgx.Connect(ctx, databaseURL)
		if err == nil {
			t.Cleanup(func() { _ = conn.Close(context.Background()) })
			return conn.PgConn().PID()
		}
		if ctx.Err() != nil {
			t.Fatal(err)
		}
	}
}

// The server crashes at any point of a transaction. Once it is back, the change is done, and only once.
func TestRequestTransitionIsAppliedOnceDespiteServerCrash(t *testing.T) {
	databaseURL := clustertest.Start(t, nil).URL("postgres")
	s := openStore(t, databaseURL)
	crash := func() { killBackend(t, openBackend(t, databaseURL)) }
	t.Run("before anything is written", func(t *testing.T) {
		r := mustCreate(t, s)
		var once sync.Once
		got, err := s.UpdateRequest(t.Context(), r.ID, func(r approval.Request, now time.Time) (approval.Transition, error) {
			once.Do(crash)
			return r.Approve(lee, now)
		})
		if err != nil || got.State != approval.Approved {
			t.Fatalf("state = %s, %v (%v); want approved", got.State, err, causeOf(err))
		}
		if stored := mustFind(t, s, r.ID); stored.Version != 2 || len(stored.Votes) != 1 {
			t.Errorf("stored version %d, votes %+v; want version 2 with one vote", stored.Version, stored.Votes)
		}
	})
	t.Run("at the commit", func(t *testing.T) {
		r := mustCreate(t, s)
		got, err := s.UpdateRequest(withCommitHook(t, crash), r.ID, approveBy(lee))
		if err != nil || got.State != approval.Approved {
			t.Fatalf("state = %s, %v (%v); want approved", got.State, err, causeOf(err))
		}
		if stored := mustFind(t, s, r.ID); stored.Version != 2 || len(stored.Votes) != 1 {
			t.Errorf("stored version %d, votes %+v; want version 2 with one vote", stored.Version, stored.Votes)
		}
	})
	t.Run("while it is created", func(t *testing.T) {
		r, created, err := s.CreateRequest(withCommitHook(t, crash), newDraft())
		if err != nil || !created {
			t.Fatalf("created = %v, %v (%v); want a new request", created, err, causeOf(err))
		}
		if all, err := s.ListRequests(t.Context(), approval.Filter{}); err != nil || all[0].ID != r.ID || len(all) != 3 {
			t.Errorf("got %d requests, %v; want 3 with the new one first", len(all), err)
		}
	})
	verifiedEntries(t, s)
}

// Two processes work while the server crashes again and again. What their callers were told is stored, the chain is
// complete, and both processes recover by themselves.
func TestRequestUpdateResultsMatchStoredStateAcrossCrashes(t *testing.T) {
	t.Parallel()
	databaseURL := clustertest.Start(t, nil).URL("postgres")
	stores := []*Store{openStore(t, databaseURL), openStore(t, databaseURL)}
	crashes := 3
	if testkit.IsShortened(t) {
		crashes = 1
	}
	ctx, stop := context.WithCancel(t.Context())
	var reported sync.Map // ids of the requests that were approved according to the answers
	var yes, no, unclear atomic.Int64
	var working sync.WaitGroup
	for n := range 6 {
		working.Go(func() {
			for ctx.Err() == nil {
				s := stores[n%2]
				r, _, err := s.CreateRequest(t.Context(), newDraft())
				if err != nil {
					no.Add(1)
					continue
				}
				switch _, err = s.UpdateRequest(t.Context(), r.ID, approveBy(lee)); {
				case err == nil:
					reported.Store(r.ID, approval.Approved)
					yes.Add(1)
				case errors.Is(err, ErrCommitUnclear):
					unclear.Add(1)
				default:
					reported.Store(r.ID, approval.Pending)
					no.Add(1)
				}
			}
		})
	}
	for range crashes {
		before := yes.Load()
		clustertest.WaitUntil(t, "approvals succeed", func() bool { return yes.Load() > before+20 })
		killBackend(t, openBackend(t, databaseURL))
	}
	before := yes.Load()
	clustertest.WaitUntil(t, "approvals succeed after the last crash", func() bool { return yes.Load() > before+20 })
	stop()
	working.Wait()

	reported.Range(func(id, want any) bool {
		if got := mustFind(t, stores[0], id.(approval.RequestID)).State; got != want {
			t.Errorf("%v is %s, want the reported state %s", id, got, want)
		}
		return true
	})
	var agreed int64
	for e := range verifiedEntries(t, stores[0]) {
		if e.Event == string(approval.EventApproved) {
			agreed++
		}
	}
	if agreed < yes.Load() || agreed > yes.Load()+unclear.Load() {
		t.Errorf("%d approvals in the audit, want the %d confirmed ones and at most %d unclear ones",
			agreed, yes.Load(), unclear.Load())
	}
	t.Logf("%d crashes: %d approvals confirmed, %d failed, %d unclear", crashes, yes.Load(), no.Load(), unclear.Load())
}

// Callers do not notice when an administrator ends sessions.
func TestStateStoreRetriesAfterItsSessionsAreTerminated(t *testing.T) {
	t.Parallel()
	databaseURL := newStateDatabase(t)
	s := openStore(t, databaseURL)
	for range 10 {
		r := mustCreate(t, s)
		clustertest.Exec(t, databaseURL, "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE datname = current_database() AND application_name = 'dbbot'")
		mustUpdate(t, s, r.ID, approveBy(lee))
	}
	if n := len(collectAll(verifiedEntries(t, s))); n != 20 {
		t.Errorf("got %d audit entries, want 20", n)
	}
	if err := s.RecordAuditEntry(t.Context(), audit.Entry{Event: audit.ProcessStopped, Detail: "done"}); err != nil {
		t.Error(err)
	}
}
