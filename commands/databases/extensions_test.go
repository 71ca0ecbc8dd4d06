package databases_test

import (
	"testing"

	. "github.com/dbbot/dbbot/commands/commandtest"
)

func TestExtensionsAnswersMatchGoldenFiles(t *testing.T) {
	tools := Tools{Targets: ThreeTargets}
	tools.Querier = FakeJSONQuerier{
		"orders": `[{"name": "hstore", "schema": "public", "version": "1.8", "about": "data type for storing sets of (key, value) pairs", "missing": false, "newer": null},
			{"name": "pg_stat_statements", "schema": "public", "version": "1.9", "about": "track statistics of all SQL statements executed", "missing": false, "newer": "1.10"}]`,
		"reporting": `[{"name": "\"uuid-ossp\"", "schema": "tools", "version": "1.1", "about": null, "missing": true, "newer": null}]`,
	}
	ExpectGolden(t, "extensions.golden", Ask(t, tools, Lee, "extensions").FormatShortAndDetails()+"\n")
	ExpectGolden(t, "extensions_orders.golden", Ask(t, tools, Lee, "plugins orders").FormatShortAndDetails()+"\n")
}
