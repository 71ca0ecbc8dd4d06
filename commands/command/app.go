package command

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/release"
	"github.com/dbbot/dbbot/ops/platform/logsource"
	"github.com/dbbot/dbbot/ops/platform/sentry"
	"github.com/dbbot/dbbot/ops/platform/vercel"
	"github.com/dbbot/dbbot/ops/rules/task"
	"github.com/dbbot/dbbot/ops/text/hostvar"
)

// App is an application that uses a database. The policy of this database also decides who may change the application.
type App struct {
	Name              string
	Target            ops.Target
	RequiredVariables []string // names of environment variables
	Deployments       deploymentService
	Issues            issueReader // nil if no service collects the application's errors
	Records           task.Store  // nil without a state database

	ReleaseAfterMigrations bool // builds go live when their migrations have run
}

// deploymentService manages the deployments of one application. Its errors are *ops.Error, or wrap ops.ErrOutcomeUnclear.
type deploymentService interface {
	ReadProduction(ctx context.Context) (vercel.Production, error)
	ListDeployments(ctx context.Context) ([]vercel.Deployment, error)
	ListVariables(ctx context.Context) (vercel.Variables, error)
	// ReadBuildLog returns the last lines of a build's log.
	ReadBuildLog(ctx context.Context, deployment string) ([]string, error)
	logsource.Service // the errors that the application has logged
	// WaitsForMigrations reports whether new production builds wait until dbbot releases them. SetWaitForMigrations changes that.
	WaitsForMigrations(ctx context.Context) (bool, error)
	SetWaitForMigrations(ctx context.Context, wait bool) error
	// HasHeldBuild reports whether a recent build has really waited for dbbot.
	HasHeldBuild(ctx context.Context) (bool, error)
	// IsHeldOnlyByDbbot reports whether dbbot's check is the only one that a build has not passed.
	IsHeldOnlyByDbbot(ctx context.Context, deployment string) (bool, error)
	// KeepBuildsStaged makes new builds wait again if they wait for dbbot's promotion, and somebody has changed that.
	KeepBuildsStaged(ctx context.Context, beforeChange func() error) error
	// ReportWaitingBuild tells the git host why a build waits.
	ReportWaitingBuild(ctx context.Context, build vercel.Deployment, reason, link string) error
	// ReleaseDeployment stops holding a build back, and returns what visitors get then. The older ones can no longer be released.
	ReleaseDeployment(ctx context.Context, deployment string, older []string, beforeChange func() error) (vercel.BuildRelease, error)
	// FindBuildMigration returns the command with which a build migrated the database, or an empty string.
	FindBuildMigration(ctx context.Context, deployment string) (string, error)
	// ChangeProduction makes another deployment live, and waits until that is done.
	ChangeProduction(ctx context.Context, change vercel.ProductionChange, reportPhase func(phase string)) error
	// WaitForChange waits for the outcome of a change that was requested earlier. It changes nothing.
	WaitForChange(ctx context.Context, change vercel.ProductionChange, reportPhase func(phase string)) (vercel.ChangeStatus, error)
}

var (
	RequiredAppArg = Arg{Name: "app", Kind: AppArg, Hint: "the application or its database"}
	OptionalAppArg = Arg{
		Name: "app", Kind: AppArg, Optional: true,
		Hint: "the application or its database. Default: all applications",
	}
)

// AdviseReleases says how to add an application.
func AdviseReleases(advisor hostvar.Advisor) string {
	return advisor.Advise(hostvar.Vercel, "dbbot's operator adds one with dbbot init --vercel.")
}

// FindApp finds an application by its exact name.
func FindApp(apps []App, name string) (App, error) {
	i := slices.IndexFunc(apps, func(a App) bool { return a.Name == name })
	if i < 0 {
		return App{}, &ops.Error{Message: "dbbot does not know this application.", Hint: "See /db deploy list."}
	}
	return apps[i], nil
}

type AppDeployments struct {
	App        App
	Production vercel.Production
	Builds     []vercel.Deployment // production builds, the newest first

	switches    []release.Switch // see switchRecords
	switchesErr error
}

func FetchDeployments(ctx context.Context, a App) (AppDeployments, error) {
	r := AppDeployments{App: a}
	var productionErr, listErr error
	ops.RunParallel(
		func() { r.switches, r.switchesErr = a.readSwitches(ctx) },
		func() { r.Production, productionErr = a.Deployments.ReadProduction(ctx) },
		func() { r.Builds, listErr = a.Deployments.ListDeployments(ctx) })
	return r, cmp.Or(productionErr, listErr)
}

// LiveDeployment returns the deployment that visitors get. It returns false if Vercel no longer lists this deployment.
func (a AppDeployments) LiveDeployment() (d vercel.Deployment, isListed bool) {
	i := a.IndexOf(a.Production.LiveDeployment)
	if i < 0 {
		return vercel.Deployment{ID: a.Production.LiveDeployment}, false
	}
	return a.Builds[i], true
}

func (a AppDeployments) IndexOf(id string) int {
	return slices.IndexFunc(a.Builds, func(d vercel.Deployment) bool { return d.ID == id })
}

// issueReader lists the errors of an application that are new in a period. usual is the number of new errors in the period
// before, or negative if that is unknown.
type issueReader interface {
	ListNewIssues(ctx context.Context, back time.Duration) (issues []sentry.Issue, usual int, err error)
}

func FindAppsOfDatabase(apps []App, target ops.Target) []App {
	return ops.Filter(apps, func(a App) bool { return a.Target == target })
}

func (a App) Title() string {
	return answer.ShortName(a.Name) + ", " + answer.ShortName(a.Target.Environment)
}
