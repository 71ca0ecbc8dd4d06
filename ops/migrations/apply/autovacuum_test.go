package apply

import (
	"fmt"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

var autovacuumSettings = map[string]string{"autovacuum": "on", "autovacuum_naptime": "1s"}

// slowVacuumSQL makes autovacuum take minutes for the table a, and return to it until it has finished.
const slowVacuumSQL = `ALTER TABLE a SET (autovacuum_vacuum_cost_delay = 100, autovacuum_vacuum_cost_limit = 1);
	INSERT INTO a SELECT generate_series(100, 100000), 0; DELETE FROM a WHERE id >= 100 AND id % 2 = 0`

// ageTableSQL uses enough transaction ids for a vacuum against wraparound.
const ageTableSQL = `DO $$ BEGIN
	SET synchronous_commit = off;
	FOR i IN 1..100100 LOOP PERFORM pg_current_xact_id(); COMMIT; END LOOP; END $$`

func waitForAutovacuum(tb testing.TB, adminURL, queryPattern string) {
	tb.Helper()
	clustertest.WaitUntil(tb, "autovacuum holds the table", func() bool {
		const sql = `SELECT (count(*) > 0)::text FROM pg_locks JOIN pg_stat_activity USING (pid)
			WHERE relation = 'a'::regclass AND datname = current_database() AND query LIKE 'autovacuum%s'`
		return clustertest.QueryText(tb, adminURL, fmt.Sprintf(sql, queryPattern)) == "true"
	})
}

func newVacuumedTables(tb testing.TB) (adminURL, ownerURL string) {
	tb.Helper()
	adminURL = createDatabase(tb, clustertest.Start(tb, autovacuumSettings), "shop")
	clustertest.Exec(tb, adminURL, "CREATE ROLE owner LOGIN PASSWORD 'secret'", "ALTER DATABASE shop OWNER TO owner")
	ownerURL = clustertest.URLForRole(tb, adminURL, "owner", "secret")
	clustertest.Exec(tb, ownerURL, lockedTablesSQL)
	return adminURL, ownerURL
}

func TestMigrationPassesAutovacuumWithALockThatBlocksNobody(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	adminURL, ownerURL := newVacuumedTables(t)
	clustertest.Exec(t, ownerURL, slowVacuumSQL)
	waitForAutovacuum(t, adminURL, "%")

	c := openConn(t, ownerURL, planner.GolangMigrate, 1)
	steps := planSteps(t, c, writeOneFile(t, planner.GolangMigrate, "ALTER TABLE a ADD x int"), planAllUp)
	testkit.FailOnError(t, c.Lock(t.Context(), ignoreWaitReport))
	var phases strings.Builder
	report, err := c.Run(t.Context(), steps, func(phase string, _, _ int64) { phases.WriteString(phase + "\n") })

	hasPassed := strings.Contains(phases.String(), "waiting until autovacuum leaves a")
	hasQueued := strings.Contains(phases.String(), "ALTER TABLE: waiting for")
	if err != nil || !hasPassed || hasQueued || len(report.Notes) > 0 {
		t.Errorf("got %v, %q and these phases, want one attempt after autovacuum:\n%s", err, report.Notes, &phases)
	}
}

func TestMigrationWaitsOutsideTheQueueForAVacuumAgainstWraparound(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	adminURL, ownerURL := newVacuumedTables(t)
	clustertest.Exec(t, ownerURL, "ALTER TABLE a SET (autovacuum_enabled = off, autovacuum_freeze_max_age = 100000)",
		slowVacuumSQL, ageTableSQL)
	waitForAutovacuum(t, adminURL, "%wraparound%")

	c := openConn(t, ownerURL, planner.GolangMigrate, 1)
	c.options.EarlierWait.Duration = MaxTableWait
	steps := planSteps(t, c, writeOneFile(t, planner.GolangMigrate, "ALTER TABLE a ADD x int"), planAllUp)
	testkit.FailOnError(t, c.Lock(t.Context(), ignoreWaitReport))
	var phases strings.Builder
	_, err := c.Run(t.Context(), steps, func(phase string, _, _ int64) { phases.WriteString(phase + "\n") })

	hasTried := strings.Contains(phases.String(), "ALTER TABLE")
	if err == nil || !strings.Contains(err.Error(), "a is still held by autovacuum") || hasTried {
		t.Errorf("got %v and these phases, want an error without an attempt:\n%s", err, &phases)
	}
}
