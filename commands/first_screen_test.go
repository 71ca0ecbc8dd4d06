package commands_test

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	. "github.com/dbbot/dbbot/commands/commandtest"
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
		{StatusTools(t), "status"},
		{StatusTools(t), "status orders"},
		{StatusTools(t), "status reporting"},
		{StatusTools(t), "status archive"},
		{CheckTools(t), "check"},
		{CheckTools(t), "check orders"},
		{CheckTools(t), "check reporting"},
		{SlowTools(t), "slow orders"},
		{LockTools(t), "locks orders"},
	} {
		whole := Ask(t, one.tools, Lee, one.line)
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
		if pressed := ListButtons(short); len(pressed) > 0 {
			all.WriteString("\n\n[" + strings.Join(pressed, "] [") + "]")
		}
		all.WriteString("\n\n\n")
		short.Buttons = append(slices.Clone(short.Buttons), answer.Button{Name: answer.Details})
		screens = append(screens, firstScreen{"/db " + one.line, short})
	}
	ExpectGolden(t, "glance.golden", WithoutVolatileValues(all.String()))
	drawn, err := json.MarshalIndent(screens, "", " ")
	if err != nil {
		t.Fatal(err)
	}
	ExpectGolden(t, "screens.json", WithoutVolatileValues(string(drawn)+"\n"))
}

// firstScreen is a message that bot/blockkit draws in a browser, to check that the message fits a phone.
type firstScreen struct {
	Name string
	View answer.View
}

// cardScreens are the cards of a migration that waits for approval, that runs, and that has failed.
func cardScreens(t *testing.T) (all []firstScreen) {
	planned := NewRehearsedFixture(t, SampleRehearsal()).Plan(t, "migrate up orders")
	asked := PendingRequest(func(r *approval.Request) {
		r.Command, r.EncodedCall, r.Risk, r.PlanView, r.Reason = "migrate up", "migrate up orders", ops.RiskChange, MarshalView(planned.View), "gift notes before Friday"
	})
	for _, one := range []struct {
		name    string
		buttons []string
		change  func(*approval.Request)
	}{
		{"to approve", []string{answer.Approve, answer.Reject, answer.Withdraw, answer.WholePlan}, func(*approval.Request) {}},
		{"running", []string{answer.Cancel}, func(r *approval.Request) {
			r.State, r.StartedAt, r.Progress = approval.Running, Noon, approval.Progress{Phase: "000005_orders_by_day", Done: 1, Total: 3}
		}},
		{"failed", []string{answer.Retry, "Migrate status orders"}, func(r *approval.Request) {
			r.State, r.StartedAt, r.EndedAt, r.StateReason = approval.Failed, Noon, Noon.Add(time.Minute), "000006_fewer_states.up.sql, line 4: a row is in the way."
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
