package releases

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"slices"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/migrations"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/migrations/release"
	"github.com/dbbot/dbbot/ops/rules/audit"
)

// ModelNotice is news about the models on the branch of a database. Each part may be zero.
type ModelNotice struct {
	Ended  answer.View // replaces the last message
	New    answer.View
	Record audit.Entry // to store after the messages

	LastRecordSeq int64 // identifies the new message

	Gap *release.ModelGap // for answers, also if it is no news; nil if the comparison has to wait
}

// CheckMergedModels compares the branch with its last commit whose models lacked nothing, so that later commits do not
// hide a missing migration.
func (t Tools) CheckMergedModels(ctx context.Context, target ops.Target) (notice ModelNotice, _ error) {
	branch := migrations.ReadMigrationFiles(ctx, t.Databases[target.Database].Migrations)
	if branch.Err != nil || branch.Set.UnreachableReason() != "" {
		return notice, nil // the task that announces merges reports this
	}

	last, err := t.readModelRecord(ctx, target)
	if err != nil {
		return notice, err
	}
	base, head := last.IdempotencyKey, branch.Set.Commit
	check := t.checkModelsOfBranch(ctx, target, branch.Set, cmp.Or(base, head.ID))
	models := check.Models
	if check.Err != nil || !check.HasRun && models.UncheckedReason != "" {
		return notice, check.Err // the database gives the answer after the migrations
	}

	problem := migrations.DescribeModelProblem(models)
	change := models.Change
	hasNewModels := base == "" || !slices.Equal(change.Before, change.After)
	isBaseUnreadable := problem != "" && change.After != nil && !migrations.AddsColumns(models)
	isComplete := problem == "" && check.HasRun && change.After != nil
	if isComplete && hasNewModels || isBaseUnreadable {
		base = head.ID
	}

	record := audit.Entry{Event: audit.ModelsCompared, Database: target.Database, IdempotencyKey: base, Detail: problem}
	if problem != "" {
		record.Digest = fmt.Sprintf("%x", sha256.Sum256([]byte(problem)))
	}

	isSameProblem := record.Digest == last.Digest
	wasReleased := isSameProblem && last.Outcome == releasedOutcome
	isReleased := wasReleased || len(models.Missing) > 0 && t.areModelsReleased(ctx, target, branch.Set)
	if isReleased {
		record.Outcome = releasedOutcome
	}

	notice.Gap = &release.ModelGap{Missing: models.Missing, IsReleased: isReleased}

	if !isSameProblem || base != last.IdempotencyKey || isReleased != wasReleased {
		notice.Record, notice.LastRecordSeq = record, last.Seq
	}
	if isSameProblem && isReleased != wasReleased {
		notice.Ended = t.modelProblemView(target, *head, models, isReleased)
	}
	if !isSameProblem && last.Digest != "" {
		notice.Ended = endedModelProblemView(target, last.Detail, problem)
	}
	if !isSameProblem && problem != "" {
		notice.New = t.modelProblemView(target, *head, models, isReleased)
	}
	return notice, nil
}

// releasedOutcome means that code is released although its models lack a migration.
const releasedOutcome = "released"

// areModelsReleased reports whether each gate has already released all that the models of the branch lack. It is false
// if that is unknown, and the gate's own task reports why.
func (t Tools) areModelsReleased(ctx context.Context, target ops.Target, set planner.MigrationSet) bool {
	commits, err := t.listReleasedCommits(ctx, target)
	if err != nil || len(commits) == 0 || slices.Contains(commits, "") {
		return false
	}

	return !slices.ContainsFunc(commits, func(released string) bool {
		check := t.checkModelsOfBranch(ctx, target, set, released)
		return check.Err != nil || migrations.DescribeModelProblem(check.Models) != ""
	})
}

// listReleasedCommits has a commit for each gate of the database. It is empty for a gate without a release.
func (t Tools) listReleasedCommits(ctx context.Context, target ops.Target) (commits []string, _ error) {
	for _, app := range command.FindAppsOfDatabase(t.Apps, target) {
		if !app.ReleaseAfterMigrations {
			continue
		}

		deployments, err := command.FetchDeployments(ctx, app)
		if err != nil {
			return nil, err
		}
		live, _ := deployments.LiveDeployment()
		commits = append(commits, live.Commit.SHA)
	}

	if !t.Databases[target.Database].WritesCommitStatuses {
		return commits, nil
	}
	record, err := release.Records.Read(ctx, t.TaskRecords, target.Database)
	return append(commits, record.Value.Gates[release.StatusGate].Released), err
}

func (t Tools) readModelRecord(ctx context.Context, target ops.Target) (audit.Entry, error) {
	filter := audit.Filter{Databases: []string{target.Database}, Events: []string{audit.ModelsCompared}, Limit: 1}
	entries, err := t.Audit.ListAuditEntries(ctx, filter)
	if len(entries) == 0 {
		return audit.Entry{}, err
	}
	return entries[0], err
}

// checkModelsOfBranch does not wait for pending migrations, because the code may be live without them.
func (t Tools) checkModelsOfBranch(
	ctx context.Context, target ops.Target, set planner.MigrationSet, base string,
) release.Reading {
	change, err := t.Migrations.ReadModelChange(ctx, target, set, base)
	if err != nil || !migrations.AddsColumns(change) {
		return release.Reading{HasRun: true, Models: change, Err: err}
	}

	reader := t.newReader(target)
	key := release.CacheKey{Database: target.Database, Commit: set.Commit.ID, ModelBase: base, Purpose: "notice"}
	return reader.ReadSparingly(ctx, key, time.Since(set.Commit.At), func() release.Reading {
		check := reader.ReadCommit(ctx, release.Candidate{Commit: set.Commit.ID, ModelBase: base})
		if check.HasRun || check.Err != nil {
			return check
		}

		pendingKey := key
		pendingKey.Purpose = "rehearsal"
		return t.BuildChecks.ReadRarely(pendingKey, func() release.Reading {
			check.Models, check.Err = reader.Source.CheckModels(ctx, set, base)
			return check
		})
	})
}

func (t Tools) modelProblemView(
	target ops.Target, head planner.Commit, check release.ModelCheck, isReleased bool,
) answer.View {
	name := answer.ShortName(target.Database)
	problem := answer.PlainText(migrations.DescribeModelProblem(check))
	if len(check.Missing) == 0 {
		return newNotice(target, ops.Unknown, "The models of "+name+" were not checked",
			answer.Textf("%v No release waits because of this.", problem))
	}

	view := newNotice(target, ops.Critical, "A migration is missing for "+name, problem)
	if isReleased {
		lines := answer.NonEmptyLines(migrations.ReleasedModelsEffect, migrations.MissingMigrationFix)
		view.AddParagraph(ops.NoSeverity, lines...)
		return view
	}

	view.Notes = append(view.Notes, answer.Textf("found at %s %s", head.ShortID(), answer.InCurlyQuotes(head.Subject)))

	var effects []string
	for _, app := range command.FindAppsOfDatabase(t.Apps, target) {
		if app.ReleaseAfterMigrations {
			effects = append(effects, "The release of "+answer.ShortName(app.Name)+" waits, unless somebody promotes it.")
			promote := command.DeployPromoteInfo.AppCall(app.Name)
			view.Buttons = append(view.Buttons, answer.Button{Name: "Promote " + answer.ShortName(app.Name), Call: promote})
		}
	}
	if t.Databases[target.Database].WritesCommitStatuses {
		effects = append(effects, "The commit status stays pending, unless somebody accepts the difference.")
		accept := migrations.SuggestAcceptAndRelease(target.Database, release.Decision{Hold: release.MissingMigration})
		view.Buttons = append(view.Buttons, answer.Button{Name: accept.Name, Call: accept.Call})
	}
	if effects == nil {
		effects = []string{migrations.UnheldModelsEffect}
	}
	view.AddParagraph(ops.NoSeverity, answer.NonEmptyLines(append(effects, migrations.MissingMigrationFix)...)...)
	return view
}

func endedModelProblemView(target ops.Target, oldProblem, newProblem string) answer.View {
	title := "This problem with schema.prisma has ended"
	if newProblem != "" {
		title = "A newer message about schema.prisma replaces this one"
	}
	return newNotice(target, ops.NoSeverity, title, answer.PlainText("Last reported: "+oldProblem))
}
