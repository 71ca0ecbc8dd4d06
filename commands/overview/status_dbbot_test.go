package overview_test

import (
	"context"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/commands/answer"
	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/commands/databases"
	. "github.com/dbbot/dbbot/commands/wiredtest"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/testkit"
)

// The status says nothing about the connection to Slack while it works. ping does.
func TestStatusMentionsSlackConnectionOnlyIfFaulty(t *testing.T) {
	for name, test := range map[string]struct {
		chat     databases.ChatState
		severity ops.Severity
		lines    int
	}{
		"all sockets open": {databases.ChatState{OpenSockets: 2, WantedSockets: 2}, ops.OK, 0},
		"one socket off":   {databases.ChatState{OpenSockets: 1, WantedSockets: 2, Fault: "Slack closed a socket."}, ops.Warning, 2},
	} {
		section := Tools{Chat: FakeChat(test.chat)}.Subjects().Overview.ReportDbbot(t.Context()).OverviewSection("")
		if section.Severity != test.severity || len(section.Lines) != test.lines {
			t.Errorf("%s: got %s, want %s with %d lines", name, section.FormatLines(), test.severity, test.lines)
		}
	}
}

// If dbbot's state database is down, the answer is still about the databases.
func TestStatusSuggestsPerDatabaseStatusWhileStateDatabaseIsDown(t *testing.T) {
	tools := Tools{Targets: []ops.Target{Orders}, Version: "1", Readers: newReaders(HealthyStatus(Orders))}
	tools.StateDatabase = FakePinger{Err: &ops.Error{Message: "It is broken."}}
	view := Ask(t, tools, Ana, "status")
	text := view.FormatText()
	if view.Severity != ops.Critical || strings.Contains(text, "0001") || !strings.Contains(text, "status orders") {
		t.Errorf("got %s\nwant a critical status that suggests status orders", text)
	}
}

// newReaders reads a database with this status, which answers pings and passes the checklist.
func newReaders(s postgres.Status) databases.Readers {
	statuses := FakeStatus{"orders": s}
	return databases.Readers{
		ReadStatus:    statuses.Status,
		ReadLocks:     statuses.Status,
		ReadReadiness: FakeReadiness{"orders": GoodReadiness(Orders)}.Readiness,
		PingDatabase:  func(context.Context, string) (postgres.PingResult, error) { return postgres.PingResult{}, nil },
	}
}

// The status shows everything that any other question calls critical, except weak secrets. The test asks each question about each possible problem.
func TestStatusIsCriticalIfAnyOtherCommandReportsCriticalProblem(t *testing.T) {
	testkit.SkipIfShort(t)
	bad := ops.Finding{Topic: ops.Topic{Title: "Thing"}, Severity: ops.Critical, Summary: "it is broken", Fix: ops.Words("Mend it.")}
	sick := HealthyEndpoint()
	sick.Health = bad
	for what, modify := range map[string]func(*Tools){
		"a database":     func(b *Tools) { b.Readers = newReaders(IncidentStatus(Orders)) },
		"its connection": func(b *Tools) { b.Readers = newReaders(DownStatus(Orders)) },
		"Redis":          func(b *Tools) { b.RedisReader = FakeRedisReport{Findings: []ops.Finding{bad}} },
		"an endpoint":    func(b *Tools) { *b = WithEndpoints(*b, FakeEndpoints{"orders": {sick}}) },
		"the backups": func(b *Tools) {
			b.Databases, b.BackupReader = DatabasesWithBackups("orders"), &FakeBackupStore{}
		},
		"dbbot's tables":  func(b *Tools) { b.StateDatabase = FakePinger{Err: &ops.Error{Message: "It is broken."}} },
		"the way to chat": func(b *Tools) { b.Chat = FakeChat{WantedSockets: 2, Fault: "It is broken."} },
	} {
		tools := Tools{Targets: []ops.Target{Orders}, Version: "1", Chat: ConnectedChat}
		tools.Readers = newReaders(HealthyStatus(Orders))
		modify(&tools)
		all, worse := AllCommands(tools), 0
		for _, about := range all.Commands() {
			call, err := all.ParseLine(about.Path + " orders")
			if err != nil {
				call, err = all.ParseLine(about.Path)
			}
			if err != nil || call.Answer == nil || call.Path != about.Path {
				continue
			}
			var view answer.View
			if broke := ops.CapturePanic(func() { view, err = call.Answer(t.Context(), Lee, call.Targets) }); broke != nil || err != nil { // it needs what is not there
				continue
			}
			if view.Severity == ops.Critical && about.Path != "status" {
				worse++
			}
		}
		for _, line := range []string{"status", "status orders"} {
			if view := Ask(t, tools, Lee, line); worse == 0 || view.Severity != ops.Critical || strings.HasPrefix(view.Lead.String(), "All is well") {
				t.Errorf("%s: %d questions are critical, and /db %s = %s\nwant both critical",
					what, worse, line, view.FormatText())
			}
		}
	}
}
