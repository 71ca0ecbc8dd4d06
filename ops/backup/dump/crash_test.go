package dump

import (
	"context"
	"encoding/json"
	"errors"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup/store"
	"github.com/dbbot/dbbot/ops/backup/workdir"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// childTaskVariable is the environment variable with the task of a child process, which takes a backup until it is killed.
const childTaskVariable = "DBBOT_DUMP_CHILD"

// childTask describes what the child process does.
type childTask struct {
	URL, Dir, Step string
	Parallel       int
	MaxFileBytes   uint64 // limit for the size of a file in bytes; 0: none
}

// runChildTask takes a backup and kills itself with SIGKILL at a given step.
func runChildTask(text string) {
	var task childTask
	if err := json.Unmarshal([]byte(text), &task); err != nil {
		panic(err)
	}
	ctx := ops.WithCrashPoints(context.Background(), func(step string) {
		if step == task.Step {
			_ = syscall.Kill(os.Getpid(), syscall.SIGKILL)
			select {}
		}
	})
	if task.MaxFileBytes > 0 {
		signal.Ignore(syscall.SIGXFSZ)
		if err := syscall.Setrlimit(syscall.RLIMIT_FSIZE, &syscall.Rlimit{Cur: task.MaxFileBytes, Max: task.MaxFileBytes}); err != nil {
			panic(err)
		}
	}
	backupStore, err := store.Open(ctx, "file://"+task.Dir, nil)
	if err != nil {
		panic(err)
	}
	_, err = TakeBackup(ctx, Options{URL: ops.Secret(task.URL), Database: "orders", Store: backupStore, ParallelSessions: task.Parallel, timeouts: shortTimeouts()}, nil)
	if task.MaxFileBytes > 0 {
		os.Stdout.WriteString(err.Error())
		return
	}
	panic(err) // unreachable
}

// The process is killed at each step. No incomplete backup may be visible, the server must end all sessions, and the
// next RemoveOrphanedBackupParts must remove all remains and name them.
func TestKilledBackupIsInvisibleAndCleanedUpAtEachStep(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	for i, test := range []struct {
		step         string
		leftovers    string // part of the expected description of the files in the store
		wantComplete bool
	}{
		{"backup dumping", "archive.dump.zst", false},
		{"backup archived", "file orders/", false},
		{"backup checked", "archive.dump.zst of a backup that was never completed", false},
		{"backup manifest", "globals.sql.zst of a backup that was never completed", false},
		{"backup taken", "", true},
		// The remaining steps run only if all tests are requested.
		{"backup locked", "", false},
		{"backup snapshot", "", false},
		{"backup dumped", "archive.dump.zst", false},
		{"backup globals", "globals.sql.zst", false},
		{"backup listed", "", false},
	} {
		if i == 5 && !clustertest.WantsAllTests() {
			break
		}
		t.Run(test.step, func(t *testing.T) {
			t.Parallel()
			w := newFixture(t, largeShopTemplate.NewDatabase(t))
			leftovers := w.killAndCleanUp(t, childTask{Step: test.step}, test.wantComplete)
			if !strings.Contains(strings.Join(leftovers, "\n"), test.leftovers) || (test.leftovers == "") != (len(leftovers) == 0) && test.step != "backup listed" {
				t.Errorf("removed = %q, want %q", leftovers, test.leftovers)
			}
		})
	}
}

// With several sessions, a temporary folder remains, too. This test does not run in parallel, because other tests would
// see the folder.
func TestCleanupRemovesTempFolderOfKilledParallelBackup(t *testing.T) {
	w := newFixture(t, shopTemplate.NewDatabase(t))
	t.Setenv("TMPDIR", t.TempDir()) // after the start of the shared server, whose files must outlive this test
	if leftovers := w.killAndCleanUp(t, childTask{Step: "backup dumping", Parallel: 2}, false); !strings.Contains(strings.Join(leftovers, "\n"), "temporary folder") {
		t.Errorf("removed = %q, want the temporary folder", leftovers)
	}
	if tempFolders, _ := filepath.Glob(os.TempDir() + "/" + workdir.FolderPrefix + "*"); len(tempFolders) != 0 {
		t.Errorf("temporary folders = %v, want none", tempFolders)
	}
}

// killAndCleanUp runs a task that ends with SIGKILL. It returns what RemoveOrphanedBackupParts removes, and checks that a
// second call removes nothing.
func (f *fixture) killAndCleanUp(t *testing.T, task childTask, wantComplete bool) []string {
	t.Helper()
	task.URL, task.Dir = f.URL.Reveal(), f.dir
	runUntilKilled(t, task)
	f.expectNoSessions(t)
	if got := f.listManifests(t); (len(got) == 1) != wantComplete {
		t.Errorf("manifests = %q, want a complete backup: %t", got, wantComplete)
	}
	leftovers, err := RemoveOrphanedBackupParts(t.Context(), f.Options)
	if err != nil {
		t.Error(err)
	}
	if !wantComplete {
		f.expectNothingLeft(t)
	}
	if again, err := RemoveOrphanedBackupParts(t.Context(), f.Options); err != nil || len(again) != 0 {
		t.Errorf("second cleanup = %q, %v; want nothing removed", again, err)
	}
	return leftovers
}

// The kernel limits the size of the file, so that the real store fails in the middle of the archive.
func TestFileSizeLimitFailsBackupAndLeavesNothing(t *testing.T) {
	t.Parallel()
	w := newFixture(t, largeShopTemplate.NewDatabase(t))
	text, err := json.Marshal(childTask{URL: w.URL.Reveal(), Dir: w.dir, MaxFileBytes: 50000})
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command(os.Args[0])
	cmd.Env = append(os.Environ(), childTaskVariable+"="+string(text))
	out, err := cmd.CombinedOutput()
	if err != nil || !strings.Contains(string(out), "refused the backup of orders") || !strings.Contains(string(out), "Nothing was stored.") {
		t.Errorf("child = %v: %s\nwant that the store refused the backup and nothing was stored", err, out)
	}
	w.expectNothingLeft(t)
}

func (f *fixture) listManifests(t *testing.T) (names []string) {
	t.Helper()
	names, err := filepath.Glob(f.dir + "/orders/*/manifest.json")
	if err != nil {
		t.Fatal(err)
	}
	return names
}

// runUntilKilled runs a task in a child process, which ends with SIGKILL.
func runUntilKilled(t *testing.T, task childTask) {
	t.Helper()
	text, err := json.Marshal(task)
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command(os.Args[0])
	cmd.Env = append(os.Environ(), childTaskVariable+"="+string(text))
	out, err := cmd.CombinedOutput()
	if status, ok := cmd.ProcessState.Sys().(syscall.WaitStatus); !ok || !status.Signaled() || status.Signal() != syscall.SIGKILL {
		t.Fatalf("child = %v: %s\nwant it killed by SIGKILL", err, out)
	}
}

// RemoveOrphanedBackupParts ends the sessions of a backup if nobody holds the lock. It does not end sessions of a
// preflight or of other programs.
func TestCleanupEndsOnlyOrphanedBackupSessions(t *testing.T) {
	t.Parallel()
	url := newDatabase(t)
	w := newFixture(t, url)
	pid, _ := openSessionWith(t, url, "SET application_name = 'dbbot backup orders-20261123-030000-7f3a'; BEGIN; SELECT pg_export_snapshot()")
	for _, other := range []string{"dbbot backup preflight", "dbbot migration 7", "psql"} {
		openSessionWith(t, url, "SET application_name = '"+other+"'")
	}
	lock, lockSession := openSessionWith(t, url, "SELECT pg_advisory_lock("+lockKeySQL+")")
	if leftovers, err := RemoveOrphanedBackupParts(t.Context(), w.Options); err != nil || len(leftovers) != 0 {
		t.Errorf("removed while %s holds the lock = %q, %v; want nothing", lock, leftovers, err)
	}
	_ = lockSession.Close(t.Context())
	leftovers, err := RemoveOrphanedBackupParts(t.Context(), w.Options)
	if err != nil || len(leftovers) != 1 || !strings.HasPrefix(leftovers[0], pid+" (dbbot backup orders-20261123-030000-7f3a), connected since 20") {
		t.Errorf("removed = %q, %v; want only %s", leftovers, err, pid)
	}
	conn := clustertest.Connect(t, url)
	if got := queryText(t, conn, "SELECT string_agg(application_name, ' ' ORDER BY application_name) FROM pg_stat_activity WHERE datname = current_database() AND pid <> pg_backend_pid() AND application_name <> '' AND state = 'idle'"); got != "dbbot backup preflight dbbot migration 7 psql" {
		t.Errorf("remaining sessions = %s, want those of the preflight, the migration and psql", got)
	}
}

// If another installation uses the same store, a folder without a manifest may be its backup in progress.
func TestCleanupSparesUploadsInStoreOfAnotherInstallation(t *testing.T) {
	t.Parallel()
	w := newFixture(t, shopTemplate.NewDatabase(t))
	w.takeBackup(t)
	started := filepath.Join(w.dir, "orders", "orders-20261123-030000-7f3a", "archive.dump")
	for _, environment := range []string{"staging", "production"} {
		if err := errors.Join(os.MkdirAll(filepath.Dir(started), 0o700), os.WriteFile(started, []byte("PGDMP"), 0o600)); err != nil {
			t.Fatal(err)
		}
		w.Environment = environment
		leftovers, err := RemoveOrphanedBackupParts(t.Context(), w.Options)
		if _, statErr := os.Stat(started); err != nil || (statErr != nil) != (environment == "production") {
			t.Errorf("%s: removed = %q, %v, stat error %v; want the upload removed only in production",
				environment, leftovers, err, statErr)
		}
	}
}

const lockKeySQL = "110373905196914" // ops.DatabaseLockKey
