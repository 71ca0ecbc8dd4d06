package rehearse

import (
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/apply"
	"github.com/dbbot/dbbot/ops/migrations/review/lint"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// lintWithFacts returns the messages of the chosen findings about a file, with the facts of a real database.
func lintWithFacts(t *testing.T, planner *apply.Conn, sql string, isWanted func(lint.Finding) bool) string {
	t.Helper()
	plan := parseSteps(sql)
	findings := ops.Filter(lint.Check(plan, readPlanFacts(t, planner, plan)), isWanted)
	return strings.Join(ops.Map(findings, func(f lint.Finding) string { return f.Message }), " ")
}

func TestDeleteSaysHowManyRowsMeetItsCondition(t *testing.T) {
	t.Parallel()
	url := clustertest.NewDatabase(t)
	clustertest.Exec(t, url, "CREATE TABLE tags AS SELECT n AS id, n % 97 AS code FROM generate_series(1, 100) n", "ANALYZE",
		"CREATE FUNCTION is_old(int) RETURNS bool LANGUAGE plpgsql AS 'BEGIN RETURN false; END'")
	const estimate = "It deletes about "
	const ranked = "WITH ranked AS (SELECT id, row_number() OVER (PARTITION BY code ORDER BY id) AS n FROM tags) "
	planner := openForPlans(t, withApplicationName(url))

	for sql, want := range map[string]string{
		"DELETE FROM tags a USING tags b WHERE a.code = b.code AND a.id > b.id":                                                "Deletes 3 rows of tags.",
		"DELETE FROM tags WHERE id NOT IN (SELECT min(id) FROM tags GROUP BY code)":                                            "Deletes 3 rows of tags.",
		"DELETE FROM tags WHERE id = 7":                                                                                        "Deletes 1 row of tags.",
		"WITH gone AS (DELETE FROM tags WHERE id < 3 RETURNING id) SELECT count(*) FROM gone":                                  "Deletes 2 rows of tags.",
		"DELETE FROM tags WHERE code IS NULL":                                                                                  "",
		"UPDATE tags SET code = NULL WHERE id = 1; DELETE FROM tags WHERE code IS NULL":                                        "Deletes 1 row of tags.",
		"ALTER TABLE tags ADD x int; DELETE FROM tags WHERE x IS NULL AND id < 9":                                              "Deletes 8 rows of tags.",
		"ALTER TABLE tags ADD x int; UPDATE tags SET x = code; DELETE FROM tags t WHERE t.x IS NULL":                           "",
		"UPDATE tags SET code = 1 WHERE id < 9; DELETE FROM tags WHERE id NOT IN (SELECT min(id) FROM tags GROUP BY code)":     estimate,
		"INSERT INTO tags VALUES (0); DELETE FROM tags WHERE code IS NULL":                                                     estimate,
		"ALTER TABLE tags RENAME code TO old; ALTER TABLE tags ADD code int; DELETE FROM tags WHERE code IS NULL":              "tags",
		"ALTER TABLE tags DROP code, ADD code int; DELETE FROM tags WHERE code IS NULL AND id < 9":                             "rows of tags",
		"WITH tags AS (SELECT 1 AS id) DELETE FROM tags WHERE id IN (TABLE tags)":                                              estimate,
		ranked + "DELETE FROM tags WHERE id IN (SELECT id FROM ranked WHERE n > 1)":                                            "Deletes 3 rows of tags.",
		ranked + "DELETE FROM tags t USING ranked r WHERE t.id = r.id AND n > 2":                                               "",
		"UPDATE tags SET code = 1 WHERE id < 9;" + ranked + "DELETE FROM tags WHERE id IN (SELECT id FROM ranked WHERE n > 2)": estimate,
		"WITH changed AS (UPDATE tags SET code = 0 WHERE id < 0 RETURNING id) DELETE FROM tags WHERE id IN (TABLE changed)":    "tags",
		"WITH aged AS (SELECT id FROM tags WHERE is_old(id)) DELETE FROM tags WHERE id IN (TABLE aged)":                        "tags",
		"DELETE FROM tags WHERE is_old(id)":                                                                                    "tags",
	} {
		got := lintWithFacts(t, planner, sql, func(f lint.Finding) bool { return f.LosesData })
		if !strings.Contains(got, want) || (got == "") != (want == "") {
			t.Errorf("%s: got the losses %q, want %q", sql, got, want)
		}
	}
}

func TestUpdateOfAllRowsLosesDataOnlyIfValuesChange(t *testing.T) {
	t.Parallel()
	url := clustertest.NewDatabase(t)
	clustertest.Exec(t, url, "CREATE TABLE notes (title text, body text)", "INSERT INTO notes VALUES ('a', ' b'), (NULL, 'c')", "ANALYZE")
	planner := openForPlans(t, withApplicationName(url))

	for sql, losesData := range map[string]bool{
		"UPDATE notes SET title = title":                            false,
		"UPDATE notes n SET title = coalesce(trim(n.title), 'new')": false,

		"UPDATE notes SET title = trim(title), body = trim(body)":                              true,
		"UPDATE notes SET title = nullif(title, 'a')":                                          true,
		"UPDATE notes SET title = body":                                                        true,
		"UPDATE notes SET title = ' x' WHERE body = 'c'; UPDATE notes SET title = trim(title)": true,
	} {
		if got := lintWithFacts(t, planner, sql, func(f lint.Finding) bool { return f.LosesData }); (got != "") != losesData {
			t.Errorf("%s: got the losses %q, want a loss: %t", sql, got, losesData)
		}
	}
}

func TestObjectThatBlockCreatesOrDropsIfNecessaryCausesNoPredictedError(t *testing.T) {
	t.Parallel()
	url := clustertest.NewDatabase(t)
	clustertest.Exec(t, url, "CREATE TABLE notes (id int)", "CREATE POLICY own ON notes USING (true)")
	block := func(sql string) string {
		return "DO $$ BEGIN IF NOT EXISTS (SELECT FROM pg_roles WHERE false) THEN " + sql + "; END IF; END $$;"
	}
	const grant, policy = "GRANT SELECT ON notes TO analyst", "CREATE POLICY own ON notes USING (true)"
	planner := openForPlans(t, withApplicationName(url))

	for sql, want := range map[string]string{
		block("CREATE ROLE analyst") + grant:       "",
		block("DROP POLICY own ON notes") + policy: "",
		block("CREATE ROLE other") + grant:         "The role analyst does not exist.",
	} {
		if got := lintWithFacts(t, planner, sql, lint.Finding.PredictsRefusal); got != want {
			t.Errorf("%s: got %q, want %q", sql, got, want)
		}
	}
}

func TestRevokeOfSequenceIsWarningOnlyIfSequenceExisted(t *testing.T) {
	t.Parallel()
	url := clustertest.NewDatabase(t)
	role, _ := clustertest.NewRole(t, url, "web", "")
	clustertest.Exec(t, url, "CREATE SEQUENCE numbers", "GRANT USAGE ON numbers TO "+role)
	planner := openForPlans(t, withApplicationName(url))

	for sql, want := range map[string]string{
		"REVOKE ALL ON SEQUENCE numbers FROM ":                              role + " can no longer use the sequence numbers.",
		"CREATE TABLE t (id serial); REVOKE ALL ON SEQUENCE t_id_seq FROM ": "",
	} {
		if got := lintWithFacts(t, planner, sql+role, changesAccess); got != want {
			t.Errorf("%s: got %q, want %q", sql, got, want)
		}
	}
}

func TestSkippedTableDiffersOnlyIfTypesOfArraysDiffer(t *testing.T) {
	t.Parallel()
	url := clustertest.NewDatabase(t)
	clustertest.Exec(t, url, "CREATE TYPE mood AS ENUM ('calm')", "CREATE TABLE posts (tags text[], ids int[], moods mood[], title text)")
	planner := openForPlans(t, withApplicationName(url))

	for columns, want := range map[string]string{
		"tags text[], ids integer ARRAY, moods mood[], title text": "",
		"tags text":    "posts already exists and differs: tags has the type text[].",
		"ids bigint[]": "posts already exists and differs: ids has the type integer[].",
		"title text[]": "posts already exists and differs: title has the type text.",
	} {
		sql := "CREATE TABLE IF NOT EXISTS posts (" + columns + ")"
		if got := lintWithFacts(t, planner, sql, func(f lint.Finding) bool { return f.Rule == "table-kept" }); got != want {
			t.Errorf("%s: got %q, want %q", sql, got, want)
		}
	}
}

func TestExtensionThatProviderAllowsNeedsNoSuperuser(t *testing.T) {
	t.Parallel()
	adminURL := clustertest.NewDatabase(t)
	role, url := clustertest.NewRole(t, adminURL, "owner", "")
	clustertest.Exec(t, adminURL, "ALTER ROLE "+role+" SET supautils.privileged_extensions = 'vector, pg_prewarm'")
	planner := openForPlans(t, withApplicationName(url))

	for extension, want := range map[string]string{"pg_prewarm": "", "pageinspect": "CREATE EXTENSION needs a superuser."} {
		got := lintWithFacts(t, planner, "CREATE EXTENSION "+extension, func(f lint.Finding) bool { return f.Rule == "needs-superuser" })
		if got != want {
			t.Errorf("%s: got %q, want %q", extension, got, want)
		}
	}
}

func changesAccess(f lint.Finding) bool { return f.HarmKind() == lint.ChangesAccess }
