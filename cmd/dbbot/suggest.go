package main

import (
	"slices"
	"strings"

	"github.com/dbbot/dbbot/cmd/dbbot/terminal"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/parse"
	"github.com/dbbot/dbbot/ops"
)

// suggestCommand returns an error that says what to type instead, if somebody typed a command as in Slack or as in other
// programs. Otherwise it returns nil.
func suggestCommand(args []string) error {
	if synonym := commandSynonyms[strings.Join(args, "")]; synonym != "" {
		return terminal.NewUsageError("Unknown command: "+args[0]+".", "Use: dbbot "+synonym)
	}

	slackCommand, isChange := findSlackCommand(args)
	if isChange {
		return terminal.NewUsageError("“"+slackCommand+"” changes something, so request it in Slack.", "Type there: /db "+slackCommand)
	}
	if slackCommand != "" {
		return terminal.NewUsageError("“"+slackCommand+"” is a question for Slack.", "In a terminal, type: dbbot ask "+slackCommand)
	}
	return nil
}

// isAuditQuestion reports whether somebody typed "dbbot audit yesterday". path has the commands that were understood.
func isAuditQuestion(path string, args []string) bool {
	return path == "dbbot audit" && slices.ContainsFunc(args, parse.IsPeriod)
}

// commandSynonyms maps the words that other programs use for a command to dbbot's own word.
var commandSynonyms = map[string]string{
	"start": "serve", "run": "serve", "up": "serve", "install": "init",
	"doctor": "check", "validate": "check", "config": "check",
}

// findSlackCommand returns the arguments as one line if they begin like a command in Slack, else "".
func findSlackCommand(args []string) (typed string, isChange bool) {
	line := command.ShellArgsToTypedLine(args)
	for _, info := range command.Catalog() {
		firstWord, _, _ := strings.Cut(info.Path, " ")
		matchesPath := strings.HasPrefix(line+" ", info.Path+" ")
		matchesFirstWord := strings.HasPrefix(line+" ", firstWord+" ")
		if matchesPath || matchesFirstWord && typed == "" {
			typed = ops.Printable(line, 100)
			isChange = matchesPath && info.Risk != ops.RiskRead
		}
	}
	return typed, isChange
}
