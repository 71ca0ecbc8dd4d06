package slack

import (
	"reflect"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/bot"
)

func TestSlackDecoderReadsOnlyForwardedAttachments(t *testing.T) {
	t.Parallel()
	long := strings.Repeat("é", maxForwardedRunes)

	for attachments, want := range map[string]*bot.ForwardedMessage{
		`[{"is_share":true,"text":"P2024","fallback":"Ben: P2024"}]`: {Text: "P2024"},
		`[{"is_msg_unfurl":true,"fallback":"Ben: P2024"}]`:           {Text: "Ben: P2024"},
		`[{"is_share":true,"files":[{}]}]`:                           {},
		`[{"is_share":true,"text":"` + long + ` and more"}]`:         {Text: long},
		`[{"text":"the preview of a web page"}]`:                     nil,
		`{"is_share":"yes"}`:                                         nil,
	} {
		payload := strings.Replace(goodMention, `"ts":"1.5"`, `"ts":"1.5","attachments":`+attachments, 1)
		got := mustDecode(t, typeEvent, payload).Invocation
		if got.Text != "status orders" || !reflect.DeepEqual(got.Forwarded, want) {
			t.Errorf("%s: got %q and %v, want the typed words and %v", attachments, got.Text, got.Forwarded, want)
		}
	}
}
