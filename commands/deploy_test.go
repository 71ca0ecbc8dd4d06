package commands

import (
	"context"
	"encoding/json"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/approval"
	"github.com/dbbot/dbbot/ops/migrate"
	"github.com/dbbot/dbbot/ops/platform/logsource"
	"github.com/dbbot/dbbot/ops/platform/vercel"
)

// fakeDeployments emulates an application at Vercel, and records its calls.
type fakeDeployments struct {
	production   vercel.Production
	builds       []vercel.Deployment
	readErr      error // result of reading
	changeErr    error // result of ChangeProduction
	changeStatus vercel.ChangeStatus

	variables vercel.Variables
	logLines  []logsource.Line
	logErr    error // result of FetchLog

	changes []vercel.ProductionChange
}

func (*fakeDeployments) FindBuildMigration(context.Context, string) (string, error) { return "", nil }

func (*fakeDeployments) WaitsForMigrations(context.Context) (bool, error) { return false, nil }
func (*fakeDeployments) SetWaitForMigrations(context.Context, bool) error { return nil }
func (*fakeDeployments) ReleaseDeployment(context.Context, string, []string, func() error) (r vercel.BuildRelease, err error) {
	return r, nil
}

func (f *fakeDeployments) ReadProduction(context.Context) (vercel.Production, error) {
	return f.production, f.readErr
}

func (f *fakeDeployments) ListDeployments(context.Context) ([]vercel.Deployment, error) {
	return f.builds, f.readErr
}

func (f *fakeDeployments) ListVariables(context.Context) (vercel.Variables, error) {
	return f.variables, f.readErr
}

func (f *fakeDeployments) ReadBuildLog(_ context.Context, id string) ([]string, error) {
	return []string{"building " + id, "Type error: teapotts"}, f.readErr
}

func (f *fakeDeployments) FetchLog(context.Context, time.Time) ([]logsource.Line, bool, error) {
	return f.logLines, false, f.logErr
}

func (f *fakeDeployments) ChangeProduction(_ context.Context, m vercel.ProductionChange, _ func(string)) error {
	f.changes = append(f.changes, m)
	if f.changeErr == nil {
		f.production.LiveDeployment, f.production.DeploysAutomatically = m.DeploymentID, m.Kind == vercel.Promote
	}
	return f.changeErr
}

func (f *fakeDeployments) WaitForChange(context.Context, vercel.ProductionChange, func(string)) (vercel.ChangeStatus, error) {
	return f.changeStatus, f.readErr
}

// newDeployment returns a deployment that began this many hours after noon, and was ready a minute later.
func newDeployment(id, subject string, hours int) vercel.Deployment {
	at := noon.Add(time.Duration(hours) * time.Hour)
	return vercel.Deployment{
		ID: "dpl_" + id, Host: "web-" + id + ".vercel.app", CreatedAt: at, ReadyAt: at.Add(time.Minute), State: vercel.Ready, WasLive: true, CanRollBackTo: true, Author: "ben",
		Commit: vercel.Commit{SHA: strings.Repeat(id, 40/len(id)), Branch: "main", Subject: subject},
	}
}

// newAppFixture is an application with four releases. Its database lost a column between the first two.
func newAppFixture(t *testing.T) (*migrationFixture, *fakeDeployments) {
	s := newMigrationFixture(t, migrate.Prisma, map[string]string{
		"20261130_first/migration.sql":     "CREATE TABLE orders (id bigint, note text);",
		"20261201_drop_note/migration.sql": "ALTER TABLE orders DROP COLUMN note;",
		"20261202_gifts/migration.sql":     "ALTER TABLE orders ADD COLUMN gift text;",
	})
	ended := func(hours int) *time.Time { at := noon.Add(time.Duration(hours) * time.Hour); return &at }
	s.history = migrate.History{Tool: migrate.Prisma, Rows: []migrate.HistoryRow{
		{Name: "20261130_first", Finished: ended(-9)}, {Name: "20261201_drop_note", Finished: ended(2)}, {Name: "20261202_gifts", Finished: ended(5)},
	}}
	live, next := newDeployment("cc", "Checkout: new total", 6), newDeployment("dd", "Fix the checkout", 8)
	live.CanRollBackTo, next.CanRollBackTo, next.WasLive = false, false, false
	broken := newDeployment("ee", "Typo", 7)
	broken.State, broken.BuildError, broken.ReadyAt, broken.CanRollBackTo, broken.WasLive = vercel.Failed, "npm run build exited with 1", time.Time{}, false, false
	f := &fakeDeployments{
		production: vercel.Production{ProjectID: "prj_1", ProjectName: "web", Domain: "shop.example.com", LiveDeployment: live.ID, DeploysAutomatically: true},
		builds:     []vercel.Deployment{next, broken, live, newDeployment("bb", "Gifts", 4), newDeployment("aa", "First shop", 0)},
	}
	s.tools.Apps = []command.App{{Name: "web", Target: orders, Deployments: f}}
	return s, f
}

func TestDeployListShowsDeploymentsDespiteUnreachableSources(t *testing.T) {
	t.Parallel()
	s, f := newAppFixture(t)
	f.production.DeploysAutomatically, f.production.LastChange = false, vercel.LastChange{Kind: vercel.Rollback, From: "dpl_dd", To: "dpl_cc", At: noon.Add(9 * time.Hour), Status: "succeeded"}
	view := ask(t, s.tools, ana, "deploy list")
	view.Notes = nil // contain the time of the reading
	expectGolden(t, "deploy_list.golden", view.FormatText()+"\n\n"+strings.Join(listButtons(view), "\n")+"\n")

	s.historyErr = &ops.Error{Message: "orders does not answer."}
	if view := ask(t, s.tools, ana, "deploys of web"); !strings.Contains(view.FormatText(), "fits the database: orders does not answer.") || len(view.Parts) != 5 {
		t.Errorf("without the database: got %s\nwant its error and 5 parts", view.FormatText())
	}
	s.tools.Apps = append(s.tools.Apps, command.App{Name: "admin", Target: reporting, Deployments: &fakeDeployments{readErr: &ops.Error{Message: "Vercel could not be reached."}}})
	if view := ask(t, s.tools, ana, "deploy list"); !strings.Contains(view.FormatText(), "admin, staging: unknown, Vercel could not be reached.") || !strings.Contains(view.FormatText(), "web, production: warning") {
		t.Errorf("with one unreachable application: got %s\nwant admin unknown and web with a warning", view.FormatText())
	}
}

// If a build is ready but not live, people can read why.
func TestDeployListExplainsWhyReadyBuildIsNotLive(t *testing.T) {
	t.Parallel()
	for wantText, stage := range map[string]func(*fakeDeployments){
		"It waits for Vercel's checks, for example until its migrations have run.":                                                func(f *fakeDeployments) { f.builds[0].WaitsForChecks = true },
		"Vercel has not given it the domains: it was built with --skip-domain, or https://www.vercel-status.com has an incident.": func(*fakeDeployments) {},
		"New pushes go live only when someone promotes them: /db deploy promote web":                                              func(f *fakeDeployments) { f.production.DeploysAutomatically = false },
		"new pushes do not go live. To change that: /db deploy promote web": func(f *fakeDeployments) {
			f.production.DeploysAutomatically, f.production.LastChange = false, vercel.LastChange{Kind: vercel.Rollback, From: "dpl_dd", To: "dpl_cc", At: noon.Add(9 * time.Hour), Status: "succeeded"}
		},
	} {
		s, f := newAppFixture(t)
		stage(f)
		if text := ask(t, s.tools, ana, "deploy list web").FormatText(); strings.Count(text, wantText) != 1 {
			t.Errorf("want %q exactly once, got:\n%s", wantText, text)
		}
	}
}

func TestRollbackPlanWarnsOfColumnsDroppedSinceBuild(t *testing.T) {
	t.Parallel()
	s, f := newAppFixture(t)
	plan := s.plan(t, "deploy rollback web to https://web-aa.vercel.app/ -- the checkout fails")
	expectGolden(t, "deploy_rollback_plan.golden", plan.View.FormatText()+"\n\n"+string(plan.Plan)+"\n")
	if !plan.Severe || plan.DatabaseIdentity != (approval.DatabaseIdentity{System: "vercel", Database: "prj_1"}) {
		t.Errorf("severe = %v on %+v, want a severe plan on prj_1", plan.Severe, plan.DatabaseIdentity)
	}
	if safe := s.plan(t, "deploy rollback"); safe.Severe || !strings.Contains(safe.View.FormatText(), "dropped nothing that the build may use: 20261202_gifts") || !strings.Contains(string(safe.Plan), "dpl_bb") {
		t.Errorf("rollback to the previous release: got %s\nwant a safe plan for dpl_bb", safe.View.FormatText())
	}
	s.historyErr = &ops.Error{Message: "orders does not answer."}
	if blind := s.plan(t, "deploy rollback"); !strings.Contains(blind.View.FormatText(), "Database: unknown, could not check which migrations have run since: orders does not answer.") {
		t.Errorf("without the database: got %s\nwant an unknown finding", blind.View.FormatText())
	}
	f.readErr = &ops.Error{Message: "Vercel did not answer in time.", Cause: ops.ErrUnavailable}
	if _, err := s.parseChange(t, "deploy rollback").Plan(t.Context()); !errors.Is(err, ops.ErrUnavailable) {
		t.Errorf("without Vercel: error = %v, want ErrUnavailable", err)
	}
}

func TestRollbackAndPromoteRefuseUnsuitableDeployments(t *testing.T) {
	t.Parallel()
	s, f := newAppFixture(t)
	for line, want := range map[string]string{
		"deploy rollback to cccccc": "ccccccc “Checkout: new total” is already live.",
		"deploy rollback to EEEEE":  "The build of eeeeeee “Typo” failed",
		"deploy rollback to dpl_dd": "ddddddd “Fix the checkout” is newer than the live deployment. Promote it instead.",
		"deploy rollback to 123456": "web has no production deployment “123456”.",
		"deploy rollback to aa":     "web has no production deployment “aa”.", // too short to identify a commit
		"deploy rollback shop":      "There is no application called “shop”.",
	} {
		call, err := All(s.tools).ParseLine(line)
		if err == nil {
			_, err = call.Change.Plan(t.Context())
		}
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: error = %v, want %q", line, err, want)
		}
	}
	f.production.LiveDeployment = "dpl_dd"
	if _, err := s.parseChange(t, "deploy promote").Plan(t.Context()); err == nil || !strings.Contains(err.Error(), "No newer deployment of web is ready") {
		t.Errorf("promote: error = %v, want that no newer deployment is ready", err)
	}
}

func TestRollbackChangesProductionUnlessStateChangedSincePlan(t *testing.T) {
	t.Parallel()
	s, f := newAppFixture(t)
	change := s.parseChange(t, "deploy rollback -- the checkout fails")
	plan, err := change.Plan(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	request := approval.Request{ID: 42, Requester: ops.PersonID{User: "U0ANA"}, Reason: "the checkout fails", RequestedAt: noon.Add(9 * time.Hour), Votes: []approval.Vote{{By: ops.PersonID{User: "U0LEE"}, Approves: true}}}
	run := func() (answer.View, error) {
		return change.Run(t.Context(), request, plan.Plan, func(string, int64, int64) {})
	}
	view, err := run()
	if err != nil || !strings.Contains(view.Lead.String(), "New pushes do not go live until someone promotes a deployment: /db deploy promote web.") {
		t.Errorf("got %s, %v, want a note that new pushes do not go live", view.FormatText(), err)
	}
	if len(f.changes) != 1 || f.changes[0].DeploymentID != "dpl_bb" || f.changes[0].Note != "dbbot request #42, requested by U0ANA, approved by U0LEE: the checkout fails" {
		t.Errorf("changes = %+v, want one to dpl_bb with a note about the request", f.changes)
	}
	f.changeErr = &ops.Error{Message: "Vercel's answer was lost.", Cause: ops.ErrOutcomeUnclear}
	if _, err := run(); !errors.Is(err, ops.ErrOutcomeUnclear) {
		t.Errorf("error = %v, want ErrOutcomeUnclear", err)
	}
	s.history.Rows[1].Finished = new(noon.Add(10 * time.Hour)) // it ran between the card and the run
	if _, err := run(); err == nil || !strings.Contains(err.Error(), "A migration has run since this request.") || len(f.changes) != 2 {
		t.Errorf("after a new migration: error = %v, want a refusal", err)
	}
	for state, want := range map[vercel.ChangeStatus]command.ChangeOutcome{
		vercel.ChangeDone: command.ChangeDone, vercel.ChangeNotSeen: command.ChangeNotDone, vercel.ChangeFailed: command.ChangeUnclear, vercel.ChangeRunning: command.ChangeUnclear, vercel.ChangeReplaced: command.ChangeUnclear,
	} {
		f.changeStatus = state
		if outcome, _, err := change.InspectOrphaned(t.Context(), request, plan.Plan); outcome != want || err != nil {
			t.Errorf("%s: outcome = %s, %v, want %s", state, outcome, err, want)
		}
	}
	f.production.LiveDeployment = "dpl_dd"
	again, err := change.Plan(t.Context())
	if words := change.DescribeDifference(plan.Plan, again.Plan); err != nil || json.Valid([]byte(words)) || !strings.Contains(words, "Another deployment has gone live since") {
		t.Errorf("difference = %q, %v, want a sentence about another live deployment", words, err)
	}
}
