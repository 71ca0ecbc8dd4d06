package app

import (
	"bufio"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"os/signal"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/dbbot/dbbot/cmd/dbbot/config/configtest"
	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// hangingSlackProxy is a proxy for a workspace. When told to be deaf, it accepts every call and answers none.
type hangingSlackProxy struct {
	isHanging atomic.Bool
	called    chan struct{} // closed by the first call without an answer
	once      sync.Once
}

func (h *hangingSlackProxy) start(t *testing.T, api string) string {
	t.Helper()
	behind, err := url.Parse(api)
	if err != nil {
		t.Fatal(err)
	}
	behind.Path = ""
	through := httputil.NewSingleHostReverseProxy(behind)
	site := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if h.isHanging.Load() {
			h.once.Do(func() { close(h.called) })
			<-t.Context().Done() // the context ends before the server closes
			return
		}
		through.ServeHTTP(w, r)
	}))
	t.Cleanup(site.Close)
	return site.URL + "/api/"
}

// TestSecondSignalEndsServeImmediately sends a first signal while the program has work that it cannot finish.
func TestSecondSignalEndsServeImmediately(t *testing.T) {
	t.Parallel()
	for _, which := range []syscall.Signal{syscall.SIGINT, syscall.SIGTERM} {
		t.Run(which.String(), func(t *testing.T) {
			unignoreSignal(t, which)
			vars, workspace := programtest.StartSlack(t, nil)
			slack := &hangingSlackProxy{called: make(chan struct{})}
			vars = configtest.WithVariables(vars, "DATABASE_URL", "postgres://"+clustertest.UnusedAddress(t)+"/orders", "SLACK_API_URL", slack.start(t, vars["SLACK_API_URL"]))
			child, log := programtest.StartProcess(t, vars, "serve", "-c", configtest.WriteFile(t, freePortConfig))
			programtest.WaitForLog(t, log, "msg=ready")
			slack.isHanging.Store(true)
			if _, err := workspace.Slash(t.Context(), "U0ANA", "C0ORDERS", "/db whoami"); err != nil {
				t.Fatal(err)
			}
			select {
			case <-slack.called:
			case <-time.After(programtest.WaitTimeout):
				t.Fatalf("Slack was not called\n%s", log)
			}
			if err := child.Process.Signal(which); err != nil {
				t.Fatal(err)
			}
			programtest.WaitForLog(t, log, "msg=stopping")
			if got := signalUntilExit(child, which); !got.Signaled() || got.Signal() != which {
				t.Errorf("exit status = %v, want an end by the second signal:\n%s", got, log)
			}
		})
	}
}

// unignoreSignal makes programs that the test starts react to a signal as at a terminal. A shell lets its background jobs, and all
// programs that they start, ignore SIGINT.
func unignoreSignal(t *testing.T, s os.Signal) {
	t.Helper()
	heard := make(chan os.Signal, 1)
	signal.Notify(heard, s)
	t.Cleanup(func() { signal.Stop(heard) })
}

// signalUntilExit sends a signal again and again until the program has ended, and returns its exit status.
func signalUntilExit(child *exec.Cmd, again syscall.Signal) syscall.WaitStatus {
	ended := make(chan struct{})
	go func() {
		_ = child.Wait() // the exit status is in the process state
		close(ended)
	}()
	for {
		select {
		case <-ended:
			return child.ProcessState.Sys().(syscall.WaitStatus)
		case <-time.After(10 * time.Millisecond):
			_ = child.Process.Signal(again) // the process may have ended just now
		}
	}
}

// TestServeStopsCleanlyAfterOutputPipeIsClosed simulates `dbbot serve 2>&1 | tee log`, in which Ctrl-C ends tee first.
func TestServeStopsCleanlyAfterOutputPipeIsClosed(t *testing.T) {
	t.Parallel()
	vars, _ := programtest.StartSlack(t, nil)
	from, to, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer from.Close()
	child := exec.CommandContext(t.Context(), os.Args[0], "serve", "-c", configtest.WriteFile(t, freePortConfig))
	child.Env, child.Stdout, child.Stderr = append(os.Environ(), programtest.AsProgramVariable+"=1", "DATABASE_URL=postgres://"+clustertest.UnusedAddress(t)+"/orders"), to, to
	for name, value := range vars {
		if name != "DATABASE_URL" {
			child.Env = append(child.Env, name+"="+value)
		}
	}
	if err := child.Start(); err != nil {
		t.Fatal(err)
	}
	to.Close()
	for lines := bufio.NewScanner(from); lines.Scan() && !strings.Contains(lines.Text(), "msg=ready"); {
	}
	from.Close()
	if err := child.Process.Signal(syscall.SIGINT); err != nil {
		t.Fatal(err)
	}
	if err := child.Wait(); err != nil {
		t.Errorf("Wait = %v, want exit code 0", err)
	}
}
