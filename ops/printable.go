package ops

import (
	"fmt"
	"strings"
	"unicode"
)

// Printable makes external text safe to show on one line. It hides registered secrets and escapes control characters, line breaks,
// invisible characters and those that change the direction of text. After max characters it cuts the text and adds an ellipsis. An escape
// is longer than its character, so the result may be up to ten times as long as max.
func Printable(s string, max int) string {
	s = maskRegisteredSecrets(s)
	if len(s) <= max && !strings.ContainsFunc(s, isInvisible) {
		return s
	}

	var b strings.Builder
	n := 0
	for _, r := range s {
		if n >= max {
			b.WriteRune('…')
			break
		}
		switch {
		case !isInvisible(r):
			b.WriteRune(r)
		case r > 0xffff:
			fmt.Fprintf(&b, `\U%08x`, r)
		default:
			fmt.Fprintf(&b, `\u%04x`, r)
		}
		n++
	}
	return b.String()
}

const (
	// maxNameLength is enough for a schema and a name of PostgreSQL, each with up to 63 bytes, with a dot and quotes.
	maxNameLength = 132
	// maxExcerptLength is a long sentence, in characters.
	maxExcerptLength = 400
)

// PrintableName makes a name safe for a sentence. Names of PostgreSQL, also with a schema, are never cut.
func PrintableName(name string) string { return Printable(name, maxNameLength) }

// maxJoinedNames limits how many names a sentence lists.
const maxJoinedNames = 5

// JoinNames lists the first names, and how many of total it leaves out: "a, b, c, d, e and 2 more".
func JoinNames(names []string, total int) string {
	shown := make([]string, min(len(names), maxJoinedNames))
	for i := range shown {
		shown[i] = PrintableName(names[i])
	}
	text := strings.Join(shown, ", ")
	if hidden := total - len(shown); hidden > 0 {
		text += fmt.Sprintf(" and %d more", hidden)
	}
	return text
}

// RedactedExcerpt prepares external text for quoting in a sentence: without secrets, on one line, and not too long.
func RedactedExcerpt(text string) string { return Printable(Redact(text), maxExcerptLength) }

// emojiVariationSelector follows a character that may be drawn as an emoji. It hides nothing, and names of people contain it.
const emojiVariationSelector = '\ufe0f'

func isInvisible(r rune) bool {
	switch {
	case ' ' <= r && r <= '~' || r == emojiVariationSelector:
		return false
	case r == unicode.ReplacementChar || r == '\u2800': // an invalid byte; a braille pattern without dots
		return true
	}
	return !unicode.IsGraphic(r) ||
		unicode.In(r, unicode.Zl, unicode.Zp, unicode.Variation_Selector, unicode.Other_Default_Ignorable_Code_Point)
}
