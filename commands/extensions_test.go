package commands

import "testing"

func TestExtensionsAnswersMatchGoldenFiles(t *testing.T) {
	tools := statusTools(t)
	tools.Reader = fakeReader(fakeJSONQuerier{
		"orders": `[{"name": "hstore", "schema": "public", "version": "1.8", "about": "data type for storing sets of (key, value) pairs", "missing": false, "newer": null},
			{"name": "pg_stat_statements", "schema": "public", "version": "1.9", "about": "track statistics of all SQL statements executed", "missing": false, "newer": "1.10"}]`,
		"reporting": `[{"name": "\"uuid-ossp\"", "schema": "tools", "version": "1.1", "about": null, "missing": true, "newer": null}]`,
	})
	expectGolden(t, "extensions.golden", ask(t, tools, lee, "extensions").FormatText()+"\n")
	expectGolden(t, "extensions_orders.golden", ask(t, tools, lee, "plugins orders").FormatText()+"\n")
}
