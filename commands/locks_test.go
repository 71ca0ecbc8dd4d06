package commands

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/postgres"
)

func (f fakeStatus) Locks(ctx context.Context, database string) postgres.Status {
	return f.Status(ctx, database)
}

// blockedStatus is a database where a session blocks others, with all details that ending a session needs.
func blockedStatus(target ops.Target) postgres.Status {
	s := incidentStatus(target)
	for i := range s.Locks.Value.Sessions {
		session := &s.Locks.Value.Sessions[i]
		session.SessionStart, session.TransactionStart, session.QueryStart = new(sessionStart), new(transactionStart), new(queryStart)
	}
	return s
}

// lee may do everything, but a lead must approve what can lose data.
var lee = command.Asker{CheckPermission: func(risk ops.Risk, _ ops.Target) (bool, string) {
	if risk == ops.RiskDestroy {
		return true, "if 1 of leads approves"
	}
	return true, ""
}}

// ask returns the view of an answer.
func ask(t *testing.T, tools Tools, who command.Asker, line string) answer.View {
	t.Helper()
	call, err := All(tools).ParseLine(line)
	if err != nil {
		t.Fatal(err)
	}
	view, err := call.Answer(t.Context(), who, call.Targets)
	if err != nil {
		t.Fatal(err)
	}
	expectAdviceMarked(t, line, view)
	return view
}

// listButtons returns the names of all buttons in the sections of a view, with their commands.
func listButtons(view answer.View) (all []string) {
	for _, part := range view.Parts {
		if part.Section != nil {
			for _, b := range part.Section.Buttons {
				all = append(all, fmt.Sprintf("%s: %s", b.Name, command.FormatCall(b.Call)))
			}
		}
	}
	for _, b := range view.Buttons {
		if !b.Call.IsZero() {
			all = append(all, fmt.Sprintf("%s: %s", b.Name, command.FormatCall(b.Call)))
		}
	}
	return all
}

func lockTools(t *testing.T) Tools {
	tools := statusTools(t)
	left := healthyStatus(reporting)
	left.Locks.Value.IdleAdvisoryHolders = []postgres.Session{{PID: 31, User: "shop", Application: "prisma", State: "idle", StateAge: 9 * minutes, Query: "SELECT pg_advisory_lock(?)"}}
	status := fakeStatus{"orders": blockedStatus(orders), "reporting": left, "archive": downStatus(archive)}
	tools.Reader = fakeReader(status)
	return tools
}

func TestLocksAnswersMatchGoldenFiles(t *testing.T) {
	tools := lockTools(t)
	expectGolden(t, "locks.golden", ask(t, tools, lee, "locks").FormatText()+"\n")
	expectGolden(t, "locks_orders.golden", ask(t, tools, lee, "locks orders").FormatText()+"\n")
	expectGolden(t, "locks_nobody.golden", ask(t, tools, lee, "locks reporting").FormatText()+"\n")
}

func TestUnreadableLocksAreReportedAsUnknown(t *testing.T) {
	tools := lockTools(t)
	s := healthyStatus(orders)
	s.Locks.Fault = &ops.Error{Message: "took longer than 1 s", Hint: "Request it."}
	tools.Reader = fakeReader(fakeStatus{"orders": s})
	view := ask(t, tools, lee, "locks orders")
	if view.Severity != ops.Unknown || !strings.Contains(view.FormatText(), "Nothing critical found. Unknown: blocked sessions, locks.") || !strings.Contains(view.FormatText(), "took longer than 1 s\n  Request it.") {
		t.Errorf("got %s\nwant severity unknown, the error and its hint", view.FormatText())
	}
	tools.Targets = nil
	if got := ask(t, tools, lee, "locks").FormatText(); got != "Locks\n\nNo database is configured." {
		t.Errorf("got %s\nwant that no database is configured", got)
	}
}

// If fifty sessions wait in a chain, the tree is complete but has a maximum length.
func TestLongLockTreeIsTruncated(t *testing.T) {
	s := healthyStatus(orders)
	s.Locks.Value.WaitingSessions = 60
	for i := range 50 {
		s.Locks.Value.Waits = append(s.Locks.Value.Waits, postgres.LockWait{PID: 100 + i, LockType: "relation", Relation: "public.orders", Waited: minutes, BlockerPIDs: []int{99 + i}})
	}
	tools := lockTools(t)
	tools.Reader = fakeReader(fakeStatus{"orders": s})
	text := ask(t, tools, lee, "locks orders").FormatText()
	if !strings.Contains(text, "60 sessions are blocked") || !strings.Contains(text, "pid 149") || strings.Contains(text, "lines more") {
		t.Errorf("got %s\nwant the whole chain", text)
	}
	for i := range 50 { // a separate blocker for each, so that there are fifty trees
		s.Locks.Value.Waits[i].BlockerPIDs = []int{1000 + i}
	}
	if text := ask(t, tools, lee, "locks orders").FormatText(); !strings.Contains(text, "and 20 lines more") {
		t.Errorf("got %s\nwant 20 lines cut off", text)
	}
}

const blockerArgs = " 4242 orders started=2026-11-22T08:00:00.123456Z since=2026-11-22T11:00:00.123456Z"

func TestBlockingSessionGetsOnlyPermittedButtons(t *testing.T) {
	tools := lockTools(t)
	tools.Databases = nil // pending migrations would add another button
	for _, line := range []string{"status orders", "locks orders"} {
		if got := listButtons(ask(t, tools, lee, line)); !slices.Equal(got, []string{"Terminate 4242: terminate" + blockerArgs}) {
			t.Errorf("%s: buttons = %q, want one that terminates 4242", line, got)
		}
		if got := listButtons(ask(t, tools, ana, line)); got != nil { // only leads may terminate
			t.Errorf("%s: Ana's buttons = %q, want none", line, got)
		}
	}
	down := "Diagnose archive: diagnose archive"
	for line, want := range map[string][]string{
		"status": {down, "Terminate 4242: terminate" + blockerArgs, "Status orders: status orders"},
		"locks":  {down, "Terminate 4242: terminate" + blockerArgs, "Locks orders: locks orders"},
	} {
		if got := listButtons(ask(t, tools, lee, line)); !slices.Equal(got, want) {
			t.Errorf("%s of all databases: buttons = %q, want %q", line, got, want)
		}
	}

	s := blockedStatus(orders)
	s.Locks.Value.Sessions[0].State = "active"
	tools.Reader = fakeReader(fakeStatus{"orders": s})
	// While the blocker still works, ending the waiting session is cheaper: people can run that statement again.
	waits := strings.Replace(blockerArgs, "4242", "4243", 1)
	cancelling := "Cancel query 4243: cancel" + strings.Replace(waits, "T11:00:00", "T11:01:00", 1)
	if got := listButtons(ask(t, tools, lee, "locks orders")); !slices.Equal(got, []string{cancelling, "Terminate 4243: terminate" + waits}) {
		t.Errorf("with an active blocker: buttons = %q, want cancel and terminate for 4243", got)
	}
	if got := listButtons(ask(t, tools, ana, "locks orders")); !slices.Equal(got, []string{cancelling}) {
		t.Errorf("Ana's buttons = %q, want %q", got, cancelling)
	}
}

// The command of a button names the exact session. Pressing the button makes a new plan.
func TestTerminateButtonRefusesReusedPID(t *testing.T) {
	view := ask(t, lockTools(t), lee, "locks orders")
	button := view.Parts[0].Section.Buttons[0]
	if button.Style != answer.Danger || button.Confirm == nil {
		t.Errorf("button = %+v, want a dangerous one with a confirmation", button)
	}
	sessions := &fakeSessions{backend: blockingBackend()}
	call, err := All(Tools{Targets: shopTargets, Sessions: sessions}).Bind(button.Call)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := call.Change.Plan(t.Context()); err != nil {
		t.Error(err)
	}
	sessions.backend.SessionStart = new(sessionStart.Add(time.Second))
	if _, err := call.Change.Plan(t.Context()); err == nil {
		t.Error("got a plan for a reused pid, want an error")
	}
}
