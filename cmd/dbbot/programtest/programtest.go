// Package programtest runs sub-commands for tests, in this process or in another one, and provides sample databases and a
// local Slack. Read programtest.go first.
//
// Its tests are in cmd/dbbot.
package programtest

import (
	"bytes"
	"encoding/pem"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"sync"
	"testing"
	"time"

	"github.com/dbbot/dbbot/cmd/dbbot/config/configtest"
	"github.com/dbbot/dbbot/cmd/dbbot/terminal"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

const AuditKey = "0123456789abcdef0123456789abcdef"

// AsProgramVariable makes this test binary run as dbbot, for the tests that kill it.
const AsProgramVariable = "DBBOT_TEST_AS_PROGRAM"

// Program has the sub-commands that the tests of this package can run. Main sets it.
var Program terminal.Program

// Main is the TestMain of a package whose tests run sub-commands.
func Main(m *testing.M, program terminal.Program) {
	Program = program
	if os.Getenv(AsProgramVariable) != "" {
		ctx, out, errs := terminal.CancelOnBrokenPipe()
		os.Exit(Program.Run(withCrashAt(ctx), os.Args[1:], os.LookupEnv, out, errs))
	}
	cache, err := os.MkdirTemp("", "dbbot-test-cache-")
	if err == nil {
		err = os.Setenv("CACHE_DIRECTORY", cache)
	}
	if err == nil {
		err = trustTestServers(cache)
	}
	if err != nil {
		panic(err)
	}
	code := clustertest.Run(m)
	_ = os.RemoveAll(cache)
	os.Exit(code)
}

// Run runs the program with variables and arguments, and returns its exit code and output.
func Run(t *testing.T, vars map[string]string, args ...string) (code int, out, errs string) {
	t.Helper()
	var o, e bytes.Buffer
	code = Program.Run(t.Context(), args, configtest.NewEnvironment(vars), &o, &e)
	return code, o.String(), e.String()
}

// trustTestServers makes the program trust the test servers, which all have the same certificate.
func trustTestServers(dir string) error {
	server := httptest.NewTLSServer(nil)
	defer server.Close()
	file := filepath.Join(dir, "authorities.pem")
	err := os.WriteFile(file, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}), 0o600)
	if err != nil {
		return err
	}
	return os.Setenv("SSL_CERT_FILE", file)
}

// WaitForLog waits until the log matches the pattern, and returns the last group.
func WaitForLog(t *testing.T, log *LockedBuffer, pattern string) string {
	t.Helper()
	var found []string
	shape := regexp.MustCompile(pattern)
	isLogged := func() bool {
		found = shape.FindStringSubmatch(log.String())
		return found != nil
	}

	if !clustertest.Poll(t.Context(), WaitTimeout, isLogged) {
		t.Fatalf("%s is not in\n%s", pattern, log)
	}
	return found[len(found)-1]
}

func FetchPage(t *testing.T, url string) (int, string) {
	t.Helper()
	answer, err := http.Get(url)
	testkit.FailOnError(t, err)
	defer answer.Body.Close()
	body, err := io.ReadAll(answer.Body)
	testkit.FailOnError(t, err)
	return answer.StatusCode, string(body)
}

// StartProcess starts this test binary as dbbot in a separate process, and returns its output.
func StartProcess(t *testing.T, vars map[string]string, args ...string) (*exec.Cmd, *LockedBuffer) {
	t.Helper()
	log := &LockedBuffer{}
	child := exec.Command(os.Args[0], args...)
	child.Stdout, child.Stderr = log, log
	child.Env = append(os.Environ(), AsProgramVariable+"=1")
	for name, value := range vars {
		child.Env = append(child.Env, name+"="+value)
	}
	testkit.FailOnError(t, child.Start())
	t.Cleanup(func() {
		_ = child.Process.Kill() // has no effect after the process has ended
		_ = child.Wait()
	})
	return child, log
}

// WaitTimeout is the timeout of every wait in these tests. It is long because the machine may be busy, and no test measures time.
const WaitTimeout = 3 * time.Minute

// LockedBuffer is a log that the program can write while the test reads it.
type LockedBuffer struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (l *LockedBuffer) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.Write(p)
}

func (l *LockedBuffer) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.String()
}
