package requests

import (
	"context"
	"slices"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/parse"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/approval"
	"github.com/dbbot/dbbot/ops/tablerows"
)

const maxUndoSections = 3

// UndoSections shows the newest requests whose old rows dbbot still keeps, each with the button that restores them. It returns nothing if
// the requests cannot be read.
func UndoSections(ctx context.Context, reader RequestReader, targets []ops.Target) (sections []*answer.Section) {
	if reader == nil {
		return nil
	}
	list, _ := reader.ListRequests(ctx, approval.Filter{
		States: []approval.State{approval.Succeeded}, Databases: parse.DatabaseNames(targets), Since: time.Now().Add(-tablerows.UndoTTL),
		Limit: command.MaxSearchedRequests,
	})
	for _, r := range list {
		buttons := undoButtons(r, list)
		if len(buttons) == 0 || len(sections) == maxUndoSections {
			continue
		}
		outcome, _ := answer.ParseView(r.OutcomeView)
		change := outcome.Lead
		if outcome.Short != nil { // its title names the table
			change = command.Sentence(outcome.Short.Title)
		}
		who := answer.Textf(" Requested by %v, finished %v.", command.RequesterText(r), answer.MomentSpan(r.EndedAt))
		sections = append(sections, &answer.Section{
			ID: "request", Title: RequestTitle(r), Summary: append(change, who...), Buttons: buttons,
		})
	}
	return sections
}

// undoButtons returns the button that restores the rows that a request changed. It returns nil if dbbot keeps no rows of the request, or if
// a later request of the list has restored them.
func undoButtons(r approval.Request, list []approval.Request) []answer.Button {
	outcome, _ := answer.ParseView(r.OutcomeView)
	for _, part := range outcome.Parts {
		if part.Section == nil || time.Since(r.RequestedAt) > tablerows.UndoTTL {
			continue
		}
		for _, button := range part.Section.Buttons {
			if button.Call.Path == command.UndoInfo.Path && !isUndone(button.Call, list) {
				button.Name = "Undo " + r.ID.String()
				return []answer.Button{button}
			}
		}
	}
	return nil
}

func isUndone(undo ops.CommandCall, list []approval.Request) bool {
	return slices.ContainsFunc(list, func(r approval.Request) bool {
		return r.Command == undo.Path && r.State == approval.Succeeded && ops.ParseCommandCall(r.EncodedCall).Args["request"] == undo.Args["request"]
	})
}
