package blockkit_test

import (
	"strings"
	"testing"

	"github.com/dbbot/dbbot/bot/blockkit"
	"github.com/dbbot/dbbot/bot/chat"
	"github.com/dbbot/dbbot/commands/answer"

	"github.com/slack-go/slack"
)

const permalink = "https://corner-shop.slack.com/archives/C0ORDERS/p1764000000000100?thread_ts=1.1&cid=C0ORDERS"

// An address becomes a link if it is an address of Slack, or of the local workspace on this machine. Otherwise its text
// is shown.
func TestOnlyHTTPSOrLoopbackAddressesBecomeLinks(t *testing.T) {
	for address, want := range map[string]bool{
		permalink: true,
		"http://127.0.0.1:8080/archives/C0ORDERS/p1":     true,
		"http://[::1]:8080/archives/C0ORDERS/p1":         true,
		"http://localhost:8080/":                         true,
		"":                                               false,
		"http://corner-shop.slack.com/":                  false,
		"http://10.0.0.1/":                               false,
		"http://localhost.evil.example/":                 false,
		"http://127.0.0.1@evil.example/":                 false,
		"https://user:secret@slack.com/":                 false,
		"https://":                                       false,
		"https:slack.com":                                false,
		"//slack.com/":                                   false,
		"javascript:alert(1)":                            false,
		"slack://user":                                   false,
		"https://slack.com/|Approve":                     false,
		"https://slack.com/><!channel":                   false,
		"https://slack.com/ ":                            false,
		"https://sl\u0430ck.com/":                        false,
		"https://slack.com/\u202e":                       false,
		"https://slack.com/\n":                           false,
		"https://slack.com/" + strings.Repeat("a", 3000): false,
	} {
		span := answer.Span{Kind: answer.Link, Text: "the <card>", URL: address}
		blocks, _ := blockkit.Message(
			chat.Post{
				View: answer.View{Lead: answer.Text{{Text: "See "}, span, {Text: "."}}, Notes: []answer.Text{{span}}},
			},
		)
		lead := blocks[0].(*slack.RichTextBlock).Elements[0].(*slack.RichTextSection).Elements
		link, is := lead[min(1, len(lead)-1)].(*slack.RichTextSectionLinkElement)
		if is != want || is && (link.URL != address || link.Text != "the <card>") {
			t.Errorf("lead for %q = %+v, want a link = %t", address, lead, want)
		}
		note := blocks[1].(*slack.ContextBlock).ContextElements.Elements[0].(*slack.TextBlockObject).Text
		if shown := "the &lt;card&gt;"; want && note != "<"+strings.ReplaceAll(address, "&", "&amp;")+"|"+shown+">" || !want && note != shown {
			t.Errorf("note for %q = %q, want a link = %t", address, note, want)
		}
	}
}
