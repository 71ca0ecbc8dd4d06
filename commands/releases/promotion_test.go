package releases_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/commands/command"
	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/commands/releases"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/platform/vercel"
	"github.com/dbbot/dbbot/ops/testkit"
)

// finishBuilds builds each commit of the branch after the first.
func finishBuilds(r *ReleaseFixture, branch FakeBranch) {
	r.Apps, r.Branch = []command.App{r.App}, branch
	for commit := 1; commit < len(branch); commit++ {
		r.StartBuild(commit)
		r.FinishBuild(commit)
	}
}

func expectRefusal(t *testing.T, r *ReleaseFixture, line, want string) {
	t.Helper()
	_, err := ParseChange(t, newTools(r.Project), line).Plan(t.Context())
	if !strings.Contains(ops.ErrorMessageWithHint(err, ""), want) {
		t.Errorf("%s: got %v, want %q", line, err, want)
	}
}

func TestNothingIsPromotedBehindRollingRelease(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	r, end := NewReleaseFixture(t)
	defer end()
	finishBuilds(r, FakeBranch{1, 1, 1})
	r.Vercel.StartRollingRelease("dpl_1")
	r.Vercel.TimeOutChecks()
	postsBefore := r.Vercel.CountRequests(http.MethodPost)

	expectRefusal(t, r, "deploy promote web", "A rolling release of 0000000 “Step” is active. Finish or abort it")
	got, err := releaseNewest(r, allowRelease)
	if err != nil || !strings.Contains(got.BlockedReason, "after the active rolling release") || got.CanPromoteBlocked {
		t.Errorf("got %+v, %v, want the build blocked, without an offer to promote it", got, err)
	}
	if posts := r.Vercel.CountRequests(http.MethodPost) - postsBefore; posts+len(r.Released) > 0 {
		t.Errorf("got %d promotions and %d audit entries, want none", posts, len(r.Released))
	}

	r.Vercel.FinishRollingRelease()
	if got, err := releaseNewest(r, allowRelease); err != nil || got.Live.ID != "dpl_2" {
		t.Errorf("after the rolling release: got %+v, %v, want dpl_2 live", got, err)
	}
}

func TestBuildThatWaitedBeforeRollbackIsReportedAndNeedsPerson(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	r, end := NewReleaseFixtureWith(t, vercel.Config{IsStaged: true})
	defer end()
	finishBuilds(r, FakeBranch{1, 1, 1, 2})
	if got, err := releaseNewest(r, allowRelease); err != nil || got.Live.ID != "dpl_2" {
		t.Fatalf("got %+v, %v, want dpl_2 live", got, err)
	}

	production, err := r.App.Deployments.ReadProduction(t.Context())
	if err == nil {
		rollback := vercel.ProductionChange{Kind: vercel.Rollback, DeploymentID: "dpl_0", PreviousChangeAt: production.LastChange.At}
		err = r.App.Deployments.ChangeProduction(t.Context(), rollback, func(string) {})
	}
	if err != nil {
		t.Fatal(err)
	}

	expectRefusal(t, r, "deploy promote web", "Run them first, then promote it.")
	expectRefusal(t, r, "deploy wait off web", "dbbot.yml makes the builds of web wait.")
	hold, err := releases.FetchRollbackHold(t.Context(), r.App)
	if err != nil || hold.View.Title != "A deployment of web waits" || strings.Contains(hold.View.FormatText(), "deployments are waiting") {
		t.Errorf("got %+v, %v, want only dpl_3 reported", hold.View, err)
	}

	r.MigrateTo(2)
	if got, err := releaseNewest(r, allowRelease); err != nil || got.Live.ID != "dpl_0" {
		t.Errorf("after the migration: got %+v, %v, want dpl_0 live", got, err)
	}
}

func TestPromotionWarnsOnlyAboutChecksOfOthers(t *testing.T) {
	t.Parallel()
	for _, hasOtherCheck := range []bool{false, true} {
		r, end := NewReleaseFixture(t)
		if hasOtherCheck {
			r.Vercel.AddCheck("e2e")
		}
		finishBuilds(r, FakeBranch{1, 1})

		plan := PlanChange(t, newTools(r.Project), "deploy promote web").View.FormatText()
		if strings.Contains(plan, "not all of Vercel's checks") != hasOtherCheck {
			t.Errorf("got %s, want a warning about checks = %t", plan, hasOtherCheck)
		}
		end()
	}
}
