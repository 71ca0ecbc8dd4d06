package rows

import (
	"context"
	"errors"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/migrations"
	"github.com/dbbot/dbbot/commands/migrations/recovery"
	"github.com/dbbot/dbbot/commands/requests"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/apply"
	"github.com/dbbot/dbbot/ops/migrations/runner"
	"github.com/dbbot/dbbot/ops/rows/batch"
	"github.com/dbbot/dbbot/ops/rows/fix"
	"github.com/dbbot/dbbot/ops/rows/relation"
	"github.com/dbbot/dbbot/ops/rules/approval"
)

// positionReadTimeout limits the look at the position after a run has stopped.
const positionReadTimeout = 10 * time.Second

// runBatches first takes the position, as a recorded step, so that the request runs only once.
func (t Tools) runBatches(ctx context.Context, plan rowChangePlan, run runner.Run) (answer.View, error) {
	request := run.Request
	statement := plan.listRowStatements()[0]
	statement.MayShowKeys = t.Policy.ShowsRowKeys(request.Target)
	run.Steps[0].RunInstead = batch.StartRun(statement, int64(request.ID), plan.Batches.Start)
	start := run
	start.Progress = func(string, int64, int64) { run.Progress("preparing the batches", 0, 0) }
	if report, err := t.Statements.RunSteps(ctx, start); err != nil {
		return migrations.BuildBlockedView(plan.Alias, report), err
	}

	batches := batch.Run{
		Statement:     statement,
		Request:       int64(request.ID),
		CountsMatches: plan.Batches.CountsMatches,
		Report:        plan.newBatchReporter(run.Progress),
	}
	result, err := t.Statements.RunBatches(ctx, run, batches, plan.Batches.Estimates.estimateRemainingBytes)
	if err == nil {
		return t.finishedBatchesView(ctx, request, plan, result), nil
	}

	if errors.Is(err, batch.ErrTableReplaced) {
		const text = "It had changed %s before. Resume finds out where the table is now, or asks you."
		rest := answer.Textf(text, answer.FormatGroupedCount(result.ChangedRows, "row"))
		title := "Stopped the batches on " + formatTableName(plan.Batches.Table)
		return plan.unfinishedBatchesView(request, title, rest), err
	}

	// The last batch may have been committed without an answer.
	readCtx, cancel := context.WithTimeout(context.WithoutCancel(ctx), positionReadTimeout)
	defer cancel()
	position, readErr := t.readFinalPosition(readCtx, request, plan)
	title := plan.formatBatchTitle("at least ", result.ChangedRows) + ", and stopped"
	if position.IsLost {
		return plan.unfinishedBatchesView(request, title, answer.PlainText(lostPositionText)), err
	}
	if readErr != nil || position.Request != int64(request.ID) {
		return plan.unfinishedBatchesView(request, title, answer.PlainText(resumeText)), err
	}
	return plan.stoppedBatchesView(request, position.ChangedRows), err
}

func (b batchEstimates) estimateRemainingBytes(passedKeys int64) int64 {
	return int64(float64(b.GrowthBytes) * float64(max(b.Keys-passedKeys, 0)) / float64(max(b.Keys, 1)))
}

// newBatchReporter shows the changed rows, and the time that the remaining keys will need.
func (r rowChangePlan) newBatchReporter(progress ops.Progress) func(fix.Position, int64, string) {
	var rows string
	withTime := command.WithRemainingTime(func(phase string, done, total int64) { progress(rows+phase, done, total) })
	return func(position fix.Position, passedKeys int64, waitsFor string) {
		rows = answer.FormatGroupedCount(position.ChangedRows, "row")
		phase := " done"
		if waitsFor != "" {
			phase += ", waiting for " + waitsFor
		}
		withTime(phase, passedKeys, max(r.Batches.Estimates.Keys, passedKeys+1))
	}
}

// readFinalPosition first ends the sessions of the request. The position is zero if the request has not begun.
func (t Tools) readFinalPosition(
	ctx context.Context, request approval.Request, plan rowChangePlan,
) (position fix.Position, _ error) {
	run, err := t.Statements.InspectOrphanedRun(ctx, plan.Alias, request, 1)
	if err != nil || run.Outcome == apply.NoStepDone {
		return position, err
	}
	read := relation.StoreResult(&position, plan.listRowStatements()[0].ReadPosition)
	_, err = t.Statements.RunReadOnly(ctx, plan.Alias, read)
	return position, err
}

func (t Tools) inspectOrphanedBatches(
	ctx context.Context, request approval.Request, plan rowChangePlan,
) (command.ChangeOutcome, answer.View, error) {
	position, err := t.readFinalPosition(ctx, request, plan)
	switch {
	case err != nil:
		return command.ChangeUnclear, answer.View{}, err
	case position.Request == 0:
		return command.ChangeNotDone, answer.View{Result: ops.RequestResult{Rows: &ops.RowBalance{}}}, nil
	case position.IsLost && !position.IsFinished:
		title := "It is not known how many rows of " + formatTableName(plan.Batches.Table) + " changed"
		view := plan.unfinishedBatchesView(request, title, answer.PlainText(lostPositionText))
		return command.ChangeUnclear, view, nil
	case !position.IsFinished:
		view := plan.stoppedBatchesView(request, position.ChangedRows)
		return command.ChangePartial, view, nil
	}

	var result runner.BatchResult
	result.Position = position
	plan.Batches.CountsMatches = false // the inspection has no time for that
	view := t.finishedBatchesView(ctx, request, plan, result)
	view = t.RecoveryPoints.FindPoint(ctx, request, plan.Alias, plan.Recovery).AddSection(view, plan.Alias)
	return command.ChangeDone, view, nil
}

// formatBatchTitle says what has changed: "Updated at least 5,000 rows of orders".
func (r rowChangePlan) formatBatchTitle(limit string, rows int64) string {
	verb := findRowVerb(r.listRowStatements()[0].Node)
	count := limit + answer.FormatGroupedCount(rows, "row")
	return formatRowChange(verb.past, count, verb.preposition, r.Batches.Table, 0)
}

const (
	resumeText       = "The finished batches remain. Resume continues after them, and changes no row twice."
	lostPositionText = "The finished batches remain, but their position is lost. Resume asks you how to go on."
)

func (r rowChangePlan) stoppedBatchesView(request approval.Request, rows int64) answer.View {
	if rows == 0 {
		title := "Stopped before any row of " + formatTableName(r.Batches.Table) + " changed"
		view := r.unfinishedBatchesView(request, title, answer.PlainText("Resume continues there."))
		view.Result.Rows = &ops.RowBalance{}
		return view
	}

	view := r.unfinishedBatchesView(request, r.formatBatchTitle("", rows)+", and stopped", answer.PlainText(resumeText))
	view.Result.BatchedRows = rows
	return view
}

func (r rowChangePlan) unfinishedBatchesView(request approval.Request, title string, rest answer.Text) answer.View {
	resume := buildBatchCall(r.SQL, r.Alias, resumesPosition)
	resume.Reason = request.Reason

	section := newSentenceSection("batches", "Batches", ops.NoSeverity, []answer.Text{rest})
	section.ID = requests.PartlyCommittedSectionID // so the card has no Retry beside Resume
	section.Buttons = []answer.Button{{Name: "Resume", Call: resume}}
	view := answer.View{Title: title, Severity: ops.Warning, Short: answer.NewShort(ops.Warning, title)}
	view.AddResults(section)
	return view
}

func (t Tools) finishedBatchesView(
	ctx context.Context, request approval.Request, plan rowChangePlan, result runner.BatchResult,
) answer.View {
	title := plan.formatBatchTitle("", result.ChangedRows)
	view := answer.View{Title: title, Severity: ops.OK, Short: answer.NewShort(ops.OK, title)}
	view.Result.BatchedRows = result.ChangedRows
	view.Short.Lead = answer.Textf("This ran in batches on %v.", answer.StrongSpan(answer.ShortName(plan.Alias)))

	severity := ops.NoSeverity
	matching := ""
	switch {
	case !plan.Batches.CountsMatches:
	case result.CountErr != nil:
		matching = "dbbot could not count the rows that still match. " + answer.ErrorText(result.CountErr)
	case result.MatchingRows == 0:
		matching = "No row matches the condition any more."
	default:
		count := answer.FormatGroupedCount(result.MatchingRows, "row")
		view.Short.Title += ", but " + count + " still " + ops.Plural(int(result.MatchingRows), "matches", "match")
		severity = ops.Warning
		matching = "The application may have written them meanwhile, or their new values match too."
	}
	view.AddResults(newSentenceSection("batches", "Batches", severity, answer.NonEmptyLines(matching)))
	if result.UncheckedErr != nil {
		reason := answer.ErrorText(result.UncheckedErr)
		view = view.WithNotes(answer.PlainText("dbbot could not watch the replicas and the disk: " + reason))
	}
	if first := approval.RequestID(result.FirstRequest); first != request.ID {
		return t.addFirstRequest(ctx, view, plan, first)
	}
	return view
}

// addFirstRequest adds the backup from before the first batch to the result of a resumed run.
func (t Tools) addFirstRequest(
	ctx context.Context, view answer.View, plan rowChangePlan, id approval.RequestID,
) answer.View {
	view.Short.Lead = answer.Textf("%v The number includes all runs since %s.", view.Short.Lead, id)
	first, err := t.findBatchRequest(ctx, plan.Alias, id)
	firstRecovery := readRowPlan(first).Recovery
	switch {
	case err != nil:
		return view.WithNotes(answer.Textf("dbbot could not look up the backup of %s: %s", id, answer.ErrorText(err)))
	case plan.Recovery == recovery.Plan{}:
		return t.RecoveryPoints.FindPoint(ctx, first, plan.Alias, firstRecovery).AddSection(view, plan.Alias)
	}

	// Only the newer backup gets buttons.
	backup := t.RecoveryPoints.DescribeRecoveryPoint(ctx, first, plan.Alias, firstRecovery)
	return view.WithNotes(answer.NonEmptyTexts(backup)...)
}
