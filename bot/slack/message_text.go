package slack

import (
	"slices"
	"strings"
)

const (
	// maxExtractedRunes is less than the parser's limit for a pasted error.
	maxExtractedRunes = 6000
	// maxLineRunes is Slack's limit for a section. It keeps one long text from displacing all others.
	maxLineRunes = 3000
)

var (
	// contentKeys are those of messages, blocks and attachments that lead to text, in the order of Slack's layout.
	contentKeys = []string{
		"pretext", "title", "text", "value", "fields", "elements", "rows", "blocks", "message_blocks", "message",
		"attachments",
	}
	// controlTypes have only the labels and values of buttons and menus, or the title of a picture.
	controlTypes = []string{"actions", "input", "image"}
	// paragraphTypes consist of pieces of one text, which differ in their style.
	paragraphTypes = []string{"rich_text_section", "rich_text_preformatted", "rich_text_quote"}
)

// extractText returns what people read in a decoded message, with its blocks and attachments. Apps such as Sentry put
// only a title into the message's text.
func extractText(message any) string {
	var extracted []string
	runeCount := 0
	for _, line := range listTexts(message) {
		line = cutAfterRunes(strings.TrimSpace(line), maxLineRunes)
		if line != "" && runeCount < maxExtractedRunes && !slices.Contains(extracted, line) {
			extracted = append(extracted, line)
			runeCount += len([]rune(line))
		}
	}
	return cutAfterRunes(restoreEmoji(replaceNUL(strings.Join(extracted, "\n"))), maxExtractedRunes)
}

func listTexts(content any) (texts []string) {
	switch content := content.(type) {
	case string:
		return []string{content}
	case []any:
		for _, element := range content {
			texts = append(texts, listTexts(element)...)
		}
	case map[string]any:
		return listTextsOfObject(content)
	}
	return texts
}

func listTextsOfObject(object map[string]any) (texts []string) {
	kind, _ := object["type"].(string)
	if slices.Contains(controlTypes, kind) {
		return nil
	}

	for _, key := range contentKeys {
		texts = append(texts, listTexts(object[key])...)
	}

	joined := strings.Join(texts, "")
	switch {
	case joined == "":
		return listTexts(object["fallback"])
	case slices.Contains(paragraphTypes, kind):
		return []string{joined}
	}
	return texts
}

func cutAfterRunes(text string, count int) string {
	runes := []rune(text)
	return string(runes[:min(len(runes), count)])
}
