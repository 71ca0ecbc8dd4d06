package overview_test

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/commands"
	"github.com/dbbot/dbbot/commands/command"
	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/commands/parse"
	. "github.com/dbbot/dbbot/commands/wiredtest"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/status/alarm"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/status/problem"
	"github.com/dbbot/dbbot/ops/testkit/pgtest"
)

// expectMentions checks how often the first answer to each line has the text. An answer that has it must not be green.
func expectMentions(t *testing.T, tools Tools, text string, count int, lines ...string) {
	t.Helper()
	for _, line := range lines {
		view := Ask(t, tools, Ana, line)
		got := view.FirstAnswer().FormatText()
		if strings.Count(got, text) != count || count > 0 && view.Verdict() < ops.Warning {
			t.Errorf("%s: got\n%s\nwant %q %d times", line, got, text, count)
		}
	}
}

func newTwoPendingMigrations(t *testing.T) *MigrationFixture {
	m := NewMigrationFixture(t, planner.GolangMigrate, map[string]string{
		"3_a.up.sql": "SELECT 3;", "4_b.up.sql": "SELECT 4;", "5_c.up.sql": "SELECT 5;",
	})
	status := HealthyStatus(Orders)
	status.MigrationHistory.Value = m.History // shares its rows
	m.Tools.Targets = []ops.Target{Orders}
	m.Tools.SetStatus(FakeStatus{"orders": status})
	return m
}

func newHealthyBackups() Tools {
	store := NightlyBackups()
	store.Backups, store.Faults = append(store.Backups[:0], BackupDaysAgo(0, VerificationDaysAgo(0))), nil
	tools := BackupTools(store)
	tools.Targets = []ops.Target{Orders}
	tools.SetStatus(FakeStatus{"orders": HealthyStatus(Orders)})
	tools.Requests = &FakeRequestStore{}
	return tools
}

func TestFailedMigrationIsAProblemUntilItsFileRunsChangesOrGoes(t *testing.T) {
	for name, test := range map[string]struct {
		change func(*MigrationFixture)
		count  int
	}{
		"nothing":         {func(*MigrationFixture) {}, 1},
		"another file":    {func(m *MigrationFixture) { m.WriteFile(t, "5_c.up.sql", "SELECT 6;") }, 1},
		"corrected":       {func(m *MigrationFixture) { m.WriteFile(t, "4_b.up.sql", "SELECT 6;") }, 0},
		"reverted":        {func(m *MigrationFixture) { _ = os.Remove(filepath.Join(m.Dir, "4_b.up.sql")) }, 0},
		"applied by tool": {func(m *MigrationFixture) { m.History.Rows[0].Version = "4" }, 0},
		"dirty":           {func(m *MigrationFixture) { m.History.Rows[0] = planner.HistoryRow{Version: "4", Dirty: true} }, 0},
	} {
		t.Run(name, func(t *testing.T) {
			m := newTwoPendingMigrations(t)
			m.Tools.SetRecords(FakeRecords{Failures: []approval.Request{{
				ID: 7, Command: "migrate up", Target: Orders, State: approval.Failed, Plan: m.Plan(t, "migrate up orders").Plan,
			}}})
			test.change(m)
			expectMentions(t, m.Tools, "Request #7", test.count, "status", "status orders", "migrate status", "why did the migration fail")
		})
	}
}

func TestFailedBackupIsAProblemUntilALaterOneExists(t *testing.T) {
	for age, count := range map[time.Duration]int{time.Minute: 1, 20 * time.Hour: 0} {
		tools := newHealthyBackups()
		tools.SetRecords(FakeRecords{Failures: []approval.Request{{
			ID: 7, Command: "backup now", Target: Orders, State: approval.Failed, EndedAt: BackupsReadAt.Add(-age),
		}}})
		expectMentions(t, tools, "Request #7", count, "status", "backup list", "backup schedule", "backup show latest")
	}
}

func TestOpenAlarmIsAProblemUnlessANewReadingCoversIt(t *testing.T) {
	for condition, count := range map[problem.Kind]int{
		problem.BackupNotStarted: 1, problem.BackupUnusual: 1, problem.BackupTooOld: 0, problem.SessionsBlocked: 0,
		problem.Unreachable: 0,
	} {
		tools := newHealthyBackups()
		open := []alarm.Alarm{{Problem: problem.Problem{Database: "orders", Kind: condition, Summary: "It is bad"}}}
		tools.SetRecords(FakeRecords{Alarms: alarm.State{Open: []alarm.Incident{{Alarms: open}}}})
		expectMentions(t, tools, "It is bad", count, "status", "backup list", "backup schedule")

		open[0].GoodSince = new(Noon)
		expectMentions(t, tools, "It is bad", 0, "status")
	}
}

func TestRefusedLoginIsAProblemAtOnceAndOtherTaskFailuresWhenTheyRepeat(t *testing.T) {
	m := newTwoPendingMigrations(t)
	task := alarm.TaskRecord{
		Task: problem.Task{Database: "orders", Consequence: "No cards"}, FailureCount: 1, LastError: "Refused.",
	}
	m.Tools.SetRecords(FakeRecords{Alarms: alarm.State{Tasks: []alarm.TaskRecord{task, task}}})
	expectMentions(t, m.Tools, "Refused.", 0, "status")

	m.HistoryErr = &ops.Error{Message: "Refused.", Cause: pgtest.NewServerError("28P01")}
	expectMentions(t, m.Tools, "Refused.", 1, "status")

	task.FailureCount = 2
	m.Tools.SetRecords(FakeRecords{Alarms: alarm.State{Tasks: []alarm.TaskRecord{task, task}}})
	expectMentions(t, m.Tools, "Refused.", 1, "status")

	m.HistoryErr = nil
	expectMentions(t, m.Tools, "No cards", 1, "status")
}

func TestLockedOwnerIsOneProblemOfTheStatus(t *testing.T) {
	for text, role := range map[string]postgres.Login{
		"NOLOGIN": {LacksLogin: true}, "has expired": {IsExpired: true}, "privilege CONNECT": {LacksConnect: true},
	} {
		m := newTwoPendingMigrations(t)
		m.HistoryErr = &ops.Error{Message: "Refused.", Cause: pgtest.NewServerError("28000")}
		m.Tools.SetRecords(FakeRecords{Alarms: alarm.State{Tasks: []alarm.TaskRecord{{
			Task: problem.Task{Database: "orders"}, FailureCount: 2, LastError: "Refused.",
		}}}})
		status := HealthyStatus(Orders)
		status.LatentRisks.Logins.Value.Roles = []postgres.Login{role}
		m.Tools.SetStatus(FakeStatus{"orders": status})

		expectMentions(t, m.Tools, text, 1, "status orders")
		expectMentions(t, m.Tools, "Refused.", 0, "status orders")
	}
}

func TestStatusAnswersWithoutRecordsButIsNotGreen(t *testing.T) {
	tools := newHealthyBackups()
	for want, err := range map[ops.Severity]error{ops.OK: nil, ops.Unknown: context.DeadlineExceeded} {
		tools.SetRecords(FakeRecords{Err: err})
		view := Ask(t, tools, Ana, "status")
		if text := view.FirstAnswer().FormatText(); view.Verdict() != want || !strings.Contains(text, "application was not checked") {
			t.Errorf("got %s\nwant %s, and a note about the application", text, want)
		}
	}
}

func TestComplaintNamesEachProblemOnce(t *testing.T) {
	later := IncidentStatus(Orders)
	later.Locks.Value.Waits[0].Waited += ops.Duration(time.Minute)

	for name, test := range map[string]struct {
		ofStatus, ofQuestion postgres.Status
		text                 string
	}{
		"shown by the question":     {IncidentStatus(Orders), IncidentStatus(Orders), "has left a transaction open"},
		"read a moment apart":       {IncidentStatus(Orders), later, "has left a transaction open"},
		"not shown by the question": {IncidentStatus(Orders), IncidentStatus(Orders), "95 of 97 usable connections"},
		"missed by the question":    {IncidentStatus(Orders), HealthyStatus(Orders), "has left a transaction open"},
		"down":                      {DownStatus(Orders), DownStatus(Orders), "has no free connections"},
	} {
		tools := newHealthyBackups()
		tools.SetStatus(FakeStatus{"orders": test.ofQuestion})
		question := Ask(t, tools, Ana, "locks orders")

		tools.SetStatus(FakeStatus{"orders": test.ofStatus})
		status := tools.Subjects().Overview.ReadDatabaseStatus(t.Context(), Ana, Orders).BuildReport()
		view := command.ReportQuestion{Path: command.LocksInfo.Path}.PutProblemsFirst(question, []command.Report{status}, nil)
		if text := view.FirstAnswer().FormatText(); strings.Count(text, test.text) != 1 {
			t.Errorf("%s: got\n%s\nwant %q once", name, text, test.text)
		}
		if got, want := view.FirstAnswer().Title, Ask(t, tools, Ana, "status orders").FirstAnswer().Title; got != want {
			t.Errorf("%s: title = %q, want that of the status: %q", name, got, want)
		}
	}
}

func TestGuessedQuestionWakesNoDatabase(t *testing.T) {
	tools := newHealthyBackups()
	database := tools.Databases["orders"]
	database.SuspendsWhenIdle = true
	tools.Databases["orders"] = database

	wired := tools.Subjects()
	wired.Overview.ReadStatus = func(context.Context, string) postgres.Status {
		t.Error("the question has read the database")
		return HealthyStatus(Orders)
	}
	AskAsText(t, commands.All(wired), "when was the last backup")
}

func TestOnlyProblemsOfSleepingDatabaseComeFromRecords(t *testing.T) {
	tools := newHealthyBackups()
	tools.Configure("orders", func(d *command.Database) { d.SuspendsWhenIdle = true })
	tools.SetStatus(FakeStatus{"orders": DownStatus(Orders)}) // a reading would show this
	asker := Ana
	asker.WantsOnlyProblems = true

	if view := Ask(t, tools, asker, "status"); len(view.Parts) > 0 {
		t.Errorf("got\n%s\nwant no problem", view.FormatText())
	}

	for kind, count := range map[problem.Kind]int{
		problem.SchemaChanged: 0, problem.DataWiped: 1, problem.BackupNotStarted: 1,
	} {
		open := problem.Problem{Database: "orders", Kind: kind, Summary: "It is bad"}
		tools.SetRecords(FakeRecords{
			Alarms: alarm.State{Open: []alarm.Incident{{Alarms: []alarm.Alarm{{Problem: open}}}}},
		})

		view := Ask(t, tools, asker, "status")
		if text := view.FormatText(); strings.Count(text, "It is bad") != count {
			t.Errorf("%s: got\n%s\nwant the problem %d times", kind, text, count)
		}
	}
}

func TestOnlySentencesAreRefusedGuesses(t *testing.T) {
	all := AllCommands(Tools{Targets: ShopTargets})
	for line, want := range map[string]bool{
		"the app froze after the migration": true, "migrate status": false, "status ordrs": false, "thanks a lot": false,
		"did my migration run": true, "did the last migration run": true, "did we run the migrations": true, "was the migration run": true,
		"run the migration now please": false,
		"migrate upp orders":           false, "backup noww orders": false, "Migrate dwn orders": false,
	} {
		_, err := all.ParseLine(line)
		if _, got := errors.AsType[parse.RefusedGuess](err); got != want {
			t.Errorf("%s: got %v, want a refused guess: %t", line, err, want)
		}
	}
}

func TestUnmigratedReleaseIsAProblemOnlyUntilTheMigrationsHaveRun(t *testing.T) {
	m := newTwoPendingMigrations(t)
	open := problem.Problem{Database: "orders", Kind: problem.ReleaseUnmigrated, Summary: "It is live"}
	m.Tools.SetRecords(FakeRecords{
		Alarms: alarm.State{Open: []alarm.Incident{{Alarms: []alarm.Alarm{{Problem: open}}}}},
	})
	expectMentions(t, m.Tools, "It is live", 1, "status", "migrate status")

	m.History.Rows[0].Version = "5"
	expectMentions(t, m.Tools, "It is live", 0, "status", "migrate status")
}

func TestSingleWordAndThanksAreNoUnclearSentences(t *testing.T) {
	all := AllCommands(Tools{Targets: ShopTargets})
	for line, want := range map[string]bool{
		"marketing says the vouchers look funny": true, "Warum ist alles leer": true, "orders nonsense": true,
		"frobnicate": false, "thank you": false, "status ordrs": false,
	} {
		_, err := all.ParseLine(line)
		_, readsWholeStatus := errors.AsType[parse.RefusedGuess](err)
		if errors.Is(err, parse.ErrUnclearSentence) != want || readsWholeStatus {
			t.Errorf("%s: got %#v, want an unclear sentence: %t", line, err, want)
		}
	}
}
