package commands_test

import (
	"encoding/json"
	"testing"

	"github.com/dbbot/dbbot/commands/answer"
	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/commands/requests"
	. "github.com/dbbot/dbbot/commands/wiredtest"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/approval"
)

// Requests, outcomes and buttons from commits af5ca2d and f094a0b9 contain a line instead of a call. They must work until they end.
func TestCallsStoredByEarlierVersionsStillBindToCommands(t *testing.T) {
	c := AllCommands(Tools{Targets: ShopTargets})
	var button answer.Button
	err := json.Unmarshal([]byte(`{"Name":"Undo","Style":"","Confirm":null,"Words":"restore undo orders shop_old_20261101_090000"}`), &button)
	if err != nil {
		t.Fatal(err)
	}
	for _, tt := range []struct {
		old  ops.CommandCall
		want string
	}{
		{button.Call, `{"command":"restore undo","args":{"database":"orders","name":"shop_old_20261101_090000"}}`},
		{
			ops.ParseCommandCall("terminate 4242 orders started=2026-11-22T08:00:00.123456Z since=2026-11-22T11:00:00.123456Z"),
			`{"command":"terminate","args":{"database":"orders","pid":4242,"since":"2026-11-22T11:00:00.123456Z","started":"2026-11-22T08:00:00.123456Z"}}`,
		},
		{ops.ParseCommandCall("migrate up 1 orders"), `{"command":"migrate up","args":{"database":"orders","n":1}}`},
		{ops.ParseCommandCall("deploy rollback to 1f0c3ab web"), ""}, // no application is configured here
	} {
		bound, err := c.Bind(tt.old)
		if got := bound.Call.String(); err == nil && got != tt.want || (err != nil) != (tt.want == "") {
			t.Errorf("%s: got %s, %v, want %s", tt.old.LegacyLine, got, err, tt.want)
		}
		again, err := c.Bind(ops.ParseCommandCall(tt.want))
		if got := again.Call.String(); tt.want != "" && (err != nil || got != tt.want) {
			t.Errorf("%s binds to %s, %v, want the same call", tt.want, got, err)
		}
	}
	failed := approval.Request{State: approval.Failed, Command: "migrate up", EncodedCall: "migrate up orders", Reason: "fixes ERROR: no column"}
	if retry, err := c.Bind(requests.FindButtonCall(failed, answer.Retry)); err != nil || retry.Path != "migrate up" || retry.Call.Reason != failed.Reason {
		t.Errorf("retry = %+v, %v, want migrate up with the original reason", retry.Call, err)
	}
}

// Binding a call checks names, kinds and databases, but parses no text.
func TestBindRefusesUnknownCommandsArgumentsAndDatabases(t *testing.T) {
	c := AllCommands(Tools{Targets: ShopTargets})
	for call, want := range map[string]string{
		`{"command":"dance"}`: "This version of dbbot does not know “dance”.",
		`{"command":"terminate","args":{"database":"orders","pid":"4242"}}`:         "This version of dbbot does not know “terminate 4242 orders”.",
		`{"command":"terminate","args":{"database":"payments","pid":4242}}`:         "There is no database called “payments”.",
		`{"command":"terminate","args":{"database":"orders","pid":42,"force":"x"}}`: "This version of dbbot does not know “terminate 42 orders”.",
		`{"command":"terminate","args":{"database":"orders"}}`:                      "“terminate” also needs the pid.",
		`{"command":"locks","args":{"database":"status orders"}}`:                   "There is no database called “status orders”.",
	} {
		if _, err := c.Bind(ops.ParseCommandCall(call)); err == nil || err.Error() != want {
			t.Errorf("%s: error = %v, want %s", call, err, want)
		}
	}
}
