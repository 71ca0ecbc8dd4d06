package pgtest

import (
	"bufio"
	"os"
	"os/exec"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// stopTimeout is how long a server may take to end until it is killed.
const stopTimeout = 20 * time.Second

// startProcess starts a server and waits until it reports that it is ready. The server runs until stop is called or the test ends.
func startProcess(t *testing.T, server *exec.Cmd, readyWord string, end os.Signal) (stop func()) {
	t.Helper()
	wantText, err := server.StderrPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := server.Start(); err != nil {
		t.Fatal(err)
	}
	ready := make(chan bool, 1)
	var log strings.Builder
	go func() {
		isReady := false
		for lines := bufio.NewScanner(wantText); lines.Scan(); {
			log.WriteString(lines.Text() + "\n")
			if !isReady && strings.Contains(lines.Text(), readyWord) {
				isReady = true
				ready <- true
			}
		}
		close(ready)
	}()
	stop = sync.OnceFunc(func() {
		_ = server.Process.Signal(end)
		late := time.AfterFunc(stopTimeout, func() { _ = server.Process.Kill() })
		defer late.Stop()
		for range ready {
		}
		_ = server.Wait() // the server was told to end
		if t.Failed() {
			t.Log(log.String())
		}
	})
	t.Cleanup(stop)
	if !<-ready {
		t.Fatalf("%s ended before it was ready: %s", server.Path, log.String())
	}
	return stop
}

// unprivilegedProcessAttrs makes a process run as an ordinary user if the tests run as root, and gives the folder to that user.
func unprivilegedProcessAttrs(t *testing.T, dir string) *syscall.SysProcAttr {
	t.Helper()
	return &syscall.SysProcAttr{Credential: clustertest.UnprivilegedAccount(t, dir)}
}
