package overview_test

import (
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	. "github.com/dbbot/dbbot/commands/commandtest"
	. "github.com/dbbot/dbbot/commands/wiredtest"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/migrations/release"
	"github.com/dbbot/dbbot/ops/status/alarm"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/status/postgres/checks"
	"github.com/dbbot/dbbot/ops/status/problem"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/tasktest"
)

// stopStatement lets the statement with the id 7 stop. Without a message of PostgreSQL, it is only suspected.
func stopStatement(s *postgres.Status, message string) {
	check := postgres.StatementCheck{Query: "DELETE FROM carts", Error: message}
	s.Failures.Statements = []postgres.StoppedStatement{{ID: 7, StatementCheck: check}}
	s.Server.Value.HasLogSchema = true
}

func TestIncidentBeginsWithCauseAndButtonAndHasFewFigures(t *testing.T) {
	for count := 1; count <= 2; count++ {
		tools := newShopTools(count, func(i int, s *postgres.Status) {
			if i == 0 {
				stopStatement(s, "permission denied for table carts")
			}
		})

		got := Ask(t, tools, Ana, "status").FirstAnswer()
		cause := got.Parts[0].Section
		if !strings.Contains(cause.Summary.String(), "permission denied") || len(cause.Buttons) == 0 {
			t.Errorf("got %s\nwant the cause and its button first", got.FormatText())
		}

		isLong := func(p answer.Part) bool { return len(p.Section.Lines) > count } // an overview has a heading too
		if len(got.Parts) != 1+count || len(ops.Filter(got.Parts[1:], isLong)) > 0 {
			t.Errorf("got %s\nwant at most two lines of figures for each database", got.FormatText())
		}
		if strings.Contains(got.FormatText(), "PostgreSQL 17") {
			t.Errorf("got %s\nwant no version", got.FormatText())
		}
	}
}

func TestLostPrivilegeComesBeforeItsConsequences(t *testing.T) {
	const lostTitle = "The application has lost a privilege on shop00"
	const fix = "GRANT DELETE ON carts TO web;"
	newAlarm := func(kind problem.Kind) alarm.Alarm {
		return alarm.Alarm{Problem: problem.Problem{Database: "shop00", Kind: kind, Summary: "something has changed"}}
	}
	lost := newAlarm(problem.PrivilegeLost)
	lost.FixSQL = fix
	suspectStatement := func(_ int, s *postgres.Status) { stopStatement(s, "") }

	for _, tt := range []struct {
		name    string
		change  func(int, *postgres.Status)
		alarms  []alarm.Alarm
		isFirst bool
	}{
		{"a statement may be failing", suspectStatement, []alarm.Alarm{lost}, true},
		{"rollbacks", keepHealthy, []alarm.Alarm{newAlarm(problem.RollbacksUnusual), lost}, true},
		{"both", suspectStatement, []alarm.Alarm{newAlarm(problem.RollbacksUnusual), lost}, true},
		{"a critical problem", suspectStatement, []alarm.Alarm{lost, newAlarm(problem.BackupNotStarted)}, false},
	} {
		tools := newShopTools(1, tt.change)
		tools.SetRecords(FakeRecords{Alarms: alarm.State{Open: []alarm.Incident{{Alarms: tt.alarms}}}})

		got := Ask(t, tools, Ana, "status").FirstAnswer()
		isFirst := got.Title == lostTitle && strings.Contains(got.FormatText(), fix)
		if isFirst != tt.isFirst {
			t.Errorf("%s: got %s\nwant the privilege and its fix first: %t", tt.name, got.FormatText(), tt.isFirst)
		}
	}
}

func TestLastingRiskKeepsAllFigures(t *testing.T) {
	tools := newShopTools(1, keepHealthy)
	overdue := problem.Problem{Database: "shop00", Kind: problem.BackupNotStarted, Summary: "no backup has started"}
	incident := alarm.Incident{Alarms: []alarm.Alarm{{Problem: overdue}}}
	tools.SetRecords(FakeRecords{Alarms: alarm.State{Open: []alarm.Incident{incident}}})

	got := Ask(t, tools, Ana, "status").FirstAnswer()
	if got.Severity != ops.Critical || !strings.Contains(got.FormatText(), "Size 13 GB") {
		t.Errorf("got %s\nwant the problem, and the size", got.FormatText())
	}
}

func TestStatusStaysAsRedAsItsAlarmUntilTheStatementSucceeds(t *testing.T) {
	for calls, want := range map[int64]ops.Severity{100: ops.Critical, 160: ops.Warning} {
		var readAt time.Time
		tools := newShopTools(1, func(_ int, s *postgres.Status) {
			stopStatement(s, "")
			s.Statements = postgres.Reading[postgres.Statements]{}
			s.Statements.Value.Calls = map[int64]int64{7: calls}
			readAt = s.At
		})
		red := problem.Problem{
			Database: "shop00",
			Kind:     problem.StatementsFailing,
			Topic:    checks.FailingStatementsTopic.ID,
			Summary:  "DELETE FROM carts has not succeeded since 11:20 UTC",
			Failure: &problem.Failure{
				Counters:   problem.Counters{At: readAt.Add(-time.Minute)},
				Statements: []problem.FailingStatement{{ID: 7, Calls: 100}},
			},
		}
		incident := alarm.Incident{Alarms: []alarm.Alarm{{Problem: red}}}
		tools.SetRecords(FakeRecords{Alarms: alarm.State{Open: []alarm.Incident{incident}}})

		got := Ask(t, tools, Ana, "status").FirstAnswer()
		if got.Severity != want || strings.Contains(got.FormatText(), "may be failing") != (want == ops.Warning) {
			t.Errorf("after %d calls: got %s\nwant %s", calls, got.FormatText(), want)
		}
	}
}

func TestMissingMigrationIsAProblemOfTheStatus(t *testing.T) {
	missing := []string{"column Store.latitude", "column Store.longitude"}
	for _, tt := range []struct {
		name        string
		gap         release.ModelGap
		gates       []string
		isFailing   bool
		want        ops.Severity
		consequence string
	}{
		{"no gate", release.ModelGap{Missing: missing}, nil, false, ops.Critical, "fail when it is live"},
		{"failing statements", release.ModelGap{Missing: missing}, nil, true, ops.Critical, "DELETE FROM carts"},
		{"a gate", release.ModelGap{Missing: missing}, []string{"web"}, false, ops.Warning, "waits"},
		{
			"a passed gate",
			release.ModelGap{Missing: missing, IsReleased: true},
			[]string{"web"},
			false,
			ops.Critical,
			"already released",
		},
	} {
		tools := newModelTools(t, tt.gap, func(s *postgres.Status) {
			if tt.isFailing {
				stopStatement(s, "column latitude does not exist")
			}
		})
		tools.Configure("shop00", func(d *command.Database) { d.ReleaseGates = tt.gates })

		got := Ask(t, tools, Ana, "status").FirstAnswer()
		const title = "shop00 lacks a migration for column Store.latitude and 1 more"
		text := got.FormatText()
		if got.Title != title || got.Severity != tt.want || !strings.Contains(text, tt.consequence) {
			t.Errorf("%s: got %s\nwant %q as %s, with %q", tt.name, text, title, tt.want, tt.consequence)
		}
		if !strings.Contains(text, "Store.longitude") || strings.Contains(text, "up to date") {
			t.Errorf("%s: got %s\nwant all columns, and no migrations that are up to date", tt.name, text)
		}
	}

	got := Ask(t, newModelTools(t, release.ModelGap{}, func(*postgres.Status) {}), Ana, "status").FirstAnswer()
	if strings.Contains(got.FormatText(), "lacks a migration") {
		t.Errorf("got %s\nwant no problem after its end", got.FormatText())
	}
}

func TestMigrationsAreNotUpToDateWhileOneIsMissing(t *testing.T) {
	for missing, want := range map[string]bool{"": true, "table Store": false} {
		tools := newModelTools(t, release.ModelGap{Missing: strings.Fields(missing)}, func(*postgres.Status) {})
		tools.Configure("shop00", func(d *command.Database) { d.ReleaseGates = []string{"web"} })

		got := Ask(t, tools, Ana, "status").FirstAnswer().FormatText()
		if strings.Contains(got, "Migrations up to date") != want {
			t.Errorf("got %s\nwant migrations that are up to date: %t", got, want)
		}
	}
}

func TestMissingMigrationOfWaitingCodeDoesNotExplainStoppedTraffic(t *testing.T) {
	tools := newModelTools(t, release.ModelGap{Missing: []string{"table Store"}, IsOutdated: true}, stopTraffic)
	tools.Configure("shop00", func(d *command.Database) { d.ReleaseGates = []string{"web"} })

	got := Ask(t, tools, Ana, "status").FirstAnswer().FormatText()
	for _, want := range []string{"No statement has succeeded", "could not check whether a newer commit"} {
		if !strings.Contains(got, want) {
			t.Errorf("got %s\nwant %q", got, want)
		}
	}
}

func newModelTools(t *testing.T, gap release.ModelGap, change func(*postgres.Status)) Tools {
	tools := newShopTools(1, func(_ int, s *postgres.Status) {
		s.MigrationHistory.Value = planner.History{Tool: planner.Prisma}
		change(s)
	})
	tools.SetRecords(FakeRecords{})
	tools.TaskRecords = &tasktest.MemoryStore{}
	testkit.FailOnError(t, release.ModelGaps.Write(t.Context(), tools.TaskRecords, "shop00", gap))
	tools.Configure("shop00", func(d *command.Database) {
		d.Migrations = planner.Folder{Tool: planner.Prisma, Dir: "db", Repository: &FakeBranch{0}}
	})
	return tools
}
