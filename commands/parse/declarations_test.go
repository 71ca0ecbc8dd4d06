package parse_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/commands/command"
	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/commands/parse"
	"github.com/dbbot/dbbot/ops"
)

func TestIncompleteCommandDeclarationsPanic(t *testing.T) {
	whole := command.CommandInfo{Path: "locks", Chapter: "Slow or stuck", Risk: ops.RiskRead, Summary: "who waits", Example: "locks"}
	tests := []struct {
		name   string
		modify func(*command.CommandInfo)
		want   string
	}{
		{"no path", func(a *command.CommandInfo) { a.Path = "" }, "the path must be"},
		{"capitals", func(a *command.CommandInfo) { a.Path = "Locks" }, "the path must be"},
		{"two spaces", func(a *command.CommandInfo) { a.Path = "locks  now" }, "the path must be"},
		{"four words", func(a *command.CommandInfo) { a.Path = "show me all locks" }, "too long"},
		{"no chapter", func(a *command.CommandInfo) { a.Chapter = "" }, "the chapter of help must be one of"},
		{"no risk", func(a *command.CommandInfo) { a.Risk = "" }, `unknown risk ""`},
		{"no summary", func(a *command.CommandInfo) { a.Summary = "" }, "the summary"},
		{"a sentence", func(a *command.CommandInfo) { a.Summary = "Shows it." }, "the summary"},
		{"no example", func(a *command.CommandInfo) { a.Example = "" }, "no example"},
		{"a question that changes", func(a *command.CommandInfo) { a.Risk = ops.RiskDestroy }, "a Question has the risk read"},
		{"no name", func(a *command.CommandInfo) { a.Args = []command.Arg{{Hint: "x"}} }, `argument ""`},
		{"no hint", func(a *command.CommandInfo) { a.Args = []command.Arg{{Name: "x"}} }, `argument "x"`},
		{"twice the same", func(a *command.CommandInfo) { a.Args = []command.Arg{IDArg, IDArg} }, `argument "id"`},
	}
	for _, tt := range tests {
		about := whole
		tt.modify(&about)
		if got := capturePanicOfSet(command.QuestionCommand(command.Question[int]{CommandInfo: about})); !strings.Contains(got, tt.want) {
			t.Errorf("%s: panic = %q, want %q", tt.name, got, tt.want)
		}
	}
	if got := capturePanicOfSet(EchoCommand("locks"), EchoCommand("locks")); !strings.Contains(got, "registered twice") {
		t.Errorf("duplicate: panic = %q, want registered twice", got)
	}
	if got := capturePanicOfSet(command.ChangeCommand(command.Change[int, int]{CommandInfo: whole})); !strings.Contains(got, "a Change has not") {
		t.Errorf("change with the risk read: panic = %q, want one about the risk", got)
	}
	for name, modify := range map[string]func(*command.Change[FakePlan, FakePlan]){
		"Parse": func(c *command.Change[FakePlan, FakePlan]) { c.Parse = nil }, "Plan": func(c *command.Change[FakePlan, FakePlan]) { c.Plan = nil },
		"Run": func(c *command.Change[FakePlan, FakePlan]) { c.Run = nil }, "InspectOrphaned": func(c *command.Change[FakePlan, FakePlan]) { c.InspectOrphaned = nil },
	} {
		part := FakeChange
		modify(&part)
		if got := capturePanicOfSet(command.ChangeCommand(part)); !strings.Contains(got, "needs Parse, Plan, Run and InspectOrphaned") {
			t.Errorf("change without %s: panic = %q, want one about its functions", name, got)
		}
	}
	if got := capturePanicOfSet(command.ChangeCommand(FakeChange), EchoCommand("locks"), EchoCommand("locks now")); got != "" {
		t.Errorf("complete declarations: panic = %q, want none", got)
	}
}

func capturePanicOfSet(list ...command.Command) (output string) {
	defer func() {
		if r := recover(); r != nil {
			output = fmt.Sprint(r)
		}
	}()
	parse.NewCommandSet(nil, nil, list)
	return ""
}
