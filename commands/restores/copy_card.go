package restores

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/backups"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup/restore"
	"github.com/dbbot/dbbot/ops/backup/service"
	"github.com/dbbot/dbbot/ops/platform/restorepoint"
	"github.com/dbbot/dbbot/ops/rows/fromcopy"
	"github.com/dbbot/dbbot/ops/rows/relation"
)

const (
	maxShownChangedTables = 6 // that the card of a copy names

	// lossSearchTimeout limits the search for missing rows. Without its result, the card offers all tables together.
	lossSearchTimeout = 3 * time.Minute
)

// copyComparison says how the live database differs from a copy. It lacks what dbbot could not compare.
type copyComparison struct {
	rowCounts restore.DataLoss
	missing   comparedCopy
	migration laterMigration

	isCompared    bool  // missing is complete
	comparisonErr error // why it is not; nil if dbbot has not tried

	earlierData    answer.Text // may be nil
	earlierButtons []answer.Button
	earlierNote    answer.Text // what the older backup does to the disk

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

	compared.comparisonErr = t.addLosses(ctx, &compared, p.Alias, copyName)
	compared.missing.MissingRows = compared.missing.PreferNamedTables(t.listNamedTables(ctx, p))
	compared.migration = p.Migration
	if compared.findRepair().line == nil { // otherwise the person wants just this copy
		t.addEarlierData(ctx, &compared, p)
	}
	return compared
}

// addEarlierData finds the backup before that of the copy, or the day before at the provider.
func (t Tools) addEarlierData(ctx context.Context, compared *copyComparison, p rewindPlan) {
	if p.RestorePlan != nil {
		older := backups.ListOlderBackups(ctx, t.BackupReader, p.Alias, p.RestorePlan.ID)
		compared.earlierData, compared.earlierButtons = older.Describe(), older.Buttons()
		if len(compared.earlierButtons) > 0 {
			if len(p.RestorePlan.Tables) > 0 {
				tables := strings.Join(p.RestorePlan.Tables, ",")
				compared.earlierButtons[0].Call.Args[command.CopiedTablesArg] = tables
			}
			effect := answer.Textf("“%s” replaces this copy.", backups.TryOlderBackupButtonName)
			room := t.describeRoomForCopy(ctx, ops.Target{Database: p.Alias}, compared.earlierButtons[0])
			compared.earlierNote = answer.JoinTexts(" ", append([]answer.Text{effect}, room...)...)
		}
		return
	}

	dayBefore := command.BackupBeforeInfo.DatabaseCall(p.Alias)
	dayBefore.Args[command.AgoArg.Name] = p.Point.At.Add(-answer.DayDuration).UTC().Format(command.PointTimeFormat)
	compared.earlierButtons = []answer.Button{{Name: "Try the day before", Call: dayBefore}}
}

// addLosses compares the rows and values of a copy.
func (t Tools) addLosses(ctx context.Context, compared *copyComparison, database, copyName string) error {
	found, err := t.FindTemporaryCopy(ctx, database, copyName)
	if err != nil {
		return err
	}
	readable, err := t.addBackupToCopy(ctx, found)
	if err != nil {
		return err
	}
	missing, err := t.compareValuesOrKeys(ctx, readable, "")
	if err != nil {
		return err
	}

	compared.missing = missing
	compared.isCompared = true
	compared.rowCounts.DroppedTables = nil // the losses have them
	compared.rowCounts.MissingTables = ops.Filter(compared.rowCounts.MissingTables, func(name string) bool {
		return !slices.ContainsFunc(missing.Renamed, func(rename relation.Rename) bool {
			return command.FormatQuotedName(rename.New) == command.FormatQuotedName(name)
		})
	})
	return nil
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

// withoutRowCounts omits the numbers of rows if dbbot knows which rows are missing.
func (c copyComparison) withoutRowCounts() copyComparison {
	if c.isCompared {
		c.rowCounts.ChangedTables = nil
	}
	return c
}

// describeTables begins with the changes of a named migration, and then the missing rows.
func (c copyComparison) describeTables() []answer.Text {
	lines := answer.NonEmptyTexts(c.findRepair().line)
	switch {
	case len(c.createDatabase) > 0:
		return []answer.Text{answer.PlainText("The live database no longer exists.")}
	case c.missing.IsReset:
		const text = "Most tables were dropped or created again, as after a reset. “%s” brings back everything."
		lines = append(lines, answer.Textf(text, command.RestoreDataButtonName))
	}

	lines = append(lines, c.missing.DescribeTables()...)
	for _, rename := range c.missing.Renamed {
		lines = append(lines, answer.Textf("%v is now called %v.",
			answer.LiteralName(command.FormatQuotedName(rename.Old)),
			answer.LiteralName(command.FormatQuotedName(rename.New))))
	}
	if tables := ops.Map(c.missing.DroppedTables, command.FormatQuotedName); len(tables) > 0 && !c.missing.IsReset {
		const text = "Only the copy has the %s %v. Rows can return after a migration has created %s again."
		lines = append(lines, answer.Textf(text, ops.Plural(len(tables), "table", "tables"),
			answer.LiteralNames(tables), ops.Plural(len(tables), "it", "them")))
	}
	if columns := ops.Map(c.missing.DroppedColumns, command.FormatQuotedName); len(columns) > 0 {
		lines = append(lines, answer.Textf("Only the copy has the %s %v.",
			ops.Plural(len(columns), "column", "columns"), answer.LiteralNames(columns)))
	}
	lines = append(lines, answer.PrintableLines(DescribeDataLoss(c.rowCounts))...)

	if hidden := len(lines) - maxShownChangedTables; hidden > 0 {
		lines = lines[:maxShownChangedTables]
		lines = append(lines, answer.Textf("%s more have changed.", ops.FormatCount(hidden, "table")))
	}
	if !c.missing.IsReset {
		lines = append(lines, c.describeValues()...)
	}
	if c.hasNoLostRows() {
		lines = append(lines, c.describeNoLoss())
	}

	isClear := c.hasNamedLoss() || c.missing.IsReset || c.missing.IsEmptied
	if c.missing.HasLostRows() && !isClear && len(c.earlierButtons) > 0 {
		lines = append(lines, answer.PlainText("Are these the rows that you miss? If not, try older data."))
	}
	if c.hasNoLostRows() && c.earlierData != nil {
		lines = append(lines, c.earlierData)
	}
	return lines
}

// describeValues names the changed columns, and says which values dbbot has not compared.
func (c copyComparison) describeValues() []answer.Text {
	switch {
	case c.comparisonErr != nil:
		cause := command.DescribeCause(c.comparisonErr, "The database")
		return []answer.Text{answer.Textf("dbbot has not compared the rows of the copy. %v", cause)}
	case !c.isCompared:
		return answer.NonEmptyLines("dbbot has not compared the rows of the copy.")
	case !c.missing.hasValues:
		return answer.NonEmptyLines(c.missing.explainMissingValues())
	}

	lines := answer.NonEmptyTexts(c.missing.DescribeChangedValues(), DescribeUnreadBackup(c.missing.backupFault))
	large := ops.Filter(c.missing.Differing, func(t fromcopy.DifferingTable) bool { return !t.AreValuesCompared })
	if len(large) == 0 {
		return lines
	}

	names := ops.Map(large, func(t fromcopy.DifferingTable) string { return command.FormatQuotedName(t.Table) })
	const text = "The values of %v were not compared, because that takes long."
	return append(lines, answer.Textf(text, answer.LiteralNames(names)))
}

// isUnchanged reports whether dbbot has compared all rows and values, and the copy has nothing that is lost.
func (c copyComparison) isUnchanged() bool {
	mayHaveLostValues := func(t fromcopy.DifferingTable) bool {
		return t.ChangedRows > 0 || !t.AreValuesCompared || len(t.DroppedColumns) > 0
	}
	isComplete := c.missing.hasValues && len(c.missing.Uncompared)+len(c.missing.withoutRows) == 0
	return c.hasNoLostRows() && isComplete && !slices.ContainsFunc(c.missing.Differing, mayHaveLostValues)
}

// hasNoLostRows is false if dbbot could not compare the copy, or if it lacks the rows of some tables.
func (c copyComparison) hasNoLostRows() bool {
	hasShrunk := func(table fromcopy.UncomparedTable) bool { return table.FewerRows > 0 }
	isComplete := c.isCompared && !c.missing.isPartial && !slices.ContainsFunc(c.missing.Uncompared, hasShrunk)
	return isComplete && !c.missing.HasLostRows() && !c.missing.IsReset && len(c.missing.DroppedTables) == 0
}

// describeNoLoss claims nothing about the tables that dbbot has not compared.
func (c copyComparison) describeNoLoss() answer.Text {
	text := answer.PlainText("No row of this copy is missing")
	if len(c.missing.Tables) > 0 {
		text = answer.PlainText("No other row of this copy is missing")
	}

	names := ops.Map(c.missing.Uncompared, func(t fromcopy.UncomparedTable) string {
		return command.FormatQuotedName(t.Table)
	})
	names = append(names, ops.Map(c.missing.withoutRows.ListNames(), command.FormatQuotedName)...)
	if len(names) > 0 {
		text = answer.Textf("%v, but dbbot could not compare %v", text, answer.LiteralNames(names))
	}
	if c.isUnchanged() {
		return answer.Textf("%v. If rows are lost, that happened earlier.", text)
	}
	if len(c.earlierButtons) > 0 {
		text = answer.Textf("%v. If you miss rows, try older data", text)
	}
	return answer.Textf("%v. For wrong values, look at the differences.", text)
}

// temporaryCopyView names the copy. It does not show the address, because that would open the copy to everybody in
// the channel.
func (t Tools) temporaryCopyView(view answer.View, p rewindPlan, copyName string, compared copyComparison) answer.View {
	view.Title, view.Severity = "Earlier data of "+answer.ShortName(p.Alias), max(view.Severity, ops.OK)
	kind, access := "copy", "Its address and logins are in the console of "+p.Service+"."
	if p.RestorePlan != nil {
		kind = "database"
		access = "It is on the same server, under this name. Only its owner and dbbot can connect."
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
		Buttons: listButtons(p, copyName, compared),
	}
	view.AddSection(section)

	if view.Short == nil { // a copy at the provider has no report of a restore
		view.Short = answer.NewShort(ops.OK, "")
	}
	view.Short.Title, view.Short.Lead = "Restored earlier data of "+answer.ShortName(p.Alias)+" to a copy", view.Lead
	view.Short.AddParagraph(ops.NoSeverity, compared.withoutRowCounts().describeTables()...)
	view.Short.Buttons = section.Buttons
	view.Short.Notes = append(view.Short.Notes, answer.Textf("%s dbbot deletes the copy %v.", access, until))
	offersOlderBackup := slices.ContainsFunc(section.Buttons, func(button answer.Button) bool {
		return button.Name == backups.TryOlderBackupButtonName
	})
	if offersOlderBackup {
		view.Short.Notes = append(view.Short.Notes, compared.earlierNote)
	}
	return view
}
