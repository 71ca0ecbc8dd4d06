package releases_test

import (
	"encoding/json"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/platform/sentry"
	"github.com/dbbot/dbbot/ops/platform/vercel"
	"github.com/dbbot/dbbot/ops/rules/approval"
)

// TestPromotePlanListsKnownErrorsOfRelease checks that the plan lists the errors of that release, and is not "OK" if the release needs
// a missing column.
func TestPromotePlanListsKnownErrorsOfRelease(t *testing.T) {
	t.Parallel()
	first := Noon.Add(370 * time.Minute)
	for title, want := range map[string]string{
		"P2022: The column `orders.note` does not exist": "Database: critical, release ccccccc “Checkout: new total” does not fit the database",
		"Error: no total": "Errors of this release: warning, “Error: no total”\n  First error 2026-11-22 17:40:05 UTC. 40 times, 12 people affected",
	} {
		s, f := NewAppProject(t)
		f.Production.LastChange = vercel.LastChange{Kind: vercel.Rollback, From: "dpl_cc", To: "dpl_bb", At: Noon.Add(8 * time.Hour), Status: "succeeded"}
		f.Production.LiveDeployment, f.Production.DeploysAutomatically = "dpl_bb", false
		s.Apps[0].Issues = &FakeIssues{Issues: []sentry.Issue{
			{Title: title, Level: "error", FirstSeenAt: first, EventCount: 40, UserCount: 12},
		}}
		planned := PlanChange(t, newTools(s), "deploy promote to ccccccc web")
		if text := planned.View.FormatText(); !strings.Contains(text, want) || planned.View.Severity == ops.OK {
			t.Errorf("plan =\n%s\nwant %q and a severity other than OK", text, want)
		}
	}
}

func TestDeployListShowsDeploymentsDespiteUnreachableSources(t *testing.T) {
	t.Parallel()
	s, f := NewAppProject(t)
	f.Production.DeploysAutomatically, f.Production.LastChange = false, vercel.LastChange{Kind: vercel.Rollback, From: "dpl_dd", To: "dpl_cc", At: Noon.Add(9 * time.Hour), Status: "succeeded"}
	view := Ask(t, newTools(s), Ana, "deploy list")
	view.Notes = nil // contain the time of the reading
	ExpectGolden(t, "deploy_list.golden", view.FormatShortAndDetails()+"\n\n"+strings.Join(ListButtons(view), "\n")+"\n")

	s.HistoryErr = &ops.Error{Message: "orders does not answer."}
	view = Ask(t, newTools(s), Ana, "deploys of web")
	if !strings.Contains(view.FormatText(), "fits the database: orders does not answer.") || len(view.Parts) != 5 {
		t.Errorf("without the database: got %s\nwant its error and 5 parts", view.FormatText())
	}
	s.Apps = append(s.Apps, command.App{
		Name: "admin", Target: Reporting,
		Deployments: &FakeDeployments{ReadErr: &ops.Error{Message: "Vercel could not be reached."}},
	})
	view = Ask(t, newTools(s), Ana, "deploy list")
	if !strings.Contains(view.FormatText(), "admin, staging: unknown, Vercel could not be reached.") ||
		!strings.Contains(view.FormatText(), "web, production: warning") {
		t.Errorf("with one unreachable application: got %s\nwant admin unknown and web with a warning", view.FormatText())
	}
}

// If a build is ready but not live, people can read why.
func TestDeployListExplainsWhyReadyBuildIsNotLive(t *testing.T) {
	t.Parallel()
	for wantText, stage := range map[string]func(*FakeDeployments){
		"It waits for Vercel's checks.": func(f *FakeDeployments) { f.Builds[0].WaitsForChecks = true },
		"Vercel has not given it the domains: it was built with --skip-domain, or https://www.vercel-status.com has an incident.": func(*FakeDeployments) {},
		"New pushes go live only when someone promotes them: /db deploy promote web":                                              func(f *FakeDeployments) { f.Production.DeploysAutomatically = false },
		"new pushes do not go live. To change that: /db deploy promote web": func(f *FakeDeployments) {
			f.Production.DeploysAutomatically, f.Production.LastChange = false, vercel.LastChange{Kind: vercel.Rollback, From: "dpl_dd", To: "dpl_cc", At: Noon.Add(9 * time.Hour), Status: "succeeded"}
		},
	} {
		s, f := NewAppProject(t)
		stage(f)
		if text := Ask(t, newTools(s), Ana, "deploy list web").FormatText(); strings.Count(text, wantText) != 1 {
			t.Errorf("want %q exactly once, got:\n%s", wantText, text)
		}
	}
}

func TestRollbackPlanWarnsOfColumnsDroppedSinceBuild(t *testing.T) {
	t.Parallel()
	s, f := NewAppProject(t)
	plan := PlanChange(t, newTools(s), "deploy rollback web to https://web-aa.vercel.app/ -- the checkout fails")
	ExpectGolden(t, "deploy_rollback_plan.golden", plan.View.FormatText()+"\n\n"+string(plan.Plan)+"\n")
	if !plan.Severe || plan.DatabaseIdentity != (approval.DatabaseIdentity{System: "vercel", Database: "prj_1"}) {
		t.Errorf("severe = %v on %+v, want a severe plan on prj_1", plan.Severe, plan.DatabaseIdentity)
	}
	safe := PlanChange(t, newTools(s), "deploy rollback")
	if safe.Severe ||
		!strings.Contains(safe.View.FormatText(), "dropped nothing that the build may use: 20261202_gifts") ||
		!strings.Contains(string(safe.Plan), "dpl_bb") {
		t.Errorf("rollback to the previous release: got %s\nwant a safe plan for dpl_bb", safe.View.FormatText())
	}
	s.HistoryErr = &ops.Error{Message: "orders does not answer."}
	blind := PlanChange(t, newTools(s), "deploy rollback")
	if !strings.Contains(
		blind.View.FormatText(),
		"Database: unknown, could not check which migrations have run since: orders does not answer.",
	) {
		t.Errorf("without the database: got %s\nwant an unknown finding", blind.View.FormatText())
	}
	f.ReadErr = &ops.Error{Message: "Vercel did not answer in time.", Cause: ops.ErrUnavailable}
	if _, err := ParseChange(t, newTools(s), "deploy rollback").Plan(t.Context()); !errors.Is(err, ops.ErrUnavailable) {
		t.Errorf("without Vercel: error = %v, want ErrUnavailable", err)
	}
}

func TestRollbackAndPromoteRefuseUnsuitableDeployments(t *testing.T) {
	t.Parallel()
	s, f := NewAppProject(t)
	for line, want := range map[string]string{
		"deploy rollback to cccccc": "ccccccc “Checkout: new total” is already live.",
		"deploy rollback to EEEEE":  "The build of eeeeeee “Typo” failed",
		"deploy rollback to dpl_dd": "ddddddd “Fix the checkout” is newer than the live deployment. Promote it instead.",
		"deploy rollback to 123456": "web has no production deployment “123456”.",
		"deploy rollback to aa":     "web has no production deployment “aa”.", // too short to identify a commit
		"deploy rollback shop":      "There is no application called “shop”.",
	} {
		call, err := AllCommands(newTools(s)).ParseLine(line)
		if err == nil {
			_, err = call.Change.Plan(t.Context())
		}
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: error = %v, want %q", line, err, want)
		}
	}
	f.Production.LiveDeployment = "dpl_dd"
	_, err := ParseChange(t, newTools(s), "deploy promote").Plan(t.Context())
	if err == nil || !strings.Contains(err.Error(), "No newer deployment of web is ready") {
		t.Errorf("promote: error = %v, want that no newer deployment is ready", err)
	}
}

func TestRollbackSwitchesDeploymentUnlessMigrationRanSincePlan(t *testing.T) {
	t.Parallel()
	s, f := NewAppProject(t)
	change := ParseChange(t, newTools(s), "deploy rollback -- the checkout fails")
	plan, err := change.Plan(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	request := approval.Request{ID: 42, Requester: ops.PersonID{User: "U0ANA"}, Reason: "the checkout fails", RequestedAt: Noon.Add(9 * time.Hour), Votes: []approval.Vote{{By: ops.PersonID{User: "U0LEE"}, Approves: true}}}
	run := func() (answer.View, error) {
		return change.Run(t.Context(), request, plan.Plan, func(string, int64, int64) {})
	}
	view, err := run()
	if err != nil || !strings.Contains(view.Lead.String(), "New pushes do not go live until someone promotes a deployment: /db deploy promote web.") {
		t.Errorf("got %s, %v, want a note that new pushes do not go live", view.FormatText(), err)
	}
	if len(f.Changes) != 1 || f.Changes[0].DeploymentID != "dpl_bb" || f.Changes[0].Note != "dbbot request #42, requested by U0ANA, approved by U0LEE: the checkout fails" {
		t.Errorf("changes = %+v, want one to dpl_bb with a note about the request", f.Changes)
	}
	f.ChangeErr = &ops.Error{Message: "Vercel's answer was lost.", Cause: ops.ErrOutcomeUnclear}
	if _, err := run(); !errors.Is(err, ops.ErrOutcomeUnclear) {
		t.Errorf("error = %v, want ErrOutcomeUnclear", err)
	}
	s.History.Rows[1].Finished = new(Noon.Add(10 * time.Hour)) // it ran between the card and the run
	if _, err := run(); err == nil || !strings.Contains(err.Error(), "A migration has run since this request.") || len(f.Changes) != 2 {
		t.Errorf("after a new migration: error = %v, want a refusal", err)
	}
	for state, want := range map[vercel.ChangeStatus]command.ChangeOutcome{
		vercel.ChangeDone: command.ChangeDone, vercel.ChangeNotSeen: command.ChangeNotDone, vercel.ChangeFailed: command.ChangeUnclear, vercel.ChangeRunning: command.ChangeUnclear, vercel.ChangeReplaced: command.ChangeUnclear,
	} {
		f.ChangeStatus = state
		if outcome, _, err := change.InspectOrphaned(t.Context(), request, plan.Plan); outcome != want || err != nil {
			t.Errorf("%s: outcome = %s, %v, want %s", state, outcome, err, want)
		}
	}
	f.Production.LiveDeployment = "dpl_dd"
	again, err := change.Plan(t.Context())
	if words := change.DescribeDifference(plan.Plan, again.Plan); err != nil || json.Valid([]byte(words)) || !strings.Contains(words, "Another deployment has gone live since") {
		t.Errorf("difference = %q, %v, want a sentence about another live deployment", words, err)
	}
}
