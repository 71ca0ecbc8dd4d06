package migrations

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"reflect"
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

	Triggers tablerows.TriggerEffect `json:"triggers,omitzero"` // the tables that triggers may change

	// RelatedTables are tables that nobody named, in which an undo or a restore changes rows through foreign keys.
	RelatedTables []string `json:"related,omitempty"`

	UndoTable      tablerows.UndoTable `json:"of,omitzero"`   // has the old rows of the earlier request
	IncludeChanged bool                `json:"all,omitempty"` // also restore rows that somebody has changed since; also for a copy

	CopyName  string   `json:"copy,omitempty"`
	Table     string   `json:"table,omitempty"`   // empty for all tables
	Columns   []string `json:"columns,omitempty"` // empty for whole rows
	Condition string   `json:"where,omitempty"`
}

func (r rowChangePlan) selection() tablerows.Selection {
	return tablerows.Selection{Table: r.Table, IncludeChanged: r.IncludeChanged, Columns: r.Columns, Condition: r.Condition}
}

// sideTables returns the tables that triggers or foreign keys may change too.
func (r rowChangePlan) sideTables() []string {
	return slices.Concat(r.Triggers.Saved, r.Triggers.Unsaved, r.RelatedTables)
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

// rowApprovalCovers accepts a newer plan that differs only slightly in the number of rows, or that has fewer related tables.
func rowApprovalCovers(approvedPlan, newPlan rowChangePlan) bool {
	fits := newPlan.RowCount <= maxApprovedRows(approvedPlan.RowCount) && len(findNewSideTables(approvedPlan, newPlan)) == 0
	newPlan.RowCount, newPlan.RelatedTables = approvedPlan.RowCount, approvedPlan.RelatedTables
	return fits && reflect.DeepEqual(newPlan, approvedPlan)
}

func findNewSideTables(was, is rowChangePlan) []string {
	return ops.Filter(is.sideTables(), func(table string) bool { return !slices.Contains(was.sideTables(), table) })
}

func describeRowDifference(was, is rowChangePlan) string {
	newTables := findNewSideTables(was, is)
	switch {
	case len(newTables) > 0:
		return "This may also change rows of " + answer.JoinNames(ops.Map(newTables, formatTableName)) + ". The approved plan does not include that."
	case is.RowCount > maxApprovedRows(was.RowCount):
		return fmt.Sprintf("This now affects %s. At the approval it was %d.", ops.FormatCount(int(is.RowCount), "row"), was.RowCount)
	case !reflect.DeepEqual(was.Triggers, is.Triggers):
		return "Undo would now restore other changes of triggers than the approved plan says."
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
		step.RunInstead = undoTable.RestoreFromCopy(source, plan.selection(), maxRows, &result)
	case plan.UndoTable.Request != 0:
		step.RunInstead = undoTable.UndoChanges(plan.UndoTable, plan.IncludeChanged, maxRows, &result)
	case statement.Kind() == script.KindRows:
		approved := tablerows.Statement{Node: statement.Node, SQL: plan.SQL, ApprovedTriggers: plan.Triggers}
		step.RunInstead = undoTable.SaveRowsThenRunStatement(approved, maxRows, &result)
	}

	if plan.Series != 0 {
		series, approved, err := t.findOpenSeries(ctx, plan.Series, request.Target)
		if err != nil {
			return answer.View{}, err
		}
		step.RunInstead = undoTable.AddToSeries(seriesUndoTable(series), approved.limits(), step.RunInstead, &result)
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
	return plan.outcomeView(request, &result), nil
}

func (t Tools) endAndInspectOrphanedRowChange(ctx context.Context, request approval.Request, plan rowChangePlan) (command.ChangeOutcome, answer.View, error) {
	run, err := t.Statements.InspectOrphanedRun(ctx, plan.Alias, request, 1)
	switch {
	case err != nil:
		return command.ChangeUnclear, answer.View{}, err
	case run.Outcome == apply.AllStepsDone:
		return command.ChangeDone, plan.outcomeView(request, nil), nil
	case run.Outcome == apply.NoStepDone:
		return command.ChangeNotDone, answer.View{Title: "Nothing changed", Lead: answer.PlainText("The database has no record of this run.")}, nil
	}
	return command.ChangeUnclear, answer.View{Title: "It is not known whether this ran", Lead: answer.PlainText(run.String())}, nil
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
