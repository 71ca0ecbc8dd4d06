package migrations

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrate"
	"github.com/dbbot/dbbot/ops/review/lint/breaking"
)

// planDefer lists the last pending migrations that only drop and rename. It returns an error if there are none.
func (d DatabaseMigrations) planDefer() ([]migrate.Migration, error) {
	return d.Status.PlanDeferTrailingPending(func(m migrate.Migration) bool { return m.Up != nil && breaking.OnlyDropsAndRenames(m.Up.SQL) })
}

// liveCodeWarningSection warns if live code may use something that the steps drop or rename. If the new code does not need these steps, it
// has a button that defers them until after the release. It returns nil if all live code already knows these migrations.
func (m migrationPreview) liveCodeWarningSection() *answer.Section {
	breaks := m.FindBreakingChanges()
	var migrations, usedObjects, omittedColumns []string
	for _, b := range breaks {
		if report := m.Rehearsal.Comparison; report != nil && report.StillWorks(b.Table, b.Name) {
			continue
		}
		switch b.Kind {
		case breaking.Dropped, breaking.Renamed:
			usedObjects = append(usedObjects, b.Object)
		case breaking.Required:
			omittedColumns = append(omittedColumns, b.Object)
		default:
			continue
		}
		migrations = append(migrations, b.Migration)
	}

	apps := listAppsThatLackMigrations(m.releases.apps, migrations)
	if len(apps) == 0 {
		return nil
	}

	var risks []string
	if len(usedObjects) > 0 {
		risks = append(risks, "may use "+answer.JoinNames(usedObjects))
	}
	if len(omittedColumns) > 0 {
		risks = append(risks, "may leave out "+answer.JoinNames(omittedColumns))
	}

	problem := answer.JoinNames(apps) + " " + answer.JoinNonEmpty(" and ", risks...)
	section := &answer.Section{
		ID: "live_code", Title: "Live code", Severity: ops.Warning, Summary: answer.PlainText(problem),
	}

	if m.hasRenames() {
		return section
	}
	if slices.ContainsFunc(breaks, func(b breaking.Change) bool { return b.Kind == breaking.Renamed }) {
		section.Lines = answer.NonEmptyLines("A new name breaks the live code once the migration has run. " +
			"Until then, it breaks the new code. Keep both names until the release is live.")
		return section
	}

	section.Summary = answer.PlainText(problem + ": run it after the release")
	if _, err := m.planDefer(); err != nil {
		section.Lines = answer.NonEmptyLines(ops.ErrorMessageWithHint(err, ""))
	} else {
		section.Buttons = []answer.Button{{Name: "Run after release", Call: command.MigrateDeferInfo.DatabaseCall(m.Target.Database)}}
	}

	return section
}

// liveApp is the live release of an application.
type liveApp struct {
	name       string
	since      time.Time // zero if unknown
	migrations []string  // the names of those in its commit; nil if unknown
}

// readLiveApps omits the applications of the database that have no release yet.
func (t Tools) readLiveApps(ctx context.Context, target ops.Target) (apps []liveApp) {
	ctx, cancel := context.WithTimeout(ctx, optionalReadTimeout)
	defer cancel()
	for _, app := range command.FindAppsOfDatabase(t.Apps, target) {
		folder := t.Databases[target.Database].Migrations
		if folder.Repository == nil {
			continue
		}

		r, err := command.FetchDeployments(ctx, app)
		live, _ := r.LiveDeployment()
		if err == nil && live.ID == "" {
			continue
		}

		found := liveApp{name: app.Name, since: r.LiveSince()}
		folder.Revision = live.Commit.SHA
		if folder.Revision != "" {
			found.migrations = migrate.Names(t.ReadMigrationFiles(ctx, folder).Set.Migrations)
		}
		apps = append(apps, found)
	}
	return apps
}

// listAppsThatLackMigrations returns the applications whose live code is older than at least one of these migrations.
func listAppsThatLackMigrations(apps []liveApp, migrationNames []string) (names []string) {
	for _, app := range apps {
		if slices.ContainsFunc(migrationNames, func(name string) bool { return !slices.Contains(app.migrations, name) }) {
			names = append(names, app.name)
		}
	}
	return names
}

// excludeMigrationsAwaitingRelease leaves out the migrations that wait for a release, unless the person named a migration or a number of them. It
// returns an error if nothing else is pending.
func (t Tools) excludeMigrationsAwaitingRelease(ctx context.Context, s DatabaseMigrations, w wantedSteps) (wantedSteps, error) {
	deferred := s.Status.DeferredMigrations()
	if w.count != 0 || w.toVersion != "" || len(deferred) == 0 {
		return w, nil
	}
	apps := listAppsThatLackMigrations(t.readLiveApps(ctx, s.Target), migrate.Names(deferred))
	if len(apps) == 0 {
		return w, nil
	}
	w.count = len(s.Status.Failed) + len(s.Status.Pending) - len(deferred)
	if w.count > 0 {
		return w, nil
	}
	last := deferred[len(deferred)-1]
	return w, &ops.Error{
		Message: answer.JoinNames(migrate.Names(deferred)) + " runs after the next release of " + answer.JoinNames(apps) + ".",
		Hint: fmt.Sprintf("dbbot offers it then. To run it now: /db migrate up to %s %s.",
			s.Status.RecordedVersion(last), command.QuoteArg(s.Target.Database)),
	}
}
