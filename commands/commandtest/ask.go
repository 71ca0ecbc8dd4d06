package commandtest

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/parse"
	"github.com/dbbot/dbbot/ops/lazyregexp"
	"github.com/dbbot/dbbot/ops/testkit"
)

// AskAsText returns the answer to Ana's question as text.
func AskAsText(t *testing.T, c parse.CommandSet, line string) string {
	t.Helper()
	return answerLine(t, c, Ana, line).FormatShortAndDetails() + "\n"
}

// Ask returns the view of an answer.
func Ask(t *testing.T, subject Subject, who command.Asker, line string) answer.View {
	t.Helper()
	return answerLine(t, subject.CommandSet(), who, line)
}

func answerLine(t *testing.T, c parse.CommandSet, who command.Asker, line string) answer.View {
	t.Helper()
	call, err := c.ParseLine(line)
	testkit.FailOnError(t, err)
	view, err := call.Answer(t.Context(), who, call.Targets)
	testkit.FailOnError(t, err)
	expectAdviceMarked(t, line, view)
	return view
}

// ListButtons returns the names of all buttons in the sections of a view, with their commands.
func ListButtons(view answer.View) (all []string) {
	for _, part := range view.Parts {
		if part.Section != nil {
			for _, b := range part.Section.Buttons {
				all = append(all, fmt.Sprintf("%s: %s", b.Name, command.FormatCall(b.Call)))
			}
		}
	}
	for _, b := range view.Buttons {
		if !b.Call.IsZero() {
			all = append(all, fmt.Sprintf("%s: %s", b.Name, command.FormatCall(b.Call)))
		}
	}
	return all
}

// completeStatement matches a statement in which nobody must fill something in. It has no end of a sentence.
var completeStatement = lazyregexp.New(
	`\b(?:ALTER|ANALYZE|CREATE|DELETE FROM|DROP|GRANT|REFRESH|REINDEX|REVOKE|SELECT|UPDATE|VACUUM) (?:[^;….:]|[.:]\S)*;`)

// expectAdviceMarked fails if an answer shows a statement that is not marked as recommended, because the statement would have neither a
// button nor a reason. Code blocks are exempt: people copy them as a whole, and their title says who runs them.
func expectAdviceMarked(t *testing.T, line string, view answer.View) {
	t.Helper()
	parts := append(
		slices.Clone(view.Parts),
		answer.Part{Section: &answer.Section{Lines: append(slices.Clone(view.Notes), view.Lead)}},
	)
	for _, part := range parts {
		if part.Code != nil || strings.HasPrefix(line, "migrate") || part.Section != nil && part.Section.Title == "Only a superuser can run this" {
			continue // a migration shows what it will run, and the title says why there is no button
		}
		for _, shown := range part.FormatLines() {
			shown, _, _ = strings.Cut(shown, "As an administrator, run ") // these words say why there is no button
			for _, sql := range completeStatement.FindAllString(shown, -1) {
				isMarked := func(marked string) bool { return strings.Contains(marked, sql) }
				if !slices.ContainsFunc(part.RecommendedStatements(), isMarked) {
					t.Errorf("/db %s shows %q as plain text, want it marked as recommended", line, sql)
				}
			}
		}
	}
}

// AnswerOrRefusal returns the view's text, or the error.
func AnswerOrRefusal(t *testing.T, c parse.CommandSet, line string) string {
	t.Helper()
	call, err := c.ParseLine(line)
	if err == nil {
		var view answer.View
		if view, err = call.Answer(t.Context(), command.Asker{}, call.Targets); err == nil {
			return view.FormatText()
		}
	}
	return "refused: " + err.Error()
}

func RefusalText(t *testing.T, c parse.CommandSet, line string) string {
	t.Helper()
	return strings.TrimPrefix(AnswerOrRefusal(t, c, line), "refused: ")
}
