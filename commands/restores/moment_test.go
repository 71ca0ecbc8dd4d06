package restores_test

import (
	"strings"
	"testing"

	"github.com/dbbot/dbbot/commands/command"
	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/testkit"
)

// The backups begin at 03:00 UTC, which is the evening before in Los Angeles. That of 21 November is not restorable.
func TestRestoreOffersLastBackupOfNamedMomentInTimeZoneOfAsker(t *testing.T) {
	commands := AllCommands(BackupTools(NightlyBackups()))
	for _, tt := range []struct{ line, zone, want string }{
		{"restore 2026-11-22 orders", "", "orders-20261122"},
		{"restore 2026-11-22 orders", "America/Los_Angeles", "orders-20261123"},
		{"restore orders from 22 November 2026", "", "orders-20261122"},
		{"restore orders before 22.11.2026", "", "orders-20261120"},
		{"restore 2026-11-22T02:59:59Z orders", "Asia/Tokyo", "orders-20261120"},
		{"restore nov 22, 2026 at 11 am orders", "Asia/Tokyo", "orders-20261120"},
		{"I deleted rows of orders by mistake on 2026-11-22", "", "orders-20261122"},
		{"restore 2999-01-01 orders", "", "in the future"},
		{"restore 03/04 orders", "", "Which day do you mean by “03/04”?"},
		{"restore copy 03/04 orders", "", "Which day do you mean by “03/04”?"},
		{"restore 2026-02-30 orders", "", "does not understand the time"},
		{"restore christmas", "", "does not understand the time"},
		{"restore last month", "", "does not understand the time"},
		{"restore monday 25:00", "", "does not understand the time"},
	} {
		var got string
		call, err := commands.ParseLine(tt.line)
		if err == nil {
			asker := Ana
			asker.Person.TimeZone = tt.zone
			view, answerErr := call.Answer(t.Context(), asker, call.Targets)
			if err = answerErr; err == nil {
				got = command.FormatCall(listButtons(view.FirstAnswer())[0].Call)
			}
		}
		if got += ops.ErrorMessage(err, ""); !strings.Contains(got, tt.want) {
			t.Errorf("%s, in %q: got %q, want %q", tt.line, tt.zone, got, tt.want)
		}
	}
}

func TestEachFormOfDayReachesTheQuestion(t *testing.T) {
	commands := AllCommands(BackupTools(NightlyBackups()))
	for _, day := range []string{
		"monday", "tuesday", "wednesday", "thursday", "friday", "saturday", "sunday", "sat", "last sunday",
		"yesterday 3pm", "day before yesterday", "3 march", "may 3", "3 june", "july 3", "3 april", "october 3",
	} {
		call, err := commands.ParseLine("restore " + day)
		if err != nil || call.Call.Args[command.AgoArg.Name] != day {
			t.Errorf("%s: got %v, %v, want the same words", day, call.Call, err)
		}
	}
}

func TestStoredButtonWithMinutesStillWorks(t *testing.T) {
	stored := ops.ParseCommandCall(`{"command":"backup before","args":{"ago":120,"database":"orders"}}`)
	call, err := AllCommands(BackupTools(NightlyBackups())).Bind(stored)
	if got := command.FormatCall(call.Call); err != nil || got != "restore 120m orders" {
		t.Errorf("got %q, %v, want two hours ago", got, err)
	}
}

func TestRequestKeepsMomentOfRequesterAndWarnsOfLaterBackup(t *testing.T) {
	_, tools := restoreTools(NightlyBackups())
	typed, err := AllCommands(tools).ParseLine("restore copy 2020-01-02 orders")
	testkit.FailOnError(t, err)
	call, err := typed.InTimeZone(ops.Person{TimeZone: "Asia/Tokyo"})
	testkit.FailOnError(t, err)
	if got := command.FormatCall(call.Call); got != "restore copy 2020-01-02T14:59:59Z orders" {
		t.Errorf("call = %s, want the end of the day in Tokyo", got)
	}

	planned, err := call.Change.Plan(t.Context())
	testkit.FailOnError(t, err)
	if card := planned.View.Short.FormatText(); !strings.Contains(card, "No backup is from before 2020-01-02") {
		t.Errorf("got\n%s\nwant a warning", card)
	}
}
