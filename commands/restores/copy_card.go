package restores

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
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
	losses    []tablerows.TableLoss // the most probable first
}

// compareWithCopy takes the tables whose rows a partial copy has, or nil.
func (t Tools) compareWithCopy(
	ctx context.Context, p rewindPlan, copyName string, copiedTables []string, progress ops.Progress,
) (compared copyComparison) {
	progress("looking for missing rows", 0, 0)
	if p.RestorePlan != nil {
		compared.rowCounts = t.compareWithBackup(ctx, p, copiedTables)
	}

	compared.losses = t.listLosses(ctx, p.Alias, copyName)
	return compared
}

// listLosses returns the tables that get a button, or none if dbbot could not compare the copy.
func (t Tools) listLosses(ctx context.Context, database, copyName string) []tablerows.TableLoss {
	if t.Losses == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, lossSearchTimeout)
	defer cancel()

	found, err := t.FindTemporaryCopy(ctx, database, copyName)
	if err != nil {
		return nil
	}
	losses, err := t.Losses.ListLosses(ctx, database, copyName, found.ProviderHost)
	if err != nil {
		return nil
	}
	return losses[:min(len(losses), maxTableButtons)]
}

// compareWithBackup returns a zero DataLoss if the databases could not be compared. It omits the changes that a
// partial copy cannot undo.
func (t Tools) compareWithBackup(ctx context.Context, p rewindPlan, copiedTables []string) restore.DataLoss {
	preview, err := t.Restores.PreviewRestore(ctx, p.Alias, p.RestorePlan.ID, service.Destination{ReplacesLive: true})
	if err != nil || preview.Current.DataLoss == nil {
		return restore.DataLoss{}
	}

	loss := *preview.Current.DataLoss
	isCopied := func(table restore.TableChange) bool {
		return copiedTables == nil || slices.Contains(copiedTables, table.Name)
	}
	loss.ChangedTables = ops.Filter(loss.ChangedTables, isCopied)
	return loss
}

// unquoteTableName returns a name with its schema, as backups have it.
func unquoteTableName(quoted string) string { return strings.ReplaceAll(quoted, `"`, "") }

func formatLostTable(loss tablerows.TableLoss) string {
	return strings.TrimPrefix(unquoteTableName(loss.Table), "public.")
}

// withoutRowCounts omits the numbers of rows if dbbot knows which rows are missing.
func (c copyComparison) withoutRowCounts() copyComparison {
	if len(c.losses) > 0 {
		c.rowCounts.ChangedTables = nil
	}
	return c
}

// describeTables begins with the missing rows for which the card has buttons.
func (c copyComparison) describeTables() []answer.Text {
	lines := ops.Map(c.losses, describeTableLoss)
	lines = append(lines, answer.PrintableLines(DescribeDataLoss(c.rowCounts))...)

	if hidden := len(lines) - maxShownChangedTables; hidden > 0 {
		lines = lines[:maxShownChangedTables]
		lines = append(lines, answer.Textf("%s more have changed.", ops.FormatCount(hidden, "table")))
	}
	return lines
}

func describeTableLoss(loss tablerows.TableLoss) answer.Text {
	text := answer.Textf("%s of %v %s missing", answer.FormatGroupedCount(loss.MissingRows, "row"),
		answer.LiteralName(formatLostTable(loss)), ops.Plural(int(loss.MissingRows), "is", "are"))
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
	buttons := ops.Map(c.losses, func(loss tablerows.TableLoss) answer.Button {
		name := answer.ShortName(formatLostTable(loss))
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

	buttons = slices.Insert(buttons, min(len(buttons), 1), allTables)
	buttons[0].Style = answer.Primary
	return buttons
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
	}
	if t.Losses != nil {
		section.Buttons = compared.listRestoreButtons(copyName, p.Alias)
	}
	var putBack ops.CommandCall
	switch {
	case p.RestorePlan != nil:
		putBack = command.RestoreOverInfo.Call(string(p.RestorePlan.ID), p.Alias)
	case p.CanPutBack:
		putBack = command.RewindLiveInfo.Call(cmp.Or(p.Point.Name, answer.FormatExactTime(p.Point.At)), p.Alias)
	}
	if !putBack.IsZero() {
		section.Buttons = append(section.Buttons,
			command.RestoreDataButton(putBack, command.DataLossWarning(p.Point.At)))
	}
	deleteCopy := answer.Button{Name: "Delete copy", Call: command.RewindForgetInfo.Call(copyName, p.Alias)}
	section.Buttons = append(section.Buttons, deleteCopy)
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
