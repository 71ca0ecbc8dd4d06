package definition

import (
	"slices"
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
}

// compareLines ignores letter case, needless quotes, and line breaks at other places.
func compareLines(before, after []codeLine) (lines []Line) {
	oldCounts := countTerms(before)
	newCounts := countTerms(after)
	var preceding, removed, added []codeLine
	endDifference := func() {
		if joinTerms(removed...) != joinTerms(added...) {
			lines = append(lines, slices.Concat(
				weighLines(Kept, preceding, nil, nil),
				weighLines(Removed, removed, oldCounts, newCounts),
				weighLines(Added, added, newCounts, oldCounts))...)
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

func countTerms(lines []codeLine) map[string]int {
	counts := map[string]int{}
	for _, line := range lines {
		for _, term := range line.terms {
			counts[term]++
		}
	}
	return counts
}

// weighLines adds up, for the terms of each line, which share of their uses the other definition lacks.
func weighLines(sign Sign, lines []codeLine, ownCounts, otherCounts map[string]int) []Line {
	return ops.Map(lines, func(line codeLine) Line {
		weighed := Line{Sign: sign, Text: line.text}
		for _, term := range slices.Compact(slices.Sorted(slices.Values(line.terms))) {
			missing := ownCounts[term] - otherCounts[term]
			if missing > 0 && !strings.Contains("(),;.:", term) {
				weighed.Weight += float64(missing) / float64(ownCounts[term])
			}
		}
		return weighed
	})
}
