package command_test

import (
	"testing"

	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops/rules/approval"
)

// Every command that dbbot writes must mean the same when people type it, whatever the name of the database.
func TestFormatCallQuotesAmbiguousNames(t *testing.T) {
	for want, args := range map[string][]string{
		"backup now orders": {"orders"}, `backup now "my ""shop"""`: {`my "shop"`}, "backup now": nil, `backup now "status"`: {"status"},
	} {
		if got := command.FormatCall(command.BackupNowInfo.Call(args...)); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestFormatRequestCallOmitsButtonOnlyArguments(t *testing.T) {
	tests := []struct{ command, words, want string }{
		{"terminate", "terminate 4242 orders", "terminate 4242 orders"},
		{"terminate", "terminate 4242 orders started=2026-11-23T01:07:22.531514Z since=2026-11-23T01:07:23Z", "terminate 4242 orders"},
		{"cancel", `cancel 4242 "my orders" "since=now"`, `cancel 4242 "my orders"`},
		{"terminate", `{"command":"terminate","args":{"database":"my orders","pid":4242,"started":"2026-11-23T01:07:22Z"}}`, `terminate 4242 "my orders"`},
		{"forgotten", `{"command":"forgotten","args":{"database":"orders"}}`, "forgotten orders"},
		{"terminate", `terminate "4242`, `terminate "4242`},
	}
	for _, tt := range tests {
		if got := command.FormatRequestCall(approval.Request{Command: tt.command, EncodedCall: tt.words}); got != tt.want {
			t.Errorf("%s: got %s, want %s", tt.words, got, tt.want)
		}
	}
}

func TestFormatRequestLineWritesStatementInOneLine(t *testing.T) {
	for sql, want := range map[string]string{
		"UPDATE a\r\n\tSET b = '  ';\nDELETE FROM c": "run UPDATE a SET b = '  '; DELETE FROM c shop",
		"DELETE FROM a -- old\n  WHERE b":            "run ```DELETE FROM a -- old ↵ WHERE b``` shop",
	} {
		request := approval.Request{EncodedCall: command.RunInfo.Call(sql, "shop").String()}
		if got := command.FormatRequestLine(request); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
