package postgres

import (
	"encoding/json"
	"fmt"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/privateserver"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/pgtest"
)

// readActivityFaults runs all reports on the current activity, and returns the sections that could not be read.
func readActivityFaults(t *testing.T, r *Reader) map[string]string {
	t.Helper()
	a, c, v := r.Activity(t.Context(), "orders"), r.Connections(t.Context(), "orders"), r.VacuumState(t.Context(), "orders")
	p, s := r.Replication(t.Context(), "orders"), r.Settings(t.Context(), "orders")
	faults := map[string]string{}
	for name, fault := range map[string]*ops.Error{
		"activity": a.Down, "activity: activity": a.Activity.Fault, "activity: locks": a.Locks.Fault, "activity: sessions": a.Sessions.Fault, "activity: progress": a.Progress.Fault,
		"connections": c.Down, "connections: connections": c.Connections.Fault, "connections: clients": c.Clients.Fault,
		"vacuum": v.Down, "vacuum: tables": v.Tables.Fault, "vacuum: autovacuum": v.Autovacuum.Fault, "vacuum: freeze": v.Wraparound.Fault, "vacuum: progress": v.Progress.Fault, "vacuum: bloat": v.Bloat.Fault,
		"replication": p.Down, "replication: replication": p.Replication.Fault,
		"replication: subscriptions": p.Subscriptions.Fault, "replication: archiver": p.Archiver.Fault, "replication: unarchived": p.Unarchived.Fault,
		"settings": s.Down, "settings: settings": s.Settings.Fault, "settings: safety": s.Safety.Fault, "settings: files": s.Files.Fault, "settings: size": s.Size.Fault,
	} {
		if fault != nil {
			faults[name] = fault.Message
		}
	}
	return faults
}

// While tables are locked even for readers, a role with pg_monitor can read everything except the configuration files. A role
// without rights can read what the system catalogue shows to everybody.
func TestActivityReportsAreReadableDuringExclusiveLock(t *testing.T) {
	pgtest.ForEachVersion(t, func(t *testing.T, c *privateserver.Cluster) {
		url := pgtest.CreateShop(t, c)
		monitor, plain := pgtest.CreateRole(t, url, "monitor"), pgtest.CreateRole(t, url, "plain_one")
		migration := clustertest.Connect(t, url)
		pgtest.ExecSQL(t, migration, "GRANT pg_monitor TO monitor", "BEGIN", "LOCK TABLE orders IN ACCESS EXCLUSIVE MODE",
			"LOCK TABLE schema_migrations IN ACCESS EXCLUSIVE MODE")
		const hidden = "no permission to read"
		if got := readActivityFaults(t, newTestReader(t, Database{URL: ops.Secret(monitor)})); len(got) != 1 ||
			got["settings: files"] != hidden {
			t.Errorf("faults with pg_monitor = %v, want only the files", got)
		}
		if got := readActivityFaults(t, newTestReader(t, Database{URL: ops.Secret(plain)})); len(got) != 2 ||
			got["settings: files"] != hidden || got["replication: unarchived"] != hidden {
			t.Errorf("faults without rights = %v, want only the files and the unarchived WAL", got)
		}
	})
}

// BenchmarkReadingManySessions decodes and judges the server's answer about two thousand sessions.
func BenchmarkReadingManySessions(b *testing.B) {
	all := make([]map[string]any, 1000) // the server sends a thousand sessions, and only counts the others
	for i := range all {
		all[i] = map[string]any{
			"pid": 4000 + i, "user": "shop", "application": "web", "kind": clientBackend, "state": "active", "wait": "IO", "event": "DataFileRead",
			"transaction_age": 3.5, "query_age": 3.5, "state_age": 3.5, "started": "2026-11-22T08:00:00.123456+00:00", "transaction": "2026-11-22T08:00:00.123456+00:00",
			"query": fmt.Sprintf("SELECT o.id, o.total, c.name FROM orders o JOIN customers c ON c.id = o.customer WHERE o.id = %d AND c.name = 'swordfish' AND o.note LIKE '%%x%%' ORDER BY o.placed DESC LIMIT 50", i),
		}
	}
	answer, err := json.Marshal(map[string]any{"all": 2000, "busy": 2000, "states": map[string]int{"active": 2000}, "longest": all})
	if err != nil {
		b.Fatal(err)
	}
	b.SetBytes(int64(len(answer)))
	for b.Loop() {
		var a ActivityReport
		QueryInto("sessions", &a.Sessions).storeAnswer(nil, answer, nil)
		if len(a.Sessions.Value.Longest) != len(all) || a.Sessions.Fault != nil {
			b.Fatal(a.Sessions.Fault)
		}
	}
}
