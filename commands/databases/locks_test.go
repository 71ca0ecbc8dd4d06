package databases_test

import (
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/postgres"
)

func TestLocksAnswersMatchGoldenFiles(t *testing.T) {
	tools := newLockTools()
	ExpectGolden(t, "locks.golden", Ask(t, tools, Lee, "locks").FormatShortAndDetails()+"\n")
	ExpectGolden(t, "locks_orders.golden", Ask(t, tools, Lee, "locks orders").FormatShortAndDetails()+"\n")
	ExpectGolden(t, "locks_nobody.golden", Ask(t, tools, Lee, "locks reporting").FormatShortAndDetails()+"\n")
}

func TestUnreadableLocksAreReportedAsUnknown(t *testing.T) {
	tools := newLockTools()
	s := HealthyStatus(Orders)
	s.Locks.Fault = &ops.Error{Message: "took longer than 1 s", Hint: "Request it."}
	tools.ReadLocks = FakeStatus{"orders": s}.Status
	view := Ask(t, tools, Lee, "locks orders")
	if view.Severity != ops.Unknown || !strings.Contains(view.FormatText(), "Blocked sessions, locks: unknown") || !strings.Contains(view.FormatText(), "took longer than 1 s\n  Request it.") {
		t.Errorf("got %s\nwant severity unknown, the error and its hint", view.FormatText())
	}
	tools.Targets = nil
	if got := Ask(t, tools, Lee, "locks").FormatText(); got != "Locks\n\nNo database is configured." {
		t.Errorf("got %s\nwant that no database is configured", got)
	}
}

// If fifty sessions wait in a chain, the tree is complete but has a maximum length.
func TestLongLockTreeIsTruncated(t *testing.T) {
	s := HealthyStatus(Orders)
	s.Locks.Value.WaitingSessions = 60
	for i := range 50 {
		s.Locks.Value.Waits = append(s.Locks.Value.Waits, postgres.LockWait{PID: 100 + i, LockType: "relation", Relation: "public.orders", Waited: Minutes, BlockerPIDs: []int{99 + i}})
	}
	tools := newLockTools()
	tools.ReadLocks = FakeStatus{"orders": s}.Status
	text := Ask(t, tools, Lee, "locks orders").FormatText()
	if !strings.Contains(text, "60 sessions are blocked") || !strings.Contains(text, "pid 149") || strings.Contains(text, "lines more") {
		t.Errorf("got %s\nwant the whole chain", text)
	}
	for i := range 50 { // a separate blocker for each, so that there are fifty trees
		s.Locks.Value.Waits[i].BlockerPIDs = []int{1000 + i}
	}
	if text := Ask(t, tools, Lee, "locks orders").FormatText(); !strings.Contains(text, "and 20 lines more") {
		t.Errorf("got %s\nwant 20 lines cut off", text)
	}
}

// The command of a button names the exact session. Pressing the button makes a new plan.
func TestTerminateButtonRefusesReusedPID(t *testing.T) {
	view := Ask(t, newLockTools(), Lee, "locks orders")
	button := view.Parts[0].Section.Buttons[0]
	if button.Style != answer.Danger || button.Confirm == nil {
		t.Errorf("button = %+v, want a dangerous one with a confirmation", button)
	}
	sessions := &fakeSessions{backend: blockingBackend()}
	call, err := AllCommands(sessionTools(sessions)).Bind(button.Call)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := call.Change.Plan(t.Context()); err != nil {
		t.Error(err)
	}
	sessions.backend.SessionStart = new(SessionStart.Add(time.Second))
	if _, err := call.Change.Plan(t.Context()); err == nil {
		t.Error("got a plan for a reused pid, want an error")
	}
}
