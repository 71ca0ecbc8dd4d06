package commands_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/commands/command"
	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/commands/parse"
	"github.com/dbbot/dbbot/ops"
)

// The golden file lists all commands on one page, so that a review shows a new command or a changed risk.
func TestCommandCatalogMatchesGoldenFile(t *testing.T) {
	var page strings.Builder
	for _, about := range AllCommands(Tools{Targets: ShopTargets}).Commands() {
		fmt.Fprintf(&page, "%-52s %-8s %s\n", about.Usage(), about.Risk, about.Summary)
	}
	ExpectGolden(t, "catalog.golden", page.String())
}

func TestEveryExampleParsesToItsCommand(t *testing.T) {
	catalogue := AllCommands(Tools{Targets: ShopTargets, Apps: []command.App{{Name: "web", Target: Orders}}})
	for _, about := range catalogue.Commands() {
		call, err := catalogue.ParseLine(about.Example)
		if err != nil || call.Path != about.Path {
			t.Errorf("example %q: want command %q, got %q, %v", about.Example, about.Path, call.Path, err)
		}
	}
}

func TestIncompleteDeclarationsPanic(t *testing.T) {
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
		{"twice the same", func(a *command.CommandInfo) { a.Args = []command.Arg{idArg, idArg} }, `argument "id"`},
	}
	for _, tt := range tests {
		about := whole
		tt.modify(&about)
		if got := capturePanicOfSet(command.QuestionCommand(command.Question[int]{CommandInfo: about})); !strings.Contains(got, tt.want) {
			t.Errorf("%s: panic = %q, want %q", tt.name, got, tt.want)
		}
	}
	if got := capturePanicOfSet(echoCommand("locks"), echoCommand("locks")); !strings.Contains(got, "registered twice") {
		t.Errorf("duplicate: panic = %q, want registered twice", got)
	}
	if got := capturePanicOfSet(command.ChangeCommand(command.Change[int, int]{CommandInfo: whole})); !strings.Contains(got, "a Change has not") {
		t.Errorf("change with the risk read: panic = %q, want one about the risk", got)
	}
	for name, modify := range map[string]func(*command.Change[fakePlan, fakePlan]){
		"Parse": func(c *command.Change[fakePlan, fakePlan]) { c.Parse = nil }, "Plan": func(c *command.Change[fakePlan, fakePlan]) { c.Plan = nil },
		"Run": func(c *command.Change[fakePlan, fakePlan]) { c.Run = nil }, "Look": func(c *command.Change[fakePlan, fakePlan]) { c.InspectOrphaned = nil },
	} {
		part := fakeChange
		modify(&part)
		if got := capturePanicOfSet(command.ChangeCommand(part)); !strings.Contains(got, "needs Parse, Plan, Run and Look") {
			t.Errorf("change without %s: panic = %q, want one about its functions", name, got)
		}
	}
	if got := capturePanicOfSet(command.ChangeCommand(fakeChange), echoCommand("locks"), echoCommand("locks now")); got != "" {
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
