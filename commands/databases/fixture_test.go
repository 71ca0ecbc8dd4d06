package databases_test

import (
	"context"

	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/commands/databases"
	"github.com/dbbot/dbbot/ops/status/postgres"
)

type Tools = databases.Tools

func newLockTools() Tools {
	return Tools{Targets: ThreeTargets, Readers: databases.Readers{ReadLocks: SampleLocks().Status}}
}

func newSlowTools() Tools {
	tools := Tools{Targets: ThreeTargets}
	tools.ReadSlowStatements = SampleSlowStatements().SlowStatements
	tools.Explain = (&FakeExplainer{}).Explain
	return tools
}

func newPingTools(ping func(context.Context, string) (postgres.PingResult, error)) Tools {
	return Tools{Targets: ShopTargets, Readers: databases.Readers{PingDatabase: ping}}
}

type FakeChat databases.ChatState

func (f FakeChat) State() databases.ChatState { return databases.ChatState(f) }

var ConnectedChat = FakeChat{
	OpenSockets: 2, WantedSockets: 2, Connections: 2, Since: Noon, GrantedScopes: []string{"chat:write", "commands"},
	NeededScopes: []string{"chat:write", "commands"},
}
