package slack

import (
	"encoding/json"
	"net/http"
	"reflect"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/bot"
	"github.com/dbbot/dbbot/bot/chat"
	"github.com/dbbot/dbbot/ops"
)

func TestSlackDecoderReadsOnlyForwardedAttachments(t *testing.T) {
	t.Parallel()
	const section = `{"type":"section","text":{"type":"mrkdwn","text":"P2024"}}`
	long := strings.Repeat("é", maxLineRunes)

	for attachments, want := range map[string]*bot.ForwardedMessage{
		`[{"is_share":true,"text":"P2024","fallback":"Ben: P2024"}]`: {Text: "P2024"},
		`[{"is_msg_unfurl":true,"fallback":"Ben: P2024"}]`:           {Text: "Ben: P2024"},
		`[{"is_share":true,"files":[{}]}]`:                           {},
		`[{"is_share":true,"text":"` + long + ` and more"}]`:         {Text: long},
		`[{"text":"the preview of a web page"}]`:                     nil,

		`[{"is_share":true,"author_id":"U0DBBOT","text":"P2024"}]`:                        nil,
		`[{"is_share":true,"text":"Error","blocks":[` + section + `]}]`:                   {Text: "Error\nP2024"},
		`[{"is_share":true,"message_blocks":[{"message":{"blocks":[` + section + `]}}]}]`: {Text: "P2024"},

		`{"is_share":"yes"}`: nil,
	} {
		payload := strings.Replace(goodMention, `"ts":"1.5"`, `"ts":"1.5","attachments":`+attachments, 1)
		got := mustDecode(t, typeEvent, payload).Invocation
		if got.Text != "status orders" || !reflect.DeepEqual(got.Forwarded, want) {
			t.Errorf("%s: got %q and %v, want the typed words and %v", attachments, got.Text, got.Forwarded, want)
		}
	}
}

func TestExtractedTextHasBlocksAndAttachmentsButNoControls(t *testing.T) {
	t.Parallel()
	long := func(letter string) string { return `{"text":"` + strings.Repeat(letter, 2*maxLineRunes) + `"}` }
	const styled = `{"type":"rich_text_section","elements":[{"text":"column "},{"text":"note","style":{"code":true}}]}`

	for message, want := range map[string]string{
		`{"text":"A","blocks":[{"text":{"text":"A"}},{"fields":[{"text":"B"}]},
			{"elements":[{"text":"C"}]}]}`: "A\nB\nC",

		`{"blocks":[{"type":"rich_text","elements":[` + styled + `]}]}`:                "column note",
		`{"blocks":[{"type":"actions","elements":[{"text":"Resolve","value":"1"}]}]}`:  "",
		`{"attachments":[{"title":"A","fallback":"X","fields":[{"value":"B"}]}]}`:      "A\nB",
		`{"attachments":[{"fallback":"X"}],"text":7,"blocks":{"elements":[null,[1]]}}`: "X",

		`[` + long("a") + `,{"text":"B"}]`: strings.Repeat("a", maxLineRunes) + "\nB",

		`[` + long("a") + `,` + long("b") + `,` + long("c") + `]`: strings.Repeat("a", maxLineRunes) + "\n" +
			strings.Repeat("b", maxExtractedRunes-maxLineRunes-1),
	} {
		var decoded any
		if err := json.Unmarshal([]byte(message), &decoded); err != nil {
			t.Fatal(err)
		}
		if got := extractText(decoded); got != want {
			t.Errorf("%.200s: got %.200q, want %.200q", message, got, want)
		}
	}
}

func TestFetchAlertReadsOnlyOtherAppsAndExplainsErrors(t *testing.T) {
	t.Parallel()
	withMessage := func(fields string) http.HandlerFunc {
		return respondWith(200, `{"ok":true,"messages":[{"text":"P2024",`+fields+`}]}`)
	}
	const unknownElement = `"blocks":[{"type":"actions","elements":[{"type":"new_kind"}]}]`
	const lacksScope = `{"ok":false,"error":"missing_scope","needed":"groups:history","provided":"chat:write"}`

	for name, tt := range map[string]struct {
		answer http.HandlerFunc
		want   string // the alert, or a part of the error
	}{
		"another app":        {withMessage(`"ts":"1.1","bot_id":"B0SENTRY"`), "P2024"},
		"a webhook":          {withMessage(`"ts":"1.1","subtype":"bot_message"`), "P2024"},
		"an unknown element": {withMessage(`"ts":"1.1","bot_id":"B0SENTRY",` + unknownElement), "P2024"},
		"a person":           {withMessage(`"ts":"1.1","user":"U0ANA"`), ""},
		"dbbot":              {withMessage(`"ts":"1.1","bot_id":"B0DBBOT","user":"U0DBBOT"`), ""},
		"a shared answer":    {withMessage(`"ts":"1.1","bot_id":"B0DBBOT","subtype":"bot_message"`), ""},
		"an older message":   {withMessage(`"ts":"1.0","bot_id":"B0SENTRY"`), "Slack no longer has it."},
		"no member":          {respondWith(200, `{"ok":false,"error":"not_in_channel"}`), "not in that channel"},
		"no scope":           {respondWith(200, lacksScope), "groups:history"},
		"too many calls":     {respondWith(429, ""), "Slack limits"},
		"down":               {respondWith(503, ""), "could not be reached"},
		"no code":            {respondWith(200, `{"ok":false}`), "could not be reached"},
	} {
		const identity = `{"ok":true,"team_id":"T0DEMO","user_id":"U0DBBOT","bot_id":"B0DBBOT"}`
		client := newScriptedClient(t, nil)
		client.setResponse("auth.test", respondWith(200, identity))
		client.setResponse("conversations.history", tt.answer)

		got, isAlert, err := client.FetchAlert(t.Context(), chat.Location{Channel: "C0ORDERS", Thread: "1.1"})
		if err != nil {
			got = ops.ErrorMessage(err, "")
		}
		if isAlert != (tt.want == "P2024") || !strings.Contains(got, tt.want) || (got == "") != (tt.want == "") {
			t.Errorf("%s: got %q, %t, want %q", name, got, isAlert, tt.want)
		}
	}
}
