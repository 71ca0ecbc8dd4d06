package commands

import (
	"context"
	"encoding/json"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/postgres"
)

// fakeJSONQuerier has the JSON results of the queries in sql/, by database.
type fakeJSONQuerier map[string]string

func (f fakeJSONQuerier) QueryJSON(_ context.Context, database, _ string) (postgres.ReportHeader, postgres.Reading[json.RawMessage]) {
	for _, target := range []ops.Target{orders, reporting} {
		if target.Database == database && f[database] != "" {
			return headerOf(healthyStatus(target)), postgres.Reading[json.RawMessage]{Value: json.RawMessage(f[database])}
		}
	}
	return headerOf(downStatus(archive)), postgres.Reading[json.RawMessage]{Value: json.RawMessage("null")}
}

func TestBloatAnswersMatchGoldenFiles(t *testing.T) {
	tools := statusTools(t)
	tools.Reader = fakeReader(fakeJSONQuerier{
		"orders":    `{"looked_at": 2, "hidden": [], "tables": [{"name": "public.orders", "bytes": 9663676416, "empty": 7516192768}, {"name": "public.\"Old Parcels\"", "bytes": 83886080, "empty": 8388608}]}`,
		"reporting": `{"looked_at": 3, "hidden": [], "tables": []}`,
	})
	expectGolden(t, "bloat.golden", ask(t, tools, lee, "bloat").FormatText()+"\n")
	expectGolden(t, "bloat_orders.golden", ask(t, tools, lee, "wasted space orders").FormatText()+"\n")
}
