package restores_test

import (
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/backups"
	"github.com/dbbot/dbbot/commands/command"
	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/rows/fromcopy"
	"github.com/dbbot/dbbot/ops/rows/relation"
	"github.com/dbbot/dbbot/ops/testkit"
)

func newLosses(tables ...string) (losses fromcopy.Losses) {
	for _, name := range tables {
		losses.Tables = append(losses.Tables, fromcopy.TableLoss{Table: "public." + name, MissingRows: 213})
		table := fromcopy.DifferingTable{CopiedRows: 900, AreValuesCompared: true}
		table.Table = "public." + name
		table.MissingRows = 213
		losses.Differing = append(losses.Differing, table)
	}
	return losses
}

func joinButtonNames(buttons []answer.Button) string {
	return strings.Join(ops.Map(buttons, func(button answer.Button) string { return button.Name }), ", ")
}

func listSectionButtons(view answer.View) (buttons []answer.Button) {
	for _, part := range view.Parts {
		if part.Section != nil {
			buttons = append(buttons, part.Section.Buttons...)
		}
	}
	return buttons
}

// Each card also gets the button for its plan.
func TestCardOfACopyHasAtMostThreeButtonsOfItsOwn(t *testing.T) {
	const differences = command.ShowDifferencesButtonName
	const older = backups.TryOlderBackupButtonName
	change := func(apply func(*fromcopy.Losses)) fakeDifferences {
		losses := newLosses("lines", "carts", "tags", "notes")
		apply(&losses)
		return fakeDifferences{losses: losses}
	}

	for _, tt := range []struct {
		name        string
		differences fakeDifferences
		want        []string
	}{
		{"missing rows", change(func(*fromcopy.Losses) {}), []string{"Restore lines", differences, older}},
		{
			"new rows",
			change(func(l *fromcopy.Losses) { l.Tables[0].NewRows = 142 }),
			[]string{"Restore lines", differences, older},
		},
		{
			"recreated rows",
			change(func(l *fromcopy.Losses) { l.Tables[0].RecreatedRows = 142 }),
			[]string{differences, "Restore lines", older},
		},
		{
			"emptied",
			change(func(l *fromcopy.Losses) { l.IsEmptied = true }),
			[]string{"Restore all tables", differences, "Replace data"},
		},
		{
			"emptied and seeded",
			change(func(l *fromcopy.Losses) {
				l.IsEmptied = true
				l.Tables[3].RecreatedRows = 1
			}),
			[]string{differences, "Restore all tables", "Replace data"},
		},
		{"reset", change(func(l *fromcopy.Losses) { l.IsReset = true }), []string{"Replace data", differences, older}},
		{"only changed values", withDifferingTables(newChangedTable("carts", 1)), []string{older, differences}},
		{"no difference", fakeDifferences{}, []string{older, differences}},
		{
			"a dropped table",
			fakeDifferences{losses: fromcopy.Losses{DroppedTables: []string{"public.tags"}}},
			[]string{"Restore tags", differences, older},
		},
		{
			"not compared",
			fakeDifferences{allErr: ops.ErrUnavailable},
			[]string{"Restore missing rows", differences, "Replace data"},
		},
	} {
		_, card := createComparedCopy(t, tt.differences)
		want := strings.Join(tt.want, ", ")
		if got := joinButtonNames(card.Buttons); got != want {
			t.Errorf("%s: buttons = %s, want %s", tt.name, got, want)
		}
	}
}

func TestDifferencesHaveTheOtherButtonsOfTheCard(t *testing.T) {
	tools, _ := createComparedCopy(t, fakeDifferences{losses: newLosses("lines", "carts")})
	buttons := listSectionButtons(*Ask(t, tools, command.UnrestrictedAsker, "restore copy="+comparedCopy).Short)

	const want = "Show lines, Show carts, Restore lines, Restore all tables, Restore carts, " +
		"Try the backup before, Replace data, Delete copy"
	if got := joinButtonNames(buttons); got != want {
		t.Fatalf("buttons = %s, want %s", got, want)
	}
	if buttons[3].ID != command.CopyRowsBackText || buttons[6].Confirm == nil {
		t.Errorf("got %+v, want the id of all tables, and a question before the replacement", buttons)
	}
}

func TestCardAdvisesOlderDataOnlyIfThereIsSome(t *testing.T) {
	for name, differences := range map[string]fakeDifferences{
		"changed values":    withDifferingTables(newChangedTable("carts", 1)),
		"uncompared values": {valuesErr: ops.ErrUnavailable},
		"missing rows":      {losses: newLosses("lines")},
	} {
		for _, count := range []int{1, 2} {
			stored := NightlyBackups()
			stored.Backups = stored.Backups[:count]

			_, card := createCopyFromStore(t, stored, differences)
			text := strings.Join(strings.Fields(card.FormatText()), " ")
			if want := count > 1; strings.Contains(text, "try older data") != want {
				t.Errorf("%s, %d backups: want the advice: %t, got:\n%s", name, count, want, text)
			}
		}
	}
}

func TestDifferencesEndWithTheReplacementIfNothingIsLost(t *testing.T) {
	const redLast = "Delete copy, Replace data"
	stored := NightlyBackups()
	stored.Backups = stored.Backups[:1]

	for name, tt := range map[string]struct {
		losses fromcopy.Losses
		want   string
	}{
		"no difference":   {fromcopy.Losses{}, redLast},
		"only new rows":   {fromcopy.Losses{Grown: []relation.ChangedTable{{Table: "public.log"}}}, redLast},
		"not compared":    {fromcopy.Losses{Uncompared: []fromcopy.UncomparedTable{{Table: "public.log"}}}, redLast},
		"a dropped table": {fromcopy.Losses{DroppedTables: []string{"public.log"}}, "Replace data, Delete copy"},
	} {
		tools, _ := createCopyFromStore(t, stored, fakeDifferences{losses: tt.losses})
		view := Ask(t, tools, command.UnrestrictedAsker, "restore copy="+comparedCopy).Short
		if got := joinButtonNames(listSectionButtons(*view)); got != tt.want {
			t.Errorf("%s: buttons = %s, want %s", name, got, tt.want)
		}
	}
}

func TestFailedComparisonStillOffersTheWholeCopy(t *testing.T) {
	tools, card := createComparedCopy(t, fakeDifferences{allErr: &ops.Error{Message: "The disk is full."}})
	expectText(t, card.FormatText(), "dbbot has not compared the rows of the copy. The disk is full.")

	call, err := tools.CommandSet().ParseLine("restore copy=" + comparedCopy)
	testkit.FailOnError(t, err)
	_, err = call.Answer(t.Context(), command.UnrestrictedAsker, call.Targets)

	names := ops.Map(ops.ExplainError(err, "").Suggestions, func(s ops.Suggestion) string { return s.Name })
	if want := []string{"Try the backup before", "Replace data", "Delete copy"}; !slices.Equal(names, want) {
		t.Errorf("suggestions = %q, want %q", names, want)
	}
}

func TestCardAndExampleLeaveOutTimesOfActivity(t *testing.T) {
	tickets := newChangedTable("tickets", 2)
	updatedAt := relation.ChangedColumn{Name: "updatedAt", Rows: 40, IsActivityTime: true}
	tickets.ChangedColumns = append(tickets.ChangedColumns, updatedAt)

	tools, card := createComparedCopy(t, withDifferingTables(tickets))
	expectText(t, card.FormatText(), "Values have changed: tickets.column_0 in 7 rows, tickets.column_1 in 7 rows.")
	table := Ask(t, tools, command.UnrestrictedAsker, "restore copy="+comparedCopy).Short.FormatText()
	expectText(t, table, `"columns=column_0,column_1" where <condition>`)
	expectText(t, table, "updatedAt has changed in 40")

	tickets.ChangedColumns = []relation.ChangedColumn{updatedAt}
	_, card = createComparedCopy(t, withDifferingTables(tickets))
	expectText(t, card.FormatText(), "Values have changed: tickets.updatedAt in 40 rows.")
}

func TestDifferencesNameATypeThatCannotHoldTheOldValues(t *testing.T) {
	tickets := newChangedTable("tickets", 1)
	tickets.NarrowedColumns = []relation.NarrowedColumn{{Name: "column_0", OldType: "numeric", NewType: "real"}}

	tools, _ := createComparedCopy(t, withDifferingTables(tickets))
	table := Ask(t, tools, command.UnrestrictedAsker, "restore copy="+comparedCopy).Short.FormatText()
	expectText(t, table, "Its type has changed from numeric to real, which cannot hold all old values.")
}

// failingBackupReader cannot read single backups.
type failingBackupReader struct {
	backups.BackupReader
	err error
}

func (f failingBackupReader) Get(context.Context, string, backup.ID) (backup.Backup, error) {
	return backup.Backup{}, f.err
}

func TestComparisonSaysWhyItLacksTheBackupUnlessThatWasDeleted(t *testing.T) {
	for err, isNamed := range map[*ops.Error]bool{
		{Message: "The manifest is damaged."}:                      true,
		{Message: "There is no backup.", Cause: backup.ErrMissing}: false,
	} {
		tools, _ := createComparedCopy(t, fakeDifferences{})
		tools.BackupReader = failingBackupReader{tools.BackupReader, err}

		view := Ask(t, tools, command.UnrestrictedAsker, "restore copy="+comparedCopy).Short
		text := strings.Join(strings.Fields(view.FormatText()), " ")
		if strings.Contains(text, err.Message) != isNamed {
			t.Errorf("want %q: %t, got:\n%s", err.Message, isNamed, text)
		}
	}
}
