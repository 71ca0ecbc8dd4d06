package clock

import (
	"context"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/commands/migrations"
	"github.com/dbbot/dbbot/commands/requests"
	"github.com/dbbot/dbbot/commands/wiredtest"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/approval"
)

type noRequests struct{ requests.RequestReader }

func (noRequests) ListRequests(context.Context, approval.Filter) ([]approval.Request, error) {
	return nil, nil
}

// The database suspends when idle, so the clock does not read its status.
func TestChannelLearnsOfMissingMigrationWithinMinuteIfVercelIgnoresCheck(t *testing.T) {
	r, end := commandtest.NewReleaseFixture(t)
	defer end()
	r.Apps, r.Branch = []command.App{r.App}, commandtest.FakeBranch{1, 2}
	commandtest.Configure(r.Databases, "orders", func(d *command.Database) { d.SuspendsWhenIdle = true })

	n := newSchedulerFixture(t, func(d *BackupSettings) { d.Schedule = nil })
	tools := wiredtest.NewProjectTools(r.Project).Subjects().Releases
	tools.Requests = noRequests{}
	n.Databases[0].OnlyOnRequest = true
	n.MergedMigrations = MergedMigrations{Databases: []ops.Target{commandtest.Orders}}
	n.merges = mergeFuncs{
		Read: func(context.Context, ops.Target, migrations.MergeSummary) (m migrations.MergedMigrations, err error) {
			return m, ops.ErrUnavailable
		},
		FindUnmigratedReleases: tools.FindUnmigratedReleases,
	}

	const want = "but 0002_step has not run"
	if messages := n.advanceAndTick(t, 0); strings.Contains(messages, want) {
		t.Errorf("before the release: got %q, want no alarm", messages)
	}

	r.Vercel.IgnoreChecks()
	r.StartBuild(1)
	r.FinishBuild(1)
	if messages := n.advanceAndTick(t, minute); !strings.Contains(messages, want) {
		t.Errorf("a minute after the release: got %q, want %q", messages, want)
	}
}
