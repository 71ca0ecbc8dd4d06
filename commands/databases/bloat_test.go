package databases_test

import (
	"testing"

	. "github.com/dbbot/dbbot/commands/commandtest"
)

func TestBloatAnswersMatchGoldenFiles(t *testing.T) {
	tools := Tools{Targets: ThreeTargets}
	tools.Querier = FakeJSONQuerier{
		"orders":    `{"looked_at": 2, "hidden": [], "tables": [{"name": "public.orders", "bytes": 9663676416, "empty": 7516192768}, {"name": "public.\"Old Parcels\"", "bytes": 83886080, "empty": 8388608}]}`,
		"reporting": `{"looked_at": 3, "hidden": [], "tables": []}`,
	}
	ExpectGolden(t, "bloat.golden", Ask(t, tools, Lee, "bloat").FormatShortAndDetails()+"\n")
	ExpectGolden(t, "bloat_orders.golden", Ask(t, tools, Lee, "wasted space orders").FormatShortAndDetails()+"\n")
}
