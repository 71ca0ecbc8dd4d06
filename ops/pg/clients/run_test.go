package clients

import (
	"bytes"
	"context"
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// shellCommand returns a Command that runs a shell script.
func shellCommand(text string) Command { return Command{Path: "/bin/sh", Args: []string{"-c", text}} }

func TestClientProgramDeliversAllOutputToSlowWriter(t *testing.T) {
	defer goleak.VerifyNone(t, goleak.IgnoreCurrent())
	var out slowWriter
	zeros := shellCommand("head -c 3000000 /dev/zero")
	zeros.Stdout = &out
	if err := Run(t.Context(), zeros); err != nil || out.n != 3000000 {
		t.Errorf("output = %d bytes, %v; want 3000000", out.n, err)
	}
	var back bytes.Buffer
	err := Run(t.Context(), Command{Path: "/bin/cat", Stdin: strings.NewReader("over and back"), Stdout: &back})
	if err != nil || back.String() != "over and back" {
		t.Errorf("output = %q, %v; want the input", back.String(), err)
	}
}

// slowWriter needs longer for its first write than Run waits for stderr after the program has ended.
type slowWriter struct{ n int }

func (s *slowWriter) Write(p []byte) (int, error) {
	if s.n == 0 {
		time.Sleep(300 * time.Millisecond) // longer than stderrCloseTimeout
	}
	s.n += len(p)
	return len(p), nil
}

func TestClientProgramFailureHasExitCodeSignalAndStderr(t *testing.T) {
	defer goleak.VerifyNone(t, goleak.IgnoreCurrent())
	var lines []string
	c := shellCommand(`echo 'pg_dump: error: connection to "postgres://a:hunter2@b/c" failed' >&2; echo 'DETAIL: consequences' >&2; exit 3`)
	c.OnStderrLine = func(line string) { lines = append(lines, line) }
	err := Run(t.Context(), c)
	failure, ok := errors.AsType[*Failure](err)
	if !ok || failure.ExitCode != 3 || failure.Signal != 0 || failure.Program != "sh" || len(lines) != 2 {
		t.Fatalf("failure = %#v, %v, stderr %q; want exit code 3 of sh and 2 lines", failure, err, lines)
	}
	if want := `sh ended with status 3: connection to "postgres://a:***@b/c" failed`; failure.Error() != want {
		t.Errorf("error = %s, want %s", failure, want)
	}
	err = Run(t.Context(), shellCommand("kill -9 $$"))
	if failure, ok := errors.AsType[*Failure](err); !ok || failure.Signal != syscall.SIGKILL ||
		failure.Error() != "sh was ended by the signal killed" {
		t.Errorf("error = %v, want a failure by SIGKILL", err)
	}
	if err := Run(t.Context(), Command{Path: "/nowhere/pg_dump"}); err == nil ||
		!strings.Contains(err.Error(), "/nowhere/pg_dump cannot be started") {
		t.Errorf("error = %v, want that the program cannot be started", err)
	}
}

func TestClientProgramRunKeepsOnlyLastLinesOfStderr(t *testing.T) {
	defer goleak.VerifyNone(t, goleak.IgnoreCurrent())
	err := Run(t.Context(), shellCommand(`head -c 10000000 /dev/zero | tr '\0' x >&2; for i in $(seq 100); do echo "line $i" >&2; done; exit 1`))
	failure, _ := errors.AsType[*Failure](err)
	if failure == nil || len(failure.StderrTail) != maxTailLines || failure.StderrTail[maxTailLines-1] != "line 100" {
		t.Errorf("error = %v, want the last %d lines of stderr", err, maxTailLines)
	}
	for _, line := range failure.StderrTail {
		if len(line) > maxLineBytes {
			t.Errorf("line length = %d, want at most %d", len(line), maxLineBytes)
		}
	}
}

func TestClientProgramStderrMasksPasswordsAndRowValues(t *testing.T) {
	r := &stderrReader{}
	r.maskPassword("s3same")
	r.addLine("it was s3same all along\n")
	r.addLine("CONTEXT:  COPY people, line 5, column born: \"Ana's secret\"\n")
	r.addLine("COPY people, line 5: \"1\tAna's secret\"\n")
	for _, line := range r.lastLines {
		if strings.Contains(line, "s3same") || strings.Contains(line, "Ana") || !strings.Contains(line, "***") {
			t.Errorf("line = %q, want passwords and row values masked", line)
		}
	}
}

// Run ends a cancelled program with all its children, and returns the cause.
func TestCancelledClientProgramEndsWholeProcessGroup(t *testing.T) {
	testkit.SkipIfShort(t)
	before := goleak.IgnoreCurrent()
	t.Cleanup(func() { goleak.VerifyNone(t, before) })
	for name, text := range map[string]string{
		"ends on SIGTERM":       `echo ready; sleep 600`,
		"ignores SIGTERM":       `trap '' TERM; echo ready; sleep 600 & while :; do sleep 1; done`,
		"child ignores SIGTERM": `(trap '' TERM; sleep 600) & echo ready; wait`,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			ctx, cancel := context.WithCancelCause(t.Context())
			cause := errors.New("asked to stop")
			c := shellCommand("echo $$; " + text)
			out := &readyWriter{onReady: func() { cancel(cause) }}
			c.Stdout = out
			if err := Run(ctx, c); !errors.Is(err, cause) {
				t.Errorf("Run = %v, want the cause of the cancellation", err)
			}
			group, _, _ := strings.Cut(out.String(), "\n")
			pid, err := strconv.Atoi(group)
			if err != nil {
				t.Fatal(err)
			}
			for syscall.Kill(-pid, 0) == nil { // after the kill, it takes a moment until init has reaped the processes
				if t.Context().Err() != nil {
					t.Fatal("the process group still runs, want it ended")
				}
			}
		})
	}
}

// readyWriter calls onReady when the program has written "ready".
type readyWriter struct {
	bytes.Buffer
	onReady func()
}

func (r *readyWriter) Write(p []byte) (int, error) {
	n, err := r.Buffer.Write(p)
	if bytes.Contains(r.Bytes(), []byte("ready")) {
		r.onReady()
	}
	return n, err
}

var errBroken = errors.New("it broke")

type brokenStream struct{ after int }

func (b *brokenStream) Write(p []byte) (int, error) {
	b.after -= len(p)
	if b.after < 0 {
		return 0, errBroken
	}
	return len(p), nil
}

func (b *brokenStream) Read(p []byte) (int, error) {
	b.after -= len(p)
	if b.after < 0 {
		return 0, errBroken
	}
	return len(p), nil
}

// Run returns the error of a broken pipe and ends the program, which must not take half of its input for everything.
func TestBrokenStdinOrStdoutEndsProgramWithError(t *testing.T) {
	testkit.SkipIfShort(t)
	defer goleak.VerifyNone(t, goleak.IgnoreCurrent())
	out := shellCommand("while :; do echo more; done")
	out.Stdout = &brokenStream{after: 100000}
	if err := Run(t.Context(), out); !errors.Is(err, errBroken) {
		t.Errorf("Run with a broken stdout = %v, want the writer's error", err)
	}
	whole := filepath.Join(t.TempDir(), "whole")
	in := shellCommand("trap '' TERM; cat >/dev/null && touch " + whole)
	in.Stdin = &brokenStream{after: 1000000}
	if err := Run(t.Context(), in); !errors.Is(err, errBroken) {
		t.Errorf("Run with a broken stdin = %v, want the reader's error", err)
	}
	if _, err := os.Stat(whole); err == nil {
		t.Error("the program saw a normal end of its input, want it killed first")
	}
	early := shellCommand("exit 0")
	early.Stdin = io.MultiReader(strings.NewReader(strings.Repeat("x", 1<<20)))
	if err := Run(t.Context(), early); err != nil {
		t.Errorf("Run of a program that ignores its input = %v, want no error", err)
	}
}

const childEnv = "DBBOT_CLIENT_CHILD"

// runCommandUntilKilled runs a long command in a process that the test kills.
func runCommandUntilKilled() {
	c := shellCommand("echo $$; exec sleep 600")
	c.Stdout = os.Stdout
	_ = Run(context.Background(), c)
}

// If this process is killed, the program ends too.
func TestClientProgramEndsWhenParentProcessIsKilled(t *testing.T) {
	testkit.SkipUnlessLinux(t, "ending a process with its parent")
	parent := exec.Command(os.Args[0])
	parent.Env = append(os.Environ(), childEnv+"=1")
	out, err := parent.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := parent.Start(); err != nil {
		t.Fatal(err)
	}
	line := make([]byte, 20)
	n, _ := out.Read(line)
	pid, err := strconv.Atoi(strings.TrimSpace(string(line[:n])))
	if err != nil {
		t.Fatal(err)
	}
	_ = parent.Process.Kill()
	_ = parent.Wait() // it was killed
	for syscall.Kill(pid, 0) == nil && isRunning(pid) {
		if t.Context().Err() != nil {
			t.Fatal("the program still runs, want it ended with its parent")
		}
	}
}

// isRunning returns false for a zombie.
func isRunning(pid int) bool {
	stat, err := os.ReadFile("/proc/" + strconv.Itoa(pid) + "/stat")
	return err == nil && !strings.Contains(string(stat), ") Z ")
}

// pg_dump logs in with the password, which is neither in its arguments nor in its environment nor in a file that other users can open.
// Names of databases that look like options or a conninfo are only names.
func TestClientProgramHasNoPasswordInArgumentsOrEnvironment(t *testing.T) {
	p, database := findPrograms(t, 15), clustertest.Start(t, nil).URL("postgres")
	for _, name := range []string{"-x", `host=evil port=1`, `a'b"c\d Ünï`} {
		clustertest.Exec(t, database, `CREATE DATABASE "`+strings.ReplaceAll(name, `"`, `""`)+`"`)
		var out bytes.Buffer
		c := Command{
			Path: p.DumpPath, Args: []string{"--schema-only", "--create"}, URL: ops.Secret(database), Database: name, Stdout: &out, ApplicationName: "dbbot test",
			SessionOptions: []string{connect.FormatOption("lock_timeout", "1000")},
		}
		if err := Run(t.Context(), c); err != nil || !strings.Contains(out.String(), "CREATE DATABASE ") ||
			strings.Contains(out.String(), "DATABASE postgres") {
			t.Errorf("%s: Run = %v, want a dump of this database:\n%s", name, err, out.String())
		}
	}
	wrongPassword := ops.Secret(clustertest.URLForRole(t, database, "postgres", "wrong"))
	err := Run(t.Context(), Command{Path: p.DumpPath, URL: wrongPassword})
	if err == nil || !strings.Contains(err.Error(), "password authentication failed") {
		t.Errorf("error = %v, want a failed authentication", err)
	}

	testkit.SkipUnlessLinux(t, "/proc")
	show := shellCommand(`cat /proc/$$/cmdline /proc/$$/environ; ls -l /proc/$$/fd/ | grep dbbot-; cat "$PGPASSFILE"; stat -L -c %a "$PGPASSFILE"`)
	show.URL = "postgres://app:hunter2@db/shop?sslmode=disable"
	show.Args = append([]string{"-c", show.Args[1], "sh"}, show.Args[2:]...)
	var out bytes.Buffer
	show.Stdout = &out
	t.Setenv("SLACK_BOT_TOKEN", "xoxb-never")
	if err := Run(t.Context(), withScript(t, show)); err != nil {
		t.Fatal(err)
	}
	text := out.String()
	isHidden := strings.Count(text, "hunter2") == 1 && !strings.Contains(text, "xoxb")
	if !isHidden || !strings.Contains(text, "*:*:*:*:hunter2\n600\n") || !strings.Contains(text, "(deleted)") {
		t.Errorf("output = %s\nwant the password only in a deleted file with mode 600, and no Slack token", text)
	}
}

// withScript runs the script instead of pg_dump, because the shell does not accept --dbname.
func withScript(t *testing.T, c Command) Command {
	t.Helper()
	c.Path = filepath.Join(writeScripts(t, c.Args[1]), "pg_dump")
	c.Args = nil
	return c
}
