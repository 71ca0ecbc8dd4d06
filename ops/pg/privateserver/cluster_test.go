package privateserver

import (
	"bufio"
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"strings"
	"syscall"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops/testkit"
)

// holdClusterVariable is a variable that makes this test binary start a cluster, print its directory and wait until the test kills it. If the value
// is a path, the cluster is persistent and uses that folder.
const holdClusterVariable = "DBBOT_TEST_HOLD_CLUSTER"

func TestMain(m *testing.M) {
	if os.Getenv(holdClusterVariable) == "" {
		os.Exit(m.Run())
	}
	startCluster := func() (*Cluster, error) { return StartTemporary(context.Background(), Options{}) }
	if dir := os.Getenv(holdClusterVariable); filepath.IsAbs(dir) {
		startCluster = func() (*Cluster, error) { return StartOrCreatePersistent(context.Background(), dir) }
	}
	c, err := startCluster()
	if err != nil {
		os.Stderr.WriteString(err.Error())
		os.Exit(1)
	}
	os.Stdout.WriteString(c.Dir + "\n")
	select {}
}

func startTestCluster(t *testing.T, o Options) *Cluster {
	t.Helper()
	c, err := StartTemporary(t.Context(), o)
	testkit.FailOnError(t, err)
	t.Cleanup(func() {
		if err := c.StopAndRemoveIfTemporary(); err != nil {
			t.Error(err)
		}
	})
	return c
}

func TestPrivateServerStartsWithGivenSettings(t *testing.T) {
	c := startTestCluster(t, Options{Settings: map[string]string{"max_connections": "17"}})
	conn, err := pgx.Connect(t.Context(), c.URL("postgres"))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close(t.Context())
	var got string
	if err := conn.QueryRow(t.Context(), "SHOW max_connections").Scan(&got); err != nil || got != "17" {
		t.Errorf("max_connections is %q, %v; want 17", got, err)
	}
}

func TestPrivateServerStartsInFolderWithLongPath(t *testing.T) {
	testkit.SkipIfShort(t)
	dir, err := os.MkdirTemp("", strings.Repeat("long-", 25))
	if err := errors.Join(err, os.Chmod(dir, 0o755)); err != nil { // the server may run as another user
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	t.Setenv("TMPDIR", dir)

	if c := startTestCluster(t, Options{}); !strings.HasPrefix(c.Dir, dir) {
		t.Errorf("folder = %s, want one in %s", c.Dir, dir)
	}
}

func TestTemplateCopiesHaveDifferentSystemIdentifiers(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	startTestCluster(t, Options{}) // skips the test if no server is installed
	template, err := CreateTemporary(t.Context(), Options{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = template.StopAndRemoveIfTemporary() })
	seen := map[int64]bool{}
	for range 2 {
		conn, err := pgx.Connect(t.Context(), startTestCluster(t, Options{Template: template}).URL("postgres"))
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close(t.Context())
		var id int64
		err = conn.QueryRow(t.Context(), "SELECT system_identifier FROM pg_control_system()").Scan(&id)
		if err != nil || seen[id] || id <= 0 {
			t.Errorf("identifier = %d, %v, want a positive one that is not in %v", id, err, seen)
		}
		seen[id] = true
	}
}

func TestCopyOfRunningServerHasItsData(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	original := startTestCluster(t, Options{})
	conn, err := pgx.Connect(t.Context(), original.URL("postgres"))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close(t.Context())
	if _, err := conn.Exec(t.Context(), "CREATE DATABASE shop"); err != nil {
		t.Fatal(err)
	}
	copied, err := pgx.Connect(t.Context(),
		startTestCluster(t, Options{Binaries: original.Binaries, Template: original}).URL("shop"))
	if err != nil {
		t.Fatal(err)
	}
	defer copied.Close(t.Context())
	if _, err := copied.Exec(t.Context(), "CREATE DATABASE mine"); err != nil {
		t.Fatal(err)
	}
	if _, err := conn.Exec(t.Context(), "CREATE DATABASE mine"); err != nil {
		t.Errorf("CREATE DATABASE on the original = %v, want no conflict with the copy", err)
	}
}

func TestPrivateServerRequiresPasswordAndHasPrivateDataDir(t *testing.T) {
	c := startTestCluster(t, Options{})
	if _, err := pgx.Connect(t.Context(), c.URLWithLogin("postgres", "guess", "postgres")); err == nil {
		t.Error("a wrong password was accepted, want an error")
	}
	if info, err := os.Stat(c.dataDir()); err != nil || info.Mode().Perm() != 0o700 {
		t.Errorf("the data directory's mode is %v, %v; want 0700", info.Mode().Perm(), err)
	}
}

func TestStoppingPrivateServerRemovesProcessAndDirectory(t *testing.T) {
	testkit.SkipIfShort(t)
	c := startTestCluster(t, Options{})
	pid := c.server.process.Pid
	if err := c.StopAndRemoveIfTemporary(); err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(c.Dir); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("%s still exists (%v), want it removed", c.Dir, err)
	}
	if isServerProcess(pid, c.dataDir()) {
		t.Errorf("process %d still runs, want it stopped", pid)
	}
}

func TestPrivateServerThatExitsEarlyIsReportedAtStart(t *testing.T) {
	testkit.SkipIfShort(t)
	startTestCluster(t, Options{}) // skips the test if no server is installed
	_, err := StartTemporary(t.Context(), Options{Settings: map[string]string{"shared_buffers": "plenty"}})
	if err == nil || !strings.Contains(err.Error(), "before it was ready") {
		t.Errorf("error = %v, want that the server ended before it was ready", err)
	}
}

func TestRemoveOrphanedServersCleansUpAfterKilledProcess(t *testing.T) {
	testkit.SkipIfShort(t)
	startTestCluster(t, Options{}) // a running cluster, which must stay
	holder := exec.Command(os.Args[0])
	holder.Env = append(os.Environ(), holdClusterVariable+"=1")
	out, err := holder.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := holder.Start(); err != nil {
		t.Fatal(err)
	}
	line, err := bufio.NewReader(out).ReadString('\n')
	if err != nil {
		t.Fatal(err)
	}
	dir := strings.TrimSpace(line)
	pid, ok := readPostmasterPID(filepath.Join(dir, "data"))
	if !ok {
		t.Fatal("no postmaster.pid in", dir)
	}
	_ = holder.Process.Signal(syscall.SIGKILL)
	_ = holder.Wait()
	_, failed := RemoveOrphanedServers() // RemoveOrphanedServers may fail for directories of other killed processes
	if _, err := os.Stat(dir); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("%s still exists (%v), want it removed", dir, failed)
	}
	if isServerProcess(pid, dir) {
		t.Errorf("process %d still runs, want it stopped", pid)
	}
}

func TestRemoveOrphanedServersSparesRunningCluster(t *testing.T) {
	testkit.SkipIfShort(t)
	c := startTestCluster(t, Options{})
	if _, err := RemoveOrphanedServers(); err != nil {
		t.Fatal(err)
	}
	conn, err := pgx.Connect(t.Context(), c.URL("postgres"))
	if err != nil {
		t.Fatal(err)
	}
	conn.Close(t.Context())
}

func TestPostgresInstallCommandUsesPackageManagerOfOperatingSystem(t *testing.T) {
	for name, tt := range map[string]struct {
		goos    string
		release string
		first   []string
		runs    bool
	}{
		"Debian":    {"linux", "ID=debian\n", []string{"apt-get", "update"}, true},
		"Mint":      {"linux", "ID=linuxmint\nID_LIKE=\"ubuntu debian\"\n", []string{"apt-get", "update"}, true},
		"Fedora":    {"linux", "ID=fedora\n", []string{"dnf", "install", "-y", "postgresql-server", "postgresql-contrib"}, false},
		"Alpine":    {"linux", "ID=alpine\n", []string{"apk", "add", "postgresql", "postgresql-contrib"}, false},
		"macOS":     {"darwin", "", []string{"brew", "install", "postgresql@17"}, false},
		"something": {"linux", "ID=plan9\n", nil, false},
	} {
		t.Run(name, func(t *testing.T) {
			file := filepath.Join(t.TempDir(), "os-release")
			if err := os.WriteFile(file, []byte(tt.release), 0o600); err != nil {
				t.Fatal(err)
			}
			got := installerFor(tt.goos, readOSRelease(file))
			var first []string
			if got.Commands != nil {
				first = got.Commands[0]
			}
			if !reflect.DeepEqual(first, tt.first) || got.Tested != tt.runs {
				t.Errorf("got %v, runs by itself %v; want %v, %v", first, got.Tested, tt.first, tt.runs)
			}
		})
	}
}

func TestServerLogKeepsLastLinesAndDetectsReadiness(t *testing.T) {
	l := newServerLog(nil)
	pieces := []string{"one\ntwo", " and more\n", strings.Repeat("x", 3*maxLineBytes) + "\n", "LOG:  " + readyLine[:20], readyLine[20:] + "\n"}
	for _, piece := range pieces {
		if n, err := l.Write([]byte(piece)); n != len(piece) || err != nil {
			t.Fatal(n, err)
		}
	}
	select {
	case <-l.ready:
	default:
		t.Error("ready is still open, want it closed")
	}
	lines := strings.Split(l.lastLines(), "\n")
	if lines[1] != "two and more" || len(lines[2]) > 2*maxLineBytes {
		t.Errorf("lines = %q, want pieces joined and the long line truncated", lines[:2])
	}
}
