package commands_test

import (
	"testing"

	"github.com/dbbot/dbbot/commands"
	. "github.com/dbbot/dbbot/commands/commandtest"
)

func TestWhoamiMatchesGoldenFile(t *testing.T) {
	ExpectGolden(t, "whoami.golden", AskAsText(t, AllCommands(Tools{Targets: ShopTargets}), "whoami"))
}

func TestWhoamiShowsNoneForPersonWithoutGroups(t *testing.T) {
	loner := Ana
	loner.Groups = nil
	view := commands.IdentityView(loner, nil)
	if got := view.Parts[0].Section.Summary.String(); got != "none" {
		t.Errorf("groups = %q, want none", got)
	}
}

// A person at a terminal is not known in Slack, so the help claims nothing about Slack.
func TestWhoamiAtTerminalShowsNoSlackAccount(t *testing.T) {
	operator := Ana
	operator.AtTerminal = true
	ExpectGolden(t, "whoami_terminal.golden", commands.IdentityView(operator, ShopTargets).FormatText()+"\n")
}
