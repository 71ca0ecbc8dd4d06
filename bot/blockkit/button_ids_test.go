package blockkit

import (
	"testing"

	"github.com/dbbot/dbbot/bot/chat"
	"github.com/dbbot/dbbot/commands/answer"

	"github.com/slack-go/slack"
)

// A person presses a button while the text of the card changes. Slack looks for the button in the new message by its ids.
func TestButtonIDsStayTheSameWhenMessageTextChanges(t *testing.T) {
	buttonIDs := func(lead string, names ...string) (ids []string) {
		view := answer.View{Title: "#7 migrate up orders: running", Lead: answer.PlainText(lead)}
		for _, name := range names {
			view.AddSection(answer.Section{Title: lead, Buttons: []answer.Button{{Name: name, Token: "t"}}})
		}
		blocks, _ := Message(chat.Post{View: view, ButtonToken: "card"})
		for _, block := range blocks {
			if actions, ok := block.(*slack.ActionBlock); ok {
				for _, element := range actions.Elements.ElementSet {
					ids = append(ids, actions.BlockID+" "+element.(*slack.ButtonBlockElement).ActionID)
				}
			}
		}
		return ids
	}
	first, later := buttonIDs("waits for 3 s", "Terminate 42", "Terminate 42"), buttonIDs("waits for 5 s", "Terminate 42", "Terminate 42")
	if len(first) != 2 || first[0] == first[1] || first[0] != later[0] || first[1] != later[1] {
		t.Errorf("ids = %q, then %q, want two different ids that stay the same", first, later)
	}
	if other := buttonIDs("waits for 5 s", "Terminate 43"); other[0] == first[0] {
		t.Errorf("id of another button = %q, want one other than %q", other, first[0])
	}
}
