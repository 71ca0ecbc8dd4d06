// Package storetest starts servers for tests of backup stores: a real S3 gateway, and an emulator of Google Cloud Storage. Read server.go first.
package storetest

import (
	"bytes"
	"context"
	"net"
	"os/exec"
	"strconv"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops/pg/privateserver"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

const (
	startTimeout     = 3 * time.Minute // Azurite takes many seconds on a busy machine
	maxStartAttempts = 3
)

// StartServer starts a server on a free loopback port, waits until it listens, and returns its address. The server ends with the test. If
// another program takes the port first, the server ends, and StartServer tries another port.
func StartServer(t testing.TB, command func(host, port string) *exec.Cmd) (address string) {
	t.Helper()
	var output bytes.Buffer
	for range maxStartAttempts {
		port, err := privateserver.FindFreePort()
		testkit.FailOnError(t, err)
		address = net.JoinHostPort("127.0.0.1", strconv.Itoa(port))
		server := command("127.0.0.1", strconv.Itoa(port))
		output.Reset()
		server.SysProcAttr, server.Stdout, server.Stderr = attributes(), &output, &output
		testkit.FailOnError(t, server.Start())
		ended, markEnded := context.WithCancel(context.Background())
		go func() {
			defer markEnded()
			_ = server.Wait() // the error says that the server was killed or that its port was taken
		}()
		t.Cleanup(func() {
			_ = server.Process.Kill() // no clean shutdown, because nobody needs the data
			<-ended.Done()
		})
		if waitUntilListening(ended, address) {
			return address
		}
		_ = server.Process.Kill()
		<-ended.Done()
	}
	t.Fatalf("the server did not start: %s", &output)
	return ""
}

// waitUntilListening reports whether the server listens before startTimeout. It returns false as soon as the server ends.
func waitUntilListening(running context.Context, address string) bool {
	isListening := func() bool {
		conn, err := net.Dial("tcp", address)
		if err == nil {
			conn.Close()
		}
		return err == nil
	}
	return clustertest.Poll(running, startTimeout, isListening) && running.Err() == nil
}
