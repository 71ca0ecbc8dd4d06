package releases_test

import (
	"context"
	"strings"
	"testing"
	"time"

	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/platform/vercel"
)

type projectWithRefusedStatus struct{ *vercel.Project }

func (projectWithRefusedStatus) ReleaseDeployment(context.Context, string, []string, func() error) (vercel.BuildRelease, error) {
	return vercel.BuildRelease{}, &ops.Error{Message: "GitHub refused.", Hint: "Allow it."}
}

func TestReleaseFailsWithGitHubsReasonIfItRefusesTheStatus(t *testing.T) {
	t.Parallel()
	r, end := NewReleaseFixture(t)
	defer end()
	r.App.Deployments = projectWithRefusedStatus{r.App.Deployments.(*vercel.Project)}
	r.Branch = FakeBranch{1, 1}
	r.StartBuild(1)
	r.FinishBuild(1)

	got, err := releaseNewest(r, allowRelease)
	if got.Released.ID != "" || ops.ErrorMessageWithHint(err, "") != "GitHub refused. Allow it." {
		t.Errorf("got %+v, %v, want no release, and GitHub's reason", got, err)
	}
}

type projectWithUnreadStatus struct {
	*vercel.Project
	age time.Duration
}

func (p projectWithUnreadStatus) ReleaseDeployment(context.Context, string, []string, func() error) (vercel.BuildRelease, error) {
	return vercel.BuildRelease{UnreadStatusAt: time.Now().Add(-p.age)}, nil
}

func TestBuildIsReportedAsBlockedIfVercelKeepsIgnoringItsStatus(t *testing.T) {
	t.Parallel()
	for age, want := range map[time.Duration]bool{time.Minute: false, time.Hour: true} {
		r, end := NewReleaseFixture(t)
		r.App.Deployments = projectWithUnreadStatus{r.App.Deployments.(*vercel.Project), age}
		r.Branch = FakeBranch{1, 1}
		r.StartBuild(1)
		r.FinishBuild(1)

		got, err := releaseNewest(r, allowRelease)
		if err != nil || strings.Contains(got.BlockedReason, "has not reacted") != want {
			t.Errorf("after %s: got %+v, %v, want blocked = %t", age, got, err, want)
		}
		end()
	}
}
