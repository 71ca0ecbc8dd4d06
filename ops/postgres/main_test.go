package postgres

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/url"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/jackc/pgx/v5"
	"go.uber.org/goleak"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/postgres/connect"
	"github.com/dbbot/dbbot/ops/postgres/privateserver"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// DBBOT_POSTGRES_BINARIES is a list of folders with server programs, one for each version. If it is set, only the tests that
// depend on the version run, once for each folder. Otherwise, all tests run with one version.
const binariesVariable = "DBBOT_POSTGRES_BINARIES"

// Tests run in parallel. Each uses a server alone, because it reads the state of the whole server. Later tests reuse the
// server, so a test that changes the server itself calls forEachVersionOnOwnServer.
var (
	poolsByBinaries sync.Map // by folder of the server programs
	serversByTest   sync.Map // by test
)

var databaseCount atomic.Int64

var serverSettings = map[string]string{
	"shared_buffers":           "16MB",
	"shared_preload_libraries": "pg_stat_statements", "max_connections": "30", "max_prepared_transactions": "5",
	"wal_level": "logical", "track_activity_query_size": "16kB", "autovacuum": "off",
}

func TestMain(m *testing.M) {
	code := clustertest.Run(m)
	if err := goleak.Find(); err != nil && code == 0 {
		fmt.Fprintln(os.Stderr, err)
		code = 1
	}
	os.Exit(code)
}

// forEachVersion runs a test on every installed version.
func forEachVersion(t *testing.T, test func(*testing.T, *privateserver.Cluster)) {
	t.Parallel()
	for _, b := range requireBinaries(t) {
		t.Run(fmt.Sprintf("PostgreSQL %d", b.Major), func(t *testing.T) { test(t, takePooledServer(t, b)) })
	}
}

// forEachVersionOnOwnServer is forEachVersion for a test that changes settings, slots, prepared transactions or superusers
// of the server. No later test gets that server.
func forEachVersionOnOwnServer(t *testing.T, test func(*testing.T, *privateserver.Cluster)) {
	t.Parallel()
	for _, b := range requireBinaries(t) {
		t.Run(fmt.Sprintf("PostgreSQL %d", b.Major), func(t *testing.T) { test(t, startOwnServer(t, b, serverSettings)) })
	}
}

// takeServer is for tests that do not depend on the version. A test always gets the same server.
func takeServer(tb testing.TB) *privateserver.Cluster {
	tb.Helper()
	if os.Getenv(binariesVariable) != "" {
		tb.Skip("it does not depend on the server's version")
	}
	for name := tb.Name(); name != "."; name = path.Dir(name) {
		if c, ok := serversByTest.Load(name); ok {
			return c.(*privateserver.Cluster)
		}
	}
	if t, ok := tb.(*testing.T); ok && !strings.Contains(t.Name(), "/") {
		t.Parallel()
	}
	return takePooledServer(tb, requireBinaries(tb)[0])
}

func requireBinaries(tb testing.TB) []privateserver.Binaries {
	tb.Helper()
	all, err := findInstalledBinaries()
	if errors.Is(err, exec.ErrNotFound) {
		tb.Skip(err)
	}
	if err != nil {
		tb.Fatal(err)
	}
	return all
}

// findInstalledBinaries asks each program for its version only once, because that takes a while.
var findInstalledBinaries = sync.OnceValues(func() (all []privateserver.Binaries, err error) {
	for _, dir := range filepath.SplitList(os.Getenv(binariesVariable)) {
		found, err := privateserver.InspectBinaries(context.Background(), dir)
		if err != nil {
			return nil, err
		}
		all = append(all, found)
	}
	if len(all) > 0 {
		return all, nil
	}
	found, err := clustertest.FindBinaries(context.Background())
	return []privateserver.Binaries{found}, err
})

// startOwnServer returns a server that no other test uses.
func startOwnServer(tb testing.TB, b privateserver.Binaries, settings map[string]string) *privateserver.Cluster {
	tb.Helper()
	c, err := clustertest.StartWithoutCleanup(b, settings)
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() {
		if err := c.StopAndRemoveIfTemporary(); err != nil {
			tb.Error(err)
		}
	})
	return c
}

func takePooledServer(tb testing.TB, b privateserver.Binaries) *privateserver.Cluster {
	tb.Helper()
	pool, _ := poolsByBinaries.LoadOrStore(b.Dir, &clustertest.Pool{Binaries: b, Settings: serverSettings})
	c := pool.(*clustertest.Pool).TakeServer(tb)
	serversByTest.Store(tb.Name(), c)
	tb.Cleanup(func() { serversByTest.Delete(tb.Name()) })
	return c
}

// createShop creates a database with a table, a migration table and pg_stat_statements. It returns the URL for a superuser.
func createShop(tb testing.TB, c *privateserver.Cluster, options ...string) string {
	tb.Helper()
	name := fmt.Sprintf("shop_%d", databaseCount.Add(1))
	fill := shopSQL
	if len(options) == 0 {
		options, fill = templateCopyOptions(tb, c), []string{"ANALYZE orders"} // the copy has no statistics yet
	}
	clustertest.Exec(tb, c.URL("postgres"), "CREATE DATABASE "+name+" "+strings.Join(options, " "))
	tb.Cleanup(func() { execInNewSession(c.URL("postgres"), "DROP DATABASE "+name+" WITH (FORCE)") })
	execSQL(tb, clustertest.Connect(tb, c.URL(name)), fill...)
	return c.URL(name)
}

// templatesByServer has the name of a template database for each server. All shops are copies of it.
var templatesByServer sync.Map

// templateCopyOptions returns the options of CREATE DATABASE for a copy of the template.
func templateCopyOptions(tb testing.TB, c *privateserver.Cluster) []string {
	tb.Helper()
	const name = "stock"
	once, _ := templatesByServer.LoadOrStore(c, sync.OnceFunc(func() {
		execInNewSession(c.URL("postgres"), "CREATE DATABASE "+name)
		execInNewSession(c.URL(name), shopSQL...)
	}))
	once.(func())()
	if c.Binaries.Major < 15 {
		return []string{"TEMPLATE", name}
	}
	return []string{"TEMPLATE", name, "STRATEGY file_copy"} // PostgreSQL 14 only has this strategy
}

// shopSQL is the content of every shop.
var shopSQL = []string{
	"CREATE EXTENSION pg_stat_statements",
	"CREATE TABLE orders (id int PRIMARY KEY, note text)", "INSERT INTO orders SELECT n, repeat('x', 200) FROM generate_series(1, 5000) n",
	"ANALYZE orders", "CREATE TABLE schema_migrations (version bigint NOT NULL PRIMARY KEY, dirty boolean NOT NULL)",
	"INSERT INTO schema_migrations VALUES (2, false)",
}

// ageDatabaseSQL makes the system catalogue say that nothing in this database was frozen for 1.7 billion transactions.
const ageDatabaseSQL = "UPDATE pg_database SET datfrozenxid = (txid_current() + 2594967296)::text::xid WHERE datname = current_database()"

// must is for clean-up functions, in which a test cannot fail any more.
func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// execInNewSession runs statements in a session that ends afterwards. Clean-up functions need that, because the test's context has ended,
// and so do tests that need the session's counters at once.
func execInNewSession(databaseURL string, statements ...string) {
	conn := must(pgx.Connect(context.Background(), databaseURL))
	for _, sql := range statements {
		must(conn.Exec(context.Background(), sql))
	}
	_ = conn.Close(context.Background())
}

func execSQL(tb testing.TB, conn *pgx.Conn, statements ...string) {
	tb.Helper()
	for _, sql := range statements {
		if _, err := conn.Exec(context.Background(), sql); err != nil {
			tb.Fatalf("%s: %v", sql, err)
		}
	}
}

// execInBackground runs a statement that waits. The end of the test cancels it.
func execInBackground(tb testing.TB, conn *pgx.Conn, sql string) {
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() {
		defer close(done)
		_, _ = conn.Exec(ctx, sql) // the statement ends because it is cancelled
	}()
	tb.Cleanup(func() { cancel(); <-done })
}

// urlForRole returns the URL for another role.
func urlForRole(tb testing.TB, databaseURL, role, password string) string {
	tb.Helper()
	u, err := url.Parse(databaseURL)
	if err != nil {
		tb.Fatal(err)
	}
	u.User = url.UserPassword(role, password)
	return u.String()
}

// createRole creates a role that may log in, and returns the URL of the same database for it.
func createRole(tb testing.TB, databaseURL, name string) string {
	tb.Helper()
	quoted := connect.QuoteIdent(name)
	execSQL(tb, clustertest.Connect(tb, databaseURL), "CREATE ROLE "+quoted+" LOGIN PASSWORD 'swordfish'")
	tb.Cleanup(func() {
		conn := must(pgx.Connect(context.Background(), databaseURL))
		must(conn.Exec(context.Background(), "DROP OWNED BY "+quoted))
		must(conn.Exec(context.Background(), "DROP ROLE "+quoted))
		_ = conn.Close(context.Background())
	})
	return urlForRole(tb, databaseURL, name, "swordfish")
}

// newTestReader returns a Reader with one database, which is named "orders".
func newTestReader(tb testing.TB, d Database) *Reader {
	tb.Helper()
	d.Target = ops.Target{Database: "orders", Environment: "production"}
	r, err := NewReader([]Database{d}, slog.New(slog.DiscardHandler))
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(r.Close)
	return r
}

func readStatus(tb testing.TB, r *Reader) Status {
	tb.Helper()
	s := r.Status(context.Background(), "orders")
	if s.Down != nil {
		tb.Fatalf("database is down: %s (%v), want a status", s.Down.Message, s.Down.Cause)
	}
	return s
}

// waitForStatus reads the status until a condition holds.
func waitForStatus(tb testing.TB, r *Reader, seen func(Status) bool) Status {
	tb.Helper()
	return pollUntil(tb, func() Status { return readStatus(tb, r) }, seen)
}

// statusFaults lists the sections that could not be read.
func statusFaults(s Status) (all []string) {
	for name, fault := range map[string]*ops.Error{
		"server": s.Server.Fault, "connections": s.Connections.Fault, "activity": s.Activity.Fault, "locks": s.Locks.Fault,
		"replication": s.Replication.Fault, "counters": s.Counters.Fault, "freeze": s.Wraparound.Fault, "checkpoints": s.Checkpoints.Fault,
		"migrations": s.MigrationHistory.Fault, "statements": s.Statements.Fault, "tables": s.Tables.Fault, "size": s.Size.Fault,
	} {
		if fault != nil {
			all = append(all, name+": "+fault.Message+" / "+fault.Hint+" / "+fmt.Sprint(fault.Cause))
		}
	}
	return all
}

func backendPID(conn *pgx.Conn) int { return int(conn.PgConn().PID()) }
