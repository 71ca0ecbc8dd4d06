package restores

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/backups"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/platform/restorepoint"
	"github.com/dbbot/dbbot/ops/rows/fromcopy"
)

// The card of a copy has at most three buttons of its own: the step that most probably brings the data back, the
// differences, and older data or the whole database. The differences have the others.

// listButtons returns the buttons of a copy's card. The first is green only with evidence.
func listButtons(p rewindPlan, copyName string, compared copyComparison) []answer.Button {
	compared.missing.CopyOf = command.CopyOf{CopyName: copyName, Database: p.Alias}
	if len(compared.createDatabase) > 0 {
		create := compared.createDatabase[0]
		return []answer.Button{
			{Name: create.Name, Style: answer.Primary, Call: create.Call},
			newDeleteCopyButton(compared.missing.CopyOf),
		}
	}

	var replace []answer.Button
	switch {
	case p.RestorePlan != nil:
		replace = append(replace, newReplaceByBackupButton(p.Alias, p.RestorePlan.ID, p.Point.At))
	case p.CanPutBack:
		replace = append(replace, newReplaceByPointButton(p.Alias, p.Point))
		compared.missing.Point = formatPoint(p.Point)
	}
	return compared.chooseButtons(replace)
}

// chooseButtons takes the button that replaces the whole database, if there is one.
func (c copyComparison) chooseButtons(replace []answer.Button) []answer.Button {
	differences := []answer.Button{c.missing.NewDifferencesButton()}
	if repair := c.findRepair(); repair.line != nil {
		return slices.Concat(repair.buttons, differences)
	}
	earlier := slices.Clone(c.earlierButtons)
	rows := []answer.Button{c.chooseRowButton()}

	// After a failed comparison, the differences may fail as well.
	last := earlier
	if len(replace) > 0 && (c.missing.IsEmptied || !c.isCompared) {
		last = replace
	}

	switch {
	case c.missing.IsReset && len(replace) > 0:
		return slices.Concat(replace, differences, earlier)
	case c.hasNoLostRows(): // the first buttons of the differences would overwrite values
		if c.isUnchanged() && len(earlier) > 0 {
			earlier[0].Style = answer.Primary
		}
		return slices.Concat(earlier, differences)
	case c.mayDoubleRows():
		return slices.Concat(differences, rows, last)
	case c.hasNamedLoss():
		rows[0].Style = answer.Primary
	}
	return slices.Concat(rows, differences, last)
}

func (c copyComparison) chooseRowButton() answer.Button {
	if len(c.missing.DroppedTables) > 0 && !c.missing.HasLostRows() && !c.missing.IsReset {
		return c.missing.NewTableButton(c.missing.DroppedTables[0])
	}
	return c.missing.ListButtons()[0]
}

// mayDoubleRows reports whether the first button for rows would restore some that the application has created again.
func (c copyComparison) mayDoubleRows() bool {
	restored := c.missing.Tables
	if !c.missing.IsEmptied {
		restored = restored[:min(len(restored), 1)]
	}
	return slices.ContainsFunc(restored, func(loss fromcopy.TableLoss) bool { return loss.RecreatedRows > 0 })
}

// hasNamedLoss reports whether an alarm or the person has named the first table that the card offers.
func (c copyComparison) hasNamedLoss() bool {
	if c.missing.HasLostRows() {
		return c.missing.IsNamed(c.missing.Tables[0].Table)
	}
	return len(c.missing.DroppedTables) > 0 && c.missing.IsNamed(c.missing.DroppedTables[0])
}

func newDeleteCopyButton(of command.CopyOf) answer.Button {
	return answer.Button{Name: "Delete copy", Call: command.RewindForgetInfo.Call(of.CopyName, of.Database)}
}

func newReplaceByBackupButton(database string, id backup.ID, started time.Time) answer.Button {
	over := command.RestoreOverInfo.Call(string(id), database)
	return command.RestoreDataButton(over, command.DataLossWarning(started))
}

func newReplaceByPointButton(database string, point restorepoint.Point) answer.Button {
	live := command.RewindLiveInfo.Call(formatPoint(point), database)
	return command.RestoreDataButton(live, command.DataLossWarning(point.At))
}

func formatPoint(point restorepoint.Point) string {
	return cmp.Or(point.Name, answer.FormatExactTime(point.At))
}

// wholeCopyOffer has what people can do with a copy as a whole.
type wholeCopyOffer struct {
	text    answer.Text
	buttons []answer.Button
}

// listButtonsWithRedLast is for a copy in which dbbot has found nothing to bring back.
func (w *wholeCopyOffer) listButtonsWithRedLast() []answer.Button {
	isRed := func(button answer.Button) bool { return button.Style == answer.Danger }
	others := slices.DeleteFunc(slices.Clone(w.buttons), isRed)
	return append(others, ops.Filter(w.buttons, isRed)...)
}

// offerWholeCopy takes the point of a provider's copy, because the provider does not record it. It may be empty.
func (t Tools) offerWholeCopy(ctx context.Context, found comparableCopy, typedPoint string) wholeCopyOffer {
	var offer wholeCopyOffer
	if found.BackupID != "" && !found.IsPartial { // only the card of a partial copy knows its tables
		for _, older := range backups.ListOlderBackups(ctx, t.BackupReader, found.Alias, found.BackupID).Buttons() {
			offer.add(older, answer.Textf("“%s” replaces this copy.", older.Name))
		}
	}

	effect := answer.Textf("“%s” takes the whole database back.", command.RestoreDataButtonName)
	switch source := found.source.Value; {
	case source.ID != "":
		offer.add(newReplaceByBackupButton(found.Alias, source.ID, source.Started), effect)
	case found.BackupID == "" && typedPoint != "":
		past, point, err := t.findProviderPoint(ctx, wantedPoint{ops.Target{Database: found.Alias}, typedPoint})
		if err != nil {
			offer.text = answer.Textf("dbbot cannot offer “%s”. %v",
				command.RestoreDataButtonName, command.DescribeCause(err, found.Service))
		} else if past.NoRestoreReason == "" {
			offer.add(newReplaceByPointButton(found.Alias, point), effect)
		}
	}

	until := answer.Textf("dbbot deletes the copy %v.", answer.MomentSpan(found.deleteAt))
	offer.add(newDeleteCopyButton(found.copyOf()), until)
	return offer
}

func (w *wholeCopyOffer) add(button answer.Button, sentence answer.Text) {
	w.buttons = append(w.buttons, button)
	w.text = answer.JoinTexts(" ", w.text, sentence)
}

// toSuggestions converts buttons for an error. A red button keeps its question.
func toSuggestions(buttons []answer.Button) []ops.Suggestion {
	return ops.Map(buttons, func(button answer.Button) ops.Suggestion {
		suggestion := ops.Suggestion{Name: button.Name, Call: button.Call}
		if button.Style == answer.Danger {
			suggestion.Warning = button.Confirm.Text
		}
		return suggestion
	})
}
