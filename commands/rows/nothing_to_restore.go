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
	"github.com/dbbot/dbbot/ops/tablerows"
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
	changedRows := tablerows.SumChangedRows(r.changedTables())

	refusal := &ops.Error{}
	switch {
	case len(r.Differences) == 0 && r.plan.Table != "":
		refusal.Message = "The copy has no table " + answer.ShortName(r.plan.Table) + "."
		refusal.Hint = "To see the tables: /db tables " + command.QuoteArg(r.plan.Alias)
	case len(r.Skipped) > 0:
		refusal = nothingRestorableError(r.Skipped)
		refusal.Suggestions = r.suggestMissingParents()
	case changedRows > 0:
		call := r.plan.restoreChangedCall(r.plan.Table)
		if r.plan.Condition != "" {
			call.Args[command.ConditionArg] = r.plan.Condition
		}
		refusal.Message = fmt.Sprintf("No row is missing, but %s %s other values than in %s. %s",
			answer.FormatGroupedCount(changedRows, "row"),
			ops.Plural(int(changedRows), "has", "have"), copyName, joinLines(r.describeDifferences()))
		refusal.Hint = "To overwrite the newer values, type /db " + command.FormatCall(call)
		refusal.Suggestions = []ops.Suggestion{{Name: restoreOldValuesName, Call: call, Warning: overwriteWarning}}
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
	default:
		refusal.Message = "No row of " + copyName + " is missing in " + live + ", and none has other values."
	}

	refusal.Message = answer.JoinNonEmpty(" ", refusal.Message, gaps)
	refusal.Hint = answer.JoinNonEmpty(" ", steps, refusal.Hint)
	if len(r.Skipped) > 0 {
		return refusal
	}
	return r.offerOlderBackup(refusal)
}

// offerOlderBackup makes sure that the first button overwrites nothing, because the loss may be older than the copy.
func (r restoreCard) offerOlderBackup(refusal *ops.Error) error {
	buttons := append(r.older.Buttons(), backups.ListBackupsButton(r.plan.Alias))
	first := ops.Suggestion{Name: buttons[0].Name, Call: buttons[0].Call}

	hint := ops.JoinLines(refusal.HintText(), r.older.Describe())
	offer := ops.NewError(refusal.MessageText(), hint, nil)
	offer.Suggestions = append([]ops.Suggestion{first}, refusal.Suggestions...)
	return offer
}

// suggestMissingParents offers the other tables whose missing rows keep the chosen ones from returning.
func (r restoreCard) suggestMissingParents() (suggestions []ops.Suggestion) {
	offered := ops.Map(r.Skipped, func(s tablerows.SkippedRows) string { return s.Table })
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
