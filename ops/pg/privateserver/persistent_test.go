package privateserver

import (
	"bufio"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops/testkit"
)

// A killed process leaves no server, and the next process finds everything that was committed.
func TestPersistentServerKeepsDataAfterOwnerIsKilled(t *testing.T) {
	testkit.SkipIfShort(t)
	testkit.SkipUnlessLinux(t, "ending a process with its parent")
	t.Parallel()
	startTestCluster(t, Options{}) // skips the test if no server is installed
	dir := filepath.Join(createAccessibleDir(t), "postgres")
	holder := exec.Command(os.Args[0])
	holder.Env = append(os.Environ(), holdClusterVariable+"="+dir)
	out, err := holder.StdoutPipe()
	if err == nil {
		err = holder.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	if line, err := bufio.NewReader(out).ReadString('\n'); err != nil || strings.TrimSpace(line) != dir {
		t.Fatalf("directory = %q, %v, want %s", line, err, dir)
	}
	conn, err := pgx.Connect(t.Context(), PersistentURL(dir).Reveal())
	if err != nil {
		t.Fatal(err)
	}
	if _, err := conn.Exec(t.Context(), "CREATE TABLE record AS SELECT 42 AS entry"); err != nil {
		t.Fatal(err)
	}
	if _, err := StartOrCreatePersistent(t.Context(), dir); !errors.Is(err, ErrInUse) {
		t.Errorf("second start: error = %v, want ErrInUse", err)
	}
	pid, _ := readPostmasterPID(filepath.Join(dir, "data"))
	_ = holder.Process.Signal(syscall.SIGKILL)
	_ = holder.Wait()
	for end := time.Now().Add(fastShutdownTimeout); isServerProcess(pid, dir); time.Sleep(20 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatal("the server of a killed process still runs, want it stopped")
		}
	}
	restarted, err := StartOrCreatePersistent(t.Context(), dir)
	if err != nil {
		t.Fatal(err)
	}
	defer restarted.StopAndRemoveIfTemporary()
	var entry int
	if conn, err = pgx.Connect(t.Context(), PersistentURL(dir).Reveal()); err == nil {
		err = conn.QueryRow(t.Context(), "SELECT entry FROM record").Scan(&entry)
	}
	if err != nil || entry != 42 {
		t.Errorf("entry = %d, %v, want 42", entry, err)
	}
}

func TestPersistentServerIsReachableInFolderWithSpaces(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	startTestCluster(t, Options{}) // skips the test if no server is installed

	parent, err := os.MkdirTemp("/tmp", "a b+c%20&é ") // the folder of the test is too long for a socket
	testkit.FailOnError(t, err)
	t.Cleanup(func() { testkit.FailOnError(t, os.RemoveAll(parent)) })
	testkit.FailOnError(t, os.Chmod(parent, 0o755))

	dir := filepath.Join(parent, "postgres")
	cluster, err := StartOrCreatePersistent(t.Context(), dir)
	testkit.FailOnError(t, err)
	t.Cleanup(func() { testkit.FailOnError(t, cluster.StopAndRemoveIfTemporary()) })

	conn, err := pgx.Connect(t.Context(), PersistentURL(dir).Reveal())
	testkit.FailOnError(t, err)
	testkit.FailOnError(t, conn.Close(t.Context()))
}

// createAccessibleDir returns a folder that the account can enter that runs servers for root.
func createAccessibleDir(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	if err := os.Chmod(filepath.Dir(dir), 0o755); err != nil {
		t.Fatal(err)
	}
	return dir
}
