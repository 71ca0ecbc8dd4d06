package parse

import (
	"slices"
	"strings"

	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/lazyregexp"
	"github.com/dbbot/dbbot/ops/postgres/errorcause"
)

// serverSeverityPattern matches what PostgreSQL writes before its errors. Other tools write "Error:".
var serverSeverityPattern = lazyregexp.New(`(?:^|\s)(?:ERROR|FATAL|PANIC):\s`)

// bindPastedError recognizes an error of PostgreSQL or its drivers. Its cause is explained, because an answer about the current
// state could be OK although the error has happened. A line that begins with a command is no pasted error.
func (c CommandSet) bindPastedError(line string, words []Word) (bound command.BoundCall, isError bool, err error) {
	pasted, isError := errorcause.Find(line)
	if !isError || c.indexOf(command.ErrorCausePath) < 0 || c.beginsWithCommand(words) {
		return command.BoundCall{}, false, nil
	}
	matches := c.FindMatches(words)
	if pasted.Kind == nil && len(matches) > 0 && matches[0].Path != "status" {
		isOfMigrationTool := strings.HasPrefix(matches[0].Path, "migrate")
		isOfDatabase := serverSeverityPattern.MatchString(line) || errorcause.IsFromDriver(line)
		if isOfMigrationTool || !isOfDatabase {
			return command.BoundCall{}, false, nil
		}
	}
	call := ops.CommandCall{Path: command.ErrorCausePath, Args: ops.Args{command.PastedErrorArg.Name: pasted.Text}}
	around := strings.Fields(strings.Replace(line, pasted.Text, " … ", 1))
	for _, text := range []string{around[0], around[len(around)-1]} {
		if target, isDatabase := c.findDatabase(Word{Text: text}); isDatabase {
			call.Args[command.RequiredDatabaseArg.Name] = target.Database
		}
	}
	bound, err = c.bindCall(call)
	return bound, true, err
}

func (c CommandSet) beginsWithCommand(words []Word) bool {
	return slices.ContainsFunc(c.FindMatches(words), func(m phraseMatch) bool {
		return m.isPath && m.isExact && m.startIndex == 0 && !slices.Contains(errorFirstWords, m.text)
	})
}

// errorFirstWords are commands with which errors begin, too: "connection refused", "check constraint".
var errorFirstWords = []string{"connections", "check"}
