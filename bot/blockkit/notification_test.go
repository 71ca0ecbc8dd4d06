package blockkit

import (
	"fmt"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/bot/chat"
	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops"
)

func mentionOf(id string) answer.Span { return answer.Span{Kind: answer.Mention, Text: id} }

func TestNotificationHasTitleAndOneSentenceWithRealMentions(t *testing.T) {
	paragraphs := answer.NewShort(ops.Warning, "One session is blocked")
	paragraphs.AddParagraph(ops.Warning, answer.PlainText("Session 7 holds a lock."), answer.PlainText("Second line."))
	channel := answer.Span{Kind: answer.Channel, Text: "C0DBOPS"}

	for name, test := range map[string]struct {
		view answer.View
		want string
	}{
		"lead": {
			answer.View{Title: "Locks", Severity: ops.OK, Lead: answer.Textf("Ask %v in %v.", mentionOf("U0LEE"), channel)},
			"Locks: OK\nAsk <@U0LEE> in <#C0DBOPS>.",
		},
		"short answer": {
			answer.View{Title: "Locks", Lead: answer.PlainText("Details."), Short: paragraphs},
			"Warning: One session is blocked\nSession 7 holds a lock.\n\nSecond line.",
		},
		"own sentence": {
			answer.View{Title: "Add a column", Lead: answer.PlainText("Lead."), Notification: answer.PlainText("Decide.")},
			"Add a column\nDecide.\n\nLead.",
		},
		"markup in data": {
			answer.View{Title: "<!channel>", Lead: answer.Textf("<@U0LEE> & %v", mentionOf("!here"))},
			"&lt;!channel&gt;\n&lt;@U0LEE&gt; &amp; !here",
		},
		"empty view": {answer.View{}, emptyMessageText},
	} {
		if _, got := Message(chat.Post{View: test.view}); got != test.want {
			t.Errorf("%s: notification = %q, want %q", name, got, test.want)
		}
	}
}

func TestLongNotificationEndsBetweenTwoMentions(t *testing.T) {
	var people answer.Text
	for i := range 400 {
		people = append(people, mentionOf(fmt.Sprintf("U0LEAD%03d", i)))
	}

	_, got := Message(chat.Post{View: answer.View{Title: "Add a column", Lead: people}})
	if len(got) > maxFallbackBytes || !strings.Contains(got, "<@U0LEAD100>") || !strings.HasSuffix(got, ">…") {
		t.Errorf("notification = %q, want more than a hundred whole mentions and an ellipsis", got)
	}
}

func TestTextWithoutBlocksHasMentionsAndDetails(t *testing.T) {
	details := answer.View{Title: "Plan"}
	details.AddCode("", "ALTER TABLE orders ADD note text;")
	card := answer.View{Title: "Add a column", Lead: answer.Textf("%v, please decide.", mentionOf("U0LEE"))}

	got := TextWithoutBlocks(chat.Post{View: card, FullView: &details})
	if !strings.Contains(got, "<@U0LEE>") || !strings.Contains(got, "ALTER TABLE orders ADD note text;") {
		t.Errorf("text = %q, want the mention and the SQL", got)
	}
}

func TestTextHasWarningsAndSQLForScreenReaders(t *testing.T) {
	card := answer.NewShort(ops.Critical, "Drop a column")
	card.Lead = answer.Textf("%v, please decide.", mentionOf("U0LEE"))
	card.AddParagraph(ops.Critical, answer.PlainText("Data will be lost."), answer.Textf("Ask %v.", mentionOf("U0ANA")))
	card.AddCode("", "SELECT * FROM t\nWHERE a < '<!here>';")
	card.Notes = answer.NonEmptyLines("Request #2")

	const want = "Critical: Drop a column\n<@U0LEE>, please decide.\n\nCritical: Data will be lost.\nAsk <@U0ANA>.\n" +
		"  SELECT * FROM t\n  WHERE a &lt; '&lt;!here&gt;';\nRequest #2"
	if _, got := Message(chat.Post{View: *card}); got != want {
		t.Errorf("text = %q, want %q", got, want)
	}
}

func TestLongTextSaysThatTheMessageHasMore(t *testing.T) {
	view := answer.View{Title: "Plan"}
	view.AddCode("", strings.Repeat("SELECT '<>';\n", 1000))

	content := chat.Post{View: view}
	_, got := Message(content)
	if len(got) > maxFallbackBytes || !strings.HasSuffix(got, "';\n… The message has more.") {
		t.Errorf("text has %d bytes and ends with %q, want a whole line and a note", len(got), got[len(got)-40:])
	}
}
