package command_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/commands/command"
)

func TestTypedColumnNamesMayHaveQuotesAndSpaces(t *testing.T) {
	for typed, want := range map[string][]string{
		``:                 nil,
		`email`:            {"email"},
		`email,name,`:      {"email", "name"},
		`"Email", name`:    {"Email", "name"},
		`"a, b",c`:         {"a, b", "c"},
		`"say ""hi""",e"f`: {`say "hi"`, `e"f`},
	} {
		if got := command.SplitColumnNames(typed); !slices.Equal(got, want) {
			t.Errorf("%s: got %q, want %q", typed, got, want)
		}
	}
}

func FuzzColumnNamesSurviveAButton(f *testing.F) {
	f.Add("email", `a, "b" `)
	f.Add(`"`, ",")

	f.Fuzz(func(t *testing.T, first, second string) {
		names := []string{first, second}
		if slices.Contains(names, "") || strings.ToValidUTF8(first+" "+second, "") != first+" "+second {
			return // PostgreSQL has no such names
		}

		if got := command.SplitColumnNames(command.JoinColumnNames(names)); !slices.Equal(got, names) {
			t.Errorf("got %q, want %q", got, names)
		}
	})
}
