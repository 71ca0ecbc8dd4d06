package lint

import (
	"maps"
	"slices"
	"testing"

	"github.com/dbbot/dbbot/ops/migrations/review/lint/locking"
	"github.com/dbbot/dbbot/ops/pg/script"
)

func TestLockUpgradeIsFoundOnlyFromBlockedWritesToBlockedReads(t *testing.T) {
	for sql, want := range map[string][]string{
		"CREATE INDEX ON a (n); ALTER TABLE a ADD x int; ALTER TABLE a ADD y int":      {"a"},
		`ALTER TABLE a ADD FOREIGN KEY (n) REFERENCES s."B"; ALTER TABLE s."B" DROP n`: {`s."B"`},

		"ALTER TABLE a ADD x int; CREATE INDEX ON a (n); ALTER TABLE a ADD y int": nil,
		"CREATE INDEX ON a (n); ALTER TABLE b ADD x int":                          nil,
		"CREATE INDEX ON a (n); ALTER TABLE a VALIDATE CONSTRAINT c":              nil,
		"CREATE INDEX ON a (n); DROP POLICY IF EXISTS p ON a":                     nil,
		"CREATE INDEX ON a (n); COMMIT; ALTER TABLE a ADD x int":                  nil,
	} {
		upgrades := locking.FindUpgrades(script.Parse([]byte(sql)))
		if got := slices.Concat(slices.Collect(maps.Values(upgrades))...); !slices.Equal(got, want) {
			t.Errorf("%s: got %q, want %q", sql, got, want)
		}
	}
}
