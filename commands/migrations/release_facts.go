package migrations

import (
	"context"
	"errors"
	"slices"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/approval"
	"github.com/dbbot/dbbot/ops/migrate"
	"github.com/dbbot/dbbot/ops/release"
)

// ReleaseCandidate is a commit, with the commits from which dbbot tells what it newly brings. Those may be empty.
type ReleaseCandidate struct {
	Commit    string
	Released  string   // for the files
	ModelBase string   // for the models
	Earlier   []string // between Released and Commit

	HasLaterCommit bool
}

// ReadReleaseFacts reads what the repository and the database say about a commit. It compares the models only when the
// migrations have run.
func (t Tools) ReadReleaseFacts(
	ctx context.Context, target ops.Target, candidate ReleaseCandidate,
) (facts release.Facts, models ModelCheck, _ error) {
	facts.Commit = candidate.Commit
	if candidate.Commit == "" {
		return facts, models, nil
	}

	files := t.ReadFilesOfCommit(ctx, target, candidate.Commit)
	if files.Err != nil {
		return facts, models, files.Err
	}
	_, history, err := t.Migrator.ReadHistory(ctx, target.Database)
	if err != nil {
		return facts, models, err
	}

	facts.Files = files.Set
	facts.Status = files.Set.CompareWith(history)
	if facts.Status.UnknownReason != nil {
		return facts, models, facts.Status.UnknownReason
	}

	facts.Released, err = t.readOlderFiles(ctx, target, candidate.Released)
	if err == nil && facts.NeedsEarlierCommits() {
		facts.Earlier, err = t.compareOlderFiles(ctx, target, candidate.Earlier, history)
	}
	if err != nil || facts.LacksMigrations() {
		return facts, models, err
	}

	models, err = t.CheckModels(ctx, target, files.Set, candidate.ModelBase)
	facts.ModelBase = candidate.ModelBase
	facts.MissingObjects = models.Missing
	return facts, models, err
}

// ReadFilesOfCommit reads the branch if commit is empty.
func (t Tools) ReadFilesOfCommit(ctx context.Context, target ops.Target, commit string) FolderReading {
	folder := t.Databases[target.Database].Migrations
	folder.Revision = commit
	return ReadMigrationFiles(ctx, folder)
}

// readOlderFiles returns nil for a commit that is gone or lacks the folder, and an error if another attempt may help.
func (t Tools) readOlderFiles(
	ctx context.Context, target ops.Target, commit string,
) (set *migrate.MigrationSet, _ error) {
	if commit == "" {
		return set, nil
	}

	files := t.ReadFilesOfCommit(ctx, target, commit)
	if errors.Is(files.Err, ops.ErrUnavailable) || errors.Is(files.Err, context.DeadlineExceeded) {
		return nil, files.Err
	}
	if files.Err == nil {
		set = &files.Set
	}
	return set, ctx.Err()
}

func (t Tools) compareOlderFiles(
	ctx context.Context, target ops.Target, commits []string, history migrate.History,
) (statuses []migrate.Status, _ error) {
	for _, commit := range commits {
		set, err := t.readOlderFiles(ctx, target, commit)
		if err != nil {
			return nil, err
		}
		if set != nil {
			statuses = append(statuses, set.CompareWith(history))
		}
	}
	return statuses, nil
}

// maxReleaseRequests is small, because dbbot reads them in every check while a release waits.
const maxReleaseRequests = 5

// ListReleaseRequests returns the last requests to run migrations, except those that dbbot has replaced.
func (t Tools) ListReleaseRequests(ctx context.Context, target ops.Target) (found []release.Request, _ error) {
	if t.Requests == nil {
		return nil, nil
	}

	recent, err := t.Requests.ListRequests(ctx, approval.Filter{
		Databases: []string{target.Database}, Command: command.MigrateUpInfo.Path, Limit: maxReleaseRequests,
	})
	for _, r := range slices.DeleteFunc(recent, approval.Request.IsWithdrawnByDbbot) {
		request := release.Request{ID: r.ID, State: r.State, Sums: map[string]string{}}
		if r.State == approval.Rejected {
			request.Reason = r.StateReason
		}
		for _, step := range readUpPlan(r).Steps {
			request.Sums[step.Name] = step.Sum
		}
		found = append(found, request)
	}
	return found, err
}

// listReleaseHolders returns the files or objects that hold a release until somebody accepts them. The migration
// history alone does not show all of them.
func (t Tools) listReleaseHolders(ctx context.Context, d DatabaseMigrations, wantsModels bool) ([]string, error) {
	gates := t.Databases[d.Target.Database].ReleaseGates
	if len(gates) == 0 || t.TaskRecords == nil {
		return nil, nil
	}

	record, err := release.Records.Read(ctx, t.TaskRecords, d.Target.Database)
	return ops.Filter(record.Value.ListAcceptableNames(gates, wantsModels), func(name string) bool {
		isPending := slices.Contains(migrate.Names(d.Status.Pending), name) // to accept it would defer it
		return !isPending && !d.Status.IsAccepted(name)
	}), err
}

// newAcceptModelsEdit accepts no other difference, because those need another permission.
func newAcceptModelsEdit(s DatabaseMigrations) (historyEdit, error) {
	if len(s.releaseHolders) == 0 {
		return historyEdit{}, &ops.Error{
			Message: "No commit status waits only because its models lack a migration.",
			Hint:    "Run the pending migrations first. To release a build at Vercel, use /db deploy promote.",
		}
	}

	objects := ops.Map(s.releaseHolders, func(name string) migrate.Migration { return migrate.Migration{Name: name} })
	e, err := s.newAcceptEdit(objects, nil)

	e.view = answer.View{Title: "Release models that lack a migration", Lead: answer.PlainText("No SQL is run.")}
	e.view.Short = new(newNotice(ops.Warning, e.view.Title, e.view.Lead))
	warnOfFreedReleases(&e.view, s.releaseHolders)
	addMigrationNames(&e.view, objects)
	return e, err
}

// warnOfFreedReleases adds the consequence to the plan of an acceptance.
func warnOfFreedReleases(view *answer.View, holders []string) {
	warning := answer.Textf("Releases then no longer wait for %v. If their code needs SQL that has not run, it fails.",
		answer.LiteralNames(holders))

	view.AddWithSeverity(&answer.Section{ID: "release", Title: "Release", Severity: ops.Warning, Summary: warning})
	view.Short.AddWithSeverity(answer.Paragraph(ops.Warning, warning))
}
