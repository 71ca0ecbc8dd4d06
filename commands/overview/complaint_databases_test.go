package overview_test

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/commands/command"
	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/commands/parse"
	. "github.com/dbbot/dbbot/commands/wiredtest"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/testkit"
)

func TestComplaintWithoutADatabaseIsAboutProduction(t *testing.T) {
	billing := ops.Target{Database: "billing", Environment: "Prod"}
	preview := ops.Target{Database: "sandbox", Environment: "preview"}
	all := []ops.Target{Orders, billing, Reporting, preview}
	withoutProduction := []ops.Target{Reporting, preview}

	for _, tt := range []struct {
		line, channelDatabase string
		configured, readable  []ops.Target
		want                  string // the databases whose outage the answer reports
	}{
		{"the site is slow", "", all, all, "orders billing"},
		{"customers cannot check out", "orders", all, all, "orders billing"},
		{"nothing works since the backup", "", all, all, "orders billing"},
		{"the site is slow", "reporting", all, all, "orders billing reporting"},
		{"the site is slow", "", withoutProduction, all, "reporting sandbox"},
		{"the site is slow", "", all, withoutProduction, "reporting sandbox"},
		{"the site is slow", "", all, []ops.Target{billing, Reporting}, "billing"},
		{"customers cannot check out on staging", "orders", all, all, "reporting"},
		{"the staging site is down", "", all, all, "reporting"},
		{"sandbox is broken", "", all, all, "sandbox"},
		{"is prod ok?", "", all, all, "orders billing"},
		{"is everything ok?", "", all, all, "orders billing reporting sandbox"},
	} {
		statuses := FakeStatus{}
		for _, target := range all {
			statuses[target.Database] = DownStatus(target)
		}
		commands := AllCommands(NewStatusTools(statuses, tt.configured...))

		typed, err := commands.WithDefaultDatabase(tt.channelDatabase).ParseLine(tt.line)
		testkit.FailOnError(t, err)
		refreshed, err := commands.Bind(ops.ParseCommandCall(typed.Call.String()))
		testkit.FailOnError(t, err)

		for _, call := range []command.BoundCall{typed, refreshed} {
			targets := ops.Filter(call.Targets, func(t ops.Target) bool { return slices.Contains(tt.readable, t) })
			view, err := call.Answer(t.Context(), Ana, targets)
			testkit.FailOnError(t, err)

			view.Notes = nil
			view.Short.Notes = nil
			text := view.FormatShortAndDetails()
			got := ops.Filter(parse.DatabaseNames(all), func(name string) bool { return strings.Contains(text, name) })
			if strings.Join(got, " ") != tt.want {
				t.Errorf("%s: got %v, want %s, in:\n%s", tt.line, got, tt.want, text)
			}
		}
	}
}

func TestComplaintSaysWhichDatabasesItLeavesOut(t *testing.T) {
	statuses := FakeStatus{Orders.Database: HealthyStatus(Orders), Reporting.Database: DownStatus(Reporting)}

	got := Ask(t, NewStatusTools(statuses, ShopTargets...), Ana, "the site is slow").FirstAnswer()

	if got.Title != "dbbot found no cause" || !strings.Contains(got.FormatText(), "Not included: reporting.") {
		t.Errorf("got %s, want no cause, and a note about reporting", got.FormatText())
	}
}

func TestRefusedSentenceHasTheStatusOfItsDatabases(t *testing.T) {
	commands := AllCommands(Tools{Targets: ShopTargets})
	for line, want := range map[string]string{
		"nothing loads since the backup":      "complaint: status orders",
		"nothing is loading since the backup": "complaint: status orders",
		"staging is weird since the rollback": "complaint: status reporting",
		"can you roll back the thing":         "ambiguous: status orders",
		"nothing to migrate":                  "ambiguous: status orders",
		"backup":                              "",
		"backup orders":                       "",
		"take a backup please":                "",
	} {
		_, err := commands.ParseLine(line)

		got := ""
		switch guess, _ := errors.AsType[parse.RefusedGuess](err); {
		case guess.IsComplaint:
			got = "complaint: " + command.FormatCall(guess.Status)
		case guess.IsAmbiguous:
			got = "ambiguous: " + command.FormatCall(guess.Status)
		}
		if err == nil || got != want {
			t.Errorf("%s: got %q, %v; want %q", line, got, err, want)
		}
	}
}
