package definition

import (
	"iter"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/sergi/go-diff/diffmatchpatch"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/lazyregexp"
)

// Sign says which of two definitions has a line.
type Sign string

const (
	Removed Sign = "-"
	Added   Sign = "+"
	Kept    Sign = " " // it precedes a difference, and shows where that is
)

// Line is a line of a difference. At each place, the removed lines come before the added ones.
type Line struct {
	Sign Sign
	Text string

	// Weight is higher the more of the line's words the other definition lacks. It is 0 for a line that has only moved,
	// or that the other definition extends.
	Weight float64
	// Offset is where Text begins to differ from the most similar line at this place in the other definition.
	Offset int
}

// compareLines ignores letter case, needless quotes, and line breaks at other places.
func compareLines(before, after []codeLine) (lines []Line) {
	old := newVocabulary(before)
	present := newVocabulary(after)
	var preceding, removed, added []codeLine
	endDifference := func() {
		if joinTerms(removed...) != joinTerms(added...) {
			for _, line := range preceding {
				lines = append(lines, Line{Sign: Kept, Text: line.text})
			}
			for _, line := range removed {
				lines = append(lines, Line{Removed, line.text, old.weigh(line, present), line.findOffset(added)})
			}
			for _, line := range added {
				lines = append(lines, Line{Added, line.text, present.weigh(line, old), line.findOffset(removed)})
			}
		}
		removed = nil
		added = nil
	}

	symbols := lineSymbols{}
	for _, part := range diffmatchpatch.New().DiffMainRunes(symbols.encode(before), symbols.encode(after), false) {
		count := utf8.RuneCountInString(part.Text)
		switch part.Type {
		case diffmatchpatch.DiffDelete:
			removed = append(removed, before[:count]...)
			before = before[count:]
		case diffmatchpatch.DiffInsert:
			added = append(added, after[:count]...)
			after = after[count:]
		case diffmatchpatch.DiffEqual:
			endDifference()
			preceding = after[max(0, count-1):count]
			before = before[count:]
			after = after[count:]
		}
	}

	endDifference()
	return lines
}

// lineSymbols has one character for all lines with the same terms, because the library compares characters.
type lineSymbols map[string]rune

// Characters from firstSymbol on have no gaps. Their number is above the lines of any definition that people write.
const (
	firstSymbol = 0x10000
	symbolCount = utf8.MaxRune - firstSymbol
)

func (l lineSymbols) encode(lines []codeLine) []rune {
	return ops.Map(lines, func(line codeLine) rune {
		terms := joinTerms(line)
		if _, exists := l[terms]; !exists {
			l[terms] = firstSymbol + rune(len(l)%symbolCount)
		}
		return l[terms]
	})
}

func joinTerms(lines ...codeLine) string {
	return strings.Join(ops.Map(lines, func(l codeLine) string { return strings.Join(l.terms, " ") }), " ")
}

// maxComparedLines limits the search for a similar line. Longer differences are rewritten code.
const maxComparedLines = 50

func (c codeLine) findOffset(others []codeLine) int {
	longest := 0
	for _, other := range others[:min(len(others), maxComparedLines)] {
		count := 0
		for count < min(len(c.terms), len(other.terms)) && c.terms[count] == other.terms[count] {
			count++
		}
		longest = max(longest, count)
	}
	return c.offsets[min(longest, len(c.terms)-1)]
}

// vocabulary has the words of a whole definition.
type vocabulary struct {
	counts   map[string]int
	hasPairs map[[2]string]bool // of words that follow each other, also across lines
}

func newVocabulary(lines []codeLine) vocabulary {
	v := vocabulary{counts: map[string]int{}, hasPairs: map[[2]string]bool{}}
	previous := ""
	for _, line := range lines {
		for _, word := range line.listWords() {
			v.counts[word]++
			v.hasPairs[[2]string{previous, word}] = true
			previous = word
		}
	}
	return v
}

// listWords omits punctuation, and the schema that people often add or remove.
func (c codeLine) listWords() []string {
	return ops.Filter(c.terms, func(term string) bool { return term != "public" && !strings.Contains("(),;.:", term) })
}

// newPairWeight is small, but sets a changed line apart from a moved one if the other definition has more of all words.
const newPairWeight = 0.1

// weigh adds up, for the words of one of its lines, which share of their uses the other definition lacks.
func (v vocabulary) weigh(line codeLine, other vocabulary) (weight float64) {
	words := line.listWords()
	for i := 1; i < len(words); i++ {
		if !other.hasPairs[[2]string{words[i-1], words[i]}] {
			weight += newPairWeight
		}
	}

	for _, word := range ops.SortedUnique(words) {
		weight += float64(max(0, v.counts[word]-other.counts[word])) / float64(v.counts[word])
	}
	return weight
}

// codeLine is a line of a definition without its secrets, comments and indentation.
type codeLine struct {
	text    string
	terms   []string // its tokens, the same in any letter case and with needless quotes
	offsets []int    // of the terms in the text
}

// wordsThatBeginLines split the long lines that PostgreSQL writes. The lines of a function are those of its author.
var wordsThatBeginLines = map[Kind][]string{
	Policy:  {"AND", "OR"},
	View:    {"AND", "OR"},
	Trigger: {"WHEN", "EXECUTE"},
}

// splitLines returns nil for a nil object. It masks the whole definition first, because a secret can span lines.
func (o *object) splitLines(mask Mask) (lines []codeLine) {
	if o == nil {
		return nil
	}

	var text strings.Builder
	var line codeLine
	endLine := func() {
		line.text = strings.TrimRight(text.String(), " \t\r")
		if o.kind == View { // the last column would differ after a further one
			line = line.trimSeparator()
		}
		if len(line.terms) > 0 {
			lines = append(lines, line)
		}
		text.Reset()
		line = codeLine{}
	}

	for kind, token := range splitTokens(mask.Apply(o.sql)) {
		if slices.Contains(wordsThatBeginLines[o.kind], token) {
			endLine()
		}

		for i, part := range strings.Split(token, "\n") {
			if i > 0 {
				endLine()
			}
			if part = strings.TrimSpace(part); part != "" {
				line.offsets = append(line.offsets, text.Len())
				line.terms = append(line.terms, normalizeToken(kind, part))
				text.WriteString(part)
			} else if text.Len() > 0 {
				text.WriteByte(' ')
			}
		}
	}

	endLine()
	return lines
}

func (c codeLine) trimSeparator() codeLine {
	if strings.HasSuffix(c.text, ",") || strings.HasSuffix(c.text, ";") {
		c.text = c.text[:len(c.text)-1]
		c.terms = c.terms[:len(c.terms)-1]
	}
	return c
}

var needlessQuotes = lazyregexp.New(`^"[a-z_][a-z_\d]*"$`)

func normalizeToken(kind ops.SQLTokenKind, token string) string {
	switch {
	case kind == ops.SQLWord:
		return strings.ToLower(token)
	case kind == ops.SQLQuotedName && needlessQuotes.MatchString(token):
		return strings.Trim(token, `"`)
	}
	return token
}

func splitTokens(sql string) iter.Seq2[ops.SQLTokenKind, string] {
	return func(yield func(ops.SQLTokenKind, string) bool) {
		for rest := sql; rest != ""; {
			kind, length := ops.NextSQLToken(rest)
			if !yield(kind, rest[:length]) {
				return
			}
			rest = rest[length:]
		}
	}
}
