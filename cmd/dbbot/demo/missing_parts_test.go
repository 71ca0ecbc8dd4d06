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
	"github.com/dbbot/dbbot/ops/postgres/privateserver"
)

// hidden is the folder of PostgreSQL's server programs on Debian. Only the tested program sees it empty.
const hidden = "/usr/lib/postgresql"

// withoutPostgreSQL starts the program in its own mount namespace, in which the server programs are missing.
func withoutPostgreSQL(t *testing.T, args ...string) *exec.Cmd {
	t.Helper()
	unshare, err := exec.LookPath("unshare")
	if err != nil {
		t.Skip("a file system of its own is made with unshare, which is not here:", err)
	}
	t.Setenv("PATH", "/usr/bin:/bin") // without folders that may contain links to the server programs
	if found, err := privateserver.FindNewestBinaries(t.Context()); err == nil && !strings.HasPrefix(found.Dir, hidden+"/") {
		t.Skip("PostgreSQL's programs are in a place that this test does not hide:", found.Dir)
	}
	script := `if [ -d ` + hidden + ` ]; then mount -t tmpfs none ` + hidden + ` || exit 77; fi; exec "$@"`
	in := []string{"--user", "--map-root-user", "--mount", "sh", "-c", script, "sh"}
	if out, err := exec.Command(unshare, append(in, "true")...).CombinedOutput(); err != nil {
		t.Skipf("this system does not let the test hide the programs: %v, %s", err, out)
	}
	child := exec.Command(unshare, append(append(in, os.Args[0]), args...)...)
	child.Env = append(os.Environ(), programtest.AsProgramVariable+"=1", "REDIS_URL=")
	return child
}

func TestDemoWithoutPostgreSQLSaysWhatToInstall(t *testing.T) {
	child := withoutPostgreSQL(t, "demo", "--no-open")
	var out, errs programtest.LockedBuffer
	child.Stdout, child.Stderr = &out, &errs
	_ = child.Run() // the test checks the exit code
	if code := child.ProcessState.ExitCode(); code != int(terminal.ExitFailure) {
		t.Errorf("exit %d", code)
	}
	for _, words := range []string{
		"dbbot: PostgreSQL's server programs (initdb, postgres) are not installed, or not in a usual place.\n",
		"Install them with: " + privateserver.InstallCommand(),
	} {
		if !strings.Contains(errs.String(), words) {
			t.Errorf("%q is not said in:\n%s", words, &errs)
		}
	}
	if offers := strings.Contains(errs.String(), "dbbot demo --install"); offers != privateserver.SystemInstaller().Tested {
		t.Errorf("it offers to install: %v\n%s", offers, &errs)
	}
	if strings.Contains(out.String(), "private") {
		t.Errorf("something was started:\n%s", &out)
	}
}

func TestDemoSaysThatThereIsNoPlaceForTemporaryFiles(t *testing.T) {
	t.Setenv("TMPDIR", "/nowhere/at/all")
	code, out, errs := programtest.Run(t, nil, "demo", "--no-open")
	if code != 1 || out != "" || !strings.Contains(errs, "temporary files, /nowhere/at/all: no such file") || !strings.Contains(errs, "Set TMPDIR") {
		t.Errorf("exit %d\n%s%s", code, out, errs)
	}
}

func TestDemoWithoutAPortForAService(t *testing.T) {
	t.Parallel()
	noPort := errors.New("no port is free")
	_, err := StartEmulators(nil, nil, func(http.Handler) (string, error) { return "", noPort })
	if !errors.Is(err, noPort) {
		t.Errorf("got %v", err)
	}
}
