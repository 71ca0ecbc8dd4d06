package runner

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup/restore/dbserver"
	"github.com/dbbot/dbbot/ops/pg/privateserver"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

func TestMain(m *testing.M) { os.Exit(clustertest.Run(m)) }

func watchServer(t *testing.T, url string, diskBytes int64) *serverWatch {
	t.Helper()
	shop := Database{MonitorURL: ops.Secret(url), Room: dbserver.LiveSpace{DiskBytes: diskBytes}}
	watch := New(map[string]Database{"shop": shop}, nil, nil).newServerWatch("shop")
	t.Cleanup(watch.close)
	return watch
}

func TestBatchesStopOnlyIfKnownDiskIsNearlyFull(t *testing.T) {
	t.Parallel()
	url := clustertest.NewDatabase(t)
	for _, test := range []struct {
		diskBytes, reservedBytes int64
		wantsStop                bool
	}{{1 << 20, 1 << 20, true}, {1 << 20, 0, false}, {1 << 40, 1 << 20, false}, {0, 1 << 20, false}} {
		watch := watchServer(t, url, test.diskBytes)
		_, err := watch.check(t.Context(), test.reservedBytes)
		if (err != nil) != test.wantsStop || watch.err != nil {
			t.Errorf("%+v: got %v, and the failed look %v", test, err, watch.err)
		}
	}
}

// startReplica returns a session of a streaming replica.
func startReplica(t *testing.T, primary *privateserver.Cluster) *pgx.Conn {
	t.Helper()
	dir := clustertest.CreateServerDir(t)
	port := strconv.Itoa(clustertest.FreePort(t))
	data := filepath.Join(dir, "data")
	backup := exec.CommandContext(t.Context(), primary.Binaries.Path("pg_basebackup"), "--pgdata="+data,
		"--write-recovery-conf", "--checkpoint=fast", "--no-sync", "--dbname="+primary.URL("postgres"))
	if _, err := os.Stat(backup.Path); err != nil {
		t.Skip(err)
	}
	if output, err := backup.CombinedOutput(); err != nil {
		t.Fatalf("pg_basebackup: %v: %s", err, output)
	}

	server := exec.CommandContext(context.WithoutCancel(t.Context()), primary.Binaries.Path("postgres"), "-D", data,
		"-cport="+port, "-clisten_addresses=127.0.0.1", "-cunix_socket_directories=", "-cmax_connections=1000")
	server.Dir = dir
	server.SysProcAttr = clustertest.UnprivilegedProcessAttrs(t, dir)
	clustertest.StartProcess(t, server, "ready to accept read-only", syscall.SIGINT)
	return clustertest.Connect(t, strings.Replace(primary.URL("postgres"), ":"+strconv.Itoa(primary.Port), ":"+port, 1))
}

func TestBatchesWaitWhileReplicaLags(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	primary := clustertest.Start(t, map[string]string{"wal_level": "replica", "max_wal_senders": "4"})
	url := primary.URL("postgres")
	clustertest.Exec(t, url, "CREATE TABLE things ()")
	replica := startReplica(t, primary)
	watch := watchServer(t, url, 0)

	for _, step := range []struct {
		function  string
		wantsWait bool
	}{{"pg_is_in_recovery", false}, {"pg_wal_replay_pause", true}, {"pg_wal_replay_resume", false}} {
		_, err := replica.Exec(t.Context(), "SELECT "+step.function+"()")
		testkit.FailOnError(t, err)
		clustertest.WaitUntil(t, "the answer after "+step.function, func() bool {
			clustertest.Exec(t, url, "INSERT INTO things DEFAULT VALUES")
			watch.checkedAt = time.Time{}
			waitsFor, err := watch.check(t.Context(), 0)
			return err == nil && watch.err == nil && strings.Contains(waitsFor, "replica") == step.wantsWait
		})
	}
}
