package rehearse

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/review/lint"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

const voucherShopSQL = `
CREATE TYPE phase AS ENUM ('open', 'done');
CREATE TABLE vouchers (id int PRIMARY KEY, cents int, note text, remark text, phase phase);
INSERT INTO vouchers SELECT n, 500, NULL, NULL, 'open' FROM generate_series(1, 200) n;
CREATE TABLE clicks (page text);
INSERT INTO clicks VALUES ('a'), ('b')`

func formatRowCounts(c lint.RowCounts) string {
	if !c.IsCounted {
		return fmt.Sprintf("%s uncounted, written: %t", schema.DisplayName(c.Key), c.WasWritten)
	}
	return fmt.Sprintf("%s +%d -%d ~%d %v", schema.DisplayName(c.Key), c.Added, c.Removed, c.Changed, c.ChangedColumns)
}

func TestRehearsalCountsChangedRows(t *testing.T) {
	t.Parallel()
	s := newSmallShop(t)
	clustertest.Exec(t, s.options.URL.Reveal(), voucherShopSQL)

	for _, tt := range []struct{ name, sql, want string }{
		{"overwritten", "UPDATE vouchers SET cents = 900 WHERE id <= 87", "vouchers +0 -0 ~87 [cents]"},
		{"same values", "UPDATE vouchers SET cents = 500", "vouchers +0 -0 ~0 []"},
		{
			"each row once",
			"UPDATE vouchers SET note = 'x' WHERE id <= 5; UPDATE vouchers SET cents = 1 WHERE id BETWEEN 4 AND 7",
			"vouchers +0 -0 ~7 [cents note]",
		},
		{
			"new columns",
			"ALTER TABLE vouchers ADD big bool DEFAULT false, ADD tags text[] DEFAULT '{}', ADD next phase " +
				"DEFAULT 'open', ADD tax int; UPDATE vouchers SET big = id <= 40, tax = CASE id WHEN 50 THEN 1 END",
			"vouchers +0 -0 ~41 [big tax]",
		},
		{
			"added and removed",
			"DELETE FROM vouchers WHERE id <= 3; INSERT INTO vouchers (id) VALUES (201), (202), (203)",
			"vouchers +3 -3 ~0 []",
		},
		{
			"converted enum",
			"UPDATE vouchers SET phase = 'done' WHERE id <= 6; ALTER TABLE vouchers ALTER phase TYPE text",
			"vouchers +0 -0 ~6 [phase]",
		},
		{
			"new table",
			"CREATE TABLE gifts AS SELECT id FROM vouchers WHERE id <= 9",
			"vouchers +0 -0 ~0 []; gifts +9 -0 ~0 []",
		},
		{"changed keys", "UPDATE vouchers SET id = -id", "vouchers uncounted, written: true"},
		{"no primary key", "UPDATE clicks SET page = 'c'", "clicks uncounted, written: true"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			trace := rehearseSteps(t, s.rehearser, s.options, parseSteps(tt.sql))
			if trace.Effects == nil {
				t.Fatalf("got %+v, want compared rows\n%s", trace, &s.log)
			}
			if got := strings.Join(ops.Map(trace.Effects.Counts, formatRowCounts), "; "); got != tt.want {
				t.Errorf("got %s, want %s", got, tt.want)
			}
		})
	}
}

func TestUpdateThatOnlyFillsNullsLosesNoData(t *testing.T) {
	t.Parallel()
	s := newSmallShop(t)
	clustertest.Exec(t, s.options.URL.Reveal(), voucherShopSQL)
	tables := map[string]schema.Table{"public.vouchers": {Rows: 200, Bytes: 1 << 16}}
	facts := schema.Facts{SearchPath: []string{"public"}, Tables: tables}

	for sql, losesData := range map[string]bool{
		"UPDATE vouchers SET note = cents; UPDATE vouchers SET remark = note":   false,
		"UPDATE vouchers SET note = page FROM clicks":                           false,
		"UPDATE vouchers SET note = 'x', cents = CASE id WHEN 1 THEN 0 END":     true,
		"UPDATE vouchers SET cents = 0; ALTER TABLE vouchers RENAME cents TO c": true,
	} {
		t.Run(sql, func(t *testing.T) {
			steps := parseSteps(sql)
			trace := rehearseSteps(t, s.rehearser, s.options, steps)
			trace.AddToSteps(steps)

			findings := lint.Check(steps, facts)
			if slices.ContainsFunc(findings, func(f lint.Finding) bool { return f.LosesData }) != losesData {
				t.Errorf("got %+v, want a loss: %t", findings, losesData)
			}
		})
	}
}
