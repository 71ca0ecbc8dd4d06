package restores

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/restore"
	"github.com/dbbot/dbbot/ops/backup/service"
	"github.com/dbbot/dbbot/ops/platform/restorepoint"
	"github.com/dbbot/dbbot/ops/tablerows"
)

const (
	maxShownChangedTables = 6 // that the card of a copy names
	maxTableButtons       = 3

	// lossSearchTimeout limits the search for missing rows. Without its result, the card offers all tables together.
	lossSearchTimeout = 3 * time.Minute
)

// copyComparison says how the live database differs from a copy. It lacks what dbbot could not compare.
type copyComparison struct {
	rowCounts restore.DataLoss
	losses    tablerows.Losses // with only the tables that get a button

	createDatabase []ops.Suggestion // if the live database no longer exists, and dbbot can restore it under its name
}

// compareWithCopy takes the tables whose rows a partial copy has, or nil.
func (t Tools) compareWithCopy(
	ctx context.Context, p rewindPlan, copyName string, copiedTables []string, progress ops.Progress,
) (compared copyComparison) {
	progress("looking for missing rows", 0, 0)
	if p.RestorePlan != nil {
		compared = t.compareWithBackup(ctx, p, copiedTables)
	}

	compared.losses = t.findLosses(ctx, p.Alias, copyName)
	return compared
}

// findLosses returns none if dbbot could not compare the copy.
func (t Tools) findLosses(ctx context.Context, database, copyName string) (none tablerows.Losses) {
	ctx, cancel := context.WithTimeout(ctx, lossSearchTimeout)
	defer cancel()

	found, err := t.FindTemporaryCopy(ctx, database, copyName)
	if err != nil {
		return none
	}
	var source backup.Backup
	if found.BackupID != "" {
		source, err = t.BackupReader.Get(ctx, database, found.BackupID)
	}
	if err != nil {
		return none
	}

	losses, err := t.Losses.FindLosses(ctx, database, copyName, found.ProviderHost, source.LastFileNode)
	if err != nil {
		return none
	}
	losses.Tables = losses.Tables[:min(len(losses.Tables), maxTableButtons)]
	losses.IsReset = losses.IsReset && !found.IsPartial // its other tables are empty
	return losses
}

// compareWithBackup compares the numbers of rows. It omits the changes that a partial copy cannot undo.
func (t Tools) compareWithBackup(ctx context.Context, p rewindPlan, copiedTables []string) (compared copyComparison) {
	preview, err := t.Restores.PreviewRestore(ctx, p.Alias, p.RestorePlan.ID, service.Destination{ReplacesLive: true})
	if err != nil {
		compared.createDatabase = t.suggestMissingDatabase(ctx, p, err)
	}
	if err != nil || preview.Current.DataLoss == nil {
		return compared
	}

	isCopied := func(table restore.TableChange) bool {
		return copiedTables == nil || slices.Contains(copiedTables, table.Name)
	}
	compared.rowCounts = *preview.Current.DataLoss
	compared.rowCounts.ChangedTables = ops.Filter(compared.rowCounts.ChangedTables, isCopied)
	return compared
}

// suggestMissingDatabase returns nil unless the reason of a refusal is that the live database was dropped.
func (t Tools) suggestMissingDatabase(ctx context.Context, p rewindPlan, refusal error) []ops.Suggestion {
	if _, isMissing := errors.AsType[*service.MissingDatabaseError](refusal); !isMissing {
		return nil
	}
	b, err := t.BackupReader.Get(ctx, p.Alias, p.RestorePlan.ID)
	if err != nil {
		return nil
	}

	offer, isOffered := errors.AsType[*ops.Error](t.offerToCreateMissingDatabase(ctx, p.Alias, b, refusal))
	if !isOffered {
		return nil
	}
	return offer.Suggestions
}

// unquoteTableName returns a name with its schema, as backups have it.
func unquoteTableName(quoted string) string { return strings.ReplaceAll(quoted, `"`, "") }

func formatQuotedName(quoted string) string {
	return strings.TrimPrefix(unquoteTableName(quoted), "public.")
}

// withoutRowCounts omits the numbers of rows if dbbot knows which rows are missing.
func (c copyComparison) withoutRowCounts() copyComparison {
	if len(c.losses.Tables) > 0 {
		c.rowCounts.ChangedTables = nil
	}
	return c
}

// describeTables begins with the missing rows for which the card has buttons.
func (c copyComparison) describeTables() []answer.Text {
	var lines []answer.Text
	switch {
	case len(c.createDatabase) > 0:
		return []answer.Text{answer.PlainText("The live database no longer exists.")}
	case c.losses.IsReset:
		const text = "Most tables were dropped or created again, as after a reset. “%s” brings back everything."
		lines = append(lines, answer.Textf(text, command.RestoreDataButtonName))
	}

	lines = append(lines, ops.Map(c.losses.Tables, describeTableLoss)...)
	if columns := ops.Map(c.losses.DroppedColumns, formatQuotedName); len(columns) > 0 {
		lines = append(lines, answer.Textf("Only the copy has the %s %v.",
			ops.Plural(len(columns), "column", "columns"), answer.LiteralNames(columns)))
	}
	lines = append(lines, answer.PrintableLines(DescribeDataLoss(c.rowCounts))...)

	if hidden := len(lines) - maxShownChangedTables; hidden > 0 {
		lines = lines[:maxShownChangedTables]
		lines = append(lines, answer.Textf("%s more have changed.", ops.FormatCount(hidden, "table")))
	}
	return lines
}

func describeTableLoss(loss tablerows.TableLoss) answer.Text {
	text := answer.Textf("%s of %v %s missing", answer.FormatGroupedCount(loss.MissingRows, "row"),
		answer.LiteralName(formatQuotedName(loss.Table)), ops.Plural(int(loss.MissingRows), "is", "are"))
	if loss.RelatedRows > 0 {
		text = answer.Textf("%v, with %s", text, answer.FormatGroupedCount(loss.RelatedRows, "related row"))
	}

	if loss.IsShortLived {
		return answer.Textf("%v. Applications often delete such rows on purpose.", text)
	}
	return answer.Textf("%v.", text)
}

// listRestoreButtons offers the table with the most probable loss first. All tables together would also bring back
// what the application has deleted on purpose, such as used tokens and finished jobs.
func (c copyComparison) listRestoreButtons(copyName, alias string) []answer.Button {
	const question = "Restore missing rows?"
	buttons := ops.Map(c.losses.Tables, func(loss tablerows.TableLoss) answer.Button {
		name := answer.ShortName(formatQuotedName(loss.Table))
		call := command.RestoreRowsInfo.Call(copyName, alias)
		call.Args[command.TableArg] = unquoteTableName(loss.Table)

		effect := "dbbot copies the rows that " + name + " lacks, and the missing rows that refer to them."
		return answer.Button{Name: "Restore " + name, Call: call, Confirm: command.NewRequestConfirm(question, effect)}
	})

	allTables := answer.Button{
		Name: command.CopyRowsBackText, ID: command.CopyRowsBackText,
		Call: command.RestoreRowsInfo.Call(copyName, alias),
		Confirm: command.NewRequestConfirm(question,
			"dbbot copies the rows that any table lacks, also those that were deleted on purpose."),
	}
	if len(buttons) > 0 {
		allTables.Name = "Restore all tables"
	}

	return slices.Insert(buttons, min(len(buttons), 1), allTables)
}

// listButtons begins with the button that most probably brings the data back.
func (t Tools) listButtons(p rewindPlan, copyName string, compared copyComparison) []answer.Button {
	rowButtons := compared.listRestoreButtons(copyName, p.Alias)
	var databaseButtons []answer.Button

	warning := command.DataLossWarning(p.Point.At)
	switch {
	case len(compared.createDatabase) > 0:
		create := compared.createDatabase[0]
		rowButtons = nil
		databaseButtons = []answer.Button{{Name: create.Name, Style: answer.Primary, Call: create.Call}}
	case p.RestorePlan != nil:
		over := command.RestoreOverInfo.Call(string(p.RestorePlan.ID), p.Alias)
		databaseButtons = []answer.Button{command.RestoreDataButton(over, warning)}
	case p.CanPutBack:
		live := command.RewindLiveInfo.Call(cmp.Or(p.Point.Name, answer.FormatExactTime(p.Point.At)), p.Alias)
		databaseButtons = []answer.Button{command.RestoreDataButton(live, warning)}
	}

	deleteCopy := []answer.Button{{Name: "Delete copy", Call: command.RewindForgetInfo.Call(copyName, p.Alias)}}
	if compared.losses.IsReset || len(rowButtons) == 0 {
		return slices.Concat(databaseButtons, rowButtons, deleteCopy)
	}

	rowButtons[0].Style = answer.Primary
	return slices.Concat(rowButtons, databaseButtons, deleteCopy)
}

// temporaryCopyView names the copy. It does not show the address, because that would open the copy to everybody in
// the channel.
func (t Tools) temporaryCopyView(view answer.View, p rewindPlan, copyName string, compared copyComparison) answer.View {
	view.Title, view.Severity = "Earlier data of "+answer.ShortName(p.Alias), max(view.Severity, ops.OK)
	kind, access := "copy", "Its address and logins are in the console of "+p.Service+"."
	if p.RestorePlan != nil {
		kind, access = "database", "It is on the same server. Connect with the same address and login, and this name."
	}
	if t.Databases[p.Alias].HasQueryLogin {
		copyArg := command.CopyArg + "=" + copyName
		access = "To read it: /db query SELECT … " + command.QuoteArg(p.Alias) + " " + copyArg + "."
	}
	if p.IsOnOtherServer {
		access = "It is on the server of restore_url."
	}
	view.Lead = answer.Textf("The data from %v is in the %s %v.",
		answer.MomentSpan(p.Point.At), kind, answer.LiteralName(copyName))
	until := answer.MomentSpan(time.Now().Add(restorepoint.TemporaryCopyTTL))
	section := answer.Section{
		ID: "copy", Title: "Copy",
		Summary: answer.Text{answer.LiteralName(copyName), {Text: ", until "}, until},
		Lines:   append(compared.describeTables(), answer.NonEmptyLines(access)...),
		Buttons: t.listButtons(p, copyName, compared),
	}
	view.AddSection(section)

	if view.Short == nil { // a copy at the provider has no report of a restore
		view.Short = answer.NewShort(ops.OK, "")
	}
	view.Short.Title, view.Short.Lead = "Restored earlier data of "+answer.ShortName(p.Alias)+" to a copy", view.Lead
	view.Short.AddParagraph(ops.NoSeverity, compared.withoutRowCounts().describeTables()...)
	view.Short.Buttons = section.Buttons
	view.Short.Notes = append(view.Short.Notes, answer.Textf("%s dbbot deletes the copy %v.", access, until))
	return view
}
