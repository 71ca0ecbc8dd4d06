package databases_test

import (
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/commands/databases"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/postgres"
)

type fakeReports struct {
	activity    map[string]postgres.ActivityReport
	connections map[string]postgres.ConnectionReport
	replication map[string]postgres.ReplicationReport
	vacuum      map[string]postgres.VacuumReport
	settings    map[string]postgres.SettingsReport
}

func (f fakeReports) Replication(_ context.Context, database string) postgres.ReplicationReport {
	return f.replication[database]
}

func (f fakeReports) VacuumState(_ context.Context, database string) postgres.VacuumReport {
	return f.vacuum[database]
}

func (f fakeReports) Settings(_ context.Context, database string) postgres.SettingsReport {
	return f.settings[database]
}

func (f fakeReports) Activity(_ context.Context, database string) postgres.ActivityReport {
	return f.activity[database]
}

func (f fakeReports) Connections(_ context.Context, database string) postgres.ConnectionReport {
	return f.connections[database]
}

func activityOf(s postgres.Status) postgres.ActivityReport {
	a := postgres.ActivityReport{Status: postgres.Status{ReportHeader: s.ReportHeader, Activity: s.Activity, Locks: s.Locks}}
	a.Sessions.Value = postgres.SessionSummary{CountByState: map[string]int{"idle": 20}}
	return a
}

// busyActivity is a database where a session blocks others. It also has a VACUUM, which is not to blame.
func busyActivity(target ops.Target) postgres.ActivityReport {
	s := BlockedStatus(target)
	a := activityOf(s)
	a.Sessions.Value.CountByState = map[string]int{"idle": 90, "active": 3, "idle in transaction": 1}
	a.Sessions.Value.BusyCount = 5
	for _, session := range s.Locks.Value.Sessions {
		a.Sessions.Value.Longest = append(a.Sessions.Value.Longest, postgres.BusySession{Session: session, BackendType: "client backend"})
	}
	a.Sessions.Value.Longest = append(a.Sessions.Value.Longest,
		postgres.BusySession{BackendType: "autovacuum worker", WaitEvent: "VacuumDelay", ParallelWorkers: 2, Session: postgres.Session{
			PID: 4250, State: "active", WaitEventType: "Timeout", QueryAge: 80 * Seconds, TransactionAge: 80 * Seconds, Query: "autovacuum: VACUUM public.items", SessionStart: &SessionStart,
		}},
		postgres.BusySession{BackendType: "client backend", HoldsAdvisoryLock: true, Session: postgres.Session{PID: 4251, User: "deploy", State: "idle", StateAge: 9 * Seconds, SessionStart: &SessionStart}})
	a.Progress.Value = []postgres.Progress{
		{Command: "VACUUM", PID: 4250, Relation: "public.items", Phase: "scanning heap", Done: 370, Total: 1000},
		{Command: "COPY FROM", PID: 4252, Relation: "public.parcels", Phase: "120000 rows"},
	}
	return a
}

func activityTools(t *testing.T) Tools {
	tools := Tools{Targets: ThreeTargets}
	tools.ReadActivity = fakeReports{activity: map[string]postgres.ActivityReport{
		"orders": busyActivity(Orders), "reporting": activityOf(HealthyStatus(Reporting)), "archive": activityOf(DownStatus(Archive)),
	}}.Activity
	return tools
}

func TestActivityAnswersMatchGoldenFiles(t *testing.T) {
	tools := activityTools(t)
	ExpectGolden(t, "activity.golden", Ask(t, tools, Lee, "activity").FormatShortAndDetails()+"\n")
	ExpectGolden(t, "activity_orders.golden", Ask(t, tools, Lee, "activity orders").FormatShortAndDetails()+"\n")
	ExpectGolden(t, "activity_quiet.golden", Ask(t, tools, Lee, "activity reporting").FormatShortAndDetails()+"\n")
	ExpectGolden(t, "activity_down.golden", Ask(t, tools, Lee, "activity archive").FormatShortAndDetails()+"\n")
}

// Below the problems are buttons that end sessions, as far as the asker may use them.
func TestActivityOffersOnlyPermittedButtonsToEndSessions(t *testing.T) {
	tools, a := activityTools(t), busyActivity(Orders)
	for _, b := range ListButtons(Ask(t, tools, Lee, "activity orders")) {
		if strings.Contains(b, "4243") {
			t.Errorf("got button %q, want none for a session that is blocked itself", b)
		}
	}
	for i := range a.Sessions.Value.Longest {
		a.Sessions.Value.Longest[i].WaitEventType = ""
	}
	tools.ReadActivity = fakeReports{activity: map[string]postgres.ActivityReport{
		"orders": a, "reporting": activityOf(HealthyStatus(Reporting)), "archive": activityOf(DownStatus(Archive)),
	}}.Activity
	longest := "Cancel query 4243: cancel 4243 orders started=2026-11-22T08:00:00.123456Z since=2026-11-22T11:01:00.123456Z"
	if got := ListButtons(Ask(t, tools, Ana, "activity orders")); !slices.Equal(got, []string{"Show locks: locks orders", longest}) {
		t.Errorf("Ana's buttons = %q, want locks and %q", got, longest)
	}
	got := ListButtons(Ask(t, tools, Lee, "activity orders"))
	if len(got) != 4 || !strings.HasPrefix(got[0], "Terminate 4242: terminate") || got[2] != longest || !strings.HasPrefix(got[3], "Terminate 4243") {
		t.Errorf("Lee's buttons = %q, want 4 that terminate 4242, and cancel and terminate 4243", got)
	}
	if got := ListButtons(Ask(t, tools, Ana, "activity")); !slices.Equal(got, []string{"Diagnose connection: diagnose archive", "Show locks: locks orders", "Show activity of orders: activity orders"}) {
		t.Errorf("buttons for all databases = %q, want diagnose, locks and activity", got)
	}
}

// BenchmarkActivityOfManySessions formats a view of two thousand sessions, of which the table contains a thousand, as a message and
// as a file.
func BenchmarkActivityOfManySessions(b *testing.B) {
	a := busyActivity(Orders)
	a.Sessions.Value.BusyCount = 2000
	one := a.Sessions.Value.Longest[1]
	for len(a.Sessions.Value.Longest) < 1000 {
		one.PID++
		a.Sessions.Value.Longest = append(a.Sessions.Value.Longest, one)
	}
	for b.Loop() {
		view := command.ReportQuestion{}.ViewOfOne("Activity", databases.ReportActivity(Lee, a))
		if brief, cut := answer.TruncateTables(view); !cut || len(brief.FormatText()) > 10_000 || len(answer.LongTableFiles(view)) != 1 {
			b.Fatalf("message has %d characters, want at most 10,000 and one file", len(brief.FormatText()))
		}
	}
}

// Concurrent questions share the lists of one reading, so an answer must not write into them, not even behind their end.
func TestLongestRunningFactsDoesNotModifySharedSlices(t *testing.T) {
	behind := postgres.Session{PID: 99}
	room := []postgres.Session{{PID: 1, State: "active", QueryAge: 9 * Minutes}, behind}
	a := postgres.Activity{LongestQueries: room[:1], LongestTransactions: []postgres.Session{{PID: 2, TransactionAge: 9 * Minutes}}}
	databases.DescribedPIDs{}.LongestRunningFacts(a)
	if room[1] != behind {
		t.Errorf("element after the slice = %+v, want %+v", room[1], behind)
	}
}
