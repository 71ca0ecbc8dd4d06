package lint

import (
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
)

// TestRowCountQueriesSkipUncertainRowsAndUserFunctions expects no query for rows that the plan may correct itself, and none that would run other code than
// PostgreSQL's own.
func TestRowCountQueriesSkipUncertainRowsAndUserFunctions(t *testing.T) {
	facts := sampleFacts()
	facts.CountedRows = nil
	for key, table := range facts.Tables {
		for i, c := range table.Columns {
			table.Columns[i].TypeKey = c.ResolveTypeKey()
		}
		facts.Tables[key] = table
	}
	customers := facts.Tables["public.customers"]
	customers.Constraints = []schema.Constraint{{Kind: schema.PrimaryKey, Columns: []string{"id"}}}
	facts.Tables["public.customers"] = customers
	for sql, want := range map[string]string{
		"ALTER TABLE small ALTER note SET NOT NULL, ADD UNIQUE (total, id)": "count(*) FROM (SELECT * FROM public.small WHERE note IS NULL; " +
			"coalesce(sum(count), 0)::bigint FROM (SELECT total, id, count(*) FROM public.small WHERE total IS NOT NULL AND id IS NOT NULL GROUP BY total, id HAVING count(*) > 1",
		"CREATE UNIQUE INDEX ON small (lower(note)) WHERE total > 0": "coalesce(sum(count), 0)::bigint FROM (SELECT (lower(note)), count(*) FROM public.small " +
			"WHERE (total > 0) AND (lower(note)) IS NOT NULL GROUP BY (lower(note)) HAVING count(*) > 1",
		"ALTER TABLE small ADD FOREIGN KEY (customer) REFERENCES customers": "coalesce(sum(count), 0)::bigint FROM (SELECT customer, count(*) FROM public.small o " +
			"WHERE o.customer IS NOT NULL AND NOT EXISTS (SELECT FROM public.customers r WHERE r.id = o.customer) GROUP BY customer",
		"ALTER TABLE small ADD CONSTRAINT k FOREIGN KEY (customer) REFERENCES customers ON DELETE CASCADE NOT VALID; " +
			"ALTER TABLE small VALIDATE CONSTRAINT k": "coalesce(sum(count), 0)::bigint FROM (SELECT customer, count(*) FROM public.small o " +
			"WHERE o.customer IS NOT NULL AND NOT EXISTS (SELECT FROM public.customers r WHERE r.id = o.customer) GROUP BY customer",
		"CREATE TABLE t (id int PRIMARY KEY); ALTER TABLE small ADD CONSTRAINT k FOREIGN KEY (total) REFERENCES t (id) NOT VALID" +
			"---ALTER TABLE small VALIDATE CONSTRAINT k": "coalesce(sum(count), 0)::bigint FROM (SELECT total, count(*) " +
			"FROM public.small o WHERE o.total IS NOT NULL GROUP BY total",
		"ALTER TABLE small ADD FOREIGN KEY (customer) REFERENCES customers NOT VALID": "",
		"ALTER TABLE big VALIDATE CONSTRAINT total_there":                             "count(*) FROM (SELECT * FROM public.big WHERE NOT (total IS NOT NULL)",
		"ALTER TABLE small ADD x int; ALTER TABLE small ALTER x SET NOT NULL":         "count(*) FROM (SELECT * FROM (SELECT *, CAST(NULL AS int) AS x FROM public.small) small WHERE x IS NULL",
		"ALTER TABLE small ADD x text DEFAULT '' UNIQUE": "coalesce(sum(count), 0)::bigint FROM (SELECT x, count(*) FROM (SELECT *, CAST('' AS text) AS x FROM public.small) small " +
			"WHERE x IS NOT NULL GROUP BY x HAVING count(*) > 1",
		"CREATE TABLE t (id int PRIMARY KEY); ALTER TABLE small ADD x int DEFAULT 1 REFERENCES t": "coalesce(sum(count), 0)::bigint FROM (SELECT x, count(*) " +
			"FROM (SELECT *, CAST(1 AS int) AS x FROM public.small) o WHERE o.x IS NOT NULL GROUP BY x",
		"CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1); ALTER TABLE small ADD x int DEFAULT 1 REFERENCES t": "",
		"CREATE TABLE t AS SELECT customer FROM small; ALTER TABLE small ADD FOREIGN KEY (customer) REFERENCES t":           "",
		"ALTER TABLE small ADD x uuid DEFAULT gen_random_uuid() UNIQUE":                                                     "coalesce(sum(count), 0)::bigint FROM (SELECT x, count(*) FROM public.small WHERE x IS NOT NULL GROUP BY x HAVING count(*) > 1",
		"CREATE TYPE kind AS ENUM ('a', 'b'); ALTER TABLE small ALTER note TYPE kind USING note::text::kind": "count(*) FROM (SELECT * FROM public.small " +
			"WHERE note IS NOT NULL AND format('%s', note) NOT IN ('a', 'b')",
		"ALTER TABLE small ALTER note TYPE date USING note::date": "count(*) FROM (SELECT * FROM public.small " +
			"WHERE btrim(note) = ''",
		"ALTER TABLE small ALTER note TYPE varchar(5)": "count(*) FROM (SELECT * FROM public.small WHERE length(rtrim(note::text)) > 5",
		"ALTER TABLE small ADD CHECK (note <> '')---ALTER TABLE small ADD CHECK (public.fit(note))": "count(*) FROM (SELECT * FROM public.small WHERE NOT (note <> ''); " +
			"count(*) FROM (SELECT FROM pg_catalog.pg_proc WHERE proname = 'fit') r",
		"ALTER TABLE small ADD CHECK (fit(note)), ADD CHECK (note OPERATOR(public.=) '')": "",
		"UPDATE small SET note = fit(note); ALTER TABLE small ALTER note SET NOT NULL":    "",
		"UPDATE small SET note = '' WHERE note IS NULL; ALTER TABLE small ALTER note SET NOT NULL": "count(*) FROM (SELECT 1 FROM public.small WHERE (note IS NULL) IS NOT TRUE; " +
			"count(*) FROM (SELECT * FROM (SELECT small.id, CASE WHEN (note IS NULL) THEN CAST(('') AS character varying(20)) ELSE small.note END AS note, " +
			"small.total, small.price, small.at, small.customer FROM (SELECT * FROM public.small) small) small WHERE note IS NULL",
		"INSERT INTO small (id) VALUES (1); ALTER TABLE small ALTER note SET NOT NULL":                                          "count(*) FROM (SELECT * FROM public.small WHERE note IS NULL",
		"INSERT INTO small (id) VALUES (1) ON CONFLICT (id) DO UPDATE SET note = ''; ALTER TABLE small ALTER note SET NOT NULL": "",
		"INSERT INTO small (id) VALUES (1); ALTER TABLE small ADD FOREIGN KEY (total) REFERENCES small (id)":                    "",
		"DO $$ BEGIN END $$; ALTER TABLE small ALTER note SET NOT NULL":                                                         "",
		"ALTER TABLE small RENAME TO old; ALTER TABLE big RENAME TO small; ALTER TABLE small ADD UNIQUE (id)":                   "",
		"CREATE TABLE t (a int); ALTER TABLE t ADD UNIQUE (a); CREATE INDEX ON small (note)":                                    "",
	} {
		var steps []ParsedStep
		for file := range strings.SplitSeq(sql, "---") {
			steps = append(steps, parseStep(file))
		}
		var queries []string
		for _, q := range ListFactQueries(steps, facts).RowCounts {
			queries = append(queries, strings.TrimSuffix(strings.TrimPrefix(q, "SELECT "), " LIMIT 1000) r"))
		}
		if got := strings.Join(queries, "; "); got != want {
			t.Errorf("%s\ngot  %s\nwant %s", sql, got, want)
		}
	}
}

// These statements contradict the schema in known(), or fit it.
var schemaConflictExamples = []ruleExample{
	{
		rule: "does-not-fit",
		reported: []string{
			"ALTER TABLE big ADD note text", "CREATE TABLE big (id int)", "CREATE VIEW shown AS SELECT 1", "ALTER TABLE big DROP nothing", "ALTER TABLE nowhere ADD a int",
			"ALTER TABLE small ADD a int; ALTER TABLE small ADD a int", "ALTER TABLE big RENAME nothing TO anything", "CREATE INDEX ON big (nothing)", "DROP TABLE nowhere",
			"INSERT INTO big (nothing) VALUES (1)", "UPDATE big SET nothing = 1 WHERE id = 1", "ALTER TABLE big ADD CONSTRAINT price_there CHECK (price > 0)",
			"ALTER TABLE small ALTER note TYPE int", "ALTER TABLE small ALTER at TYPE text; ALTER TABLE small ALTER total TYPE uuid",
			"ALTER TABLE viewed ALTER note TYPE text", "ALTER TABLE viewed DROP note", "DROP TABLE viewed", "DROP INDEX viewed_key", "DROP FUNCTION total(int, text[])",
			"CREATE OR REPLACE VIEW shown AS SELECT id FROM big", "CREATE OR REPLACE VIEW shown AS SELECT id, total FROM big", "REFRESH MATERIALIZED VIEW CONCURRENTLY totals",
			"CREATE TABLE t (id int); CREATE TABLE t (id int)", "CREATE INDEX big_note ON big (total)", "CREATE TYPE mood AS ENUM ('a')", "ALTER TABLE big DROP CONSTRAINT nothing",
		},
		accepted: []string{
			"ALTER TABLE big ADD IF NOT EXISTS note text", "CREATE TABLE IF NOT EXISTS big (id int)", "CREATE TEMP TABLE big (id int)", "ALTER TABLE IF EXISTS nowhere ADD a int",
			"ALTER TABLE big DROP note, ADD note int", "ALTER TABLE big ADD a int, ALTER a SET NOT NULL", "DROP TYPE mood; CREATE TYPE mood AS ENUM ('a')", "DROP TABLE IF EXISTS nowhere", "DROP TABLE big; CREATE TABLE big (id int)", "ALTER TABLE big DROP note; ALTER TABLE big ADD note text",
			"DO $$ BEGIN END $$; ALTER TABLE nowhere ADD a int", "CREATE EXTENSION postgis; INSERT INTO spatial_ref_sys (srid) VALUES (1)", "CREATE TABLE t (a int); ALTER TABLE t DROP b",
			"ALTER TABLE small ALTER note TYPE int USING note::int", "ALTER TABLE small ALTER total TYPE bigint", "ALTER TABLE small ALTER total TYPE text", "ALTER TABLE small ALTER note TYPE citext",
			"DROP VIEW report; ALTER TABLE viewed ALTER note TYPE text", "DROP VIEW report; DROP TABLE viewed", "DROP TABLE viewed CASCADE", "ALTER TABLE viewed ALTER total TYPE bigint",
			"DROP TRIGGER tr ON big; DROP FUNCTION total(int, text[])", "CREATE OR REPLACE VIEW shown AS SELECT id, note, 1 AS more FROM big", "CREATE OR REPLACE VIEW shown AS SELECT * FROM big",
			"ALTER TABLE big RENAME note TO text; ALTER TABLE big DROP text", "ALTER TABLE big RENAME TO old; CREATE TABLE big (id int)", "UPDATE pg_class SET relname = 'x' WHERE false",
		},
	},
}
