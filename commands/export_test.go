package commands

import (
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/parse"
	"github.com/dbbot/dbbot/ops"
)

var (
	HelpParents   = helpParents
	HelpStartView = Tools.helpStartView
	IdentityView  = identityView
)

// NewSetWithHelp returns a set of these commands and help.
func NewSetWithHelp(targets []ops.Target, list ...command.Command) parse.CommandSet {
	var set parse.CommandSet
	tools := Tools{Targets: targets, declarations: func() []command.CommandInfo { return set.Commands() }}
	set = parse.NewCommandSet(targets, nil, append(list, helpCommand(tools)))
	return set
}
