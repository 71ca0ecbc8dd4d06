package parse

import (
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops/lazyregexp"
	"github.com/dbbot/dbbot/ops/rules/approval"
)

// statementSplitter finds where a statement ends, and where the arguments and the reason begin.
type statementSplitter struct {
	CommandSet
	verb    string
	isExact bool // a program wrote the text, so no phone has changed its quotes and dashes
}

// openingPattern matches a quote, or the beginning of inline code or of a code block with the name of its language.
var openingPattern = lazyregexp.New("(?i)^(?:`+(?:(?:sql|psql|pgsql|postgres(?:ql)?)\\s)?\\s*|[\"“”„‟«»'‘’‚‛])")

// split takes a text that begins with a statement. The result has no SQL if a quote before the statement is never closed.
func (s statementSplitter) split(text string) typedSQL {
	if !s.isExact {
		text = slackEntityReplacer.Replace(text)
	}

	opening := openingPattern.FindString(text)
	mark, _ := utf8.DecodeRuneInString(opening)
	if opening != "" {
		if typed := s.splitEnclosed(text[len(opening):], mark); typed.sql != "" || mark != '`' {
			return typed
		}
	}
	return s.chooseValid([]string{text[len(opening):]}, s.splitUnenclosed)
}

// chooseValid returns the first reading of the texts that is valid SQL, or else the first one. It changes a character inside a
// string constant only if the statement is otherwise invalid.
func (s statementSplitter) chooseValid(texts []string, split func(string) typedSQL) typedSQL {
	var readings []string
	for _, text := range texts {
		if s.isExact {
			readings = append(readings, text)
		} else {
			readings = append(readings, straightenOutsideStrings(text), straightenEverywhere(text))
		}
	}

	for _, reading := range slices.Compact(readings) {
		if typed := split(reading); !IsInvalidSQL(typed.sql) {
			typed.isValid = true
			return typed
		}
	}
	return split(readings[0])
}

// afterClosingPattern matches what may follow a closing quote: arguments, and a reason of one line.
var afterClosingPattern = lazyregexp.New(`^[;,.?!]*((?:\s+(?:[^\s"“”'‘’` + "`" + `]+?|["“][^"”]*["”]))*?)` +
	`(?:(?:` + reasonDashes + `)(.*))?\s*$`)

// maxClosings limits how often splitEnclosed parses a statement.
const maxClosings = 8

// splitEnclosed finds the end of a statement that may contain the mark that encloses it. A reason may have such marks too, so it
// takes the first one that leaves valid SQL, or else the last one.
func (s statementSplitter) splitEnclosed(body string, mark rune) (typed typedSQL) {
	attempts := 0
	for i, r := range body {
		isMark := r == mark || straightQuote(r) != 0 && straightQuote(r) == straightQuote(mark)
		if !isMark {
			continue
		}
		after := afterClosingPattern.FindStringSubmatch(body[i+utf8.RuneLen(r):])
		if after == nil {
			continue
		}

		typed = s.chooseValid(listUnquotedForms(body[:i], mark), func(sql string) typedSQL {
			return typedSQL{verb: s.verb, sql: trimStatement(sql), args: after[1], reason: after[2]}
		})
		if attempts++; typed.isValid || attempts == maxClosings {
			break
		}
	}
	return typed
}

// doubledQuotePattern matches what command.QuoteArg makes of a quote inside the quotes.
var doubledQuotePattern = lazyregexp.New(`"(["“”„‟«»])`)

// listUnquotedForms returns what a quoted text may mean. A terminal and earlier versions double all quotes inside. In single
// quotes, two quotes are more likely an empty string.
func listUnquotedForms(text string, mark rune) []string {
	switch straightQuote(mark) {
	case '\'':
		return []string{text, strings.ReplaceAll(text, "''", "'")}
	case '"':
		if !strings.Contains(doubledQuotePattern.ReplaceAllString(text, ""), `"`) {
			return []string{doubledQuotePattern.ReplaceAllString(text, "$1")}
		}
	}
	return []string{text}
}

const statementEnds = " \n\t;`"

func trimStatement(sql string) string {
	return strings.TrimRight(strings.TrimSpace(sql), statementEnds)
}

// namedArgAtEnd matches an argument of run or query that follows the database.
var namedArgAtEnd = lazyregexp.New(`\s+(?:` + approval.SeriesArg + `|` + command.CopyArg + `)=\S+$`)

// splitUnenclosed splits the database, an argument with a name after it, and the reason from the end of a statement.
func (s statementSplitter) splitUnenclosed(text string) typedSQL {
	sql, reason := s.cutReason(trimStatement(text))
	typed := typedSQL{verb: s.verb, sql: trimStatement(sql), reason: reason}

	named := namedArgAtEnd.FindString(typed.sql)
	before, database := s.cutTrailingDatabase(strings.TrimSuffix(typed.sql, named))
	if database != "" && (named == "" || IsInvalidSQL(typed.sql)) {
		typed.sql, typed.args = before, database+named
	}
	return typed
}

// reasonDashes may precede a reason. Phones replace two hyphens with one dash.
const reasonDashes = `\s+--[ \t]*|\s*[—–] *|\s+- +`

var reasonDashPattern = lazyregexp.New(reasonDashes)

// cutReason looks only at the last line, because two dashes in an earlier one begin a comment. One hyphen is a minus, unless it
// follows a complete statement and its database.
func (s statementSplitter) cutReason(text string) (sql, reason string) {
	lastLine := strings.LastIndex(text, "\n")
	for _, dash := range reasonDashPattern.FindAllStringIndex(maskStringsAndNames(text), -1) {
		before, mark := text[:dash[0]], strings.TrimSpace(text[dash[0]:dash[1]])
		if dash[1] <= lastLine || s.isExact && mark != "--" {
			continue
		}
		if statement, database := s.cutTrailingDatabase(before); mark != "-" || database != "" && !IsInvalidSQL(statement) {
			return before, text[dash[1]:]
		}
	}
	return text, ""
}

// cutTrailingDatabase splits a text into the statement and the name of a database or an environment at its end.
func (c CommandSet) cutTrailingDatabase(sql string) (statement, target string) {
	separator := strings.LastIndexAny(sql, statementEnds)
	target = sql[separator+1:]
	if separator < 0 || !c.isDatabaseOrEnvironment(target) {
		return sql, ""
	}

	statement = trimStatement(sql[:separator])
	if IsInvalidSQL(statement) { // it may end with "on", as in "on orders"
		if !IsInvalidSQL(sql) {
			return sql, ""
		}
		statement = trimStatement(strings.TrimSuffix(strings.TrimSuffix(statement, " on"), " in"))
	}
	return statement, target
}

func (c CommandSet) isDatabaseOrEnvironment(name string) bool {
	_, isDatabase := c.findDatabase(Word{Text: name})
	return isDatabase || len(c.databasesInEnvironment(Word{Text: name})) > 0
}
