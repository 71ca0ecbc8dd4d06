package procedure_test

import (
	"context"
	"encoding/json"
	"os"
	"os/exec"
	"syscall"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/restore"
	"github.com/dbbot/dbbot/ops/backup/restore/load"
	"github.com/dbbot/dbbot/ops/backup/restore/procedure"
	"github.com/dbbot/dbbot/ops/backup/restore/verify"
	"github.com/dbbot/dbbot/ops/pg/scratchdb"
	. "github.com/dbbot/dbbot/ops/testkit/restoretest"
)

// childTaskVariable is the environment variable with the task of a child process, which runs a restore and is killed at
// a step.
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
	s := restore.Source{Backup: backup.Backup{Manifest: task.Manifest}}
	s.Store = MemoryStore{s.Backup.ID.FilePath(s.Backup.Archive.Name): raw}
	t := NewTarget(task.URL, task.Name)
	switch task.Operation {
	case "verify":
		_, err = verify.Backup(ctx, s, t, backup.VerifyByRestoring, IgnoreProgress)
	case "copy":
		_, err = load.CopyTables(ctx, s, t, scratchdb.TableSelection{IsUsed: func(string, string) bool { return true }})
	case "into":
		_, err = restoreInto(ctx, s, t, IgnoreProgress)
	case "over":
		_, err = restoreOver(ctx, s, t, IgnoreProgress)
	case "undo":
		_, err = procedure.UndoReplacement(ctx, t, task.RetainedName, IgnoreProgress)
	}
	if err != nil {
		panic(FormatErrorChain(err))
	}
}

// runUntilKilled runs a task in a child process, which ends with SIGKILL. It returns the process's own folder for
// temporary files, because other tests would clean up a common one.
func runUntilKilled(tb testing.TB, s restore.Source, task childTask) (folder string) {
	tb.Helper()
	folder = tb.TempDir()
	task.Manifest, task.Archive = s.Backup.Manifest, tb.TempDir()+"/archive"
	Must(tb, os.WriteFile(task.Archive, ArchiveBytes(s), 0o600))
	text, err := json.Marshal(task)
	Must(tb, err)
	cmd := exec.Command(os.Args[0])
	cmd.Env = append(os.Environ(), childTaskVariable+"="+string(text), "TMPDIR="+folder)
	out, err := cmd.CombinedOutput()
	status, ok := cmd.ProcessState.Sys().(syscall.WaitStatus)
	if !ok || !status.Signaled() || status.Signal() != syscall.SIGKILL {
		tb.Fatalf("child = %v: %s\nwant it killed by SIGKILL", err, out)
	}
	return folder
}
