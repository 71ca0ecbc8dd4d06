package backends

import (
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/pgtest"
)

// BenchmarkReadBackend reads everything for a plan to end a session while forty others wait for it.
func BenchmarkReadBackend(b *testing.B) {
	c := clustertest.Start(b, map[string]string{"max_connections": "70"})
	url := c.URL("postgres")
	clustertest.Exec(b, url, "CREATE TABLE orders (id int PRIMARY KEY, note text)", "INSERT INTO orders VALUES (1, '')")
	r := newTestSignaller(b, postgres.Database{URL: ops.Secret(url)})
	root := clustertest.Connect(b, url)
	pgtest.ExecSQL(b, root, "BEGIN", "UPDATE orders SET note = 'x' WHERE id = 1")
	for range 40 {
		pgtest.ExecInBackground(b, clustertest.Connect(b, url), "UPDATE orders SET note = 'y' WHERE id = 1")
	}
	waitForBackend(b, r, pgtest.BackendPID(root), func(s Backend) bool { return len(s.Blocked) == 40 })
	for b.Loop() {
		mustReadBackend(b, r, pgtest.BackendPID(root))
	}
}

// BenchmarkTerminate measures the time from reading the session until it has certainly ended.
func BenchmarkTerminate(b *testing.B) {
	url := pgtest.CreateShop(b, pgtest.TakeServer(b))
	r := newTestSignaller(b, postgres.Database{URL: ops.Secret(url)})
	for b.Loop() {
		b.StopTimer()
		conn := clustertest.Connect(b, url)
		pgtest.ExecSQL(b, conn, "BEGIN")
		target := waitForBackend(b, r, pgtest.BackendPID(conn),
			func(s Backend) bool { return s.State == "idle in transaction" }).SignalTarget(TerminateSession)
		b.StartTimer()
		if state, err := r.SignalSession(b.Context(), "orders", target, func() {}); state != SessionEnded || err != nil {
			b.Fatal(state, err)
		}
	}
}
