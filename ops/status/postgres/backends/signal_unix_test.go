//go:build unix

package backends

import (
	"context"
	"errors"
	"os"
	"strings"
	"syscall"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/pgtest"
)

// The process is stopped by the system, so that it does not react, like one that hangs on a disk.
func TestSignalToFrozenProcessHasUnclearOutcome(t *testing.T) {
	testkit.SkipIfShort(t)
	url := pgtest.CreateShop(t, pgtest.TakeServer(t))
	r := newTestSignaller(t, postgres.Database{URL: ops.Secret(url)})
	conn, b, queryErr := startSleepingQuery(t, r, url)
	process, err := os.FindProcess(pgtest.BackendPID(conn))
	if err != nil {
		t.Fatal(err)
	}
	sendSignal := func(s os.Signal) {
		if err := process.Signal(s); err != nil {
			t.Error(err)
		}
	}
	t.Cleanup(func() { _ = process.Signal(syscall.SIGCONT) }) // the process has ended already if the test succeeded
	sendSignal(syscall.SIGSTOP)
	ctx, cancel := context.WithCancel(t.Context())
	state, err := r.SignalSession(ctx, "orders", b.SignalTarget(TerminateSession), cancel) // this cancels the request too late
	if state != TargetRunning || !errors.Is(err, ops.ErrOutcomeUnclear) ||
		!strings.Contains(err.Error(), "but it has not done so within") {
		t.Errorf("SignalSession = %s, %v, want TargetRunning with ErrOutcomeUnclear", state, err)
	}
	sendSignal(syscall.SIGCONT)
	<-queryErr
	if state, err := r.AwaitTargetState(t.Context(), "orders", b.SignalTarget(TerminateSession)); state != SessionEnded ||
		err != nil {
		t.Errorf("AwaitTargetState = %s, %v, want SessionEnded", state, err)
	}
}
