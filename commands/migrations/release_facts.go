package migrations

import (
	"context"
	"slices"

	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/migrations/release"
	"github.com/dbbot/dbbot/ops/rules/approval"
)

// releaseSource implements release.Source.
type releaseSource struct {
	tools  Tools
	target ops.Target
}

// NewReleaseReader returns a reader for one check of a database, without a cache.
func (t Tools) NewReleaseReader(target ops.Target) *release.Reader {
	return &release.Reader{
		Database: target.Database, Folder: t.Databases[target.Database].Migrations,
		Source: releaseSource{tools: t, target: target}, Statements: t.Migrator, Records: t.TaskRecords,
	}
}

func (rs releaseSource) ReadFiles(ctx context.Context, commit string) (planner.MigrationSet, error) {
	files := rs.tools.ReadFilesOfCommit(ctx, rs.target, commit)
	return files.Set, files.Err
}

func (rs releaseSource) ReadHistory(ctx context.Context) (planner.History, error) {
	_, history, err := rs.tools.Migrator.ReadHistory(ctx, rs.target.Database)
	return history, err
}

func (rs releaseSource) CheckModels(
	ctx context.Context, set planner.MigrationSet, base string,
) (release.ModelCheck, error) {
	return rs.tools.CheckModels(ctx, rs.target, set, base)
}

func (rs releaseSource) ReadModelChange(
	ctx context.Context, set planner.MigrationSet, base string,
) (release.ModelCheck, error) {
	return rs.tools.ReadModelChange(ctx, rs.target, set, base)
}

// FindLastRun prefers a request that has not ended.
func (rs releaseSource) FindLastRun(ctx context.Context) (last release.Request, _ error) {
	if rs.tools.Requests == nil {
		return last, nil
	}

	states := []approval.State{
		approval.Approved, approval.Running,
		approval.Succeeded, approval.Failed, approval.Cancelled, approval.Interrupted,
	}
	paths := []string{command.MigrateUpInfo.Path, command.MigrateDownInfo.Path, command.MigrateGotoInfo.Path}
	for _, path := range paths {
		filter := approval.Filter{
			Databases: []string{rs.target.Database}, Command: path, States: states, Limit: maxReleaseRequests,
		}
		runs, err := rs.tools.Requests.ListRequests(ctx, filter)
		if err != nil {
			return last, err
		}

		for _, r := range runs {
			if r.State == approval.Approved || r.State == approval.Running {
				return newReleaseRequest(r), nil
			}
			if r.EndedAt.After(last.EndedAt) {
				last = newReleaseRequest(r)
			}
		}
	}
	return last, nil
}

// ReadFilesOfCommit reads the branch if commit is empty.
func (t Tools) ReadFilesOfCommit(ctx context.Context, target ops.Target, commit string) FolderReading {
	folder := t.Databases[target.Database].Migrations
	folder.Revision = commit
	return ReadMigrationFiles(ctx, folder)
}

// maxReleaseRequests is small, because dbbot reads them in every check while a release waits.
const maxReleaseRequests = 5

// ListRequests omits the requests that dbbot has replaced.
func (rs releaseSource) ListRequests(ctx context.Context) ([]release.Request, error) {
	if rs.tools.Requests == nil {
		return nil, nil
	}

	recent, err := rs.tools.Requests.ListRequests(ctx, approval.Filter{
		Databases: []string{rs.target.Database}, Command: command.MigrateUpInfo.Path, Limit: maxReleaseRequests,
	})
	return ops.Map(slices.DeleteFunc(recent, approval.Request.IsWithdrawnByDbbot), newReleaseRequest), err
}

func newReleaseRequest(r approval.Request) release.Request {
	request := release.Request{ID: r.ID, State: r.State, Sums: map[string]string{}, EndedAt: r.EndedAt}
	if r.State == approval.Rejected {
		request.Reason = r.StateReason
	}
	for _, step := range readUpPlan(r).Steps {
		request.Sums[step.Name] = step.Sum
	}
	return request
}
