package parse

import (
	"cmp"
	"errors"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/errorcause"
)

// ErrNoErrorInMessage means that dbbot recognizes no error in somebody else's message.
var ErrNoErrorInMessage = errors.New("the message has no error")

// BindErrorOfMessage explains the error in somebody else's message like a pasted one. The message is never read as a
// command. Only the typed words can choose the database.
func (c CommandSet) BindErrorOfMessage(typed, message string) (command.BoundCall, error) {
	message = replaceLinks(message, slackLink.typedText)
	pasted, isError := errorcause.Find(message)
	if !isError || c.indexOf(command.CauseInfo.Path) < 0 {
		return command.BoundCall{}, ErrNoErrorInMessage
	}

	call := newCauseCall(message, pasted)
	words, err := c.parseWords(typed)
	if err != nil {
		return command.BoundCall{}, err
	}
	if named := c.listNamedDatabases(words); len(named) == 1 {
		call.Args[command.RequiredDatabaseArg.Name] = named[0].Database
	}
	return c.bindCall(call)
}

var (
	// referringWords make a sentence below an alert a question about that alert.
	referringWords = strings.Fields("above alert cause caused causes causing error exception explain fix going " +
		"happen happened happening happens here idea ideas it mean means that thats these this why wrong")
	// explainingCommands may begin such a sentence.
	explainingCommands = []string{
		command.CauseInfo.Path, command.CheckInfo.Path, command.DiagnoseInfo.Path,
		command.ExplainInfo.Path, command.HelpInfo.Path,
	}
	// generalQuestions are what the parser makes of words about any error. Other commands have their own subject.
	generalQuestions = slices.Concat(explainingCommands, []string{
		command.LogsInfo.Path, command.StatusInfo.Path, command.TimelineInfo.Path,
	})
	// meaningWords ask about the alert, even beside the subject of a command: "what does this deadlock mean?".
	meaningWords = strings.Fields("explain mean means")
)

// RefersToMessage reports whether a line asks about the message that it replies to, and is no request of its own.
// call and parseErr are the results of ParseLine.
func RefersToMessage(line string, call command.BoundCall, parseErr error) bool {
	words, err := splitWords(line)
	texts := plainTexts(removeMentionAndChatMarks(words))
	_, hasOwnError := errorcause.Find(line)
	switch {
	case err != nil, hasOwnError, call.Change != nil, HasStatement(call.Call):
		return false
	case len(texts) == 0, strings.Trim(line, "? ") == "":
		return true
	case texts[0] == command.ExplainInfo.Path && len(texts) > 1: // a statement may follow, but lack its database
		return ops.ContainsAny(texts[1:], referringWords)
	case command.IsPathWord(texts[0]) && !slices.Contains(explainingCommands, texts[0]):
		return false
	}

	isUnclear := errors.Is(parseErr, ErrNoCommand) || errors.Is(parseErr, ErrUnclearSentence)
	guess, _ := errors.AsType[RefusedGuess](parseErr)
	path := cmp.Or(call.Path, guess.path)
	switch {
	case isUnclear, ops.ContainsAny(texts, meaningWords):
		return true
	case path != "" && !slices.Contains(generalQuestions, path):
		return false
	}
	return hasReferringWord(texts)
}

// hasReferringWord ignores a word that only says which period or log is meant: "what changed before this?".
func hasReferringWord(texts []string) bool {
	for i, text := range texts {
		isLimit := i > 0 && slices.Contains([]string{"after", "before", "for", "since"}, texts[i-1])
		if slices.Contains(referringWords, text) && !isLimit {
			return true
		}
	}
	return false
}

// HasStatement reports whether a call is about SQL that the person has typed.
func HasStatement(call ops.CommandCall) bool {
	statement, _ := call.Args[command.StatementArg].(string)
	return statement != "" && !slices.Contains(referringWords, strings.ToLower(statement))
}
