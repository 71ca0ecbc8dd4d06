package migrations

import (
	"context"
	"fmt"
	"slices"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/migrations/release"
	"github.com/dbbot/dbbot/ops/migrations/review"
	"github.com/dbbot/dbbot/ops/status/trend"
)

// readStatementReadings returns nothing if it cannot read them. All recorded statements then count as live.
func (t Tools) readStatementReadings(ctx context.Context, target ops.Target) []trend.StatementReading {
	if t.Readings == nil {
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, optionalReadTimeout)
	defer cancel()
	readings, err := t.Readings.ListAllStatementReadings(ctx, target.Database)
	if err != nil {
		return nil
	}
	return readings
}

// readLiveApps omits the applications of the database that have no release yet.
func (t Tools) readLiveApps(ctx context.Context, target ops.Target) (code review.LiveCode) {
	ctx, cancel := context.WithTimeout(ctx, optionalReadTimeout)
	defer cancel()
	for _, app := range command.FindAppsOfDatabase(t.Apps, target) {
		if t.Databases[target.Database].Migrations.Repository == nil {
			continue
		}

		r, err := command.FetchDeployments(ctx, app)
		live, _ := r.LiveDeployment()
		if err == nil && live.ID == "" {
			continue
		}

		migrations := t.listMigrationsOfCommit(ctx, target, live.Commit.SHA)
		code.Apps = append(code.Apps, review.LiveApp{Name: app.Name, Migrations: migrations})
		if r.LiveSince().After(code.Since) {
			code.Since = r.LiveSince()
		}
	}

	if t.Databases[target.Database].WritesCommitStatuses {
		code.Apps = append(code.Apps, t.readAppBehindStatuses(ctx, target))
	}
	return code
}

// readAppBehindStatuses takes the newest commit with a successful status as the live release.
func (t Tools) readAppBehindStatuses(ctx context.Context, target ops.Target) review.LiveApp {
	app := review.LiveApp{Name: "your application", IsAssumed: true}
	if t.TaskRecords == nil {
		return app
	}

	if record, err := release.Records.Read(ctx, t.TaskRecords, target.Database); err == nil {
		app.Migrations = t.listMigrationsOfCommit(ctx, target, record.Value.Gates[release.StatusGate].Released)
	}
	return app
}

// listMigrationsOfCommit returns nil if the commit is unknown, or cannot be read.
func (t Tools) listMigrationsOfCommit(ctx context.Context, target ops.Target, commit string) []string {
	if commit == "" {
		return nil
	}
	return planner.Names(t.ReadFilesOfCommit(ctx, target, commit).Set.Migrations)
}

// excludeMigrationsAwaitingRelease leaves out the migrations that wait for a release and those after them, unless the
// person named a migration or a number of them. It returns an error if nothing else is pending.
func (t Tools) excludeMigrationsAwaitingRelease(
	ctx context.Context, s DatabaseMigrations, w wantedSteps,
) (wantedSteps, error) {
	deferred := listDeferred(s.Status)
	if w.count != 0 || w.toVersion != "" || len(deferred) == 0 {
		return w, nil
	}

	live := t.readLiveApps(ctx, s.Target)
	awaitsRelease := func(m planner.Migration) bool {
		return s.Status.WasDeferred(m) && len(live.ListAppsOlderThan(m.Name)) > 0
	}
	pending := s.Status.Pending
	first := slices.IndexFunc(pending, awaitsRelease)
	if first < 0 {
		return w, nil
	}
	for first > 0 && s.Status.WasDeferred(pending[first-1]) { // they get one card
		first--
	}

	w.count = len(s.Status.Failed) + first
	if w.count > 0 {
		return w, nil
	}

	names := planner.Names(deferred)
	if s.Status.IsWaitingForTool() {
		return w, &ops.Error{Message: "The next release must run " + answer.JoinNames(names) + " at its start."}
	}

	message := answer.JoinNames(names) + " runs after the next release of " +
		answer.JoinNames(live.ListAppsOlderThan(names...)) + "."
	if len(pending) > len(deferred) {
		message += " The later migrations wait for it."
	}
	return w, &ops.Error{
		Message: message,
		Hint: fmt.Sprintf("dbbot offers it then. To run it now: /db migrate up to %s %s.",
			s.Status.RecordedVersion(deferred[len(deferred)-1]), command.QuoteArg(s.Target.Database)),
	}
}
