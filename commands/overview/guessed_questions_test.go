package overview_test

import (
	"reflect"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/commands/answer"
	. "github.com/dbbot/dbbot/commands/commandtest"
	. "github.com/dbbot/dbbot/commands/wiredtest"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/alarm"
	"github.com/dbbot/dbbot/ops/status/problem"
	"github.com/dbbot/dbbot/ops/testkit"
)

// askAfterRefresh answers a line from its stored call.
func askAfterRefresh(t *testing.T, tools Tools, line string) answer.View {
	t.Helper()
	all := AllCommands(tools)
	call, err := all.ParseLine(line)
	testkit.FailOnError(t, err)
	call, err = all.Bind(ops.ParseCommandCall(call.Call.String()))
	testkit.FailOnError(t, err)

	view, err := call.Answer(t.Context(), Ana, call.Targets)
	testkit.FailOnError(t, err)
	return view.FirstAnswer()
}

func TestSentenceKeepsItsTitleAndEndsWithACriticalProblem(t *testing.T) {
	withMigrations, withBackups := newTwoPendingMigrations(t).Tools, newHealthyBackups()
	for sentence, test := range map[string]struct {
		tools Tools
		typed string
	}{
		"when was the last backup":        {withBackups, "backup list"},
		"when is the next backup":         {withBackups, "backup schedule"},
		"are there pending migrations":    {withMigrations, "migrate status"},
		"who approved the last migration": {withMigrations, "migrate history"},
	} {
		test.tools.SetStatus(FakeStatus{"orders": IncidentStatus(Orders)})
		got, typed := askAfterRefresh(t, test.tools, sentence), askAfterRefresh(t, test.tools, test.typed)
		last := got.Parts[len(got.Parts)-1].Section

		if got.Title != typed.Title || got.Severity == ops.OK || len(got.Parts) != len(typed.Parts)+1 {
			t.Errorf("%s: got\n%s\nwant one line more than\n%s", sentence, got.FormatText(), typed.FormatText())
		}
		namesCause := strings.Contains(last.Summary.String(), "has left a transaction open")
		if !namesCause || len(last.Buttons) != 1 || last.Buttons[0].Name != "Show status" {
			t.Errorf("%s: last line = %+v, want the cause, and only the button Show status", sentence, last)
		}
	}
}

func TestComplaintBeginsWithTheProblem(t *testing.T) {
	tools := newTwoPendingMigrations(t).Tools
	tools.SetStatus(FakeStatus{"orders": IncidentStatus(Orders)})

	got := askAfterRefresh(t, tools, "the app froze after the migration").Title
	if want := askAfterRefresh(t, tools, "status").Title; got != want {
		t.Errorf("title = %q, want that of the status: %q", got, want)
	}
}

func TestSentenceBeginsOnlyWithProblemsOfItsSubject(t *testing.T) {
	for kind, want := range map[problem.Kind]string{
		problem.BackupUnusual:    "first",
		problem.BackupNotStarted: "first",
		problem.DataWiped:        "first",
		problem.EndpointFailing:  "last",
		problem.SchemaChanged:    "nowhere",
	} {
		tools := newHealthyBackups()
		open := []alarm.Alarm{{Problem: problem.Problem{Database: "orders", Kind: kind, Summary: "It is bad"}}}
		tools.SetRecords(FakeRecords{Alarms: alarm.State{Open: []alarm.Incident{{Alarms: open}}}})
		text := askAfterRefresh(t, tools, "when was the last backup").FormatText()

		got := "nowhere"
		if !strings.HasPrefix(text, "orders was backed up") {
			got = "first"
		} else if strings.Contains(text, "It is bad") {
			got = "last"
		}
		if got != want || strings.Count(text, "It is bad") > 1 {
			t.Errorf("%s: got\n%s\nwant the problem %s", kind, text, want)
		}
	}
}

func TestLostRowsGetTheWayBackBeforeAnyOtherProblem(t *testing.T) {
	for _, kind := range []problem.Kind{problem.SchemaChanged, problem.EndpointFailing} {
		tools := newHealthyBackups()
		open := []alarm.Alarm{{Problem: problem.Problem{Database: "orders", Kind: kind, Summary: "It is bad"}}}
		tools.SetRecords(FakeRecords{Alarms: alarm.State{Open: []alarm.Incident{{Alarms: open}}}})

		got := askAfterRefresh(t, tools, "I deleted some customers by accident")
		want := askAfterRefresh(t, tools, "restore")

		hasSameStart := got.Title == want.Title && reflect.DeepEqual(got.Parts[0], want.Parts[0])
		namesProblem := strings.Contains(got.FormatText(), "It is bad")
		if !hasSameStart || got.Severity != want.Severity || namesProblem != kind.IsUrgent() {
			t.Errorf("%s: got\n%s\nwant only a critical problem after\n%s", kind, got.FormatText(), want.FormatText())
		}
	}
}

func TestUnrelatedProblemDoesNotColourTheTitle(t *testing.T) {
	tools := newTwoPendingMigrations(t).Tools
	tools.SetStatus(FakeStatus{"orders": IncidentStatus(Orders)})

	if got := askAfterRefresh(t, tools, "are there pending migrations"); got.Verdict() != ops.Warning {
		t.Errorf("got %s\nwant a warning", got.FormatText())
	}
}
