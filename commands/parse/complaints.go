package parse

import (
	"slices"
	"strings"

	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
)

// isCallForHelp reports whether the words around "help" describe a problem instead of a command to explain: "help, the site is down".
func isCallForHelp(rest []Word) bool {
	has := func(texts ...string) bool {
		return slices.ContainsFunc(rest, func(w Word) bool { return !w.Quoted && slices.Contains(texts, strings.ToLower(w.Text)) })
	}
	return has("is", "are", "can't", "isn't", "site's", "it's") && !has("what", "what's", "how")
}

// describesProblem reports whether the words around "help" are a sentence that does not begin with a command or a question.
func describesProblem(rest []Word) bool {
	rest = ops.Filter(rest, func(w Word) bool { return !isSmallTalk(w) })
	if len(rest) <= maxCommandWords {
		return false
	}

	first := strings.ToLower(rest[0].Text)
	return first != "how" && !command.IsPathWord(first)
}

// isComplaint reports whether a sentence without a known phrase is about something that people use, or asks for help. The status
// then shows what is wrong.
func isComplaint(words []Word) bool {
	texts := ops.Map(words, func(w Word) string {
		if w.Quoted {
			return ""
		}
		return strings.ToLower(w.Text)
	})

	isSubject := func(text string) bool { return text == "help" || slices.Contains(command.ComplaintSubjects, text) }
	return len(texts) > 1 && !slices.Contains(texts, "table") && slices.ContainsFunc(texts, isSubject)
}
