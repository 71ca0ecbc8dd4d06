package migrations

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/backups"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/approval"
	"github.com/dbbot/dbbot/ops/migrate"
	"github.com/dbbot/dbbot/ops/migrate/apply"
	"github.com/dbbot/dbbot/ops/migrate/script"
	"github.com/dbbot/dbbot/ops/tablerows"
)

// rowChangePlan is what people approve. It has either a statement, or an earlier request to undo, or a copy with the missing rows.
type rowChangePlan struct {
	Alias    string `json:"alias"` // the database's name in the configuration
	SystemID string `json:"system"`
	Database string `json:"database"`
	RowCount int64  `json:"rows"` // the rows that would have changed when the plan was made

	SQL     string `json:"sql,omitempty"`
	UndoSQL string `json:"undo,omitempty"` // a statement that undoes SQL; empty if the old rows are kept, or if nothing can undo it

	Series approval.RequestID `json:"series,omitempty"` // the series whose approvals count for SQL

	UndoTable      tablerows.UndoTable `json:"of,omitzero"`   // has the old rows of the earlier request
	IncludeChanged bool                `json:"all,omitempty"` // also restore rows that somebody has changed since; also for a copy

	CopyName string `json:"copy,omitempty"`
	Table    string `json:"table,omitempty"` // empty for all tables
}

// rowChangeCommand is a change that stores the old rows, so that it can be undone.
func rowChangeCommand[A any](
	t Tools, about command.CommandInfo,
	parse func(command.Values) (A, ops.Target, error), plan func(context.Context, A) (command.PlannedChange[rowChangePlan], error),
) command.Command {
	return command.ChangeCommand(command.Change[A, rowChangePlan]{
		CommandInfo: about, Parse: parse, Plan: plan, Run: t.runStatementOrRestoreRows, InspectOrphaned: t.endAndInspectOrphanedRowChange,
		DescribeDifference: describeRowDifference, ApprovalCovers: rowApprovalCovers,
	})
}

func MayHaveUndoTable(r approval.Request) bool {
	return r.Command == "run" || r.Command == "undo" || r.Command == "restore rows"
}

// maxApprovedRows is how many rows may change after an approval. It allows a tenth more, because others change rows in the meantime.
func maxApprovedRows(rows int64) int64 { return rows + rows/10 }

// rowApprovalCovers accepts a newer plan that differs only slightly in the number of rows.
func rowApprovalCovers(approvedPlan, newPlan rowChangePlan) bool {
	fits := newPlan.RowCount <= maxApprovedRows(approvedPlan.RowCount)
	newPlan.RowCount = approvedPlan.RowCount
	return fits && newPlan == approvedPlan
}

func describeRowDifference(was, is rowChangePlan) string {
	if is.RowCount > maxApprovedRows(was.RowCount) {
		return fmt.Sprintf("This now affects %s. At the approval it was %d.", ops.FormatCount(int(is.RowCount), "row"), was.RowCount)
	}
	return ""
}

// toPlannedChange adds the identity of the server to the plan.
func (r rowChangePlan) toPlannedChange(s apply.Server, v answer.View) command.PlannedChange[rowChangePlan] {
	r.SystemID, r.Database = s.System, s.Database
	return command.PlannedChange[rowChangePlan]{Plan: r, View: v, DatabaseIdentity: approval.DatabaseIdentity{System: s.System, Database: s.Database}}
}

// statementStepName replaces the name of a migration in messages.
const statementStepName = "the statement"

// asMigrationStep converts the plan to a migration of one statement. A plan without SQL gets a placeholder, which only appears in
// the record.
func (r rowChangePlan) asMigrationStep() (apply.PreparedStep, script.Statement) {
	sql := cmp.Or(r.SQL, "UPDATE kept SET was = became")
	sum := sha256.Sum256([]byte(sql))
	file := &migrate.File{Path: statementStepName, SQL: []byte(sql), Sum: hex.EncodeToString(sum[:])}
	step := apply.ParseSteps([]migrate.Step{{Migration: migrate.Migration{Name: statementStepName, Up: file}}})[0]
	return step, step.Script.Statements[0]
}

func (t Tools) runStatementOrRestoreRows(ctx context.Context, request approval.Request, plan rowChangePlan, progress ops.Progress) (answer.View, error) {
	step, statement := plan.asMigrationStep()
	undoTable, maxRows := tablerows.UndoTable{Request: int64(request.ID), RequestedAt: request.RequestedAt}, maxApprovedRows(plan.RowCount)
	var result tablerows.ChangeResult
	switch {
	case plan.CopyName != "":
		source, err := t.connectToTemporaryCopy(ctx, plan.Alias, plan.CopyName)
		if err != nil {
			return answer.View{}, err
		}
		defer source.Close(context.WithoutCancel(ctx))
		step.RunInstead = undoTable.CopyMissingRows(source, plan.Table, plan.IncludeChanged, maxRows, &result)
	case plan.UndoTable.Request != 0:
		step.RunInstead = undoTable.UndoChanges(plan.UndoTable, plan.IncludeChanged, maxRows, &result)
	case statement.Kind() == script.KindRows:
		run, err := t.addToSeries(ctx, undoTable, plan, request.Target,
			undoTable.SaveRowsThenRunStatement(tablerows.Statement{Node: statement.Node, SQL: plan.SQL}, maxRows, &result))
		if err != nil {
			return answer.View{}, err
		}
		step.RunInstead = run
	}
	identity := approval.DatabaseIdentity{System: plan.SystemID, Database: plan.Database}
	trimmedProgress := func(phase string, done, total int64) {
		progress(strings.TrimPrefix(phase, statementStepName+": "), done, total)
	}
	_, err := t.Statements.RunSteps(ctx, plan.Alias, request, identity, []apply.PreparedStep{step}, trimmedProgress)
	if err != nil {
		if opsErr, isOpsError := errors.AsType[*ops.Error](err); isOpsError { // its message begins with statementStepName
			err = &ops.Error{Message: answer.Capitalize(opsErr.Message), Hint: opsErr.Hint, Suggestions: opsErr.Suggestions, Cause: err}
		}
		return answer.View{}, err
	}
	if plan.UndoSQL == "" && statement.Node.GetIndexStmt() != nil {
		// If this fails, the view only lacks the button that drops the index.
		_, _ = t.Statements.RunReadOnly(ctx, plan.Alias, tablerows.FindDropOfNewIndex(statement.Node, &plan.UndoSQL))
	}
	return plan.resultView(request, result), nil
}

// resultView shows the number of changed rows, and how to undo the change.
func (r rowChangePlan) resultView(request approval.Request, result tablerows.ChangeResult) answer.View {
	_, statement := r.asMigrationStep()
	view, button := answer.View{Title: statement.Tag + " done", Severity: ops.OK}, undoButton(request)
	if result.Rows > 0 {
		view.Lead = answer.PlainText(answer.FormatGroupedCount(result.Rows, "row") + " changed.")
	}
	if r.SQL == "" {
		rows := "The rows"
		if result.Rows > 0 {
			rows = answer.FormatGroupedCount(result.Rows, "row")
		}

		view.Title, button.Name = "Rows restored", "Undo"
		view.Lead = answer.PlainText(rows + ops.Plural(int(result.Rows), " is", " are") + " restored.")
	}

	if result.AlteredByTriggers > 0 {
		view.Severity = ops.Warning
		view.Lead = append(view.Lead, answer.Textf(" A trigger changed %s of them, for example the time of the last change.",
			answer.FormatGroupedCount(result.AlteredByTriggers, "row"))...)
	}

	if len(result.Conflicts) > 0 {
		view.Severity = ops.Warning
		view.Lead = answer.PlainText(fmt.Sprintf("%s %s restored. Not restored: %s.",
			answer.FormatGroupedCount(result.Rows, "row"), ops.Plural(int(result.Rows), "is", "are"), answer.JoinNames(result.Conflicts)))
		view.AddSection(answer.Section{
			ID: "not_restored", Title: "Not restored", Severity: ops.Warning,
			Summary: answer.PlainText("other rows have their unique values now, or the rows to which they refer are missing"),
		})
	}

	switch {
	case statement.Kind() == script.KindRows:
		section := keptRowsSection(request)
		section.Buttons[0].Name = button.Name
		if statement.Tag == "INSERT" {
			section.ID, section.Title = "undo", "Undo"
			section.Summary[0].Text, section.Buttons[0].Name = "possible until ", "Remove new rows"
		}
		view.AddSection(section)
	case r.UndoSQL != "":
		undo := ops.Printable(r.UndoSQL, maxSQLRunes)
		confirm := command.NewRequestConfirm("Request the undo?", "This requests: "+undo+".")
		view.AddSection(answer.Section{
			ID: "undo", Title: "Undo", Summary: answer.Text{answer.LiteralSpan(undo)},
			Buttons: []answer.Button{{Name: "Undo", Call: command.NewCall("run", r.UndoSQL, r.Alias), Confirm: confirm}},
		})
	}

	return view
}

func (t Tools) endAndInspectOrphanedRowChange(ctx context.Context, request approval.Request, plan rowChangePlan) (command.ChangeOutcome, answer.View, error) {
	run, err := t.Statements.InspectOrphanedRun(ctx, plan.Alias, request, 1)
	switch {
	case err != nil:
		return command.ChangeUnclear, answer.View{}, err
	case run.Outcome == apply.AllStepsDone:
		return command.ChangeDone, plan.resultView(request, tablerows.ChangeResult{}), nil
	case run.Outcome == apply.NoStepDone:
		return command.ChangeNotDone, answer.View{Title: "Nothing changed", Lead: answer.PlainText("The database has no record of this run.")}, nil
	}
	return command.ChangeUnclear, answer.View{Title: "It is not known whether this ran", Lead: answer.PlainText(run.String())}, nil
}

// UndoRowChangeCommand restores the rows that a request has changed or deleted.
func UndoRowChangeCommand(t Tools) command.Command {
	return rowChangeCommand(t, command.UndoInfo, func(v command.Values) (rowChangePlan, ops.Target, error) {
		request, _ := v.Number("request")
		target, undoTable := v.Databases()[0], tablerows.UndoTable{Request: int64(request)}
		return rowChangePlan{Alias: target.Database, UndoTable: undoTable, IncludeChanged: v.Word(command.IncludeChangedFlag) != ""}, target, nil
	}, t.planUndo)
}

func keptRowsSection(r approval.Request) answer.Section {
	until := answer.MomentSpan(r.RequestedAt.Add(tablerows.UndoTTL))
	return answer.Section{
		ID: "kept", Title: "Kept", Summary: answer.Text{{Text: "the previous rows, until "}, until},
		Buttons: []answer.Button{undoButton(r)},
	}
}

func undoButton(r approval.Request) answer.Button {
	return answer.Button{
		Name: "Restore rows", Call: ops.CommandCall{Path: "undo", Args: ops.Args{"request": int(r.ID), "database": r.Target.Database}},
		Confirm: command.NewRequestConfirm("Restore these rows?", "The rows return to their state from before "+r.ID.String()+"."),
	}
}

func (t Tools) planUndo(ctx context.Context, plan rowChangePlan) (planned command.PlannedChange[rowChangePlan], err error) {
	if t.Requests == nil {
		return planned, command.ErrNoRequests
	}
	request, err := t.Requests.FindRequest(ctx, approval.RequestID(plan.UndoTable.Request))
	if err != nil {
		return planned, err
	}
	if request.Target.Database != plan.Alias {
		return planned, &ops.Error{Message: fmt.Sprintf("%s was about %s, not about %s.",
			request.ID, answer.ShortName(request.Target.Database), answer.ShortName(plan.Alias))}
	}
	plan.UndoTable.RequestedAt = request.RequestedAt.UTC()
	var preview tablerows.UndoPreview
	server, err := t.Statements.RunReadOnly(ctx, plan.Alias, tablerows.StoreResult(&preview, plan.UndoTable.PreviewUndo))
	if err != nil {
		return planned, err
	}
	plan.RowCount = preview.Rows
	if plan.IncludeChanged {
		plan.RowCount += preview.ChangedSince
	}
	changed := answer.FormatGroupedCount(preview.ChangedSince, "row")
	if plan.RowCount == 0 {
		err := &ops.Error{Message: "The rows are already as before " + request.ID.String() + ".", Hint: "There is nothing to restore."}
		if preview.ChangedSince > 0 {
			call := undoButton(request).Call
			call.Args[command.IncludeChangedFlag] = command.IncludeChangedFlag
			err = &ops.Error{
				Message:     "All of these rows have changed since then.",
				Hint:        "/db " + command.FormatCall(call) + " restores them anyway.",
				Suggestions: []ops.Suggestion{{Name: "Restore rows anyway", Call: call}},
			}
		}
		return planned, err
	}
	view := answer.View{
		Title: "Restore the rows of " + request.ID.String(), Severity: ops.OK,
		Lead: answer.Textf("%s of %s %s to the state from before “%s”.",
			answer.FormatGroupedCount(plan.RowCount, "row"), answer.ShortName(answer.JoinNames(preview.Tables)),
			ops.Plural(int(plan.RowCount), "returns", "return"), ops.Printable(command.FormatRequestCall(request), maxSQLRunes)),
	}
	if preview.ChangedSince > 0 {
		text := changed + " that others have changed since " + ops.Plural(int(preview.ChangedSince), "stays", "stay") + " unchanged"
		if plan.IncludeChanged {
			view.Severity, text = ops.Warning, "this overwrites later changes to "+changed
		}
		view.AddSection(answer.Section{
			ID: "changed_since", Title: "Changed since", Severity: ops.Warning, Summary: answer.PlainText(text),
		})
	}
	view.Notes = []answer.Text{answer.PlainText("The current rows are kept for a week.")}
	return plan.toPlannedChange(server, view), nil
}

// connectToTemporaryCopy connects to a copy that rewind look has made, on the database's own server or at its provider.
func (t Tools) connectToTemporaryCopy(ctx context.Context, database, copyName string) (connection tablerows.CopyConnection, err error) {
	copies, err := t.Backups.ListTemporaryCopies(ctx, database)
	if err != nil {
		return connection, err
	}
	i := slices.IndexFunc(copies, func(c backups.TemporaryCopy) bool { return c.CopyName == copyName })
	switch {
	case i < 0:
		look := command.NewCall(command.RewindLookPath, command.Latest, database)
		return connection, &ops.Error{
			Message: "There is no copy " + answer.ShortName(copyName) + " of " + answer.ShortName(database) + ".",
			Hint:    "/db " + command.FormatCall(look) + " creates one.", Suggestions: []ops.Suggestion{{Name: backups.ViewPastDataButtonName, Call: look}},
		}
	case copies[i].Service != "" && copies[i].ProviderHost == "":
		return connection, &ops.Error{
			Message: copies[i].Service + " has no address yet for " + answer.ShortName(copyName) + ".",
			Hint:    "Try again in a minute.",
		}
	}
	return t.Statements.ConnectToCopy(ctx, database, copyName, copies[i].ProviderHost)
}

type wantedStatement struct {
	script.Statement
	target ops.Target
	sql    string
	series approval.RequestID // 0 if the statement needs its own approvals
}

// addToSeries lets a statement count for its series, if it belongs to one.
func (t Tools) addToSeries(
	ctx context.Context, undoTable tablerows.UndoTable, plan rowChangePlan, target ops.Target, run tablerows.TxFunc,
) (tablerows.TxFunc, error) {
	if plan.Series == 0 {
		return run, nil
	}
	series, approved, err := t.findOpenSeries(ctx, plan.Series, target)
	return undoTable.AddToSeries(seriesUndoTable(series), approved.limits(), run), err
}
