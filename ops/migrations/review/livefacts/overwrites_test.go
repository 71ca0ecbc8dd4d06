package livefacts

import (
	"slices"
	"testing"

	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/migrations/review/lint"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

const overwriteSchemaSQL = `
	CREATE TABLE orders (id int PRIMARY KEY, note text, total int, tags text[]);
	CREATE TABLE shops (id int PRIMARY KEY, note text);
	CREATE FUNCTION reset_totals() RETURNS void LANGUAGE sql BEGIN ATOMIC UPDATE orders SET total = 0; END;
	CREATE PROCEDURE "Repair"() LANGUAGE plpgsql AS $$ BEGIN PERFORM reset_totals(); END $$;
	CREATE FUNCTION count_down(n int) RETURNS int LANGUAGE plpgsql AS $$ BEGIN RETURN count_down(n - 1); END $$;
	CREATE FUNCTION fill_notes() RETURNS void LANGUAGE sql AS $$ UPDATE orders SET note = '' WHERE note IS NULL $$;
	CREATE TYPE mood AS ENUM ('sad', 'glad');
	CREATE TABLE types (amount numeric(12, 2), free numeric, code varchar(20), codes varchar(9)[], big bigint,
		at timestamp(3), pause interval(3), padded char(5), feeling mood);
	CREATE TABLE posts (id int, title text, edited timestamptz);
	CREATE FUNCTION touch() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN NEW.edited = now(); RETURN NEW; END $$;
	CREATE TRIGGER touch BEFORE UPDATE ON posts FOR EACH ROW EXECUTE FUNCTION touch();
	CREATE TABLE pages (id int, title text, edited timestamptz);
	CREATE TRIGGER touch BEFORE UPDATE OF title ON pages FOR EACH ROW EXECUTE FUNCTION touch();
	CREATE TABLE visits (id int, edited timestamptz) PARTITION BY RANGE (id);
	CREATE TABLE early_visits PARTITION OF visits DEFAULT;
	CREATE TRIGGER touch BEFORE UPDATE ON early_visits FOR EACH ROW EXECUTE FUNCTION touch();
	CREATE TABLE refunds (id int);
	CREATE RULE refund AS ON INSERT TO refunds DO ALSO UPDATE orders SET total = 0;
	CREATE FUNCTION next_number() RETURNS int LANGUAGE sql AS 'UPDATE orders SET total = total + 1 RETURNING 1';
	CREATE TABLE invoices (id int, number int DEFAULT next_number());
	CREATE VIEW all_posts AS TABLE posts;
	CREATE EXTENSION pgcrypto;
	CREATE EXTENSION dblink`

const (
	addRankSQL = "ALTER TABLE orders ADD rank int;"
	upsertSQL  = "INSERT INTO orders (id) VALUES (1) ON CONFLICT (id) "
	mergeSQL   = "MERGE INTO orders o USING shops s ON s.id = o.id "
	retypeSQL  = "ALTER TABLE types ALTER "
	freshSQL   = "CREATE TABLE fresh (id int PRIMARY KEY, edited timestamptz);"
	touchSQL   = "CREATE TRIGGER touch BEFORE UPDATE ON fresh FOR EACH ROW EXECUTE FUNCTION touch();"
	linkSQL    = "ALTER TABLE shops ADD FOREIGN KEY (id) REFERENCES fresh (id) ON DELETE CASCADE ON UPDATE CASCADE;"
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
	"SELECT fill_notes()",
	"DO $$ BEGIN EXECUTE format('CREATE POLICY p ON %I FOR UPDATE USING (id = 1)', 'orders'); END $$",
	"DO $$ DECLARE r record; BEGIN FOR r IN DELETE FROM orders RETURNING id LOOP END LOOP; END $$",
	"DO $$ BEGIN DO 'BEGIN IF next_number() = 1 THEN END IF; END'; END $$",
	"DO LANGUAGE plperl $$ spi_exec_query(1) $$",
	"SELECT dblink_exec('', 'TRUNCATE orders')",
	"CREATE EXTENSION pg_partman; SELECT run_maintenance()",
	"SELECT lo_unlink(1)",
	"PREPARE p AS UPDATE orders SET total = 0; EXECUTE p",
	"EXPLAIN ANALYZE UPDATE orders SET total = 0",
	"INSERT INTO shops VALUES (1), (next_number())",
	"ALTER TABLE shops ADD number int DEFAULT next_number()",
	"CREATE TABLE fresh (id int DEFAULT next_number()); INSERT INTO fresh DEFAULT VALUES",

	"DELETE FROM orders WHERE false",
	"TRUNCATE orders",
	"DROP TABLE orders",
	"ALTER TABLE orders DROP note",
	"DROP TYPE mood CASCADE",
	"DROP EXTENSION dblink",
	"ALTER TYPE mood RENAME VALUE 'sad' TO 'blue'",

	retypeSQL + "amount TYPE real",
	retypeSQL + "amount TYPE numeric(12, 1)",
	retypeSQL + "amount TYPE bigint",
	retypeSQL + "free TYPE numeric(65, 30)",
	retypeSQL + "big TYPE double precision",
	retypeSQL + "code TYPE varchar(8)",
	retypeSQL + "code TYPE varchar(30) USING code::varchar(8)",
	retypeSQL + "code TYPE int USING code::int",
	retypeSQL + "codes TYPE varchar(2)[]",
	retypeSQL + "at TYPE timestamp(0)",
	retypeSQL + "at TYPE date",
	retypeSQL + "big TYPE text USING big::numeric(30, 1)",
	retypeSQL + "pause TYPE interval(0)",
	retypeSQL + "padded TYPE text",

	"ALTER TABLE posts ADD slug text; UPDATE posts SET slug = title",
	"UPDATE pages SET title = '' WHERE title IS NULL",
	"ALTER TABLE pages RENAME title TO name; UPDATE pages SET name = '' WHERE name IS NULL",
	"ALTER TABLE visits ADD page int; UPDATE visits SET page = 1",
	"UPDATE all_posts SET title = '' WHERE title IS NULL",
	"INSERT INTO refunds VALUES (1)",
	"INSERT INTO invoices VALUES (1)",
	"SET session_replication_role = replica; INSERT INTO shops VALUES (1)",
	"ALTER TABLE shops ENABLE TRIGGER ALL; INSERT INTO shops VALUES (1)",
	freshSQL + touchSQL + "ALTER TABLE fresh RENAME TO later; UPDATE later SET id = 1",
	freshSQL + linkSQL + "DELETE FROM fresh",
	freshSQL + linkSQL + "UPDATE fresh SET id = id + 1",
	"CREATE TEMP VIEW v AS TABLE orders; DELETE FROM v",
	"CREATE TABLE IF NOT EXISTS orders (id int); DELETE FROM orders",
	"CREATE TABLE p (id int) PARTITION BY LIST (id); ALTER TABLE p ATTACH PARTITION refunds DEFAULT; DELETE FROM p",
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
	createSQL,
	"SELECT count_down(1), gen_random_uuid(), gen_random_bytes(4)",
	"DO $$ BEGIN EXECUTE 'CREATE INDEX ON orders (note)'; END $$",
	"DO $$ BEGIN CREATE TYPE size AS ENUM ('s'); EXCEPTION WHEN duplicate_object THEN null; END $$",
	"DO $$ BEGIN IF NOT EXISTS (SELECT count(*) FROM shops) THEN " + addRankSQL + " END IF; END $$",
	`CREATE EXTENSION "uuid-ossp"; ALTER TABLE posts ADD key uuid DEFAULT uuid_generate_v4()`,
	"CREATE EXTENSION vector; INSERT INTO shops VALUES (1, gen_random_uuid()::text)",
	"CREATE TABLE fresh (id int DEFAULT next_number()); CREATE UNIQUE INDEX ON posts (lower(title))",
	"GRANT SELECT ON orders TO PUBLIC; COMMENT ON TABLE orders IS 'a'; ALTER TYPE mood ADD VALUE 'calm'",
	"BEGIN; SET LOCAL lock_timeout = 1; ALTER TABLE orders RENAME note TO remark; DROP VIEW all_posts; COMMIT",
	"DROP TABLE IF EXISTS absent; ALTER TABLE orders DROP IF EXISTS absent; DROP TRIGGER touch ON posts CASCADE",
	addRankSQL + "ALTER TABLE orders ALTER rank TYPE real; ALTER TABLE orders DROP rank",
	"CREATE TEMP TABLE ids AS SELECT id FROM orders; DELETE FROM ids; DROP TABLE ids",

	retypeSQL + "amount TYPE numeric(14, 4)",
	retypeSQL + "amount TYPE numeric",
	retypeSQL + "big TYPE numeric(30)",
	retypeSQL + "code TYPE varchar(30)",
	retypeSQL + "code TYPE text USING code::text",
	retypeSQL + "codes TYPE text[]",
	retypeSQL + "at TYPE timestamp(6)",
	retypeSQL + "feeling TYPE text",

	"INSERT INTO posts VALUES (1), (2)",
	"ALTER TABLE pages ADD slug text; UPDATE pages SET slug = title",
	"ALTER TABLE posts ADD slug text, DISABLE TRIGGER touch; UPDATE posts SET slug = title",
	freshSQL + touchSQL + "INSERT INTO fresh VALUES (1);" + addRankSQL + "UPDATE orders SET rank = 1",
	freshSQL + linkSQL + "UPDATE fresh SET edited = now()",
}

func TestSQLAloneShowsWhetherFileMayOverwriteValues(t *testing.T) {
	t.Parallel()
	url := clustertest.NewDatabase(t)
	clustertest.Exec(t, url, overwriteSchemaSQL)
	r := openReader(t, url, planner.GolangMigrate)

	for _, sql := range slices.Concat(overwritingFiles, harmlessFiles) {
		steps := lint.ParseSteps([]planner.Step{{Migration: planner.Migration{Up: &planner.File{SQL: []byte(sql)}}}})
		facts, err := r.ReadPlanFacts(t.Context(), lint.MentionedRelations(steps), steps)
		testkit.FailOnError(t, err)

		_, work := lint.CheckAndEstimate(steps, facts)
		got := slices.ContainsFunc(work[0], func(w lint.StatementWork) bool { return w.MayOverwrite })
		if want := slices.Contains(overwritingFiles, sql); got != want || len(work[0]) == 0 {
			t.Errorf("%s: may overwrite = %t in %d statements, want %t", sql, got, len(work[0]), want)
		}
	}
}

func TestFillingNullKeepsInformationOnlyInNewOrEmptyColumn(t *testing.T) {
	t.Parallel()
	url := clustertest.NewDatabase(t)
	clustertest.Exec(t, url, overwriteSchemaSQL, "INSERT INTO orders (id, note) VALUES (1, NULL), (2, 'a')")
	r := openReader(t, url, planner.GolangMigrate)

	const swapSQL = "ALTER TABLE orders DROP total; ALTER TABLE orders RENAME note TO total;"
	for sql, want := range map[string]bool{
		"UPDATE orders SET note = '' WHERE note IS NULL":                          true,
		"UPDATE orders SET total = coalesce(total, 0), note = coalesce(note, '')": true,
		upsertSQL + "DO UPDATE SET note = '' WHERE orders.note IS NULL":           true,
		swapSQL + "UPDATE orders SET total = '' WHERE total IS NULL":              true,

		"UPDATE orders SET total = 0 WHERE total IS NULL":            false,
		addRankSQL + "UPDATE orders SET rank = 0 WHERE rank IS NULL": false,
	} {
		steps := lint.ParseSteps([]planner.Step{{Migration: planner.Migration{Up: &planner.File{SQL: []byte(sql)}}}})
		facts, err := r.ReadPlanFacts(t.Context(), lint.MentionedRelations(steps), steps)
		testkit.FailOnError(t, err)

		_, work := lint.CheckAndEstimate(steps, facts)
		if got := work[0][len(work[0])-1].MayFillNulls; got != want {
			t.Errorf("%s: may fill NULL beside values = %t, want %t", sql, got, want)
		}
	}
}
