package postgres

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/pg/privateserver"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/pgtest"
	"github.com/dbbot/dbbot/ops/testkit/proxytest"
)

// On an open connection, every report takes one round trip. Only the report on slow statements needs another one, for the
// texts that it shows.
func TestEachReportTakesOneRoundTrip(t *testing.T) {
	testkit.SkipIfShort(t)
	pgtest.ForEachVersion(t, func(t *testing.T, c *privateserver.Cluster) {
		r := newTestReader(t, withHistory(planner.GolangMigrate, Database{URL: ops.Secret(pgtest.CreateShop(t, c))}))
		roundTrips := pgtest.CountRoundTrips(r.databases["orders"].conns.Reader.Driver)
		for _, q := range allReports {
			q.ask(t.Context(), r) // the first read prepares the statements
			before, want := roundTrips.Load(), int64(1)
			if q.name == "slow" {
				want = 2
			}
			if unread := reportFaults(q.ask(t.Context(), r)); unread != nil {
				t.Errorf("%s: faults = %v, want none", q.name, unread)
			}
			if got := roundTrips.Load() - before; got != want {
				t.Errorf("%s: round trips = %d, want %d", q.name, got, want)
			}
		}
	})
}

// A server accepts connections but does not answer.
const silenceToxic = `{"name": "silence", "type": "timeout", "stream": "downstream", "attributes": {"timeout": 0}}`

func TestStatusShowsSilentServerAsDownUntilItAnswersAgain(t *testing.T) {
	testkit.SkipIfShort(t)
	c := pgtest.TakeServer(t)
	p := proxytest.Start(t, c.URL("postgres"))
	r := newTestReader(t, Database{URL: ops.Secret(p.URLThrough(pgtest.CreateShop(t, c))), AnswerTimeout: shortAnswerTimeout})
	readStatus(t, r)
	p.AddToxic(silenceToxic)
	s := r.Status(t.Context(), "orders")
	if s.Down == nil || s.Down.Message != "orders does not answer." {
		t.Fatalf("down = %+v, want that the server does not answer", s.Down)
	}
	all := slices.Concat(failedSections(s), reportFaults(s.LatentRisks), reportFaults(s.LatentRisks.Archiving))
	if s.BusySessions.Fault != nil {
		all = append(all, "busy sessions")
	}
	if len(all) != len(r.databases["orders"].statusQueries) {
		t.Errorf("faults = %v, want one for each query", all)
	}
	fresh := newTestReader(t, Database{URL: ops.Secret(p.URLThrough(c.URL("postgres"))), AnswerTimeout: shortAnswerTimeout})
	if s := fresh.Status(t.Context(), "orders"); s.Down == nil || s.Down.Message != "orders does not answer." {
		t.Errorf("down = %+v, want that the server does not answer", s.Down)
	}
	if err := p.Toxics.RemoveToxic(t.Context(), "silence"); err != nil {
		t.Fatal(err)
	}
	for s.Down != nil { // the running read must time out first
		s = r.Status(t.Context(), "orders")
	}
	if all := statusFaults(s); all != nil {
		t.Errorf("faults after the server answers again = %v, want none", all)
	}
}

// If a server stops answering, dbbot says so, keeps what it has read, and says that the rest is missing.
func TestStatusKeepsPartialResultsIfServerStopsAnswering(t *testing.T) {
	testkit.SkipIfShort(t)
	databaseURL := pgtest.CreateShop(t, pgtest.TakeServer(t))
	r := newTestReader(t, Database{URL: ops.Secret(databaseURL), AnswerTimeout: shortAnswerTimeout})
	pgtest.WrapConnections(r.databases["orders"].conns.Reader.Driver,
		func(conn net.Conn) net.Conn { return &markerConn{Conn: conn} })
	readStatus(t, r)

	injectPreludes(r, map[string]string{"tables": "SELECT " + ops.QuoteLiteral(silenceMarker)})
	s := r.Status(t.Context(), "orders")
	if s.Down == nil || s.Down.Message != "orders stopped answering." {
		t.Fatalf("down = %+v, want that the server stopped answering", s.Down)
	}
	got := failedSections(s)
	if !slices.Contains(got, "size") || slices.Contains(got, "server") {
		t.Errorf("faults = %v, want size but not server", statusFaults(s))
	}
	if s.Size.Fault.Message != "not read in time" {
		t.Errorf("fault of the last section = %s, want \"not read in time\"", s.Size.Fault.Message)
	}
}

const silenceMarker = "silent from here"

// markerConn passes on the bytes of the server until a value is silenceMarker, and then nothing more.
type markerConn struct {
	net.Conn
	received []byte
}

func (m *markerConn) Read(b []byte) (int, error) {
	// The length before the value tells it from the text of its statement, which a status may read too.
	value := append([]byte{byte(len(silenceMarker))}, silenceMarker...)
	for {
		n, err := m.Conn.Read(b)
		start := len(m.received)
		m.received = append(m.received, b[:n]...)
		if end := bytes.Index(m.received, value); end >= 0 {
			n = max(0, end-start)
		}
		if n > 0 || err != nil {
			return n, err
		}
	}
}

// If the network has dropped a kept connection, the same read opens a new one.
func TestStatusReconnectsAfterNetworkDropsConnection(t *testing.T) {
	r := newTestReader(t, Database{URL: ops.Secret(pgtest.CreateShop(t, pgtest.TakeServer(t))), AnswerTimeout: shortAnswerTimeout})
	var first sync.Once
	var deaf *silencedConn
	pgtest.WrapConnections(r.databases["orders"].conns.Reader.Driver, func(conn net.Conn) net.Conn {
		first.Do(func() { deaf = &silencedConn{Conn: conn}; conn = deaf })
		return conn
	})
	before := readStatus(t, r).Server.Value.BackendPID
	deaf.mute.Store(true)
	if after := readStatus(t, r).Server.Value.BackendPID; after == before {
		t.Error("the backend pid is unchanged, want a new connection")
	}
}

// silencedConn accepts everything that is written, but never returns any data.
type silencedConn struct {
	net.Conn
	mute atomic.Bool
}

func (s *silencedConn) Write(b []byte) (int, error) {
	if s.mute.Load() {
		return len(b), nil
	}
	return s.Conn.Write(b)
}

// If the server has ended the kept session, the same read opens a new one.
func TestStatusReconnectsAfterSessionIsTerminated(t *testing.T) {
	databaseURL := pgtest.CreateShop(t, pgtest.TakeServer(t))
	r := newTestReader(t, Database{URL: ops.Secret(databaseURL)})
	before := readStatus(t, r).Server.Value.BackendPID
	if _, err := clustertest.Connect(t, databaseURL).Exec(t.Context(), "SELECT pg_terminate_backend($1, 10000)", before); err != nil {
		t.Fatal(err)
	}
	if after := readStatus(t, r).Server.Value.BackendPID; after == before {
		t.Error("the backend pid is unchanged, want a new connection")
	}
}

// Everybody who asks during a status read joins it. Nobody is affected if one of them leaves early.
func TestConcurrentStatusCallsShareOneRead(t *testing.T) {
	databaseURL := pgtest.CreateShop(t, pgtest.TakeServer(t))
	r := newTestReader(t, Database{URL: ops.Secret(databaseURL)})
	readStatus(t, r)
	holder := clustertest.Connect(t, databaseURL)
	pgtest.ExecSQL(t, holder, "SELECT pg_advisory_lock(1)")
	// waits until lock_timeout, which is long enough for others to join
	injectPreludes(r, map[string]string{"size": "SELECT pg_advisory_lock_shared(1)"})

	var readers sync.WaitGroup
	var started atomic.Int64
	seen := make([]Status, 20)
	for i := range seen {
		readers.Go(func() {
			started.Add(1)
			seen[i] = r.Status(context.Background(), "orders")
		})
	}
	impatient, cancel := context.WithCancel(t.Context())
	cancel()
	for started.Load() == 0 {
	}
	if s := r.Status(impatient, "orders"); s.Took <= 0 {
		t.Errorf("status for a cancelled caller = %+v, want a duration", s)
	}
	readers.Wait()
	at := map[int64]bool{}
	for _, s := range seen {
		at[s.At.UnixNano()] = true
		if len(statusFaults(s)) != 1 {
			t.Errorf("faults = %v, want 1", statusFaults(s))
		}
	}
	if len(at) > 2 { // some may have come after the first read had ended
		t.Errorf("20 parallel calls made %d reads, want at most 2", len(at))
	}
	r.StatusTTL = time.Minute
	if first, second := readStatus(t, r), readStatus(t, r); first.At != second.At {
		t.Error("the status was read again within its TTL, want the cached one")
	}

	cached, fresh := readStatus(t, r), r.FreshStatus(t.Context(), "orders")
	if fresh.At.Equal(cached.At) {
		t.Error("FreshStatus returned the cached status, want a new read")
	}
	if next := readStatus(t, r); !next.At.Equal(fresh.At) {
		t.Errorf("the next status is from %v, want the fresh one from %v", next.At, fresh.At)
	}
}

// The memory for the messages of a server is limited. A server that exceeds the limit loses its connection, and what was read
// before stays.
func TestOversizedMessageClosesConnectionButKeepsEarlierSections(t *testing.T) {
	r := newTestReader(t, Database{URL: ops.Secret(pgtest.CreateShop(t, pgtest.TakeServer(t)))})
	before := readStatus(t, r).Server.Value.BackendPID
	injectPreludes(r, map[string]string{"tables": fmt.Sprintf("SELECT repeat('x', %d)", 4<<20)})
	s := readStatus(t, r)
	if got := failedSections(s); !slices.Equal(got, []string{"size", "tables"}) ||
		s.Size.Fault.Message != "not read: the connection was lost" {
		t.Errorf("faults = %v, want size and tables, with a lost connection", statusFaults(s))
	}
	injectPreludes(r, map[string]string{"tables": "SELECT 1"})
	if s := readStatus(t, r); statusFaults(s) != nil || s.Server.Value.BackendPID == before {
		t.Errorf("faults of the next read = %v, want none, on a new connection", statusFaults(s))
	}
}

// Closing the reader cancels its reads. That is no error, so it is not logged.
func TestClosingReaderLogsNoError(t *testing.T) {
	c := pgtest.TakeServer(t)
	p := proxytest.Start(t, c.URL("postgres"))
	r := newTestReader(t, Database{URL: ops.Secret(p.URLThrough(pgtest.CreateShop(t, c)))})
	var log strings.Builder
	r.databases["orders"].conns.Log = slog.New(slog.NewTextHandler(&log, nil))
	p.AddToxic(silenceToxic)
	gone, leave := context.WithCancel(t.Context())
	leave()
	r.Status(gone, "orders") // begins a read, but does not wait for it
	r.Close()
	if log.Len() > 0 {
		t.Errorf("log = %s, want it empty", log.String())
	}

	refused := newTestReader(t, Database{URL: ops.Secret("postgres://bot@" + clustertest.UnusedAddress(t) + "/orders")})
	refused.databases["orders"].conns.Log = slog.New(slog.NewTextHandler(&log, nil))
	refused.Status(t.Context(), "orders")
	if !strings.Contains(log.String(), "database not read") {
		t.Errorf("log = %s, want \"database not read\"", log.String())
	}
}

// haltingConn passes on the first bytes of the server, and then nothing more.
type haltingConn struct {
	net.Conn
	remaining int
}

func (h *haltingConn) Read(b []byte) (int, error) {
	for {
		n, err := h.Conn.Read(b)
		n = min(n, h.remaining)
		h.remaining -= n
		if n > 0 || err != nil {
			return n, err
		}
	}
}

// A server that answers only the first queries is down. Its first facts are no status.
func TestServerThatAnswersOnlyFirstQueriesIsDown(t *testing.T) {
	testkit.SkipIfShort(t)
	r := newTestReader(t, Database{URL: ops.Secret(pgtest.CreateShop(t, pgtest.TakeServer(t))), AnswerTimeout: shortAnswerTimeout})
	pgtest.WrapConnections(r.databases["orders"].conns.Reader.Driver,
		func(conn net.Conn) net.Conn { return &haltingConn{Conn: conn, remaining: 3000} })
	if s := r.Status(t.Context(), "orders"); s.Down == nil || !strings.HasPrefix(s.Down.Message, "orders stopped answering") {
		t.Errorf("down = %+v, server = %+v, want that it stopped answering", s.Down, s.Server)
	}
}
