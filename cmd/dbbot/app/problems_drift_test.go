package app

import (
	"testing"

	"github.com/dbbot/dbbot/ops/status/problem"
	"github.com/dbbot/dbbot/ops/testkit"
)

func TestChangeOfAccessOutsideMigrationsIsEverywhereUntilItEnds(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()

	for name, row := range map[string]problemRow{
		"policy": {
			pattern: `(?s)(was changed outside migrations|its schema was changed).*policy public.goods.everyone`,
			prepare: asOwner("ALTER TABLE goods ENABLE ROW LEVEL SECURITY"),
			cause:   asOwner("CREATE POLICY everyone ON goods USING (true)"),
			repair:  asOwner("DROP POLICY everyone ON goods"),
		},
		"grant": {
			pattern: `(?s)(was changed outside migrations|its schema was changed).*public.goods \(PUBLIC: SELECT\)`,
			cause:   asOwner("GRANT SELECT ON goods TO PUBLIC"),
			repair:  func(w *world) { w.request("migrate accept shop") },
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			row.settings = []string{withFolder}
			w := newWorld(t, problem.SchemaChanged, row)
			w.start()
			w.createAgentToken()

			row.cause(w)
			w.checkUntilAlarmIs(true)
			w.expectInAllPlaces(true)

			row.repair(w)
			w.checkUntilAlarmIs(false)
			w.expectInAllPlaces(false)
		})
	}
}
