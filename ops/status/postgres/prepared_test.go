package postgres

import (
	"strconv"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/pg/privateserver"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/pgtest"
)

// countPreparedStatements counts the prepared statements of the kept session.
func countPreparedStatements(t *testing.T, r *Reader) int {
	t.Helper()
	read := r.databases["orders"].conns.Reader.Session().ExecParams(t.Context(), "SELECT count(*) FROM pg_prepared_statements", nil, nil, nil, nil).Read()
	if read.Err != nil {
		t.Fatal(read.Err)
	}
	return pgtest.Must(strconv.Atoi(string(read.Rows[0][0])))
}

// From the second read on, a session has prepared each statement once, even if some of them always fail.
func TestStatusStatementsArePreparedOnce(t *testing.T) {
	pgtest.ForEachVersion(t, func(t *testing.T, c *privateserver.Cluster) {
		url := pgtest.CreateShop(t, c)
		clustertest.Exec(t, url, "DROP EXTENSION pg_stat_statements", "DROP TABLE schema_migrations")
		r := newTestReader(t, withHistory(planner.GolangMigrate, Database{URL: ops.Secret(url)}))
		readStatus(t, r)
		if n := countPreparedStatements(t, r); n != 1 {
			t.Errorf("prepared statements after the first read = %d, want only the one that waited for its requirements", n)
		}
		readStatus(t, r)
		second := countPreparedStatements(t, r)
		for range 5 {
			readStatus(t, r)
		}
		if n := countPreparedStatements(t, r); n != second || n < 10 || n > 2*len(r.databases["orders"].statusQueries) {
			t.Errorf("prepared statements = %d, want %d as after the second read, at most 2 per query", n, second)
		}
		clustertest.Exec(t, url, "CREATE TABLE schema_migrations (version bigint, dirty boolean)", "INSERT INTO schema_migrations VALUES (7, true)")
		if s := readStatus(t, r); s.MigrationHistory.Fault != nil || historyOf(s).Rows[0].Version != "7" {
			t.Errorf("history in a new table = %+v, want version 7", s.MigrationHistory)
		}
	})
}

// If a session has lost its prepared statements, as behind a hidden pooler, only one read fails.
func TestStatusRecoversFromLostPreparedStatements(t *testing.T) {
	r := newTestReader(t, Database{URL: ops.Secret(pgtest.CreateShop(t, pgtest.TakeServer(t)))})
	for range 3 {
		readStatus(t, r)
	}
	if read := r.databases["orders"].conns.Reader.Session().ExecParams(t.Context(), "DEALLOCATE ALL", nil, nil, nil, nil).Read(); read.Err != nil {
		t.Fatal(read.Err)
	}
	r.Status(t.Context(), "orders")
	if left := statusFaults(readStatus(t, r)); len(left) > 0 {
		t.Errorf("faults = %q, want none", left)
	}
}
