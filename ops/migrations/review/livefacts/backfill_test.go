package livefacts

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/migrations/review/lint"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/safersql"
	"github.com/dbbot/dbbot/ops/pg/script"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

func findWarnings(t *testing.T, r *Reader, files ...string) []lint.Finding {
	t.Helper()
	steps := lint.ParseSteps(ops.Map(files, func(sql string) planner.Step {
		return planner.Step{Migration: planner.Migration{Up: &planner.File{SQL: []byte(sql)}}}
	}))
	facts, err := r.ReadPlanFacts(t.Context(), lint.MentionedRelations(steps), steps)
	testkit.FailOnError(t, err)
	return ops.Filter(lint.Check(steps, facts), func(f lint.Finding) bool { return f.Level != lint.Note })
}

func TestBackfillOfNewColumnWarnsWithItsRowsUnlessItWorksInBatches(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	url := clustertest.NewDatabase(t)
	clustertest.Exec(t, url, "CREATE TYPE state AS ENUM ('sent')", "CREATE TABLE shops AS SELECT 1 AS id, 'EUR' AS money",
		"CREATE TABLE orders (id int PRIMARY KEY, shop int DEFAULT 1, state state DEFAULT 'sent') WITH (autovacuum_enabled = off)",
		"INSERT INTO orders SELECT generate_series(1, 200000)", "ANALYZE",
		"ALTER TABLE orders ADD currency text, ADD rank int NOT NULL DEFAULT 0", "INSERT INTO orders VALUES (0, 1, 'sent', 'USD', 1)")
	r := openReader(t, url, planner.GolangMigrate)

	unfinished := regexp.MustCompile(`IS NULL|rank = 0|level IS NOT DISTINCT FROM`)
	const addNote = "ALTER TABLE orders ADD note text;"
	for _, files := range [][]string{
		{"UPDATE orders SET currency = 'EUR' WHERE currency IS NULL"},
		{"UPDATE orders SET currency = 'EUR' WHERE currency IS NULL AND state = 'sent'"},
		{"UPDATE orders o SET currency = s.money FROM shops s WHERE s.id = o.shop AND o.currency IS NULL"},
		{"UPDATE orders SET rank = 2 WHERE rank = 0"},
		{addNote + "UPDATE orders SET note = '' WHERE note IS NULL"},
		{addNote, "UPDATE orders SET note = '' WHERE note IS NULL"},
		{addNote + "UPDATE orders SET note = state WHERE shop = 1 OR shop = 2"},
		{"ALTER TABLE orders ADD level int DEFAULT 0; UPDATE orders SET level = shop WHERE shop = 1"},
		{addNote, "WITH s AS (SELECT * FROM shops) UPDATE orders SET note = money FROM s WHERE s.id = shop"},
	} {
		warnings := findWarnings(t, r, files...)
		f, _ := ops.Find(warnings, func(f lint.Finding) bool { return f.Rule == "many-rows" })
		skipsFinishedRows := len(unfinished.FindAllString(f.BatchedSQL, -1)) == 1
		if !strings.Contains(f.Message, "about 200,000 rows") || !skipsFinishedRows {
			t.Errorf("%s: got %+v, want the rows, and a statement that skips finished ones", files, warnings)
		}
	}

	const fill = "UPDATE orders SET currency = 'EUR' WHERE currency IS NULL"
	const someRows = " AND id IN (SELECT id FROM orders WHERE currency IS NULL LIMIT 5000); EXIT WHEN NOT FOUND;"
	for sql, wantsWarning := range map[string]bool{
		"UPDATE orders SET currency = 'usd' WHERE currency = 'USD'":                                 false,
		"DELETE FROM orders WHERE currency IS NOT NULL":                                             false,
		fill + " AND id < 20000":                                                                    false,
		"DO $$ BEGIN LOOP " + fill + someRows + " COMMIT; END LOOP; END $$":                         false,
		"DO $$ BEGIN FOR i IN 0..200 LOOP " + fill + " AND id / 1000 = i; COMMIT; END LOOP; END $$": false,

		"DELETE FROM orders WHERE id < 20000":                                                     true,
		"DO $$ BEGIN LOOP " + fill + someRows + " /* COMMIT; */ END LOOP; END $$":                 true,
		"DO $$ BEGIN LOOP " + fill + someRows + " END LOOP; COMMIT; END $$":                       true,
		"DO $$ BEGIN LOOP " + fill + "; EXIT WHEN NOT FOUND; COMMIT; END LOOP; END $$":            true,
		"DO $$ BEGIN LOOP DELETE FROM orders WHERE true" + someRows + " COMMIT; END LOOP; END $$": true,
	} {
		if warnings := findWarnings(t, r, sql); wantsWarning != (len(warnings) > 0) {
			t.Errorf("%s: got %+v, want a warning: %t", sql, warnings, wantsWarning)
		}
	}
}

func TestBatchesAreAdvisedOnlyWithKeyAndIndependentRows(t *testing.T) {
	t.Parallel()
	url := clustertest.NewDatabase(t)
	clustertest.Exec(t, url, "CREATE TABLE a (id int PRIMARY KEY, n int)", "CREATE TABLE b (n int UNIQUE)",
		"CREATE TABLE c (id int NOT NULL UNIQUE)")
	facts, err := openReader(t, url, planner.GolangMigrate).ReadFacts(t.Context(), nil)
	testkit.FailOnError(t, err)

	for sql, want := range map[string]bool{
		"UPDATE a SET n = 1 FROM b":                  true,
		"DELETE FROM c":                              true,
		"DELETE FROM b":                              false,
		"UPDATE a SET id = id + 1":                   false,
		"UPDATE a SET n = (SELECT max(n) FROM a)":    false,
		"INSERT INTO a VALUES (1)":                   false,
		"WITH gone AS (DELETE FROM b) DELETE FROM a": false,
	} {
		if got := safersql.CanRunInBatches(script.Parse([]byte(sql)).Statements[0].Node, facts); got != want {
			t.Errorf("%s: got %t, want %t", sql, got, want)
		}
	}
}

func TestWidenedKeyWarnsAboutItsSequenceWithoutRehearsal(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	url := clustertest.NewDatabase(t)
	clustertest.Exec(t, url, "CREATE SEQUENCE free AS int",
		`CREATE TABLE "T" (id serial PRIMARY KEY, small smallserial, shared int DEFAULT nextval('free'), own int GENERATED ALWAYS AS IDENTITY)`)
	r := openReader(t, url, planner.GolangMigrate)
	for change, want := range map[string]bool{
		`DROP CONSTRAINT "T_pkey", ALTER COLUMN "id" SET DATA TYPE BIGINT, ADD CONSTRAINT "T_pkey" PRIMARY KEY ("id")`: true,

		"ALTER id SET DATA TYPE bigserial": true, "ALTER id TYPE numeric": true, "ALTER small TYPE int": true, "ALTER shared TYPE int8": true,
		"ALTER own TYPE bigint": false, "ALTER id TYPE int": false, `ALTER id TYPE bigint; ALTER SEQUENCE "T_id_seq" AS bigint`: false,
	} {
		warnings := findWarnings(t, r, `ALTER TABLE "T" `+change)
		if slices.ContainsFunc(warnings, func(f lint.Finding) bool { return strings.Contains(f.SaferSQL, "ALTER SEQUENCE") }) != want {
			t.Errorf("%s: got %+v, want advice about the sequence: %t", change, warnings, want)
		}
	}
}

func TestUpdateLosesDataOnlyIfItsColumnHasValues(t *testing.T) {
	t.Parallel()
	url := clustertest.NewDatabase(t)
	clustertest.Exec(t, url,
		"CREATE TABLE shops AS SELECT 1 AS id, 'EUR' AS money",
		"CREATE TABLE orders (id int PRIMARY KEY, shop int DEFAULT 1, unused text, extra json, currency text)",
		"INSERT INTO orders SELECT generate_series(1, 20000)",
		"UPDATE orders SET currency = 'USD' WHERE id = 7",
		"ANALYZE")
	r := openReader(t, url, planner.GolangMigrate)

	for sql, losesData := range map[string]bool{
		"UPDATE orders SET unused = gen_random_uuid(), extra = '{}'":                         false,
		"UPDATE orders SET unused = money FROM shops WHERE shops.id = shop":                  false,
		"UPDATE orders SET currency = coalesce(currency, money) FROM shops":                  false,
		"UPDATE orders SET currency = 'EUR'":                                                 true,
		"UPDATE orders SET unused = 'x', currency = money FROM shops WHERE shops.id = shop":  true,
		"UPDATE orders SET currency = coalesce(money, currency) FROM shops":                  true,
		"UPDATE orders SET unused = 'x' WHERE id = 1; UPDATE orders SET unused = 'replaced'": true,
	} {
		t.Run(sql, func(t *testing.T) {
			warnings := findWarnings(t, r, sql)
			if slices.ContainsFunc(warnings, func(f lint.Finding) bool { return f.LosesData }) != losesData {
				t.Errorf("got %+v, want a loss: %t", warnings, losesData)
			}
		})
	}
}
