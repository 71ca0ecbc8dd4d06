package answer

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/hbollon/go-edlib"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/lazyregexp"
)

// UserIDPattern matches a mention as Slack writes it, and an id as /db whoami shows it.
var UserIDPattern = lazyregexp.New(`^(?:<@([UW][A-Z0-9]+)(?:\|[^>]*)?>|([UW][A-Z0-9]{4,}))$`)

// shortDigestLength is enough to distinguish the digests of plans.
const shortDigestLength = 12

func ShortDigest(digest string) string { return digest[:min(shortDigestLength, len(digest))] }

func FormatElapsed(now, then time.Time) string { return ops.Duration(max(now.Sub(then), 0)).String() }

func FormatBytes(n int64) string { return ops.Bytes(n).String() }

const (
	MaxCommandRunes = 80 // characters of the command in a title; the request's state must remain visible after it
	MaxMentions     = 40 // of one line, for which Slack has room; more people are only counted
)

// SectionPart makes a section without an id. Callers add one with Part.WithID.
func SectionPart(title string, summary Text) Part {
	return Part{Section: &Section{Title: title, Summary: summary}}
}

// Mentions mentions people by their ids. It only counts those after the first MaxMentions.
func Mentions(ids []string) Text {
	others := ""
	if len(ids) > MaxMentions {
		others = fmt.Sprintf(" and %d more", len(ids)-MaxMentions)
	}

	return Textf("%v%s", JoinMentions(ids[:min(len(ids), MaxMentions)], ", "), others)
}

// PersonOrSchedule mentions a person. dbbot itself has no user to mention, and is called "the schedule".
func PersonOrSchedule(person ops.PersonID) Span {
	if person.IsDbbot() {
		return Span{Text: "the schedule"}
	}
	return MentionSpan(person)
}

func MentionSpan(person ops.PersonID) Span { return Span{Kind: Mention, Text: person.User} }

func InCurlyQuotes(s string) string { return "“" + strings.TrimSpace(s) + "”" }

// JoinList puts commas between the parts, and lastSeparator before the last: "a, b and c".
func JoinList(lastSeparator string, parts []Text) Text {
	last := max(len(parts)-1, 0)
	return JoinTexts(lastSeparator, JoinTexts(", ", parts[:last]...), slices.Concat(parts[last:]...))
}

// JoinMentions mentions people, with commas between them and lastSeparator before the last.
func JoinMentions(ids []string, lastSeparator string) Text {
	mentions := ops.Map(ids, func(id string) Text { return Text{{Kind: Mention, Text: id}} })
	return JoinList(lastSeparator, mentions)
}

// ReasonSuffix ends a sentence, with a person's reason if there is one.
func ReasonSuffix(reason string) string {
	if strings.TrimSpace(reason) == "" {
		return "."
	}

	quoted := ": " + InCurlyQuotes(reason)
	if strings.HasSuffix(quoted, ".”") || strings.HasSuffix(quoted, "?”") || strings.HasSuffix(quoted, "!”") {
		return quoted
	}
	return quoted + "."
}

// EndSentenceWithSpace adds a full stop if there is none, and a space. It returns "" for an empty sentence.
func EndSentenceWithSpace(s string) string {
	s = strings.TrimSpace(s)
	switch {
	case s == "":
		return ""
	case strings.ContainsAny(s[len(s)-1:], ".?!;"): // a period after an SQL statement would be copied with it
		return s + " "
	}
	return s + ". "
}

// MinPhaseDuration is how long a phase must run before its speed allows an estimate.
const MinPhaseDuration = 3 * time.Second

// FormatExactTime keeps microseconds, which is PostgreSQL's precision.
func FormatExactTime(t time.Time) string { return t.UTC().Format(time.RFC3339Nano) }

// JoinNames names the first five and counts the others.
func JoinNames(names []string) string {
	return strings.Join(truncateNames(ops.Map(names, ShortName), 5), ", ")
}

func SQLStateInBrackets(code string) string {
	if code == "" {
		return ""
	}
	return " (" + code + ")"
}

func ErrorText(err error) string { return ops.ErrorMessage(err, "See dbbot's log.") }

func LiteralNames(names []string) Text {
	return TruncatedLiteralNames(ops.Map(names, ShortName), 8)
}

// TruncatedLiteralNames lists the first names, and counts the others.
func TruncatedLiteralNames(names []string, maxNames int) Text {
	shown := names[:min(len(names), maxNames)]
	text := JoinTexts(", ", ops.Map(shown, func(n string) Text { return Text{LiteralSpan(n)} })...)
	if hidden := len(names) - maxNames; hidden > 0 {
		text = append(text, Textf(" and %d more", hidden)...)
	}

	return text
}

func VersionText(version string) string { return cmp.Or(ShortName(version), "the beginning") }

func JoinFewNames(names []string) string { return strings.Join(truncateNames(names, 3), ", ") }

// truncateNames returns the first names and the number of the others.
func truncateNames(names []string, limit int) []string {
	if more := len(names) - limit; more > 0 {
		return append(names[:limit:limit], fmt.Sprintf("and %d more", more))
	}
	return names
}

const (
	MaxEchoedRunes   = 60 // characters of typed words that a message repeats
	MaxSimilarNames  = 3
	MaxComparedRunes = 64 // longer words are no mistyped names, and the work grows with the square of the length
)

// SimilarNames returns at most three of the known names that typed probably means, the best first: names with a few typos, or
// unfinished ones.
func SimilarNames(typed string, known []string) []string {
	distances := map[string]int{}
	similar := slices.DeleteFunc(slices.Clone(known), func(name string) bool {
		distance, ok := countTypos(typed, name)
		distances[name] = distance
		return !ok
	})
	slices.SortStableFunc(similar, func(a, b string) int { return cmp.Compare(distances[a], distances[b]) })
	return similar[:min(len(similar), MaxSimilarNames)]
}

// countTypos returns the edit distance between typed and a name, and whether it is small enough for "did you mean": one typo in
// four letters, at most three.
func countTypos(typed, name string) (typoCount int, isSimilar bool) {
	t, n := []rune(strings.ToLower(typed)), []rune(strings.ToLower(name))
	if len(t) == 0 || len(t) > MaxComparedRunes || len(n) > MaxComparedRunes {
		return 0, false
	}
	if len(t) > 1 && strings.HasPrefix(string(n), string(t)) {
		return 1, true
	}
	distance := EditDistance(string(t), string(n))
	return distance, distance <= min((len(n)+3)/4, 3)
}

// EditDistance counts the letters to insert, delete, replace or swap with a neighbour.
func EditDistance(a, b string) int { return edlib.OSADamerauLevenshteinDistance(a, b) }

const DayDuration = 24 * time.Hour

func PrintableLines(lines []string) []Text {
	return ops.Map(lines, func(sentence string) Text { return PlainText(ops.Printable(sentence, MaxSpanRunes)) })
}

// SortWorstFirst keeps the order of items with the same severity.
func SortWorstFirst[T any](items []T, severity func(T) ops.Severity) {
	slices.SortStableFunc(items, func(a, b T) int { return cmp.Compare(severity(b), severity(a)) })
}

const HoursPerDay = 24

// PeriodText formats a duration of whole minutes: "24 hours", "7 days".
func PeriodText(d time.Duration) string {
	switch {
	case d > 24*time.Hour && d%(24*time.Hour) == 0:
		return ops.FormatCount(int(d/(24*time.Hour)), "day")
	case d%time.Hour == 0:
		return ops.FormatCount(int(d/time.Hour), "hour")
	}
	return ops.FormatCount(int(d/time.Minute), "minute")
}

var slackEscaper = strings.NewReplacer("&", "&amp;", "<", "&lt;", ">", "&gt;")

// EscapeForSlack must process all data in mrkdwn, because all mentions, links and broadcasts need one of these three characters (Slack's
// "Formatting message text"). Slack sends typed text in the same form, so the parser expects it.
func EscapeForSlack(text string) string { return slackEscaper.Replace(text) }

// WithoutPublicSchema removes the schema "public", which people expect anyway.
func WithoutPublicSchema(table string) string { return strings.TrimPrefix(table, "public.") }

// RelationName shows the name of a table or an index, without the schema "public" to people and with it to programs.
func RelationName(full string) Span {
	return Span{Kind: Literal, Text: ShortName(WithoutPublicSchema(full)), ExactValue: full}
}

// NameCell is RelationName for tables, which have no room for the formatting of names.
func NameCell(full string) Text {
	return Text{{Text: ShortName(WithoutPublicSchema(full)), ExactValue: full}}
}
