package slack

import (
	"cmp"
	"encoding/json"
	"strings"

	"github.com/dbbot/dbbot/bot"
)

// maxForwardedRunes leaves room for the person's own words within the parser's limit.
const maxForwardedRunes = 6000

// decodeForwarded returns nil unless a message forwards another one, or links to one. Slack does not document the
// flags. They are described in ColeMurray/background-agents#1143 and NousResearch/hermes-agent#96384.
func decodeForwarded(raw json.RawMessage) *bot.ForwardedMessage {
	var attachments []struct {
		IsShare       bool   `json:"is_share"`
		IsMessageLink bool   `json:"is_msg_unfurl"`
		Text          string `json:"text"`
		Fallback      string `json:"fallback"`
	}
	if json.Unmarshal(raw, &attachments) != nil { // the person's own words still count
		return nil
	}

	var texts []string
	for _, attachment := range attachments {
		if attachment.IsShare || attachment.IsMessageLink {
			texts = append(texts, cmp.Or(attachment.Text, attachment.Fallback))
		}
	}
	if len(texts) == 0 {
		return nil
	}

	text := []rune(restoreEmoji(replaceNUL(strings.Join(texts, "\n"))))
	return &bot.ForwardedMessage{Text: string(text[:min(len(text), maxForwardedRunes)])}
}
