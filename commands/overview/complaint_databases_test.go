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
		{"staging is down", "", all, all, "reporting"},
		{"reporting hangs", "", all, all, "reporting"},
		{"checkout is broken, it works on staging", "", all, all, "orders billing reporting"},
		{"the site is slow but staging is fine", "", all, all, "orders billing reporting"},
		{"the site is down since we merged staging", "orders", all, all, "orders billing reporting"},
		{"staging is fine but the site is down", "", all, all, "orders billing reporting"},
		{"customers cannot check out, no problem on staging", "", all, all, "orders billing reporting"},
		{"customers cannot pay since the test on staging", "", all, all, "orders billing reporting"},
		{"login fails, unlike staging", "", all, all, "orders billing reporting"},
		{"sandbox is broken", "", all, all, "sandbox"},
		{"login takes ages", "", all, all, "orders billing"},
		{"pages take 20 seconds", "", all, all, "orders billing"},
		{"the app is taking too long", "", all, all, "orders billing"},
		{"is the app down?", "", all, all, "orders billing"},
		{"is the website up?", "", all, all, "orders billing"},
		{"are customers getting errors?", "", all, all, "orders billing"},
		{"is the app down on staging?", "", all, all, "reporting"},
		{"is the database down?", "", all, all, "orders billing reporting sandbox"},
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

func TestQuestionAboutTheApplicationIsGreenIfProductionIsHealthy(t *testing.T) {
	statuses := FakeStatus{Orders.Database: HealthyStatus(Orders), Reporting.Database: DownStatus(Reporting)}

	got := Ask(t, NewStatusTools(statuses, ShopTargets...), Ana, "is the app down?").FirstAnswer()

	if got.Verdict() != ops.OK || !strings.Contains(got.FormatText(), "Not included: reporting.") {
		t.Errorf("got %s, want OK, and a note about reporting", got.FormatText())
	}
}

func TestLongWaitIsAComplaintAboutProduction(t *testing.T) {
	commands := AllCommands(Tools{Targets: ShopTargets})
	for line, want := range map[string]bool{
		"checkout takes forever":          true,
		"one query takes 40 seconds":      true,
		"which queries take the longest?": false,
	} {
		bound, err := commands.ParseLine(line)
		testkit.FailOnError(t, err)

		isLimited := slices.Equal(bound.Call.ComplaintDatabases, []string{Orders.Database})
		if bound.Call.IsComplaint != want || isLimited != want {
			t.Errorf("%s: got %s, want a complaint about production: %t", line, bound.Call, want)
		}
	}
}

func TestRefusedSentenceHasTheStatusOfItsDatabases(t *testing.T) {
	commands := AllCommands(Tools{Targets: ShopTargets})
	for line, want := range map[string]string{
		"nothing loads since the backup":            "complaint: status orders",
		"nothing is loading since the backup":       "complaint: status orders",
		"staging is weird since the rollback":       "complaint: status reporting",
		"nothing loads since the backup of staging": "complaint: status ",
		"site broke after the deploy":               "complaint: status orders",
		"checkout died after the release":           "complaint: status orders",
		"we broke the site with the release":        "complaint: status orders",
		"the site is back after the deploy":         "",
		"keep this backup forever":                  "",
		"can you roll back the thing":               "ambiguous: status orders",
		"nothing to migrate":                        "ambiguous: status orders",
		"backup":                                    "",
		"backup orders":                             "",
		"take a backup please":                      "",
	} {
		_, err := commands.ParseLine(line)

		guess, _ := errors.AsType[parse.RefusedGuess](err)
		status := command.FormatCall(guess.Status) + " " + strings.Join(guess.Status.ComplaintDatabases, " ")
		got := ""
		switch {
		case guess.IsComplaint:
			got = "complaint: " + status
		case guess.IsAmbiguous:
			got = "ambiguous: " + status
		}
		if err == nil || got != want {
			t.Errorf("%s: got %q, %v; want %q", line, got, err, want)
		}
	}
}

func TestStatusOfARefusedSentenceIsLimitedLikeAComplaint(t *testing.T) {
	statuses := FakeStatus{Orders.Database: HealthyStatus(Orders), Reporting.Database: DownStatus(Reporting)}
	commands := AllCommands(NewStatusTools(statuses, ShopTargets...))
	_, err := commands.ParseLine("nothing loads since the backup")
	guess, _ := errors.AsType[parse.RefusedGuess](err)
	status, err := commands.Bind(guess.Status)
	testkit.FailOnError(t, err)

	view, err := status.Answer(t.Context(), Ana, status.Targets)
	testkit.FailOnError(t, err)
	if text := view.FirstAnswer().FormatText(); !strings.Contains(text, "Not included: reporting.") {
		t.Errorf("got %s, want a note about reporting", text)
	}

	asker := Ana
	for _, asker.WantsOnlyProblems = range []bool{false, true} {
		view, err = status.Answer(t.Context(), asker, []ops.Target{Reporting})
		testkit.FailOnError(t, err)
		if view.Short == nil || view.Short.Severity != ops.Critical {
			t.Errorf("got %s, want the outage first for somebody who reads only reporting", view.FormatText())
		}
	}

	view, err = status.Answer(t.Context(), asker, status.Targets)
	testkit.FailOnError(t, err)
	if view.Short != nil || !strings.Contains(view.FormatText(), "Also: reporting") {
		t.Errorf("got %s, want the outage of reporting only as a last line", view.FormatShortAndDetails())
	}
}
