package parse

import (
	"cmp"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/lazyregexp"
)

// buildPhraseTable collects the paths and aliases of all commands, and what else people say for them.
func (c *CommandSet) buildPhraseTable() {
	c.phraseStems, c.phraseWords = map[string]bool{}, map[string]bool{}
	c.phrasesByFirstStem = map[string][]int{}
	for i, command := range c.commands {
		c.addPhrase(phrase{text: command.Path, isPath: true, commandIndex: i})
		for _, alias := range command.Aliases {
			c.addPhrase(phrase{text: alias, commandIndex: i})
		}
	}
	for _, s := range commandPhrases {
		index := c.indexOf(s.Path)
		for _, text := range s.Phrases {
			c.addPhrase(phrase{text: text, explanation: s.Explanation, nearest: s.Nearest, commandIndex: index})
		}
	}
}

func (c *CommandSet) addPhrase(p phrase) {
	for _, w := range strings.Fields(p.text) {
		stem := stemWord(w)
		p.stems = append(p.stems, stem)
		c.phraseWords[w] = c.phraseWords[w] || p.isPath
		hasMeaning := !slices.Contains(command.SmallTalkWords, w) && !slices.Contains(command.ChatterWords, w)
		c.phraseStems[stem] = c.phraseStems[stem] || hasMeaning
	}
	if p.commandIndex >= 0 {
		c.phrasesByFirstStem[p.stems[0]] = append(c.phrasesByFirstStem[p.stems[0]], len(c.phraseTable))
		c.phraseTable = append(c.phraseTable, p)
	}
}

// stemWord returns a word without its ending, capitals, accents and apostrophes, so that blocked, blocks and blocking are equal.
func stemWord(text string) string {
	text = strings.ToLower(stripAccents(text))
	for _, ending := range []string{"'s", "ing", "ed", "ly", "s", "e"} {
		if short := strings.TrimSuffix(text, ending); len(short) > 3 {
			text = short
		}
	}
	return strings.ReplaceAll(text, "'", "")
}

// phraseMatch is a command that the words may mean.
type phraseMatch struct {
	command.Command
	phrase
	isExact        bool // the words are the command's path, without typos
	typoCount      int  // corrected words
	score          int
	startIndex     int    // of the phrase's first word
	RemainingWords []Word // the words outside the phrase, for the arguments
}

// leadingPaths count only at the beginning of a line, because their second word is common in other restores.
var leadingPaths = []string{command.RewindLookInfo.Path, command.RewindLiveInfo.Path, command.RewindForgetInfo.Path}

// findMatches returns everything that the words may mean, the likeliest first. A phrase scores higher the more letters of the
// line it explains.
func (c CommandSet) findMatches(words []Word) (matches []phraseMatch) {
	stems, isTypo := c.correctedStems(words)
	mayBeQuery := mayHaveStatement(words) || len(words) == 2 && c.isName(words[1])
	for _, index := range c.findPhrases(stems) {
		p := c.phraseTable[index]
		if c.commands[p.commandIndex].Path == command.QueryInfo.Path && !mayBeQuery {
			continue // "which query is slow?"
		}
		if slices.Contains(leadingPaths, p.text) && !slices.Equal(stems[:2], p.stems) {
			continue // "restore latest into copy"
		}
		if r, ok := p.matchWords(words, stems, isTypo); ok {
			r.Command = c.commands[p.commandIndex]
			r.score += c.targetScoreBonus(r)
			r.RemainingWords = append(r.RemainingWords, c.listEnvironmentsInPhrase(r)...)
			if r.isExact {
				r.score++
			}
			r.isExact = r.isExact && p.isPath
			matches = append(matches, r)
		}
	}
	slices.SortStableFunc(matches, func(a, b phraseMatch) int {
		return cmp.Or(cmp.Compare(b.score, a.score), cmp.Compare(a.startIndex, b.startIndex))
	})
	return matches
}

// listEnvironmentsInPhrase returns the words of a phrase that also choose the production databases: "is prod ok".
func (c CommandSet) listEnvironmentsInPhrase(m phraseMatch) []Word {
	if m.isPath || !m.HasArg(command.DatabasesArg) {
		return nil
	}
	words := ops.Map(strings.Fields(m.text), func(text string) Word { return Word{Text: text} })
	return ops.Filter(words, func(w Word) bool {
		return slices.ContainsFunc(c.databasesInEnvironment(w), ops.Target.IsProduction)
	})
}

// findPhrases returns the indexes of the phrases that have only these stems, in the order of the phrase table.
func (c CommandSet) findPhrases(stems []string) (indexes []int) {
	for _, stem := range ops.SortedUnique(stems) {
		for _, index := range c.phrasesByFirstStem[stem] {
			if c.phraseTable[index].hasOnlyStems(stems) {
				indexes = append(indexes, index)
			}
		}
	}

	slices.Sort(indexes)
	return indexes
}

// mayHaveStatement reports whether the words can be a command with a statement, such as the id of one in quotes, or the command
// alone.
func mayHaveStatement(words []Word) bool {
	return len(words) == 1 || slices.ContainsFunc(words, func(w Word) bool { return w.Quoted })
}

// containsWords reports whether the phrase has all words of another phrase.
func (p phrase) containsWords(other string) bool {
	return !slices.ContainsFunc(strings.Fields(other), func(w string) bool { return !slices.Contains(strings.Fields(p.text), w) })
}

// hasOnlyStems is much cheaper than matchWords, and rules out most phrases.
func (p phrase) hasOnlyStems(stems []string) bool {
	return !slices.ContainsFunc(p.stems, func(stem string) bool { return stem != "" && !slices.Contains(stems, stem) })
}

// commonWords add little to the score of a phrase that is no path.
var commonWords = slices.Concat(
	command.SmallTalkWords, command.ChatterWords, command.ComplaintSubjects, command.WordsBeforeTime,
)

func (p phrase) matchWords(words []Word, stems []string, isTypo []bool) (r phraseMatch, ok bool) {
	remaining := slices.Clone(p.stems)
	r = phraseMatch{phrase: p, isExact: true, startIndex: len(words)}
	names := strings.Fields(p.text)
	for i, w := range words {
		index := slices.Index(remaining, stems[i])
		if index < 0 || w.Quoted {
			r.RemainingWords = append(r.RemainingWords, w)
			continue
		}
		remaining[index] = "" // no word has an empty stem
		r.startIndex = min(r.startIndex, i)
		r.isExact = r.isExact && isSameWord(w.Text, names[index])
		r.score++
		if p.isPath || !slices.Contains(commonWords, names[index]) {
			r.score += len(stems[i])
		}
		if isTypo[i] {
			r.typoCount++
			r.score -= 2
		}
	}
	return r, !slices.ContainsFunc(remaining, func(stem string) bool { return stem != "" })
}

// targetScoreBonus is 1 if the words name an application or a database and the command takes one.
func (c CommandSet) targetScoreBonus(m phraseMatch) int {
	for _, w := range m.RemainingWords {
		app, _ := c.findApp(w)
		_, isDatabase := c.findDatabase(w)
		isApp := app.Name != "" && isSameWord(app.Name, w.visibleText())
		if isApp && m.HasArg(command.AppArg) || isDatabase && !m.HasArg(command.AppArg) && m.TakesDatabase() {
			return 1
		}
	}
	return 0
}

// correctedStems returns the stems of the words. If a word is unknown and similar to one in the phrase table, it returns the stem
// of that one.
func (c CommandSet) correctedStems(words []Word) (stems []string, isTypo []bool) {
	stems, isTypo = make([]string, len(words)), make([]bool, len(words))
	for i, w := range words {
		stems[i] = stemWord(w.Text)
		_, isDatabase := c.findDatabase(w)
		isKnown := isDatabase || c.isEnvironment(w) || w.Quoted || isSmallTalk(w) || isChatter(w) || slices.Contains(command.ComplaintSubjects, stems[i])
		if isKnown || c.phraseStems[stems[i]] || len(words) > maxCorrectedWords {
			continue
		}
		isCode := i == 0 || slices.Contains(errorCodeWords, stems[i-1])
		class := errorClassStem(w.Text, isCode)
		if c.phraseStems[class] {
			stems[i] = class
			continue
		}
		nearest := c.nearestStem(strings.ToLower(w.Text), stems[i])
		if nearest != "" && !strings.ContainsAny(w.Text, "0123456789") {
			stems[i], isTypo[i] = nearest, true
		}
	}
	return stems, isTypo
}

// errorClasses map the error codes of PostgreSQL, Prisma, HTTP and Node to words of the phrase table, which does not list every code.
var errorClasses = []struct {
	codes *lazyregexp.Regexp
	class string
	plain bool // the code is only digits: it counts as one only at the beginning of a line or after one of errorCodeWords
}{
	{codes: lazyregexp.New(`^p(\d)\d{3}$`), class: "prisma-p${1}"},
	{codes: lazyregexp.New(`^([45])(?:\d\d|xx)s?$`), class: "http-${1}xx"},
	{codes: lazyregexp.New(`^(\d\d)[a-z]\d\d$|^(\d[a-z]|xx)\d{3}$`), class: "sqlstate-${1}${2}"},
	{codes: lazyregexp.New(`^(\d\d)\d{3}$`), class: "sqlstate-${1}", plain: true},
	{codes: lazyregexp.New(`^\w*connection\w*error$`), class: "econnrefused"},
	{codes: lazyregexp.New(`^\w*(error|exception|rejection)$`), class: "error"},
	{codes: lazyregexp.New(`^e(ai_again|conn\w+|pipe|timedout|hostunreach|notfound)$`), class: "econnrefused"},
	{codes: lazyregexp.New(`^\w+_(failed|timeout|not_found|error|exceeded|throttled)$`), class: "function_invocation_timeout"},
}

// errorCodeWords are stems of words that precede an error code.
var errorCodeWords = strings.Fields("error sqlstat cod stat http")

// errorClassStem returns the stem of the class of an error code, or an empty string. isCode means that the line calls the text an
// error code.
func errorClassStem(text string, isCode bool) string {
	text = strings.ToLower(text)
	for _, c := range errorClasses {
		if c.codes.MatchString(text) && (isCode || !c.plain) {
			return stemWord(c.codes.ReplaceAllString(text, c.class))
		}
	}
	return ""
}

// nearestStem finds the word of the phrase table that somebody mistyped or did not finish, and returns its stem. It returns an
// empty string if there is none.
func (c CommandSet) nearestStem(typed, stem string) (nearest string) {
	const minLetters = 4 // shorter words are similar to too many others
	if len(typed) < minLetters || len(typed) > answer.MaxComparedRunes {
		return ""
	}
	maxDistance := 1
	if len(typed) > 8 {
		maxDistance = 2
	}
	var best []int
	for known, isPathWord := range c.phraseWords {
		isUnfinished := isPathWord && strings.HasPrefix(known, typed)
		lengthDifference := max(len(stem)-len(known), len(known)-len(typed))
		isShort := min(len(typed), len(known)) <= minLetters
		if !isUnfinished && (lengthDifference > maxDistance || isShort && !isLetterSwap(typed, known)) {
			continue
		}
		knownStem := stemWord(known)
		wordDistance := answer.EditDistance(typed, known)
		distance := min(wordDistance, answer.EditDistance(stem, knownStem))
		if isUnfinished {
			distance = 1
		}
		order := slices.Compare([]int{distance, wordDistance}, best)
		isBetter := nearest == "" || order < 0 || order == 0 && knownStem < nearest // the alphabet decides, as the order of a map is random
		if distance <= maxDistance && isBetter {
			best, nearest = []int{distance, wordDistance}, knownStem
		}
	}
	return nearest
}

// isLetterSwap reports whether two neighbouring letters of a short word are swapped, or one is doubled: "slwo", "lagg".
func isLetterSwap(typed, known string) bool {
	letters := func(s string) string { return string(ops.SortedUnique([]rune(s))) }
	return letters(typed) == letters(known) && answer.EditDistance(typed, known) == 1
}

const maxCorrectedWords = 40 // a longer line was pasted, and each of its words would be compared with all known words
