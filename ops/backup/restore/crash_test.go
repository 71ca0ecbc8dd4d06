package restore

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/inventory"
	"github.com/dbbot/dbbot/ops/backup/workdir"
	"github.com/dbbot/dbbot/ops/postgres/scratchdb"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// childTaskVariable is the environment variable with the task of a child process, which runs a restore and is killed at a step.
const childTaskVariable = "DBBOT_TEST_RESTORE"

type childTask struct {
	Operation, Step string
	Occurrence      int // the process is killed when it reaches the step for this time
	URL, Name       string
	Manifest        backup.Manifest
	Archive         string // path of the archive
	RetainedName    string
}

// runChildTask restores a backup as request 12 and kills itself with SIGKILL at the given step.
func runChildTask(text string) {
	var task childTask
	if err := json.Unmarshal([]byte(text), &task); err != nil {
		panic(err)
	}
	ctx := ops.WithCrashPoints(context.Background(), func(step string) {
		if step != task.Step {
			return
		}
		if task.Occurrence--; task.Occurrence == 0 {
			_ = syscall.Kill(os.Getpid(), syscall.SIGKILL)
			select {}
		}
	})
	raw, err := os.ReadFile(task.Archive)
	if err != nil {
		panic(err)
	}
	s := Source{Backup: backup.Backup{Manifest: task.Manifest}}
	s.Store = memoryStore{s.Backup.ID.FilePath(s.Backup.Archive.Name): raw}
	t := newTarget(task.URL, task.Name)
	switch task.Operation {
	case "verify":
		_, err = Verify(ctx, s, t, backup.VerifyByRestoring, ignoreProgress)
	case "copy":
		_, err = CopyTables(ctx, s, t, scratchdb.TableSelection{IsUsed: func(string, string) bool { return true }})
	case "into":
		_, err = restoreInto(ctx, s, t, ignoreProgress)
	case "over":
		_, err = restoreOver(ctx, s, t, ignoreProgress)
	case "undo":
		_, err = UndoReplacement(ctx, t, task.RetainedName, ignoreProgress)
	}
	if err != nil {
		panic(formatErrorChain(err))
	}
}

// runUntilKilled runs a task in a child process, which ends with SIGKILL. It returns the process's own folder for temporary
// files, because other tests would clean up a common one.
func runUntilKilled(tb testing.TB, s Source, task childTask) (folder string) {
	tb.Helper()
	folder = tb.TempDir()
	task.Manifest, task.Archive = s.Backup.Manifest, tb.TempDir()+"/archive"
	must(tb, os.WriteFile(task.Archive, s.archiveBytes(), 0o600))
	text, err := json.Marshal(task)
	must(tb, err)
	cmd := exec.Command(os.Args[0])
	cmd.Env = append(os.Environ(), childTaskVariable+"="+string(text), "TMPDIR="+folder)
	out, err := cmd.CombinedOutput()
	if status, ok := cmd.ProcessState.Sys().(syscall.WaitStatus); !ok || !status.Signaled() || status.Signal() != syscall.SIGKILL {
		tb.Fatalf("child = %v: %s\nwant it killed by SIGKILL", err, out)
	}
	return folder
}

// Whatever a killed process was doing, the next CleanUpAndFindRestoreOutcome repairs it and says what it did.
func TestCleanupRepairsRestoreKilledAtAnyStep(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	for i, test := range []struct {
		do, step     string
		at           int
		wantFinished bool
		wantRepair   string
	}{
		{"verify", "filling", 12, false, "an interrupted verification"},
		{"verify", "compared", 1, false, "an interrupted verification"},
		{"copy", "filling", 12, false, "an interrupted rehearsal"},
		{"copy", "copied", 1, false, "an interrupted rehearsal"}, // while the migrations run there
		{"into", "framed", 1, false, "an interrupted restore"},
		{"into", "renamed", 1, true, workdir.FolderPrefix},
		{"over", "closed", 1, false, "accepts connections again"},
		{"over", "emptied", 1, false, "accepts connections again"},
		{"over", "swapped", 1, true, workdir.FolderPrefix},
		// The remaining steps run only if all tests are requested.
		{"verify", "unpacked", 1, false, workdir.FolderPrefix},
		{"verify", "scratch named", 1, false, workdir.FolderPrefix},
		{"over", "marked", 1, false, "an interrupted restore"},
		{"verify", "scratch made", 1, false, "at once"},
		{"verify", "filling", 1, false, "an interrupted verification"},
		{"verify", "filling", 6, false, "an interrupted verification"},
		{"verify", "filling", 18, false, "an interrupted verification"},
		{"verify", "filled", 1, false, "an interrupted verification"},
		{"verify", "dropping", 1, false, "an interrupted verification"},
		{"into", "unpacked", 1, false, workdir.FolderPrefix},
		{"into", "scratch named", 1, false, workdir.FolderPrefix},
		{"into", "scratch made", 1, false, "at once"},
		{"into", "filling", 1, false, "an interrupted restore"},
		{"into", "filling", 6, false, "an interrupted restore"},
		{"into", "filling", 12, false, "an interrupted restore"},
		{"into", "filled", 1, false, "an interrupted restore"},
		{"into", "compared", 1, false, "an interrupted restore"},
		{"over", "unpacked", 1, false, workdir.FolderPrefix},
		{"over", "scratch made", 1, false, "at once"},
		{"over", "filling", 9, false, "an interrupted restore"},
		{"over", "filled", 1, false, "an interrupted restore"},
		{"over", "compared", 1, false, "an interrupted restore"},
		{"over", "framed", 1, false, "an interrupted restore"},
	} {
		if i == 9 && !clustertest.WantsAllTests() {
			break
		}
		t.Run(test.do+" "+test.step, func(t *testing.T) {
			t.Parallel()
			url, s := newChangedLiveDatabase(t, fmt.Sprintf("smith_%d", i))
			db := databaseName(t, url)
			want, wantProperties := readInventory(t, url)
			task := childTask{Operation: test.do, Step: test.step, Occurrence: test.at, URL: url, Name: db}
			if test.do == "into" {
				task.Name = "fresh"
			}
			folder := runUntilKilled(t, s, task)
			found, err := CleanUpAndFindRestoreOutcome(t.Context(), newTarget(url, task.Name))
			if repairs := strings.Join(append(found.Repairs, workdir.RemoveOrphanedFoldersIn(folder)...), " "); err != nil || found.IsFinished != test.wantFinished || !strings.Contains(repairs, test.wantRepair) {
				t.Fatalf("outcome = %+v, repairs %q, error %v; want finished: %t, and the repair %q",
					found, repairs, err, test.wantFinished, test.wantRepair)
			}
			if got := findLeftovers(t, urlForDatabase(t, url, "postgres")); got != "" {
				t.Errorf("leftovers = %s, want none", got)
			}
			if rest, err := filepath.Glob(folder + "/" + workdir.FolderPrefix + "*"); err != nil || len(rest) > 0 {
				t.Errorf("temporary folders = %v, %v; want none", rest, err)
			}
			if test.wantFinished {
				revertFinishedRun(t, url, found)
			}
			if n := queryText(t, url, "SELECT count(*)::text FROM pg_database WHERE datname = 'fresh' OR datname ~ '_(before|undone)_'"); n != "0" {
				t.Errorf("remaining databases = %s, want 0", n)
			}
			got, gotProperties := readInventory(t, url)
			if differences := inventory.Compare(want, got); len(differences) > 0 || gotProperties.Owner != wantProperties.Owner {
				t.Errorf("live database: differences = %q, owner = %s; want none, and %s",
					differences, gotProperties.Owner, wantProperties.Owner)
			}
		})
	}
}

// revertFinishedRun removes the results of a completed run.
func revertFinishedRun(t *testing.T, url string, found OrphanedRunOutcome) {
	t.Helper()
	if found.RetainedName == "" {
		clustertest.Exec(t, url, "DROP DATABASE "+found.Name)
		return
	}
	r, err := UndoReplacement(t.Context(), newTarget(url, found.Name), found.RetainedName, ignoreProgress)
	must(t, err)
	_, err = DropRetainedDatabase(t.Context(), newTarget(url, found.Name), r.RetainedName)
	must(t, err)
}

// If a process is killed while it undoes a restore, the live database is open and the replaced one still exists.
func TestKilledUndoLeavesLiveDatabaseOpenAndKeepsReplacedOne(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	url, s := newChangedLiveDatabase(t, "tailor")
	db := databaseName(t, url)
	before, _ := readInventory(t, url)
	r, err := restoreOver(t.Context(), s, newTarget(url, db), ignoreProgress)
	must(t, err)
	for _, step := range []string{"marked", "closed", "emptied", "swapped"} {
		runUntilKilled(t, s, childTask{Operation: "undo", Step: step, Occurrence: 1, URL: url, Name: db, RetainedName: r.RetainedName})
		found, err := CleanUpAndFindRestoreOutcome(t.Context(), newTarget(url, db))
		all, failed := ListReplacedDatabases(t.Context(), ops.Secret(url), db)
		must(t, failed)
		if err != nil || len(all) != 1 || all[0].IsUndone != (step == "swapped") || !found.IsFinished {
			t.Errorf("%s: outcome = %+v, replaced databases = %+v, error %v; want one, undone only after the swap",
				step, found, all, err)
		}
		got, _ := readInventory(t, url)
		if same := len(inventory.Compare(before, got)) == 0; same != (step == "swapped") {
			t.Errorf("%s: the previous database is live: %t, want that only after the swap", step, same)
		}
	}
	all, err := ListReplacedDatabases(t.Context(), ops.Secret(url), db)
	must(t, err)
	_, err = DropRetainedDatabase(t.Context(), newTarget(url, db), all[0].Name)
	must(t, err)
}
