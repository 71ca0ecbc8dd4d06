package databases_test

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/commands/databases"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/status/postgres/backends"
)

// fakeSessions has one session, and records the signals.
type fakeSessions struct {
	backend   backends.Backend
	readErr   error // result of ReadBackend
	state     backends.TargetState
	signalErr error // result of SignalSession and AwaitTargetState
	targets   []backends.SignalTarget
}

func (f *fakeSessions) ReadBackend(_ context.Context, _ string, pid int) (backends.Backend, bool, error) {
	return f.backend, f.backend.PID == pid && f.readErr == nil, f.readErr
}

func (f *fakeSessions) SignalSession(_ context.Context, _ string, aim backends.SignalTarget, sent func()) (backends.TargetState, error) {
	f.targets = append(f.targets, aim)
	sent()
	return f.state, f.signalErr
}

func (f *fakeSessions) AwaitTargetState(_ context.Context, _ string, aim backends.SignalTarget) (backends.TargetState, error) {
	f.targets = append(f.targets, aim)
	return f.state, f.signalErr
}

// blockingBackend is a session that blocks two others.
func blockingBackend() backends.Backend {
	return backends.Backend{
		SystemID: "7291", Database: "shop", Role: "dbbot", PID: 4242, InThisDatabase: true, BackendType: "client backend", MaySignal: true,
		SessionStart: &SessionStart, TransactionStart: &TransactionStart, QueryStart: &QueryStart, StateChange: &QueryStart, User: "ana", Application: "psql", ClientAddress: "10.0.0.5",
		State: "idle in transaction", Query: "UPDATE orders SET total = ? WHERE id = ?",
		Blocked: []postgres.LockWait{
			{PID: 4243, LockType: "relation", Relation: "public.orders", Waited: 4 * Minutes, BlockerPIDs: []int{4242}},
			{PID: 4244, LockType: "transactionid", Waited: 95 * Seconds, BlockerPIDs: []int{4243}},
		},
	}
}

// slowBackend is a session with a long query.
func slowBackend() backends.Backend {
	b := blockingBackend()
	b.State, b.Query, b.Blocked = "active", "SELECT count(*) FROM orders", nil
	return b
}

func sessionTools(sessions *fakeSessions) Tools {
	tools := Tools{Targets: ShopTargets}
	tools.Sessions = sessions
	return tools
}

// parseSessionChange parses a line to a Change of these sessions.
func parseSessionChange(t *testing.T, sessions *fakeSessions, line string) *command.BoundChange {
	t.Helper()
	call, err := AllCommands(sessionTools(sessions)).ParseLine(line)
	if err != nil || call.Change == nil {
		t.Fatalf("%q: got %+v, %v, want a change", line, call, err)
	}
	return call.Change
}

func TestCancelAndTerminateArgumentsAreParsedOrRefused(t *testing.T) {
	const started, since = "started=2026-11-22T08:00:00.123456Z", "since=2026-11-22T11:00:00.123456Z"
	tests := []struct{ line, words, reason string }{
		{"cancel 4242 orders", "cancel 4242 orders", ""},
		{"terminate orders 4242 -- forgotten", "terminate 4242 orders", "forgotten"},
		{"please Terminate 4242 on the Orders database — it’s stuck", "terminate 4242 orders", "it’s stuck"},
		{"terminate 4242 orders " + started, "terminate 4242 orders " + started, ""},
		{"terminate " + since + " " + started + " 4242 orders -- x", "terminate 4242 orders " + started + " " + since, "x"},
		{"terminate 4242 orders started=tomorrow", "refused: “started=tomorrow” is not a valid time.", ""},
		{"cancel 4242 orders since=", "cancel 4242 orders", ""},
		{"cancel orders", "refused: “cancel” also needs the pid.", ""},
		{"cancel 4242", "refused: Which database? Choose orders or reporting.", ""},
		{"cancel -4242 orders", "refused: The pid must be a whole number, not “-4242”.", ""},
		{"cancel 99999999999 orders", "refused: The pid must be a whole number, not “99999999999”.", ""},
		{"terminate 4242 4243 orders", "refused: “terminate” does not accept “4243”.", ""},
		{"terminate 4242 orders reporting", "refused: “terminate” takes one database at a time.", ""},
	}
	for _, tt := range tests {
		call, err := AllCommands(Tools{Targets: ShopTargets}).ParseLine(tt.line)
		switch {
		case err != nil:
			if got := "refused: " + err.Error(); got != tt.words {
				t.Errorf("%q: got %s, want %s", tt.line, got, tt.words)
			}
		case FormatBoundCall(call) != strings.TrimSuffix(tt.words, " ") && tt.words != "cancel 4242 orders" || call.Call.Reason != tt.reason:
			t.Errorf("%q: got %q with reason %q, want %q, %q", tt.line, FormatBoundCall(call), call.Call.Reason, tt.words, tt.reason)
		case len(call.Targets) != 1 || call.Targets[0] != Orders:
			t.Errorf("%q: targets = %v, want orders", tt.line, call.Targets)
		}
	}
}

func TestTerminatePlanIdentifiesSessionAndIgnoresVolatileValues(t *testing.T) {
	sessions := &fakeSessions{backend: blockingBackend()}
	planned, err := parseSessionChange(t, sessions, "terminate 4242 orders").Plan(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	const want = `{"alias":"orders","system":"7291","database":"shop","pid":4242,"started":"2026-11-22T08:00:00.123456Z",` +
		`"since":"2026-11-22T11:00:00.123456Z","user":"ana","application":"psql","client":"10.0.0.5"}`
	if string(planned.Plan) != want || planned.DatabaseIdentity != (approval.DatabaseIdentity{System: "7291", Database: "shop"}) {
		t.Errorf("plan = %s on %+v, want %s on shop", planned.Plan, planned.DatabaseIdentity, want)
	}
	ExpectGolden(t, "terminate_plan.golden", planned.View.FormatText()+"\n")

	// The plan must not contain what changes while people read: durations, the number of waiting sessions, the last statement.
	sessions.backend.Blocked, sessions.backend.Query, sessions.backend.State = nil, "SELECT ?", "active"
	sessions.backend.QueryStart, sessions.backend.StateChange = new(QueryStart.Add(time.Hour)), new(QueryStart.Add(time.Hour))
	again, err := parseSessionChange(t, sessions, "terminate 4242 orders").Plan(t.Context())
	if err != nil || string(again.Plan) != want {
		t.Errorf("second plan = %s, %v, want %s", again.Plan, err, want)
	}

	sessions.backend = slowBackend()
	planned, err = parseSessionChange(t, sessions, "cancel 4242 orders").Plan(t.Context())
	if err != nil || string(planned.Plan) != strings.Replace(want, "T11:00:00", "T11:01:00", 1) {
		t.Errorf("plan of cancel = %s, %v, want the start of the query in it", planned.Plan, err)
	}
	ExpectGolden(t, "cancel_plan.golden", planned.View.FormatText()+"\n")
}

// If the session or its work has changed, the plan is different, so the approval is no longer valid.
func TestTerminatePlanChangesWithSessionOrTransaction(t *testing.T) {
	base := func(b backends.Backend, line string) string {
		planned, err := parseSessionChange(t, &fakeSessions{backend: b}, line).Plan(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		return string(planned.Plan)
	}
	for name, modify := range map[string]func(*backends.Backend){
		"another session":     func(b *backends.Backend) { b.SessionStart = new(SessionStart.Add(time.Microsecond)) },
		"another transaction": func(b *backends.Backend) { b.TransactionStart = new(TransactionStart.Add(time.Microsecond)) },
		"no transaction":      func(b *backends.Backend) { b.TransactionStart = nil },
		"another server":      func(b *backends.Backend) { b.SystemID = "7292" },
		"another database":    func(b *backends.Backend) { b.Database = "shop2" },
		"another role":        func(b *backends.Backend) { b.User = "ben" },
		"another program":     func(b *backends.Backend) { b.Application = "web" },
		"another client":      func(b *backends.Backend) { b.ClientAddress = "10.0.0.6" },
	} {
		b := blockingBackend()
		modify(&b)
		if base(b, "terminate 4242 orders") == base(blockingBackend(), "terminate 4242 orders") {
			t.Errorf("%s: got the same plan, want another", name)
		}
	}
	b := slowBackend()
	b.QueryStart = new(QueryStart.Add(time.Microsecond))
	if base(b, "cancel 4242 orders") == base(slowBackend(), "cancel 4242 orders") {
		t.Error("another query: got the same plan, want another")
	}
}

func TestEndingMissingChangedOrProtectedSessionIsRefused(t *testing.T) {
	silent := &ops.Error{Message: "orders does not answer.", Cause: ops.ErrUnavailable}
	own, prepared := blockingBackend(), blockingBackend()
	own.IsDbbot, prepared.MaySignal, prepared.Superuser = true, false, true
	done := blockingBackend()
	done.TransactionStart, done.State = nil, "idle"
	tests := map[string]struct {
		sessions *fakeSessions
		line     string
		message  string
	}{
		"nobody":         {&fakeSessions{}, "terminate 4242 orders", "Session 4242 does not exist on orders."},
		"silence":        {&fakeSessions{readErr: silent}, "terminate 4242 orders", "orders does not answer."},
		"own":            {&fakeSessions{backend: own}, "terminate 4242 orders", "Session 4242 is dbbot's own."},
		"superuser":      {&fakeSessions{backend: prepared}, "terminate 4242 orders", `Session 4242 belongs to a superuser, and dbbot's role "dbbot" is not one.`},
		"idle":           {&fakeSessions{backend: blockingBackend()}, "cancel 4242 orders", "Session 4242 is not running a query now."},
		"reused pid":     {&fakeSessions{backend: blockingBackend()}, "terminate 4242 orders started=2026-11-22T08:00:00.123455Z", "Session 4242 has ended. Another session now has its number."},
		"another query":  {&fakeSessions{backend: slowBackend()}, "cancel 4242 orders since=2026-11-22T11:00:00Z", "Session 4242 is now doing something else."},
		"it is over":     {&fakeSessions{backend: done}, "terminate 4242 orders since=2026-11-22T11:00:00Z", "Session 4242 is now doing something else."},
		"other transact": {&fakeSessions{backend: blockingBackend()}, "terminate 4242 orders since=2026-11-22T11:00:00Z", "Session 4242 is now doing something else."},
	}
	for name, test := range tests {
		_, err := parseSessionChange(t, test.sessions, test.line).Plan(t.Context())
		if err == nil || err.Error() != test.message {
			t.Errorf("%s: error = %v, want %s", name, err, test.message)
		}
		if again := errors.Is(err, ops.ErrUnavailable); again != (name == "silence") {
			t.Errorf("%s: is ErrUnavailable = %v, want %v", name, again, !again)
		}
	}
	// The exact times of a button are valid as long as the session and its work are the same.
	line := "terminate 4242 orders started=" + answer.FormatExactTime(SessionStart) + " since=" + answer.FormatExactTime(TransactionStart)
	if _, err := parseSessionChange(t, &fakeSessions{backend: blockingBackend()}, line).Plan(t.Context()); err != nil {
		t.Errorf("%s: error = %v, want none", line, err)
	}
}

func TestCancelAndTerminateSignalPlannedSessionAndReportResult(t *testing.T) {
	unsure := &ops.Error{Message: "dbbot asked session 4242 to end, but it has not done so within 10 s.", Cause: ops.ErrOutcomeUnclear}
	tests := []struct {
		line   string
		b      backends.Backend
		state  backends.TargetState
		fault  error
		output string
	}{
		{"terminate 4242 orders", blockingBackend(), backends.SessionEnded, nil, "Session 4242 was terminated: OK\n\nThe session has ended. Its uncommitted changes are rolled back."},
		{"cancel 4242 orders", slowBackend(), backends.WorkEnded, nil, "The query of session 4242 was cancelled: OK\n\nThe query has stopped. The session is still connected."},
		{"cancel 4242 orders", slowBackend(), backends.SessionEnded, nil, "Session 4242 has ended: OK\n\ndbbot cancelled its query, and the whole session has ended."},
		{"terminate 4242 orders", blockingBackend(), backends.TargetRunning, unsure, unsure.Message},
		{"terminate 4242 orders", blockingBackend(), backends.WorkEnded, nil, "session 4242: over is not a result of terminate"},
		{"cancel 4242 orders", slowBackend(), backends.TargetReplaced, nil, "session 4242: elsewhere is not a result of cancel"},
	}
	for _, tt := range tests {
		sessions := &fakeSessions{backend: tt.b, state: tt.state, signalErr: tt.fault}
		change := parseSessionChange(t, sessions, tt.line)
		planned, err := change.Plan(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		var phases []string
		view, err := change.Run(t.Context(), approval.Request{}, planned.Plan, func(phase string, _, _ int64) { phases = append(phases, phase) })
		output := view.FormatText()
		if err != nil {
			output = err.Error()
		}
		if output != tt.output || errors.Is(err, ops.ErrOutcomeUnclear) != (tt.fault != nil) || len(phases) != 2 || strings.TrimPrefix(phases[0], "asking it to ")[:3] != strings.TrimPrefix(phases[1], "waiting until it ")[:3] {
			t.Errorf("%s, then %s: got %q, %v in phases %q, want %q", tt.line, tt.state, output, err, phases, tt.output)
		}
		signal := backends.TerminateSession
		if strings.HasPrefix(tt.line, "cancel") {
			signal = backends.CancelQuery
		}
		if want := tt.b.SignalTarget(signal); len(sessions.targets) != 1 || !reflect.DeepEqual(sessions.targets[0], want) {
			t.Errorf("%s: signal targets = %+v, want %+v", tt.line, sessions.targets, want)
		}
	}
}

func TestOrphanedCancelOrTerminateTakesOutcomeFromSessionState(t *testing.T) {
	tests := []struct {
		line    string
		b       backends.Backend
		state   backends.TargetState
		fault   error
		outcome command.ChangeOutcome
		title   string
	}{
		{"terminate 4242 orders", blockingBackend(), backends.SessionEnded, nil, command.ChangeDone, "Session 4242 has ended"},
		{"terminate 4242 orders", blockingBackend(), backends.WorkEnded, nil, command.ChangeNotDone, "Session 4242 was not ended"},
		{"terminate 4242 orders", blockingBackend(), backends.TargetRunning, nil, command.ChangeNotDone, "Session 4242 is still running"},
		{"terminate 4242 orders", blockingBackend(), backends.TargetReplaced, nil, command.ChangeUnclear, "It is not known whether session 4242 has ended"},
		{"cancel 4242 orders", slowBackend(), backends.WorkEnded, nil, command.ChangeDone, "The query of session 4242 has ended"},
		{"cancel 4242 orders", slowBackend(), backends.SessionEnded, nil, command.ChangeDone, "The query of session 4242 has ended"},
		{"cancel 4242 orders", slowBackend(), backends.TargetRunning, nil, command.ChangeNotDone, "The query of session 4242 is still running"},
		{"cancel 4242 orders", slowBackend(), "", &ops.Error{Message: "orders does not answer.", Cause: ops.ErrUnavailable}, command.ChangeUnclear, "It is not known whether the query of session 4242 has ended"},
	}
	for _, tt := range tests {
		sessions := &fakeSessions{backend: tt.b, state: tt.state, signalErr: tt.fault}
		change := parseSessionChange(t, sessions, tt.line)
		planned, err := change.Plan(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		outcome, view, err := change.InspectOrphaned(t.Context(), approval.Request{}, planned.Plan)
		if outcome != tt.outcome || view.Title != tt.title || errors.Is(err, ops.ErrUnavailable) != (tt.fault != nil) {
			t.Errorf("%s, then %s: got %s, %q, %v, want %s, %q",
				tt.line, tt.state, outcome, view.Title, err, tt.outcome, tt.title)
		}
	}
}

// Names and statements from outside cannot add lines or formatting, and have a maximum length.
func TestTerminatePlanEscapesAndTruncatesHostileNames(t *testing.T) {
	b := blockingBackend()
	b.User, b.Application, b.ClientAddress = "a\u202eb", strings.Repeat("x", 500), "<!channel>\n"
	b.Query, b.State = postgres.NormalizedSQL("SELECT \x00\u202e "+strings.Repeat("y", 5000)), "odd\nstate"
	for range 50 {
		b.Blocked = append(b.Blocked, postgres.LockWait{PID: 1, LockType: "a\u202e", Relation: "\u202e" + strings.Repeat("z", 300)})
	}
	planned, err := parseSessionChange(t, &fakeSessions{backend: b}, "terminate 4242 orders").Plan(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	for _, part := range planned.View.Parts {
		if part.Section != nil && len(part.Section.Lines) > databases.MaxShownBlocked+1 {
			t.Errorf("got %d lines, want at most %d", len(part.Section.Lines), databases.MaxShownBlocked+1)
		}
	}
	if text := planned.View.FormatText(); strings.ContainsAny(text, "\u202e\x00") || len(text) > 5000 {
		t.Errorf("got %d bytes, want at most 5000 without control characters: %s", len(text), text)
	}
}

// If one value is hidden, other databases are still visible.
func TestTerminatePlanShowsSessionWithUnknownDetails(t *testing.T) {
	b := blockingBackend()
	b.User, b.BackendType, b.ClientAddress, b.Application, b.Query, b.TransactionStart, b.State, b.WaitEventType = "", "autovacuum worker", "", "", "", nil, "active", "Lock"
	b.BlockedFault, b.QueryStart = &ops.Error{Message: "took longer than 1 s"}, nil
	text := fmt.Sprint(databases.SessionSignalChange{TitleFormat: "Session %d"}.PlanView(b).FormatText())
	for _, want := range []string{"autovacuum worker", "waiting for a lock", "none open", "unknown: took longer than 1 s", "Connected: since 2026"} {
		if !strings.Contains(text, want) {
			t.Errorf("want %q, got %s", want, text)
		}
	}
}
