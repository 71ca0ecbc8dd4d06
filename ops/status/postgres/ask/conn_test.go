package ask

import (
	"log/slog"
	"os"
	"runtime"
	"sync"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

func TestMain(m *testing.M) { os.Exit(clustertest.Run(m)) }

func addTestDatabase(t *testing.T, url string, suspendsWhenIdle bool) *Database {
	t.Helper()
	client := NewClient(slog.New(slog.DiscardHandler))
	t.Cleanup(client.Close)
	d, err := client.AddDatabase(ConnConfig{
		Options: connect.Options{URL: ops.Secret(url), DisplayName: "orders", URLSetting: "url"}, SuspendsWhenIdle: suspendsWhenIdle,
	}, ConnConfig{})
	if err != nil {
		t.Fatal(err)
	}
	return d
}

// readOne reads one value, and fails if the database is down.
func readOne(t *testing.T, d *Database) {
	t.Helper()
	var got string
	outcome := d.Run(t.Context(), AsReader, []Query{{
		Statements: func(Server) []string { return []string{"SELECT 1"} },
		Store:      func(_ *Conn, answer []byte, _ error) { got = string(answer) },
	}})
	if outcome.Down != nil || got != "1" {
		t.Errorf("got %q, down = %v, want 1", got, outcome.Down)
	}
}

// dbbot closes its connection to a database that is suspended when idle, once inactive.
func TestIdleConnectionToSuspendingDatabaseIsClosed(t *testing.T) {
	t.Parallel()
	d := addTestDatabase(t, clustertest.NewDatabase(t), true)
	readOne(t, d)
	c := d.Reader
	c.closeIfIdle()
	if c.useLock <- struct{}{}; c.session == nil {
		t.Error("the connection was closed just after a read, want it open")
	}
	c.lastUsed = time.Now().Add(-idleConnTimeout)
	<-c.useLock
	c.closeIfIdle()
	if c.useLock <- struct{}{}; c.session != nil {
		t.Error("the idle connection is open, want it closed")
	}
	<-c.useLock
	readOne(t, d)
}

// While one read uses the kept connection, others open spare connections, and free their slots afterwards.
func TestConcurrentReadsUseLimitedSpareConnections(t *testing.T) {
	t.Parallel()
	url := clustertest.NewDatabase(t)
	d := addTestDatabase(t, url, false)
	readOne(t, d)
	if err := d.Reader.acquire(t.Context()); err != nil {
		t.Fatal(err)
	}
	var all sync.WaitGroup
	for range 2 * maxSpareConns {
		all.Go(func() { readOne(t, d) })
	}
	all.Wait()
	d.Reader.release()
	var sessions int
	row := clustertest.Connect(t, url).QueryRow(t.Context(), "SELECT count(*) FROM pg_stat_activity WHERE datname = current_database() AND application_name = 'dbbot'")
	if err := row.Scan(&sessions); err != nil || sessions > 1+maxSpareConns {
		t.Errorf("sessions = %d, %v, want at most %d", sessions, err, 1+maxSpareConns)
	}
}

// If the server has no slot for a spare connection, the read waits for the kept one.
func TestReadWaitsForKeptConnectionIfServerIsFull(t *testing.T) {
	t.Parallel()
	c := clustertest.Start(t, map[string]string{"max_connections": "5", "superuser_reserved_connections": "1"})
	clustertest.Exec(t, c.URL("postgres"), "CREATE ROLE reader LOGIN PASSWORD 'swordfish'")
	url := clustertest.URLForRole(t, c.URL("postgres"), "reader", "swordfish")
	d := addTestDatabase(t, url, false)
	readOne(t, d)
	for range 3 {
		clustertest.Connect(t, url)
	}
	if err := d.Reader.acquire(t.Context()); err != nil {
		t.Fatal(err)
	}
	done := make(chan struct{})
	go func() { readOne(t, d); close(done) }()
	for len(d.spareConns) == maxSpareConns { // the read tries a spare connection
		runtime.Gosched()
	}
	for len(d.spareConns) < maxSpareConns { // and returns it
		runtime.Gosched()
	}
	d.Reader.release()
	<-done
}
