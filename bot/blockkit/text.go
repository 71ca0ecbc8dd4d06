package blockkit

import (
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/lazyregexp"

	"github.com/slack-go/slack"
)

// richTextLine has the elements of one line of rich text, and the number of characters that they show.
type richTextLine struct {
	elements []slack.RichTextSectionElement
	size     int
}

var (
	boldStyle   = &slack.RichTextSectionTextStyle{Bold: true}
	codeStyle   = &slack.RichTextSectionTextStyle{Code: true}
	italicStyle = &slack.RichTextSectionTextStyle{Italic: true}
)

// addText adds text that is already printable. If the last element has the same style, it extends this element.
func (r *richTextLine) addText(s string, style *slack.RichTextSectionTextStyle) {
	if s == "" {
		return
	}
	r.size += runeCount(s)
	if n := len(r.elements); n > 0 {
		last, isText := r.elements[n-1].(*slack.RichTextSectionTextElement)
		if isText && last.Style == style {
			last.Text += s
			return
		}
	}
	r.elements = append(r.elements, slack.NewRichTextSectionTextElement(s, style))
}

// addSpans adds a line of a view and shortens it to maxLength characters.
func (r *richTextLine) addSpans(t answer.Text, maxLength int) {
	for i, span := range t {
		if i == maxSpans || maxLength < 1 {
			r.addText("…", nil)
			return
		}
		before := r.size
		r.addSpan(span, maxLength)
		maxLength -= r.size - before
	}
}

func (r *richTextLine) addSpan(s answer.Span, maxLength int) {
	switch {
	case s.Kind == answer.Mention && isPersonID(s.Text):
		r.elements = append(r.elements, slack.NewRichTextSectionUserElement(s.Text, nil))
		r.size += len(s.Text)
	case s.Kind == answer.Channel && isChannelID(s.Text):
		r.elements = append(r.elements, slack.NewRichTextSectionChannelElement(s.Text, nil))
		r.size += len(s.Text)
	case s.Kind == answer.Moment && isValidSlackDate(s.When):
		shown := formatUTC(s.When)
		r.elements = append(r.elements, slack.NewRichTextSectionDateElement(s.When.Unix(), dateFormat, nil, &shown))
		r.size += len(shown)
	case isLink(s):
		shown := oneLine(s.Text, maxLength)
		r.elements = append(r.elements, slack.NewRichTextSectionLinkElement(s.URL, shown, nil))
		r.size += runeCount(shown)
	default:
		r.addText(oneLine(unstyledSpanText(s), maxLength), spanStyles[s.Kind])
	}
}

var spanStyles = map[answer.SpanKind]*slack.RichTextSectionTextStyle{
	answer.Strong: boldStyle, answer.Literal: codeStyle,
}

// dateFormat shows a time as "today at 21:28" in the reader's time zone.
const dateFormat = "{date_short_pretty} at {time}"

// isValidSlackDate reports whether Slack can show a time. Slack's dates are seconds since 1970.
func isValidSlackDate(t time.Time) bool { return t.Unix() > 0 && t.Year() <= 9999 }

func formatUTC(t time.Time) string { return t.UTC().Format("2006-01-02 15:04:05 UTC") }

// unstyledSpanText returns a span as plain text, which can still contain invisible characters.
func unstyledSpanText(s answer.Span) string {
	switch {
	case s.Kind != answer.Moment:
		return s.Text
	case s.When.IsZero():
		return "at an unknown time"
	default:
		return formatUTC(s.When)
	}
}

func textOnOneLine(t answer.Text, maxLength int) string {
	var b strings.Builder
	for i, span := range t {
		if i == maxSpans {
			b.WriteString("…")
			break
		}
		b.WriteString(unstyledSpanText(span))
	}
	return oneLine(b.String(), maxLength)
}

// renderMrkdwn returns a text as mrkdwn. Only notes use it, because plain_text cannot show times and people.
func renderMrkdwn(t answer.Text, maxLength int) string {
	var b strings.Builder
	for i, s := range t {
		if i == maxSpans || maxLength < 1 {
			b.WriteString("…")
			break
		}
		shown := renderSpanAsMrkdwn(s, maxLength)
		b.WriteString(shown)
		maxLength -= runeCount(shown)
	}
	return b.String()
}

func renderSpanAsMrkdwn(s answer.Span, maxLength int) string {
	switch {
	case s.Kind == answer.Mention && isPersonID(s.Text):
		return "<@" + s.Text + ">"
	case s.Kind == answer.Channel && isChannelID(s.Text):
		return "<#" + s.Text + ">"
	case s.Kind == answer.Moment && isValidSlackDate(s.When):
		return fmt.Sprintf("<!date^%d^%s|%s>", s.When.Unix(), dateFormat, formatUTC(s.When))
	case isLink(s):
		return "<" + answer.EscapeForSlack(s.URL) + "|" + escapeForMrkdwn(s.Text, maxLength) + ">"
	case s.Kind == answer.Literal && s.Text != "":
		return "`" + escapeForMrkdwn(s.Text, maxLength) + "`"
	}
	return escapeForMrkdwn(unstyledSpanText(s), maxLength)
}

// escapeForMrkdwn returns external text as one line of mrkdwn that shows the text unchanged.
func escapeForMrkdwn(s string, maxLength int) string {
	return answer.EscapeForSlack(formattingReplacer.Replace(oneLine(s, maxLength)))
}

// needsMrkdwn reports whether a text contains something that plain_text cannot show. plain_text is safer.
func needsMrkdwn(t answer.Text) bool {
	kinds := []answer.SpanKind{answer.Mention, answer.Channel, answer.Moment, answer.Link}
	return slices.ContainsFunc(t, func(s answer.Span) bool { return slices.Contains(kinds, s.Kind) })
}

// formattingReplacer replaces formatting characters in mrkdwn with similar ones. They could only change the style of a
// text, but names should appear unchanged.
var formattingReplacer = strings.NewReplacer("*", "∗", "~", "∼", "`", "'")

// escapeAndTruncate escapes s and shortens it to limit bytes, but never inside a character or an entity. A shortened
// text ends with suffix.
func escapeAndTruncate(s string, limit int, suffix string) string {
	escaped := answer.EscapeForSlack(strings.ToValidUTF8(s, "\uFFFD"))
	if len(escaped) <= limit {
		return escaped
	}

	kept := strings.ToValidUTF8(escaped[:max(0, limit-len(suffix))], "")
	if entity := strings.LastIndexByte(kept, '&'); entity > strings.LastIndexByte(kept, ';') {
		kept = kept[:entity]
	}

	return kept + suffix
}

// EscapeText escapes a short text for Slack, outside of the posts that this package draws. It also makes invisible
// characters visible.
func EscapeText(s string) string {
	text, _ := joinFittingLines(strings.Split(s, "\n"), maxTextObject)
	return escapeAndTruncate(text, maxFallbackBytes, "…")
}

// oneLine converts external text to one printable line of at most maxLength characters. A shortened line ends with an
// ellipsis. Invisible characters are shown as escapes, which count with their full length.
func oneLine(s string, maxLength int) string {
	s = ops.Printable(s, maxLength)
	if utf8.RuneCountInString(s) <= maxLength {
		return s
	}
	return string([]rune(s)[:maxLength-1]) + "…"
}

// The forms of Slack's ids. A span with another id is shown as text.
var (
	personIDPattern  = lazyregexp.New(`^[UW][A-Z0-9]{2,40}$`)
	channelIDPattern = lazyregexp.New(`^[CGD][A-Z0-9]{2,40}$`)
)

func isPersonID(id string) bool  { return personIDPattern.MatchString(id) }
func isChannelID(id string) bool { return channelIDPattern.MatchString(id) }

func runeCount(s string) int { return utf8.RuneCountInString(s) }

// isSafeLink reports whether an address can become a link. It must use https, or http to this machine for the local
// workspace, and contain no character with a meaning in mark-up. The addresses come from Slack, so this is only a last
// check.
func isSafeLink(address string) bool {
	isUnsafe := func(r rune) bool {
		return r <= ' ' || r >= 0x7f || strings.ContainsRune("<>|\"'`\\^{}", r)
	}
	if len(address) > maxLinkURL || strings.ContainsFunc(address, isUnsafe) {
		return false
	}
	u, err := url.Parse(address)
	if err != nil || u.Host == "" || u.User != nil || u.Opaque != "" {
		return false
	}

	return u.Scheme == "https" || u.Scheme == "http" && ops.IsLoopback(u.Hostname())
}

// isLink reports whether a span becomes a link. Otherwise its text is shown.
func isLink(s answer.Span) bool {
	return s.Kind == answer.Link && strings.TrimSpace(s.Text) != "" && isSafeLink(s.URL)
}
