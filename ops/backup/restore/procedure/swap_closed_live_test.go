package procedure_test

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup/inventory"
	"github.com/dbbot/dbbot/ops/backup/restore"
	"github.com/dbbot/dbbot/ops/backup/restore/dbserver"
	"github.com/dbbot/dbbot/ops/backup/restore/procedure"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	. "github.com/dbbot/dbbot/ops/testkit/restoretest"
)

// If the live database cannot be reopened, the error says so first. The next cleanup reopens it with the help of the
// mark in the database that was to replace it.
func TestCleanupReopensLiveDatabaseLeftClosedByFailedRestore(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	url, s := newChangedLiveDatabase(t, "locksmith")
	db := DatabaseName(t, url)
	want, _ := ReadInventory(t, url)
	clustertest.Exec(t, url, "CREATE ROLE keyless SUPERUSER LOGIN PASSWORD 'key'")
	admin := clustertest.Connect(t, strings.Replace(url, "/"+db, "/postgres", 1))
	target, step := NewTarget(clustertest.URLForRole(t, url, "keyless", "key"), db), ""
	execute := func(sql string) {
		t.Helper()
		_, err := admin.Exec(t.Context(), sql)
		Must(t, err)
	}
	ctx := ops.WithCrashPoints(t.Context(), func(at string) {
		if at == step {
			execute("ALTER ROLE keyless NOLOGIN")
			execute("SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = 'keyless'")
		}
	})
	closed := func(r restore.Report, err error) {
		t.Helper()
		step = ""
		if !errors.Is(err, dbserver.ErrLiveClosed) || r.Name != "" || r.RetainedName != "" ||
			!strings.Contains(FormatErrorChain(err), "does not accept connections, and dbbot could not change that") {
			t.Errorf("restore = %+v, %v; want ErrLiveClosed with its explanation", r, err)
		}
		execute("ALTER ROLE keyless LOGIN")
		found, err := dbserver.CleanUpAndFindRestoreOutcome(t.Context(), target)
		if err != nil || found.IsFinished || len(found.Repairs) == 0 || !strings.Contains(found.Repairs[0], "accepts connections again") {
			t.Errorf("outcome = %+v, %v; want the live database reopened", found, err)
		}
		if got, _ := ReadInventory(t, url); len(inventory.Compare(want, got)) > 0 {
			t.Errorf("differences of the live database = %q, want none", inventory.Compare(want, got))
		}
	}
	step = "emptied"
	closed(restoreOver(ctx, s, target, IgnoreProgress))
	r, err := restoreOver(t.Context(), s, NewTarget(url, db), IgnoreProgress)
	Must(t, err)
	before, err := dbserver.ListReplacedDatabases(t.Context(), target.URL, db)
	Must(t, err)
	want, _ = ReadInventory(t, url)
	target.Request = 99
	step = "emptied"
	closed(procedure.UndoReplacement(ctx, target, r.RetainedName, IgnoreProgress))
	after, err := dbserver.ListReplacedDatabases(t.Context(), target.URL, db)
	if err != nil || len(after) != 1 || !after[0].Since.Equal(before[0].Since) ||
		after[0].Request != before[0].Request {
		t.Errorf("replaced databases = %+v, want %+v; error: %v", after, before, err)
	}
	_, err = dbserver.DropRetainedDatabase(t.Context(), target, r.RetainedName)
	Must(t, err)
}

// If the lock on the live database was lost, it is not replaced, because a migration may be running.
func TestLiveDatabaseIsNotReplacedAfterLockSessionIsLost(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	url, s := newChangedLiveDatabase(t, "watchman")
	db := DatabaseName(t, url)
	onStep := func(at string) {
		if at == "framed" {
			QueryText(t, url,
				"SELECT count(pg_terminate_backend(pid))::text FROM pg_locks JOIN pg_database d ON d.oid = database "+
					"WHERE locktype = 'advisory' AND objsubid = 1 AND datname = current_database()")
		}
	}
	r, err := restoreOver(ops.WithCrashPoints(t.Context(), onStep), s, NewTarget(url, db), IgnoreProgress)
	if err == nil || !strings.Contains(FormatErrorChain(err), "lost the session that blocks migrations") ||
		r.Name != "" {
		t.Errorf("restore = %+v, %v; want an error about the lost session", r, err)
	}
	if QueryText(t, url, "SELECT count(*)::text FROM later") != "0" || FindLeftovers(t, url) != "" {
		t.Errorf("leftovers = %q, want none and an unchanged live database", FindLeftovers(t, url))
	}
}

// The statement that closes a database is not cancelled with ctx. Otherwise it could close the database after it was
// reopened.
func TestRefuseConnectionsFinishesDespiteCancellation(t *testing.T) {
	t.Parallel()
	url := NewExclusiveDatabase(t)
	db := DatabaseName(t, url)
	s, err := dbserver.Connect(t.Context(), NewTarget(url, db), "dbbot test")
	Must(t, err)
	defer s.Close()
	other := clustertest.Connect(t, url)
	_, err = other.Exec(t.Context(), "BEGIN; ALTER DATABASE "+connect.QuoteIdent(db)+" CONNECTION LIMIT 50")
	Must(t, err)
	ctx, cancel := context.WithCancel(t.Context())
	closeErr := make(chan error)
	go func() { closeErr <- s.RefuseConnections(ctx, db) }()
	for QueryText(t, url,
		"SELECT count(*)::text FROM pg_stat_activity WHERE query LIKE 'ALTER DATABASE%ALLOW%' "+
			"AND wait_event_type = 'Lock'") == "0" {
	}
	cancel()
	_, err = other.Exec(t.Context(), "ROLLBACK")
	Must(t, err)
	if err := <-closeErr; err != nil {
		t.Errorf("refuseConnections, cancelled while it waits = %v, want no error", err)
	}
	if err := s.RefuseConnections(ctx, db); !errors.Is(err, context.Canceled) {
		t.Errorf("refuseConnections after the cancellation = %v, want context.Canceled", err)
	}
	if _, err := s.ReopenLiveDatabase(t.Context(), db); err != nil {
		t.Error(err)
	}
}
