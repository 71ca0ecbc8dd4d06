package dump

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/migrations/history"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// startPausedBackup starts a backup that waits in the middle of its archive until the test releases it.
func (f *fixture) startPausedBackup(t *testing.T, ctx context.Context) (result <-chan error, resume func()) {
	t.Helper()
	reached, resumed, done := make(chan struct{}), make(chan struct{}), make(chan error, 1)
	o := f.Options
	o.Store = faultyStore{Store: f.Store, file: "archive", put: func(ctx context.Context, s backup.Store, name string, r io.Reader) (int64, error) {
		return s.Put(ctx, name, io.MultiReader(io.LimitReader(r, 50000), &pausingReader{reached, resumed, ctx}, r), 0)
	}}
	go func() {
		_, err := TakeBackup(ctx, o, f.progress)
		done <- err
	}()
	select {
	case <-reached:
	case err := <-done:
		t.Fatalf("TakeBackup ended with %v, want it to reach the middle of the archive", err)
	}
	return done, func() { close(resumed) }
}

// pausingReader is a reader that ends when the test releases it.
type pausingReader struct {
	reached, resume chan struct{}
	ctx             context.Context
}

func (p *pausingReader) Read([]byte) (int, error) {
	close(p.reached)
	select {
	case <-p.resume:
		return 0, io.EOF
	case <-p.ctx.Done():
		return 0, context.Cause(p.ctx)
	}
}

// findPgDumpProcesses returns the process IDs of the pg_dump processes for the test's database.
func (f *fixture) findPgDumpProcesses(t *testing.T) (pids []int) {
	t.Helper()
	address, err := url.Parse(f.URL.Reveal())
	if err != nil {
		t.Fatal(err)
	}
	stats, _ := filepath.Glob("/proc/[0-9]*/stat")
	for _, path := range stats {
		text, _ := os.ReadFile(path)
		args, _ := os.ReadFile(filepath.Join(filepath.Dir(path), "cmdline")) // empty if the process has ended
		var pid int
		var name string
		if _, err := fmt.Sscan(string(text), &pid, &name); err == nil && name == "(pg_dump)" && strings.Contains(string(args), "'"+strings.TrimPrefix(address.Path, "/")+"'") {
			pids = append(pids, pid)
		}
	}
	return pids
}

func TestCancelledBackupStopsPgDumpAndStoresNothing(t *testing.T) {
	testkit.SkipUnlessLinux(t, "/proc")
	t.Parallel()
	w := newFixture(t, largeShopTemplate.NewDatabase(t))
	ctx, cancel := context.WithCancelCause(t.Context())
	result, _ := w.startPausedBackup(t, ctx)
	cancel(errors.New("Ana asked"))
	w.expectCleanFailure(t, <-result, "The backup of orders was cancelled. Nothing was stored.")
	if leftovers := w.findPgDumpProcesses(t); len(leftovers) != 0 {
		t.Errorf("pg_dump processes = %v, want none", leftovers)
	}
}

// After pg_dump has imported the snapshot and the inventory is complete, only pg_dump's own transaction may hold back
// VACUUM.
func TestSnapshotSessionClosesWhilePgDumpStillRuns(t *testing.T) {
	t.Parallel()
	url := largeShopTemplate.NewDatabase(t)
	w := newFixture(t, url)
	result, resume := w.startPausedBackup(t, t.Context())
	conn, sessions := clustertest.Connect(t, url), ""
	hasOneOfEach := func() bool {
		sessions = queryText(t, conn, `SELECT concat(count(*) FILTER (WHERE query LIKE 'COPY%'), ' ', count(*) FILTER (WHERE query NOT LIKE 'COPY%'))
			FROM pg_stat_activity WHERE application_name LIKE 'dbbot backup o%' AND datname = current_database()`)
		return sessions == "1 1"
	}
	if !clustertest.Poll(t.Context(), time.Minute, hasOneOfEach) {
		t.Errorf("sessions of pg_dump and of dbbot = %s, want 1 1", sessions)
	}
	resume()
	if err := <-result; err != nil {
		t.Error(err)
	}
}

func TestBackupFailsCleanlyIfPgDumpIsKilled(t *testing.T) {
	testkit.SkipUnlessLinux(t, "/proc")
	t.Parallel()
	w := newFixture(t, largeShopTemplate.NewDatabase(t))
	result, resume := w.startPausedBackup(t, t.Context())
	pids := w.findPgDumpProcesses(t)
	if len(pids) != 1 {
		t.Fatalf("pg_dump processes = %v, want 1", pids)
	}
	if err := syscall.Kill(pids[0], syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	resume()
	w.expectCleanFailure(t, <-result, "pg_dump was killed by the signal killed.")
}

// Somebody ends the sessions by hand, one kind after another, and then stops the whole server.
func TestTerminatedSessionFailsBackupAsLostConnection(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	for name, which := range map[string]string{"dump": "query LIKE 'COPY%'", "lock session": "pid IN (SELECT pid FROM pg_locks WHERE locktype = 'advisory')", "all": "true"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			url := largeShopTemplate.NewDatabase(t)
			w := newFixture(t, url)
			result, resume := w.startPausedBackup(t, t.Context())
			clustertest.Exec(t, url, "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE application_name LIKE 'dbbot backup o%' AND datname = current_database() AND "+which)
			resume()
			err := <-result
			w.expectCleanFailure(t, err, "The connection to orders was lost during the backup.", "Nothing was stored.")
			expectTemporary(t, err, true)
		})
	}
}

func TestServerShutdownFailsBackupAndLeavesNoFiles(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	server := clustertest.Start(t, nil)
	clustertest.Exec(t, server.URL("postgres"), append(shopSQL, largeTableSQL)...)
	w := newFixture(t, server.URL("postgres"))
	result, resume := w.startPausedBackup(t, t.Context())
	if err := server.StopAndRemoveIfTemporary(); err != nil {
		t.Fatal(err)
	}
	resume()
	err := <-result
	if userErr, ok := errors.AsType[*ops.Error](err); !ok || !strings.Contains(userErr.Message, "The connection to orders was lost") {
		t.Errorf("error = %v (cause %v), want a lost connection", err, rootCause(err))
	}
	if leftovers, _ := filepath.Glob(w.dir + "/*"); len(leftovers) != 0 {
		t.Errorf("files = %v, want none", leftovers)
	}
}

// openSessionWith opens a session that runs a statement and stays open. It returns the session's process ID.
func openSessionWith(t *testing.T, url string, sql string) (pid string, conn *pgx.Conn) {
	t.Helper()
	conn = clustertest.Connect(t, url)
	if _, err := conn.Exec(t.Context(), sql); err != nil {
		t.Fatal(err)
	}
	return "session " + strconv.Itoa(int(conn.PgConn().PID())), conn
}

func TestLockedTableTimesOutBackupAndNamesBlocker(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	url := shopTemplate.NewDatabase(t)
	w := newFixture(t, url)
	pid, conn := openSessionWith(t, url, "BEGIN; LOCK TABLE orders IN ACCESS EXCLUSIVE MODE")
	_, err := TakeBackup(t.Context(), w.Options, nil)
	w.expectCleanFailure(t, err, "A table of orders stayed locked for 1 s", pid, "/db locks")
	expectTemporary(t, err, true)
	if _, err := conn.Exec(t.Context(), "ROLLBACK"); err != nil {
		t.Fatal(err)
	}
	w.takeBackup(t)
}

// A backup does not run at the same time as a migration, whether dbbot or a person runs that.
func TestBackupWaitsForMigrationLocksAndNamesHolder(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	url := shopTemplate.NewDatabase(t)
	name := url[strings.LastIndex(url, "/")+1:]
	name, _, _ = strings.Cut(name, "?")
	golang := &backupRun{options: Options{History: history.Source{Tool: planner.GolangMigrate}}, preflight: &preflightCheck{lockSession: clustertest.Connect(t, url), serverLocation: serverLocation{searchPath: "public"}}}
	golang.preflight.preview.Server.DatabaseName = name
	ids := golang.migrationToolLockKeys(t.Context())
	if len(ids) != 2 {
		t.Fatalf("lock keys = %v, want 2", ids)
	}
	golang.options.History.Table = planner.HistoryTable{Schema: "ops", Name: "billing"}
	if own := golang.migrationToolLockKeys(t.Context()); !slices.Equal(own, planner.GolangMigrate.Definition().LockKeys(name, planner.HistoryTable{Schema: "ops", Name: "billing"})) || slices.Equal(own, ids) {
		t.Errorf("lock keys for another history table = %v, want that table's own", own)
	}
	for _, test := range []struct {
		tool planner.Tool
		id   int64
		ours bool
	}{{"", ops.DatabaseLockKey, true}, {"golang-migrate", ids[0], false}, {"golang-migrate", ids[1], false}, {"prisma", planner.Prisma.Definition().LockKeys("", planner.HistoryTable{})[0], false}} {
		w := newFixture(t, url)
		w.History.Tool, w.timeouts.advisoryLock = test.tool, 300*time.Millisecond
		pid, conn := openSessionWith(t, url, fmt.Sprintf("SELECT pg_advisory_lock(%d)", test.id))
		var waited []string
		_, err := TakeBackup(t.Context(), w.Options, func(phase string, _, _ int64) { waited = append(waited, phase) })
		if err == nil || !strings.Contains(err.Error(), pid+" ") || len(waited) < 2 || !strings.HasPrefix(waited[0], PhaseWaiting+pid) {
			t.Errorf("%+v: TakeBackup = %v, phases %q; want it to wait for %s and name it", test, err, waited, pid)
		}
		expectTemporary(t, err, true)
		if leftovers, err := RemoveOrphanedBackupParts(t.Context(), w.Options); err != nil || len(leftovers) != 0 {
			t.Errorf("removed = %q, %v; want nothing", leftovers, err)
		}
		w.timeouts.advisoryLock = 20 * time.Second
		ctx, cancel := context.WithCancel(t.Context())
		_, err = TakeBackup(ctx, w.Options, func(phase string, _, _ int64) { cancel() })
		w2 := *w
		if _ = conn.Close(context.Background()); true {
			w2.expectCleanFailure(t, err, "was cancelled")
		}
	}
}

// If rows are written during a backup, the row counts in the manifest are those of the archive.
func TestRowCountsMatchArchiveDespiteConcurrentWrites(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	url := largeShopTemplate.NewDatabase(t)
	w := newFixture(t, url)
	result := make(chan backup.Manifest, 1)
	ctx, stop := context.WithCancel(t.Context())
	wrote := make(chan int, 1)
	conn := clustertest.Connect(t, url)
	go func() {
		n := 0
		for ctx.Err() == nil {
			if _, err := conn.Exec(t.Context(), "INSERT INTO orders (note) SELECT 'more' FROM generate_series(1, 10)"); err != nil {
				break
			}
			n++
		}
		wrote <- n
	}()
	go func() { defer stop(); result <- w.takeBackup(t) }()
	m := <-result
	if n := <-wrote; n == 0 {
		t.Error("concurrent inserts = 0, want some")
	}
	restored := w.restoreIntoNewDatabase(t, m)
	for _, table := range m.Contents.Tables {
		if table.Name == "orders" && digestTables(t, restored, "orders")[0][:strings.Index(digestTables(t, restored, "orders")[0], " ")] != strconv.FormatInt(table.Rows, 10) {
			t.Errorf("rows in the manifest = %d, want as many as restored: %v", table.Rows, digestTables(t, restored, "orders"))
		}
	}
}

// pg_dump reads the sequences after readInventory, so a number that is used in between is in the restored sequence,
// too.
func TestInventoryReadsSequencesBeforePgDumpStarts(t *testing.T) {
	testkit.SkipUnlessLinux(t, "/proc")
	t.Parallel()
	url := largeShopTemplate.NewDatabase(t)
	w := newFixture(t, url)
	var before []int
	ctx := ops.WithCrashPoints(t.Context(), func(step string) {
		if step == "backup listed" {
			before = w.findPgDumpProcesses(t)
			clustertest.Exec(t, url, "INSERT INTO orders (note) VALUES ('in between')")
		}
	})
	if _, err := TakeBackup(ctx, w.Options, nil); err != nil || len(before) > 0 {
		t.Errorf("TakeBackup = %v, pg_dump processes at the listing = %v; want neither", err, before)
	}
}

// Timeouts of the role and the database do not end a backup.
func TestDatabaseTimeoutSettingsDoNotEndBackup(t *testing.T) {
	t.Parallel()
	url := largeShopTemplate.NewDatabase(t)
	name, _, _ := strings.Cut(url[strings.LastIndex(url, "/")+1:], "?")
	clustertest.Exec(t, url, "ALTER DATABASE "+name+" SET idle_in_transaction_session_timeout = '1ms'", "ALTER DATABASE "+name+" SET idle_session_timeout = '1ms'",
		"ALTER DATABASE "+name+" SET statement_timeout = '10ms'", "ALTER DATABASE "+name+" SET default_transaction_isolation = 'serializable'")
	w := newFixture(t, url)
	result, resume := w.startPausedBackup(t, t.Context())
	if !ops.Sleep(t.Context(), 300*time.Millisecond) { // longer than all of these timeouts
		t.Fatal("the test's context ended, want it to outlast the timeouts")
	}
	resume()
	if err := <-result; err != nil {
		t.Errorf("TakeBackup = %v (cause %v), want no error", err, rootCause(err))
	}
}
