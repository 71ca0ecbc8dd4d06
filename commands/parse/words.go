package parse

import (
	"fmt"
	"slices"
	"strings"
	"unicode"

	"golang.org/x/text/unicode/norm"

	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/lazyregexp"
)

// MaxReasonRunes is short, because people read the reason on a phone, on a card with more text.
const MaxReasonRunes = 300

// splitReason splits a line at the first "--" that is a word of its own and not in quotes. Phones replace "--" with a dash, which
// counts too.
func splitReason(line string) (before, reason string, found bool) {
	runes := []rune(line)
	words, ends, _ := scanWords(runes)
	dash := slices.Index(words, Word{Text: "--"})
	if dash < 0 {
		return "", "", false
	}
	if dash > 0 {
		before = string(runes[:ends[dash-1]])
	}
	return before, decodeSlackText(runes[ends[dash]:]), true
}

// decodeSlackText returns a text as its author saw it: with decoded entities, and with the labels of Slack's <…> markup.
func decodeSlackText(runes []rune) string {
	var b strings.Builder
	for i := 0; i < len(runes); {
		if end := slackMarkupEnd(runes, i); end > i {
			w := Word{Text: string(runes[i:end])}
			if sigil := runes[i+1]; sigil == '@' || sigil == '#' {
				b.WriteRune(sigil)
			}
			b.WriteString(w.visibleText())
			i = end
			continue
		}
		r, end := readCharacter(runes, i)
		if unicode.IsSpace(r) {
			r = ' '
		}
		b.WriteRune(r)
		i = end
	}
	return strings.TrimSpace(b.String())
}

// maxTypedRunes is long enough for the SQL of an application, which people paste after /db explain.
const maxTypedRunes = 8000

// Word is one word of a typed line, with decoded entities and without its quotes. Slack's <…> markup is one word.
type Word struct {
	Text   string
	Quoted bool // a quoted word is a value, and never the name of a command or small talk
}

// splitWords splits a line into words. It accepts what phones and Slack make of a line: curly quotes, dashes instead of two
// hyphens, &lt; &gt; &amp;, and markup with spaces such as <@U1|ana> or <http://…|…>. There are no variables and no escapes. A
// doubled quote inside quotes is one quote, and an apostrophe inside a word is only an apostrophe.
func splitWords(line string) ([]Word, error) {
	runes := []rune(line)
	if len(runes) > maxTypedRunes {
		return nil, tooLongError(len(runes))
	}
	words, _, openQuote := scanWords(runes)
	if openQuote >= 0 {
		return nil, &ops.Error{
			Message: fmt.Sprintf("The quotation mark at character %d is not closed.", openQuote+1),
			Hint:    "Close or remove it.",
		}
	}
	return words, nil
}

func tooLongError(length int) error {
	return &ops.Error{Message: fmt.Sprintf("The command has %d characters. The limit is %d.", length, maxTypedRunes), Hint: "See /db help."}
}

func readUnquotedWord(runes []rune, i int) (bareWord string, endIndex int) {
	var b strings.Builder
	start := i
	if runes[i] == '—' || runes[i] == '–' {
		b.WriteString("--")
		i++
		if start > 0 && !unicode.IsSpace(runes[start-1]) { // "orders—now"
			return b.String(), i
		}
	}
	for i < len(runes) && !unicode.IsSpace(runes[i]) && (runes[i] != '—' || b.Len() == 0) {
		if end := slackMarkupEnd(runes, i); end > i {
			b.WriteString(string(runes[i:end]))
			i = end
			continue
		}
		r, end := readCharacter(runes, i)
		if q := straightQuote(r); q != 0 {
			r = q
		}
		if !isInvisible(r) {
			b.WriteRune(r)
		}
		i = end
	}
	return b.String(), i
}

// isInvisible reports whether a character has neither width nor meaning in a name, such as a zero-width space, which people copy
// without noticing. The characters that reverse the direction of text are an exception: they stay, so that they are shown.
func isInvisible(r rune) bool {
	return unicode.Is(unicode.Cf, r) && r != '\u202d' && r != '\u202e'
}

// readQuotedWord reads a word in quotes. A quote closes the word only at the end of a word, so that 'don't' is one word. If there
// is none, a quote before a bracket closes it: "(reading 'id')".
func readQuotedWord(runes []rune, i int) (text string, end int, closed bool) {
	var b strings.Builder
	mark := straightQuote(runes[i])
	for i++; i < len(runes); {
		if straightQuote(runes[i]) == mark {
			switch next := i + 1; {
			case isWordEnd(runes, next):
				return b.String(), next, true
			case !closed && strings.ContainsRune(")]}", runes[next]):
				text, end, closed = b.String(), next, true
			case straightQuote(runes[next]) == mark:
				i++ // a doubled quote stands for one
			}
		}
		r, next := readCharacter(runes, i)
		b.WriteRune(r)
		i = next
	}
	return text, end, closed
}

// trailingPunctuation may follow a word, and is not part of it.
const trailingPunctuation = ".,;:!?…。？！"

// isWordEnd reports whether only punctuation stands between a position and the next space or the end.
func isWordEnd(runes []rune, i int) bool {
	for i < len(runes) && strings.ContainsRune(trailingPunctuation, runes[i]) {
		i++
	}
	return i == len(runes) || unicode.IsSpace(runes[i])
}

// straightQuote returns the straight form of a quote, or 0 if the character is no quote.
func straightQuote(r rune) rune {
	switch {
	case strings.ContainsRune(`"“”„‟«»`, r):
		return '"'
	case strings.ContainsRune(`'‘’‚‛`, r):
		return '\''
	}
	return 0
}

var slackEntities = map[string]rune{"&lt;": '<', "&gt;": '>', "&amp;": '&'}

// readCharacter reads one character, or one of the entities that Slack writes for <, > and &.
func readCharacter(runes []rune, i int) (rune, int) {
	for entity, r := range slackEntities {
		if end := i + len(entity); end <= len(runes) && string(runes[i:end]) == entity {
			return r, end
		}
	}
	return runes[i], i + 1
}

// slackMarkupEnd returns the end of Slack's <…> markup that begins at a position, or 0. Text that people type never looks like
// markup, because Slack sends their < as &lt;.
func slackMarkupEnd(runes []rune, i int) int {
	if runes[i] != '<' || i+1 == len(runes) || !strings.ContainsRune("@#!", runes[i+1]) && !unicode.IsLetter(runes[i+1]) {
		return 0
	}
	for end := i + 1; end < len(runes) && runes[end] != '<'; end++ {
		if runes[end] == '>' {
			return end + 1
		}
	}
	return 0
}

// visibleText is what a person sees of a word: ana for <@U1|ana>, and shop.example for <http://shop.example|shop.example>.
func (w Word) visibleText() string {
	if w.Quoted || !strings.HasPrefix(w.Text, "<") || !strings.HasSuffix(w.Text, ">") {
		return w.Text
	}
	inner := strings.Trim(w.Text, "<>")
	if _, label, _ := strings.Cut(inner, "|"); label != "" {
		return label
	}
	return strings.Trim(inner, "@#|")
}

// isSameWord compares words without regard to case, accents, wide letters and kinds of hyphen. Phones and word processors change
// these without being asked.
func isSameWord(a, b string) bool {
	return strings.EqualFold(a, b) || strings.EqualFold(stripAccents(a), stripAccents(b))
}

func stripAccents(s string) string {
	if !strings.ContainsFunc(s, func(r rune) bool { return r > unicode.MaxASCII }) {
		return s
	}
	return strings.Map(func(r rune) rune {
		switch {
		case unicode.Is(unicode.Mn, r):
			return -1
		case unicode.Is(unicode.Pd, r), r == '−':
			return '-'
		}
		return r
	}, norm.NFKD.String(s))
}

// chatMarks make text bold, struck out or code in Slack. The underscore of italic text is not among them, because names may begin
// with one: trimChatMarks removes it only from both sides.
const chatMarks = "*~`"

func trimChatMarks(text string) string {
	text = strings.Trim(text, chatMarks)
	if len(text) > 2 && text[0] == '_' && text[len(text)-1] == '_' {
		return text[1 : len(text)-1]
	}
	return text
}

// removeMentionAndChatMarks removes what surrounds a command: a mention of the bot, a typed "/db", chat marks, and punctuation at the end of words.
func removeMentionAndChatMarks(words []Word) []Word {
	for i, w := range words {
		if !w.Quoted {
			words[i].Text = trimChatMarks(w.Text)
		}
	}
	if len(words) > 0 && strings.HasPrefix(words[0].Text, "<@") && !words[0].Quoted {
		words = words[1:]
	}
	if len(words) > 0 && slices.Contains([]string{"/db", "dbbot", "@dbbot"}, strings.ToLower(words[0].Text)) {
		words = words[1:]
	}
	var cleaned []Word
	for i, w := range words {
		if _, name, hasPrefix := strings.Cut(w.Text, "db="); hasPrefix && !w.Quoted { // copied from a log line
			w.Text = name
		}
		switch {
		case w.Quoted:
		case w.Text == "?" || w.Text == "-h" && i == len(words)-1 || w.Text == "--help":
			w.Text = command.HelpInfo.Path
		case strings.HasPrefix(w.Text, "-") && strings.Contains(w.Text, "="): // an option of another program
			name, value, _ := strings.Cut(w.Text, "=")
			cleaned, w.Text = append(cleaned, Word{Text: name}), value
		default:
			w.Text = trimChatMarks(strings.TrimRight(w.Text, trailingPunctuation))
		}
		if w.Text != "" || w.Quoted {
			cleaned = append(cleaned, w)
		}
	}
	return cleaned
}

// scanWords returns the words of a line and the index where each ends. It stops at a quote that is never closed, and returns its
// index, otherwise -1.
func scanWords(runes []rune) (words []Word, ends []int, openQuote int) {
	for i := 0; i < len(runes); {
		if unicode.IsSpace(runes[i]) || isInvisible(runes[i]) {
			i++
			continue
		}
		w, end, closed := Word{Quoted: straightQuote(runes[i]) != 0}, 0, true
		if w.Quoted {
			w.Text, end, closed = readQuotedWord(runes, i)
		} else {
			w.Text, end = readUnquotedWord(runes, i)
		}
		if !closed {
			return words, ends, i
		}
		words, ends = append(words, w), append(ends, end)
		i = end
	}
	return words, ends, -1
}

// parseTableNames returns the names in a word, which may be a list. It returns none for words like "rows" in "200 rows".
func parseTableNames(about command.CommandInfo, w Word) (names []string) {
	isArgName := slices.ContainsFunc(about.Args, func(arg command.Arg) bool { return strings.EqualFold(arg.Name, w.Text) })
	if ignoresWord(about, w) || isArgName && !w.Quoted {
		return nil
	}
	for name := range strings.FieldsFuncSeq(w.Text, func(r rune) bool { return r == ',' || r == ';' }) {
		names = append(names, strings.Trim(name, `" `))
	}
	return names
}

func isSmallTalk(w Word) bool {
	return !w.Quoted && slices.Contains(command.SmallTalkWords, strings.ToLower(w.Text))
}

func isChatter(w Word) bool {
	return !w.Quoted && slices.Contains(command.ChatterWords, strings.ToLower(w.Text))
}

func ignoresWord(a command.CommandInfo, w Word) bool {
	if isSmallTalk(w) || a.Risk == ops.RiskRead && isChatter(w) {
		return true
	}
	isBackup := a.HasArg(command.PointInTimeArg) && strings.EqualFold(w.Text, "backup") // "the latest backup"
	return !w.Quoted && (isBackup || emojiOrSymbols.MatchString(w.Text))
}

var (
	// serverAddress matches the beginning of the address of a PostgreSQL server.
	serverAddress = lazyregexp.New(`(?i)^(?:<?postgres(?:ql)?://|(?:host|hostaddr|port|user|password|dbname|sslmode)=|[\w-]+(?:\.[\w-]+)*:\d+$)`)
	// emojiOrSymbols matches words without a meaning for any command: an emoji, as a character or in Slack's notation, and other
	// symbols.
	emojiOrSymbols = lazyregexp.New(`^(?:[^\pL\pN_]+|\d+%|(?::[\w+-]+:?)+)$`)
	// sessionWords are the words that people put before a pid.
	sessionWords = strings.Fields("backend pid process query session")
)
