package parse

import (
	"cmp"
	"errors"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
)

// interpretWords finds the command that the words mean. It reports a wrong argument only if the person typed the command.
func (c CommandSet) interpretWords(words []Word) (command.BoundCall, error) {
	return c.interpretMatches(words, c.findMatches(words))
}

// interpretMatches is interpretWords for a caller that has the matches of the words. All steps share them, so no step
// may change them.
func (c CommandSet) interpretMatches(words []Word, matches []phraseMatch) (command.BoundCall, error) {
	if err := refuseRequestAsSession(words, matches); err != nil {
		return command.BoundCall{}, err
	}
	c = c.adaptDefaultDatabase(words)
	bound, err := c.chooseCommand(words, matches)
	refusal, isWrongArg := errors.AsType[unexpectedWord](err)
	if isWrongArg && !c.beginsWithCommand(words, matches, refusal.path) {
		err = c.unclearWordsError(words)
	}
	if err != nil {
		return command.BoundCall{}, c.markRefusedGuess(words, matches, err)
	}

	marks := ops.CommandCall{IsComplaint: c.reportsTrouble(words, matches), IsGuessed: c.isSentence(words, matches)}
	if marks.IsComplaint || (marks.IsGuessed && asksAboutApplication(words, bound.Path)) {
		marks.ComplaintDatabases = c.listComplaintDatabases(words)
	}
	return markGuess(bound, marks), nil
}

// beginsWithCommand reports whether the words are a command with arguments, and not a sentence. Only names and small talk
// may stand before the path. A change may have any words after it, because they are often its reason.
func (c CommandSet) beginsWithCommand(words []Word, matches []phraseMatch, path string) bool {
	isOtherWord := func(w Word) bool { return !isSmallTalk(w) && !c.isName(w) }

	return slices.ContainsFunc(matches, func(m phraseMatch) bool {
		if m.Path != path || !m.isPath || m.typoCount > 0 || slices.ContainsFunc(words[:m.startIndex], isOtherWord) {
			return false
		}
		return m.IsChange || c.countUnplacedWords(m.CommandInfo, m.RemainingWords).total <= maxUnplacedWords
	})
}

// chooseCommand first looks for commands that the words name exactly. If none of them accepts the other words as arguments, it
// chooses the most likely meaning.
func (c CommandSet) chooseCommand(words []Word, allMatches []phraseMatch) (command.BoundCall, error) {
	if bound, isKnown, err := c.interpretWholeSentence(words); isKnown {
		return bound, err
	}
	if bound, isComparison, err := c.interpretComparison(words); isComparison {
		return bound, err
	}
	if err := c.refuseEnvironmentCopy(words); err != nil && !slices.ContainsFunc(allMatches, c.isTypedCommand) {
		return command.BoundCall{}, err
	}
	if bound, isProblem, err := c.interpretProblem(words, allMatches); isProblem {
		return bound, err
	}
	matches := slices.DeleteFunc(slices.Clone(allMatches), func(m phraseMatch) bool {
		if m.Path == command.HelpInfo.Path {
			return isCallForHelp(m.RemainingWords) || m.isPath && describesProblem(m.RemainingWords)
		}
		return m.Path == command.RunInfo.Path && !mayHaveStatement(words) // "run the migration"
	})
	matches = preferQuestions(words, matches)
	exactMatches := ops.Filter(matches, func(m phraseMatch) bool {
		isPartOfBest := len(matches[0].stems) > len(m.stems) && matches[0].containsWords(m.text) // "tables" in "largest tables"
		isOnlyChange := m.IsChange && !matches[0].IsChange
		return m.isExact && !c.asksAboutPast(m) && (!isPartOfBest || isOnlyChange)
	})
	slices.SortStableFunc(exactMatches, func(a, b phraseMatch) int { return cmp.Compare(a.startIndex, b.startIndex) })
	var refusal error
	var refused phraseMatch
	for _, m := range exactMatches {
		bound, err := c.bindWords(m.CommandInfo, m.RemainingWords)
		if err == nil {
			return bound, nil
		}
		if refusal == nil {
			refusal, refused = err, m
		}
		if m.IsChange { // a person who asks for a change gets the reason for the refusal, and never another command
			break
		}
	}
	if (len(matches) == 0 || matches[0].typoCount > 0) && c.namesOnlyDatabases(words) {
		return c.interpretWords(append([]Word{{Text: command.StatusInfo.Path}}, words...))
	}
	if len(matches) == 0 {
		return c.interpretUnmatched(words)
	}
	best := matches[0]
	wantsRefusedChange := refused.IsChange && (best.isExact || !best.containsWords(refused.text))
	if wantsRefusedChange || refused.Path == best.Path && c.onlyLacksArgs(refused, refusal) {
		return command.BoundCall{}, refusal
	}
	if err := c.checkWordsAfterRestore(best); err != nil {
		return command.BoundCall{}, err
	}
	if c.isOnlyMatchingWord(words, matches, allMatches) {
		return command.BoundCall{}, c.unclearWordsError(words)
	}
	if best.explanation != "" {
		return command.BoundCall{}, c.explainPhrase(words, best)
	}
	if candidates := c.bestMatches(matches); len(candidates) > 1 || best.IsChange {
		return command.BoundCall{}, c.ambiguousWordsError(words, candidates)
	}
	if best.typoCount > 0 && c.isAboutSomethingElse(best.RemainingWords) {
		return command.BoundCall{}, c.unclearWordsError(words)
	}
	return c.bindGuessedQuestion(best)
}

// isAboutSomethingElse reports whether the words outweigh a weak sign of a command, such as a corrected word or a mere
// subject. They do if several of them carry a meaning that the guess ignores, and dbbot does not know one of these at all.
func (c CommandSet) isAboutSomethingElse(words []Word) bool {
	ignored := c.listMeaningfulWords(words)
	return len(ignored) > 1 && slices.ContainsFunc(ignored, func(w Word) bool { return !c.isKnownWord(w) })
}

// interpretUnmatched handles words that match no phrase: the number of a request, or a complaint, which the status may explain.
func (c CommandSet) interpretUnmatched(words []Word) (command.BoundCall, error) {
	status, unquoted := c.indexOf(command.StatusInfo.Path), splitQuotedTexts(words)
	texts := plainTexts(words)
	namesFailure := ops.ContainsAny(texts, failureWords) || saysItTakesLong(texts)
	switch {
	case len(unquoted) > len(words) && c.isQuestion(unquoted): // people quote error messages
		return c.interpretWords(unquoted)
	case len(words) == 1 && strings.HasPrefix(words[0].Text, "#") && c.indexOf(command.RequestInfo.Path) >= 0:
		return c.bindCall(command.RequestInfo.Call(words[0].Text))
	case status >= 0 && (namesFailure || (isComplaint(words) && !c.isAboutSomethingElse(words))):
		return c.bindGuessedQuestion(phraseMatch{Command: c.commands[status], typoCount: 1, RemainingWords: words})
	}
	return command.BoundCall{}, c.unclearWordsError(words)
}

// splitQuotedTexts replaces each quoted text by its words.
func splitQuotedTexts(words []Word) (split []Word) {
	for _, w := range words {
		if !w.Quoted {
			split = append(split, w)
			continue
		}
		for text := range strings.FieldsSeq(w.Text) {
			split = append(split, Word{Text: text})
		}
	}
	return split
}

// isQuestion reports whether the best match of the words is a question.
func (c CommandSet) isQuestion(words []Word) bool {
	matches := c.findMatches(words)
	return len(matches) > 0 && !matches[0].IsChange
}

// questionStartWords begin a question. A line that begins with one of them never asks for a change.
var questionStartWords = strings.Fields("are did does has have is was were when who why")

// preferQuestions leaves out the changes if the words are a question, such as "did my migration run?".
func preferQuestions(words []Word, matches []phraseMatch) []phraseMatch {
	if len(matches) == 0 || !slices.Contains(questionStartWords, strings.ToLower(words[0].Text)) {
		return matches
	}
	if questions := ops.Filter(matches, func(m phraseMatch) bool { return !m.IsChange }); len(questions) > 0 {
		return questions
	}
	return matches
}

// bestMatches are the matches that are as good as the first one, at most one for each command.
func (c CommandSet) bestMatches(matches []phraseMatch) (best []phraseMatch) {
	for _, r := range matches {
		isAsGood := r.score == matches[0].score && r.startIndex == matches[0].startIndex
		isListed := slices.ContainsFunc(best, func(other phraseMatch) bool { return other.Path == r.Path })
		if isAsGood && !isListed && len(best) < answer.MaxSimilarNames {
			best = append(best, r)
		}
	}
	return best
}

// choiceAliases has Supabase's word for the state of a migration, and words for the asker's own requests.
var choiceAliases = map[string]string{"reverted": command.RolledBackWord, "my": command.MyRequests, "last": command.MyRequests}

// findCertainArgs returns the arguments that cannot be ordinary words of the sentence: names, choices, ids and numbers.
func (c CommandSet) findCertainArgs(r phraseMatch) ops.Args {
	var rest []Word
	for _, w := range r.RemainingWords {
		text := strings.TrimLeft(strings.ToLower(w.Text), "-")
		if choice := cmp.Or(choiceAliases[text], text); r.FindChoiceArg(choice) != "" {
			w.Text = choice
		}

		isID := strings.ContainsAny(w.Text, "0123456789_") && !strings.HasPrefix(w.Text, "-") && !strings.Contains(w.Text, "/")
		isKeyword := r.FindChoiceArg(w.Text) != "" || slices.Contains(command.LatestWords, w.Text) || w.Text == "to"
		if isID || isKeyword || w.Quoted || c.isName(w) {
			rest = append(rest, w)
		}
	}
	v, _ := c.assignWords(r.CommandInfo, rest)
	return v.Args
}

// bindGuessedQuestion answers a question that people ask in their own words. It ignores the words that it does not understand,
// and adds a note that says how dbbot understood the question. If a word may be a mistyped argument, it returns an error that
// asks what the person means.
func (c CommandSet) bindGuessedQuestion(m phraseMatch) (command.BoundCall, error) {
	question := m.CommandInfo
	if c.asksAboutPast(m) {
		question = c.commands[c.indexOf(command.TimelineInfo.Path)].CommandInfo
	}

	bound, refusal := c.bindWords(question, m.RemainingWords)
	if refusal == nil && m.typoCount == 0 && question.Path == m.Path {
		return bound, nil
	}

	if refusal != nil {
		unplaced := c.countUnplacedWords(question, m.RemainingWords)
		guess, err := c.bindWords(question, c.recognizableArgs(question, m.RemainingWords))
		beginsWithPath := m.isPath && m.startIndex == 0
		onlyLacksArgs := unplaced.total == 0 && (hasSuggestions(refusal) || beginsWithPath)
		if onlyLacksArgs || unplaced.resemblesDatabase {
			return command.BoundCall{}, refusal
		}
		if err != nil {
			return command.BoundCall{}, err
		}
		mayNameApp := m.startIndex == 0 && question.HasArg(command.AppArg)
		isMistyped := m.isExact && unplaced.total > 0 && unplaced.total <= maxUnplacedWords && (unplaced.total == unplaced.unknown || mayNameApp)
		if isMistyped {
			var suggestions []ops.Suggestion
			if !hasSuggestions(refusal) {
				suggestions = command.CallSuggestions(guess.Call)
			}
			return command.BoundCall{}, addSuggestions(refusal, suggestions)
		}
		bound = guess
	}

	return withInterpretation(bound), nil
}

// withInterpretation adds a note with the command that dbbot has chosen.
func withInterpretation(bound command.BoundCall) command.BoundCall {
	if bound.Answer == nil { // the words were refused
		return bound
	}
	understood := answer.LiteralSpan("/db " + ops.Printable(command.FormatCall(bound.Call), answer.MaxEchoedRunes))
	return bound.WithAnswerNote(answer.Text{{Text: "Understood as "}, understood, {Text: "."}})
}

func (c CommandSet) bindWords(about command.CommandInfo, rest []Word) (command.BoundCall, error) {
	values, err := c.parseArgs(about, rest)
	if err != nil {
		return command.BoundCall{}, err
	}

	if values.HasDefaultDatabase { // bindCall adds it again, and lets the answer name it
		delete(values.Args, command.RequiredDatabaseArg.Name)
	}
	return c.bindCall(ops.CommandCall{Path: about.Path, Args: values.Args})
}

// unplacedWords counts the words that are no argument of a command.
type unplacedWords struct {
	total             int
	unknown           int  // the phrase table does not know these either
	resemblesDatabase bool // one of them may be a mistyped name
}

func (c CommandSet) countUnplacedWords(about command.CommandInfo, rest []Word) (unplaced unplacedWords) {
	_, remaining := c.assignWords(about, rest)
	for _, w := range remaining {
		_, isDatabase := c.findDatabase(w)
		isKnown := slices.Contains(command.ComplaintSubjects, strings.ToLower(w.Text)) || c.phraseStems[stemWord(w.Text)]
		switch {
		case ignoresWord(about, w), isDatabase, slices.Contains(command.WordsBeforeTime, strings.ToLower(w.Text)):
			continue
		case !isKnown:
			unplaced.unknown++
			if about.TakesDatabase() && !unplaced.resemblesDatabase {
				unplaced.resemblesDatabase = len(answer.SimilarNames(w.visibleText(), c.databaseNames())) > 0
			}
		}
		unplaced.total++
	}
	return unplaced
}

// maxUnplacedWords is how many words without a meaning may be mistyped arguments. A line with more of them is a sentence.
const maxUnplacedWords = 2

// onlyLacksArgs reports whether the command understood every word and refused only because arguments are missing.
func (c CommandSet) onlyLacksArgs(r phraseMatch, refused error) bool {
	return c.countUnplacedWords(r.CommandInfo, r.RemainingWords).total == 0 && hasSuggestions(refused)
}

func hasSuggestions(refused error) bool { return len(ops.ExplainError(refused, "").Suggestions) > 0 }

// asksAboutPast reports whether a question about the current state names a time in the past. The timeline answers such a question.
func (c CommandSet) asksAboutPast(r phraseMatch) bool {
	if !slices.Contains(currentStateQuestions, r.Path) || c.indexOf(command.TimelineInfo.Path) < 0 {
		return false
	}
	isPast := false
	for _, w := range c.joinTimeWords(command.TimelineInfo, r.RemainingWords) {
		_, isTime := parseMinutes(w.Text)
		isPast = isPast || isTime && !w.Quoted && !wholeNumber.MatchString(w.Text) && !ignoresWord(r.CommandInfo, w)
		if strings.EqualFold(w.Text, "since") || strings.EqualFold(w.Text, "for") {
			return false // the problem still exists
		}
	}
	return isPast
}

func (c CommandSet) namesOnlyDatabases(words []Word) bool {
	v, _ := c.assignWords(command.StatusInfo, words)
	return len(v.Targets) > 0 && c.countUnplacedWords(command.StatusInfo, words).total == 0
}

// interpretProblem answers a sentence that reports a problem. It returns false if the words report none, or begin with a command.
func (c CommandSet) interpretProblem(words []Word, matches []phraseMatch) (_ command.BoundCall, isProblem bool, _ error) {
	texts := listSentenceTexts(words)
	if asksToUndo(texts) && c.indexOf(command.RequestsInfo.Path) >= 0 {
		bound, err := c.bindCall(command.RequestsInfo.Call(command.MyRequests))
		return withInterpretation(bound), true, err
	}
	path := c.findProblem(texts)
	if path == "" && complainsAboutFeature(words, matches) && c.indexOf(command.StatusInfo.Path) >= 0 {
		path = command.StatusInfo.Path
	}
	if path == "" || slices.ContainsFunc(matches, c.isTypedCommand) {
		return command.BoundCall{}, false, nil
	}
	question := c.commands[c.indexOf(path)]
	if c.asksAboutPast(phraseMatch{Command: question, RemainingWords: words}) {
		question = c.commands[c.indexOf(command.TimelineInfo.Path)]
	}
	bound, err := c.bindWords(question.CommandInfo, c.recognizableArgs(question.CommandInfo, words))
	return withInterpretation(bound), true, err
}

// isTypedCommand reports whether a line begins with the path of a command and continues with its arguments. A change needs only its path,
// because dbbot explains what a change lacks.
func (c CommandSet) isTypedCommand(m phraseMatch) bool {
	if !m.isExact || m.startIndex > 0 || m.Path == command.HelpInfo.Path || m.Path == command.RestoreRowsInfo.Path {
		return false
	}
	_, err := c.bindWords(m.CommandInfo, m.RemainingWords)
	return err == nil || m.IsChange
}

// currentStateQuestions are the commands that show the state of this moment.
var currentStateQuestions = []string{
	command.StatusInfo.Path, command.SlowInfo.Path, command.LocksInfo.Path,
	command.ActivityInfo.Path, command.ConnectionsInfo.Path,
}
