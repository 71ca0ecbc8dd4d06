package demo

import (
	"errors"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/cmd/dbbot/terminal"
	"github.com/dbbot/dbbot/ops/pg/privateserver"
)

// serverProgramsDir is the folder of PostgreSQL's server programs on Debian. Only the tested program sees it empty.
const serverProgramsDir = "/usr/lib/postgresql"

// newCommandWithoutPostgres starts the program in its own mount namespace, in which the server programs are missing.
func newCommandWithoutPostgres(t *testing.T, args ...string) *exec.Cmd {
	t.Helper()
	unshare, err := exec.LookPath("unshare")
	if err != nil {
		t.Skip("a file system of its own is made with unshare, which is not here:", err)
	}
	t.Setenv("PATH", "/usr/bin:/bin") // without folders that may contain links to the server programs
	if found, err := privateserver.FindNewestBinaries(t.Context()); err == nil && !strings.HasPrefix(found.Dir, serverProgramsDir+"/") {
		t.Skip("PostgreSQL's programs are in a place that this test does not hide:", found.Dir)
	}
	script := `if [ -d ` + serverProgramsDir + ` ]; then mount -t tmpfs none ` + serverProgramsDir + ` || exit 77; fi; exec "$@"`
	in := []string{"--user", "--map-root-user", "--mount", "sh", "-c", script, "sh"}
	if out, err := exec.Command(unshare, append(in, "true")...).CombinedOutput(); err != nil {
		t.Skipf("this system does not let the test hide the programs: %v, %s", err, out)
	}
	child := exec.Command(unshare, append(append(in, os.Args[0]), args...)...)
	child.Env = append(os.Environ(), programtest.AsProgramVariable+"=1", "REDIS_URL=")
	return child
}

func TestDemoWithoutPostgreSQLExplainsInstallation(t *testing.T) {
	child := newCommandWithoutPostgres(t, "demo", "--no-open")
	var out, errs programtest.LockedBuffer
	child.Stdout, child.Stderr = &out, &errs
	_ = child.Run() // the test checks the exit code
	if code := child.ProcessState.ExitCode(); code != int(terminal.ExitFailure) {
		t.Errorf("exit %d, want 1", code)
	}
	for _, words := range []string{
		"dbbot: PostgreSQL's server programs (initdb, postgres) are not installed, or not in a usual place.\n",
		"Install them with: " + strings.ReplaceAll(privateserver.InstallCommand(), "sudo ", ""), // the child is root in its namespace
	} {
		if !strings.Contains(errs.String(), words) {
			t.Errorf("want %q in:\n%s", words, &errs)
		}
	}
	if offers := strings.Contains(errs.String(), "dbbot demo --install"); offers != privateserver.SystemInstaller().Tested {
		t.Errorf("offers to install = %v, want the opposite:\n%s", offers, &errs)
	}
	if strings.Contains(out.String(), "private") {
		t.Errorf("want no server to start, got:\n%s", &out)
	}
}

func TestDemoExplainsUnusableTempDirectory(t *testing.T) {
	t.Setenv("TMPDIR", "/nowhere/at/all")
	code, out, errs := programtest.Run(t, nil, "demo", "--no-open")
	if code != 1 || out != "" || !strings.Contains(errs, "temporary files, /nowhere/at/all: no such file") || !strings.Contains(errs, "Set TMPDIR") {
		t.Errorf("exit %d, want 1 and advice about TMPDIR:\n%s%s", code, out, errs)
	}
}

func TestStartEmulatorsReturnsListenError(t *testing.T) {
	t.Parallel()
	noPort := errors.New("no port is free")
	_, err := StartEmulators(nil, nil, func(http.Handler) (string, error) { return "", noPort })
	if !errors.Is(err, noPort) {
		t.Errorf("error = %v, want %v", err, noPort)
	}
}
