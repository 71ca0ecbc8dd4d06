package parse

import (
	"strings"

	"github.com/dbbot/dbbot/commands/answer"
)

// expandAbbreviation replaces the first word by the path that it stands for, if only databases follow. It is for words
// that match no phrase.
func (c CommandSet) expandAbbreviation(words []Word) (_ []Word, isExpanded bool) {
	if len(words) == 0 || len(words) > 1 && !c.namesOnlyDatabases(words[1:]) {
		return nil, false
	}

	path := c.findShortenedPath(words[0])
	if path == "" || c.namesOnlyDatabases(words) {
		return nil, false
	}
	return append(splitQuotedTexts([]Word{{Text: path, Quoted: true}}), words[1:]...), true
}

// findShortenedPath returns the path of the question that a word begins ("con") or misspells ("wach"). The word may also join the words of a path
// ("backup-list"). The first question in the catalogue wins.
func (c CommandSet) findShortenedPath(w Word) (path string) {
	const minLetters = 3
	typed := strings.ToLower(strings.ReplaceAll(w.Text, "-", " "))
	if w.Quoted || len(typed) < minLetters || len(typed) > answer.MaxComparedRunes {
		return ""
	}
	misspelled := ""
	for _, known := range c.commands {
		switch {
		case known.IsChange:
		case strings.HasPrefix(known.Path, typed):
			return known.Path
		case misspelled == "" && answer.EditDistance([]rune(typed), []rune(known.Path)) == 1:
			misspelled = known.Path
		}
	}
	return misspelled
}
