package main

import (
	"context"
	"io"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/cmd/dbbot/cli"
	"github.com/dbbot/dbbot/cmd/dbbot/terminal"
)

type completionCommand struct {
	Shell string `arg:"" enum:"bash,zsh,fish,words" help:"bash, zsh or fish. The scripts themselves use words, with the typed line in COMP_LINE."`
}

func (completionCommand) Help() string {
	return "The packages install this script. To load it yourself in bash: source <(dbbot completion bash)"
}

// completionScripts are the scripts for each shell. They ask this program for the matching words, and complete files if there are none.
var completionScripts = map[string]string{
	"bash": `_dbbot() { mapfile -t COMPREPLY < <(COMP_LINE=${COMP_LINE:0:COMP_POINT} dbbot completion words); }
complete -o default -F _dbbot dbbot
`,
	"zsh": `#compdef dbbot
_dbbot() { compadd -- ${(f)"$(COMP_LINE="${(j: :)words[1,CURRENT]}" dbbot completion words)"} || _files; }
if [[ $funcstack[1] == _dbbot ]]; then _dbbot; else compdef _dbbot dbbot; fi
`,
	"fish": `complete -c dbbot -a '(COMP_LINE=(commandline -cp) dbbot completion words)'
`,
}

// Run prints the script for a shell, or, for the scripts, the sub-commands and flags that match the last word in COMP_LINE.
func (c completionCommand) Run(_ context.Context, p *terminal.Process) error {
	output := completionScripts[c.Shell]
	if c.Shell == "words" {
		line, _ := p.Env("COMP_LINE")
		output = completeLine(line)
	}
	_, err := io.WriteString(p.Stdout, output)
	return err
}

func completeLine(line string) (matches string) {
	words, prefix := strings.Fields(line), ""
	if last := len(words) - 1; last > 0 && !strings.HasSuffix(line, " ") {
		words, prefix = words[:last], words[last]
	}
	words = slices.DeleteFunc(words, func(word string) bool { return word[0] == '-' })
	command := strings.Join(words[min(1, len(words)):], " ")
	for _, word := range cli.CompletionWords(&commandLine{}, "dbbot")[command] {
		if strings.HasPrefix(word, prefix) {
			matches += word + "\n"
		}
	}
	return matches
}
