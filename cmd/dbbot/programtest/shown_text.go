package programtest

import (
	"encoding/json"
	"regexp"
	"strings"
	"time"

	"github.com/dbbot/dbbot/bot/workspace"
	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops"
)

// MessageText returns what a person reads in a message: its blocks, or its text if it has none.
func MessageText(message workspace.Message) string {
	if len(message.Blocks) == 0 {
		return MrkdwnText(message.Text)
	}
	return BlocksText(message.Blocks)
}

// BlocksText returns the text of blocks, line by line, without the buttons. People appear as @ and their id, and times
// in UTC.
func BlocksText(blocks json.RawMessage) string {
	var list []element
	if err := json.Unmarshal(blocks, &list); err != nil {
		return "invalid blocks: " + err.Error()
	}
	return joinElements(list, "\n")
}

// element is a block, or anything inside a block.
type element struct {
	Type      string
	Text      json.RawMessage // a string or an element
	Title     json.RawMessage
	Label     json.RawMessage
	Hint      json.RawMessage
	UserID    string `json:"user_id"`
	ChannelID string `json:"channel_id"`
	Timestamp int64
	Elements  []element
	Rows      [][]element
}

func (e element) shownText() string {
	switch e.Type {
	case "actions":
		return ""
	case "user":
		return "@" + e.UserID
	case "channel":
		return "#" + e.ChannelID
	case "date":
		return time.Unix(e.Timestamp, 0).UTC().Format("2006-01-02 15:04:05 UTC")
	case "mrkdwn":
		return MrkdwnText(decodeText(e.Text))
	case "rich_text_section", "rich_text_preformatted":
		return joinElements(e.Elements, "")
	}

	lines := []string{decodeText(e.Title), decodeText(e.Label), decodeText(e.Text), decodeText(e.Hint)}
	for _, row := range e.Rows {
		lines = append(lines, joinElements(row, " | "))
	}
	lines = append(lines, joinElements(e.Elements, "\n"))
	return answer.JoinNonEmpty("\n", lines...)
}

func decodeText(raw json.RawMessage) string {
	var text string
	var inner element
	if json.Unmarshal(raw, &text) != nil && json.Unmarshal(raw, &inner) == nil {
		return inner.shownText()
	}
	return text
}

func joinElements(elements []element, separator string) string {
	return answer.JoinNonEmpty(separator, ops.Map(elements, element.shownText)...)
}

// markupPattern matches a mention or a channel (group 1), or a link or a date with its label (group 2).
var markupPattern = regexp.MustCompile(`<([@#]\w+)>|<[^<>|]+\|([^<>]*)>`)

// MrkdwnText returns what a person reads of a text in Slack's mark-up.
func MrkdwnText(text string) string {
	text = markupPattern.ReplaceAllString(text, "$1$2")
	return strings.NewReplacer("`", "", "&lt;", "<", "&gt;", ">", "&amp;", "&").Replace(text)
}
