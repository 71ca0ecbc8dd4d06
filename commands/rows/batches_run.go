package rows

import (
	"context"
	"math"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/migrations"
	"github.com/dbbot/dbbot/commands/requests"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/approval"
	"github.com/dbbot/dbbot/ops/migrate/apply"
	"github.com/dbbot/dbbot/ops/migrator"
	"github.com/dbbot/dbbot/ops/tablerows"
)

// positionReadTimeout limits the look at the position after a run has stopped.
const positionReadTimeout = 10 * time.Second

// runBatches first takes the position, as a recorded step, so that the request runs only once.
func (t Tools) runBatches(ctx context.Context, plan rowChangePlan, run migrator.Run) (answer.View, error) {
	request := run.Request
	statement := plan.listRowStatements()[0]
	run.Steps[0].RunInstead = statement.StartBatches(int64(request.ID), plan.Batches.BatchStart)
	start := run
	start.Progress = func(string, int64, int64) { run.Progress("preparing the batches", 0, 0) }
	if report, err := t.Statements.RunSteps(ctx, start); err != nil {
		return migrations.BuildBlockedView(plan.Alias, report), err
	}

	batches := tablerows.BatchRun{
		Statement:     statement,
		Request:       int64(request.ID),
		CountsMatches: plan.Batches.CountsMatches,
		Report:        plan.newBatchReporter(run.Progress),
	}
	result, err := t.Statements.RunBatches(ctx, run, batches, plan.Batches.Estimates.estimateRemainingBytes)
	if err == nil {
		return t.finishedBatchesView(ctx, request, plan, result), nil
	}

	// The last batch may have been committed without an answer.
	readCtx, cancel := context.WithTimeout(context.WithoutCancel(ctx), positionReadTimeout)
	defer cancel()
	position, readErr := t.readFinalPosition(readCtx, request, plan)
	if readErr != nil || position.Request != int64(request.ID) {
		return plan.stoppedBatchesView(request, "at least ", result.ChangedRows), err
	}
	return plan.stoppedBatchesView(request, "", position.ChangedRows), err
}

func (b batchEstimates) estimateRemainingBytes(passedKeys int64) int64 {
	return int64(float64(b.GrowthBytes) * float64(max(b.Keys-passedKeys, 0)) / float64(max(b.Keys, 1)))
}

// newBatchReporter shows the changed rows, and the time that the remaining keys will need.
func (r rowChangePlan) newBatchReporter(progress ops.Progress) func(tablerows.Position, int64, string) {
	var rows string
	withTime := command.WithRemainingTime(func(phase string, done, total int64) { progress(rows+phase, done, total) })
	return func(position tablerows.Position, passedKeys int64, waitsFor string) {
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
) (position tablerows.Position, _ error) {
	run, err := t.Statements.InspectOrphanedRun(ctx, plan.Alias, request, 1)
	if err != nil || run.Outcome == apply.NoStepDone {
		return position, err
	}
	read := tablerows.StoreResult(&position, plan.listRowStatements()[0].ReadPosition)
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
	case !position.IsFinished:
		view := plan.stoppedBatchesView(request, "", position.ChangedRows)
		return command.ChangePartial, view, nil
	}

	var result migrator.BatchResult
	result.Position = position
	plan.Batches.CountsMatches = false // the inspection has no time for that
	view := t.finishedBatchesView(ctx, request, plan, result)
	view = t.RecoveryPoints.AddOrphanedRecoveryPoint(ctx, request, plan.Alias, plan.Recovery, view)
	return command.ChangeDone, view, nil
}

// formatBatchTitle says what has changed: "Updated at least 5,000 rows of orders".
func (r rowChangePlan) formatBatchTitle(limit string, rows int64) string {
	verb := findRowVerb(r.listRowStatements()[0].Node)
	count := limit + answer.FormatGroupedCount(rows, "row")
	return formatRowChange(verb.past, count, verb.preposition, r.Batches.Table, 0)
}

func (r rowChangePlan) stoppedBatchesView(request approval.Request, limit string, rows int64) answer.View {
	title := r.formatBatchTitle(limit, rows) + ", and stopped"
	resume := buildBatchCall(r.SQL, r.Alias, resumesPosition)
	resume.Reason = request.Reason

	const text = "The change of %s remains. Resume continues there, and changes no row twice."
	view := answer.View{Title: title, Severity: ops.Warning, Short: answer.NewShort(ops.Warning, title)}
	rest := answer.Textf(text, limit+answer.FormatGroupedCount(rows, "row"))
	section := newSentenceSection("batches", "Batches", ops.NoSeverity, []answer.Text{rest})
	section.ID = requests.PartlyCommittedSectionID // so the card has no Retry beside Resume
	section.Buttons = []answer.Button{{Name: "Resume", Call: resume}}
	view.AddResults(section)
	return view
}

func (t Tools) finishedBatchesView(
	ctx context.Context, request approval.Request, plan rowChangePlan, result migrator.BatchResult,
) answer.View {
	title := plan.formatBatchTitle("", result.ChangedRows)
	view := answer.View{Title: title, Severity: ops.OK, Short: answer.NewShort(ops.OK, title)}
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
		matching = "The application may have written them meanwhile. To change them too, request the statement again."
	}
	lines := answer.NonEmptyLines(matching)

	if first := approval.RequestID(result.FirstRequest); first != request.ID {
		lines = append(lines, answer.JoinTexts(" ", answer.Textf("The number includes all runs since %s.", first),
			t.describeFirstBackup(ctx, plan.Alias, result.Position, math.MaxInt64)))
	}
	view.AddResults(newSentenceSection("batches", "Batches", severity, lines))
	if result.UncheckedErr != nil {
		return view.WithNotes(answer.PlainText("dbbot could not watch the replicas and the disk: " +
			answer.ErrorText(result.UncheckedErr)))
	}
	return view
}
