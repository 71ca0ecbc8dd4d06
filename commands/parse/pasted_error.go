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
// state could be OK although the error has happened. A question before the error does not change that: "explain ERROR: deadlock detected".
func (c CommandSet) bindPastedError(line string, words []Word) (bound command.BoundCall, isError bool, err error) {
	pasted, isError := errorcause.Find(line)
	matches := c.findMatches(words)
	leading := findLeadingCommand(matches)
	asksForCause := leading.Path == command.ErrorCausePath && c.countFreeWords(leading) > 1
	if !isError && !asksForCause || c.indexOf(command.ErrorCausePath) < 0 || c.takesErrorAsArgument(leading) {
		return command.BoundCall{}, false, nil
	}
	if pasted.Kind == nil && !asksForCause && len(matches) > 0 && matches[0].Path != "status" {
		isOfMigrationTool := strings.HasPrefix(matches[0].Path, "migrate")
		isOfDatabase := serverSeverityPattern.MatchString(line) || errorcause.IsFromDriver(line)
		if isOfMigrationTool || !isOfDatabase {
			return command.BoundCall{}, false, nil
		}
	}
	call := ops.CommandCall{Path: command.ErrorCausePath, Args: ops.Args{command.PastedErrorArg.Name: pasted.Text}}
	around := strings.Fields(strings.Replace(line, pasted.Text, " … ", 1))
	afterCommand := min(len(strings.Fields(leading.Path)), len(around)-1)
	for _, text := range []string{around[afterCommand], around[len(around)-1]} {
		if target, isDatabase := c.findDatabase(Word{Text: text}); isDatabase {
			call.Args[command.RequiredDatabaseArg.Name] = target.Database
		}
	}
	bound, err = c.bindCall(call)
	return bound, true, err
}

// findLeadingCommand returns the command with whose path a line begins. Its path is empty if there is none.
func findLeadingCommand(matches []phraseMatch) phraseMatch {
	for _, m := range matches {
		if m.isPath && m.isExact && m.startIndex == 0 && !slices.Contains(errorFirstWords, m.text) {
			return m
		}
	}
	return phraseMatch{}
}

// takesErrorAsArgument reports whether the rest of the line belongs to the command, like a statement for run or a quoted error for cause.
func (c CommandSet) takesErrorAsArgument(leading phraseMatch) bool {
	switch {
	case leading.Path == "":
		return false
	case leading.IsChange, c.countFreeWords(leading) <= 1:
		return true
	case leading.Path == command.ErrorCausePath, leading.Path == "help": // they accept any words, but use only some of them
		return false
	}
	_, err := c.bindWords(leading.CommandInfo, leading.RemainingWords)
	return err == nil
}

// countFreeWords counts the words after a command that have no quotes and name no database.
func (c CommandSet) countFreeWords(m phraseMatch) (count int) {
	for _, w := range m.RemainingWords {
		if _, isDatabase := c.findDatabase(w); !isDatabase && !w.Quoted {
			count++
		}
	}
	return count
}

// errorFirstWords are commands with which errors begin, too: "connection refused", "check constraint".
var errorFirstWords = []string{"connections", "check"}
