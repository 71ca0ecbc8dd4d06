package overview_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	. "github.com/dbbot/dbbot/commands/commandtest"
	. "github.com/dbbot/dbbot/commands/wiredtest"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/alarm"
	"github.com/dbbot/dbbot/ops/status/postgres"
)

// A problem that sixty databases of one server share is shown once. Each database still has its own line.
func TestProblemOfSharedServerIsShownOnce(t *testing.T) {
	tools, status := StatusTools(t), FakeStatus{}
	tools.Databases, tools.Targets = nil, nil
	for i := range 60 {
		target := ops.Target{Database: fmt.Sprintf("shop%02d", i)}
		s := HealthyStatus(target)
		s.ServerAddress, s.Server.Value.Uptime = "db:5432", 10*Seconds
		if i == 59 {
			s.Connections.Value.InThisDatabase, s.Connections.Value.DatabaseLimit = 20, 20
		}
		status[target.Database], tools.Targets = s, append(tools.Targets, target)
	}
	tools.SetStatus(status)
	view := Ask(t, tools, Ana, "status")
	text := view.FormatText()
	if strings.Count(text, "started 10 s ago") != 1 || !strings.Contains(text, "Server of shop00, shop01, shop02, and 57 more: warning") {
		t.Errorf("got %s\nwant the restart only in the section of the server", text)
	}
	if !strings.Contains(text, "shop59: critical, This database uses 20 of its 20 connections") || len(view.Parts[len(view.Parts)-1].Table.Rows) != 59 {
		t.Errorf("got %s\nwant a line for every database", text)
	}
}

// A database that dbbot had no time to read is not down.
func TestDatabaseNotReadInTimeIsUnknownNotDown(t *testing.T) {
	late := postgres.Status{ReportHeader: postgres.ReportHeader{Target: Orders, Down: &ops.Error{Message: "orders was not read in time.", Cause: postgres.ErrNotQueried}}}
	tools := StatusTools(t)
	tools.Targets = []ops.Target{Orders, Reporting}
	tools.SetStatus(FakeStatus{"orders": late, "reporting": HealthyStatus(Reporting)})
	tools.Databases = nil
	for _, question := range []string{"status", "status orders", "locks"} {
		if view := Ask(t, tools, Ana, question); view.Severity != ops.Unknown || strings.Contains(view.FormatText(), "down") {
			t.Errorf("%s: got %s\nwant unknown, not down", question, view.FormatText())
		}
	}
}

func TestStatusIsNotOlderThanEndedRequest(t *testing.T) {
	for _, tt := range []struct {
		readingAge time.Duration
		wantsOld   bool
	}{{readingAge: 2 * time.Hour}, {readingAge: 0, wantsOld: true}} {
		target := ops.Target{Database: "shop"}
		shared, fresh := HealthyStatus(target), HealthyStatus(target)
		shared.At = time.Now().Add(-tt.readingAge)
		shared.Connections.Value.InThisDatabase, shared.Connections.Value.DatabaseLimit = 20, 20

		statuses := FakeStatus{"shop": shared}
		tools := NewStatusTools(statuses, target)
		tools.ExpireStatus = func(string, time.Time) { statuses["shop"] = fresh }

		stateNow := time.Now().AddDate(0, 0, -1) // the state database has another clock
		tools.SetRecords(FakeRecords{Alarms: alarm.State{ReadAt: stateNow, LastRequestAt: stateNow.Add(-time.Hour)}})

		text := Ask(t, tools, Ana, "status shop").FormatText()
		if isOld := strings.Contains(text, "20 of its 20 connections"); isOld != tt.wantsOld {
			t.Errorf("reading from %s ago: shown = %t, want %t:\n%s", tt.readingAge, isOld, tt.wantsOld, text)
		}
	}
}
