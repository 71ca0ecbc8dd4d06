package commands

import (
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/parse"
	"github.com/dbbot/dbbot/ops"
)

var update = flag.Bool("update", false, "write the golden files of testdata again")

// golden compares a text with a file in testdata, or updates the file.
func golden(t *testing.T, name, got string) {
	t.Helper()
	file := "testdata/" + name
	if *update {
		if err := os.WriteFile(file, []byte(got), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	if got != string(want) {
		t.Errorf("%s differs (go test ./commands -update writes it again); got:\n%s", file, got)
	}
}

// The golden file lists all commands on one page, so that a review shows a new command or a changed risk.
func TestSetOnOnePage(t *testing.T) {
	var page strings.Builder
	for _, about := range All(Tools{Targets: shop}).Commands() {
		fmt.Fprintf(&page, "%-52s %-8s %s\n", about.Usage(), about.Risk, about.Summary)
	}
	golden(t, "catalog.golden", page.String())
}

func TestEveryExampleIsUnderstood(t *testing.T) {
	catalogue := All(Tools{Targets: shop, Apps: []command.App{{Name: "web", Target: orders}}})
	for _, about := range catalogue.Commands() {
		call, err := catalogue.ParseLine(about.Example)
		if err != nil || call.Path != about.Path {
			t.Errorf("the example %q of %q is understood as %q: %v", about.Example, about.Path, call.Path, err)
		}
	}
}

func TestIncompleteDeclarationsPanic(t *testing.T) {
	whole := command.CommandInfo{Path: "locks", Chapter: "Slow or stuck", Risk: ops.RiskRead, Summary: "who waits", Example: "locks"}
	tests := []struct {
		name  string
		spoil func(*command.CommandInfo)
		want  string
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
		{"twice the same", func(a *command.CommandInfo) { a.Args = []command.Arg{id, id} }, `argument "id"`},
	}
	for _, tt := range tests {
		about := whole
		tt.spoil(&about)
		if got := panics(func(Tools) command.Command { return command.QuestionCommand(command.Question[int]{CommandInfo: about}) }); !strings.Contains(got, tt.want) {
			t.Errorf("%s: %q, want %q", tt.name, got, tt.want)
		}
	}
	if got := panics(echo("locks"), echo("locks")); !strings.Contains(got, "registered twice") {
		t.Errorf("duplicate: %q", got)
	}
	if got := panics(func(Tools) command.Command {
		return command.ChangeCommand(command.Change[int, int]{CommandInfo: whole})
	}); !strings.Contains(got, "a Change has not") {
		t.Errorf("a change that reads: %q", got)
	}
	for name, spoil := range map[string]func(*command.Change[steps, steps]){
		"Parse": func(c *command.Change[steps, steps]) { c.Parse = nil }, "Plan": func(c *command.Change[steps, steps]) { c.Plan = nil },
		"Run": func(c *command.Change[steps, steps]) { c.Run = nil }, "Look": func(c *command.Change[steps, steps]) { c.InspectOrphaned = nil },
	} {
		part := forward
		spoil(&part)
		if got := panics(func(Tools) command.Command { return command.ChangeCommand(part) }); !strings.Contains(got, "needs Parse, Plan, Run and Look") {
			t.Errorf("a change without %s: %q", name, got)
		}
	}
	if got := panics(func(Tools) command.Command { return command.ChangeCommand(forward) }, echo("locks"), echo("locks now")); got != "" {
		t.Errorf("whole declarations: %q", got)
	}
}

func panics(makers ...func(Tools) command.Command) (said string) {
	defer func() {
		if r := recover(); r != nil {
			said = fmt.Sprint(r)
		}
	}()
	newTestSet(nil, makers)
	return ""
}

func newTestSet(databases []ops.Target, constructors []func(Tools) command.Command) parse.CommandSet {
	var set parse.CommandSet
	tools := Tools{Targets: databases, declarations: func() []command.CommandInfo { return set.Commands() }}
	set = parse.NewCommandSet(databases, nil, ops.Map(constructors, func(newCommand func(Tools) command.Command) command.Command { return newCommand(tools) }))
	return set
}
