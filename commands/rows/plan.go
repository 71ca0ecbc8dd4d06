package rows

import (
	"cmp"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/migrations"
	"github.com/dbbot/dbbot/commands/migrations/recovery"
	"github.com/dbbot/dbbot/commands/restores"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/apply"
	"github.com/dbbot/dbbot/ops/pg/script"
	"github.com/dbbot/dbbot/ops/pg/toolhistory"
	"github.com/dbbot/dbbot/ops/rows/fix"
	"github.com/dbbot/dbbot/ops/rows/fromcopy"
	"github.com/dbbot/dbbot/ops/rows/relation"
	"github.com/dbbot/dbbot/ops/rows/saved"
	"github.com/dbbot/dbbot/ops/rules/approval"
)

// rowChangePlan is what people approve. It has either statements, or an earlier request to undo, or a copy with the missing rows.
type rowChangePlan struct {
	Alias    string `json:"alias"` // the database's name in the configuration
	SystemID string `json:"system"`
	Database string `json:"database"`
	RowCount int64  `json:"rows"` // the rows that would have changed when the plan was made

	SQL     string `json:"sql,omitempty"`
	UndoSQL string `json:"undo,omitempty"` // a statement that undoes SQL; empty if the old rows are kept, or if nothing can undo it

	Refusal string `json:"refusal,omitempty"` // why SQL does not run, if only a card may say that

	Recovery recovery.Plan `json:"recovery,omitzero"` // zero unless SQL loses data

	Batches batchPlan `json:"batches,omitzero"` // zero unless SQL runs in batches; RowCount is an estimate then

	Series approval.RequestID `json:"series,omitempty"` // the series whose approvals count for SQL

	Triggers relation.TriggerEffect `json:"triggers,omitzero"` // the tables that triggers may change
	// StatementTriggers has the same for each statement, if SQL has several.
	StatementTriggers []relation.TriggerEffect `json:"each,omitempty"`

	// RelatedTables are tables that nobody named, in which an undo or a restore changes rows through foreign keys.
	RelatedTables []string `json:"related,omitempty"`

	UndoTable saved.UndoTable `json:"of,omitzero"` // has the old rows of the earlier request
	// IncludeChanged also restores rows that somebody has changed since. It applies to a copy too.
	IncludeChanged bool `json:"all,omitempty"`

	OmittedColumns []saved.OmittedColumn `json:"omitted,omitempty"` // dropped since the earlier request
	UnfitTables    []string              `json:"unfit,omitempty"`   // see unfitTablesSection

	CopyName  string   `json:"copy,omitempty"`
	Table     string   `json:"table,omitempty"`   // empty for all tables
	Columns   []string `json:"columns,omitempty"` // empty for whole rows
	Condition string   `json:"where,omitempty"`

	Assignments  string   `json:"set,omitempty"`
	MovedColumns []string `json:"inferred,omitempty"` // the new columns that get the values of dropped ones
	MissedFiles  []string `json:"missed,omitempty"`   // the migrations that the card has named
	KeepsValues  bool     `json:"as_is,omitempty"`    // somebody has chosen the old values in spite of those

	IncludedRequests  []approval.RequestID `json:"include,omitempty"` // their deleted rows return too
	restores.Erasures                      // those deletions return because their keys are unknown

	OtherMigrations []toolhistory.Change `json:"other_migrations,omitempty"` // the same for tools without a folder

	RecreatedRows []relation.ChangedTable `json:"recreated,omitempty"` // for the result after a crash

	IsUpperLimit bool `json:"at_most,omitempty"` // RowCount includes rows that only the run compares

	isApproved bool // this is the check before the run, whose card nobody sees
}

func (r rowChangePlan) isInBatches() bool { return r.Batches.Table != "" }

func (r rowChangePlan) selection() fromcopy.Selection {
	return fromcopy.Selection{
		Table: r.Table, IncludeChanged: r.IncludeChanged, Assignments: r.Assignments,
		Columns: r.Columns, Condition: r.Condition,
	}
}

// buildRestoreCall returns the command that requests this restore from a copy.
func (r rowChangePlan) buildRestoreCall() ops.CommandCall {
	call := command.RestoreRowsInfo.Call(r.CopyName, r.Alias)
	if r.IncludeChanged && len(r.Columns) == 0 {
		call.Args[command.RestoreChangedFlag] = command.RestoreChangedFlag
	}
	if r.KeepsValues {
		call.Args[command.RestoreAsIsFlag] = command.RestoreAsIsFlag
	}

	for name, value := range map[string]string{
		command.TableArg:       r.Table,
		command.ColumnsArg:     command.JoinColumnNames(r.Columns),
		command.IncludeArg:     formatRequestNumbers(r.IncludedRequests),
		command.AssignmentsArg: r.Assignments,
		command.ConditionArg:   r.Condition,
	} {
		if value != "" {
			call.Args[name] = value
		}
	}
	return call
}

func (r rowChangePlan) copyOf() command.CopyOf {
	return command.CopyOf{CopyName: r.CopyName, Database: r.Alias}
}

// sideTables returns the tables that triggers or foreign keys may change too.
func (r rowChangePlan) sideTables() []string {
	return slices.Concat(r.Triggers.Saved, r.Triggers.Unsaved, r.RelatedTables)
}

// maxApprovedRows is how many rows may change after an approval. It allows a tenth more, because others change rows in the meantime.
func maxApprovedRows(rows int64) int64 { return rows + rows/10 }

// findRowLimit allows half as many again for an estimate, which varies.
func (r rowChangePlan) findRowLimit() int64 {
	if r.isInBatches() {
		return r.RowCount + max(r.RowCount/2, relation.MaxRows/10)
	}
	return maxApprovedRows(r.RowCount)
}

// rowApprovalCovers accepts a newer plan that differs only slightly in the number of rows, or that has fewer related tables. An upper
// limit does not say how many rows change, but the run never exceeds the approved number.
func rowApprovalCovers(approvedPlan, newPlan rowChangePlan) bool {
	mayFit := newPlan.IsUpperLimit || newPlan.RowCount <= approvedPlan.findRowLimit()
	fits := mayFit && len(findNewSideTables(approvedPlan, newPlan)) == 0
	newPlan.RowCount, newPlan.RelatedTables, newPlan.IsUpperLimit = approvedPlan.RowCount, approvedPlan.RelatedTables, approvedPlan.IsUpperLimit
	newPlan.RecreatedRows = approvedPlan.RecreatedRows // the result counts them again
	newPlan.Batches.Estimates = approvedPlan.Batches.Estimates
	if !omitsMoreValues(approvedPlan, newPlan) {
		newPlan.OmittedColumns = approvedPlan.OmittedColumns
	}
	return fits && reflect.DeepEqual(newPlan, approvedPlan)
}

func findNewSideTables(was, is rowChangePlan) []string {
	return ops.Filter(is.sideTables(), func(table string) bool { return !slices.Contains(was.sideTables(), table) })
}

func describeRowDifference(was, is rowChangePlan) string {
	newTables := findNewSideTables(was, is)
	switch {
	case was.Refusal != is.Refusal:
		return cmp.Or(is.Refusal, "This would now change rows.")
	case len(newTables) > 0:
		return "This may also change rows of " + answer.JoinNames(ops.Map(newTables, formatTableName)) + ". The approved plan does not include that."
	case !is.IsUpperLimit && is.RowCount > was.findRowLimit():
		return fmt.Sprintf("This now affects %s. At the approval it was %d.", ops.FormatCount(int(is.RowCount), "row"), was.RowCount)
	case !slices.Equal(was.Batches.ReturnedBy, is.Batches.ReturnedBy):
		return "dbbot has returned rows of this table since the approval."
	case was.Batches.Start != is.Batches.Start:
		return "Another request has run this statement since the approval."
	case is.IncludeChanged && is.DescribeNewUpdates(was.Erasures) != "":
		return is.DescribeNewUpdates(was.Erasures)
	case omitsMoreValues(was, is):
		return "Undo would now omit more values of dropped columns than the approved plan says."
	case !slices.Equal(was.MissedFiles, is.MissedFiles), !reflect.DeepEqual(was.OtherMigrations, is.OtherMigrations):
		return "The rows have now missed other migrations than the approved plan says."
	case !slices.Equal(was.MovedColumns, is.MovedColumns):
		return "The rows would now get other values in new columns than the approved plan says."
	case !reflect.DeepEqual(was.Recovery, is.Recovery):
		return "The plan now has another backup or restore point than at the approval."
	case !reflect.DeepEqual(was.Triggers, is.Triggers):
		return "Undo would now restore other changes of triggers than the approved plan says."
	}
	return ""
}

// toPlannedChange adds the identity of the server to the plan.
func (r rowChangePlan) toPlannedChange(s apply.Server, v answer.View) command.PlannedChange[rowChangePlan] {
	r.SystemID, r.Database = s.System, s.Database
	_, statement := r.asMigrationStep()
	switch {
	case r.isInBatches():
		addLossInCrash(&v, s, "the position for Resume")
	case r.Refusal == "" && statement.Kind() == script.KindRows:
		addLossInCrash(&v, s, "the Undo")
	}
	return command.PlannedChange[rowChangePlan]{Plan: r, View: v, DatabaseIdentity: s.Identity()}
}

func addLossInCrash(view *answer.View, server apply.Server, lost string) {
	lines := answer.NonEmptyLines(migrations.DescribeLossInCrash(server, lost))
	view.AddResults(newSentenceSection("publication", "Publication", ops.NoSeverity, lines))
}

// asMigrationStep converts the plan to a migration, and returns its first statement too. A plan without SQL gets a placeholder, which
// only appears in the record.
func (r rowChangePlan) asMigrationStep() (apply.PreparedStep, script.Statement) {
	step := migrations.PrepareStatement(cmp.Or(r.SQL, "UPDATE kept SET was = became"))
	return step, step.Script.Statements[0]
}

// listRowStatements returns the INSERT, UPDATE and DELETE statements of the plan, with the triggers that people have approved.
func (r rowChangePlan) listRowStatements() (statements fix.Statements) {
	step, _ := r.asMigrationStep()
	for i, s := range step.Script.Statements {
		statement := fix.Statement{Node: s.Node, SQL: s.Text[:findStatementEnd(s.Text)], ApprovedTriggers: r.Triggers}
		if i < len(r.StatementTriggers) {
			statement.ApprovedTriggers = r.StatementTriggers[i]
		}
		statements = append(statements, statement)
	}
	return statements
}

// findStatementEnd returns the position after the last word of a statement, before its semicolon and comments.
func findStatementEnd(sql string) (end int) {
	for i := 0; i < len(sql); {
		kind, length := ops.NextSQLToken(sql[i:])
		if kind != ops.SQLBlank && sql[i] != ';' {
			end = i + length
		}
		i += length
	}
	return end
}

type wantedStatement struct {
	script.Statement // the first one; several are all of the same kind
	statements       []script.Statement

	target ops.Target
	sql    string
	series approval.RequestID // 0 if the statement needs its own approvals

	position string // see command.PositionArg
}

// ReadPlannedSQL returns the statements of a request for /db run, or "" if its plan is unreadable.
func ReadPlannedSQL(r approval.Request) string { return readRowPlan(r).SQL }

// readRowPlan returns the zero value for a plan that is unreadable.
func readRowPlan(r approval.Request) (plan rowChangePlan) {
	if err := json.Unmarshal(r.Plan, &plan); err != nil {
		return rowChangePlan{}
	}
	return plan
}
