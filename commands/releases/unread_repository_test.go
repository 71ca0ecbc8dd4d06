package releases_test

import (
	"io/fs"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/commands/command"
	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
)

// uncachedBranch has never been read.
type uncachedBranch struct{ *FakeBranch }

func (uncachedBranch) ReadFolderOrLastKnown(string, string, time.Duration) (fs.FS, planner.Commit, error) {
	return nil, planner.Commit{}, &ops.Error{Message: "acme/shop does not answer."}
}

func TestDeployListIsNotGreenWhileRepositoryCannotBeRead(t *testing.T) {
	t.Parallel()
	branch := &FakeBranch{1}
	for _, tt := range []struct {
		repository planner.Repository
		line       string
		want       ops.Severity
	}{
		{branch, "deploy list web", ops.OK},
		{unreachableBranch{branch}, "deploy list web", ops.Warning},
		{unreachableBranch{branch}, "deploy list", ops.Warning},
		{uncachedBranch{branch}, "deploy list web", ops.Warning},
	} {
		r, end := NewReleaseFixture(t)
		Configure(r.Databases, "orders", func(d *command.Database) { d.Migrations.Repository = tt.repository })
		admin := r.App
		admin.Name = "admin"
		r.Apps = []command.App{r.App, admin}

		view := Ask(t, newTools(r.Project), Ana, tt.line)
		text := strings.Join(strings.Fields(view.Short.FormatText()), " ")
		hasReason := strings.Contains(text, "so new builds may wait. acme/shop does not answer.")
		if view.Severity != tt.want || view.Short.Severity != tt.want || hasReason != (tt.want != ops.OK) {
			t.Errorf("%T, %s: want %v, got:\n%s", tt.repository, tt.line, tt.want, view.FormatShortAndDetails())
		}
		end()
	}
}
