package parse

import (
	"fmt"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
)

// ExactCommand is a command from a program, such as a coding agent. Its texts are plain, without Slack's escapes.
type ExactCommand struct {
	Line     string // the command's path and its arguments
	SQL      string // the statement of run, query or explain; empty if Line has it
	Database string // may be empty
}

// maxExactBytes limits a line or a statement of a program.
const maxExactBytes = 64 << 10

// BindExact binds the command of a program. Unlike ParseLine, it guesses no command and changes no character of a statement.
func (c CommandSet) BindExact(in ExactCommand) (command.BoundCall, error) {
	if size := len(in.Line) + len(in.SQL); size > maxExactBytes {
		return command.BoundCall{}, &ops.Error{
			Message: fmt.Sprintf("The command has %s. The limit is %s.", ops.Bytes(size), ops.Bytes(maxExactBytes)),
			Hint:    "Split it into several statements.",
		}
	}

	line := strings.TrimPrefix(strings.TrimSpace(in.Line), "/db ")
	switch verb, rest := cutVerb(line); {
	case verb != "":
		return c.bindStatement(c.splitExactStatement(verb, rest, in.SQL), quotedWords(in.Database)...)
	case in.SQL != "":
		return command.BoundCall{}, &ops.Error{
			Message: "Only the commands run, query and explain take the argument sql.", Hint: "Leave out the command or the statement.",
		}
	}
	return c.bindExactLine(answer.EscapeForSlack(line), in.Database)
}

// splitExactStatement splits the text after a command. That text has the statement if sql is empty.
func (c CommandSet) splitExactStatement(verb, text, sql string) typedSQL {
	text = strings.TrimSpace(text)
	if sql != "" {
		args, _, _ := strings.Cut(" "+text, " --") // programs give the reason separately
		return typedSQL{verb: verb, sql: sql, args: answer.EscapeForSlack(args)}
	}

	database := wordBeforeSQL.FindString(text)
	if _, isDatabase := c.findDatabase(Word{Text: database}); !isDatabase {
		database = ""
	}
	typed := statementSplitter{CommandSet: c, verb: verb, isExact: true}.split(strings.TrimSpace(text[len(database):]))
	typed.args = answer.EscapeForSlack(database + " " + typed.args)
	return typed
}

// bindExactLine binds a line without a statement. The line must begin with the path of a command, or with an alias.
func (c CommandSet) bindExactLine(line, database string) (command.BoundCall, error) {
	head := quoteRowSelection(line)
	if beforeReason, _, hasReason := splitReason(head); hasReason {
		head = beforeReason
	}
	words, err := c.parseWords(head)
	words = append(words, quotedWords(database)...)
	matches := c.findMatches(words)
	if bound, isError, err := c.bindPastedError(strings.TrimSpace(line+" "+database), matches); isError {
		return bound, err
	}
	if err != nil {
		return command.BoundCall{}, err
	}

	var refusal error
	for _, m := range matches {
		isAlias := !m.IsChange && m.typoCount == 0 && slices.Contains(m.Aliases, m.text)
		if m.startIndex > 0 || !m.isExact && !isAlias {
			continue
		}
		bound, err := c.bindWords(m.CommandInfo, m.RemainingWords)
		if err == nil || m.IsChange && refusal == nil {
			return bound, err
		}
		if refusal == nil {
			refusal = err
		}
	}
	if refusal == nil {
		refusal = c.unknownExactCommandError(line, words)
	}
	return command.BoundCall{}, refusal
}

// unknownExactCommandError names the command that dbbot would guess for a person.
func (c CommandSet) unknownExactCommandError(line string, words []Word) error {
	if !IsInvalidSQL(slackEntityReplacer.Replace(line)) {
		return &ops.Error{
			Message: "This is SQL, not a command. Nothing was run.",
			Hint:    "Put it into the argument sql: of the tool query for a SELECT, or of the tool ask for a change.",
		}
	}

	refusal := &ops.Error{Message: fmt.Sprintf("Unknown command: “%s”.", FormatTypedWords(words)), Hint: "See the command help all."}
	if guessed, err := c.interpretWords(words); err == nil {
		refusal.Hint = "Did you mean “" + command.FormatCall(guessed.Call) + "”? " + refusal.Hint
	}
	return refusal
}

// quotedWords returns a text as one argument, or nothing if it is empty.
func quotedWords(text string) []Word {
	if text == "" {
		return nil
	}
	return []Word{{Text: text, Quoted: true}}
}
