package migrations

import (
	"context"
	"fmt"
	"slices"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/migrations/wording"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/apply"
	"github.com/dbbot/dbbot/ops/migrations/models"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/migrations/release"
	"github.com/dbbot/dbbot/ops/migrations/review"
	"github.com/dbbot/dbbot/ops/migrations/review/lint"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/breaking"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
	"github.com/dbbot/dbbot/ops/pg/script"
	"github.com/dbbot/dbbot/ops/status/trend"
)

const deferEffect = "The release does not wait for it. After the release, dbbot offers to run it."

// DeferUntilReleaseCommand postpones the last pending migrations of a commit until after its release, if they only drop
// what its code does not need.
func DeferUntilReleaseCommand(t Tools) command.Command {
	change := historyEditChange{tools: t, doneText: deferEffect, isDeferral: true, newEdit: newDeferEdit}
	return change.newCommand(command.MigrateDeferInfo, parseVersion)
}

func newDeferEdit(s DatabaseMigrations, _ wantedHistoryEdit) (historyEdit, error) {
	names, effect := planner.Names(s.deferrable), answer.PlainText(deferEffect)

	edit := s.newAcceptEdit(s.deferrable)
	edit.view = answer.View{Title: "After the release: " + answer.JoinNames(names), Lead: effect}
	edit.view.Short = new(newNotice(ops.NoSeverity, "Run "+wording.FormatNameRange(names)+" after the release", effect))
	return edit, nil
}

// readDeferrable returns an error if no migration can be deferred.
func (t Tools) readDeferrable(ctx context.Context, w wantedHistoryEdit) (DatabaseMigrations, error) {
	target := w.target
	session := t.Migrator.NewSession(target.Database)
	defer session.Close()

	s, err := t.readDatabaseMigrationsAfterMerge(ctx, session, wantedSteps{target: target})
	if err != nil {
		return s, err
	}
	pending, err := planUpSteps(s.Status, wantedSteps{toVersion: w.versionOrName})
	if err != nil {
		return s, err
	}

	steps := apply.ParseSteps(pending)
	parsed := review.ToParsedSteps(steps)
	facts, err := session.ReadFacts(ctx, lint.MentionedRelations(parsed), nil)
	if err != nil {
		return s, err
	}

	used, err := t.readUsedColumns(ctx, s)
	if err != nil {
		return s, err
	}

	commitEnds := t.listLastMigrationsOfWaitingCommits(ctx, target)
	s.deferrable, err = listDeferrable(steps, facts, used)
	if len(s.deferrable) == 0 && w.versionOrName == "" {
		s.deferrable = findDeferrableOfOlderCommit(steps, facts, used, commitEnds)
	}
	if len(s.deferrable) > 0 {
		return s, s.checkDeferralFreesCommit(commitEnds)
	}

	if advice := newRenameSection(lint.Check(parsed, facts), s.Set.Tool); advice != nil {
		return s, &ops.Error{Message: ops.ErrorMessage(err, ""), Hint: advice.Summary.String()}
	}
	return s, err
}

// listLastMigrationsOfWaitingCommits returns none if the gates' record cannot be read.
func (t Tools) listLastMigrationsOfWaitingCommits(ctx context.Context, target ops.Target) []string {
	gates := t.Databases[target.Database].ReleaseGates
	if len(gates) == 0 || t.TaskRecords == nil {
		return nil
	}

	record, err := release.Records.Read(ctx, t.TaskRecords, target.Database)
	if err != nil {
		return nil
	}
	return record.Value.ListLastMigrations(gates)
}

// findDeferrableOfOlderCommit looks for the newest commit that can go live before its last migrations.
func findDeferrableOfOlderCommit(
	steps []apply.PreparedStep, facts schema.Facts, used []models.Column, commitEnds []string,
) []planner.Migration {
	for i, step := range slices.Backward(steps) {
		if !slices.Contains(commitEnds, step.Step.Migration.Name) {
			continue
		}
		if deferrable, _ := listDeferrable(steps[:i+1], facts, used); len(deferrable) > 0 { // callers have a refusal
			return deferrable
		}
	}
	return nil
}

// checkDeferralFreesCommit refuses a deferral that would make later migrations wait for a release that never comes.
func (d DatabaseMigrations) checkDeferralFreesCommit(commitEnds []string) error {
	last := d.deferrable[len(d.deferrable)-1].Name
	pending := planner.Names(d.Status.Pending)
	later := pending[slices.Index(pending, last)+1:]
	if len(later) == 0 || slices.Contains(commitEnds, last) {
		return nil
	}

	return &ops.Error{
		Message: "No waiting release has " + answer.ShortName(last) + " without " + answer.JoinFewNames(later) + ".",
		Hint:    "If its build is not ready, try again then. Otherwise make the drop the newest migration.",
	}
}

// listDeferred also returns the deferred migrations behind which others were merged.
func listDeferred(status planner.Status) []planner.Migration {
	return ops.Filter(status.Pending, status.WasDeferred)
}

// readUsedColumns returns the columns in the merged `schema.prisma`, and nil for other tools.
func (t Tools) readUsedColumns(ctx context.Context, s DatabaseMigrations) ([]models.Column, error) {
	if s.Set.Commit == nil || s.Set.Change != nil {
		return nil, nil
	}

	change, err := t.ReadModelChange(ctx, s.Target, s.Set, s.Set.Commit.ID)
	return change.After, err
}

// listDeferrable returns the last migrations that can run after the release, and why the one before them cannot.
func listDeferrable(
	steps []apply.PreparedStep, facts schema.Facts, used []models.Column,
) (_ []planner.Migration, refusal error) {
	migrations := ops.Map(steps, func(s apply.PreparedStep) planner.Migration { return s.Step.Migration })
	files := ops.Map(steps, func(s apply.PreparedStep) script.Script { return s.Script })

	for i, need := range slices.Backward(breaking.ListNeeds(facts, files, used)) {
		if need.Kind != "" {
			return migrations[i+1:], explainNeed(migrations[i], need)
		}
	}
	return migrations, nil
}

func explainNeed(m planner.Migration, need breaking.Need) error {
	reason := "it does more than drop."
	hint := "Put the DROP into a migration of its own, and make that the newest."

	switch need.Kind {
	case breaking.NeedsNewName:
		reason = "the new code needs the new name."
		hint = "Keep the old name in the database, and rename it only in the code."
	case breaking.NeedsNoValue:
		reason = need.Name + " is NOT NULL, so the new code could not insert rows."
		hint = "Add a migration before it, with DROP NOT NULL for that column."
	case breaking.NeedsDroppedObject:
		reason = "schema.prisma still has " + need.Name + ", so the new code needs it too."
		hint = "Remove it from schema.prisma, or revert the migration."
	case breaking.NeedsNoRestriction:
		reason = need.Name + " may refuse what the new code does."
		hint = "Drop that in a migration before it."
	}
	return &ops.Error{Message: answer.ShortName(m.Name) + " cannot run after the release: " + reason, Hint: hint}
}

// readStatementReadings returns nothing if it cannot read them. All recorded statements then count as live.
func (t Tools) readStatementReadings(ctx context.Context, target ops.Target) []trend.StatementReading {
	if t.Readings == nil {
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, command.OptionalReadTimeout)
	defer cancel()
	readings, err := t.Readings.ListAllStatementReadings(ctx, target.Database)
	if err != nil {
		return nil
	}
	return readings
}

// readLiveApps omits the applications of the database that have no release yet.
func (t Tools) readLiveApps(ctx context.Context, target ops.Target) (code review.LiveCode) {
	ctx, cancel := context.WithTimeout(ctx, command.OptionalReadTimeout)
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
