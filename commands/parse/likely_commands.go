package parse

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
)

// maxLikelyCommands is how many commands dbbot offers if it is not sure what a sentence means.
const maxLikelyCommands = 3

// commonQuestions are offered if the words point to too few commands.
var commonQuestions = []string{command.StatusInfo.Path, command.SlowInfo.Path, command.HelpInfo.Path}

// ErrUnclearSentence is the cause of the refusal of several words in which dbbot finds no command.
var ErrUnclearSentence = errors.New("the sentence is unclear")

// unclearWordsError offers the most likely commands as buttons. It says nothing about arguments, because it is not known
// that any word was meant as one.
func (c CommandSet) unclearWordsError(words []Word) error {
	isThanks := func(w Word) bool { return !w.Quoted && slices.Contains(command.ThanksWords, strings.ToLower(w.Text)) }
	isPolite := func(w Word) bool { return isThanks(w) || isSmallTalk(w) }
	if slices.ContainsFunc(words, isThanks) && !slices.ContainsFunc(words, func(w Word) bool { return !isPolite(w) }) {
		return &ops.Error{Message: "You are welcome.", Hint: "See /db help."}
	}

	calls := c.findLikelyCalls(words)
	err := &ops.Error{
		Message:     fmt.Sprintf("dbbot is not sure what “%s” means.", FormatTypedWords(words)),
		Hint:        "See /db help.",
		Suggestions: ops.Map(calls, suggestCall),
	}
	if len(words) == 1 {
		err.Message = fmt.Sprintf("Unknown command: “%s”.", FormatTypedWords(words))
	} else {
		err.Cause = ErrUnclearSentence
	}
	if len(calls) > 0 {
		err.Hint = "Try " + joinAvailableNames(ops.Map(calls, formatSlashCommand), "or") + "."
	}
	return err
}

// suggestCall names a button by what it does. The button of a change also names its database.
func suggestCall(call ops.CommandCall) ops.Suggestion {
	name := command.ButtonName(call.Path)
	database, hasDatabase := call.Args[command.RequiredDatabaseArg.Name].(string)
	if hasDatabase && command.FindInfo(call.Path).Risk != ops.RiskRead {
		name += " of " + answer.ShortName(database)
	}
	return ops.Suggestion{Name: name, Call: call}
}

func formatSlashCommand(call ops.CommandCall) string { return "/db " + command.FormatCall(call) }

// findLikelyCalls returns calls that work as they are: first those with a whole phrase among the words, then those that
// share single words with the sentence, then common questions.
func (c CommandSet) findLikelyCalls(words []Word) (calls []ops.CommandCall) {
	matched := ops.Map(c.findMatches(words), findHarmlessPath)

	for _, path := range slices.Concat(matched, c.rankBySharedWords(words), commonQuestions) {
		isListed := slices.ContainsFunc(calls, func(call ops.CommandCall) bool { return call.Path == path })
		i := c.indexOf(path)
		if isListed || i < 0 || !isHarmless(c.commands[i].CommandInfo) || len(calls) == maxLikelyCommands {
			continue
		}
		if call, ok := c.buildLikelyCall(c.commands[i].CommandInfo, words); ok {
			calls = append(calls, call)
		}
	}
	return calls
}

// findHarmlessPath replaces a change that dbbot does not offer on a guess by the question that lists what it can be
// about.
func findHarmlessPath(m phraseMatch) string {
	for _, entry := range targetListQuestions {
		if !isHarmless(m.CommandInfo) && entry.firstWord == m.FirstWord() {
			return entry.question
		}
	}
	return m.Path
}

// isHarmless reports whether dbbot may offer a command on a mere guess: it changes neither data nor schema.
func isHarmless(about command.CommandInfo) bool {
	return about.Risk == ops.RiskRead || about.Risk == ops.RiskOperate
}

// rankBySharedWords returns the paths of commands whose phrases have some of the words. A word counts less the more commands
// have it.
func (c CommandSet) rankBySharedWords(words []Word) []string {
	const maxCommandsPerWord = 6 // a word that more commands have says nothing
	scores := map[string]float64{}

	for _, w := range words[:min(len(words), maxCorrectedWords)] {
		stem := stemWord(w.Text)
		if w.Quoted || !c.phraseStems[stem] || c.isName(w) {
			continue
		}

		paths := map[string]bool{}
		for _, p := range c.phraseTable {
			if about := c.commands[p.commandIndex].CommandInfo; isHarmless(about) && p.explanation == "" && slices.Contains(p.stems, stem) {
				paths[about.Path] = true
			}
		}
		if len(paths) > maxCommandsPerWord {
			continue
		}
		for path := range paths {
			scores[path] += 1 / float64(len(paths))
		}
	}

	for path := range scores {
		if about := c.commands[c.indexOf(path)].CommandInfo; about.TakesDuration() && c.namesDuration(about, words) {
			scores[path]++
		}
	}
	return slices.SortedFunc(maps.Keys(scores), func(a, b string) int { return cmp.Or(cmp.Compare(scores[b], scores[a]), cmp.Compare(a, b)) })
}

func (c CommandSet) namesDuration(about command.CommandInfo, words []Word) bool {
	return slices.ContainsFunc(c.joinTimeWords(about, words), func(w Word) bool {
		_, isTime := parseMinutes(w.Text)
		return isTime && !wholeNumber.MatchString(w.Text)
	})
}

// buildLikelyCall gives a command the names and times among the words. If the command then lacks only its database, the
// call names the first one. ok is false if the command needs more, or is not configured.
func (c CommandSet) buildLikelyCall(about command.CommandInfo, words []Word) (_ ops.CommandCall, ok bool) {
	var args []Word
	if !about.HasArg(command.CommandArg) && !about.HasArg(command.PointInTimeArg) {
		args = c.recognizableArgs(about, c.correctDatabaseNames(words))
	}

	values, _ := c.assignWords(about, args)
	bound, err := c.bindCall(ops.CommandCall{Path: about.Path, Args: values.Args})
	if refusal, isRefusal := errors.AsType[*ops.Error](err); isRefusal && len(refusal.Suggestions) > 0 {
		bound, err = c.bindCall(refusal.Suggestions[0].Call)
	}
	return bound.Call, err == nil && bound.Path == about.Path
}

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
		namesPeriod := question.HasArg(command.PeriodArg) && isPeriod(w.Text)
		namesMoment := takesMoment(question) && (isMoment(w.Text) || dateShape.MatchString(w.Text))
		if (isName || isID || isDuration || namesPeriod || namesMoment) && !isSmallTalk(w) {
			args = append(args, w)
		}
	}
	return args
}
