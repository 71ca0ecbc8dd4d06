package postgres

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/postgres/privateserver"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// restartableServer is a server that a test can stop and start again, unlike the shared ones.
type restartableServer struct {
	binaries privateserver.Binaries
	dir      string
	port     int
	attrs    *syscall.SysProcAttr
}

func newRestartableServer(t *testing.T, c *privateserver.Cluster) restartableServer {
	t.Helper()
	s := restartableServer{binaries: c.Binaries, dir: createServerDir(t), port: clustertest.FreePort(t)}
	s.attrs = unprivilegedProcessAttrs(t, s.dir)
	initdb := exec.Command(c.Binaries.Path("initdb"), "--pgdata="+s.dataDir(), "--username=postgres", "--auth=trust",
		"--no-locale", "--no-sync")
	initdb.Dir, initdb.SysProcAttr = s.dir, s.attrs
	if out, err := initdb.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	return s
}

func createServerDir(t *testing.T) string {
	t.Helper()
	dir, err := os.MkdirTemp("", "dbbot-server-")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	return dir
}

// copyAsReplica copies a stopped server. The copy streams from it when both run.
func (r restartableServer) copyAsReplica(t *testing.T) restartableServer {
	t.Helper()
	other := restartableServer{binaries: r.binaries, dir: createServerDir(t), port: clustertest.FreePort(t)}
	err := errors.Join(
		os.CopyFS(other.dataDir(), os.DirFS(r.dataDir())), os.Chmod(other.dataDir(),
			0o700), os.WriteFile(filepath.Join(other.dataDir(), "standby.signal"), nil, 0o600),
		os.WriteFile(filepath.Join(other.dataDir(), "postgresql.auto.conf"),
			[]byte("primary_conninfo = 'host=127.0.0.1 user=postgres port="+strconv.Itoa(r.port)+"'\nprimary_slot_name = 'for_the_replica'\n"), 0o600))
	if err != nil {
		t.Fatal(err)
	}
	other.attrs = unprivilegedProcessAttrs(t, other.dir)
	return other
}

func (r restartableServer) dataDir() string { return filepath.Join(r.dir, "data") }

func (r restartableServer) url() string {
	return fmt.Sprintf("postgres://postgres@127.0.0.1:%d/postgres?sslmode=disable", r.port)
}

func (r restartableServer) start(t *testing.T) (stop func()) {
	t.Helper()
	server := exec.Command(r.binaries.Path("postgres"), "-D", r.dataDir(), "-cport="+strconv.Itoa(r.port),
		"-clisten_addresses=127.0.0.1",
		"-cunix_socket_directories="+r.dir, "-clog_destination=stderr", "-clogging_collector=off", "-clc_messages=C", "-cfsync=off", "-cshared_preload_libraries=pg_stat_statements")
	server.Dir, server.SysProcAttr = r.dir, r.attrs
	return startProcess(t, server, "system is ready to accept", syscall.SIGINT)
}

// After a restart of the server, the next read works although dbbot has kept a connection.
func TestStatusReconnectsAfterRestartAndCrash(t *testing.T) {
	clustertest.SkipIfShort(t)
	forEachVersion(t, func(t *testing.T, c *privateserver.Cluster) {
		s := newRestartableServer(t, c)
		stop := s.start(t)
		r := newTestReader(t, Database{URL: ops.Secret(s.url())})
		first := readStatus(t, r)

		stop()
		stop = s.start(t)
		if second := readStatus(t, r); second.Server.Value.BackendPID == first.Server.Value.BackendPID {
			t.Errorf("server after a restart = %+v, want a new backend pid", second.Server)
		}

		stop()
		if down := r.Status(t.Context(), "orders").Down; down == nil || down.Message != "orders is unreachable: nothing listens at the address in its URL." {
			t.Errorf("stopped server: down = %+v, want that nothing listens", down)
		}
		s.start(t)
		readStatus(t, r)

		crashServer(t, s.url())
		readStatus(t, r)
	})
}

// crashServer kills a session with SIGKILL, so that PostgreSQL ends all others and recovers. It waits until the recovery is
// complete.
func crashServer(t *testing.T, databaseURL string) {
	t.Helper()
	victim, witness := clustertest.Connect(t, databaseURL), clustertest.Connect(t, databaseURL)
	if err := syscall.Kill(backendPID(victim), syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	watcher, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	for witness.Ping(watcher) == nil { // new sessions are accepted until the server has ended the old ones
	}
	for watcher.Err() == nil {
		if conn, err := pgx.Connect(watcher, databaseURL); err == nil {
			_ = conn.Close(watcher)
			return
		}
	}
	t.Fatal("the server accepts no connections after the crash, want it recovered")
}
