package overview_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	. "github.com/dbbot/dbbot/commands/commandtest"
	. "github.com/dbbot/dbbot/commands/wiredtest"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/status/postgres"
)

func TestStatusAnswersMatchGoldenFiles(t *testing.T) {
	all := AllCommands(StatusTools(t))
	ExpectGolden(t, "status_all.golden", WithoutVolatileValues(AskAsText(t, all, "status")))
	ExpectGolden(t, "status_incident.golden", WithoutVolatileValues(AskAsText(t, all, "status orders")))
	ExpectGolden(t, "status_well.golden", WithoutVolatileValues(AskAsText(t, all, "status reporting")))
	ExpectGolden(t, "status_down.golden", WithoutVolatileValues(AskAsText(t, all, "status archive")))
}

func TestStatusListsWorstDatabaseFirst(t *testing.T) {
	call, err := AllCommands(StatusTools(t)).ParseLine("status")
	if err != nil {
		t.Fatal(err)
	}
	view, err := call.Answer(t.Context(), Ana, call.Targets)
	if err != nil {
		t.Fatal(err)
	}
	var titles []string
	for _, part := range view.Parts {
		titles = append(titles, part.Section.Title)
	}
	if got := strings.Join(titles, "; "); got != "archive, production; orders, production; reporting, staging" {
		t.Errorf("order = %s, want archive, orders, reporting", got)
	}
	if view.Severity != ops.Critical {
		t.Errorf("severity = %s, want critical", view.Severity)
	}
}

// With two hundred databases, those with problems come first, and one table has the others.
func TestStatusOfManyDatabasesPutsHealthyOnesInTable(t *testing.T) {
	tools := StatusTools(t)
	tools.Databases, tools.Targets = nil, nil
	status := FakeStatus{}
	for i := range 200 {
		target := ops.Target{Database: fmt.Sprintf("shop%03d", i), Environment: "production"}
		status[target.Database] = HealthyStatus(target)
		if i%20 == 7 {
			status[target.Database] = IncidentStatus(target)
		}
		tools.Targets = append(tools.Targets, target)
	}
	tools.SetStatus(status)
	view := tools.Subjects().Overview.StatusOverview(t.Context(), Ana, tools.Targets)
	if n := len(view.Parts); n != 11 || view.Parts[9].Section.Title != "shop187, production" || view.Severity != ops.Critical {
		t.Fatalf("got %d parts, want 10 critical sections and a table: %s", n, view.FormatText())
	}
	if others := view.Parts[10].Table; len(others.Rows) != 190 || others.Rows[0][0].String() != "shop000" || others.Title != "Other databases" {
		t.Errorf("table has %d rows, beginning with %v, want 190 from shop000", len(others.Rows), others.Rows[0])
	}
	for name := range status {
		status[name] = IncidentStatus(ops.Target{Database: name})
	}
	view = tools.Subjects().Overview.StatusOverview(t.Context(), Ana, tools.Targets)
	if len(view.Parts) != command.MaxOverviewSections+1 ||
		len(view.Parts[command.MaxOverviewSections].Table.Rows) != 200-command.MaxOverviewSections {
		t.Errorf("all databases critical: got %d parts, want the maximum and a table of the rest", len(view.Parts))
	}
}

// dbbot reads only the databases that the asker may read.
func TestStatusShowsOnlyReadableDatabases(t *testing.T) {
	call, err := AllCommands(StatusTools(t)).ParseLine("status")
	if err != nil {
		t.Fatal(err)
	}
	view, err := call.Answer(t.Context(), Ana, []ops.Target{Reporting})
	if err != nil {
		t.Fatal(err)
	}
	if text := view.FormatText(); strings.Contains(text, "orders, production") || !strings.Contains(text, "reporting, staging") {
		t.Errorf("got %s\nwant only reporting", text)
	}
}

func TestUnreadableLocksMakeStatusUnknown(t *testing.T) {
	s := HealthyStatus(Orders)
	s.Server.Value.Provider = "Amazon RDS"
	s.Locks = postgres.Reading[postgres.Locks]{Fault: ops.NewError(ops.Words("no permission to read"), ops.SQL(`GRANT pg_monitor TO "dbbot";`), nil)}
	tools := StatusTools(t)
	tools.Targets = []ops.Target{Orders}
	tools.SetStatus(FakeStatus{"orders": s})
	tools.Databases = nil
	own := AllCommands(tools.Subjects().Overview)
	ExpectGolden(t, "status_unseen.golden", WithoutVolatileValues(AskAsText(t, own, "status orders")))
	if text := AskAsText(t, AllCommands(tools), "status"); !strings.Contains(text, "orders, production: unknown") || !strings.Contains(text, "\n  Not checked: blocked sessions, locks") {
		t.Errorf("got %s\nwant the locks of orders as unknown", text)
	}
}

// Only the first section that shows a session describes it. A section without a problem shows no sessions.
func TestStatusDescribesEachSessionOnce(t *testing.T) {
	s := IncidentStatus(Orders)
	s.Locks.Value.Waits[0].Waited, s.Locks.Value.Waits[1].Waited = 0, 0 // waiting for a moment is good
	tools := StatusTools(t)
	tools.SetStatus(FakeStatus{"orders": s})
	text := AskAsText(t, AllCommands(tools), "status orders")
	if got := strings.Count(text, "UPDATE orders SET total"); got != 1 {
		t.Errorf("statement appears %d times, want once in %s", got, text)
	}
	if !strings.Contains(text, "Blocked sessions: OK, 2 sessions blocked, only briefly") || strings.Count(text, "pid 4243 (above)") != 0 {
		t.Errorf("got %s\nwant briefly blocked sessions as OK, without details", text)
	}
}

// External names and statements stay on their line, within the limits, and are always plain text.
func TestStatusEscapesAndTruncatesHostileNames(t *testing.T) {
	const hostile = "<!channel> <@U1> `x` \u202e\n<https://evil|x>"
	long := strings.Repeat(hostile, 300)
	s := IncidentStatus(ops.Target{Database: long, Environment: hostile})
	one := postgres.Session{PID: 1, User: long, Application: long, State: "active", QueryAge: 9 * Minutes, TransactionAge: 9 * Minutes, Query: postgres.NormalizedSQL(long)}
	s.Activity.Value = postgres.Activity{Hidden: 1, Active: 1, LongestQueries: []postgres.Session{one}, PreparedTransactions: []postgres.PreparedTransaction{{Name: long, User: long, Age: 9 * Minutes}}}
	s.Locks.Value = postgres.Locks{
		WaitingSessions: 1, Sessions: []postgres.Session{one}, ExclusiveLocks: []postgres.ExclusiveLock{{PID: 1, Relation: long, TransactionAge: 9 * Minutes}},
		Waits: []postgres.LockWait{{PID: 2, LockType: long, Mode: long, Relation: long, Waited: 9 * Minutes, BlockerPIDs: []int{1}}},
	}
	s.Replication.Value = postgres.Replication{ReplicaCount: 1, SlotCount: 1, Replicas: []postgres.Replica{{Name: long, State: hostile, UnreplayedBytes: 1 << 40}}, Slots: []postgres.Slot{{Name: long, Kind: "logical", InvalidationReason: long}}}
	s.Connections.Value.TopClients = []postgres.ClientSessions{{User: long, Application: long, Sessions: 3}}
	s.Wraparound.Value = postgres.Wraparound{XIDAge: 2_000_000_000, FreezeBlocker: &postgres.VacuumBlocker{Kind: "slot", Name: long}}
	s.Tables.Value.Largest = []postgres.TableEstimate{{Name: long}}
	s.Statements = postgres.Reading[postgres.Statements]{Value: postgres.Statements{TotalTime: 1, Top: []postgres.Statement{{Query: postgres.NormalizedSQL(long)}}}}
	s.MigrationHistory.Value = planner.History{Rows: []planner.HistoryRow{{Version: long, Dirty: true}}}
	s.Server.Value.Version, s.Server.Value.Provider = long, postgres.Provider(long)
	tools := StatusTools(t)
	tools.Targets = []ops.Target{s.Target}
	tools.SetStatus(FakeStatus{long: s})
	tools.Databases = map[string]command.Database{long: tools.Databases["orders"]}
	subject := tools.Subjects().Overview
	for _, view := range []answer.View{
		subject.DatabaseStatusView(t.Context(), Ana, s.Target),
		subject.StatusOverview(t.Context(), Ana, tools.Targets),
	} {
		for line := range strings.Lines(view.FormatText()) {
			if strings.Contains(line, "\u202e") || len(line) > 1500 {
				t.Errorf("got a line of %d bytes, want at most 1500 and no direction override: %.300q", len(line), line)
			}
		}
		for _, part := range view.Parts {
			for _, text := range append(part.Section.Lines, part.Section.Summary) {
				for _, span := range text {
					if span.Kind == answer.Mention || span.Kind == answer.Channel || strings.ContainsAny(span.Text, "\n\u202e") {
						t.Errorf("got span %q of kind %q, want plain text on one line", span.Text, span.Kind)
					}
				}
			}
		}
	}
}

func TestBothLevelsOfOverviewHaveTheSameProblemsAndFigures(t *testing.T) {
	view := Ask(t, StatusTools(t), Lee, "status")
	for _, want := range []string{
		"archive is down", "and blocks 2 sessions", "95 of 97 usable connections are in use.", "Slot old_warehouse keeps 40 GB of WAL.",
		"23 of 97 connections", "size (took longer than 1.0 s)",
	} {
		if !strings.Contains(view.FirstAnswer().FormatText(), want) || !strings.Contains(view.Details().FormatText(), want) {
			t.Errorf("got %s\nwant %q in both levels", view.FormatShortAndDetails(), want)
		}
	}
}

// A recent restart comes after other problems of the same severity, because people wait for the locks. A warning has a button for
// the next step: the plan of the pending migrations, or a backup if there is no good one.
func TestStatusOffersButtonsForNextStep(t *testing.T) {
	tools := StatusTools(t)
	tools.SetStatus(FakeStatus{
		"orders": IncidentStatus(Orders), "reporting": HealthyStatus(Reporting), "archive": HealthyStatus(Archive),
	})
	if got := ListButtons(Ask(t, tools, Lee, "status orders")); !slices.Contains(got, "Show migration plan: migrate plan orders") {
		t.Errorf("buttons with pending migrations = %q, want migrate plan orders", got)
	}
	if got := ListButtons(Ask(t, tools, Lee, "status")); !slices.Contains(got, "Show status of orders: status orders") {
		t.Errorf("buttons for all databases = %q, want status orders", got)
	}
}

func TestStatusListsRestartAfterOtherWarnings(t *testing.T) {
	s := HealthyStatus(Orders)
	s.Server.Value.Uptime = 3 * Minutes
	s.Locks.Value = postgres.Locks{WaitingSessions: 1, Waits: []postgres.LockWait{{PID: 2, LockType: "advisory", Waited: 10 * Seconds, BlockerPIDs: []int{1}}}}
	tools := StatusTools(t)
	tools.Targets = []ops.Target{Orders}
	tools.SetStatus(FakeStatus{"orders": s})
	tools.Databases = nil
	text := AskAsText(t, AllCommands(tools), "status orders")
	blocked, server := strings.Index(text, "Blocked sessions: warning"), strings.Index(text, "Server: warning")
	if blocked < 0 || server < blocked || strings.Contains(text, "Locks:") { // who waits is told once
		t.Errorf("got %s\nwant blocked sessions once, before the server", text)
	}
	if !strings.Contains(text, "orders, production: warning\n\nA session blocks 1 session.") {
		t.Errorf("got %s\nwant the blocked session in the lead", text)
	}
}
