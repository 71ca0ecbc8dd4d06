package rows

import (
	"slices"
	"strings"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rows/fromcopy"
	"github.com/dbbot/dbbot/ops/rows/relation"
)

// This file has the sentences about rows, foreign keys and triggers that statements, undos and restores share. They name every
// table, because approvers must see all that may change.

func formatTableName(quoted string) string {
	return answer.ShortName(answer.WithoutPublicSchema(strings.ReplaceAll(quoted, `"`, "")))
}

func tableNameSpan(quoted string) answer.Span {
	return answer.RelationName(strings.ReplaceAll(quoted, `"`, ""))
}

func joinTableNames(quoted []string) answer.Text {
	format := func(name string) answer.Text { return answer.Text{tableNameSpan(name)} }
	return answer.JoinList(" and ", ops.Map(quoted, format))
}

func joinLiteralNames(names []string) answer.Text {
	format := func(name string) answer.Text { return answer.Text{answer.LiteralName(name)} }
	return answer.JoinList(" and ", ops.Map(names, format))
}

// formatTablesInTitle names one or two tables, and counts more.
func formatTablesInTitle(quoted []string) string {
	if len(quoted) > 2 {
		return ops.FormatCount(len(quoted), "table")
	}
	return strings.Join(ops.Map(quoted, formatTableName), " and ")
}

func namesOfTables(tables []relation.ChangedTable) []string {
	return ops.Map(tables, func(t relation.ChangedTable) string { return t.Table })
}

// joinRowCounts returns "2 rows of users and 1 row of teams".
func joinRowCounts(tables []relation.ChangedTable) answer.Text {
	return answer.JoinList(" and ", ops.Map(tables, func(t relation.ChangedTable) answer.Text {
		return answer.Textf("%s of %v", answer.FormatGroupedCount(t.Rows, "row"), tableNameSpan(t.Table))
	}))
}

// describeRowsByTable returns joinRowCounts as a sentence, or nil without tables.
func describeRowsByTable(tables []relation.ChangedTable) answer.Text {
	if len(tables) == 0 {
		return nil
	}
	return answer.Textf("That is %v.", joinRowCounts(tables))
}

// describeReferencingRows says what foreign keys do with other rows.
func describeReferencingRows(tables []relation.ReferencingTable) (lines []answer.Text) {
	var deleted, changed []relation.ChangedTable
	for _, t := range tables {
		rows := relation.ChangedTable{Table: t.Table, Rows: t.Rows}
		if t.Deleted {
			deleted = append(deleted, rows)
		} else {
			changed = append(changed, rows)
		}
	}

	if len(deleted) > 0 {
		lines = append(lines, answer.Textf("Foreign keys also delete %v.", joinRowCounts(deleted)))
	}
	if len(changed) > 0 {
		lines = append(lines, answer.Textf("Foreign keys also change the references in %v.", joinRowCounts(changed)))
	}
	return lines
}

// newSentenceSection returns nil without lines.
func newSentenceSection(id, title string, severity ops.Severity, lines []answer.Text) *answer.Section {
	if len(lines) == 0 {
		return nil
	}
	return &answer.Section{ID: id, Title: title, Severity: severity, Summary: lines[0], Lines: lines[1:]}
}

// triggerSection says which tables triggers may change, and whether an undo restores them. It is nil if they change none.
func triggerSection(names []string, effect relation.TriggerEffect) *answer.Section {
	subject := answer.PlainText("A function")
	if len(names) > 0 {
		subject = answer.Textf("%s %v", ops.Plural(len(names), "The trigger", "The triggers"), answer.LiteralNames(names))
	}

	var lines []answer.Text
	severity := ops.NoSeverity
	addLine := func(format string, args ...any) {
		lines = append(lines, answer.Textf("%v %v", subject, answer.Textf(format, args...)))
		subject = answer.PlainText(ops.Plural(max(len(names), 1), "It", "They"))
	}

	if len(effect.Unsaved) > 0 {
		severity = ops.Warning
		addLine("may also change %v, which Undo does not restore.", joinTableNames(effect.Unsaved))
	}
	if effect.IsIncomplete {
		severity = ops.Warning
		addLine("may change tables that dbbot cannot name in advance. Undo does not restore those.")
	}
	if len(effect.Saved) > 0 {
		addLine("may also change %v, which Undo restores. Writes to %s wait while the statement runs.",
			joinTableNames(effect.Saved), ops.Plural(len(effect.Saved), "that table", "those tables"))
	}
	return newSentenceSection("triggers", "Triggers", severity, lines)
}

// describeTriggerTables names the tables whose changes by triggers dbbot has not saved. It returns nil if there are none.
func describeTriggerTables(effect relation.TriggerEffect) answer.Text {
	switch {
	case effect.IsIncomplete:
		return answer.JoinTexts(" or ", joinTableNames(effect.Unsaved), answer.PlainText("other tables"))
	case len(effect.Unsaved) > 0:
		return joinTableNames(effect.Unsaved)
	}
	return nil
}

// addWriteEffects says what else happens when dbbot restores rows.
func addWriteEffects(view *answer.View, write fromcopy.WritePreview) {
	related := describeReferencingRows(write.ReferencingTables)
	view.AddResults(newSentenceSection("related_rows", "Related rows", ops.Warning, related))
	addTriggerEffects(view, write.Triggers)
}

func addTriggerEffects(view *answer.View, triggers relation.TriggerPlan) {
	view.AddResults(triggerSection(triggers.Running, triggers.Effect))

	if len(triggers.Running) > 0 {
		const text = "dbbot's role does not own every table, so these triggers run: %v."
		*view = view.WithNotes(answer.Textf(text, answer.LiteralNames(triggers.Running)))
	}
	if len(triggers.Disabled) > 0 {
		names := answer.LiteralNames(triggers.Disabled)
		view.AddSection(answer.Section{ID: "skipped_triggers", Title: "Triggers that will not run", Summary: names})
		view.Short.Notes = append(view.Short.Notes, answer.Textf("Triggers that will not run: %v. Writes to their tables wait meanwhile.", names))
	}
}

func namesOfReferencingTables(tables []relation.ReferencingTable) []string {
	return slices.Compact(ops.Map(tables, func(t relation.ReferencingTable) string { return t.Table }))
}
