package rows

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/backups"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/restores"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
	"github.com/dbbot/dbbot/ops/rows/fromcopy"
	"github.com/dbbot/dbbot/ops/rows/relation"
)

// RestoreRowsCommand copies the rows that a copy has and the live database lacks, or the old values of changed rows.
func RestoreRowsCommand(t Tools) command.Command {
	change := newRowChange(t, command.RestoreRowsInfo, parseRowRestore, t.planRowRestore)
	change.LimitToPlan = func(wanted, _ rowChangePlan) rowChangePlan {
		wanted.isApproved = true
		return wanted
	}
	return command.ChangeCommand(change)
}

func parseRowRestore(v command.Values) (rowChangePlan, ops.Target, error) {
	target := v.Databases()[0]
	plan := rowChangePlan{
		Alias: target.Database, CopyName: v.Word("copy"), Table: v.Word(command.TableArg),
		Condition: strings.TrimSpace(v.Word(command.ConditionArg)), Assignments: v.Word(command.AssignmentsArg),
	}
	plan.Columns = command.SplitColumnNames(v.Word(command.ColumnsArg))
	plan.IncludeChanged = v.Word(command.RestoreChangedFlag) != "" || len(plan.Columns) > 0
	plan.KeepsValues = v.Word(command.RestoreAsIsFlag) != ""

	_, hasColumns := v.Args[command.ColumnsArg]
	_, hasCondition := v.Args[command.ConditionArg]
	const example = "For example: /db restore rows <copy> shop changed customers columns=credits where credits = 0"
	switch {
	case hasColumns && len(plan.Columns) == 0, hasCondition && plan.Condition == "":
		return plan, target, &ops.Error{Message: "“columns” and “where” need a value.", Hint: example}
	case hasColumns && plan.Assignments != "":
		return plan, target, &ops.Error{Message: "Use either “set” or “columns”.", Hint: example}
	case (hasColumns || hasCondition) && plan.Table == "":
		return plan, target, &ops.Error{Message: "Columns and a condition need a table.", Hint: example}
	}

	var err error
	plan.IncludedRequests, err = parseRequestNumbers(v.Word(command.IncludeArg))
	return plan, target, err
}

func (t Tools) planRowRestore(ctx context.Context, plan rowChangePlan) (planned command.PlannedChange[rowChangePlan], err error) {
	source, err := t.connectToTemporaryCopy(ctx, plan)
	if err != nil {
		return planned, err
	}
	defer source.Close(context.WithoutCancel(ctx))

	planned, err = t.previewRowRestore(ctx, source, plan)
	if plan.Condition != "" && mayTellValues(err) {
		return t.refuseRestoreWithoutTellingValues(ctx, source, plan, err)
	}
	return planned, err
}

func (t Tools) previewRowRestore(
	ctx context.Context, source copySource, plan rowChangePlan,
) (planned command.PlannedChange[rowChangePlan], _ error) {
	later := t.readLaterMigrations(ctx, plan.Alias, source)
	source.LaterFiles = later.files
	plan.OtherMigrations = later.others

	var preview fromcopy.Preview
	server, err := t.Statements.RunReadOnly(ctx, plan.Alias,
		relation.StoreResult(&preview, source.PreviewRestore(plan.selection())))
	if errors.Is(err, fromcopy.ErrReissuedKeys) && source.backup.ID != "" {
		err = command.WithSuggestions(err, []ops.Suggestion{command.SuggestReplacingData(source.backup, plan.Alias)})
	}
	if err != nil {
		return planned, plan.explainMisfits(err)
	}

	plan.Deletions = source.listReturningDeletions(preview.Tables)
	plan.Updates = source.listReturningUpdates(preview.Tables)
	plan.MovedColumns = listMovedColumns(preview.Differences)
	plan.MissedFiles = ops.Map(preview.MissedFiles, func(file relation.MissedFile) string { return file.Name })
	plan.RowCount = preview.TotalRows()
	plan.Triggers = preview.Triggers.Effect
	plan.IsUpperLimit = preview.Estimate != nil
	plan.RecreatedRows = countRecreatedRows(preview.Differences)
	plan.RelatedTables = namesOfReferencingTables(preview.ReferencingTables)
	for _, d := range preview.Differences {
		if d.IsRelated && d.MissingRows > 0 {
			plan.RelatedTables = append(plan.RelatedTables, d.Table)
		}
	}

	card := restoreCard{plan: plan, Preview: preview, partialCopyOf: source.partialCopyOf, later: later}
	card.backupFault = source.backupFault
	card.withoutRows = selectOmittedTables(source.withoutRows, plan, preview.Differences)
	if plan.RowCount == 0 {
		if source.backup.ID != "" {
			card.older = backups.ListOlderBackups(ctx, t.BackupReader, plan.Alias, source.backup.ID)
		}
		return planned, card.nothingToRestoreError()
	}
	if err := cmp.Or(card.askAboutBatchDeletions(source.withoutKeys), card.checkValuesAreChosen()); err != nil {
		return planned, err
	}
	if card.findLoneTable() != "" && !plan.isApproved {
		card.otherLosses = t.describeOtherLosses(ctx, plan, source, card.findLoneTable())
	}
	planned = plan.toPlannedChange(server, card.view())
	planned.View.Scope = newWriteScope(preview.WritePreview)
	return planned, nil
}

// explainMisfits returns other errors as they are.
func (r rowChangePlan) explainMisfits(err error) error {
	if refusal, isMisfit := errors.AsType[*fromcopy.MisfitError](err); isMisfit {
		return r.misfitError(refusal.Misfits)
	}
	return err
}

// restoreCard has what approvers of a restore from a copy must know.
type restoreCard struct {
	fromcopy.Preview
	plan rowChangePlan

	partialCopyOf backup.ID // empty if the copy has the rows of all tables
	older         backups.OlderBackups
	backupFault   *ops.Error // why the copy's backup could not be read

	later laterMigrations

	withoutRows backup.OmittedTables // see selectOmittedTables

	otherLosses answer.Text // see findLoneTable; nil if no other table lacks rows
}

func (r restoreCard) changedTables() []relation.ChangedTable {
	return countRows(r.Differences, func(d relation.TableDifference) int64 { return d.ChangedRows })
}

func (r restoreCard) view() answer.View {
	rows, copyName := answer.FormatGroupedCount(r.plan.RowCount, "row"), answer.LiteralName(r.plan.CopyName)
	if r.plan.IsUpperLimit {
		rows = "up to " + rows
	}
	view := answer.View{
		Title: command.CopyRowsBackText + " to " + answer.ShortName(r.plan.Alias), Severity: ops.OK,
		Lead:  answer.Textf("%s %s restored from %v.", answer.Capitalize(rows), ops.Plural(int(r.plan.RowCount), "is", "are"), copyName),
		Short: answer.NewShort(ops.OK, "Restore "+rows+" of "+formatTablesInTitle(namesOfTables(r.Tables))),
	}
	if len(r.plan.Columns) > 0 {
		view.Short.Title = "Restore " + answer.JoinFewNames(r.plan.Columns) + " in " + rows + " of " + formatTablesInTitle(namesOfTables(r.Tables))
	}

	view.AddResults(skippedRowsSection(r.Skipped), r.plan.plannedDoublesSection())
	if overwritten := r.describeOverwrittenRows(); overwritten != nil {
		view.Severity, view.Lead = ops.Warning, answer.JoinTexts(" ", view.Lead, overwritten)
		view.Short.AddWithSeverity(answer.Paragraph(ops.Warning, overwritten, r.adviseCondition()))
	}
	view.AddSection(answer.Section{ID: "tables", Title: "Tables", Lines: r.describeDifferences()})

	view.AddResults(r.missedFilesSection(), r.uncheckedFilesSection(), r.unconfirmedColumnsSection())

	returning := r.describeReturningRows()
	view.Lead = answer.JoinTexts(" ", append([]answer.Text{view.Lead}, returning...)...)
	view.Short.AddParagraph(ops.NoSeverity, returning...)

	view.AddResults(r.leftOutSection(), r.plan.includedSection())
	view.AddResults(r.plan.ErasureSections()...)
	view.AddResults(newRowsSection(r.Differences), r.plan.reassignedRowsSection(r.Differences))
	view.AddResults(r.loneTableSection())
	view.AddResults(lostRowSecuritySection(r.listUnprotectedTables()))
	gaps := slices.Concat(r.describeDroppedParts(), r.describeUnmatchedColumns(), r.describeRecoverySteps())
	view.AddResults(newSentenceSection("only_in_copy", "Only in the copy", ops.Warning, gaps))
	if uncompared := r.describeUncomparedTables(); len(uncompared) > 0 {
		view.Short.AddWithSeverity(answer.Paragraph(ops.Warning, uncompared...))
	}
	if r.partialCopyOf != "" && r.plan.Table == "" {
		view.Short.AddParagraph(ops.NoSeverity, answer.PlainText(partialCopyText))
	}
	view.AddResults(r.omittedRowsSection(), r.remainingDifferencesSection())
	unread := answer.NonEmptyTexts(restores.DescribeUnreadBackup(r.backupFault))
	view.AddResults(newSentenceSection("not_compared", "Not compared", ops.NoSeverity, unread))
	addWriteEffects(&view, r.WritePreview)

	if r.plan.Assignments != "" {
		view.AddCode("Returning rows get", r.plan.Assignments)
		view.Short.AddCode("Returning rows get", r.plan.Assignments)
	}
	if r.plan.Condition != "" {
		view.AddCode("Only rows where", r.plan.Condition)
		view.Short.AddCode("Only rows where", r.plan.Condition)
	}
	view.Short.Notes = append(view.Short.Notes, answer.Textf("From %v. It can be undone for a week.", copyName))
	if !r.later.hasHistory && r.later.err == nil {
		view.Notes = append(view.Notes, answer.PlainText(unknownMigrationsText))
		view.Short.Notes = append(view.Short.Notes, answer.PlainText(unknownMigrationsText))
	}
	return view
}

// remainingDifferencesSection says what will not be as in the copy afterwards. It is nil if dbbot knows of nothing.
func (r restoreCard) remainingDifferencesSection() *answer.Section {
	var lines []answer.Text
	severity := ops.NoSeverity
	if tables := describeTriggerTables(r.Bypassed); tables != nil {
		severity = ops.Warning
		lines = append(lines, answer.Textf("Triggers may have changed %v together with these rows. This does not undo that.", tables))
	}
	changed := countRows(r.Differences, func(d relation.TableDifference) int64 { return d.StillChangedRows })
	if len(changed) > 0 {
		lines = append(lines, answer.Textf("Other changes since the copy stay in %v.", joinRowCounts(changed)))
	}
	return newSentenceSection("unsaved_changes", "Changes that stay", severity, lines)
}

// describeOverwrittenRows returns nil if no existing row loses a later change.
func (r restoreCard) describeOverwrittenRows() answer.Text {
	changed := r.changedTables()
	switch {
	case r.Estimate != nil:
		const text = "All changes to %v since the copy are overwritten, also later edits by users. " +
			"Other columns keep their values. Of the first %s, %s %s. " +
			"dbbot compares the rest during the restore. Writes to restored rows wait until it ends."
		differing := relation.SumChangedRows(changed)
		return answer.Textf(text, joinLiteralNames(r.plan.Columns), answer.FormatGroupedCount(r.Estimate.ComparedRows, "row"),
			answer.GroupThousands(differing), ops.Plural(int(differing), "differs", "differ"))
	case !r.plan.IncludeChanged || len(changed) == 0:
		return nil
	case len(r.plan.Columns) > 0:
		const text = "All changes to %v since the copy are overwritten in %v, also later edits by users. " +
			"Other columns keep their values."
		return answer.Textf(text, joinLiteralNames(r.plan.Columns), joinRowCounts(changed))
	}
	return answer.Textf("All changes since the copy are overwritten in %v.", joinRowCounts(changed))
}

// adviseCondition returns nil unless the request restores columns in all rows.
func (r restoreCard) adviseCondition() answer.Text {
	if len(r.plan.Columns) == 0 || r.plan.Condition != "" {
		return nil
	}

	call := r.plan.copyOf().ColumnsCall(r.plan.Table, r.plan.Columns...)
	line := "/db " + command.FormatCall(call) + command.ConditionPlaceholder
	return answer.Textf("To keep those edits, request only the damaged rows instead: %v", answer.LiteralSpan(line))
}

func (r restoreCard) describeReturningRows() (lines []answer.Text) {
	missing := countRows(r.Differences, func(d relation.TableDifference) int64 { return d.MissingRows })
	if len(missing) > 0 {
		lines = append(lines, answer.Textf("%v %s missing. Rows that the application deleted on purpose also return.",
			joinRowCounts(missing), ops.Plural(int(relation.SumChangedRows(missing)), "is", "are")))
	}
	cleared := countRows(r.Differences, func(d relation.TableDifference) int64 { return d.ClearedRows })
	if len(cleared) > 0 {
		lines = append(lines, answer.Textf("The references to them return in %v.", joinRowCounts(cleared)))
	}

	for _, d := range r.Differences {
		lines = append(lines, describeMigratedColumns(d)...)
	}
	return lines
}

// describeDifferences has a line for each table that differs, or that dbbot could not compare.
func (r restoreCard) describeDifferences() (lines []answer.Text) {
	for _, d := range r.Differences {
		if d.SkipReason != "" {
			lines = append(lines, answer.Textf("%v was not compared: %s", tableNameSpan(d.Table), d.SkipReason))
			continue
		}
		if d.MissingRows+d.ChangedRows+d.ClearedRows == 0 {
			continue
		}

		counts := fmt.Sprintf("%s missing, %d changed", answer.FormatGroupedCount(d.MissingRows, "row"), max(d.ChangedRows, d.ClearedRows))
		if r.Estimate != nil {
			counts += " among the first " + answer.GroupThousands(r.Estimate.ComparedRows)
		}
		if d.ClearedRows > 0 {
			counts += fmt.Sprintf(", %s to missing rows restored", ops.FormatCount(int(d.ClearedRows), "reference"))
		}

		line := answer.Textf("%v: %s", tableNameSpan(d.Table), counts)
		if len(d.ChangedColumns) > 0 {
			line = answer.Textf("%v (%v)", line, command.DescribeChangedColumns(d.ChangedColumns))
		}
		lines = append(lines, line)
	}
	return lines
}

// describeDroppedParts names the tables, columns and values that only the copy has.
func (r restoreCard) describeDroppedParts() (lines []answer.Text) {
	var tables []string
	for _, d := range r.Differences {
		if d.IsDropped {
			tables = append(tables, d.Table)
		}
		if names := namesOfDroppedColumns(d); len(names) > 0 {
			lines = append(lines, answer.Textf("Only the copy has the %s %v of %v.",
				ops.Plural(len(names), "column", "columns"), joinLiteralNames(names), tableNameSpan(d.Table)))
		}
		for _, column := range d.NarrowedColumns {
			const text = "The type of %v in %v has changed from %v to %v, which cannot hold all values of the copy."
			lines = append(lines, answer.Textf(text, answer.LiteralName(column.Name), tableNameSpan(d.Table),
				answer.LiteralName(column.OldType), answer.LiteralName(column.NewType)))
		}
	}

	if len(tables) > 0 {
		lines = append(lines, answer.Textf("Only the copy has the %s %v.", ops.Plural(len(tables), "table", "tables"), joinTableNames(tables)))
	}
	return lines
}

func namesOfDroppedColumns(d relation.TableDifference) []string {
	return ops.Map(d.DroppedColumns, func(c relation.DroppedColumn) string { return c.Name })
}

func (r restoreCard) describeUncomparedTables() (lines []answer.Text) {
	for _, d := range r.Differences {
		if d.SkipReason != "" && !d.IsDropped {
			lines = append(lines, answer.Textf("%v was not compared: %s.", tableNameSpan(d.Table), d.SkipReason))
		}
	}
	return lines
}

// describeRecoverySteps says how the values of dropped tables and of dropped or narrowed columns come back.
func (r restoreCard) describeRecoverySteps() (lines []answer.Text) {
	for _, d := range r.Differences {
		call := command.RestoreRowsInfo.Call(r.plan.CopyName, r.plan.Alias)
		call.Args[command.TableArg] = command.FormatQuotedName(d.NameInCopy())

		switch {
		case d.IsDropped:
			lines = append(lines, answer.Textf("To get the rows of %v back, create it again with a migration. Then use %v.",
				tableNameSpan(d.Table), answer.LiteralSpan("/db "+command.FormatCall(call))))
		case len(d.DroppedColumns) > 0:
			call.Args[command.ColumnsArg] = command.JoinColumnNames(namesOfDroppedColumns(d))
			lines = append(lines, answer.Textf("To get %v back, run %v in a migration. Then use %v.", joinLiteralNames(namesOfDroppedColumns(d)),
				answer.LiteralSpan(formatAddColumns(d)), answer.LiteralSpan("/db "+command.FormatCall(call))))
		}

		for _, column := range d.NarrowedColumns {
			call.Args[command.ColumnsArg] = command.JoinColumnNames([]string{column.Name})
			const text = "To get the exact values back, first widen the type of %v with a migration. Then use %v."
			lines = append(lines, answer.Textf(text,
				answer.LiteralName(column.Name), answer.LiteralSpan("/db "+command.FormatCall(call))))
		}
		if d.MayHaveRenamedColumns() {
			lines = append(lines, answer.Textf("If a column was renamed to %v, copy the values there with an UPDATE afterwards.",
				answer.LiteralNames(d.AddedColumns)))
		}
	}
	return lines
}

func formatAddColumns(d relation.TableDifference) string {
	additions := ops.Map(d.DroppedColumns, func(c relation.DroppedColumn) string {
		return "ADD COLUMN " + sqltree.QuoteIdentifier(c.Name) + " " + c.Type
	})
	return "ALTER TABLE " + d.Table + " " + strings.Join(additions, ", ")
}

// incompleteRowsSection names the values that restored rows lack, and says how they return. It is nil if there are none.
func (r rowChangePlan) incompleteRowsSection(tables []relation.TableDifference) *answer.Section {
	lines := ops.Map(tables, func(d relation.TableDifference) answer.Text {
		return answer.Textf("The restored rows of %v lack their values of %v. The copy has no values for %v.",
			tableNameSpan(d.Table), joinLiteralNames(namesOfDroppedColumns(d)), joinLiteralNames(d.AddedColumns))
	})
	steps := restoreCard{plan: r, Preview: fromcopy.Preview{Differences: tables}}.describeRecoverySteps()
	return newSentenceSection("only_in_copy", "Only in the copy", ops.Warning, append(lines, steps...))
}
