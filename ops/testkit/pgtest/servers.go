// Package pgtest has the servers, databases and sessions that the tests of ops/status/postgres and of its subjects share. Unlike
// with clustertest alone, each test has a whole server to itself while it runs. Read servers.go first.
package pgtest

import (
	"context"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/dbbot/dbbot/ops/pg/privateserver"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// DBBOT_POSTGRES_BINARIES is a list of folders with server programs, one for each version. If it is set, only the tests that
// depend on the version run, once for each folder. Otherwise, all tests run with one version.
const binariesVariable = "DBBOT_POSTGRES_BINARIES"

// AnswerTimeout is for tests that are not about time. It is longer than the default, because the machine may be busy.
const AnswerTimeout = 20 * time.Second

// Tests run in parallel. Each uses a server alone, because it reads the state of the whole server. Later tests reuse the
// server, so a test that changes the server itself calls ForEachVersionOnOwnServer.
var (
	poolsByBinaries sync.Map // by folder of the server programs
	serversByTest   sync.Map // by test
)

// ServerSettings are the settings of the pooled servers.
var ServerSettings = map[string]string{
	"shared_buffers":           "16MB",
	"shared_preload_libraries": "pg_stat_statements", "max_connections": "30", "max_prepared_transactions": "5",
	"wal_level": "logical", "track_activity_query_size": "16kB", "autovacuum": "off",
}

// Main is the TestMain of a package that uses these servers. It also fails if a goroutine is left.
func Main(m *testing.M) {
	code := clustertest.Run(m)
	if err := goleak.Find(); err != nil && code == 0 {
		fmt.Fprintln(os.Stderr, err)
		code = 1
	}
	os.Exit(code)
}

// ForEachVersion runs a test on every installed version.
func ForEachVersion(t *testing.T, test func(*testing.T, *privateserver.Cluster)) {
	t.Parallel()
	for _, b := range RequireBinaries(t) {
		t.Run(fmt.Sprintf("PostgreSQL %d", b.Major), func(t *testing.T) { test(t, takePooledServer(t, b)) })
	}
}

// ForEachVersionOnOwnServer is ForEachVersion for a test that changes settings, slots, prepared transactions or superusers
// of the server. No later test gets that server.
func ForEachVersionOnOwnServer(t *testing.T, test func(*testing.T, *privateserver.Cluster)) {
	t.Parallel()
	for _, b := range RequireBinaries(t) {
		t.Run(fmt.Sprintf("PostgreSQL %d", b.Major), func(t *testing.T) { test(t, StartOwnServer(t, b, ServerSettings)) })
	}
}

func hasChosenVersions() bool { return os.Getenv(binariesVariable) != "" }

// TakeServer is for tests that do not depend on the version. A test always gets the same server.
func TakeServer(tb testing.TB) *privateserver.Cluster {
	tb.Helper()
	if hasChosenVersions() {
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
	return takePooledServer(tb, RequireBinaries(tb)[0])
}

// RequireBinaries returns the programs of each version. It fails the test if none is installed.
func RequireBinaries(tb testing.TB) []privateserver.Binaries {
	tb.Helper()
	all, err := findInstalledBinaries()
	testkit.FailOnError(tb, err)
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

// StartOwnServer returns a server that no other test uses.
func StartOwnServer(tb testing.TB, b privateserver.Binaries, settings map[string]string) *privateserver.Cluster {
	tb.Helper()
	return clustertest.StartVersion(tb, b, settings, nil)
}

func takePooledServer(tb testing.TB, b privateserver.Binaries) *privateserver.Cluster {
	tb.Helper()
	pool, _ := poolsByBinaries.LoadOrStore(b.Dir, &clustertest.Pool{Binaries: b, Settings: ServerSettings})
	c := pool.(*clustertest.Pool).TakeServer(tb)
	serversByTest.Store(tb.Name(), c)
	tb.Cleanup(func() { serversByTest.Delete(tb.Name()) })
	return c
}
