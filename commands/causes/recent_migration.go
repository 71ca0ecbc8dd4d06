package causes

import (
	"slices"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops/status/problem"
)

// addRecentMigration names a recent migration that has changed the object of the error, and offers to undo it.
func (i inquiry) addRecentMigration(found evidence) evidence {
	suspect, isFound := i.Schema.FindSuspectedMigration(i.pasted, found.hasMissingObject)
	if !isFound {
		return found
	}

	found.weight = max(found.weight, fitsError)
	found.text = answer.JoinTexts(" ", found.text, suspect.Describe())
	found.contrast = nil

	blame := i.Schema.BlameMigration(suspect.Name, found.lacksMigration)
	remedy := i.Schema.FindRemedy(blame)
	switch {
	case found.hasPendingMigration:
		return found
	case found.hasMissingObject && suspect.SetsSearchPath(): // no release repairs a function of the database
		found.fix = answer.PlainText("If the error comes from that function, write the schema before each name in it.")
		remedy = problem.Remedy{Suggestions: blame.ListUndo()}
	case found.lacksMigration || remedy.DependsOnRelease:
		found.fix = answer.PlainText(remedy.Advice)
	}
	if remedy.IsFixOnItsWay {
		found.title += ", but a fix is on its way"
	}

	if len(found.buttons) == 0 && i.pasted.Question != "" {
		found.buttons = []answer.Button{command.FindInfo(i.pasted.Question).Button(i.target())}
	}
	found.buttons = slices.Concat(command.BuildAllowedButtons(i.asker, i.target(), remedy.Suggestions), found.buttons)
	return found
}
