package blockkit

import (
	"cmp"
	"strings"

	"github.com/dbbot/dbbot/bot"
	"github.com/dbbot/dbbot/commands/answer"
)

// maxNotificationBytes leaves half of Slack's limit for the details in TextWithoutBlocks.
const maxNotificationBytes = maxFallbackBytes / 2

// notificationText returns the text beside the blocks, which Slack shows in notifications: the title and one sentence,
// as mrkdwn. People are real mentions, because Slack shows a bare id as it is. The result is never empty.
func notificationText(p bot.Post) string {
	headline, sentence := p.View.NotificationLines()
	text := escapeForMrkdwn(headline, maxHeaderLength)
	if text != "" && len(sentence) > 0 {
		text += "\n"
	}

	for _, span := range sentence {
		shown := renderSpanAsMrkdwn(span, maxNoteLength)
		if len(text)+len(shown) > maxNotificationBytes {
			text += "…"
			break
		}
		text += shown
	}

	text = cmp.Or(strings.TrimSpace(text), emptyMessageText)
	if isPersonID(p.SharedBy) {
		text += "\nShared by <@" + p.SharedBy + ">"
	}
	return text
}

// TextWithoutBlocks returns the text that replaces a post if Slack refuses its blocks: the notification, which
// mentions people, and then the details. It has at most maxFallbackBytes.
func TextWithoutBlocks(p bot.Post) string {
	details := p.View
	if p.FullView != nil {
		details = *p.FullView
	}

	text := notificationText(p)
	if hasOnlyTitleAndLead(details) && p.FullView == nil {
		return text
	}
	text += "\n\n"
	return text + escapeAndTruncate(details.FormatText(), maxFallbackBytes-len(text), truncationText)
}

func hasOnlyTitleAndLead(v answer.View) bool {
	return len(v.Parts) == 0 && len(v.Notes) == 0 && len(v.Notification) == 0 && v.Short == nil
}
