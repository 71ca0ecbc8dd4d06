package parse

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
)

var errSeveralMeanings = errors.New("the words may mean several commands")

// ambiguousWordsError offers a button for each command that the words may mean. dbbot changes nothing on a guess.
func (c CommandSet) ambiguousWordsError(words []Word, candidates []phraseMatch) error {
	environment := slices.IndexFunc(words, func(w Word) bool { return len(c.databasesInEnvironment(w)) > 0 })
	if environment >= 0 {
		c.databases = c.databasesInEnvironment(words[environment])
	}
	err := &ops.Error{Message: fmt.Sprintf("“%s” may mean several things.", FormatTypedWords(words))}
	if len(candidates) == 1 {
		err.Message = "dbbot does not request a change on a guess."
	} else {
		err.Cause = errSeveralMeanings
	}
	var lines []string
	for _, r := range candidates {
		call := ops.CommandCall{Path: r.Path, Args: c.findCertainArgs(r)}
		line := r.FormatCall(call)
		if r.ArgInsidePath { // dbbot cannot know which word is the id
			line = r.Usage()
		}
		lines = append(lines, line)
		if bound, refused := c.bindCall(call); refused == nil {
			err.Suggestions = append(err.Suggestions, command.CallSuggestions(bound.Call)...)
		} else if missing, ok := errors.AsType[*ops.Error](refused); ok && len(candidates) == 1 {
			err.Suggestions = missing.Suggestions
		}
	}
	err.Hint = fmt.Sprintf("Did you mean /db %s?", strings.Join(lines, ", or /db "))
	return err
}

// explainPhrase gives the advice of the best match. One word is too little evidence for advice, unless only names and
// numbers follow it, as in "approve 12". Otherwise the error offers the nearest commands.
func (c CommandSet) explainPhrase(words []Word, best phraseMatch) error {
	isArgument := func(w Word) bool { return c.isName(w) || isTechnicalWord(w) || strings.HasPrefix(w.Text, "#") }
	hasOnlyArguments := len(words) > 1 && len(ops.Filter(best.RemainingWords, isArgument)) == len(words)-1
	if len(best.stems) > 1 || hasOnlyArguments {
		return &ops.Error{
			Message:     best.explanation,
			Hint:        "See /db " + best.Path + ".",
			Suggestions: command.CallSuggestions(c.filterCompleteCalls([]ops.CommandCall{{Path: best.Path}})...),
		}
	}

	calls := best.nearest
	if calls == nil {
		calls = []ops.CommandCall{{Path: best.Path}}
	}
	return c.didYouMeanError("dbbot has no command “"+FormatTypedWords(words)+"”.", calls...)
}
