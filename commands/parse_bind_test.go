package commands_test

import (
	"testing"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/commands/requests"
	. "github.com/dbbot/dbbot/commands/wiredtest"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/approval"
)

func TestLineOfAnEarlierVersionIsShownButNotRun(t *testing.T) {
	failed := approval.Request{State: approval.Failed, Command: "migrate up", EncodedCall: "migrate up orders"}
	if got := command.FormatRequestCall(failed); got != failed.EncodedCall {
		t.Errorf("got %q, want the stored line", got)
	}

	_, err := AllCommands(Tools{Targets: ShopTargets}).Bind(requests.FindButtonCall(failed, answer.Retry))
	if want := "An older version of dbbot made this button."; err == nil || err.Error() != want {
		t.Errorf("got %v, want %q", err, want)
	}
}

// Binding a call checks names, kinds and databases, but parses no text.
func TestBindRefusesUnknownCommandsArgumentsAndDatabases(t *testing.T) {
	c := AllCommands(Tools{Targets: ShopTargets})
	for _, refusal := range [][2]string{
		{
			`{"command":"dance"}`,
			"This version of dbbot does not know “dance”.",
		},
		{
			`{"command":"terminate","args":{"database":"orders","pid":"4242"}}`,
			"This version of dbbot does not know “terminate 4242 orders”.",
		},
		{
			`{"command":"terminate","args":{"database":"payments","pid":4242}}`,
			"There is no database called “payments”.",
		},
		{
			`{"command":"terminate","args":{"database":"orders","pid":42,"force":"x"}}`,
			"This version of dbbot does not know “terminate 42 orders”.",
		},
		{
			`{"command":"terminate","args":{"database":"orders"}}`,
			"“terminate” also needs the pid.",
		},
		{
			`{"command":"locks","args":{"database":"status orders"}}`,
			"There is no database called “status orders”.",
		},
	} {
		call := refusal[0]
		want := refusal[1]
		if _, err := c.Bind(ops.ParseCommandCall(call)); err == nil || err.Error() != want {
			t.Errorf("%s: error = %v, want %s", call, err, want)
		}
	}
}
