package restores_test

import (
	"context"
	"encoding/json"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/commands/requests"
	"github.com/dbbot/dbbot/commands/restores"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/platform/restorepoint"
	"github.com/dbbot/dbbot/ops/rows/fromcopy"
	"github.com/dbbot/dbbot/ops/rules/approval"
)

func TestRewindLookCreatesTemporaryCopy(t *testing.T) {
	neon := NewFakeNeon()
	restores, tools := restoreTools(NightlyBackups())
	Configure(tools.Databases, "orders", func(d *command.Database) { d.Provider = neon })
	change := ParseChange(t, tools, "restore copy nightly orders")
	planned, err := change.Plan(t.Context())
	if err != nil || !strings.Contains(planned.View.FormatText(), "The live data does not change. dbbot deletes the copy after a day.") {
		t.Fatalf("got %v\n%s\nwant a plan that leaves the live data unchanged", err, planned.View.FormatText())
	}
	view, err := change.Run(t.Context(), SampleRequest, planned.Plan, IgnoreProgress)
	const called = "dbbot-look-7-20261220-135500"
	if err != nil || !strings.Contains(view.FormatText(), called) || !neon.History.HasCopy(called) {
		t.Fatalf("got %v\n%s\nwant the copy %s", err, view.FormatText(), called)
	}
	if outcome, _, err := change.InspectOrphaned(t.Context(), SampleRequest, planned.Plan); outcome != command.ChangeDone || err != nil {
		t.Errorf("after a crash: outcome = %s, %v, want done", outcome, err)
	}
	over, err := tools.ListExpiredCopies(t.Context(), "orders", time.Now())
	if err != nil || len(over) != 0 {
		t.Errorf("expired copies = %+v, %v, want none yet", over, err)
	}
	over, err = tools.ListExpiredCopies(t.Context(), "orders", time.Now().Add(25*time.Hour))
	if err != nil || len(over) != 1 || over[0].Delete(t.Context()) != nil || neon.History.HasCopy(called) {
		t.Errorf("expired copies after a day = %+v, %v, want one that can be deleted", over, err)
	}

	change = ParseChange(t, tools, "restore copy orders-20261122-030000-7f3a orders")
	if planned, err = change.Plan(t.Context()); err != nil {
		t.Fatal(err)
	}
	view, err = change.Run(t.Context(), SampleRequest, planned.Plan, IgnoreProgress)
	if text := view.FormatText(); err != nil || !strings.Contains(text, "orders_20261122_030000_7f3a") || !strings.Contains(text, "orders has 2,401,220 rows now, and 2,400,000 rows in the backup.") {
		t.Errorf("got %v\n%s\nwant the name of the copy and its row counts", err, text)
	}
	if _, err := change.Plan(t.Context()); err == nil || !strings.Contains(err.Error(), "is already in the database") {
		t.Errorf("second plan: error = %v, want that the copy exists", err)
	}
	change = ParseChange(t, tools, "restore forget orders_20261122_030000_7f3a orders")
	if planned, err = change.Plan(t.Context()); err != nil {
		t.Fatal(err)
	}
	if _, err = change.Run(t.Context(), SampleRequest, planned.Plan, IgnoreProgress); err != nil || !slices.Contains(restores.calls, "drop orders: orders_20261122_030000_7f3a") {
		t.Errorf("got %v, calls %q, want the copy dropped", err, restores.calls)
	}
}

// fakeLosses has the names of the tables that lack rows, with spaces between them.
type fakeLosses string

func (f fakeLosses) FindLosses(
	context.Context, string, string, string, int64, fromcopy.Scope,
) (fromcopy.Losses, error) {
	tables := ops.Map(strings.Fields(string(f)), func(table string) fromcopy.TableLoss {
		return fromcopy.TableLoss{Table: "public." + table, MissingRows: 396}
	})
	return fromcopy.Losses{Tables: tables}, nil
}

// The application may have deleted the rows of other tables itself.
func TestCopyOffersTableWithMissingRowsInsteadOfAllTables(t *testing.T) {
	const all = "restore rows orders_20261122_030000_7f3a orders"
	for missing, want := range map[string]string{
		"":                   "",
		"carts":              all + " public.carts",
		`"Cart" order_items`: all + " public.Cart",
		"one two three four": all + " public.one",
	} {
		_, tools := restoreTools(NightlyBackups())
		tools.Losses = fakeLosses(missing)
		change := ParseChange(t, tools, "restore copy orders-20261122-030000-7f3a orders")
		planned, err := change.Plan(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		view, err := change.Run(t.Context(), SampleRequest, planned.Plan, IgnoreProgress)
		var calls []string
		for _, part := range view.Parts {
			for _, button := range part.Section.Buttons {
				if button.Call.Path == "restore rows" {
					calls = append(calls, command.FormatCall(button.Call))
				}
			}
		}
		if got := strings.Join(calls, "|"); err != nil || got != want {
			t.Errorf("%q: got %v, buttons %s, want %s", missing, err, got, want)
		}
	}
}

func TestRewindLiveRestoresInPlaceAndRetainsCurrentDataForUndo(t *testing.T) {
	neon := NewFakeNeon()
	_, tools := restoreTools(NightlyBackups())
	requiredBackups := &FakeRequiredBackups{}
	tools.RequiredBackups = requiredBackups
	Configure(tools.Databases, "orders", func(d *command.Database) { d.Provider = neon })
	at := neon.History.EarliestMoment.Add(time.Hour).UTC().Truncate(time.Minute)
	words := "restore live " + at.Format("2006-01-02T15:04Z") + " orders"
	change := ParseChange(t, tools, words)
	planned, err := change.Plan(t.Context())
	if text := planned.View.FormatText(); err != nil || !strings.Contains(text, "carts, shop\n  Not only orders returns: 1 other cannot be excluded.") || !strings.Contains(text, "Lost: critical") {
		t.Fatalf("got %v\n%s\nwant a plan that names both databases and the loss", err, text)
	}
	view, err := change.Run(t.Context(), SampleRequest, planned.Plan, IgnoreProgress)
	const kept = "dbbot-kept-7-20261220-135500"
	if err != nil || requiredBackups.TakenCount != 0 || !slices.Equal(neon.Calls, []string{"back to " + at.Format(time.TimeOnly) + ", kept " + kept}) {
		t.Fatalf("got %v, calls %q\n%s\nwant one restore in place and no backup", err, neon.Calls, view.FormatText())
	}
	outcome, _ := json.Marshal(view)
	undo := command.FormatCall(requests.FindButtonCall(approval.Request{
		State: approval.Succeeded, OutcomeView: outcome,
	}, command.RestoreDataButtonName))
	if undo != "restore live "+kept+" orders" {
		t.Errorf("undo button = %q, want restore live to %s", undo, kept)
	}
	neon.History.RetainsPresentState = false
	if _, err := change.Run(t.Context(), SampleRequest, planned.Plan, IgnoreProgress); err != nil || requiredBackups.TakenCount != 1 {
		t.Errorf("provider that retains nothing: got %v and %d backups, want 1", err, requiredBackups.TakenCount)
	}
}

func TestRewindRefusesUnavailablePointsInTime(t *testing.T) {
	_, tools := restoreTools(NightlyBackups())
	neon := NewFakeNeon()
	Configure(tools.Databases, "orders", func(d *command.Database) { d.Provider = neon })
	for line, want := range map[string]string{
		"restore live 2020-01-01T00:00Z orders": "Neon has no data from 2020-01-01 00:00 UTC.",
		"restore live 2999-01-01T00:00Z orders": "That time is in the future.",
		"restore copy swordfish orders":         "Neon has no restore point “swordfish” of orders.",
		"restore live latest orders":            "Restore this backup of dbbot instead: orders-20261123-030000-7f3a.",
		"restore live 2026-12-20T14:05Z reporting": "No provider that can restore earlier data " +
			"is configured for reporting.",
		"restore forget main orders": "There is no copy “main” of orders.",
	} {
		if _, err := ParseChange(t, tools, line).Plan(t.Context()); err == nil || err.Error() != want {
			t.Errorf("%s: error = %v, want %s", line, err, want)
		}
	}
	neon.History.NoRestoreReason = "Amazon puts nothing back in place."
	change := ParseChange(t, tools, "restore live nightly orders")
	if _, err := change.Plan(t.Context()); err == nil || err.Error() != neon.History.NoRestoreReason {
		t.Errorf("error = %v, want %s", err, neon.History.NoRestoreReason)
	}
}

// For lost rows, dbbot prefers a backup from before the loss, because rows can be copied back from a backup.
func TestBackupBeforeShowsBackupOrProviderDataFromBeforeGivenTime(t *testing.T) {
	t.Parallel()
	_, tools := restoreTools(NightlyBackups())
	lost := func(at string) string {
		wanted := restores.WantedPoint{Target: Orders, TypedPoint: at}
		section := tools.StateBeforeLossSection(t.Context(), wanted)
		return answer.View{Parts: []answer.Part{{Section: &section}}}.FormatText()
	}
	if text := lost("2026-11-22T12:00Z"); !strings.Contains(text, "data from 2026-11-22 03:00") {
		t.Errorf("got %s\nwant the backup of November 22", text)
	}
	if text := lost("2026-11-14T01:00Z"); !strings.Contains(text, "data from 2026-11-14 03:00") || !strings.Contains(text, "No backup is from before 2026-11-14 01:00") {
		t.Errorf("before the oldest backup: got %s\nwant the oldest one and a note", text)
	}
	neon := NewFakeNeon()
	neon.History.EarliestMoment = time.Date(2026, 11, 1, 0, 0, 0, 0, time.UTC)
	Configure(tools.Databases, "orders", func(d *command.Database) { d.Provider = neon })
	if text := lost("2026-11-14T01:00Z"); !strings.Contains(text, "data from 2026-11-14 00:45") {
		t.Errorf("with a provider: got %s\nwant its data from 00:45", text)
	}
}

// The state before a rewind stays at the provider until somebody releases it. The release can lose data, so it needs an approval.
func TestRestoreReleaseDeletesStateRetainedAtProvider(t *testing.T) {
	t.Parallel()
	neon := NewFakeNeon()
	_, tools := restoreTools(NightlyBackups())
	Configure(tools.Databases, "orders", func(d *command.Database) { d.Provider = neon })
	Configure(tools.Databases, "reporting", func(d *command.Database) { d.Provider = neon })
	const kept, stays = "dbbot-kept-7-20261220-135500", "dbbot-kept-3-20261201-100000"
	neon.History.Copies = []restorepoint.Copy{
		{Name: restorepoint.TemporaryCopyName(9, SampleRequest.RequestedAt), CreatedAt: SampleRequest.RequestedAt}, {Name: kept, CreatedAt: SampleRequest.RequestedAt}, {Name: stays, NoDeleteReason: "2 branches stand on it."},
	}
	for line, want := range map[string]string{
		"restore release orders " + stays:       "Neon does not delete " + stays + ": 2 branches stand on it.",
		"restore release orders dbbot-kept-1-x": "There is no “dbbot-kept-1-x” at Neon.",
		"restore undo orders " + kept:           "The previous data is at Neon.",
		"restore forget " + kept + " orders": "“" + kept + "” is not a temporary copy. " +
			"It has the data from before a restore.",
		"restore release orders shop_no_such_one": "There is no “shop_no_such_one” among the previous databases.",
	} {
		if _, err := ParseChange(t, tools, line).Plan(t.Context()); err == nil || err.Error() != want {
			t.Errorf("%s: error = %v, want %s", line, err, want)
		}
	}
	for _, line := range []string{"restore release orders " + kept, "restore release reporting"} { // which has no backups of dbbot's: the newest is meant
		change := ParseChange(t, tools, line)
		planned, err := change.Plan(t.Context())
		if err != nil || !strings.Contains(planned.View.FormatText(), kept+" is deleted at Neon for good.") {
			t.Fatalf("%s: got %v\n%s\nwant a plan that deletes %s", line, err, planned.View.FormatText(), kept)
		}
		if outcome, _, err := change.InspectOrphaned(t.Context(), SampleRequest, planned.Plan); outcome != command.ChangeNotDone || err != nil {
			t.Errorf("outcome before the run = %s, %v, want not done", outcome, err)
		}
		if line == "restore release reporting" {
			continue
		}
		was := slices.Clone(neon.History.Copies)
		if _, err := change.Run(t.Context(), SampleRequest, planned.Plan, IgnoreProgress); err != nil || neon.History.HasCopy(kept) {
			t.Errorf("got %v, copies %+v, want %s deleted", err, neon.History.Copies, kept)
		}
		if outcome, _, err := change.InspectOrphaned(t.Context(), SampleRequest, planned.Plan); outcome != command.ChangeDone || err != nil {
			t.Errorf("outcome after the run = %s, %v, want done", outcome, err)
		}
		neon.History.Copies = was
	}
}
