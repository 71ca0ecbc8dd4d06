package demo

import (
	"bytes"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/dbbot/dbbot/cmd/dbbot/config/configtest"
	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/cmd/dbbot/terminal"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/privateserver"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

const readyMessage = "Ctrl-C stops the demo"

// createOpenTempDir returns a directory that other users may enter, because PostgreSQL does not run as root.
func createOpenTempDir(t *testing.T) string {
	t.Helper()
	dir, err := os.MkdirTemp("", "dbbot-demo-test-")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	if err := os.Chmod(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	return dir
}

// startDemoProcess starts the demo in a separate process whose temporary files are all in dir.
func startDemoProcess(t *testing.T, dir string, vars ...string) (*exec.Cmd, *programtest.LockedBuffer) {
	t.Helper()
	clustertest.RequirePostgres(t)
	return programtest.StartProcess(t, configtest.WithVariables(map[string]string{"TMPDIR": dir, "REDIS_URL": ""}, vars...), "demo", "--no-open")
}

// findServerProcess returns the pid and the data directory of the PostgreSQL server in dir.
func findServerProcess(t *testing.T, dir string) (pid int, data string) {
	t.Helper()
	found, err := filepath.Glob(filepath.Join(dir, "*", "data", "postmaster.pid"))
	if err != nil || len(found) != 2 { // the second one is for rehearsals
		t.Fatalf("found %d servers, %v, want 2", len(found), err)
	}
	content, err := os.ReadFile(found[0])
	if err != nil {
		t.Fatal(err)
	}
	first, _, _ := strings.Cut(string(content), "\n")
	if pid, err = strconv.Atoi(first); err != nil {
		t.Fatal(err)
	}
	return pid, filepath.Dir(found[0])
}

func hasExited(pid int) bool { return errors.Is(syscall.Kill(pid, 0), syscall.ESRCH) }

func interruptDemo(t *testing.T, child *exec.Cmd, log *programtest.LockedBuffer) {
	t.Helper()
	if err := child.Process.Signal(os.Interrupt); err != nil {
		t.Fatal(err)
	}
	if err := child.Wait(); err != nil || !strings.Contains(log.String(), "removed all files") {
		t.Errorf("Wait = %v, want success and a cleanup:\n%s", err, log)
	}
}

func expectEmptyDir(t *testing.T, dir string) {
	t.Helper()
	if left, err := os.ReadDir(dir); err != nil || len(left) > 0 {
		t.Errorf("remaining files = %v, %v, want none", left, err)
	}
}

func TestDemoCleansUpAfterKilledEarlierRun(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	programtest.ReserveDemoSlot(t)

	dir := createOpenTempDir(t)
	first, log := startDemoProcess(t, dir)
	programtest.WaitForLog(t, log, readyMessage)
	pid, data := findServerProcess(t, dir)
	if err := first.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	_ = first.Wait() // the error is that it was killed
	if _, err := os.Stat(data); err != nil {
		t.Fatal("want the data of the killed demo to remain:", err)
	}

	second, log := startDemoProcess(t, dir)
	page := programtest.WaitForLog(t, log, `Open (http://\S+) and type`)
	programtest.WaitForLog(t, log, "removed the files of an earlier run")
	if !hasExited(pid) {
		t.Errorf("the server %d of the killed demo still runs", pid)
	}
	if _, err := os.Stat(data); err == nil {
		t.Errorf("%s is still there", data)
	}
	if code, body := programtest.FetchPage(t, page); code != 200 || !strings.Contains(body, "<html") {
		t.Errorf("page status = %d, want 200 and HTML", code)
	}
	pid, _ = findServerProcess(t, dir)
	interruptDemo(t, second, log)
	if !hasExited(pid) {
		t.Errorf("the server %d still runs", pid)
	}
	expectEmptyDir(t, dir)
}

func TestDemoInterruptedDuringStartLeavesNoFiles(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	dir := createOpenTempDir(t)
	child, log := startDemoProcess(t, dir)
	programtest.WaitForLog(t, log, "PostgreSQL .* only for the demo, in") // the next step creates the rows, which takes a second or more
	interruptDemo(t, child, log)
	if strings.Contains(log.String(), "dbbot: ") {
		t.Errorf("want no error after Ctrl-C, got:\n%s", log)
	}
	expectEmptyDir(t, dir)
}

func TestDemoFailsBeforeStartingServersIfPortIsInUse(t *testing.T) {
	t.Parallel()
	taken, err := listenForPage(0)
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	_, port, _ := strings.Cut(taken.Addr().String(), ":")
	code, out, errs := programtest.Run(t, nil, "demo", "--no-open", "--port", port)
	if code != 1 || !strings.Contains(errs, "Choose another port with --port") || strings.Contains(out, "PostgreSQL") {
		t.Errorf("exit %d, want 1, advice about --port and no server:\n%s%s", code, out, errs)
	}
}

func TestDemoExitsAndCleansUpIfStartFails(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	dir := createOpenTempDir(t)
	child, log := startDemoProcess(t, dir, "REDIS_URL", "http://this-is-no-redis") // only the last step reads this variable
	if err := child.Wait(); child.ProcessState.ExitCode() != 2 || !strings.Contains(log.String(), "redis.url") {
		t.Errorf("Wait = %v, want exit code 2 and an error about redis.url:\n%s", err, log)
	}
	expectEmptyDir(t, dir)
}

func TestDemoInstallRunsOnlyOnSupportedSystemsAndStopsAtFirstError(t *testing.T) {
	t.Parallel()
	err := privateserver.Installer{Commands: [][]string{{"false"}}}.Run(t.Context(), &programtest.LockedBuffer{})
	if err == nil || !strings.Contains(err.Error(), "only on Debian and Ubuntu") {
		t.Errorf("error = %v, want a refusal on this system", err)
	}
	if os.Geteuid() != 0 {
		t.Skip("the rest would ask sudo for a password")
	}
	log := &programtest.LockedBuffer{}
	installer := privateserver.Installer{Tested: true, Commands: [][]string{{"echo", "one"}, {"echo", "two"}}}
	if err := installer.Run(t.Context(), log); err != nil || log.String() != "one\ntwo\n" {
		t.Errorf("Run = %v with output %q, want both commands to run", err, log)
	}
	failing := privateserver.Installer{Tested: true, Commands: [][]string{{"false"}, {"echo", "never"}}}
	err = failing.Run(t.Context(), log)
	if err == nil || strings.Contains(log.String(), "never") {
		t.Errorf("Run = %v with output %q, want an error before the second command", err, log)
	}
}

func TestDemoInstallHintAppearsOnlyOnSupportedSystems(t *testing.T) {
	t.Parallel()
	missing := &ops.Error{Message: "not installed", Hint: "Install them with: x", Cause: exec.ErrNotFound}
	for name, tt := range map[string]struct {
		err    error
		tested bool
		offers bool
	}{
		"missing, on Debian": {missing, true, true}, "missing, elsewhere": {missing, false, false}, "there": {nil, true, false},
		"broken": {errors.New("initdb crashed"), true, false},
	} {
		t.Run(name, func(t *testing.T) {
			var output bytes.Buffer
			err := addInstallHint(tt.err, privateserver.Installer{Tested: tt.tested})
			terminal.PrintError(&output, err)
			if strings.Contains(output.String(), "demo --install") != tt.offers || (err == nil) != (tt.err == nil) {
				t.Errorf("output = %s, want an offer to install: %v", &output, tt.offers)
			}
		})
	}
}

func TestDemoPageFallsBackToFreePortUnlessPortWasGiven(t *testing.T) {
	t.Parallel()
	first, err := listenForPage(0)
	if err != nil {
		t.Fatal(err)
	}
	defer first.Close()
	second, err := listenForPage(0) // the usual port is in use now, by the first listener or by another program
	if err != nil {
		t.Fatal(err)
	}
	defer second.Close()
	_, port, _ := strings.Cut(second.Addr().String(), ":")
	taken, err := strconv.ParseUint(port, 10, 16)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := listenForPage(uint16(taken)); err == nil || !strings.Contains(err.Error(), "cannot be used") {
		t.Errorf("error = %v, want one about the port in use", err)
	}
}
