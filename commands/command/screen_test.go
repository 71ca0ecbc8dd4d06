package command_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
)

// The first screen shows or counts every problem. It does not repeat the command of a button.
func TestAnswerTruncatedToOneScreenShowsOrCountsEveryProblem(t *testing.T) {
	view := answer.View{Severity: ops.Critical, Lead: answer.PlainText("Much is wrong.")}
	for range 9 {
		view.AddSection(answer.Section{
			Title: "Backups", Severity: ops.Critical, Summary: answer.PlainText("none"), Lines: []answer.Text{{answer.LiteralSpan("/db backup now orders")}, answer.PlainText("It is due.")},
			Buttons: []answer.Button{{Name: "Backup now", Call: command.NewCall("backup now", "orders")}},
		})
	}
	view.AddSection(answer.Section{Title: "Size", Severity: ops.OK, Lines: slices.Repeat([]answer.Text{answer.PlainText("a table")}, 40)})
	short, folded := command.TruncateToScreen(view)
	if text := short.FormatText(); !folded || strings.Count(text, "Backups: critical, none") != command.MaxHeadlines || !strings.Contains(text, "and 3 more\n") ||
		!strings.HasSuffix(text, "Size: OK") || strings.Contains(text, "/db backup") {
		t.Errorf("got %s\nwant the headlines, a count of the other 3, and no command as text", text)
	}
	if n := len(short.Parts[0].Section.Buttons); n != 1 {
		t.Errorf("first section has %d buttons, want 1", n)
	}
}

// A short answer is not shortened.
func TestShortAnswerIsNotTruncated(t *testing.T) {
	view := answer.View{Title: "Locks", Severity: ops.OK, Lead: answer.PlainText("Nobody waits.")}
	view.AddSection(answer.Section{Title: "orders", Severity: ops.OK, Summary: answer.PlainText("nobody waits")})
	if short, folded := command.TruncateToScreen(view); folded || len(short.Parts) != 1 || short.Lead == nil {
		t.Errorf("truncated = %v, %s, want the view unchanged", folded, short.FormatText())
	}
}
