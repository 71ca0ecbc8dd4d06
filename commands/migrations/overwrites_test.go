package migrations_test

import (
	"strings"
	"testing"
	"time"

	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/migrations/review/rehearse"
	"github.com/dbbot/dbbot/ops/rules/policy"
)

func TestFileThatOverwritesValuesGetsBackupAndKeepsItsColour(t *testing.T) {
	const overwrite = "UPDATE orders SET total = 0 WHERE id = 7;"
	const fillsNewColumn = "CREATE TABLE fresh (rank int); UPDATE fresh SET rank = 0 WHERE rank IS NULL;"
	const backupFirst = "This may change or remove values, such as those of orders.total. dbbot first takes a backup."
	const noBackup = "This may change or remove values, such as those of orders.total, and dbbot takes no backup first."
	old := backupOfAge(999 * time.Hour)
	unreadable := &ops.Error{Message: "It hangs."}

	for name, tt := range map[string]struct {
		sql     string
		rule    policy.Rule
		backups FakeRequiredBackups
		want    string
	}{
		"fills NULL":       {sql: "UPDATE orders SET total = 0 WHERE id = 7 AND total IS NULL;", want: backupFirst},
		"fills a new one":  {sql: fillsNewColumn, want: "no data loss"},
		"recent backup":    {sql: overwrite, backups: FakeRequiredBackups{Newest: backupOfAge(0)}, want: backupFirst},
		"old backup":       {sql: overwrite, backups: FakeRequiredBackups{Newest: old}, want: backupFirst},
		"unreadable store": {sql: overwrite, backups: FakeRequiredBackups{ReadErr: unreadable}, want: backupFirst},
		"no store":         {sql: overwrite, backups: FakeRequiredBackups{HasNoStore: true}, want: noBackup},
		"turned off":       {sql: overwrite, rule: policy.Rule{Backup: policy.NoBackup}, want: noBackup},
	} {
		s := NewRehearsedFixture(
			t, rehearse.Observation{Copy: rehearse.Copy{Rows: rehearse.AllRows}, Steps: make([]rehearse.Step, 1)},
		)
		s.WriteFile(t, "0004_note.up.sql", tt.sql)
		planned := s.WithPolicy(tt.rule, &tt.backups).Plan(t, "migrate up 1 orders")

		card := planned.View.Short.FormatText()
		hasBackup := strings.Contains(string(planned.Plan), `"backup":"before"`)
		if !strings.Contains(card, tt.want) || hasBackup != (tt.want == backupFirst) {
			t.Errorf("%s: plan = %s\n%s\nwant %q", name, planned.Plan, card, tt.want)
		}
		if tt.sql == overwrite && strings.Contains(card, "no data loss") {
			t.Errorf("%s: got a promise of no data loss:\n%s", name, card)
		}
		if planned.View.Verdict() > ops.OK || planned.View.Short.Verdict() > ops.OK {
			t.Errorf("%s: got a warning:\n%s", name, planned.View.FormatText())
		}
	}
}

func TestMigrateDownNamesTheValuesThatWereNotSaved(t *testing.T) {
	const upsert = "INSERT INTO orders (id) VALUES (1) ON CONFLICT (id) DO UPDATE SET total = 0;"
	const merge = "MERGE INTO orders USING notes ON true WHEN MATCHED THEN UPDATE SET total = 0;"
	const function = "CREATE FUNCTION f() RETURNS void LANGUAGE sql AS 'UPDATE orders SET total = 0';"

	for up, want := range map[string]string{
		upsert + "UPDATE coupons SET cents = 1;": "coupons.cents, orders.total",
		merge:                                    "orders.total",
		function + "SELECT f();":                 "orders.total",

		"WITH u AS (UPDATE orders SET total = 0 RETURNING id) SELECT count(*) FROM u;": "orders.total",
		"ALTER TABLE orders ALTER total TYPE int USING total * 100;":                   "orders.total",
		"UPDATE orders SET total = 0 WHERE total IS NULL;":                             "orders.total",
		"ALTER TABLE notes ADD total int; UPDATE orders SET total = 0;":                "orders.total",
		"ALTER TABLE orders ADD IF NOT EXISTS total int; UPDATE orders SET total = 0;": "orders.total",

		function: "",
		"ALTER TABLE orders ALTER total TYPE bigint USING total::bigint;":            "",
		"CREATE TABLE fresh AS TABLE orders; UPDATE fresh SET total = 0;":            "",
		"ALTER TABLE orders ADD IF NOT EXISTS rank int; UPDATE orders SET rank = 1;": "",
	} {
		files := map[string]string{"3_a.up.sql": up, "3_a.down.sql": "ALTER TABLE orders DROP IF EXISTS rank;"}
		view := NewMigrationFixture(t, planner.GolangMigrate, files).Plan(t, "migrate down orders").View
		card := view.FirstAnswer().FormatText()

		_, rest, _ := strings.Cut(strings.ReplaceAll(card, "`", ""), "The values of ")
		if got, _, _ := strings.Cut(rest, " that "); got != want {
			t.Errorf("%s: got %q, want %q in\n%s", up, got, want, card)
		}
	}
}
