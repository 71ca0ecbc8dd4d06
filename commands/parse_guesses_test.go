package commands_test

import (
	"strings"
	"testing"

	. "github.com/dbbot/dbbot/commands/commandtest"
	. "github.com/dbbot/dbbot/commands/wiredtest"
	"github.com/dbbot/dbbot/ops"
)

func TestSentencesAboutUndoAndApproversLeadToTheirCommands(t *testing.T) {
	expectHelpfulCommands(t, map[string][]string{
		"migrate history": {
			"rollback last migration", "roll back the last migration", "undo last migration",
			"revert the last migration",
		},
		"migrate down": {"undo the last 2 migrations"},
		"whoami":       {"who can approve", "who can approve this?"},
	})
}

func TestSuggestionsTakeNoOrdinaryWordAsArgument(t *testing.T) {
	all := AllCommands(Tools{Targets: []ops.Target{Orders}})
	for _, line := range []string{"mute backup notifications", "encrypt backup", "relocate the backup folder", "fewer backup messages"} {
		_, err := all.ParseLine(line)
		if word := strings.Fields(line)[0]; err != nil && strings.Contains(ops.ExplainError(err, "").Hint, word) {
			t.Errorf("%s: got the hint %q, want none with %q", line, ops.ExplainError(err, "").Hint, word)
		}
	}
}
