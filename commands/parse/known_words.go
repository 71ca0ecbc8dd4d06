package parse

import (
	"slices"
	"strings"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
)

// correctDatabaseNames replaces unknown words that resemble the name of one database by that name.
func (c CommandSet) correctDatabaseNames(words []Word) []Word {
	return ops.Map(words[:min(len(words), maxCorrectedWords)], func(w Word) Word {
		if c.isKnownWord(w) {
			return w
		}
		if similar := answer.SimilarNames(w.visibleText(), c.databaseNames()); len(similar) == 1 {
			return Word{Text: similar[0]}
		}
		return w
	})
}

// isKnownWord reports whether a word has a meaning for dbbot, or is known to have none.
func (c CommandSet) isKnownWord(w Word) bool {
	return isCommonWord(w) || c.phraseStems[stemWord(w.Text)] || c.isName(w)
}

// isCommonWord reports whether a word occurs in sentences about any command.
func isCommonWord(w Word) bool {
	text := strings.ToLower(w.Text)
	isListed := slices.Contains(command.ComplaintSubjects, text) || slices.Contains(command.WordsBeforeTime, text)
	return isListed || isSmallTalk(w) || isChatter(w)
}

// recognizableArgs are the words that are certainly arguments of a question: known names, times and numbers.
func (c CommandSet) recognizableArgs(question command.CommandInfo, words []Word) (args []Word) {
	for _, w := range c.joinTimeWords(question, words) {
		isNumber := wholeNumber.MatchString(w.Text)
		_, isTime := parseMinutes(w.Text)
		_, isDatabase := c.findDatabase(w)
		_, isApp := c.findApp(w)
		isName := isDatabase || isApp || w.Text == command.LastReleaseWord
		isID := isNumber && !question.TakesDatabase() // "why did request 12 fail"
		isDuration := isTime && !isNumber && question.TakesDuration()
		namesPeriod := question.HasArg(command.PeriodArg) && IsPeriod(w.Text)
		namesMoment := takesMoment(question) && (isMoment(w.Text) || dateShape.MatchString(w.Text))
		if (isName || isID || isDuration || namesPeriod || namesMoment) && !isSmallTalk(w) {
			args = append(args, w)
		}
	}
	return args
}
