package parse

import (
	"errors"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/lazyregexp"
	"github.com/dbbot/dbbot/ops/pg/script"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
	"github.com/dbbot/dbbot/ops/rows/query"
)

// typedSQL is a statement and what people typed around it.
type typedSQL struct {
	verb              string // run, query or explain; empty for a statement without a command
	sql, args, reason string
	isValid           bool
	isCorrected       bool // its first word had a typo
}

// verbPattern matches the beginning of a line, up to the command that takes a statement. dbbot ignores the options of psql's EXPLAIN.
var verbPattern = lazyregexp.New("(?i)^\\s*(?:<@[^>]*>\\s*)?[*~`]*(?:/db\\s+)?[*~`]*\\s*(?:sql\\s+)?(?:(run|query)\\b|(explain)\\b" +
	`(?:\s+(?:analy[sz]e\b|verbose\b|plan\s+for\b|\(\s*(?:analy[sz]e|verbose|costs|buffers|format|settings|summary|timing|wal)[^()]*\)))*)?`)

// cutVerb returns run, query, explain or "", and the rest of the line.
func cutVerb(line string) (verb, rest string) {
	parts := verbPattern.FindStringSubmatch(line)
	return strings.ToLower(parts[1] + parts[2]), line[len(parts[0]):]
}

// wordBeforeSQL matches a word before a statement. The beginning of a quoted statement is no such word: "UPDATE users SET …".
var wordBeforeSQL = lazyregexp.New("^(?:[^\\s()`\"“”„]+|[\"“”„][^\\s()`\"“”„]*[\"“”„])")

// maxWordsBeforeSQL allows "on orders", and "this query on orders" after explain.
var maxWordsBeforeSQL = map[string]int{command.RunInfo.Path: 2, command.QueryInfo.Path: 2, command.ExplainInfo.Path: 4}

// findTypedStatement returns a typedSQL without SQL if the line is something else: "run the migrations".
func (c CommandSet) findTypedStatement(line string) typedSQL {
	if typed := c.findSlowStatement(line); typed.sql != "" {
		return typed
	}

	verb, text := cutVerb(line)
	wordsBefore, areWordsKnown := "", true
	for range maxWordsBeforeSQL[verb] + 1 {
		text = strings.TrimLeft(text, " \n\t\r\u00a0:")
		word := wordBeforeSQL.FindString(text)
		if !c.isDatabaseOrEnvironment(strings.Trim(word, `"“”„:`)) {
			if typed := c.readStatement(verb, text); typed.sql != "" && c.isMeantAsSQL(typed, areWordsKnown) {
				typed.args = wordsBefore + typed.args
				return typed
			}
			areWordsKnown = areWordsKnown && isSmallTalk(Word{Text: word})
		}
		wordsBefore, text = wordsBefore+word+" ", text[len(word):]
	}
	return typedSQL{}
}

// isMeantAsSQL accepts any statement directly after run and query. After explain or other words, a sentence is as likely.
func (c CommandSet) isMeantAsSQL(typed typedSQL, areWordsKnown bool) bool {
	if typed.verb == "" {
		return c.isBareStatement(typed)
	}
	return areWordsKnown && typed.verb != command.ExplainInfo.Path || isUnlikeSentence(typed)
}

// minCorrectedWords keeps a short sentence from becoming a statement: "selected rows".
const minCorrectedWords = 4

// readStatement returns no SQL unless a statement can begin with the first word, or with its correction. It corrects nothing
// for run, because dbbot makes no change on a guess.
func (c CommandSet) readStatement(verb, text string) typedSQL {
	if verb == command.ExplainInfo.Path {
		text = strings.TrimRight(text, " .…") // dbbot's own answers truncate long statements
	}
	splitter := statementSplitter{CommandSet: c, verb: verb}
	before, word, after := cutFirstSQLWord(text)
	if canBeginStatement(word) {
		return splitter.split(text)
	}
	if len(strings.Fields(text)) < minCorrectedWords {
		return typedSQL{}
	}

	for _, keyword := range answer.SimilarNames(word, sqltree.Keywords()) {
		corrected := splitter.split(before + keyword + after)
		switch {
		case !corrected.isValid || len(strings.Fields(corrected.sql)) < minCorrectedWords:
		case verb == command.RunInfo.Path:
			return splitter.split(text)
		default:
			corrected.isCorrected = true
			return corrected
		}
	}
	return typedSQL{}
}

// canBeginStatement asks PostgreSQL's parser only about keywords, because no statement begins with a name.
func canBeginStatement(word string) bool {
	return slices.Contains(sqltree.Keywords(), strings.ToLower(word)) && sqltree.AcceptedPrefix(word) == word
}

var lettersPattern = lazyregexp.New(`^\w*`)

// cutFirstSQLWord skips an opening quote or code fence, comments and brackets.
func cutFirstSQLWord(text string) (before, word, after string) {
	rest := text[len(openingPattern.FindString(text)):]
	for hasBracket := true; hasBracket; {
		rest, hasBracket = strings.CutPrefix(rest[ops.FirstSQLTokenOffset(rest):], "(")
	}

	word = lettersPattern.FindString(rest)
	return text[:len(text)-len(rest)], word, rest[len(word):]
}

// bindTypedStatement binds a statement that a person has typed.
func (c CommandSet) bindTypedStatement(typed typedSQL) (command.BoundCall, error) {
	if typed.verb == "" && !c.isQuery(typed) {
		return command.BoundCall{}, c.bareStatementError(typed)
	}

	bound, err := c.bindStatement(typed)
	switch {
	case err != nil:
		return bound, addReasonToSuggestions(err, decodeSlackText([]rune(typed.reason)))
	case bound.Change != nil:
		return withReason(bound, decodeSlackText([]rune(typed.reason)))
	case typed.isCorrected:
		return withInterpretation(bound), nil
	}
	return bound, nil
}

// bindStatement passes the statement on as one argument, so that it is never split into words. A SELECT after run becomes a query.
func (c CommandSet) bindStatement(typed typedSQL, moreArgs ...Word) (command.BoundCall, error) {
	verb := typed.verb
	if verb == "" || verb == command.RunInfo.Path && c.isQuery(typed) {
		verb = command.QueryInfo.Path
	}

	words, err := c.parseWords(verb + " " + typed.args)
	if err != nil {
		return command.BoundCall{}, err
	}
	return c.bindWords(command.FindInfo(verb), slices.Concat(quotedWords(typed.sql), words[1:], moreArgs))
}

// isQuery reports whether a statement is meant to return rows. A SELECT can also be maintenance or end a session, and
// one after "run" that reads no table is usually there to call a function.
func (c CommandSet) isQuery(typed typedSQL) bool {
	statement, err := query.Parse(typed.sql)
	if err != nil {
		_, hasWrongName := errors.AsType[*query.Correction](err)
		return hasWrongName
	}

	endsSession := statement.Calls("pg_cancel_backend") || statement.Calls("pg_terminate_backend")
	return !endsSession && !statement.IsMaintenance() && (typed.verb == "" || !statement.OnlyCallsFunctions())
}

func IsInvalidSQL(sql string) bool { return script.Parse([]byte(sql)).ParseError != "" }
