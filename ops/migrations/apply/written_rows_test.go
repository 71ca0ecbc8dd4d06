package apply

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

func TestReportCountsRowsOfStatementsInFiles(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	const setup = `CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t SELECT generate_series(1, 5);
		CREATE SCHEMA s; CREATE TABLE s.u (id int REFERENCES t ON DELETE CASCADE); INSERT INTO s.u VALUES (1), (1);
		CREATE FUNCTION fill() RETURNS void LANGUAGE sql AS 'UPDATE t SET n = 1';`
	const updated = "It updated 5 rows of t."
	const both = "It updated 5 rows of t, and deleted 2 rows of s.u."
	const more = " Other statements may have changed more rows."
	for sql, want := range map[string]string{
		"ALTER TABLE t ADD at timestamptz DEFAULT now(); SELECT 1;": "",

		"UPDATE t SET n = 1; DELETE FROM s.u;":                      both,
		"DELETE FROM t WHERE id = 1 RETURNING id;":                  "It deleted 1 row of t.",
		"DELETE FROM t WHERE id = 9;":                               "It deleted no rows of t.",
		"UPDATE t SET n = 1; UPDATE t SET n = 2 WHERE id = 1;":      "It updated up to 6 rows of t.",
		"UPDATE t SET n = 1; UPDATE t SET n = 2 WHERE id = 9;":      updated,
		"CREATE INDEX CONCURRENTLY ON t (n); UPDATE t SET n = 1;":   updated,
		"WITH old AS (SELECT 1) UPDATE t SET n = 1, id = id;":       updated,
		"UPDATE t SET n = 1; DO $$ BEGIN DELETE FROM s.u; END $$;":  updated + more,
		"UPDATE t SET n = 1; SELECT fill();":                        updated + more,
		"UPDATE t SET n = 1; TRUNCATE s.u;":                         updated + more,
		"WITH gone AS (DELETE FROM s.u) UPDATE t SET n = 1;":        "",
		"WITH gone AS (DELETE FROM s.u) SELECT 1;":                  "",
		"BEGIN; SAVEPOINT a; DELETE FROM t; ROLLBACK TO a; COMMIT;": "",
		"INSERT INTO t VALUES (5), (6) ON CONFLICT DO NOTHING;":     "It inserted 1 row into t.",
		"INSERT INTO t VALUES (6); INSERT INTO t VALUES (7), (8);":  "It inserted 3 rows into t.",

		"INSERT INTO t VALUES (5), (6) ON CONFLICT (id) DO UPDATE SET n = 1;": "It changed 2 rows of t.",
	} {
		t.Run(sql, func(t *testing.T) {
			url := clustertest.NewDatabase(t)
			clustertest.Exec(t, url, setup)
			report, err := runMigrations(t, url, 1, writeOneFile(t, planner.GolangMigrate, sql), planAllUp)
			if got := report.WrittenRows.String(); err != nil || got != want {
				t.Errorf("got %q, %v; want %q", got, err, want)
			}
		})
	}
}

func TestRowsOfRolledBackAttemptAndOfApplicationAreNotCounted(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	adminURL, ownerURL := newLockedTables(t, "")
	holder := clustertest.Connect(t, adminURL)
	_, err := holder.Exec(t.Context(), "BEGIN; SELECT FROM b FOR UPDATE")
	testkit.FailOnError(t, err)

	const sql = "CREATE TABLE tags (n int); INSERT INTO tags VALUES (1), (2); UPDATE b SET n = 1;"
	c := openConn(t, ownerURL, planner.GolangMigrate, 1)
	c.lockTimeout = 100 * time.Millisecond
	steps := planSteps(t, c, writeOneFile(t, planner.GolangMigrate, sql), planAllUp)
	steps[0].Locks = nil // as if the holder had begun after the look
	testkit.FailOnError(t, c.Lock(t.Context(), ignoreWaitReport))

	var rowsOfB int64
	report, err := c.Run(t.Context(), steps, func(phase string, _, _ int64) {
		if strings.Contains(phase, "Attempt 2 is next") {
			tag, err := holder.Exec(t.Context(), "UPDATE b SET n = 2")
			testkit.FailOnError(t, err)
			rowsOfB = tag.RowsAffected()
			_, err = holder.Exec(t.Context(), "COMMIT")
			testkit.FailOnError(t, err)
		}
	})
	testkit.FailOnError(t, err)

	want := []write{{"public.tags", "INSERT", 2}, {"public.b", "UPDATE", rowsOfB}}
	if got := report.WrittenRows.writes; rowsOfB == 0 || !slices.Equal(got, want) {
		t.Errorf("writes = %v, want %v", got, want)
	}
}
