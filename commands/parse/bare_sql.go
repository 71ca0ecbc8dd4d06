package parse

import (
	"fmt"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/lazyregexp"
	"github.com/dbbot/dbbot/ops/pg/errorcause"
	"github.com/dbbot/dbbot/ops/pg/script"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

// sqlSigns are rare in sentences.
const sqlSigns = "=(*'"

// isUnlikeSentence judges as much of a text as PostgreSQL can read. Many short sentences are valid SQL too: "show locks",
// "rollback to previous". Those have no signs, and are not about rows or an object such as a table.
func isUnlikeSentence(typed typedSQL) bool {
	sql := typed.sql
	if !typed.isValid {
		sql = sqltree.AcceptedPrefix(sql)
	}
	if strings.ContainsAny(sql, sqlSigns) {
		return true
	}

	return len(strings.Fields(sql)) > 1 && slices.ContainsFunc(script.Parse([]byte(sql)).Statements, func(s script.Statement) bool {
		namesKindOfObject := strings.Contains(s.Tag, " ") && strings.HasPrefix(strings.ToUpper(sql), s.Tag)
		return sqltree.UsesPlanner(s.Node) || s.Kind() == script.KindSchema || namesKindOfObject
	})
}

// isBareStatement reports whether a line without a command is SQL. Commands, pasted errors and reports of problems come first.
func (c CommandSet) isBareStatement(typed typedSQL) bool {
	fields := strings.Fields(typed.sql)
	if c.isCommandWord(Word{Text: fields[0]}) {
		return false
	}
	if typed.isValid {
		return isUnlikeSentence(typed)
	}

	_, isError := errorcause.Find(typed.sql)
	words := ops.Map(fields, func(text string) Word { return Word{Text: text} })
	isProblem := !strings.ContainsAny(typed.sql, sqlSigns) && c.endsWithProblem(words)
	return !isError && !isProblem && (isUnlikeSentence(typed) || c.isQuery(typed))
}

func (c CommandSet) isCommandWord(w Word) bool {
	return slices.ContainsFunc(c.findMatches([]Word{w}), func(m phraseMatch) bool { return m.isPath && m.typoCount == 0 })
}

// endsWithProblem reports whether the words after the first two describe a problem: "alter table hangs".
func (c CommandSet) endsWithProblem(words []Word) bool {
	matches := c.findMatches(words[min(len(words), 2):])
	return len(matches) > 0 && slices.Contains(currentStateQuestions, matches[0].Path)
}

// beginsWithStatementName reports whether the first two words only name the statement that has a problem: "alter table
// hangs" is not about the command tables.
func (c CommandSet) beginsWithStatementName(words []Word) bool {
	if len(words) < 3 || !c.isCommandWord(words[1]) {
		return false
	}

	name := words[0].Text + " " + words[1].Text
	isUnfinishedSQL := sqltree.AcceptedPrefix(name) == name && IsInvalidSQL(name)
	return isUnfinishedSQL && c.endsWithProblem(words)
}

// slowStatementPattern matches a complaint about a statement: "this query is slow: SELECT …" or "why is SELECT … so slow?"
var slowStatementPattern = lazyregexp.New(`(?is)^[^:]*\b(?:slow\w*|long|forever|hangs?|expensive)\b[^:]*:\s*(.+)$|` +
	`^why (?:is|does) (?:the query |this query )?(.+?)\s+(?:so |very )?(?:slow|take\b.*|hang)\s*\??$`)

// findSlowStatement returns the command explain for a complaint about a statement. For other lines, the result has no SQL.
func (c CommandSet) findSlowStatement(line string) typedSQL {
	if parts := slowStatementPattern.FindStringSubmatch(line); parts != nil {
		if typed := c.readStatement(command.ExplainInfo.Path, parts[1]+parts[2]); typed.isValid && c.isBareStatement(typed) {
			return typed
		}
	}
	return typedSQL{}
}

// bareStatementError suggests the commands run and explain with the statement.
func (c CommandSet) bareStatementError(typed typedSQL) error {
	suggestions := c.suggestStatement(answer.AskAgain, command.RunInfo.Path, typed)
	if !IsInvalidSQL("EXPLAIN " + typed.sql) {
		suggestions = append(suggestions, c.suggestStatement("Explain", command.ExplainInfo.Path, typed)...)
	}
	return &ops.Error{
		Message:     "This is SQL, not a command. Nothing was run.",
		Hint:        "To request it, type /db run and the statement. To see how PostgreSQL would run it, use /db explain.",
		Suggestions: suggestions,
	}
}

// suggestStatement returns a button for each database that is possible, and none if the command does not accept the statement.
func (c CommandSet) suggestStatement(button, verb string, typed typedSQL) (suggestions []ops.Suggestion) {
	typed.verb = verb
	bound, err := c.bindTypedStatement(typed)
	if err == nil {
		return []ops.Suggestion{{Name: button, Call: bound.Call}}
	}

	for _, suggestion := range ops.ExplainError(err, "").Suggestions {
		if _, err := c.bindCall(suggestion.Call); err == nil && suggestion.Call.Path == verb {
			name := fmt.Sprint(button, " on ", suggestion.Call.Args[command.RequiredDatabaseArg.Name])
			suggestions = append(suggestions, ops.Suggestion{Name: name, Call: suggestion.Call})
		}
	}
	return suggestions
}
