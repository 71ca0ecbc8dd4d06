package blockkit

import (
	"cmp"
	"strings"

	"github.com/dbbot/dbbot/bot/chat"
	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops"
)

// maxNotificationBytes leaves half of Slack's limit for the rest of the message.
const maxNotificationBytes = maxFallbackBytes / 2

// messageText returns the text beside the blocks. It begins with the notification. Screen readers read only this text, so
// the other lines of the message follow. It has at most maxFallbackBytes.
func messageText(p chat.Post) string {
	const truncationNote = "\n… The message has more."

	var text strings.Builder
	text.WriteString(notificationText(p))
	separator := "\n\n"
	for _, line := range p.View.LinesAfterNotification() {
		shown := separator + strings.Join(ops.Map(line, renderSpanForScreenReader), "")
		if text.Len()+len(shown)+len(truncationNote) > maxFallbackBytes {
			return text.String() + truncationNote
		}
		text.WriteString(shown)
		separator = "\n"
	}
	return text.String()
}

// renderSpanForScreenReader keeps the characters of names and SQL, and lets Slack name people, channels and times.
func renderSpanForScreenReader(span answer.Span) string {
	if needsMrkdwn(answer.Text{span}) {
		return renderSpanAsMrkdwn(span, maxLineLength)
	}
	return answer.EscapeForSlack(oneLine(span.Text, maxLineLength))
}

// notificationText returns what Slack shows in notifications: the title and one sentence,
// as mrkdwn. People are real mentions, because Slack shows a bare id as it is. The result is never empty.
func notificationText(p chat.Post) string {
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
func TextWithoutBlocks(p chat.Post) string {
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
