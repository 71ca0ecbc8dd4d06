package releases_test

import (
	"testing"
	"time"

	"github.com/dbbot/dbbot/commands/command"
	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/commands/releases"
	"github.com/dbbot/dbbot/ops/platform/vercel"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/tasktest"
)

func TestHeldBuildKeepsTheTimeOfItsReleaseAfterRollback(t *testing.T) {
	t.Parallel()
	for _, way := range []string{"check", "staged", "forced"} {
		t.Run(way, func(t *testing.T) {
			t.Parallel()
			r, end := NewReleaseFixtureWith(t, vercel.Config{IsStaged: way == "staged"})
			defer end()
			if way != "check" { // Vercel keeps the time of a check itself
				r.App.Records = &tasktest.MemoryStore{}
			}
			fetch := func() releases.AppReleases {
				deployments, err := command.FetchDeployments(t.Context(), r.App)
				testkit.FailOnError(t, err)
				return releases.AppReleases{AppDeployments: deployments}
			}

			r.Branch = FakeBranch{1, 1}
			r.StartBuild(1)
			r.FinishBuild(1)
			if way == "forced" {
				r.Vercel.ForcePromote("dpl_1")
				testkit.FailOnError(t, fetch().RecordLastChange(t.Context()))
			}
			_, err := releaseNewest(r, allowRelease)
			testkit.FailOnError(t, err)

			released := fetch()
			causes := released.FindCauses([]releases.CustomerError{{Text: "TypeError", FirstAt: time.Now()}})
			if got := causes[0].Release.ID; got != "dpl_1" {
				t.Errorf("cause = %q, want dpl_1", got)
			}

			rollback := vercel.ProductionChange{
				Kind: vercel.Rollback, DeploymentID: "dpl_0", PreviousChangeAt: released.Production.LastChange.At,
			}
			testkit.FailOnError(t, r.App.Deployments.ChangeProduction(t.Context(), rollback, func(string) {}))
			if got, want := fetch().FindLastReleaseTime(), released.LiveSince(); !got.Equal(want) {
				t.Errorf("last release = %v, want %v", got, want)
			}
		})
	}
}
