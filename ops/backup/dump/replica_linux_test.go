package dump

import (
	"errors"
	"net"
	"net/url"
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
	"github.com/dbbot/dbbot/ops/pg/clients"
	"github.com/dbbot/dbbot/ops/pg/privateserver"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// A replica may cancel a dump and does not know the locks of the primary, so dbbot refuses it.
func TestBackupRefusesReplicaAndChoosesPrimary(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	primary := clustertest.Start(t, nil)
	w := newFixture(t, startReplica(t, primary))
	_, err := Preflight(t.Context(), w.Options)
	if userErr, ok := errors.AsType[*ops.Error](err); !ok || !strings.Contains(userErr.Message, "leads to a replica") || !strings.Contains(userErr.Hint, "target_session_attrs=read-write") {
		t.Errorf("error = %v, want a refusal of the replica with a hint", err)
	}
	w.expectNothingLeft(t)
	// If the URL names both servers, dbbot and pg_dump connect to the primary.
	u, err := url.Parse(w.URL.Reveal())
	if err != nil {
		t.Fatal(err)
	}
	u.Host += ",127.0.0.1:" + strconv.Itoa(primary.Port)
	w.URL = ops.Secret(u.String() + "&target_session_attrs=read-write")
	w.takeBackup(t)
}

// startReplica starts a streaming replica and returns the URL of its database postgres.
func startReplica(t *testing.T, primary *privateserver.Cluster) string {
	t.Helper()
	dir, err := os.MkdirTemp("", "dbbot-replica-")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	programs, err := clients.FindProgramsOrNewer(primary.Binaries.Major)
	testkit.FailOnError(t, err)
	adminURL := primary.URL("postgres")
	copied := exec.CommandContext(t.Context(), filepath.Join(filepath.Dir(programs.DumpPath), "pg_basebackup"), "--pgdata="+dir+"/data", "--write-recovery-conf", "--checkpoint=fast", "--no-sync", "--dbname="+adminURL)
	if _, err := os.Stat(copied.Path); err != nil {
		t.Skip(err)
	}
	if out, err := copied.CombinedOutput(); err != nil {
		t.Fatalf("pg_basebackup = %v, want success: %s", err, out)
	}
	port := strconv.Itoa(clustertest.FreePort(t))
	server := exec.Command(primary.Binaries.Path("postgres"), "-D", dir+"/data", "-cport="+port, "-clisten_addresses=127.0.0.1", "-cunix_socket_directories="+dir, "-cmax_connections=1000") // not less than on the primary
	server.Dir, server.SysProcAttr = dir, &syscall.SysProcAttr{Pdeathsig: syscall.SIGINT, Credential: clustertest.UnprivilegedProcessAttrs(t, dir).Credential}
	if err := server.Start(); err != nil {
		t.Fatal(err)
	}
	ended := make(chan struct{})
	go func() { _ = server.Wait(); close(ended) }()
	t.Cleanup(func() { _ = server.Process.Signal(syscall.SIGINT); <-ended })
	u, err := url.Parse(adminURL)
	if err != nil {
		t.Fatal(err)
	}
	u.Host = net.JoinHostPort("127.0.0.1", port)
	for {
		conn, err := pgx.Connect(t.Context(), u.String())
		if err == nil {
			_ = conn.Close(t.Context())
			return u.String()
		}
		select {
		case <-ended:
			t.Fatalf("the replica ended, want it to accept connections: %v", err)
		case <-time.After(50 * time.Millisecond):
		}
	}
}
