package backends

import (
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

var purposeAfterStatement = map[string]postgres.Purpose{
	"SELECT pg_try_advisory_lock(42)":                   postgres.AdvisoryHolder,
	"SELECT pg_advisory_lock_shared(1, 2)":              postgres.AdvisoryHolder,
	"LISTEN jobs":                                       postgres.Listener,
	`listen"jobs:insert"; LISTEN "worker";`:             postgres.Listener,
	"/* worker */ -- queue\n Listen aufträge":           postgres.Listener,
	"BEGIN; LISTEN jobs; COMMIT":                        postgres.Listener,
	"UNLISTEN one_of_two":                               postgres.Listener,
	"UNLISTEN *":                                        "",
	"SELECT 'wait; listen to me' AS listen":             "",
	"SELECT pg_advisory_xact_lock(3)":                   "",
	"SELECT pg_advisory_lock(4), pg_advisory_unlock(4)": "",
}

func TestTerminatingAPoolSparesSessionsWithAPurpose(t *testing.T) {
	pgtest.ForEachVersion(t, func(t *testing.T, server *privateserver.Cluster) {
		url := pgtest.CreateShop(t, server)
		s := newTestSignaller(t, postgres.Database{URL: ops.Secret(url)})
		first := pgtest.BackendPID(clustertest.Connect(t, url))
		target := mustReadBackend(t, s, first).SignalTarget(TerminateSession)

		conns := map[string]*pgx.Conn{}
		for statement, want := range purposeAfterStatement {
			conn := clustertest.Connect(t, url)
			pgtest.ExecSQL(t, conn, statement)
			conns[statement] = conn
			if got := mustReadBackend(t, s, pgtest.BackendPID(conn)).Purpose; got != want {
				t.Errorf("%s: purpose = %q, want %q", statement, got, want)
			}
		}

		target.IdleSince = new(time.Now())
		_, err := s.SignalSession(t.Context(), "orders", target, func() {})
		testkit.FailOnError(t, err)

		for statement, conn := range conns {
			if purposeAfterStatement[statement] != "" {
				pgtest.ExecSQL(t, conn, "SELECT")
				continue
			}
			clustertest.WaitUntil(t, "the end after "+statement, func() bool { return conn.Ping(t.Context()) != nil })
		}
	})
}

func TestSignalEndsOnlyThePurposeThatItsPlanNames(t *testing.T) {
	url := pgtest.CreateShop(t, pgtest.TakeServer(t))
	s := newTestSignaller(t, postgres.Database{URL: ops.Secret(url)})
	for _, statement := range []string{"SELECT pg_advisory_lock(1)", "LISTEN jobs"} {
		conn := clustertest.Connect(t, url)
		planned := mustReadBackend(t, s, pgtest.BackendPID(conn)).SignalTarget(TerminateSession)
		pgtest.ExecSQL(t, conn, statement)

		_, err := s.SignalSession(t.Context(), "orders", planned, func() {})
		if err == nil || !strings.Contains(err.Error(), "left it alone") {
			t.Fatalf("%s: got %v, want a refusal", statement, err)
		}
		if isFound, err := sendAsReader(t, s, planned); isFound || err != nil {
			t.Fatalf("%s: the server's own check found the session: %v, %v", statement, isFound, err)
		}

		plannedAgain := mustReadBackend(t, s, planned.PID).SignalTarget(TerminateSession)
		_, err = s.SignalSession(t.Context(), "orders", plannedAgain, func() {})
		testkit.FailOnError(t, err)
	}
}
