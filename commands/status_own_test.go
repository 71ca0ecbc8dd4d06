package commands

import (
	"context"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/databases"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/postgres"
)

type fakeRedis struct{ fakePinger }

// The status says nothing about the connection to Slack while it works. ping does.
func TestStatusMentionsSlackConnectionOnlyIfFaulty(t *testing.T) {
	for name, test := range map[string]struct {
		chat     databases.ChatState
		severity ops.Severity
		lines    int
	}{
		"all sockets open": {databases.ChatState{OpenSockets: 2, WantedSockets: 2}, ops.OK, 0},
		"one socket off":   {databases.ChatState{OpenSockets: 1, WantedSockets: 2, Fault: "Slack closed a socket."}, ops.Warning, 1},
	} {
		section := Tools{Chat: fakeChat(test.chat)}.SplitBySubject().Overview.ReportDbbot(t.Context()).OverviewSection("")
		if section.Severity != test.severity || len(section.Lines) != test.lines {
			t.Errorf("%s: got %s, want %s with %d lines", name, section.FormatLines(), test.severity, test.lines)
		}
	}
}

// If dbbot's state database is down, the answer is still about the databases.
func TestStatusSuggestsDatabaseWhileStateDatabaseIsDown(t *testing.T) {
	tools := Tools{Targets: []ops.Target{orders}, Version: "1", Reader: readerWithStatus(healthyStatus(orders))}
	tools.StateDatabase = fakePinger{err: &ops.Error{Message: "It is broken."}}
	view := ask(t, tools, ana, "status")
	text := view.FormatText()
	if view.Severity != ops.Critical || strings.Contains(text, "0001") || !strings.Contains(text, "status orders") {
		t.Errorf("got %s\nwant a critical status that suggests status orders", text)
	}
}

// fakeDatabase is a database that answers a status, a checklist and a ping.
type fakeDatabase struct {
	fakeStatus
	fakeReadiness
}

func (fakeDatabase) Ping(context.Context, string) (postgres.PingResult, error) {
	return postgres.PingResult{}, nil
}

func readerWithStatus(s postgres.Status) DatabaseReader {
	return fakeReader(fakeDatabase{fakeStatus{"orders": s}, fakeReadiness{"orders": goodReadiness(orders)}})
}

// The status shows everything that any other question calls critical. The test asks each question about each possible problem.
func TestStatusIsCriticalIfAnyQuestionIsCritical(t *testing.T) {
	bad := ops.Finding{Title: "Thing", Severity: ops.Critical, Summary: "it is broken", Fix: "Mend it."}
	sick := healthyEndpoint()
	sick.Health = bad
	for what, modify := range map[string]func(*Tools){
		"a database":     func(b *Tools) { b.Reader = readerWithStatus(incidentStatus(orders)) },
		"its connection": func(b *Tools) { b.Reader = readerWithStatus(downStatus(orders)) },
		"Redis":          func(b *Tools) { b.RedisReader = fakeRedisReport{Findings: []ops.Finding{bad}} },
		"an endpoint":    func(b *Tools) { *b = withEndpoints(*b, fakeEndpoints{"orders": {sick}}) },
		"a secret": func(b *Tools) {
			b.configure("orders", func(d *command.Database) { d.SecretFindings = []ops.Finding{bad} })
		},
		"the backups": func(b *Tools) {
			b.Databases, b.BackupReader = databasesWithBackups("orders"), &fakeBackupStore{}
		},
		"dbbot's tables":  func(b *Tools) { b.StateDatabase = fakePinger{err: &ops.Error{Message: "It is broken."}} },
		"the way to chat": func(b *Tools) { b.Chat = fakeChat{WantedSockets: 2, Fault: "It is broken."} },
	} {
		tools := Tools{Targets: []ops.Target{orders}, Version: "1", Chat: connectedChat, Endpoints: fakeEndpoints{}, Reader: readerWithStatus(healthyStatus(orders))}
		modify(&tools)
		all, worse := All(tools), 0
		for _, about := range all.Commands() {
			call, err := all.ParseLine(about.Path + " orders")
			if err != nil {
				call, err = all.ParseLine(about.Path)
			}
			if err != nil || call.Answer == nil || call.Path != about.Path {
				continue
			}
			var view answer.View
			if broke := ops.CapturePanic(func() { view, err = call.Answer(t.Context(), lee, call.Targets) }); broke != nil || err != nil { // it needs what is not there
				continue
			}
			if view.Severity == ops.Critical && about.Path != "status" {
				worse++
			}
		}
		for _, line := range []string{"status", "status orders"} {
			if view := ask(t, tools, lee, line); worse == 0 || view.Severity != ops.Critical || strings.HasPrefix(view.Lead.String(), "All is well") {
				t.Errorf("%s: %d questions are critical, and /db %s = %s\nwant both critical",
					what, worse, line, view.FormatText())
			}
		}
	}
}
