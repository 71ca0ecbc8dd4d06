package migrations_test

import (
	"strings"
	"testing"

	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
)

func TestPlanSaysHowLongEachTableIsBlocked(t *testing.T) {
	const untimed = "until the commit. dbbot cannot say how long, because that includes the "
	for sql, want := range map[string][]string{
		"ALTER TABLE orders ADD n int;\nUPDATE orders SET n = id;": {
			"orders: blocked for reads and writes from line 1 " + untimed + "UPDATE in line 2.",
		},
		"ALTER TABLE tags ADD n int;\nDELETE FROM orders WHERE total < 0;": {
			"tags: blocked for reads and writes from line 1 " + untimed + "DELETE in line 2.",
		},
		"CREATE INDEX ON orders (total);\nSELECT fill_totals();": {
			"orders: blocked for writes from line 1 " + untimed + "SELECT in line 2.",
		},
		"CREATE INDEX ON orders (total);\nALTER TABLE tags ADD n int;": {
			"orders: blocked for writes from line 1 until the commit. dbbot estimates about 6 seconds.",
			"tags: blocked for reads and writes from line 2 until the commit. dbbot estimates less than a second.",
		},
		"ALTER TABLE tags ADD n int;\nALTER TABLE orders ADD n int;\nUPDATE orders SET n = id;": {
			"tags: blocked for reads and writes from line 1 " + untimed + "UPDATE in line 3.",
			"orders: blocked for reads and writes from line 2 " + untimed + "UPDATE in line 3.",
		},
		"BEGIN; ALTER TABLE tags ADD n int; COMMIT;\nBEGIN; CREATE INDEX ON orders (total); COMMIT;": {
			"orders: blocked for writes from line 2 until the commit. dbbot estimates about 6 seconds.",
		},
		"ALTER TABLE tags ADD n int;\nUPDATE tags SET n = 1;\nALTER TABLE tags RENAME TO labels;": {
			"tags: blocked for reads and writes from line 1 " + untimed + "UPDATE in line 2.",
		},
		"ALTER TABLE tags ADD n int;\nUPDATE tags SET n = 1;": nil,
		"ALTER TABLE tags ADD n int;":                         nil,
	} {
		s := NewMigrationFixture(t, planner.GolangMigrate, map[string]string{
			"0003_total.up.sql": MigrationFiles["0003_total.up.sql"], "0004_change.up.sql": sql,
		})
		s.Facts.Tables["public.tags"] = schema.Table{Kind: schema.OrdinaryTable, Rows: 20, Bytes: 8192}

		view := s.Plan(t, "migrate up orders").View
		plan := view.FormatText()
		if strings.Count(plan, ": blocked for ") != len(want) || !strings.Contains(plan, strings.Join(want, "\n  ")) {
			t.Errorf("plan =\n%s\nwant %q", plan, want)
		}
		if card := view.Short.FormatText(); strings.Count(card, "nobody can") != min(len(want), 1) {
			t.Errorf("card =\n%s\nwant one sentence for the locks %q", card, want)
		}
	}
}
