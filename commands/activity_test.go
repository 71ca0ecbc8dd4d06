package commands

import (
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/databases"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/postgres"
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

// headerOf copies the part of a status that all reports have.
func headerOf(s postgres.Status) postgres.ReportHeader {
	return postgres.ReportHeader{Target: s.Target, At: s.At, Took: s.Took, Down: s.Down, Server: s.Server, Thresholds: s.Thresholds}
}

func activityOf(s postgres.Status) postgres.ActivityReport {
	a := postgres.ActivityReport{Status: postgres.Status{ReportHeader: headerOf(s), Activity: s.Activity, Locks: s.Locks}}
	a.Sessions.Value = postgres.SessionSummary{CountByState: map[string]int{"idle": 20}}
	return a
}

// busyActivity is a database where a session blocks others. It also has a VACUUM, which is not to blame.
func busyActivity(target ops.Target) postgres.ActivityReport {
	s := blockedStatus(target)
	a := activityOf(s)
	a.Sessions.Value.CountByState = map[string]int{"idle": 90, "active": 3, "idle in transaction": 1}
	a.Sessions.Value.BusyCount = 5
	for _, session := range s.Locks.Value.Sessions {
		a.Sessions.Value.Longest = append(a.Sessions.Value.Longest, postgres.BusySession{Session: session, BackendType: "client backend"})
	}
	a.Sessions.Value.Longest = append(a.Sessions.Value.Longest,
		postgres.BusySession{BackendType: "autovacuum worker", WaitEvent: "VacuumDelay", ParallelWorkers: 2, Session: postgres.Session{
			PID: 4250, State: "active", WaitEventType: "Timeout", QueryAge: 80 * seconds, TransactionAge: 80 * seconds, Query: "autovacuum: VACUUM public.items", SessionStart: &sessionStart,
		}},
		postgres.BusySession{BackendType: "client backend", HoldsAdvisoryLock: true, Session: postgres.Session{PID: 4251, User: "deploy", State: "idle", StateAge: 9 * seconds, SessionStart: &sessionStart}})
	a.Progress.Value = []postgres.Progress{
		{Command: "VACUUM", PID: 4250, Relation: "public.items", Phase: "scanning heap", Done: 370, Total: 1000},
		{Command: "COPY FROM", PID: 4252, Relation: "public.parcels", Phase: "120000 rows"},
	}
	return a
}

func activityTools(t *testing.T) Tools {
	tools := statusTools(t)
	tools.Reader = fakeReader(fakeReports{activity: map[string]postgres.ActivityReport{
		"orders": busyActivity(orders), "reporting": activityOf(healthyStatus(reporting)), "archive": activityOf(downStatus(archive)),
	}})
	return tools
}

func TestActivityAnswersMatchGoldenFiles(t *testing.T) {
	tools := activityTools(t)
	expectGolden(t, "activity.golden", ask(t, tools, lee, "activity").FormatText()+"\n")
	expectGolden(t, "activity_orders.golden", ask(t, tools, lee, "activity orders").FormatText()+"\n")
	expectGolden(t, "activity_quiet.golden", ask(t, tools, lee, "activity reporting").FormatText()+"\n")
	expectGolden(t, "activity_down.golden", ask(t, tools, lee, "activity archive").FormatText()+"\n")
}

// Below the problems are buttons that end sessions, as far as the asker may use them.
func TestActivityOffersOnlyPermittedButtonsToEndSessions(t *testing.T) {
	tools, a := activityTools(t), busyActivity(orders)
	for _, b := range listButtons(ask(t, tools, lee, "activity orders")) {
		if strings.Contains(b, "4243") {
			t.Errorf("got button %q, want none for a session that is blocked itself", b)
		}
	}
	for i := range a.Sessions.Value.Longest {
		a.Sessions.Value.Longest[i].WaitEventType = ""
	}
	tools.Reader = fakeReader(fakeReports{activity: map[string]postgres.ActivityReport{
		"orders": a, "reporting": activityOf(healthyStatus(reporting)), "archive": activityOf(downStatus(archive)),
	}})
	longest := "Cancel query 4243: cancel 4243 orders started=2026-11-22T08:00:00.123456Z since=2026-11-22T11:01:00.123456Z"
	if got := listButtons(ask(t, tools, ana, "activity orders")); !slices.Equal(got, []string{"Locks orders: locks orders", longest}) {
		t.Errorf("Ana's buttons = %q, want locks and %q", got, longest)
	}
	got := listButtons(ask(t, tools, lee, "activity orders"))
	if len(got) != 4 || !strings.HasPrefix(got[0], "Terminate 4242: terminate") || got[2] != longest || !strings.HasPrefix(got[3], "Terminate 4243") {
		t.Errorf("Lee's buttons = %q, want 4 that terminate 4242, and cancel and terminate 4243", got)
	}
	if got := listButtons(ask(t, tools, ana, "activity")); !slices.Equal(got, []string{"Diagnose archive: diagnose archive", "Locks orders: locks orders", "Activity orders: activity orders"}) {
		t.Errorf("buttons for all databases = %q, want diagnose, locks and activity", got)
	}
}

// BenchmarkActivityOfManySessions formats a view of two thousand sessions, of which the table contains a thousand, as a message and
// as a file.
func BenchmarkActivityOfManySessions(b *testing.B) {
	a := busyActivity(orders)
	a.Sessions.Value.BusyCount = 2000
	one := a.Sessions.Value.Longest[1]
	for len(a.Sessions.Value.Longest) < 1000 {
		one.PID++
		a.Sessions.Value.Longest = append(a.Sessions.Value.Longest, one)
	}
	for b.Loop() {
		view := databases.ReportActivity(lee, a).FullView("Activity")
		if brief, cut := answer.TruncateTables(view); !cut || len(brief.FormatText()) > 10_000 || len(answer.LongTableFiles(view)) != 1 {
			b.Fatalf("message has %d characters, want at most 10,000 and one file", len(brief.FormatText()))
		}
	}
}
