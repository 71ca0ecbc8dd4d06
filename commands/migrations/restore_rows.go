package migrations

import (
	"context"
	"fmt"
	"strings"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/backups"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/tablerows"
)

// RestoreRowsCommand copies the rows that a copy has and the live database lacks.
func RestoreRowsCommand(t Tools) command.Command {
	return rowChangeCommand(t, command.RestoreRowsInfo, func(v command.Values) (rowChangePlan, ops.Target, error) {
		target := v.Databases()[0]
		return rowChangePlan{
			Alias: target.Database, CopyName: v.Word("copy"), Table: v.Word(command.TableArg), IncludeChanged: v.Word(command.RestoreChangedFlag) != "",
		}, target, nil
	}, t.planRestoreMissingRows)
}

func (t Tools) planRestoreMissingRows(ctx context.Context, plan rowChangePlan) (planned command.PlannedChange[rowChangePlan], err error) {
	source, err := t.connectToTemporaryCopy(ctx, plan.Alias, plan.CopyName)
	if err != nil {
		return planned, err
	}
	defer source.Close(context.WithoutCancel(ctx))
	var differences []tablerows.TableDifference
	server, err := t.Statements.RunReadOnly(ctx, plan.Alias, tablerows.StoreResult(&differences, source.FindMissingRows(plan.Table)))
	if err != nil {
		return planned, err
	}
	section := answer.Section{ID: "tables", Title: "Tables"}
	var changedRows int64
	var triggers []string
	for _, difference := range differences {
		plan.RowCount += difference.MissingRows
		if plan.IncludeChanged {
			plan.RowCount += difference.ChangedRows
		} else {
			plan.RowCount += difference.ClearedRows
		}
		changedRows += difference.ChangedRows
		if difference.MissingRows+difference.ChangedRows > 0 {
			triggers = append(triggers, difference.Triggers...)
		}
		section.Lines = append(section.Lines, describeDifference(difference)...)
	}
	copyName, live := answer.ShortName(plan.CopyName), answer.ShortName(plan.Alias)
	if plan.RowCount == 0 && changedRows > 0 {
		call := ops.CommandCall{Path: "restore rows", Args: ops.Args{
			"copy": plan.CopyName, "database": plan.Alias, command.RestoreChangedFlag: command.RestoreChangedFlag,
		}}
		if plan.Table != "" {
			call.Args[command.TableArg] = plan.Table
		}
		return planned, &ops.Error{
			Message: fmt.Sprintf("No row is missing, but %s %s other values than in %s. %s", answer.FormatGroupedCount(changedRows, "row"),
				ops.Plural(int(changedRows), "has", "have"), copyName, answer.JoinNonEmpty(" ", answer.FormatTexts(section.Lines)...)),
			Hint:        "Restore the old values with /db " + command.FormatCall(call),
			Suggestions: []ops.Suggestion{{Name: "Restore old values", Call: call}},
		}
	}
	if plan.RowCount == 0 {
		return planned, &ops.Error{
			Message: "No row of " + copyName + " is missing in " + live + ", and none has other values.",
			Hint:    "An older backup may have more: /db backup list " + command.QuoteArg(plan.Alias),
		}
	}
	view := answer.View{
		Title: backups.CopyRowsBackText + " to " + live, Severity: ops.OK,
		Lead: answer.Textf("%s %s restored from %v. dbbot does not know who deleted a row, so rows that the application deleted also return.",
			answer.FormatGroupedCount(plan.RowCount, "row"), ops.Plural(int(plan.RowCount), "is", "are"), answer.LiteralSpan(copyName)),
	}
	if plan.IncludeChanged && changedRows > 0 {
		view.Severity = ops.Warning
		view.Lead = append(view.Lead, answer.Span{Text: " Changes since the copy are overwritten in " + answer.FormatGroupedCount(changedRows, "row") + "."})
	}
	view.AddSection(section)
	if len(triggers) > 0 {
		view.AddSection(answer.Section{
			ID: "skipped_triggers", Title: "Triggers that will not run", Summary: answer.LiteralNames(triggers),
		})
	}
	return plan.toPlannedChange(server, view), nil
}

func describeDifference(d tablerows.TableDifference) []answer.Text {
	name := answer.RelationName(strings.ReplaceAll(d.Table, `"`, ""))
	if d.SkipReason != "" {
		return []answer.Text{{name, {Text: " was not compared: " + d.SkipReason}}}
	}

	if d.MissingRows+d.ChangedRows == 0 {
		return nil
	}

	counts := fmt.Sprintf(": %s missing, %d changed", answer.FormatGroupedCount(d.MissingRows, "row"), d.ChangedRows)
	if d.ClearedRows > 0 {
		counts += fmt.Sprintf(", %s to missing rows restored", ops.FormatCount(int(d.ClearedRows), "reference"))
	}
	if len(d.SampleKeys) > 0 {
		keys := strings.Join(d.SampleKeys, ", ")
		if d.ChangedRows > int64(len(d.SampleKeys)) {
			keys += " …"
		}
		counts += " (" + keys + ")"
	}

	return []answer.Text{{name, {Text: counts}}}
}
