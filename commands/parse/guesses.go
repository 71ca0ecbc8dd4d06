package parse

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
)

// isSentence reports whether the words are more than the path or an alias of a command with its arguments.
func (c CommandSet) isSentence(words []Word, matches []phraseMatch) bool {
	isCommand := func(m phraseMatch) bool {
		_, left := c.assignWords(m.CommandInfo, m.RemainingWords)
		hasOtherWords := slices.ContainsFunc(left, func(w Word) bool { return !c.isName(w) })
		return (m.isPath || slices.Contains(m.Aliases, m.text)) && !hasOtherWords
	}
	return len(words) > 1 && !slices.ContainsFunc(matches, isCommand)
}

// markGuess tells a question how dbbot has chosen it. The call keeps the marks, so that they still count after Refresh.
func markGuess(bound command.BoundCall, marks ops.CommandCall) command.BoundCall {
	response := bound.Answer
	if response == nil || !marks.IsComplaint && !marks.IsGuessed {
		return bound
	}

	bound.Call.IsComplaint, bound.Call.IsGuessed = marks.IsComplaint, marks.IsGuessed
	bound.Call.ComplaintDatabases = marks.ComplaintDatabases
	bound.Answer = func(ctx context.Context, asker command.Asker, targets []ops.Target) (answer.View, error) {
		asker.HasComplained, asker.IsGuessed = marks.IsComplaint, marks.IsGuessed
		asker.ComplaintDatabases = marks.ComplaintDatabases
		return response(ctx, asker, targets)
	}
	return bound
}

// RefusedGuess means that a sentence has led to no question that can run. Present problems may be its real answer.
type RefusedGuess struct {
	error
	IsComplaint bool // the sentence says that something does not work
	IsAmbiguous bool // the sentence may mean several commands

	Status ops.CommandCall // its ComplaintDatabases are those that the sentence is about

	path string // of the most likely command; empty if there is none
}

func (r RefusedGuess) Unwrap() error { return r.error }

// markRefusedGuess leaves the refusal of a typed command as it is, and that of a sentence that asks for a change.
func (c CommandSet) markRefusedGuess(words []Word, allMatches []phraseMatch, refusal error) error {
	matches := preferQuestions(words, allMatches)
	beginsWithGroup := len(matches) > 0 && strings.HasPrefix(matches[0].Path, strings.ToLower(words[0].Text)+" ") // migrate upp
	isTyped := beginsWithGroup || len(matches) > 0 && c.beginsWithCommand(words, allMatches, matches[0].Path)
	asksQuestion := len(matches) > 0 && !matches[0].IsChange && matches[0].explanation == "" && !isTyped
	complains := hasFailureWord(plainTexts(words)) && c.reportsTrouble(words, allMatches)
	isAmbiguous := errors.Is(refusal, errSeveralMeanings) && !isTyped
	isGuess := complains || isAmbiguous || (asksQuestion && !errors.Is(refusal, ErrUnclearSentence))
	if !isGuess || !c.isSentence(words, allMatches) {
		return refusal
	}

	guess := RefusedGuess{error: refusal, IsComplaint: complains, IsAmbiguous: isAmbiguous}
	guess.Status = command.StatusInfo.Call()
	guess.Status.IsGuessed = true
	guess.Status.ComplaintDatabases = c.listComplaintDatabases(words)
	if len(matches) > 0 {
		guess.path = matches[0].Path
	}
	return guess
}
