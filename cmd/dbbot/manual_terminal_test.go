package main

import (
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/cmd/dbbot/cli"
	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
)

// flagHelpPattern matches the lines of one flag in a help text. Its groups are the usage, the name and the explanation.
var flagHelpPattern = regexp.MustCompile(`(?m)^ +((?:-\w, )?(--[\w-]+)\S*)(.*\n(?: {7,}.*\n)*)`)

// referencePartPattern matches the parts of a help text that the page has besides the flags: the usage with the
// summary, the exit codes and the arguments. The guides have the rest.
var referencePartPattern = regexp.MustCompile(`(?:\AUsage: .*\n\n|Exit\scodes: |Arguments:\n)(?:.+\n)+`)

// commandHelp is the output of --help, without the flag --help itself.
type commandHelp struct {
	path, text string // the text ends before the flags
	flags      []flagHelp
}

// flagHelp is equal in all commands that share the flag.
type flagHelp struct{ usage, name, explanation string }

func (f flagHelp) format() string {
	const indent = "      "
	return "  " + f.usage + "\n" + indent + cli.WrapText(f.explanation, indent) + "\n"
}

// buildTerminalReference explains the flags that several commands share, and then each command in alphabetical order.
func buildTerminalReference(t *testing.T) string {
	helps := readCommandHelps(t)
	shared := findSharedFlags(t, helps)

	page := "## Shared flags\n\n```\n"
	for _, f := range shared {
		page += f.format()
	}
	page += "```\n\n"

	for _, help := range helps {
		page += "## dbbot " + help.path + "\n\n```\n" + help.format(shared) + "```\n\n"
	}
	return page
}

func readCommandHelps(t *testing.T) (helps []commandHelp) {
	for _, path := range slices.Sorted(maps.Keys(cli.CompletionWords(&commandLine{}, "dbbot"))) {
		code, output, errs := programtest.Run(t, nil, append(strings.Fields(path), "--help")...)
		if code != 0 {
			t.Fatalf("dbbot %s --help: exit code = %d, want 0: %s", path, code, errs)
		}
		if isGroup := strings.Contains(output, "\nCommands:\n"); isGroup {
			continue
		}

		text, flags, _ := strings.Cut(output, "\nFlags:\n")
		if unread := flagHelpPattern.ReplaceAllString(flags, ""); unread != "" {
			t.Fatalf("dbbot %s --help has lines that belong to no flag: %s", path, unread)
		}

		help := commandHelp{path: path, text: text}
		for _, match := range flagHelpPattern.FindAllStringSubmatch(flags, -1) {
			f := flagHelp{usage: match[1], name: match[2], explanation: strings.Join(strings.Fields(match[3]), " ")}
			if f.name != "--help" {
				help.flags = append(help.flags, f)
			}
		}
		helps = append(helps, help)
	}
	return helps
}

func findSharedFlags(t *testing.T, helps []commandHelp) (shared []flagHelp) {
	uses := map[flagHelp]int{}
	for _, help := range helps {
		for _, f := range help.flags {
			if uses[f]++; uses[f] != 2 {
				continue
			}
			if slices.ContainsFunc(shared, func(other flagHelp) bool { return other.name == f.name }) {
				t.Fatalf("two shared flags are called %s, so the page cannot refer to them by name", f.name)
			}
			shared = append(shared, f)
		}
	}
	return shared
}

// format only names the shared flags, which have their own section.
func (c commandHelp) format(shared []flagHelp) string {
	var own, sharedNames []string
	for _, f := range c.flags {
		if slices.Contains(shared, f) {
			sharedNames = append(sharedNames, f.name)
		} else {
			own = append(own, f.format())
		}
	}

	parts := referencePartPattern.FindAllString(c.text, -1)
	for i, part := range parts {
		if strings.HasPrefix(part, "Exit") { // it may begin in the middle of a line
			parts[i] = cli.WrapText(part, "") + "\n"
		}
	}

	text := strings.Join(parts, "\n")
	if len(own) > 0 {
		text += "\nFlags:\n" + strings.Join(own, "")
	}
	if len(sharedNames) > 0 {
		text += "\n" + cli.WrapText("Shared flags: "+strings.Join(sharedNames, ", "), "  ") + "\n"
	}
	return text
}
