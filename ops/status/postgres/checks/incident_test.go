package checks

import (
	"context"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgerrcode"
	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/pg/privateserver"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/pgtest"
)

// A table that is locked even for readers hides nothing else.
func TestStatusIsReadableDuringExclusiveLock(t *testing.T) {
	pgtest.ForEachVersion(t, func(t *testing.T, c *privateserver.Cluster) {
		url := pgtest.CreateShop(t, c)
		r := newTestReader(t, withHistory(planner.GolangMigrate, postgres.Database{URL: ops.Secret(url), Thresholds: minimalThresholds()}))
		if f := findFinding(StatusFindings(readStatus(t, r), minimalThresholds()), LocksTopic); f.Severity != ops.OK {
			t.Errorf("finding before the lock = %+v, want OK", f)
		}
		migration := clustertest.Connect(t, url)
		// a temporary table, which nobody else could read anyway
		pgtest.ExecSQL(t, migration, "CREATE TEMP TABLE own (n int)", "BEGIN", "TRUNCATE own")
		if f := findFinding(StatusFindings(readStatus(t, r), minimalThresholds()), LocksTopic); f.Severity != ops.OK {
			t.Errorf("finding for a temporary table = %+v, want OK", f)
		}
		pgtest.ExecSQL(t, migration, "LOCK TABLE orders IN ACCESS EXCLUSIVE MODE")
		s := readStatus(t, r)
		if all := statusFaults(s); all != nil {
			t.Errorf("faults during the lock = %v, want none", all)
		}
		if v := s.Locks.Value.ExclusiveLocks; len(v) != 1 || v[0].Relation != "public.orders" ||
			v[0].PID != pgtest.BackendPID(migration) {
			t.Errorf("exclusive locks = %+v, want the one on public.orders", v)
		}
		if f := findFinding(StatusFindings(s, s.Thresholds), LocksTopic); f.Severity != ops.Warning {
			t.Errorf("finding = %+v, want a warning", f)
		}
		pgtest.ExecSQL(t, migration, "LOCK TABLE schema_migrations IN ACCESS EXCLUSIVE MODE")
		s = readStatus(t, r)
		if all := statusFaults(s); len(all) != 1 ||
			!strings.HasPrefix(all[0], "migrations: another session locks the migration table") {
			t.Errorf("faults = %v, want only the locked migration table", all)
		}
	})
}

// The reader keeps one connection, so it can answer when the server has no free slot.
func TestKeptConnectionReadsServerWithoutFreeSlots(t *testing.T) {
	pgtest.ForEachVersion(t, func(t *testing.T, c *privateserver.Cluster) {
		url := pgtest.CreateShop(t, c)
		plain := pgtest.CreateRole(t, url, "crowd")
		pgtest.ExecSQL(t, clustertest.Connect(t, url), "GRANT pg_monitor TO crowd")
		r := newTestReader(t, postgres.Database{URL: ops.Secret(plain)})
		full := func() map[string]ops.Severity { // by every report that shows it
			return map[string]ops.Severity{
				"status":      findFinding(StatusFindings(readStatus(t, r), postgres.DefaultThresholds()), ConnectionsTopic).Severity,
				"connections": findFinding(ConnectionFindings(r.Connections(t.Context(), "orders")), ConnectionsTopic).Severity,
				"checklist":   readChecklist(t, r)["Connections and pooler"].Severity,
			}
		}
		if got := full(); !maps.Equal(got, map[string]ops.Severity{"status": ops.OK, "connections": ops.OK, "checklist": ops.OK}) {
			t.Errorf("severities with free slots = %v, want all OK", got)
		}
		var crowd []*pgx.Conn
		for {
			conn, err := pgx.Connect(t.Context(), plain)
			if err != nil {
				if connect.SQLState(err) != pgerrcode.TooManyConnections {
					t.Fatal(err)
				}
				break
			}
			crowd = append(crowd, conn)
		}
		defer func() {
			for _, conn := range crowd {
				_ = conn.Close(context.Background())
			}
		}()
		s := readStatus(t, r)
		if v := s.Connections.Value; statusFaults(s) != nil || v.Used < v.UsableSlots() || v.TopClients[0].User != "crowd" {
			t.Errorf("connections = %+v, faults = %v, want all slots used by crowd and no faults", v, statusFaults(s))
		}
		if got := full(); !maps.Equal(got, map[string]ops.Severity{"status": ops.Critical, "connections": ops.Critical, "checklist": ops.Warning}) {
			t.Errorf("severities without free slots = %v, want critical, and a warning in the checklist", got)
		}
		late := newTestReader(t, postgres.Database{URL: ops.Secret(plain)}).Status(t.Context(), "orders")
		if late.Down == nil || late.Down.Message != "orders has no free connections." {
			t.Errorf("new reader: down = %+v, want no free connections", late.Down)
		}
	})
}

func TestStatusWithoutPgMonitorSuggestsGrants(t *testing.T) {
	pgtest.ForEachVersion(t, func(t *testing.T, c *privateserver.Cluster) {
		url := pgtest.CreateShop(t, c)
		plain := pgtest.CreateRole(t, url, "plain")
		somebody := clustertest.Connect(t, url)
		pgtest.ExecSQL(t, somebody, "BEGIN", "SELECT 'swordfish'")
		s := readStatus(t, newTestReader(t, withHistory(planner.GolangMigrate, postgres.Database{URL: ops.Secret(plain)})))
		if s.Server.Value.SeesAllSessions || s.Connections.Value.Hidden == 0 || s.Activity.Value.Hidden == 0 || s.Statements.Value.Hidden == 0 {
			t.Errorf("got %+v %+v %+v %+v, want hidden sessions and statements",
				s.Server, s.Connections, s.Activity, s.Statements)
		}
		grant := `GRANT pg_monitor TO "plain";`
		for _, f := range StatusFindings(s, postgres.DefaultThresholds()) {
			if slices.Contains([]string{ConnectionsTopic.Title, LongestRunningTopic.Title, IdleInTransactionTopic.Title, StatementsTopic.Title}, f.Title) && (f.Severity != ops.Unknown || f.Fix.Verbatim() != grant) {
				t.Errorf("finding = %+v, want unknown with the GRANT", f)
			}
		}
		if f := s.MigrationHistory.Fault; f == nil || f.Hint != `GRANT SELECT ON "public"."schema_migrations" TO "plain"; or configure migrate_url.` {
			t.Errorf("migration fault = %+v, want the GRANT as its hint", f)
		}
		pgtest.ExecSQL(t, clustertest.Connect(t, url), "GRANT pg_monitor TO plain", "GRANT SELECT ON schema_migrations TO plain")
		s = readStatus(t, newTestReader(t, withHistory(planner.GolangMigrate, postgres.Database{URL: ops.Secret(plain)})))
		if all := statusFaults(s); all != nil || s.Activity.Value.Hidden != 0 || len(historyOf(s).Rows) != 1 {
			t.Errorf("with the grants: faults = %v, activity = %+v, want everything read", all, s.Activity.Value)
		}
	})
}

func TestStatusExplainsMissingPgStatStatements(t *testing.T) {
	testkit.SkipIfShort(t)
	url := pgtest.CreateShop(t, pgtest.TakeServer(t))
	pgtest.ExecSQL(t, clustertest.Connect(t, url), "DROP EXTENSION pg_stat_statements")
	s := readStatus(t, newTestReader(t, postgres.Database{URL: ops.Secret(url)}))
	if f := s.Statements.Fault; f == nil || f.Message != "pg_stat_statements is not installed in this database" || !strings.Contains(f.Hint, "CREATE EXTENSION") {
		t.Errorf("fault = %+v, want that the extension is not installed", f)
	}
	if found := findingsForTopics(s, StatementsTopic); len(found) != 1 || found[0].Severity != ops.NoSeverity {
		t.Errorf("findings = %+v, want one without a severity", found)
	}
	pgtest.ExecSQL(t, clustertest.Connect(t, url), "CREATE SCHEMA \"Ext's\"",
		"CREATE EXTENSION pg_stat_statements SCHEMA \"Ext's\"")
	if s := readStatus(t, newTestReader(t, postgres.Database{URL: ops.Secret(url)})); s.Statements.Fault != nil ||
		s.Statements.Value.TotalTime <= 0 {
		t.Errorf("extension in another schema: statements = %+v, want them read", s.Statements)
	}
}
