package answer

import (
	"encoding/json"
	"strings"
	"time"

	"github.com/dbbot/dbbot/ops/lazyregexp"
)

// ParseView parses a stored view. It returns false if there is none.
func ParseView(data []byte) (v View, ok bool) {
	ok = len(data) > 0 && json.Unmarshal(data, &v) == nil
	return v, ok
}

// StoredText returns a sentence that dbbot has stored as a string, such as the reason of a request's state or the problem
// of an alarm. Its times become moments again.
func StoredText(sentence string) Text { return markUTCTimestamps(Textf("%s", sentence)) }

// utcTimestamp matches a time inside a text: "2026-11-22 21:28:03 UTC".
var utcTimestamp = lazyregexp.New(`\b\d{4}-\d\d-\d\d \d\d:\d\d(:\d\d)? UTC\b`)

// markUTCTimestamps replaces each UTC time in a text by a Moment, which Slack shows in the reader's time zone. It does not change names
// and statements.
func markUTCTimestamps(t Text) (converted Text) {
	for _, span := range t {
		if span.Kind == Plain && strings.Contains(span.Text, " UTC") { // the regular expression is slow on long texts
			converted = append(converted, markTimestampsInSpan(span)...)
		} else {
			converted = append(converted, span)
		}
	}
	return converted
}

func markTimestampsInSpan(span Span) (converted Text) {
	end := 0 // of the last converted time
	for _, match := range utcTimestamp.FindAllStringSubmatchIndex(span.Text, -1) {
		layout := "2006-01-02 15:04 UTC"
		if match[2] >= 0 {
			layout = "2006-01-02 15:04:05 UTC"
		}
		timestamp, err := time.Parse(layout, span.Text[match[0]:match[1]])
		if err != nil { // for example the 31st of February
			continue
		}
		if match[0] > end {
			converted = append(converted, Span{Text: span.Text[end:match[0]]})
		}
		converted, end = append(converted, MomentSpan(timestamp)), match[1]
	}
	if end < len(span.Text) {
		span.Text = span.Text[end:]
		converted = append(converted, span)
	}
	return converted
}
