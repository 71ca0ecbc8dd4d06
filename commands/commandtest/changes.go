package commandtest

import (
	"testing"

	"github.com/dbbot/dbbot/commands/command"
)

func ParseChange(t *testing.T, tools Tools, line string) ParsedChange {
	t.Helper()
	call, err := AllCommands(tools).ParseLine(line)
	if err != nil || call.Change == nil {
		t.Fatalf("%q: got %v, want a change", line, err)
	}
	return ParsedChange{call.Change, FormatBoundCall(call), call.Call.Reason}
}

// ParsedChange is a change with the text that people would type.
type ParsedChange struct {
	*command.BoundChange
	Words, Reason string
}

func IgnoreProgress(string, int64, int64) {}

// FormatBoundCall formats a call with its path, without its reason.
func FormatBoundCall(call command.BoundCall) string { return call.UsePath(call.FormatCall(call.Call)) }
