package clustertest

import (
	"bufio"
	"os"
	"os/exec"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops/testkit"
)

// stopTimeout is how long a server may take to end until it is killed.
const stopTimeout = 20 * time.Second

// StartProcess starts a server and waits until it reports that it is ready. The server runs until stop is called or the test ends.
func StartProcess(tb testing.TB, server *exec.Cmd, readyWord string, end os.Signal) (stop func()) {
	tb.Helper()
	output, err := server.StderrPipe()
	testkit.FailOnError(tb, err)
	testkit.FailOnError(tb, server.Start())
	ready := make(chan bool, 1)
	var log strings.Builder
	go func() {
		isReady := false
		for lines := bufio.NewScanner(output); lines.Scan(); {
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
		if tb.Failed() {
			tb.Log(log.String())
		}
	})
	tb.Cleanup(stop)
	if !<-ready {
		tb.Fatalf("%s ended before it was ready: %s", server.Path, log.String())
	}
	return stop
}
