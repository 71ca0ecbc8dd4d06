package releases_test

import (
	"context"
	"testing"

	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/platform/vercel"
)

type projectWithRefusedStatus struct{ *vercel.Project }

func (projectWithRefusedStatus) ReleaseDeployment(context.Context, string, []string, func() error) (vercel.BuildRelease, error) {
	return vercel.BuildRelease{}, &ops.Error{Message: "GitHub refused.", Hint: "Allow it.", Cause: vercel.ErrStatusNotWritten}
}

func TestBuildIsReportedAsBlockedIfGitHubKeepsRefusingItsStatus(t *testing.T) {
	t.Parallel()
	r, end := NewReleaseFixture(t)
	defer end()
	r.App.Deployments = projectWithRefusedStatus{r.App.Deployments.(*vercel.Project)}
	r.Branch = FakeBranch{1, 1}
	r.StartBuild(1)
	r.FinishBuild(1)

	got, err := r.ReleaseNewest(allowRelease)
	if err != nil || got.Blocked.ID != "dpl_1" || got.BlockedReason != "GitHub refused. Allow it." {
		t.Errorf("got %+v, %v, want dpl_1 blocked with GitHub's reason", got, err)
	}
}
