package commands

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/requests"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/approval"
)

// The first screen of the most important answers has the severity, the reasons in their order, the button for the worst reason,
// and one line for everything that is OK.
func TestImportantAnswersFitOnFirstScreen(t *testing.T) {
	var all strings.Builder
	screens := cardScreens(t)
	for _, one := range []struct {
		tools Tools
		line  string
	}{
		{statusTools(t), "status"},
		{statusTools(t), "status orders"},
		{statusTools(t), "status reporting"},
		{statusTools(t), "status archive"},
		{checkTools(t), "check"},
		{checkTools(t), "check orders"},
		{checkTools(t), "check reporting"},
		{slowTools(t), "slow orders"},
		{lockTools(t), "locks orders"},
	} {
		whole := ask(t, one.tools, lee, one.line)
		short, folded := command.TruncateToScreen(whole)
		lines := answer.TextHeight(short.Lead)
		for _, part := range short.Parts {
			lines += part.Height()
		}
		if lines > command.MaxScreenLines+2*command.MinWorstLines || short.Severity != whole.Severity {
			t.Errorf("/db %s: got %d lines, truncated: %v, want one screen with the same severity", one.line, lines, folded)
		}
		short.Notes = nil // when it was read
		all.WriteString("/db " + one.line + "\n\n" + short.FormatText())
		if pressed := listButtons(short); len(pressed) > 0 {
			all.WriteString("\n\n[" + strings.Join(pressed, "] [") + "]")
		}
		all.WriteString("\n\n\n")
		short.Buttons = append(slices.Clone(short.Buttons), answer.Button{Name: answer.Details})
		screens = append(screens, firstScreen{"/db " + one.line, short})
	}
	expectGolden(t, "glance.golden", withoutVolatileValues(all.String()))
	drawn, err := json.MarshalIndent(screens, "", " ")
	if err != nil {
		t.Fatal(err)
	}
	expectGolden(t, "screens.json", withoutVolatileValues(string(drawn)+"\n"))
}

// firstScreen is a message that bot/blockkit draws in a browser, to check that the message fits a phone.
type firstScreen struct {
	Name string
	View answer.View
}

// cardScreens are the cards of a migration that waits for approval, that runs, and that has failed.
func cardScreens(t *testing.T) (all []firstScreen) {
	planned := newRehearsedFixture(t, sampleRehearsal()).plan(t, "migrate up orders")
	asked := pendingRequest(func(r *approval.Request) {
		r.Command, r.EncodedCall, r.Risk, r.PlanView, r.Reason = "migrate up", "migrate up orders", ops.RiskChange, marshalView(planned.View), "gift notes before Friday"
	})
	for _, one := range []struct {
		name    string
		buttons []string
		change  func(*approval.Request)
	}{
		{"to approve", []string{answer.Approve, answer.Reject, answer.Withdraw, answer.WholePlan}, func(*approval.Request) {}},
		{"running", []string{answer.Cancel}, func(r *approval.Request) {
			r.State, r.StartedAt, r.Progress = approval.Running, noon, approval.Progress{Phase: "000005_orders_by_day", Done: 1, Total: 3}
		}},
		{"failed", []string{answer.Retry, "Migrate status orders"}, func(r *approval.Request) {
			r.State, r.StartedAt, r.EndedAt, r.StateReason = approval.Failed, noon, noon.Add(time.Minute), "000006_fewer_states.up.sql, line 4: a row is in the way."
		}},
	} {
		r := asked
		one.change(&r)
		view, _ := requests.CardView(r, []string{"U0LEE", "U0MIA"})
		for _, name := range one.buttons {
			view.Buttons = append(view.Buttons, answer.Button{Name: name})
		}
		all = append(all, firstScreen{one.name, view})
	}
	return all
}

// The first screen shows or counts every problem. It does not repeat the command of a button.
func TestFirstScreenShowsOrCountsEveryProblem(t *testing.T) {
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
