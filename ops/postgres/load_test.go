package postgres

import (
	"testing"

	"github.com/dbbot/dbbot/ops"
)

func TestLoadSeverityDependsOnUsualLoadAndCause(t *testing.T) {
	t.Parallel()
	scan := LoadStatement{TimePercent: 94, MissingIndex: IndexAdvice{SQL: "CREATE INDEX CONCURRENTLY ON orders (note);"}}
	rareScan := LoadStatement{TimePercent: 20, MissingIndex: scan.MissingIndex}
	const noHistory = -1
	for name, test := range map[string]struct {
		busy  float64
		usual int64
		top   LoadStatement
		want  ops.Severity
	}{
		"idle":                                {0, noHistory, LoadStatement{}, ops.OK},
		"one report that reads a whole table": {1, 0, scan, ops.OK},
		"two sessions without history":        {2, noHistory, LoadStatement{}, ops.OK},
		"two sessions without an index":       {2, noHistory, scan, ops.Warning},
		"two sessions on a quiet database":    {2, 0, LoadStatement{}, ops.Warning},
		"first night of a batch":              {4, noHistory, LoadStatement{}, ops.Warning},
		"later night of a batch":              {4, 4, LoadStatement{}, ops.OK},
		"nightly batch without an index":      {4, 4, scan, ops.OK},
		"a little more than usual":            {5, 4, LoadStatement{}, ops.Warning},
		"far more than usual":                 {4, 1, LoadStatement{}, ops.Critical},
		"high because of an index":            {4, noHistory, scan, ops.Critical},
		"high for other reasons":              {4, noHistory, rareScan, ops.Warning},
		"very high without history":           {12, noHistory, LoadStatement{}, ops.Critical},
		"very high every day":                 {12, 12, LoadStatement{}, ops.Critical},
		"loop":                                {0.4, 1, LoadStatement{IsLooped: true}, ops.Warning},
	} {
		load := Load{IsMeasured: true, BusySessions: test.busy, Statements: []LoadStatement{test.top}}
		if test.usual != noHistory {
			load.UsualSessions = &test.usual
		}
		if got := load.Severity(DefaultThresholds()); got != test.want {
			t.Errorf("%s: severity = %s, want %s", name, got, test.want)
		}
	}
}

func TestAbbreviatedStatementKeepsTableAndCondition(t *testing.T) {
	t.Parallel()
	for sql, want := range map[NormalizedSQL]string{
		`SELECT id FROM parcel WHERE tracking = $1`: `SELECT id FROM parcel WHERE tracking = $1`,
		`SELECT "public"."Order"."id", "public"."Order"."total" FROM "public"."Order" WHERE "public"."Order"."userId" = $1`: `SELECT … FROM Order WHERE userId = $1`,
		`select "id", "name", "email", "created_at", "updated_at" from "users" where "users"."email" = $1`:                  `select … from users where email = $1`,
		`SELECT o.id FROM orders o JOIN carts ON carts.id = o.cart`:                                                         `SELECT o.id FROM orders o JOIN carts ON carts.id = o.cart`,
		`UPDATE "public"."carts" SET "total" = $1 RETURNING "public"."carts"."id", "public"."carts"."total"`:                `UPDATE carts SET total = $1 RETURNING …`,
		`SELECT refresh_all_the_reports_of_this_month($1)`:                                                                  `SELECT refresh_all_the_reports_of_this_month($1)`,
		`SELECT`: `SELECT`,
		``:       ``,
	} {
		if got := sql.Abbreviate(); got != want {
			t.Errorf("%s: got %q, want %q", sql, got, want)
		}
	}
}

func TestRemovedValuesBecomeNumberedParameters(t *testing.T) {
	t.Parallel()
	got := NormalizeSQL(`SELECT "a?" FROM t WHERE a = 'x' AND b = $2 LIMIT 10`).WithParameters()
	if want := `SELECT "a?" FROM t WHERE a = $3 AND b = $2 LIMIT $4`; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
