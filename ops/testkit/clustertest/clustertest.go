// Package clustertest provides real PostgreSQL servers for tests. Start with Run and NewDatabase in clustertest.go.
//
// Its tests are in ops/testkit/hosted.
package clustertest

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"maps"
	"net"
	"net/url"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/privateserver"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/text/secrets"
)

var sharedServer struct {
	once    sync.Once
	cluster *privateserver.Cluster
	err     error
	names   atomic.Int64

	mu    sync.Mutex
	admin *pgx.Conn // creates and drops databases; a connection for each statement would take longer than the statement
}

// defaultParallelTests is the default for -parallel. It is higher than the number of processors, because tests mostly wait for servers.
const defaultParallelTests = "4"

// WantsAllTests reports whether DBBOT_TEST_ALL is set. Call it inside a test: go test caches results by the environment variables that a
// test has read.
func WantsAllTests() bool { return os.Getenv("DBBOT_TEST_ALL") != "" }

// Run is for a package's TestMain: os.Exit(clustertest.Run(m)). It stops the servers that the tests share.
func Run(m *testing.M) int {
	setFlagDefault("test.parallel", defaultParallelTests)
	flag.Parse()
	code := m.Run()
	if sharedServer.admin != nil {
		_ = sharedServer.admin.Close(context.Background()) // ignore the error, because the server stops now
	}
	clusters := slices.Concat(pooledServers.all, templateClusters.own)
	if sharedServer.cluster != nil {
		clusters = append(clusters, sharedServer.cluster)
	}
	for _, c := range clusters {
		if err := c.StopAndRemoveIfTemporary(); err != nil {
			fmt.Fprintln(os.Stderr, "the tests' PostgreSQL did not end:", err)
			code = 1
		}
	}
	return code
}

// setFlagDefault sets a flag unless the command line does.
func setFlagDefault(name, value string) {
	if f := flag.Lookup(name); f.Value.String() == f.DefValue {
		if err := f.Value.Set(value); err != nil {
			panic(err)
		}
	}
}

// NewDatabase creates an empty database on the server that the package's tests share, and returns the superuser's URL. The database is
// dropped at the end of the test. The package needs a TestMain that calls Run.
func NewDatabase(tb testing.TB) string {
	tb.Helper()
	return newDatabaseFrom(tb, "template1")
}

// Template is a database that the first test creates and each test copies, which is faster than creating its content again. Fill must close
// its connections.
type Template struct {
	Fill func(tb testing.TB, databaseURL string)

	once sync.Once
	name string // empty if Fill has failed
}

// NewDatabase returns the superuser's URL of a copy, which is dropped at the end of the test.
func (t *Template) NewDatabase(tb testing.TB) string {
	tb.Helper()
	t.once.Do(func() {
		name := createDatabase(tb, "template1")
		t.Fill(tb, sharedServer.cluster.URL(name))
		t.name = name
	})
	if t.name == "" {
		tb.Fatal("the template was not made: see the first test that needed it")
	}
	return newDatabaseFrom(tb, t.name)
}

// NewRole creates a role that may log in, and returns its name and its URL for the same database. A number makes the name unique. rights
// are further options of CREATE ROLE: "CREATEDB IN ROLE pg_monitor".
func NewRole(tb testing.TB, databaseURL, name, rights string) (uniqueName, roleURL string) {
	tb.Helper()
	const password = "swordfish"
	uniqueName = fmt.Sprintf("%s_%d", name, sharedServer.names.Add(1))
	Exec(tb, databaseURL, fmt.Sprintf("CREATE ROLE %s LOGIN PASSWORD '%s' %s", pgx.Identifier{uniqueName}.Sanitize(), SCRAMVerifier(password), rights))
	return uniqueName, URLForRole(tb, databaseURL, uniqueName, password)
}

func newDatabaseFrom(tb testing.TB, template string) string {
	tb.Helper()
	name := createDatabase(tb, template)
	tb.Cleanup(func() {
		// An error is no problem, because the server stops after the tests.
		if err := execAsAdmin("DROP DATABASE IF EXISTS " + name + " WITH (FORCE)"); err != nil {
			tb.Log("not dropped:", err)
		}
	})
	return sharedServer.cluster.URL(name)
}

func createDatabase(tb testing.TB, template string) (name string) {
	tb.Helper()
	sharedServer.once.Do(func() {
		sharedServer.cluster, sharedServer.err = StartWithoutCleanup(privateserver.Binaries{}, addDefaultSettings(nil))
	})
	testkit.FailOnError(tb, sharedServer.err)
	name = fmt.Sprintf("test_%d", sharedServer.names.Add(1))
	sql := CopyDatabaseSQL(sharedServer.cluster, template, name)
	if err := execAsAdmin(sql); err != nil {
		tb.Fatalf("%s: %v", sql, err)
	}
	return name
}

func CopyDatabaseSQL(server *privateserver.Cluster, template, name string) string {
	sql := "CREATE DATABASE " + name + " TEMPLATE " + template
	if server.Binaries.Major >= 15 {
		sql += " STRATEGY file_copy" // half the work if fsync is off; version 14 always does this
	}
	return sql
}

func execAsAdmin(sql string) (err error) {
	sharedServer.mu.Lock()
	defer sharedServer.mu.Unlock()
	ctx, cancel := context.WithTimeout(context.Background(), adminTimeout)
	defer cancel()
	if sharedServer.admin == nil || sharedServer.admin.IsClosed() { // a test may have terminated all sessions
		sharedServer.admin, err = pgx.Connect(ctx, sharedServer.cluster.URL("postgres"))
		if err != nil {
			sharedServer.admin = nil
			return err
		}
	}
	_, err = sharedServer.admin.Exec(ctx, sql)
	return err
}

const adminTimeout = time.Minute

// Start starts a server for this test only, and stops it at the end of the test. own has additional settings.
func Start(tb testing.TB, own map[string]string) *privateserver.Cluster {
	tb.Helper()
	return StartWithLog(tb, own, nil)
}

func StartWithLog(tb testing.TB, own map[string]string, log io.Writer) *privateserver.Cluster {
	tb.Helper()
	return StartVersion(tb, privateserver.Binaries{}, addDefaultSettings(own), log)
}

// StartVersion is StartWithLog for certain programs, and without default settings.
func StartVersion(tb testing.TB, b privateserver.Binaries, settings map[string]string, log io.Writer) *privateserver.Cluster {
	tb.Helper()
	c, err := startServer(b, settings, log)
	testkit.FailOnError(tb, err)
	stopAfterTest(tb, c)
	return c
}

// StartCopy starts a physical copy of a running server, with the same system identifier.
func StartCopy(tb testing.TB, original *privateserver.Cluster, own map[string]string) *privateserver.Cluster {
	tb.Helper()
	options := privateserver.Options{Template: original, Binaries: original.Binaries, Settings: addDefaultSettings(own)}
	c, err := privateserver.StartTemporary(tb.Context(), options)
	testkit.FailOnError(tb, err)
	stopAfterTest(tb, c)
	return c
}

func stopAfterTest(tb testing.TB, c *privateserver.Cluster) {
	tb.Cleanup(func() {
		if err := c.StopAndRemoveIfTemporary(); err != nil {
			tb.Error(err)
		}
	})
}

// binariesVariable names a folder with the server programs for the tests. By default, they use the newest installed version.
const binariesVariable = "DBBOT_TEST_POSTGRES"

func FindBinaries(ctx context.Context) (privateserver.Binaries, error) {
	if dir := os.Getenv(binariesVariable); dir != "" {
		return privateserver.InspectBinaries(ctx, dir)
	}
	return privateserver.FindNewestBinaries(ctx)
}

// StartWithoutCleanup starts a server that the caller has to stop. If b is empty, it uses the result of Binaries.
func StartWithoutCleanup(b privateserver.Binaries, settings map[string]string) (*privateserver.Cluster, error) {
	return startServer(b, settings, nil)
}

func startServer(b privateserver.Binaries, settings map[string]string, log io.Writer) (*privateserver.Cluster, error) {
	if b.Dir == "" {
		b.Dir = os.Getenv(binariesVariable)
	}
	template, err := findOrCreateTemplate(b)
	if err != nil {
		return nil, err
	}
	options := privateserver.Options{Settings: settings, Binaries: template.Binaries, Template: template, Log: log}
	c, err := privateserver.StartTemporary(context.Background(), options)
	if err != nil {
		return nil, err
	}
	if err := makeConnectionsCheap(c); err != nil {
		return nil, errors.Join(err, c.StopAndRemoveIfTemporary())
	}
	return c, nil
}

// makeConnectionsCheap speeds up connections, because tests open thousands. The first connection to template1 leaves a cache of the
// catalogue, which all copies inherit. A password with one hash iteration instead of 4096 saves much time under the race detector.
func makeConnectionsCheap(c *privateserver.Cluster) error {
	ctx, cancel := context.WithTimeout(context.Background(), adminTimeout)
	defer cancel()
	conn, err := pgx.Connect(ctx, c.URL("template1"))
	if err != nil {
		return err
	}
	defer conn.Close(ctx)
	u, err := url.Parse(c.URL("template1"))
	if err != nil {
		return err
	}
	password, _ := u.User.Password()
	_, err = conn.Exec(ctx, "ALTER ROLE postgres PASSWORD '"+SCRAMVerifier(password)+"'")
	return err
}

// SCRAMVerifier returns a verifier for CREATE ROLE instead of a password. It has only one iteration, so that logins are fast.
func SCRAMVerifier(password string) string {
	return secrets.SCRAMVerifier(password, []byte("the salt of tests"), 1)
}

// BenchmarkSize returns the amount of data for a benchmark: few if it runs only once, as a test that it works, and otherwise many.
func BenchmarkSize(many, few int) int {
	if flag.Lookup("test.benchtime").Value.String() == "1x" {
		return few
	}
	return many
}

func Exec(tb testing.TB, databaseURL string, statements ...string) {
	tb.Helper()
	conn := Connect(tb, databaseURL)
	for _, sql := range statements {
		if _, err := conn.Exec(tb.Context(), sql); err != nil {
			tb.Fatalf("%s: %v", sql, err)
		}
	}
	_ = conn.Close(context.Background()) // Connect closes it again, which has no effect
}

// Connect opens a connection and closes it at the end of the test.
func Connect(tb testing.TB, databaseURL string) *pgx.Conn {
	tb.Helper()
	conn, err := pgx.Connect(tb.Context(), databaseURL)
	testkit.FailOnError(tb, err)
	tb.Cleanup(func() { _ = conn.Close(context.Background()) })
	return conn
}

func QueryText(tb testing.TB, databaseURL, sql string) string {
	tb.Helper()
	conn := Connect(tb, databaseURL)
	var text string
	if err := conn.QueryRow(tb.Context(), sql).Scan(&text); err != nil {
		tb.Fatalf("%s: %v", sql, err)
	}
	_ = conn.Close(context.Background())
	return text
}

func URLForRole(tb testing.TB, databaseURL, role, password string) string {
	tb.Helper()
	u := parseURL(tb, databaseURL)
	u.User = url.UserPassword(role, password)
	return u.String()
}

// WaitUntil waits until isTrue returns true, and fails the test after three minutes.
func WaitUntil(tb testing.TB, condition string, isTrue func() bool) {
	tb.Helper()
	if !Poll(context.Background(), 3*time.Minute, isTrue) { // cleanups also wait, after the test's context has ended
		tb.Fatalf("timed out waiting until %s", condition)
	}
}

// Poll reports whether isTrue returns true within the timeout, and before ctx ends. Between two calls it pauses, so that the
// awaited work gets the processor. The pauses grow during a long wait.
func Poll(ctx context.Context, timeout time.Duration, isTrue func() bool) bool {
	for startedAt := time.Now(); !isTrue(); {
		waited := time.Since(startedAt)
		pause := min(10*time.Millisecond+waited/20, 100*time.Millisecond)
		if waited > timeout || !ops.Sleep(ctx, pause) {
			return false
		}
	}
	return true
}

func parseURL(tb testing.TB, databaseURL string) *url.URL {
	tb.Helper()
	u, err := url.Parse(databaseURL)
	testkit.FailOnError(tb, err)
	return u
}

func addDefaultSettings(own map[string]string) map[string]string {
	result := map[string]string{"shared_buffers": "16MB", "max_connections": "200"}
	maps.Copy(result, own)
	return result
}

// RequirePostgres fails the test if PostgreSQL is not installed, and says how to install it.
func RequirePostgres(tb testing.TB) {
	tb.Helper()
	_, err := FindBinaries(tb.Context())
	testkit.FailOnError(tb, err)
}

// UnusedAddress returns a loopback address at which nobody listens. It stays reserved until the end of the test, as the local address of a
// connection.
func UnusedAddress(tb testing.TB) string {
	tb.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	testkit.FailOnError(tb, err)
	conn, err := net.Dial("tcp", listener.Addr().String())
	testkit.FailOnError(tb, err)
	tb.Cleanup(func() { _ = conn.Close(); _ = listener.Close() })
	return conn.LocalAddr().String()
}
