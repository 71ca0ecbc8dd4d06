package parse

import (
	"github.com/dbbot/dbbot/commands/command"
)

// The tests in package parse_test use these private names.

const (
	MaxCorrectedWords = maxCorrectedWords
	MaxTypedRunes     = maxTypedRunes
)

var (
	CommandPhrases            = commandPhrases
	SplitWords                = splitWords
	RemoveMentionAndChatMarks = removeMentionAndChatMarks
)

func (c CommandSet) ParseArgs(about command.CommandInfo, rest []Word) (command.Values, error) {
	return c.parseArgs(about, rest)
}

func (c CommandSet) FindMatches(words []Word) []phraseMatch {
	return c.findMatches(words)
}
