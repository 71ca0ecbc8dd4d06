package requests

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/testkit"
)

func TestCardKeepsItsUndoButtonOnlyWhileAFileIsLeftToUndo(t *testing.T) {
	r := approval.Request{ID: 7, State: approval.Succeeded, Target: ops.Target{Database: "shop"}}
	outcome := answer.View{Short: answer.NewShort(ops.OK, "Created table carts")}
	outcome.AddToBothLevels(answer.Section{
		Summary: answer.PlainText("You can undo this."),
		Buttons: []answer.Button{UndoMigrationButton(r)},
	})
	var err error
	r.OutcomeView, err = json.Marshal(outcome)
	testkit.FailOnError(t, err)
	line := DescribeUndoneFiles(approval.Request{ID: 8, Target: r.Target}, ops.UndoneFiles{Names: []string{"1_carts"}})

	for _, isUndone := range []bool{false, true} {
		card := CardView(r, CardFacts{Undos: []answer.Text{line}, IsUndone: isUndone})

		hasButton := containsCall(listButtons(card), UndoMigrationButton(r).Call)
		if text := card.FormatText(); hasButton == isUndone || !strings.Contains(text, "with request #8") {
			t.Errorf("undone = %t: button = %t in\n%s", isUndone, hasButton, text)
		}
	}
}
