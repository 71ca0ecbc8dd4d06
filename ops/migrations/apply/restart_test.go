package apply

import (
	"errors"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/pg/privateserver"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// crashServer makes a server lose one of its processes. The server then ends all sessions at once and recovers from its log,
// as after an immediate shutdown. crash returns when the server answers again.
func crashServer(t *testing.T, server *privateserver.Cluster) {
	t.Helper()
	pid, _ := strconv.Atoi(clustertest.QueryText(t, server.URL("postgres"), "SELECT pid::text FROM pg_stat_activity WHERE backend_type = 'checkpointer'"))
	if err := syscall.Kill(pid, syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	clustertest.WaitUntil(t, "the server comes back", func() bool {
		conn, err := pgx.Connect(t.Context(), server.URL("postgres"))
		if err != nil {
			return false
		}
		defer conn.Close(t.Context())
		var now int
		err = conn.QueryRow(t.Context(), "SELECT pid FROM pg_stat_activity WHERE backend_type = 'checkpointer'").Scan(&now)
		return err == nil && now != pid
	})
}

// The server restarts in the middle of a migration. The error agrees with what is applied, and a later inspection finds
// the same.
func TestServerRestartDuringMigrationReportsTrueOutcome(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	server := clustertest.Start(t, nil) // with synchronous_commit = off, as on some servers
	transaction := fileContents{"0001_first.up.sql": createOrdersSQL, "0002_next.up.sql": "CREATE TABLE a ();\nCREATE TABLE b ();"}
	alone := fileContents{"0001_first.up.sql": createOrdersSQL, "0002_next.up.sql": "CREATE TABLE a ();\nVACUUM orders;\nCREATE TABLE b ();"}
	written := fileContents{"0001_first.up.sql": createOrdersSQL, "0002_next.up.sql": "BEGIN; CREATE TABLE a (); COMMIT;"}
	for n, test := range []struct {
		step        string
		at          int // how often the run reaches the crash point until the server restarts
		folder      fileContents
		wantOutcome Outcome
		state       string
		tables      string
	}{
		{"statement", 3, transaction, SomeStepsDone, "1", "0"},
		{"committed", 2, transaction, AllStepsDone, "2", "2"},
		{"alone", 1, alone, OutcomeUnclear, "2 dirty", "1"},
		{"outside", 1, written, OutcomeUnclear, "2 dirty", "1"},
	} {
		t.Run(test.step+" "+strconv.Itoa(n), func(t *testing.T) {
			url := createDatabase(t, server, "restart_"+strconv.Itoa(n))
			f, left := writeFolder(t, planner.GolangMigrate, test.folder), test.at
			ctx := onEveryCrashPoint(t.Context(), test.step, func() {
				if left--; left == 0 {
					crashServer(t, server)
				}
			})
			report, err := runMigrationsWithContext(ctx, t, url, 1, f, planAllUp)
			if test.wantOutcome != AllStepsDone && err == nil {
				t.Errorf("the run succeeded with %+v, want an error", report)
			}
			found, inspectErr := EndAndInspectOrphanedRun(t.Context(), testOptions(url, f.Tool, 1), 2)
			if inspectErr != nil || found.Outcome != test.wantOutcome {
				t.Errorf("found %+v, %v, want outcome %v", found, inspectErr, test.wantOutcome)
			}
			if got := readVersionOrNone(t, url); got != test.state {
				t.Errorf("history = %s, want %v", got, test.state)
			}
			if got := clustertest.QueryText(t, url, "SELECT count(*)::text FROM pg_tables WHERE tablename IN ('a', 'b')"); got != test.tables {
				t.Errorf("got %s tables, want %v", got, test.tables)
			}
			if f := report.Failure; f != nil && f.NothingRemains && test.tables != "0" || errors.Is(err, ops.ErrOutcomeUnclear) && test.wantOutcome == AllStepsDone {
				t.Errorf("got %v with %+v, want an error that agrees with the database", err, f)
			}
			waitUntilUnlocked(t, url)
		})
	}
}

// After a failover the address may lead to a replica. Nothing can run there, and the error says so.
func TestFailoverToReplicaStopsMigrationAndIsNamedInError(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	server := clustertest.Start(t, nil)
	url, f := createDatabase(t, server, "orders"), writeFolder(t, planner.GolangMigrate, fileContents{"0001_first.up.sql": createOrdersSQL, "0002_next.up.sql": "CREATE TABLE a ();"})
	signal := filepath.Join(server.Dir, "data", "standby.signal")
	left := 2
	ctx := onEveryCrashPoint(t.Context(), "begun", func() {
		if left--; left > 0 {
			return
		}
		owner, err := os.Stat(filepath.Join(server.Dir, "data"))
		if err == nil {
			err = os.WriteFile(signal, nil, 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
		if s := owner.Sys().(*syscall.Stat_t); os.Getuid() == 0 {
			_ = os.Chown(signal, int(s.Uid), int(s.Gid))
		}
		crashServer(t, server)
	})
	report, err := runMigrationsWithContext(ctx, t, url, 1, f, planAllUp)
	if err == nil || len(report.FinishedSteps) != 1 || !report.Failure.NothingRemains {
		t.Errorf("got %+v, %v, want a failure after one step that leaves nothing", report, err)
	}
	if got := clustertest.QueryText(t, url, "SELECT pg_is_in_recovery()::text"); got != "true" {
		t.Fatal("the server is a primary, want a replica")
	}
	_, err = Open(t.Context(), testOptions(url, f.Tool, 2))
	if err == nil || !strings.Contains(err.Error(), "is now a read-only replica") {
		t.Errorf("got %v, want an error about the replica", err)
	}
	if _, err := EndAndInspectOrphanedRun(t.Context(), testOptions(url, f.Tool, 1), 2); err == nil || !strings.Contains(err.Error(), "is now a read-only replica") {
		t.Errorf("got %v, want an error about the replica", err)
	}
	clustertest.Exec(t, url, "SELECT pg_promote()")
	found, err := EndAndInspectOrphanedRun(t.Context(), testOptions(url, f.Tool, 1), 2)
	if err != nil || found.Outcome != SomeStepsDone || readVersion(t, url) != "1" {
		t.Errorf("found %+v, %v, want SomeStepsDone at version 1", found, err)
	}
}
