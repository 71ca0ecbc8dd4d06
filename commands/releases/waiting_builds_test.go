package releases_test

import (
	"context"
	"errors"
	"io/fs"
	"testing"
	"time"

	"github.com/dbbot/dbbot/commands/command"
	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/commands/migrations"
	"github.com/dbbot/dbbot/commands/requests"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/apply"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/migrations/release"
	"github.com/dbbot/dbbot/ops/platform/vercel"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/testkit/emulator"
)

// sleepingDatabase counts the reads of its migration history, and knows when the last request ended.
type sleepingDatabase struct {
	migrations.Migrator
	requests.RequestReader
	readCount int
	lastRunAt time.Time
}

func (sd *sleepingDatabase) ReadHistory(ctx context.Context, database string) (apply.Server, planner.History, error) {
	sd.readCount++
	return sd.Migrator.ReadHistory(ctx, database)
}

func (sd *sleepingDatabase) ListRequests(context.Context, approval.Filter) ([]approval.Request, error) {
	return []approval.Request{{EndedAt: sd.lastRunAt}}, nil
}

func TestWaitingBuildReadsSleepingDatabaseAgainOnlyAfterRunAndBeforeRelease(t *testing.T) {
	t.Parallel()
	r, end := NewReleaseFixture(t)
	defer end()
	Configure(r.Databases, "orders", func(d *command.Database) { d.SuspendsWhenIdle = true })
	r.Branch = FakeBranch{1, 2}
	r.StartBuild(1)
	r.FinishBuild(1)

	database := &sleepingDatabase{Migrator: r.FakeMigrator}
	migrationTools := newMigrationTools(r.Project)
	migrationTools.Migrator = database

	tools := newTools(r.Project)
	tools.Migrations = migrationTools
	tools.Requests, tools.BuildChecks = database, &release.Cache{}
	check := func(beforeRelease error) (liveCommit int) {
		_, _ = tools.ReleaseNewestMigratedBuild(t.Context(), r.App, func(vercel.Deployment) error { return beforeRelease })
		return CommitNumber(r.Vercel.Live().SHA)
	}

	if live := check(nil) + check(nil) + check(nil); live != 0 || database.readCount != 1 {
		t.Errorf("while the build waits: got commit %d and %d reads, want 0 and 1", live, database.readCount)
	}

	r.MigrateTo(2)
	database.lastRunAt = Noon
	check(context.Canceled) // dbbot has seen the migration, but releases nothing
	r.MigrateTo(1)
	if live := check(nil); live != 0 {
		t.Errorf("after the migration was undone without dbbot: got commit %d, want 0", live)
	}

	r.MigrateTo(2)
	if live := check(nil); live != 1 {
		t.Errorf("after the migration: got commit %d, want 1", live)
	}
}

// failingRepository fails to read the branch or the commits.
type failingRepository struct {
	*FakeBranch
	branchErr, commitErr error
}

func (f *failingRepository) ReadFolderOrLastKnown(dir, at string, _ time.Duration) (fs.FS, planner.Commit, error) {
	files, commit, _ := f.FakeBranch.ReadFolderOrLastKnown(dir, at, 0)
	if at == "" {
		return files, commit, f.branchErr
	}
	return files, commit, f.commitErr
}

func TestShortOutageNeitherBlocksNorDelaysBuildThatHasWaitedForLong(t *testing.T) {
	t.Parallel()
	away := &ops.Error{Message: "It is away.", Cause: ops.ErrUnavailable}
	slow := &ops.Error{Message: "It is slow.", Cause: context.DeadlineExceeded}
	for name, tt := range map[string]struct{ branchErr, commitErr, historyErr, want error }{
		"the branch is slow":   {branchErr: slow},
		"the commit is slow":   {commitErr: slow, want: slow},
		"the git host is away": {branchErr: away, commitErr: away, want: away},
		"the database is away": {historyErr: away, want: away},
	} {
		r, end := NewReleaseFixture(t)
		defer end()
		repository := &failingRepository{&r.Branch, tt.branchErr, tt.commitErr}
		Configure(r.Databases, "orders", func(d *command.Database) {
			d.SuspendsWhenIdle, d.Migrations.Repository = true, repository
		})
		r.Branch, r.HistoryErr = FakeBranch{1, 2}, tt.historyErr
		r.Vercel.Deploy(emulator.Build{ID: "dpl_1", SHA: CommitSHA(1), Created: Noon.Add(time.Minute), ReadyAt: time.Now().Add(-time.Hour)})
		tools := newTools(r.Project)
		tools.Requests, tools.BuildChecks = &sleepingDatabase{}, &release.Cache{}

		got, err := tools.ReleaseNewestMigratedBuild(t.Context(), r.App, allowRelease)
		if !errors.Is(err, tt.want) || got.Blocked.ID != "" {
			t.Errorf("%s: got %q, %v, want no blocked build and %v", name, got.BlockedReason, err, tt.want)
		}

		repository.branchErr, repository.commitErr, r.HistoryErr = nil, nil, nil
		if got, err := tools.ReleaseNewestMigratedBuild(t.Context(), r.App, allowRelease); err != nil || len(got.WaitingIDs) != 1 {
			t.Errorf("%s, afterwards: got %+v, %v, want a waiting build and no error", name, got, err)
		}
	}
}
