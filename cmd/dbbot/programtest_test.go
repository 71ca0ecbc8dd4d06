package main

import (
	"testing"

	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
)

func TestBlocksTextHasEveryShownLineInOrderWithoutButtons(t *testing.T) {
	blocks := `[
		{"type": "header", "text": {"type": "plain_text", "text": "One"}},
		{"type": "rich_text", "elements": [{"type": "rich_text_section", "elements": [
			{"type": "text", "text": "two "}, {"type": "user", "user_id": "U1"},
			{"type": "text", "text": " at "}, {"type": "date", "timestamp": 7}
		]}]},
		{"type": "table", "rows": [[{"type": "raw_text", "text": "a"}, {"type": "raw_text", "text": "b"}]]},
		{"type": "actions", "elements": [{"type": "button", "text": {"type": "plain_text", "text": "Share"}}]},
		{"type": "context", "elements": [{"type": "mrkdwn", "text": "<@U2> &lt;3 <!date^7^{time}|then>"}]}
	]`

	want := "One\ntwo @U1 at 1970-01-01 00:00:07 UTC\na | b\n@U2 <3 then"
	if got := programtest.BlocksText([]byte(blocks)); got != want {
		t.Errorf("text = %q, want %q", got, want)
	}
}
