package overview_test

import (
	"slices"
	"strings"
	"testing"

	. "github.com/dbbot/dbbot/commands/commandtest"
	. "github.com/dbbot/dbbot/commands/wiredtest"
)

const blockerArgs = " 4242 orders started=2026-11-22T08:00:00.123456Z since=2026-11-22T11:00:00.123456Z"

func TestBlockingSessionGetsOnlyPermittedButtons(t *testing.T) {
	tools := StatusTools(t)
	tools.SetStatus(SampleLocks())
	tools.Databases = nil // pending migrations would add another button
	for _, line := range []string{"status orders", "locks orders"} {
		got := ListButtons(Ask(t, tools, Lee, line))
		if !slices.Equal(got, []string{"Terminate 4242: terminate" + blockerArgs}) {
			t.Errorf("%s: buttons = %q, want one that terminates 4242", line, got)
		}
		if got := ListButtons(Ask(t, tools, Ana, line)); got != nil { // only leads may terminate
			t.Errorf("%s: Ana's buttons = %q, want none", line, got)
		}
	}
	down := "Diagnose connection: diagnose archive"
	for line, want := range map[string][]string{
		"status": {down, "Terminate 4242: terminate" + blockerArgs, "Show status of orders: status orders"},
		"locks":  {down, "Terminate 4242: terminate" + blockerArgs, "Show locks of orders: locks orders"},
	} {
		if got := ListButtons(Ask(t, tools, Lee, line)); !slices.Equal(got, want) {
			t.Errorf("%s of all databases: buttons = %q, want %q", line, got, want)
		}
	}

	s := BlockedStatus(Orders)
	s.Locks.Value.Sessions[0].State = "active"
	tools.SetStatus(FakeStatus{"orders": s})
	// While the blocker still works, ending the waiting session is cheaper: people can run that statement again.
	waits := strings.Replace(blockerArgs, "4242", "4243", 1)
	cancelling := "Cancel query 4243: cancel" + strings.Replace(waits, "T11:00:00", "T11:01:00", 1)
	got := ListButtons(Ask(t, tools, Lee, "locks orders"))
	if !slices.Equal(got, []string{cancelling, "Terminate 4243: terminate" + waits}) {
		t.Errorf("with an active blocker: buttons = %q, want cancel and terminate for 4243", got)
	}
	if got := ListButtons(Ask(t, tools, Ana, "locks orders")); !slices.Equal(got, []string{cancelling}) {
		t.Errorf("Ana's buttons = %q, want %q", got, cancelling)
	}
}
