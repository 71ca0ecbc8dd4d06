package lint

import (
	"slices"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops/migrations/planner"
)

const notesHistory = accessHistory + `
	CREATE TYPE tone AS ENUM ('calm');
	CREATE TABLE notes (id int PRIMARY KEY, kind text NOT NULL, tone tone);
	ALTER TABLE notes ENABLE ROW LEVEL SECURITY;
	CREATE POLICY own ON notes TO authenticated USING (id = 1);
	CREATE FUNCTION touch() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NEW; END';
	CREATE TRIGGER touch BEFORE UPDATE ON notes FOR EACH ROW EXECUTE FUNCTION touch();
	CREATE FUNCTION total() RETURNS int LANGUAGE sql AS 'SELECT 1';`

func TestWarningsFollowResultOfWholeFile(t *testing.T) {
	const function = "CREATE FUNCTION one() RETURNS int LANGUAGE sql "
	const definer = "CREATE FUNCTION tidy() RETURNS void LANGUAGE plpgsql SECURITY DEFINER SET search_path = '' AS "
	for sql, want := range map[string]string{
		"DROP POLICY own ON notes; ALTER TABLE notes DROP tone; DROP TABLE notes":                                         "drop-table",
		"DROP TABLE notes CASCADE; DROP FUNCTION touch() CASCADE; DROP TYPE tone":                                         "drop-table",
		"DROP TRIGGER touch ON notes; DROP FUNCTION touch":                                                                "",
		"DROP TRIGGER touch ON notes CASCADE":                                                                             "",
		"DROP POLICY own ON notes CASCADE; CREATE POLICY own ON notes TO authenticated USING (id = 1)":                    "",
		"DROP FUNCTION touch CASCADE":                                                                                     "cascade",
		"DROP FUNCTION total(); CREATE FUNCTION total(n int DEFAULT 1) RETURNS int RETURN n":                              "",
		"DROP FUNCTION total(); CREATE FUNCTION total(n int) RETURNS int RETURN n":                                        "function-dropped",
		"DO $$ BEGIN PERFORM cron.schedule('tidy', '0 3 * * *', 'SELECT 1'); END $$":                                      "",
		"ALTER TABLE notes ADD body text; CREATE INDEX ON notes (body)":                                                   "index-blocks-writes",
		"ALTER DEFAULT PRIVILEGES IN SCHEMA public REVOKE ALL ON TABLES FROM anon, authenticated; CREATE TABLE t (a int)": "",
		definer + "'BEGIN DELETE FROM public.notes; END'":                                                                 "no-row-security",
		definer + "'BEGIN IF NOT public.is_admin() THEN RAISE ''no''; END IF; DELETE FROM public.notes; END'":             "",
		"REVOKE EXECUTE ON FUNCTION touch FROM PUBLIC, anon, authenticated":                                               "",
		"GRANT USAGE ON SCHEMA private TO anon; GRANT USAGE ON SCHEMA other TO anon":                                      "grants",
		`ALTER POLICY "own profile" ON profiles TO PUBLIC`:                                                                "",
		"ALTER POLICY own ON notes TO PUBLIC":                                                                             "policy-changed",
		"DROP FUNCTION total":                                                                                             "function-dropped",
		"DROP TYPE tone CASCADE":                                                                                          "cascade",
		"BEGIN; ALTER TABLE notes ADD body text; COMMIT":                                                                  "",
		"SET lock_timeout = 0; CREATE TABLE private.t (a int); ALTER TABLE private.t ADD b int":                           "",
		"CREATE INDEX CONCURRENTLY ON notes (kind); CREATE INDEX CONCURRENTLY ON notes (tone)":                            "",
		"DO $$ BEGIN IF EXISTS (SELECT FROM notes) THEN RAISE 'not empty'; END IF; END $$":                                "",
		"REVOKE EXECUTE ON FUNCTION total FROM PUBLIC, anon":                                                              "",
		"REVOKE EXECUTE ON FUNCTION total FROM authenticated":                                                             "grants",
		function + "SECURITY DEFINER RETURN 1; ALTER FUNCTION one SET search_path = ''":                                   "",
		function + "RETURN 1; REVOKE ALL ON FUNCTION one FROM anon; GRANT ALL ON FUNCTION one TO anon":                    "",
		"-- dbbot:allow own-transaction as we always do\nBEGIN; SELECT 1; COMMIT":                                         "",

		"ALTER TABLE notes ADD k text; ALTER TABLE notes DROP kind; ALTER TABLE notes RENAME k TO kind; " +
			"ALTER TABLE notes ALTER kind SET NOT NULL": "drop-column set-not-null-scans",
	} {
		if got := listWarnedRules(notesHistory, sql); got != want {
			t.Errorf("%s: got the warnings %q, want %q", sql, got, want)
		}
	}
}

func TestDropTableCascadeWarnsIfViewDependsOnTable(t *testing.T) {
	for table, want := range map[string]Level{"viewed": Warning, "customers": Note} {
		found := findingsOfRule("cascade", checkFiles(sampleFacts(), "DROP TABLE "+table+" CASCADE"))
		if got := WorstUnallowedLevel(found); got != want {
			t.Errorf("%s: got %q, want %q", table, got, want)
		}
	}
}

func TestConflictingRowsAreCountedAfterBlockThatOnlyChecks(t *testing.T) {
	const sql = "DO $$ BEGIN IF false THEN RAISE 'no'; END IF; END $$; ALTER TABLE small ALTER note SET NOT NULL"
	if got := WorstUnallowedLevel(findingsOfRule("rows-in-the-way", checkFiles(sampleFacts(), sql))); got != Severe {
		t.Errorf("got %q, want %q", got, Severe)
	}
}

func TestDroppedIndexMentionsPrismaOnlyIfItIsTheTool(t *testing.T) {
	for tool, want := range map[planner.Tool]bool{planner.Prisma: true, planner.Drizzle: false} {
		facts := sampleFacts()
		facts.Tool = tool

		got := formatFindings(findingsOfRule("used-index-dropped", checkFiles(facts, "-- DropIndex\nDROP INDEX counted_used")))
		if got == "" || strings.Contains(got, "Prisma") != want {
			t.Errorf("%s: got %q, want a finding that mentions Prisma: %t", tool, got, want)
		}
	}
}

func TestChangesInWithClauseCountAsLostData(t *testing.T) {
	for sql, want := range map[string]bool{
		"WITH gone AS (DELETE FROM small RETURNING id) SELECT count(*) FROM gone":                              true,
		"WITH gone AS (DELETE FROM small WHERE total < 0 RETURNING id) INSERT INTO big (id) TABLE gone":        true,
		"WITH set AS (UPDATE small SET total = 0 RETURNING id) UPDATE big SET total = 1 WHERE id = 1":          true,
		"WITH kept AS (SELECT id FROM small) SELECT count(*) FROM kept":                                        false,
		"WITH one AS (UPDATE small SET total = 0 WHERE id = 1 RETURNING id) SELECT count(*) FROM one":          false,
		"CREATE TABLE t (id int); WITH gone AS (DELETE FROM t RETURNING id) INSERT INTO small (id) TABLE gone": false,
	} {
		findings := checkFiles(sampleFacts(), sql)
		if got := slices.ContainsFunc(findings, func(f Finding) bool { return f.LosesData }); got != want {
			t.Errorf("%s: loses data = %t, want %t:\n%s", sql, got, want, formatFindings(findings))
		}
	}
}
