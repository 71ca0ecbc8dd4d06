package commands

import (
	"github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/commands/parse"
	"github.com/dbbot/dbbot/ops"
)

var (
	HelpStartView = Tools.helpStartView
	IdentityView  = Tools{}.identityView
)

// NewSmallSet returns a few commands that stay the same when real commands change, and their help.
func NewSmallSet(databases ...ops.Target) parse.CommandSet {
	services := Services{Targets: databases}
	services.ReadStatus = commandtest.FakeStatus{}.Status
	return newSet(NewTools(services), commandtest.ListSampleCommands())
}
