package livefacts

import (
	"slices"
	"testing"

	"github.com/dbbot/dbbot/ops/migrate"
	"github.com/dbbot/dbbot/ops/review/lint"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

const overwriteSchemaSQL = `
	CREATE TABLE orders (id int PRIMARY KEY, note text, total int, tags text[]);
	CREATE TABLE shops (id int PRIMARY KEY, note text);
	CREATE FUNCTION reset_totals() RETURNS void LANGUAGE sql BEGIN ATOMIC UPDATE orders SET total = 0; END;
	CREATE PROCEDURE "Repair"() LANGUAGE plpgsql AS $$ BEGIN PERFORM reset_totals(); END $$;
	CREATE FUNCTION count_down(n int) RETURNS int LANGUAGE plpgsql AS $$ BEGIN RETURN count_down(n - 1); END $$;
	CREATE FUNCTION fill_notes() RETURNS void LANGUAGE sql AS $$ UPDATE orders SET note = '' WHERE note IS NULL $$`

const (
	addRankSQL = "ALTER TABLE orders ADD rank int;"
	upsertSQL  = "INSERT INTO orders (id) VALUES (1) ON CONFLICT (id) "
	mergeSQL   = "MERGE INTO orders o USING shops s ON s.id = o.id "
	createSQL  = "CREATE FUNCTION f() RETURNS void LANGUAGE sql AS 'UPDATE orders SET total = 1';"
)

var overwritingFiles = []string{
	"UPDATE orders SET note = 'a' WHERE id = 7",
	"UPDATE orders SET tags[1] = 'a'",
	"UPDATE orders SET (note, total) = ('a', 1) WHERE note IS NULL",
	"UPDATE orders SET note = 'a' WHERE note IS NULL OR note = ''",
	"UPDATE orders o SET note = 'a' FROM shops s WHERE s.note IS NULL",
	"UPDATE orders o SET note = coalesce(s.note, o.note) FROM shops s",
	"UPDATE orders SET note = CASE WHEN total IS NULL THEN 'a' ELSE note END",
	addRankSQL + "UPDATE orders SET rank = total, total = 0",
	"ALTER TABLE orders ADD IF NOT EXISTS note text; UPDATE orders SET note = 'a'",
	"ALTER TABLE orders RENAME note TO remark; UPDATE orders SET remark = 'a'",
	"ALTER TABLE orders RENAME TO sales; UPDATE sales SET note = 'a'",
	"ALTER TABLE orders ALTER total TYPE numeric USING total / 100.0",
	"CREATE VIEW v AS SELECT * FROM orders; UPDATE v SET note = 'a'",
	"WITH u AS (UPDATE orders SET note = 'a' RETURNING id) INSERT INTO shops SELECT id FROM u",
	"CREATE TABLE gone AS WITH d AS (DELETE FROM orders RETURNING id) TABLE d",
	upsertSQL + "DO UPDATE SET note = excluded.note",
	upsertSQL + "DO UPDATE SET note = coalesce(excluded.note, orders.note)",
	mergeSQL + "WHEN MATCHED THEN UPDATE SET note = s.note",
	mergeSQL + "WHEN MATCHED THEN DELETE",
	"DO $$ DECLARE r record; BEGIN FOR r IN TABLE shops LOOP UPDATE orders SET note = r.note; END LOOP; END $$",
	"DO $$ BEGIN EXECUTE 'UPDATE ' || 'orders' || ' SET total = 1'; END $$",
	"DO $$ DECLARE t text; BEGIN t := reset_totals(); END $$",
	createSQL + "SELECT f(); DROP FUNCTION f",
	`CALL "Repair"()`,
}

var harmlessFiles = []string{
	"UPDATE orders SET note = 'a' WHERE note IS NULL AND id > 5",
	"UPDATE orders o SET note = s.note FROM shops s WHERE o.note IS NULL",
	"UPDATE orders o SET note = coalesce(o.note, ''), total = coalesce(total, 0)",
	"UPDATE orders SET note = CASE WHEN note IS NULL THEN 'a' ELSE note END",
	addRankSQL + "UPDATE orders SET rank = total",
	"DO $$ BEGIN " + addRankSQL + " UPDATE orders SET rank = 1; END $$",
	"CREATE TABLE fresh AS TABLE orders; UPDATE fresh SET note = 'a'",
	"ALTER TABLE orders ALTER total TYPE bigint USING total::bigint",
	"ALTER TABLE orders ADD FOREIGN KEY (id) REFERENCES shops ON UPDATE SET NULL",
	"SELECT FROM orders FOR UPDATE",
	upsertSQL + "DO NOTHING",
	upsertSQL + "DO UPDATE SET note = excluded.note WHERE orders.note IS NULL",
	mergeSQL + "WHEN MATCHED AND o.note IS NULL THEN UPDATE SET note = s.note WHEN NOT MATCHED THEN INSERT VALUES (1)",
	"DO $$ BEGIN EXECUTE format('CREATE POLICY p ON %I FOR UPDATE USING (id = 1)', 'orders'); END $$",
	createSQL,
	"SELECT count_down(1), fill_notes(), gen_random_uuid()",
}

func TestSQLAloneShowsWhetherFileMayOverwriteValues(t *testing.T) {
	t.Parallel()
	url := clustertest.NewDatabase(t)
	clustertest.Exec(t, url, overwriteSchemaSQL)
	r := openReader(t, url, migrate.GolangMigrate)

	for _, sql := range slices.Concat(overwritingFiles, harmlessFiles) {
		steps := lint.ParseSteps([]migrate.Step{{Migration: migrate.Migration{Up: &migrate.File{SQL: []byte(sql)}}}})
		facts, err := r.ReadPlanFacts(t.Context(), lint.MentionedRelations(steps), steps)
		testkit.FailOnError(t, err)

		_, work := lint.CheckAndEstimate(steps, facts)
		got := slices.ContainsFunc(work[0], func(w lint.StatementWork) bool { return w.MayOverwrite })
		if want := slices.Contains(overwritingFiles, sql); got != want || len(work[0]) == 0 {
			t.Errorf("%s: may overwrite = %t in %d statements, want %t", sql, got, len(work[0]), want)
		}
	}
}
