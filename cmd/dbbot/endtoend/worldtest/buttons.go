package worldtest

import (
	"bytes"
	"encoding/json"
	"net/http"
	"net/url"
	"regexp"
	"testing"
)

// FindButton finds the newest message with a button of this name, and returns what the page sends for a press.
func (l *Listener) FindButton(name string) map[string]any {
	l.mu.Lock()
	defer l.mu.Unlock()
	for i := len(l.seen) - 1; i >= 0; i-- {
		h := l.last[l.seen[i]]
		if action := FindButtonInBlocks(h.Message.Blocks, name); action != nil {
			return map[string]any{"channel": h.Message.Channel, "message_ts": h.Message.TS, "action": action}
		}
	}
	return nil
}

// retryMessagePattern matches messages that ask a person to press again. They can appear on a busy machine.
var retryMessagePattern = regexp.MustCompile(`dbbot's own database does not answer in time|The form was too late`)

// pressAgain repeats the last press.
func (l *Listener) pressAgain() {
	l.repeatedText.Store(l.sentText.Load())
	l.postToPage("action", l.pressed.Load())
}

// submitAgain sends the form that a repeated press has opened.
func (l *Listener) submitAgain(form View, text string) {
	_, state := BuildFormState(form, text)
	l.postToPage("view", map[string]any{"as": l.user, "view_id": form.ID, "event": "submit", "state": state})
}

func (l *Listener) postToPage(path string, value any) {
	body, _ := json.Marshal(value) // it was encoded before
	if answer, err := http.Post(l.world.Base+"/page/"+path, "application/json", bytes.NewReader(body)); err == nil {
		answer.Body.Close()
	}
}

// findHomeButton finds a button in the current home tab.
func (l *Listener) findHomeButton(name string) map[string]any {
	l.mu.Lock()
	defer l.mu.Unlock()
	if action := FindButtonInBlocks(l.home.Blocks, name); action != nil {
		return map[string]any{"view_id": l.home.ID, "action": action}
	}
	return nil
}

// FindButtonInBlocks finds a button by its text in some blocks.
func FindButtonInBlocks(raw json.RawMessage, name string) map[string]any {
	var blocks []struct {
		Type     string
		BlockID  string `json:"block_id"`
		Elements []json.RawMessage
	}
	_ = json.Unmarshal(raw, &blocks) // a message without blocks has no buttons
	for _, b := range blocks {
		if b.Type != "actions" {
			continue
		}
		for _, element := range b.Elements {
			var button struct {
				Type     string
				ActionID string `json:"action_id"`
				Value    string
				Text     struct{ Text string }
			}
			if json.Unmarshal(element, &button) == nil && button.Type == "button" &&
				MatchesPattern(button.Text.Text, "…"+name) {
				return map[string]any{
					"type": "button", "block_id": b.BlockID, "action_id": button.ActionID, "value": button.Value,
					"text": map[string]any{"type": "plain_text", "text": button.Text.Text},
				}
			}
		}
	}
	return nil
}

// FindFirstButtonName returns "" if the blocks have no row of buttons.
func FindFirstButtonName(raw json.RawMessage) string {
	text, _ := FindButtonInBlocks(raw, "")["text"].(map[string]any)
	name, _ := text["text"].(string)
	return name
}

// submit fills in the field of the open form, if it has one, and sends the form. If the form shows an error, the person
// reads it in the form.
func (l *Listener) submit(t *testing.T, line, text string) {
	t.Helper()
	l.mu.Lock()
	form := l.form
	l.mu.Unlock()

	field, state := BuildFormState(form, text)
	if form.ID == "" || field == "" && text != "" {
		t.Fatalf("%s\nno form with a field is open", line)
	}

	l.sentText.Store(&text)
	var answer struct{ Errors map[string]string }
	l.world.CallPage(t, "view", map[string]any{"as": l.user, "view_id": form.ID, "event": "submit", "state": state},
		&answer)
	if fault := answer.Errors[field]; fault != "" {
		h := PageEvent{event: "view"}
		h.View.Blocks, _ = json.Marshal([]map[string]string{{"text": fault}}) // strings can always be encoded
		h.View.ID = form.ID
		l.mu.Lock()
		l.queued[LaneForm] = append(l.queued[LaneForm], h)
		l.mu.Unlock()
	}
}

// BuildFormState puts a text into the field of a form. field is the id of its block, or empty if the form has none.
func BuildFormState(form View, text string) (field string, state map[string]any) {
	var blocks []struct {
		Type    string
		BlockID string `json:"block_id"`
		Element struct {
			ActionID string `json:"action_id"`
		}
	}
	_ = json.Unmarshal(form.Blocks, &blocks) // without a form, there are no blocks

	values := map[string]any{}
	for _, b := range blocks {
		if b.Type == "input" {
			field = b.BlockID
			values[field] = map[string]any{b.Element.ActionID: map[string]any{"type": "plain_text_input", "value": text}}
		}
	}
	return field, map[string]any{"values": values}
}

// deleteCard deletes the newest message with buttons in the channel, as a person could.
func (c *Conversation) deleteCard() {
	c.T.Helper()
	press := c.Person("lee").FindButton("Approve")
	if press == nil {
		c.T.Fatalf("%s\nno card is there", c.Line)
	}
	query := url.Values{
		"token": {c.World.Config.Apps[0].BotToken}, "channel": {press["channel"].(string)},
		"ts": {press["message_ts"].(string)},
	}
	answer, err := http.PostForm(c.World.Base+"/api/chat.delete", query)
	if err != nil {
		c.T.Fatal(err)
	}
	c.World.decodeResponse(c.T, answer, nil)
}
