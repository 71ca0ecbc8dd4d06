package check

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/cmd/dbbot/services"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/git"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/pg/scratchdb"
	"github.com/dbbot/dbbot/ops/platform/neon"
	"github.com/dbbot/dbbot/ops/platform/vercel"
)

// branchTimeout is for creating a branch and starting its compute.
const branchTimeout = 2 * time.Minute

const deleteBranchStep = "neon.delete_branch"

// checkServices tries each service that the configuration names.
func (lc *liveChecker) checkServices(ctx context.Context) {
	if ctx.Err() != nil {
		return
	}

	for _, app := range lc.config.Apps {
		lc.compareLiveBuilds(ctx, app)
		lc.noteUntriedPromotion(app)
	}

	var checked []*git.Repository
	folders := services.MigrationFolders(lc.config)
	for _, database := range lc.config.Databases {
		folder := folders[database.Name]
		if repository, isGit := folder.Repository.(*git.Repository); isGit && !slices.Contains(checked, repository) {
			checked = append(checked, repository)
			lc.checkRepository(ctx, repository, folder.Dir)
		}
	}

	if database, source, isNeon := findNeonDatabase(lc.config); isNeon {
		lc.tryBranch(ctx, database, source)
	}
}

func (lc *liveChecker) compareLiveBuilds(ctx context.Context, app config.App) {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()

	project := vercel.New(services.VercelConfig(lc.config, app))
	views, err := project.ReadLiveViews(ctx)
	var builds []vercel.Deployment
	if err == nil {
		builds, err = project.ListDeployments(ctx)
	}
	if err != nil {
		lc.recordOutcome("vercel.live_build", "read the live build of "+app.Name, err)
		return
	}

	code, finding := judgeLiveViews(views, builds)
	finding.Summary = app.Name + " — " + finding.Summary
	lc.record(liveStep{ID: "vercel.live_build", Code: code}, finding)
}

// noteUntriedPromotion tries nothing, because a promotion would change what visitors get.
func (lc *liveChecker) noteUntriedPromotion(app config.App) {
	if app.Release == "" || app.Vercel == nil || app.Vercel.Staged {
		return
	}

	lc.record(liveStep{ID: "vercel.promote_held_build", Code: "not_tried"}, ops.Finding{
		Summary: app.Name + " — the promotion of a held build was not tried, because it would go live",
		Why:     "dbbot completes its own check first, but Vercel may refuse while another check is open",
		Fix:     ops.Words("If Vercel ever refuses /db deploy promote, press Force Promote in its dashboard."),
	})
}

// judgeLiveViews compares the build behind the domain, which dbbot trusts, with the list of builds and with the project.
func judgeLiveViews(views vercel.LiveViews, builds []vercel.Deployment) (code string, _ ops.Finding) {
	if views.ByDomain == "" {
		return "no_live_build", ops.Finding{
			Severity: ops.Warning, Summary: "no production domain points to a build, so dbbot cannot tell what is live",
			Fix: ops.Words("Deploy to production, and run this check again."),
		}
	}

	served := views.Domain + " serves " + views.ByDomain
	index := slices.IndexFunc(builds, func(d vercel.Deployment) bool { return d.ID == views.ByDomain })
	const advice = "Compare this with Vercel's dashboard before you roll back with dbbot."
	switch {
	case index < 0:
		return "not_listed", ops.Finding{
			Severity: ops.Warning, Summary: served + ", which is not among the newest production builds", Fix: ops.Words(advice),
		}
	case builds[index].State != vercel.Ready || !builds[index].WasLive:
		return "not_promoted", ops.Finding{
			Severity: ops.Warning, Summary: served + ", but Vercel does not list it as ready and promoted", Fix: ops.Words(advice),
		}
	case views.ByTarget != views.ByDomain:
		return "other_target", ops.Finding{
			Severity: ops.NoSeverity,
			Summary:  served + ", which dbbot takes as live. The project names " + cmp.Or(views.ByTarget, "no build"),
			Why:      "this is normal after a rollback, and if the newest build has failed or waits",
		}
	}
	return "", ops.Finding{Severity: ops.OK, Summary: served + ". The project and the list of builds agree"}
}

func (lc *liveChecker) checkRepository(ctx context.Context, repository *git.Repository, dir string) {
	_, commit, err := repository.ReadFolderOrLastKnown(dir, "", 0)
	if err != nil {
		lc.recordOutcome("github.read", "read the repository", err)
		return
	}
	lc.showMerger(ctx, repository, commit)
}

// showMerger reports a failure as a warning, because dbbot works without knowing who merged.
func (lc *liveChecker) showMerger(ctx context.Context, repository *git.Repository, commit planner.Commit) {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()

	merger, err := repository.FindMerger(ctx, commit)
	if err != nil {
		lc.record(describeFailure("github.merger", "find who merged "+commit.ShortID(), ops.Warning, err))
		return
	}
	lc.record(liveStep{ID: "github.merger"},
		ops.Finding{Severity: ops.OK, Summary: fmt.Sprintf("%s merged %s into %s", merger.Login, commit.ShortID(), commit.Branch)})
}

// findNeonDatabase returns the first database whose provider is Neon.
func findNeonDatabase(cfg config.Config) (name string, _ neon.RowSource, isFound bool) {
	for _, d := range cfg.Databases {
		if branch, isNeon := command.FindProviderFeature[*neon.Branch](services.NewProvider(cfg, d)); isNeon {
			return d.Name, neon.RowSource{Branch: branch, LiveURL: cmp.Or(d.MigrateURL, d.URL)}, true
		}
	}
	return "", neon.RowSource{}, false
}

// tryBranch uses a branch in the same way as a rehearsal. The branch expires even if dbbot cannot delete it.
func (lc *liveChecker) tryBranch(ctx context.Context, database string, source neon.RowSource) {
	ctx, cancel := context.WithTimeout(ctx, branchTimeout)
	defer cancel()

	selectAll := func(scratchdb.RowOrigin) (scratchdb.TableSelection, error) { return scratchdb.TableSelection{}, nil }
	branch, err := source.CopyTables(ctx, database, nil, selectAll)
	if !lc.recordOutcome("neon.create_branch", "create a branch of "+database, err) {
		return
	}
	lc.recordOutcome("neon.query_branch", "run SELECT 1 on the branch", runTrivialQuery(ctx, branch.URL))
	lc.recordOutcome(deleteBranchStep, "delete the branch", branch.Drop(ctx))
}

func runTrivialQuery(ctx context.Context, url ops.Secret) error {
	conn, err := connect.Open(ctx, connect.Options{URL: url, DisplayName: "The branch", URLSetting: "url", Application: "dbbot check"})
	if err != nil {
		return err
	}
	defer connect.Close(conn)

	_, err = conn.Exec(ctx, "SELECT 1")
	return err
}
