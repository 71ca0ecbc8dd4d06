package backends

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/privateserver"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/pgtest"
)

// mustReadBackend reads a session that must exist.
func mustReadBackend(tb testing.TB, r *Signaller, pid int) Backend {
	tb.Helper()
	b, found, err := r.ReadBackend(tb.Context(), "orders", pid)
	if err != nil || !found {
		tb.Fatalf("session %d: found = %v, error = %v, want it found", pid, found, err)
	}
	return b
}

// waitForBackend reads a session until a condition holds.
func waitForBackend(tb testing.TB, r *Signaller, pid int, seen func(Backend) bool) Backend {
	tb.Helper()
	return pgtest.PollUntil(tb, func() Backend { return mustReadBackend(tb, r, pid) }, seen)
}

func TestReadBackendReturnsSessionDetailsAndWaiters(t *testing.T) {
	pgtest.ForEachVersion(t, func(t *testing.T, c *privateserver.Cluster) {
		url := pgtest.CreateShop(t, c)
		app := pgtest.CreateRole(t, url, "shop_app")
		pgtest.ExecSQL(t, clustertest.Connect(t, url), "GRANT SELECT, UPDATE ON orders TO shop_app")
		r := newTestSignaller(t, postgres.Database{URL: ops.Secret(url)})
		idleInTx, behind := clustertest.Connect(t, app+"&application_name=web"), clustertest.Connect(t, url)
		pgtest.ExecSQL(t, idleInTx, "SET TimeZone = 'Asia/Kolkata'", "BEGIN",
			"UPDATE orders SET note = 'the customer''s secret' WHERE id = 1")
		pgtest.ExecInBackground(t, behind, "UPDATE orders SET note = '' WHERE id = 1")
		b := waitForBackend(t, r, pgtest.BackendPID(idleInTx), func(b Backend) bool { return len(b.Blocked) == 1 })
		if !b.InThisDatabase || b.IsDbbot || b.Superuser || !b.MaySignal || b.PreventsWraparound ||
			b.BackendType != "client backend" {
			t.Errorf("backend = %+v, want an ordinary client of this database that may be signalled", b)
		}
		if b.User != "shop_app" || b.Application != "web" || b.ClientAddress == "" || b.State != "idle in transaction" {
			t.Errorf("backend = %+v, want shop_app, web, an address and idle in transaction", b)
		}
		if b.Query != "UPDATE orders SET note = ? WHERE id = ?" {
			t.Errorf("query = %s, want the UPDATE without values", b.Query)
		}
		if b.SessionStart == nil || b.TransactionStart == nil || b.QueryStart == nil || b.StateChange == nil ||
			b.TransactionStart.Before(*b.SessionStart) || b.SessionStart.Location() != time.UTC {
			t.Errorf("times = %v, %v, %v, %v, want all set, in order and in UTC",
				b.SessionStart, b.TransactionStart, b.QueryStart, b.StateChange)
		}
		if b.Blocked[0].PID != pgtest.BackendPID(behind) || b.BlockedFault != nil {
			t.Errorf("blocked = %+v, %v, want session %d", b.Blocked, b.BlockedFault, pgtest.BackendPID(behind))
		}
		if b.SystemID == "" || !strings.HasPrefix(b.Database, "shop_") || b.Role == "" {
			t.Errorf("system, database, role = %q, %q, %q, want all set", b.SystemID, b.Database, b.Role)
		}
		pgtest.ExecSQL(t, idleInTx, "SELECT 1 -- (to prevent wraparound)") // the text alone does not make the session an autovacuum
		if liar := mustReadBackend(t, r, pgtest.BackendPID(idleInTx)); liar.PreventsWraparound ||
			liar.SignalRefusal(TerminateSession) != nil {
			t.Errorf("client with an autovacuum's text = %+v, %v, want no wraparound flag and no refusal",
				liar, liar.SignalRefusal(TerminateSession))
		}
		if again := mustReadBackend(t, r, pgtest.BackendPID(idleInTx)); !again.SessionStart.Equal(*b.SessionStart) ||
			again.SystemID != b.SystemID {
			t.Errorf("first read = %v on %s, second read = %v on %s, want the same",
				b.SessionStart, b.SystemID, again.SessionStart, again.SystemID)
		}
	})
}

func TestReadBackendReportsUnknownPIDOrDatabase(t *testing.T) {
	r := newTestSignaller(t, postgres.Database{URL: ops.Secret(pgtest.CreateShop(t, pgtest.TakeServer(t)))})
	if b, found, err := r.ReadBackend(t.Context(), "orders", 1); found || err != nil {
		t.Errorf("session 1 = %+v, %v, want not found and no error", b, err)
	}
	if _, _, err := r.ReadBackend(t.Context(), "payments", 1); err == nil ||
		err.Error() != `No database called "payments" is configured.` {
		t.Errorf("error = %v, want one for an unknown database", err)
	}
}

func TestReadAndSignalReturnUnavailableIfDatabaseIsDown(t *testing.T) {
	r := newTestSignaller(t, postgres.Database{URL: ops.Secret("postgres://nobody@" + clustertest.UnusedAddress(t) + "/nowhere")})
	_, _, err := r.ReadBackend(t.Context(), "orders", 1)
	marked, ok := errors.AsType[*ops.Error](err)
	if !ok || !errors.Is(err, ops.ErrUnavailable) ||
		marked.Message != "orders is unreachable: nothing listens at the address in its URL." {
		t.Errorf("ReadBackend error = %v, want ErrUnavailable because nothing listens", err)
	}
	state, err := r.SignalSession(t.Context(), "orders", SignalTarget{PID: 1},
		func() { t.Error("onSent was called, want no signal") })
	if state != "" || !errors.Is(err, ops.ErrUnavailable) || errors.Is(err, ops.ErrOutcomeUnclear) {
		t.Errorf("SignalSession = %q, %v, want no state and ErrUnavailable", state, err)
	}
}

// One round trip reads everything for the plan.
func TestReadBackendTakesOneRoundTrip(t *testing.T) {
	url := pgtest.CreateShop(t, pgtest.TakeServer(t))
	r := newTestSignaller(t, postgres.Database{URL: ops.Secret(url)})
	roundTrips := pgtest.CountRoundTrips(connsOf(r).Reader.Driver)
	other := clustertest.Connect(t, url)
	mustReadBackend(t, r, pgtest.BackendPID(other)) // connects
	before := roundTrips.Load()
	mustReadBackend(t, r, pgtest.BackendPID(other))
	if n := roundTrips.Load() - before; n != 1 {
		t.Errorf("round trips = %d, want 1", n)
	}
}

// Forty sessions wait for one session. Each is counted once, whatever the order in which they wait.
func TestTerminatingBlockerFreesFortyWaiters(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	c := clustertest.Start(t, map[string]string{"max_connections": "70"})
	url := c.URL("postgres")
	clustertest.Exec(t, url, "CREATE TABLE orders (id int PRIMARY KEY, note text)", "INSERT INTO orders VALUES (1, '')")
	r := newTestSignaller(t, postgres.Database{URL: ops.Secret(url)})
	root := clustertest.Connect(t, url)
	pgtest.ExecSQL(t, root, "BEGIN", "UPDATE orders SET note = 'x' WHERE id = 1")
	for range 40 {
		pgtest.ExecInBackground(t, clustertest.Connect(t, url), "UPDATE orders SET note = 'y' WHERE id = 1")
	}
	b := waitForBackend(t, r, pgtest.BackendPID(root), func(b Backend) bool { return len(b.Blocked) == 40 })
	seen := map[int]bool{}
	for _, w := range b.Blocked {
		seen[w.PID] = true
	}
	if len(seen) != 40 || seen[pgtest.BackendPID(root)] {
		t.Errorf("blocked sessions = %v, want 40 different ones without the blocker", seen)
	}
	if state, err := r.SignalSession(t.Context(), "orders", b.SignalTarget(TerminateSession),
		func() {}); state != SessionEnded || err != nil {
		t.Errorf("SignalSession = %s, %v, want SessionEnded", state, err)
	}
	waitForStatus(t, r, func(s postgres.Status) bool { return s.Locks.Value.WaitingSessions == 0 })
}

func TestSignalRefusalExplainsEachUnsuitableSession(t *testing.T) {
	fine := Backend{PID: 42, InThisDatabase: true, BackendType: "client backend", State: "active", MaySignal: true, SessionStart: new(time.Now()), Role: "dbbot"}
	tests := map[string]struct {
		change        func(*Backend)
		message, hint string
	}{
		"another database": {func(b *Backend) { b.InThisDatabase = false }, "Session 42 is not connected to this database.", "Name the database"},
		"dbbot's own":      {func(b *Backend) { b.IsDbbot = true }, "Session 42 is dbbot's own.", "Cancel button"},
		"parallel worker":  {func(b *Backend) { b.BackendType, b.LeaderPID = "parallel worker", 7 }, "Session 42 is a worker of session 7.", "Name session 7 instead"},
		"replica":          {func(b *Backend) { b.BackendType = "walsender" }, "Session 42 sends WAL to a replica.", "at the other end"},
		"wraparound":       {func(b *Backend) { b.BackendType, b.PreventsWraparound = "autovacuum worker", true }, "Session 42 is an autovacuum that prevents transaction id wraparound.", "Let it finish"},
		"autovacuum": {
			func(b *Backend) { b.BackendType, b.MaySignal, b.Superuser = "autovacuum worker", false, true },
			`Session 42 is an autovacuum, and dbbot's role "dbbot" is not a superuser.`, "stops by itself",
		},
		"server process":    {func(b *Backend) { b.BackendType = "checkpointer" }, "Session 42 is part of the server: checkpointer.", "only end client sessions"},
		"superuser":         {func(b *Backend) { b.MaySignal, b.Superuser = false, true }, `Session 42 belongs to a superuser, and dbbot's role "dbbot" is not one.`, "SELECT pg_cancel_backend(42);"},
		"no right":          {func(b *Backend) { b.MaySignal = false }, `dbbot's role "dbbot" has no permission to end sessions of other roles.`, `GRANT pg_signal_backend TO "dbbot";`},
		"hidden start time": {func(b *Backend) { b.SessionStart = nil }, `dbbot's role "dbbot" cannot see enough of Session 42 to identify it safely.`, `GRANT pg_monitor TO "dbbot";`},
		"idle":              {func(b *Backend) { b.State = "idle in transaction" }, "Session 42 is not running a query now.", "/db terminate 42"},
	}
	for name, test := range tests {
		b := fine
		test.change(&b)
		got := b.SignalRefusal(CancelQuery)
		if got == nil || got.Message != test.message || !strings.Contains(got.Hint, test.hint) {
			t.Errorf("%s: refusal = %+v, want %q with hint %q", name, got, test.message, test.hint)
		}
	}
	idle := fine
	idle.State = "idle"
	vacuum := fine
	vacuum.BackendType = "autovacuum worker"
	if fine.SignalRefusal(CancelQuery) != nil || idle.SignalRefusal(TerminateSession) != nil ||
		vacuum.SignalRefusal(CancelQuery) != nil {
		t.Error("an active client, idle client or autovacuum is refused, want all accepted")
	}
}

// dbbot and PostgreSQL agree on which role may signal which session.
func TestSignalPermissionsMatchPostgreSQL(t *testing.T) {
	pgtest.ForEachVersion(t, func(t *testing.T, c *privateserver.Cluster) {
		url := pgtest.CreateShop(t, c)
		monitor, app := pgtest.CreateRole(t, url, "may_monitor"), pgtest.CreateRole(t, url, "may_app")
		pgtest.ExecSQL(t, clustertest.Connect(t, url), "GRANT pg_monitor TO may_monitor")
		r := newTestSignaller(t, postgres.Database{URL: ops.Secret(monitor)})
		theirs, supers, ours := clustertest.Connect(t, app), clustertest.Connect(t, url), clustertest.Connect(t, monitor)

		refused := func(conn *pgx.Conn, want string) {
			t.Helper()
			b := mustReadBackend(t, r, pgtest.BackendPID(conn))
			got := b.SignalRefusal(TerminateSession)
			if got == nil || got.Message != want {
				t.Errorf("got %+v, want %s", got, want)
			}
			if message := fmt.Sprint(clustertest.Connect(t, monitor).QueryRow(context.Background(), "SELECT pg_terminate_backend($1)", pgtest.BackendPID(conn)).Scan(new(bool))); !strings.Contains(message, "42501") {
				t.Errorf("pg_terminate_backend error = %s, want SQLSTATE 42501", message)
			}
		}
		refused(theirs, `dbbot's role "may_monitor" has no permission to end sessions of other roles.`)
		refused(supers, `Session `+strconv.Itoa(pgtest.BackendPID(supers))+` belongs to a superuser, and dbbot's role "may_monitor" is not one.`)
		if got := mustReadBackend(t, r, pgtest.BackendPID(ours)).SignalRefusal(TerminateSession); got != nil {
			t.Errorf("refusal for a session of the same role = %+v, want nil", got)
		}
		pgtest.ExecSQL(t, clustertest.Connect(t, url), "GRANT pg_signal_backend TO may_monitor")
		refused(supers, `Session `+strconv.Itoa(pgtest.BackendPID(supers))+` belongs to a superuser, and dbbot's role "may_monitor" is not one.`)
		b := mustReadBackend(t, r, pgtest.BackendPID(theirs))
		if got := b.SignalRefusal(TerminateSession); got != nil {
			t.Fatalf("refusal with pg_signal_backend = %+v, want nil", got)
		}
		if state, err := r.SignalSession(t.Context(), "orders", b.SignalTarget(TerminateSession),
			func() {}); state != SessionEnded || err != nil {
			t.Errorf("SignalSession = %s, %v, want SessionEnded", state, err)
		}
	})
}

// Without pg_monitor, dbbot cannot see other roles' sessions, so it cannot be sure which session a pid belongs to.
func TestSignalIsRefusedWithoutPgMonitor(t *testing.T) {
	url := pgtest.CreateShop(t, pgtest.TakeServer(t))
	blind, app := pgtest.CreateRole(t, url, "blind"), pgtest.CreateRole(t, url, "seen_app")
	pgtest.ExecSQL(t, clustertest.Connect(t, url), "GRANT pg_signal_backend TO blind")
	r := newTestSignaller(t, postgres.Database{URL: ops.Secret(blind)})
	b := mustReadBackend(t, r, pgtest.BackendPID(clustertest.Connect(t, app)))
	if got := b.SignalRefusal(TerminateSession); got == nil || got.Hint != `GRANT pg_monitor TO "blind";` {
		t.Errorf("refusal = %+v for %+v, want the GRANT of pg_monitor", got, b)
	}
}

// If the role of url may not signal a session, dbbot uses migrate_url. Both read the same plan.
func TestSignalFallsBackToMigrateURL(t *testing.T) {
	url := pgtest.CreateShop(t, pgtest.TakeServer(t))
	monitor, app := pgtest.CreateRole(t, url, "watcher"), pgtest.CreateRole(t, url, "shop_owner")
	pgtest.ExecSQL(t, clustertest.Connect(t, url), "GRANT pg_monitor TO watcher")
	theirs, supers := clustertest.Connect(t, app), clustertest.Connect(t, url)
	r := newTestSignaller(t, postgres.Database{URL: ops.Secret(monitor), MigrateURL: ops.Secret(app)})
	b := mustReadBackend(t, r, pgtest.BackendPID(theirs))
	if got := b.SignalRefusal(TerminateSession); got != nil || b.Role != "shop_owner" {
		t.Fatalf("refusal = %+v as %s, want nil as shop_owner", got, b.Role)
	}
	if got := mustReadBackend(t, r, pgtest.BackendPID(supers)).SignalRefusal(TerminateSession); got == nil ||
		!strings.Contains(got.Message, `role "watcher" is not one`) {
		t.Errorf("refusal for a superuser's session = %+v, want one that names watcher", got)
	}
	if state, err := r.SignalSession(t.Context(), "orders", b.SignalTarget(TerminateSession),
		func() {}); state != SessionEnded || err != nil {
		t.Errorf("SignalSession = %s, %v, want SessionEnded", state, err)
	}
	able := newTestSignaller(t, postgres.Database{URL: ops.Secret(url), MigrateURL: ops.Secret(app)})
	if got := mustReadBackend(t, able, pgtest.BackendPID(supers)).SignalRefusal(TerminateSession); got != nil ||
		connsOf(able).Owner.Session() != nil {
		t.Errorf("refusal = %+v, want nil and no connection to migrate_url", got)
	}
}
