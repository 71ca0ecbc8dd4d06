package pgtest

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

	"github.com/dbbot/dbbot/ops/pg/privateserver"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// RestartableServer is a server that a test can stop and start again, unlike the shared ones.
type RestartableServer struct {
	binaries privateserver.Binaries
	dir      string
	port     int
	attrs    *syscall.SysProcAttr
}

func NewRestartableServer(t *testing.T, c *privateserver.Cluster) RestartableServer {
	t.Helper()
	s := RestartableServer{binaries: c.Binaries, dir: clustertest.CreateServerDir(t), port: clustertest.FreePort(t)}
	s.attrs = clustertest.UnprivilegedProcessAttrs(t, s.dir)
	initdb := exec.Command(c.Binaries.Path("initdb"), "--pgdata="+s.DataDir(), "--username=postgres", "--auth=trust",
		"--no-locale", "--no-sync")
	initdb.Dir, initdb.SysProcAttr = s.dir, s.attrs
	if out, err := initdb.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	return s
}

// copyAsReplica copies a stopped server. The copy streams from it when both run.
func (r RestartableServer) copyAsReplica(t *testing.T) RestartableServer {
	t.Helper()
	other := RestartableServer{binaries: r.binaries, dir: clustertest.CreateServerDir(t), port: clustertest.FreePort(t)}
	err := errors.Join(
		os.CopyFS(other.DataDir(), os.DirFS(r.DataDir())), os.Chmod(other.DataDir(),
			0o700), os.WriteFile(filepath.Join(other.DataDir(), "standby.signal"), nil, 0o600),
		os.WriteFile(filepath.Join(other.DataDir(), "postgresql.auto.conf"),
			[]byte("primary_conninfo = 'host=127.0.0.1 user=postgres port="+strconv.Itoa(r.port)+"'\nprimary_slot_name = 'for_the_replica'\n"), 0o600))
	testkit.FailOnError(t, err)
	other.attrs = clustertest.UnprivilegedProcessAttrs(t, other.dir)
	return other
}

func (r RestartableServer) DataDir() string { return filepath.Join(r.dir, "data") }

func (r RestartableServer) URL() string {
	return fmt.Sprintf("postgres://postgres@127.0.0.1:%d/postgres?sslmode=disable", r.port)
}

func (r RestartableServer) Start(t *testing.T) (stop func()) {
	t.Helper()
	server := exec.Command(r.binaries.Path("postgres"), "-D", r.DataDir(), "-cport="+strconv.Itoa(r.port),
		"-clisten_addresses=127.0.0.1",
		"-cunix_socket_directories="+r.dir, "-clog_destination=stderr", "-clogging_collector=off",
		"-clc_messages=C", "-cfsync=off", "-cshared_preload_libraries=pg_stat_statements")
	server.Dir, server.SysProcAttr = r.dir, r.attrs
	return clustertest.StartProcess(t, server, "system is ready to accept", syscall.SIGINT)
}

// CrashServer kills a session with SIGKILL, so that PostgreSQL ends all others and recovers. It waits until the recovery is
// complete.
func CrashServer(t *testing.T, databaseURL string) {
	t.Helper()
	victim, witness := clustertest.Connect(t, databaseURL), clustertest.Connect(t, databaseURL)
	testkit.FailOnError(t, syscall.Kill(BackendPID(victim), syscall.SIGKILL))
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

// StartPrimaryAndReplica starts a server and a streaming replica of it, and returns the URL of the same database on each.
func StartPrimaryAndReplica(t *testing.T, c *privateserver.Cluster, more ...string) (primary, replica string) {
	t.Helper()
	first := NewRestartableServer(t, c)
	stop := first.Start(t)
	clustertest.Exec(t, first.URL(), append(ShopSQL[:len(ShopSQL):len(ShopSQL)], more...)...)
	stop()
	second := first.copyAsReplica(t)
	first.Start(t)
	clustertest.Exec(t, first.URL(), "SELECT pg_create_physical_replication_slot('for_the_replica', true)")
	second.Start(t)
	return first.URL(), second.URL()
}
