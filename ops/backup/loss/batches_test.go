package loss

import (
	"testing"
	"time"
)

func TestDeletionInBatchesExplainsOnlyItsTablesDuringItsRun(t *testing.T) {
	at := func(hour int64) time.Time { return time.Unix(hour*3600, 0) }
	limits := map[TableName]int64{"public.carts": 150_000, "public.items": UnknownRows}
	changes := Changes{{StartedAt: at(2), At: at(4), BatchLimits: limits}}

	for name, test := range map[string]struct {
		table          TableName
		missing        int64
		fromHour, till int64
		want           bool
	}{
		"the whole run":            {"public.carts", 150_000, 1, 5, true},
		"a backup during the run":  {"public.carts", 20_000, 1, 3, true},
		"the rest of the run":      {"public.carts", 130_000, 3, 5, true},
		"a cascade":                {"public.items", 900_000, 1, 5, true},
		"more rows than it counts": {"public.carts", 160_000, 1, 5, false},
		"another table":            {"public.users", 500, 1, 5, false},
		"before the run":           {"public.carts", 150_000, 0, 1, false},
		"after the run":            {"public.items", 150_000, 5, 6, false},
	} {
		lost := LostTable{Name: test.table, RowsBefore: 1_000_000, Rows: 1_000_000 - test.missing}
		if got := changes.explainByBatches(lost, at(test.fromHour), at(test.till)); got != test.want {
			t.Errorf("%s: explained = %t, want %t", name, got, test.want)
		}
	}
}
