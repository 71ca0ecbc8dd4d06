package requests

import (
	"slices"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rows/saved"
	"github.com/dbbot/dbbot/ops/rules/approval"
)

// CanUndo reports whether dbbot offers the command undo for a request.
func CanUndo(r approval.Request) bool {
	result := ReadResult(r)
	return time.Since(r.RequestedAt) <= saved.UndoTTL && (result.CanUndoRows || result.CanUndoMigration)
}

// UndoWarning is what people confirm before they request an undo.
const UndoWarning = "This takes back what the request has changed in the database."

// SuggestUndo is for a message that blames a request. It returns nil unless the request can be undone.
func SuggestUndo(r approval.Request) *ops.Suggestion {
	if !CanUndo(r) {
		return nil
	}
	return &ops.Suggestion{
		Name:    "Undo " + r.ID.String(),
		Call:    UndoButton(r, UndoButtonID).Call,
		Warning: UndoWarning,
	}
}

// BlamedUndoButtons returns the button for SuggestUndo, or none.
func BlamedUndoButtons(r approval.Request) []answer.Button {
	undo := SuggestUndo(r)
	if undo == nil {
		return nil
	}
	confirm := command.NewRequestConfirm(undo.Name+"?", undo.Warning)
	return []answer.Button{{Name: undo.Name, Call: undo.Call, Confirm: confirm}}
}

// DescribeUndoneFiles is for the card of the request that has applied them, or that has changed rows.
func DescribeUndoneFiles(undo approval.Request, undone ops.UndoneFiles) answer.Text {
	if len(undone.Names) == 0 {
		const format = "%v undid this on %v with request %s."
		return answer.Textf(format, command.RequesterText(undo), DescribeTarget(undo.Target), undo.ID)
	}

	format := "%v undid %v on %v with request %s."
	if undone.OnlyValues {
		format = "%v returned the values from before %v on %v with request %s. The history is unchanged."
	}
	names := answer.LiteralNames(undone.Names)
	return answer.Textf(format, command.RequesterText(undo), names, DescribeTarget(undo.Target), undo.ID)
}

// UndoOfferID is the id of the paragraph that says until when a request can be undone.
const UndoOfferID = "undo"

func isUndoOffer(p answer.Part) bool {
	return p.Section != nil && (p.Section.ID == UndoOfferID || slices.ContainsFunc(p.Section.Buttons, isUndoButton))
}

func isUndoButton(b answer.Button) bool {
	return b.Call.Path == command.MigrateDownInfo.Path || b.Call.Path == command.UndoInfo.Path
}
