package rows

import (
	"context"
	"fmt"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/requests"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/script"
	"github.com/dbbot/dbbot/ops/rows/fix"
	"github.com/dbbot/dbbot/ops/rows/relation"
	"github.com/dbbot/dbbot/ops/rules/approval"
)

const (
	maxSeriesDuration = 4 * time.Hour
	// maxOpenSeries leaves most of a worker's slots to other requests.
	maxOpenSeries        = 8
	seriesCheckInterval  = 2 * time.Second
	seriesSummaryTimeout = 8 * time.Second
)

// SeriesCommand requests one approval for many statements of a coding agent.
func SeriesCommand(t Tools) command.Command {
	return command.ChangeCommand(command.Change[requestedSeries, seriesPlan]{
		CommandInfo: command.SeriesInfo,
		Parse: func(v command.Values) (requestedSeries, ops.Target, error) {
			rows, _ := v.Number("rows")
			minutes, _ := v.Number("minutes")
			tables, _ := v.Args["tables"].([]string)
			target := v.Databases()[0]
			plan := seriesPlan{Alias: target.Database, Tables: tables, Rows: int64(rows), Minutes: minutes}
			return requestedSeries{plan, target}, target, plan.checkLimits()
		},
		Plan: t.planSeries, Run: t.runSeries, InspectOrphaned: t.inspectOrphanedSeries,
	})
}

func (s seriesPlan) checkLimits() error {
	maxMinutes := int(maxSeriesDuration.Minutes())
	switch {
	case len(s.Tables) == 0:
		return &ops.Error{
			Message: "A series needs at least one table.",
			Hint:    "For example: series 200 30m carts users shop",
		}
	case s.Rows < 1 || s.Rows > relation.MaxRows:
		return &ops.Error{
			Message: fmt.Sprintf("A series can change 1 to %d rows.", relation.MaxRows),
			Hint:    "Request fewer rows, or write a migration.",
		}
	case s.Minutes < 1 || s.Minutes > maxMinutes:
		return &ops.Error{Message: fmt.Sprintf("A series can last 1 to %d minutes.", maxMinutes), Hint: "Request another series later."}
	}
	return nil
}

func (t Tools) planSeries(ctx context.Context, wanted requestedSeries) (planned command.PlannedChange[seriesPlan], err error) {
	plan := wanted.seriesPlan
	if err := t.Policy.CheckStatementKind(string(script.KindRows), ops.RiskChange, wanted.target); err != nil {
		return planned, err
	}
	if t.Requests == nil {
		return planned, command.ErrNoRequests
	}
	running, err := t.Requests.ListRequests(ctx, approval.Filter{States: []approval.State{approval.Running}, Limit: command.MaxSearchedRequests})
	if err != nil {
		return planned, err
	}
	open := ops.Filter(running, func(r approval.Request) bool { return r.Command == approval.SeriesCommand })
	if len(open) >= maxOpenSeries {
		return planned, &ops.Error{Message: fmt.Sprintf("%d series are open, the most at a time.", len(open)), Hint: "Wait until one ends: /db requests."}
	}
	server, err := t.Statements.RunReadOnly(ctx, plan.Alias,
		relation.StoreResult(&plan.Tables, fix.FindRestorableTables(plan.Tables)))
	if err != nil {
		return planned, err
	}
	plan.SystemID, plan.Database = server.System, server.Database
	view := plan.view()
	addLossInCrash(&view, server, "the Undo")
	return command.PlannedChange[seriesPlan]{Plan: plan, View: view, DatabaseIdentity: server.Identity()}, nil
}

func (s seriesPlan) view() answer.View {
	rows, duration := answer.FormatGroupedCount(s.Rows, "row"), ops.Duration(time.Duration(s.Minutes)*time.Minute)
	allowed := answer.Textf("For %s, the requester and their coding agents can run INSERT, UPDATE and DELETE on %v without another approval.",
		duration, joinTableNames(s.Tables))
	undo := answer.PlainText("All of it can be undone with one button, for a week.")

	short := answer.NewShort(ops.OK, "Allow changes to "+rows+" of "+formatTablesInTitle(s.Tables))
	short.AddParagraph(ops.NoSeverity, allowed)
	short.AddParagraph(ops.OK, undo)
	return answer.View{
		Title: "Series of statements on " + answer.ShortName(s.Alias), Severity: ops.OK, Short: short,
		Lead: answer.Textf("%v They can change up to %s.", allowed, rows), Notes: []answer.Text{undo},
		Scope: ops.ChangeScope{Tables: listDistinctNames(s.Tables)},
	}
}

// runSeries changes nothing by itself. It waits until the series ends, and reports what its statements have changed.
func (t Tools) runSeries(ctx context.Context, request approval.Request, plan seriesPlan, progress ops.Progress) (answer.View, error) {
	openCtx, cancel := context.WithDeadline(ctx, request.SeriesEnd())
	defer cancel()
	var changed []relation.ChangedTable
	var countedAt time.Time
	isFull := false
	for !isFull {
		progress(plan.describeChanges(changed), 0, 0)
		if !ops.Sleep(openCtx, seriesCheckInterval) {
			break
		}
		_, endedAt := t.checkStatementsOfSeries(openCtx, request)
		if !endedAt.After(countedAt) {
			continue // so that a database that suspends when it is idle can do so
		}
		newest, err := t.readSeriesChanges(openCtx, request)
		if err == nil {
			changed, countedAt = newest, endedAt
		}
		isFull = relation.SumChangedRows(changed) >= plan.Rows
	}

	reason := ""
	switch {
	case isFull:
		reason = "The limit is reached."
	case ctx.Err() == nil: // otherwise the request tells the reason
		reason = "The time is over."
	}

	return t.summarizeSeries(ctx, request, plan, reason), ctx.Err()
}

// checkStatementsOfSeries reports whether a statement of a series is running, and when the last one ended.
func (t Tools) checkStatementsOfSeries(ctx context.Context, series approval.Request) (isRunning bool, endedAt time.Time) {
	const newestStatements = 20                              // of one requester, on one database
	list, _ := t.Requests.ListRequests(ctx, approval.Filter{ // without an answer, the next check finds the same statements
		Requester: series.Requester, Databases: []string{series.Target.Database}, Since: series.StartedAt, Limit: newestStatements,
	})
	for _, r := range list {
		if r.SeriesID() != series.ID {
			continue
		}
		isRunning = isRunning || r.State == approval.Running
		if r.EndedAt.After(endedAt) {
			endedAt = r.EndedAt
		}
	}
	return isRunning, endedAt
}

func (t Tools) readSeriesChanges(
	ctx context.Context, series approval.Request,
) (changed []relation.ChangedTable, err error) {
	_, err = t.Statements.RunReadOnly(ctx, series.Target.Database,
		relation.StoreResult(&changed, seriesUndoTable(series).ReadSeriesChanges))
	return changed, err
}

func (s seriesPlan) describeChanges(changed []relation.ChangedTable) string {
	text := fmt.Sprintf("%d of %s changed", relation.SumChangedRows(changed), answer.FormatGroupedCount(s.Rows, "row"))
	names := ops.Map(changed, func(t relation.ChangedTable) string {
		return fmt.Sprintf("%s: %d", formatTableName(t.Table), t.Rows)
	})
	if len(names) > 0 {
		text += " (" + answer.JoinNames(names) + ")"
	}

	return text
}

// summarizeSeries describes an ended series. It offers to restore the rows even if the database does not answer now. It does not use the
// deadline of ctx, which may have ended the series.
func (t Tools) summarizeSeries(ctx context.Context, request approval.Request, plan seriesPlan, reason string) answer.View {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), seriesSummaryTimeout)
	defer cancel()
	for deadline := time.Now().Add(seriesSummaryTimeout / 2); time.Now().Before(deadline); { // the last statement may be running
		isRunning, _ := t.checkStatementsOfSeries(ctx, request)
		if !isRunning || !ops.Sleep(ctx, seriesSummaryTimeout/20) {
			break
		}
	}
	changed, err := t.readSeriesChanges(ctx, request)
	view := answer.View{Title: "Series ended", Severity: ops.OK}
	text := plan.describeChanges(changed) + "."
	if err != nil {
		view.Severity, text = ops.Warning, "The number of changed rows is unknown, because the database did not answer."
	}
	view.Lead = answer.PlainText(answer.JoinNonEmpty(" ", reason, text))

	view.Short = answer.NewShort(view.Severity, "The series has ended")
	view.Short.Lead = view.Lead
	if err == nil {
		view.Short.Title = "The series changed " + answer.FormatGroupedCount(relation.SumChangedRows(changed), "row")
		view.Short.Lead = answer.JoinTexts(" ", describeRowsByTable(changed),
			answer.Textf("It ran on %v.", answer.StrongSpan(answer.ShortName(plan.Alias))), answer.PlainText(reason))
	}

	if err != nil || len(changed) > 0 {
		view.AddSection(keptRowsSection(request))
		offerUndo(&view, request, requests.UndoButton(request, requests.UndoButtonID))
	}
	return view
}

// inspectOrphanedSeries ends a series whose process has crashed. What its statements did is in their own requests.
func (t Tools) inspectOrphanedSeries(ctx context.Context, request approval.Request, plan seriesPlan) (command.ChangeOutcome, answer.View, error) {
	return command.ChangeDone, t.summarizeSeries(ctx, request, plan, "It ended because dbbot was restarted."), nil
}

// checkFitsSeries returns an error unless a series covers a statement.
func (t Tools) checkFitsSeries(
	ctx context.Context, wanted wantedStatement, effects []fix.StatementEffect, isSevere bool,
) error {
	series, plan, err := t.findOpenSeries(ctx, wanted.series, wanted.target)
	if err != nil {
		return err
	}
	if isSevere {
		return &ops.Error{Message: "This statement has critical risks.", Hint: "Request it without the series, so that people approve it."}
	}
	changed, err := t.readSeriesChanges(ctx, series)
	if err != nil {
		return err
	}
	for _, effect := range effects {
		changed = append(changed, effect.ChangedTables()...)
	}
	return plan.limits().Check(changed)
}
