package lint

import (
	"testing"

	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
	"github.com/dbbot/dbbot/ops/pg/catalog"
	"github.com/dbbot/dbbot/ops/pg/script"
)

func TestUpdateTriggerFiresForEachKindOfAssignment(t *testing.T) {
	const merge = "MERGE INTO orders USING carts ON true WHEN MATCHED THEN "
	trigger := catalog.ActiveTrigger{Events: []string{"UPDATE"}, Columns: []string{"total"}}

	for sql, want := range map[string]bool{
		"INSERT INTO orders TABLE carts ON CONFLICT (id) DO UPDATE SET total = 0": true,
		"WITH u AS (UPDATE carts SET total = 0) UPDATE orders SET note = ''":      false,

		"UPDATE orders SET total = 0":  true,
		merge + "UPDATE SET total = 0": true,
		merge + "DELETE":               false,
	} {
		statement := script.Parse([]byte(sql)).Statements[0]
		j := judgedStatement{Statement: statement, schema: schema.NewState(schema.Facts{})}
		if got := j.firesTrigger("public.orders", trigger); got != want {
			t.Errorf("%s: fires = %t, want %t", sql, got, want)
		}
	}
}
