package commands_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/parse"
	"github.com/dbbot/dbbot/ops"
)

// expectSuggestions checks and returns the suggestions for a line that dbbot refuses. want has them joined by |.
func expectSuggestions(t *testing.T, c parse.CommandSet, line, want string) (offered []string) {
	t.Helper()
	call, err := c.ParseLine(line)
	marked, ok := errors.AsType[*ops.Error](err)
	if !ok {
		t.Errorf("%q: parsed as %s, want a refusal", line, call.Path)
		return nil
	}
	for _, next := range marked.Suggestions {
		offered = append(offered, command.FormatCall(next.Call))
	}
	if got := strings.Join(offered, "|"); got != want {
		t.Errorf("%q: offers %q, want %q (%s %s)", line, got, want, marked.Message, marked.Hint)
	}
	return offered
}
