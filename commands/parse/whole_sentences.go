package parse

import (
	"slices"
	"strings"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/lazyregexp"
)

// wholeSentence is a question whose meaning depends on the order of its words. The phrase table ignores that order, so
// it takes "who dropped the column" for the command tables, and "waiting for me" for the command locks.
type wholeSentence struct {
	pattern *lazyregexp.Regexp // for the result of formatSentence
	path    string
	flag    string   // an argument that the question gets; may be empty
	lacks   []string // the sentence has none of these words, which mean something else
}

const (
	politeStart = `^(?:(?:please|can|could|you|we|i|want|need|to|how|do|lets|show|tell|me) )*`
	openWork    = `(?:(?:what|whats|which|is|are|there|any|anything|something|requests?|still|do|i|have|need) )*`

	approverWords = `(?: (?:do|else|for|have|i|is|left|me|need|requests?|still|there|us|we))*`

	whoStart     = politeStart + `who (?:just |has )?`
	columnEnd    = `(?: \S+\.\S+)?$`
	schemaObject = ` (?:\S+ ){0,2}(?:columns?|constraints?|functions?|index|indexes|schema|tables?|triggers?|views?)\b`
)

var knownSentences = slices.Concat(wholeSentences, peopleSentences)

var wholeSentences = []wholeSentence{
	{
		pattern: lazyregexp.New(whoStart + `(?:(?:dropped|renamed)` + columnEnd + `|(?:dropped|removed|renamed)` +
			schemaObject + `)`),
		path: command.TimelineInfo.Path,
		flag: command.DroppedArg.Name,
	},
	{
		pattern: lazyregexp.New(whoStart + `(?:altered` + columnEnd + `|(?:added|altered|changed|created|modified)` +
			schemaObject + `)`),
		path: command.TimelineInfo.Path,
	},
	{
		pattern: lazyregexp.New(politeStart + openWork + `(?:(?:waiting|waits|pending) (?:for|on) (?:me|us)|` +
			`(?:anything|something|what)` + approverWords + ` (?:to|should i) (?:approve|review))(?: today| now)?$`),
		path: command.RequestsInfo.Path,
	},
	{
		pattern: lazyregexp.New(politeStart + `(?:undo|revert|reverse|rollback|roll back|take back) ` +
			`(?:(?:a|the|my|our|that|this|last|latest|newest|most|recent) )*migration(?: please)?$`),
		path: command.MigrateHistoryInfo.Path,
		flag: command.UndoLastArg.Name,
	},
}

func (c CommandSet) findWholeSentence(words []Word) (_ wholeSentence, isKnown bool) {
	text := c.formatSentence(words)
	return ops.Find(knownSentences, func(s wholeSentence) bool {
		return s.pattern.MatchString(text) && !ops.ContainsAny(strings.Fields(text), s.lacks)
	})
}

// interpretWholeSentence returns false if the words are none of wholeSentences.
func (c CommandSet) interpretWholeSentence(words []Word) (_ command.BoundCall, isKnown bool, _ error) {
	sentence, isKnown := c.findWholeSentence(words)
	if !isKnown || c.indexOf(sentence.path) < 0 {
		return command.BoundCall{}, false, nil
	}

	question := c.commands[c.indexOf(sentence.path)].CommandInfo
	args := c.recognizableArgs(question, words)
	environment, isNamed := ops.Find(words, c.namesEnvironment)
	isAmbiguous := len(c.databasesInEnvironment(environment)) > 1
	answersForAll := slices.Contains(
		[]string{command.RequestsInfo.Path, command.WhoamiInfo.Path, command.AuditInfo.Path}, sentence.path)
	if isNamed && !(isAmbiguous && answersForAll) {
		args = append(args, environment)
	}
	if sentence.flag != "" {
		args = append(args, Word{Text: sentence.flag})
	} else if sentence.path == command.AuditInfo.Path {
		args = append(args, ops.Filter(words, func(w Word) bool { return answer.UserIDPattern.MatchString(w.Text) })...)
	}
	bound, err := c.bindWords(question, args)
	return withInterpretation(bound), true, err
}

func (c CommandSet) namesEnvironment(w Word) bool { return len(c.databasesInEnvironment(w)) > 0 }

// formatSentence returns the words in lower case and without apostrophes. It leaves out a final "on shop".
func (c CommandSet) formatSentence(words []Word) string {
	texts := listSentenceTexts(words)
	if len(words) > 1 && c.isName(words[len(words)-1]) {
		texts = texts[:len(texts)-1]
		if slices.Contains([]string{"for", "from", "in", "of", "on"}, texts[len(texts)-1]) {
			texts = texts[:len(texts)-1]
		}
	}
	return strings.Join(texts, " ")
}

// listSentenceTexts returns the words in lower case, without accents and apostrophes. A quoted word is "".
func listSentenceTexts(words []Word) []string {
	return ops.Map(words, func(w Word) string {
		if w.Quoted {
			return ""
		}
		return strings.ReplaceAll(strings.ToLower(stripAccents(w.Text)), "'", "")
	})
}
