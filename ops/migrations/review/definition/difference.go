package definition

import (
	"strings"
	"unicode/utf8"

	"github.com/sergi/go-diff/diffmatchpatch"

	"github.com/dbbot/dbbot/ops"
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
