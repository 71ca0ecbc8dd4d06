package rows

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/parse"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/lazyregexp"
)

const maxStatementButtons = 3 // in one section, for the first statements, which are the most important

// WithStatementButtons wraps a command so that its answers have buttons for the statements that they recommend.
func (t Tools) WithStatementButtons(c command.Command) command.Command {
	bind := c.Bind
	c.Bind = func(v command.Values) (command.BoundCall, error) {
		bound, err := bind(v)
		if response := bound.Answer; response != nil {
			bound.Answer = func(ctx context.Context, asker command.Asker, targets []ops.Target) (answer.View, error) {
				view, err := response(ctx, asker, targets)
				view = t.addRecommendedIndexToDetails(ctx, view, targets)
				if !asker.AtTerminal {
					view = t.addStatementButtons(view, asker, targets)
					view.Short = t.addStatementButtonsToShortAnswer(view.Short, asker, targets)
				}
				return view, err
			}
		}
		return bound, err
	}
	return c
}

// addStatementButtonsToShortAnswer adds the buttons for the statements that the sections of a short answer recommend.
// The details say why a statement has no button.
func (t Tools) addStatementButtonsToShortAnswer(short *answer.View, asker command.Asker, targets []ops.Target) *answer.View {
	if short == nil {
		return nil
	}

	hasGreenButton := slices.ContainsFunc(short.Buttons, isGreen) || slices.ContainsFunc(short.Parts, func(p answer.Part) bool {
		return p.Section != nil && slices.ContainsFunc(p.Section.Buttons, isGreen)
	})
	return new(short.MapSections(func(section *answer.Section) {
		buttons := t.buildRecommendedButtons(answer.Part{Section: section}, asker, targets, map[string][]string{})
		if len(buttons) == 1 && buttons[0].Name == requestIndexName && !hasGreenButton { // the fix comes before its explanation
			buttons[0].Style, hasGreenButton = answer.Primary, true
			section.Buttons = append(buttons, section.Buttons...)
			return
		}
		addFittingButtons(section, buttons)
	}))
}

// buildRecommendedButtons adds the statements that get no button to refused, by reason.
func (t Tools) buildRecommendedButtons(part answer.Part, asker command.Asker, targets []ops.Target, refused map[string][]string) (buttons []answer.Button) {
	target, found := findSectionTarget(part.Section, targets)
	if !found {
		return nil
	}

	for _, sql := range part.RecommendedStatements() {
		if button, err := t.BuildStatementRequestButton(sql, asker, target); err == nil {
			buttons = append(buttons, button)
		} else {
			reason := ops.ErrorMessageWithHint(err, "")
			refused[reason] = append(refused[reason], sql)
		}
	}
	return buttons
}

const requestIndexName = "Request the index"

func isGreen(b answer.Button) bool { return b.Style == answer.Primary }

// findSectionTarget returns the database that a section is about. section is nil for tables.
func findSectionTarget(section *answer.Section, targets []ops.Target) (_ ops.Target, found bool) {
	for _, target := range targets {
		if len(targets) == 1 || section != nil && section.Database == target.Database {
			return target, true
		}
	}
	return ops.Target{}, false
}

// addStatementButtons adds a button for each statement that a view recommends, or a note that says why there is none. Buttons
// that do not fit their section, and those of tables and notes, go into a section at the end.
func (t Tools) addStatementButtons(view answer.View, asker command.Asker, targets []ops.Target) answer.View {
	var remaining []answer.Button
	refusedStatements := map[string][]string{}
	parts := append(slices.Clone(view.Parts), answer.Part{Section: &answer.Section{ID: "notes", Lines: view.Notes}})
	for i, part := range parts {
		buttons := t.buildRecommendedButtons(part, asker, targets, refusedStatements)
		if part.Section != nil && i < len(view.Parts) {
			section := *part.Section
			buttons = addFittingButtons(&section, buttons)
			parts[i].Section = &section
		}
		remaining = append(remaining, buttons...)
	}
	view.Parts = slices.Clip(parts[:len(view.Parts)])
	if len(remaining) > 0 {
		section := answer.Section{ID: "more_statements", Title: "More statements", OnlyInFull: true}
		if remaining = addFittingButtons(&section, remaining); len(remaining) > 0 {
			example := answer.LiteralSpan("/db " + command.FormatCall(remaining[0].Call))
			section.Lines = []answer.Text{{{Text: "and " + ops.FormatCount(len(remaining), "statement") + " to type, for example "}, example}}
		}
		view.AddSection(section)
	}
	view.Notes = slices.Clip(view.Notes)
	for _, reason := range slices.Sorted(maps.Keys(refusedStatements)) {
		refused := answer.LiteralSpan(strings.TrimSuffix(refusedStatements[reason][0], ";"))
		if n := len(refusedStatements[reason]); n > 1 {
			refused = answer.Span{Text: ops.FormatCount(n, "statement")}
		}
		view.Notes = append(view.Notes, answer.Text{{Text: "No button for "}, refused, {Text: ": " + reason}})
	}
	return view
}

// wordsBeforeName matches the keywords of a statement before the name of its object.
var wordsBeforeName = lazyregexp.New(`^(?:.* SET |(?:[A-Z]+ |\([A-Z, ]+\) )+)`)

// addFittingButtons adds the first buttons, and returns the others. If there are several, their names include the object of the
// statement, or its number if a phone would cut the name.
func addFittingButtons(s *answer.Section, buttons []answer.Button) (remaining []answer.Button) {
	n := min(len(buttons), maxStatementButtons)
	objects := ops.Map(buttons[:n], func(b answer.Button) string {
		sql := b.Call.Args[command.StatementArg].(string)
		return strings.TrimPrefix(sql, wordsBeforeName.FindString(sql))
	})
	isTooLong := slices.ContainsFunc(objects, func(object string) bool { return len(answer.AskAgain+": "+object) > parse.MaxButtonNameRunes })

	for i, b := range buttons[:n] {
		switch {
		case len(buttons) == 1:
		case isTooLong:
			b.Name += fmt.Sprintf(": statement %d", i+1)
		default:
			b.Name += ": " + ops.PrintableName(objects[i])
		}
		s.Buttons = append(slices.Clip(s.Buttons), b)
	}
	return buttons[n:]
}

// BuildStatementRequestButton returns a button that requests a statement, or an error that says why nobody can request it.
func (t Tools) BuildStatementRequestButton(sql string, asker command.Asker, target ops.Target) (answer.Button, error) {
	if strings.Contains(sql, "…") {
		return answer.Button{}, &ops.Error{Message: "Replace the … first.", Hint: "Then request it with /db run and the statement."}
	}
	w, err := t.parseStatement(sql, target)
	if err != nil {
		return answer.Button{}, err
	}
	button := answer.Button{
		Name: answer.AskAgain, Call: command.RunInfo.Call(w.sql, target.Database),
		Confirm: command.NewRequestConfirm("Request this?", w.sql),
	}
	if t.belongsInMigration(w) {
		button.Name, button.Confirm = "Show migration", nil
		return button, nil
	}
	if w.Node.GetIndexStmt() != nil {
		button.Name, button.ID = requestIndexName, answer.AskAgain
	}

	allowed, reason := asker.CheckPermission(w.Risk(), target)
	if !allowed {
		return button, &ops.Error{Message: reason}
	}
	return button, t.Policy.CheckStatementKind(string(w.Kind()), w.Risk(), target)
}
