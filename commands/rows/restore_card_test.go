package rows

import (
	"strings"
	"testing"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/toolhistory"
	"github.com/dbbot/dbbot/ops/rows/relation"
)

func TestRestoreOfNarrowedColumnSaysToWidenIt(t *testing.T) {
	card := restoreCard{plan: rowChangePlan{Alias: "shop", CopyName: "shop_1", Columns: []string{"amount"}}}
	card.Differences = []relation.TableDifference{{
		Table:           "public.rates",
		NarrowedColumns: []relation.NarrowedColumn{{Name: "amount", OldType: "numeric(12,2)", NewType: "real"}},
	}}

	got := ops.ErrorMessageWithHint(card.nothingToRestoreError(), "")
	t.Log(got)
	for _, want := range []string{"has changed from", "first widen", "restore rows shop_1 shop rates columns=amount"} {
		if !strings.Contains(got, want) || strings.Contains(got, "same values") {
			t.Errorf("got %q, want %q and no claim of the same values", got, want)
		}
	}
}

func TestRestoreAsksForValuesOnlyIfAMigrationMayHaveChangedThem(t *testing.T) {
	purge := relation.MissedFile{Name: "2_purge", Written: []string{"public.orders"}}
	cents := relation.MissedFile{Name: "3_cents", Written: []string{"public.orders"}, NeedsValues: true}

	card := restoreCard{plan: rowChangePlan{Alias: "shop", CopyName: "shop_1"}}
	card.MissedFiles = []relation.MissedFile{purge}
	if err := card.checkValuesAreChosen(); err != nil {
		t.Errorf("after a deletion: got %v, want no question", err)
	}
	var view answer.View
	view.AddSection(*card.missedFilesSection())
	if got := view.FormatText(); !strings.Contains(got, "2_purge") || strings.Contains(got, "as requested") {
		t.Errorf("got %q, want the name of the file and no choice", got)
	}

	card.MissedFiles = []relation.MissedFile{purge, cents}
	if card.checkValuesAreChosen() == nil {
		t.Error("after an update: got no question")
	}

	card.MissedFiles = []relation.MissedFile{purge}
	added := toolhistory.Entries{Count: 1, Names: []string{"4_unread"}}
	card.later.others = []toolhistory.Change{{Tool: "Knex", Added: added}}
	if card.checkValuesAreChosen() == nil {
		t.Error("after a file that dbbot cannot read: got no question")
	}
}
