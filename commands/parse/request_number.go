package parse

import (
	"slices"
	"strings"

	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/lazyregexp"
)

// requestNumber matches "#8" and "request 8".
var requestNumber = lazyregexp.New(`(?:^| )(?:request #?|#)(\d+)(?: |$)`)

func takesSession(about command.CommandInfo) bool {
	return slices.ContainsFunc(about.Args, func(arg command.Arg) bool { return arg.Name == "pid" })
}

// refuseRequestAsSession returns an error if a command for sessions gets the number of a request: "cancel #8".
func refuseRequestAsSession(words []Word, matches []phraseMatch) error {
	endsSession := slices.ContainsFunc(matches, func(m phraseMatch) bool {
		isFirst := !slices.ContainsFunc(words[:m.startIndex], func(w Word) bool { return !isSmallTalk(w) })
		return isFirst && takesSession(m.CommandInfo)
	})
	if !endsSession {
		return nil
	}

	texts := plainTexts(words)
	line := strings.Join(texts, " ")
	number := requestNumber.FindStringSubmatch(line)
	others := strings.Fields(requestNumber.ReplaceAllString(line, " "))
	if number == nil || slices.ContainsFunc(others, wholeNumber.MatchString) || ops.ContainsAny(texts, sessionWords) {
		return nil
	}

	id := "#" + number[1]
	return &ops.Error{
		Message:     id + " means a request. To stop it, press Withdraw, Reject or Cancel on its card.",
		Hint:        "To stop a session, type its number without #.",
		Suggestions: []ops.Suggestion{{Name: "Show request " + id, Call: command.RequestInfo.Call(id)}},
	}
}
