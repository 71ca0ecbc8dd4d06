package requests

import (
	"context"
	"slices"
	"strconv"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/parse"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rows/saved"
	"github.com/dbbot/dbbot/ops/rules/approval"
)

const maxUndoSections = 3

// UndoSections shows the newest requests whose old rows dbbot still keeps, each with the button that restores them. It returns nothing if
// the requests cannot be read.
func UndoSections(ctx context.Context, reader RequestReader, targets []ops.Target) (sections []*answer.Section) {
	if reader == nil {
		return nil
	}
	list, _ := reader.ListRequests(ctx, approval.Filter{
		States:    []approval.State{approval.Succeeded},
		Databases: parse.DatabaseNames(targets),
		Since:     time.Now().Add(-saved.UndoTTL),
		Limit:     command.MaxSearchedRequests,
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
	if !CanUndo(r) || !ReadResult(r).CanUndoRows {
		return nil
	}

	button := UndoButton(r, UndoButtonID)
	if isUndone(button.Call, list) {
		return nil
	}

	button.Name = "Undo " + r.ID.String()
	return []answer.Button{button}
}

// UndoButtonID is the id of an UndoButton that restores earlier values.
const UndoButtonID = "Restore rows"

// UndoButton requests the undo of a change of rows. Its id says what the undo does.
func UndoButton(r approval.Request, id string) answer.Button {
	const effect = "The values that it has changed return to their earlier state."
	args := ops.Args{"request": int(r.ID), "database": r.Target.Database}

	return answer.Button{
		Name: "Undo", ID: id,
		Call:    ops.CommandCall{Path: command.UndoInfo.Path, Args: args},
		Confirm: command.NewRequestConfirm("Undo "+r.ID.String()+"?", effect),
	}
}

func isUndone(undo ops.CommandCall, list []approval.Request) bool {
	return slices.ContainsFunc(list, func(r approval.Request) bool {
		isFinishedUndo := r.Command == undo.Path && r.State == approval.Succeeded
		return isFinishedUndo && ops.ParseCommandCall(r.EncodedCall).Args["request"] == undo.Args["request"]
	})
}

// UndoMigrationButton requests migrate down for the files that a request has applied.
func UndoMigrationButton(r approval.Request) answer.Button {
	call := command.MigrateDownInfo.DatabaseCall(r.Target.Database)
	call.Args[command.UndoneRequestArg.Name] = strconv.FormatInt(int64(r.ID), 10)

	confirm := command.NewRequestConfirm("Undo "+r.ID.String()+"?", UndoWarning)
	return answer.Button{Name: "Undo", ID: "Undo migration", Call: call, Confirm: confirm}
}
