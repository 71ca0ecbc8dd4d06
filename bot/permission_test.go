package bot

import (
	"strings"
	"testing"

	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/commands/wiredtest"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/rules/policy"
	"github.com/dbbot/dbbot/ops/testkit"
)

// Every command of the catalogue has a permission check. The tools are empty, so a command that reads something without permission hits a
// nil pointer, which the bot reports as an internal error.
func TestEveryCommandIsRefusedWithoutPermission(t *testing.T) {
	testkit.SkipIfShort(t)
	catalogue := commandtest.AllCommands(wiredtest.Tools{
		Targets: []ops.Target{orders, reporting}, Apps: []command.App{{Name: "web", Target: orders}},
	})
	denyAll := newChangeFixture(t, func(o *Options) { o.Commands, o.Policy = catalogue, policy.Policy{} })
	typeCommand := func(user, words string) string {
		if action := (UserAction{Invocation: &Invocation{Text: words}}); denyAll.MustAcceptBeforeAck(action) {
			return denyAll.requestChangeAs(user, words)
		}
		return denyAll.askQuestion(user, words)
	}
	for _, about := range catalogue.Commands() {
		example := commandtest.AdaptExample(about)
		call, err := catalogue.ParseLine(example)
		if err != nil {
			t.Fatal(err)
		}
		got := typeCommand("U0ANA", example)
		if len(call.Targets) > 0 && !strings.Contains(got, "so nobody has permissions on it") || strings.Contains(got, "went wrong") {
			t.Errorf("reply to %q = %s, want a refusal by the empty policy", example, got)
		}
		for _, stranger := range []string{"U0GUS", "U0SIA", "U0DAN", "U0EVE", "U0BOT", "U0NOBODY"} {
			typeCommand(stranger, example)
			if log := denyAll.log.String(); !strings.Contains(log[strings.LastIndex(log, "msg=request"):], "outcome=refused") {
				t.Errorf("%s types %q: log = %s, want outcome=refused", stranger, example, log)
			}
		}
		if requested, _ := denyAll.state.ListRequests(t.Context(), approval.Filter{}); len(requested) > 0 {
			t.Fatalf("%q created request %s, want none", example, requested[0].ID)
		}
	}
}

// This proves that the test above can fail: with permission, a command does reach its tools.
func TestPermittedCommandReachesItsTools(t *testing.T) {
	catalogue := commandtest.AllCommands(wiredtest.Tools{Targets: []ops.Target{orders, reporting}})
	w := newBotFixture(t, func(o *Options) { o.Commands = catalogue })
	if got := w.askQuestion("U0ANA", "ping"); !strings.Contains(got, "went wrong") {
		t.Errorf("reply to ping = %s, want the internal error that the empty tools cause", got)
	}
	if got := w.askQuestion("U0LEE", "whoami"); !strings.Contains(got, "You cannot ask questions.") {
		t.Errorf("reply to whoami = %s, want that Lee cannot read", got)
	}
	if got := w.responder.lastPost.FullView.FormatText(); !strings.Contains(got, "read: no. "+onlyEngineers) {
		t.Errorf("details of whoami = %s, want that only engineers can read", got)
	}
}
