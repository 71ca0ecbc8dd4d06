package rows

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/backups"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rows/fromcopy"
	"github.com/dbbot/dbbot/ops/rows/relation"
	"github.com/dbbot/dbbot/ops/rows/saved"
)

const partialCopyText = "The copy has the rows of only some tables, so others may lack rows too."

// nothingToRestoreError says why no row would change. It calls no table equal that dbbot has not compared completely.
func (r restoreCard) nothingToRestoreError() error {
	copyName, live := answer.ShortName(r.plan.CopyName), answer.ShortName(r.plan.Alias)
	joinLines := func(lines ...[]answer.Text) string {
		return strings.Join(answer.FormatTexts(slices.Concat(lines...)), " ")
	}
	gaps := joinLines(r.describeDroppedParts(), r.describeUncomparedTables())
	steps := joinLines(r.describeRecoverySteps())

	refusal := &ops.Error{}
	leftOut := r.onlyLeftOutRowsError()
	switch {
	case len(r.Differences) == 0 && r.plan.Table != "":
		refusal.Message = "The copy has no table " + answer.ShortName(r.plan.Table) + "."
		refusal.Hint = "To see the tables: /db tables " + command.QuoteArg(r.plan.Alias)
	case len(r.Skipped) > 0:
		refusal = nothingRestorableError(r.Skipped)
		refusal.Suggestions = r.suggestMissingParents()
	case leftOut != nil && len(leftOut.Suggestions) > 0:
		return r.offerOlderBackup(leftOut)
	case len(r.changedTables()) > 0:
		return r.onlyChangedRowsError(gaps, steps)
	case leftOut != nil:
		refusal = leftOut
	case r.plan.Table != "" && len(r.withoutRows) > 0:
		return r.omittedRowsError()
	case gaps != "":
		const dumpHint = "pg_dump --data-only --table='…' <URL of the copy> | " +
			"psql <URL of the live database> copies all rows into an empty table."
		refusal.Message, refusal.Hint = gaps+" dbbot found nothing else to restore.", cmp.Or(steps, dumpHint)
		return r.offerOlderBackup(refusal)
	case r.partialCopyOf != "":
		call := command.RewindLookInfo.Call(string(r.partialCopyOf), r.plan.Alias)
		refusal.Message = "dbbot found nothing to restore. " + partialCopyText
		refusal.Hint = "To compare another table, delete the copy, and type /db " + command.FormatCall(call) +
			" tables=" + cmp.Or(r.plan.Table, "…")
	case r.plan.Condition != "" || len(r.plan.Columns) > 0:
		refusal.Message = "The chosen rows and columns have the same values in " + live + " as in " + copyName + "."
		if r.plan.Condition != "" {
			refusal.Hint = "The condition tests a changed row as it is now, and a missing row as it is in the copy."
		}
	case r.plan.Table != "":
		refusal.Message = "No row of " + formatTableName(r.plan.Table) + " is missing in " + live +
			", and none has other values than in " + copyName + "."
	default:
		refusal.Message = "No row of " + copyName + " is missing in " + live + ", and none has other values."
	}

	refusal.Message = answer.JoinNonEmpty(" ", refusal.Message, gaps, r.withoutRows.Describe())
	refusal.Hint = answer.JoinNonEmpty(" ", steps, refusal.Hint)
	if len(r.Skipped) > 0 {
		return refusal
	}
	return r.offerOlderBackup(refusal)
}

// maxChangedTablesInRefusal keeps the message readable. The overview has all tables.
const maxChangedTablesInRefusal = 3

// onlyChangedRowsError leads to the columns, because whole rows would also overwrite what users have edited.
func (r restoreCard) onlyChangedRowsError(gaps, steps string) error {
	changed := ops.Filter(r.Differences, func(d relation.TableDifference) bool { return len(d.ChangedColumns) > 0 })
	slices.SortStableFunc(changed, fromcopy.CompareDifferences)

	rows := relation.SumChangedRows(r.changedTables())
	message := fmt.Sprintf("No row is missing, but %s %s other values than in %s.",
		answer.FormatGroupedCount(rows, "row"), ops.Plural(int(rows), "has", "have"), answer.ShortName(r.plan.CopyName))
	for _, d := range changed[:min(len(changed), maxChangedTablesInRefusal)] {
		columns := answer.Textf("Of %v: %v.", tableNameSpan(d.Table), command.DescribeChangedColumns(d.ChangedColumns))
		message += " " + answer.FormatTexts([]answer.Text{columns})[0]
	}

	refusal := &ops.Error{Message: answer.JoinNonEmpty(" ", message, gaps), Hint: steps}
	if len(changed) > 0 {
		call := r.plan.copyOf().ChangedColumnsCall(changed[0])
		if r.plan.Condition != "" {
			call.Args[command.ConditionArg] = r.plan.Condition
		}
		advice := "To restore values, name only the damaged columns: /db " + command.FormatCall(call)
		refusal.Hint = answer.JoinNonEmpty(" ", steps, advice)
	}

	offer := r.offerOlderBackup(refusal)
	differences := ops.Suggestion{
		Name: command.ShowDifferencesButtonName,
		Call: r.plan.copyOf().DifferencesCall(r.plan.Table),
	}
	position := len(r.older.Buttons()) // the first buttons of the differences would overwrite values
	offer.Suggestions = slices.Insert(offer.Suggestions, position, differences)
	return offer
}

// offerOlderBackup makes sure that the first button overwrites nothing, because the loss may be older than the copy.
func (r restoreCard) offerOlderBackup(refusal *ops.Error) *ops.Error {
	buttons := append(r.older.Buttons(), backups.ListBackupsButton(r.plan.Alias))
	first := ops.Suggestion{Name: buttons[0].Name, Call: buttons[0].Call}

	hint := ops.JoinLines(refusal.HintText(), r.older.Describe())
	offer := ops.NewError(refusal.MessageText(), hint, nil)
	offer.Suggestions = append([]ops.Suggestion{first}, refusal.Suggestions...)
	return offer
}

// suggestMissingParents offers the other tables whose missing rows keep the chosen ones from returning.
func (r restoreCard) suggestMissingParents() (suggestions []ops.Suggestion) {
	offered := ops.Map(r.Skipped, func(s saved.SkippedRows) string { return s.Table })
	for _, skipped := range r.Skipped {
		isNew := skipped.MissingParent != "" && !slices.Contains(offered, skipped.MissingParent)
		if !isNew || len(suggestions) == command.MaxSuggestionButtons {
			continue
		}
		offered = append(offered, skipped.MissingParent)

		call := command.RestoreRowsInfo.Call(r.plan.CopyName, r.plan.Alias)
		call.Args[command.TableArg] = skipped.MissingParent
		name := "Restore " + formatTableName(skipped.MissingParent)
		suggestions = append(suggestions, ops.Suggestion{Name: name, Call: call})
	}
	return suggestions
}
