package definition

import (
	"strings"

	"github.com/dbbot/dbbot/ops"
)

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
