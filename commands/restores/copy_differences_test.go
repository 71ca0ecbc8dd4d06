package restores_test

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/backups"
	"github.com/dbbot/dbbot/commands/command"
	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/commands/restores"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup/service"
	"github.com/dbbot/dbbot/ops/rows/fromcopy"
	"github.com/dbbot/dbbot/ops/rows/relation"
	"github.com/dbbot/dbbot/ops/testkit"
)

const (
	comparedBackup = "orders-20261123-030000-7f3a"
	comparedCopy   = "orders_20261123_030000_7f3a"
)

// fakeDifferences answers for all tables, or for the selected one.
type fakeDifferences struct {
	losses            fromcopy.Losses
	valuesErr, allErr error
}

func (f fakeDifferences) FindLosses(
	_ context.Context, _, _, _ string, _ int64, scope fromcopy.Scope,
) (fromcopy.Losses, error) {
	if scope.WithValues && f.valuesErr != nil {
		return fromcopy.Losses{}, f.valuesErr
	}

	losses := f.losses
	losses.Differing = ops.Filter(losses.Differing, func(table fromcopy.DifferingTable) bool {
		return scope.Table == "" || scope.Table == table.Table
	})
	losses.ComparedTables += len(losses.Differing)
	return losses, f.allErr
}

func newChangedTable(name string, columns int) fromcopy.DifferingTable {
	table := fromcopy.DifferingTable{CopiedRows: 50, AreValuesCompared: true}
	table.Table = "public." + name
	table.ChangedRows = 7
	for i := range columns {
		column := relation.ChangedColumn{Name: fmt.Sprint("column_", i), Rows: 7}
		table.ChangedColumns = append(table.ChangedColumns, column)
	}
	return table
}

func withDifferingTables(tables ...fromcopy.DifferingTable) fakeDifferences {
	return fakeDifferences{losses: fromcopy.Losses{Differing: tables}}
}

// createComparedCopy returns the short form of the copy's card.
func createComparedCopy(t *testing.T, differences fakeDifferences) (restores.Tools, answer.View) {
	t.Helper()
	return createCopyFromStore(t, NightlyBackups(), differences)
}

func createCopyFromStore(
	t *testing.T, stored service.StoreContents, differences fakeDifferences,
) (restores.Tools, answer.View) {
	t.Helper()
	_, tools := restoreTools(stored)
	tools.Losses = differences

	change := ParseChange(t, tools, "restore copy "+comparedBackup+" orders")
	planned, err := change.Plan(t.Context())
	testkit.FailOnError(t, err)
	view, err := change.Run(t.Context(), SampleRequest, planned.Plan, IgnoreProgress)
	testkit.FailOnError(t, err)
	return tools, *view.Short
}

func findButton(card answer.View, name string) (answer.Button, bool) {
	return ops.Find(card.Buttons, func(b answer.Button) bool { return b.Name == name })
}

func TestOlderBackupIsGreenOnlyIfAllValuesAreEqual(t *testing.T) {
	tooLarge := fromcopy.DifferingTable{TableDifference: relation.TableDifference{Table: "public.events"}}
	withoutKey := fromcopy.Losses{Uncompared: []fromcopy.UncomparedTable{{Table: "public.log"}}}

	for wantText, tt := range map[string]struct {
		differences fakeDifferences
		isGreen     bool
	}{
		"No row of this copy is missing.":        {isGreen: true},
		"Values have changed: carts.column_0 in": {differences: withDifferingTables(newChangedTable("carts", 1))},
		"The values of events were not compared": {differences: withDifferingTables(tooLarge)},
		"dbbot could not compare the values":     {differences: fakeDifferences{valuesErr: ops.ErrUnavailable}},
		"dbbot has not compared the rows":        {differences: fakeDifferences{allErr: ops.ErrUnavailable}},
		"but dbbot could not compare log":        {differences: fakeDifferences{losses: withoutKey}},
	} {
		_, card := createComparedCopy(t, tt.differences)
		if text := strings.Join(strings.Fields(card.FormatText()), " "); !strings.Contains(text, wantText) {
			t.Errorf("want %q in:\n%s", wantText, text)
		}

		older, _ := findButton(card, backups.TryOlderBackupButtonName)
		if isGreen := older.Style == answer.Primary; isGreen != tt.isGreen {
			t.Errorf("%s: the older backup is green: %v, want %v", wantText, isGreen, tt.isGreen)
		}
		if _, isOffered := findButton(card, command.ShowDifferencesButtonName); !isOffered {
			t.Errorf("%s: got the buttons %v, want one for the differences", wantText, ListButtons(card))
		}
	}
}

func TestCardPointsToOlderDataOnlyIfTheCopyCannotHelp(t *testing.T) {
	shrunk := []fromcopy.UncomparedTable{{Table: "public.log", Reason: "it has no primary key", FewerRows: 5}}
	renamed := []relation.Rename{{Old: "public.coupons", New: "public.vouchers"}}

	for _, tt := range []struct {
		differences    fakeDifferences
		want, unwanted string
	}{
		{fakeDifferences{}, "that happened earlier", "look at the differences"},
		{withDifferingTables(newChangedTable("carts", 1)), "look at the differences", "that happened earlier"},
		{fakeDifferences{valuesErr: ops.ErrUnavailable}, "look at the differences", "that happened earlier"},
		{fakeDifferences{losses: fromcopy.Losses{Uncompared: shrunk}}, "log has 5 rows fewer", "No row of this"},
		{fakeDifferences{losses: fromcopy.Losses{Renamed: renamed}}, "coupons is now called vouchers", "not in the"},
	} {
		_, card := createComparedCopy(t, tt.differences)
		text := strings.Join(strings.Fields(card.FormatText()), " ")
		if !strings.Contains(text, tt.want) || strings.Contains(text, tt.unwanted) {
			t.Errorf("want %q and no %q in:\n%s", tt.want, tt.unwanted, text)
		}
	}
}

func TestButtonsReachEveryChangedColumnOfEveryTable(t *testing.T) {
	var tables []fromcopy.DifferingTable
	for i := range 23 {
		tables = append(tables, newChangedTable(fmt.Sprint("table_", i), 1+i))
	}
	tools, card := createComparedCopy(t, withDifferingTables(tables...))

	reached := map[string]bool{}
	queue := card.Buttons
	for ; len(queue) > 0; queue = queue[1:] {
		line := command.FormatCall(queue[0].Call)
		isNew := !reached[line]
		reached[line] = true
		if !isNew || queue[0].Call.Path != command.BackupBeforeInfo.Path {
			continue
		}

		for _, part := range Ask(t, tools, command.UnrestrictedAsker, line).Short.Parts {
			queue = append(queue, part.Section.Buttons...)
		}
	}

	for _, table := range tables {
		for _, column := range table.ChangedColumns {
			want := fmt.Sprintf("restore rows %s orders %s columns=%s", comparedCopy, table.Table, column.Name)
			if !reached[want] {
				t.Errorf("no button leads to %s", want)
			}
		}
	}
}

func TestQuestionAboutDifferencesRefusesWithTheCause(t *testing.T) {
	tools, _ := createComparedCopy(t, withDifferingTables(newChangedTable("carts", 1)))

	for line, want := range map[string]string{
		"restore orders copy=other":                          "There is no copy other of orders.",
		"restore orders table=carts":                         "Name the copy",
		"restore orders copy=" + comparedCopy + " page=0":    "The page must be a number",
		"restore orders copy=" + comparedCopy + " table=cat": "The copy has no table cat.",
	} {
		call, err := tools.CommandSet().ParseLine(line)
		testkit.FailOnError(t, err)
		_, err = call.Answer(t.Context(), command.UnrestrictedAsker, call.Targets)

		if got := ops.ErrorMessage(err, ""); !strings.Contains(got, want) {
			t.Errorf("%s: got %q, want %q", line, got, want)
		}
	}
}

func TestOnlyPeopleWhoMayMakeACopyMayCompareIt(t *testing.T) {
	tools, _ := createComparedCopy(t, fakeDifferences{})
	reader := command.Asker{CheckPermission: func(risk ops.Risk, _ ops.Target) (bool, string) {
		return risk == ops.RiskRead, "Only engineers may operate orders."
	}}

	call, err := tools.CommandSet().ParseLine("restore copy=" + comparedCopy)
	testkit.FailOnError(t, err)
	_, err = call.Answer(t.Context(), reader, call.Targets)
	if got := ops.ErrorMessage(err, ""); got != "Only engineers may operate orders." {
		t.Errorf("got %q, want the refusal of the policy", got)
	}
}

func TestTitleWithoutDifferencesCoversOnlyTheComparedTable(t *testing.T) {
	tools, _ := createComparedCopy(t, fakeDifferences{losses: fromcopy.Losses{ComparedTables: 1}})

	for table, want := range map[string]string{
		"":                     "Each row of the copy still exists, with the same values",
		" table=carts":         "Each copied row of carts still exists, with the same values",
		" table=billing.Carts": "Each copied row of billing.Carts still exists, with the same values",
	} {
		view := Ask(t, tools, command.UnrestrictedAsker, "restore orders copy="+comparedCopy+table)
		if view.Short.Title != want {
			t.Errorf("title = %q, want %q", view.Short.Title, want)
		}
	}
}

func TestValuesAreNotComparedInTimeOnlyAfterATimeout(t *testing.T) {
	for want, err := range map[string]error{
		"the values in time.":            fmt.Errorf("read: %w", context.DeadlineExceeded),
		"the values. The disk is full.":  &ops.Error{Message: "The disk is full."},
		"could not compare the values. ": ops.ErrUnavailable,
	} {
		tools, card := createComparedCopy(t, fakeDifferences{valuesErr: err})
		overview := Ask(t, tools, command.UnrestrictedAsker, "restore orders copy="+comparedCopy)

		for _, view := range []answer.View{card, *overview.Short} {
			if text := strings.Join(strings.Fields(view.FormatText()), " "); !strings.Contains(text, want) {
				t.Errorf("want %q in:\n%s", want, text)
			}
		}
	}
}
