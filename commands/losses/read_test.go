package losses

import (
	"fmt"
	"log/slog"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup/loss"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/pgtest"
)

func TestMain(m *testing.M) { pgtest.Main(m) }

const largeTablesSQL = `CREATE TABLE "User's %s" AS SELECT generate_series(1, 3000) AS id;
CREATE TABLE events (id int) PARTITION BY RANGE (id);
CREATE TABLE old_events PARTITION OF events FOR VALUES FROM (0) TO (2000);
CREATE TABLE new_events PARTITION OF events DEFAULT;
INSERT INTO events SELECT generate_series(1, 4000);
CREATE UNLOGGED TABLE cache AS SELECT generate_series(1, 3000);
ANALYZE "User's %s", events, cache`

func TestCountConfirmsOnlyRealLosses(t *testing.T) {
	testkit.SkipIfShort(t)
	const (
		owner     = "IN ROLE pg_read_all_data"
		monitor   = "IN ROLE pg_monitor"
		deleteAll = `DELETE FROM "User's %s"; DELETE FROM events WHERE id > 3`
	)

	url := clustertest.NewDatabase(t)
	for _, test := range []struct {
		role, sql string
		isWipe    bool
	}{
		{owner, deleteAll, true},
		{monitor, `TRUNCATE "User's %s", events`, true},
		{monitor, `DROP TABLE "User's %s", events`, true},
		{owner, "SELECT pg_stat_reset()", false},
		{monitor, "SELECT pg_stat_reset()", false},
		{owner, "TRUNCATE old_events, new_events, cache", false},
		{owner, `ALTER TABLE events RENAME TO log; ALTER TABLE "User's %s" RENAME TO users`, false},
		{owner, `TRUNCATE events; ALTER TABLE "User's %s" ENABLE ROW LEVEL SECURITY`, false},
	} {
		clustertest.Exec(t, url, "DROP SCHEMA public CASCADE; CREATE SCHEMA public", largeTablesSQL)
		tools := newTools(t, url, test.role)
		estimates := pgtest.Must(tools.estimateRows(t.Context(), "shop", nil))
		contents := loss.Contents{}.Compare(loss.Reading{Estimates: estimates})
		if len(contents.Tables) != 2 {
			t.Fatalf("watched tables = %+v, want two", contents.Tables)
		}

		clustertest.Exec(t, url, test.sql)
		now := loss.Reading{Estimates: pgtest.Must(tools.estimateRows(t.Context(), "shop", contents.Tables))}
		for i := range now.Estimates {
			now.Estimates[i].Rows = 0 // only the count may decide
		}
		now.Counts = pgtest.Must(tools.countRows(t.Context(), "shop", contents.PlanCounts(now)))

		if wipe := contents.Compare(now).Wipe; (wipe != nil) != test.isWipe {
			t.Errorf("%s, %s: wipe = %+v, want one: %t", test.sql, test.role, wipe, test.isWipe)
		}
	}
}

func TestDeletionCountsForTheRelativesOfItsTable(t *testing.T) {
	testkit.SkipIfShort(t)
	url := clustertest.NewDatabase(t)
	clustertest.Exec(t, url, largeTablesSQL, `CREATE TABLE "Parent" (id int); ALTER TABLE "User's %s" INHERIT "Parent"`)
	clustertest.Exec(t, url, `DELETE FROM old_events WHERE id = 1; DELETE FROM "Parent" WHERE id = 1`)
	tools := newTools(t, url, "IN ROLE pg_monitor")

	clustertest.WaitUntil(t, "the estimates name the partition and the parent", func() bool {
		estimates := pgtest.Must(tools.estimateRows(t.Context(), "shop", nil))
		relatives := ops.Map(estimates, func(estimate loss.Estimate) []string { return estimate.Relatives })
		return fmt.Sprint(relatives) == `[[public.old_events] [public."Parent"]]`
	})
}

func newTools(t *testing.T, url, roleOptions string) Tools {
	t.Helper()
	_, roleURL := clustertest.NewRole(t, url, "reader", roleOptions)
	database := postgres.Database{
		Target: ops.Target{Database: "shop"}, URL: ops.Secret(roleURL), AnswerTimeout: pgtest.AnswerTimeout,
	}

	server := pgtest.Must(postgres.NewReader([]postgres.Database{database}, slog.New(slog.DiscardHandler)))
	t.Cleanup(server.Close)
	return Tools{Server: server}
}
