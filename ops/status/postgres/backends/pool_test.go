package backends

import (
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/pgtest"
)

func TestTerminatingAPoolEndsOnlyItsSessionsThatAreStillIdleInTheSameWay(t *testing.T) {
	testkit.SkipIfShort(t)
	url := pgtest.CreateShop(t, pgtest.TakeServer(t))
	open := func(application, sql string) *pgx.Conn {
		conn := clustertest.Connect(t, url+"&application_name="+application)
		pgtest.ExecSQL(t, conn, sql)
		return conn
	}
	outside, otherClient := open("web", "SELECT"), open("worker", "BEGIN")
	first, second, usedAgain := open("web", "BEGIN"), open("web", "BEGIN"), open("web", "BEGIN")

	leader := open("web", "BEGIN; SELECT pg_advisory_xact_lock(1)")
	listener := open("web", "LISTEN jobs")

	s := newTestSignaller(t, postgres.Database{URL: ops.Secret(url)})
	readPools := func() []postgres.IdlePool { return readStatus(t, s).Activity.Value.IdlePools }
	isComplete := func(pools []postgres.IdlePool) bool { return len(pools) == 1 && len(pools[0].PIDs) == 4 }
	pool := pgtest.PollUntil(t, readPools, isComplete)[0]
	if pool.Size != 6 || pool.SparedCount != 1 || pool.Longest.PID != pgtest.BackendPID(first) {
		t.Fatalf("pool = %+v, want 6 sessions, one spared, and the first as the longest", pool)
	}

	pgtest.ExecSQL(t, usedAgain, "SELECT")
	target := waitForBackend(t, s, pool.Longest.PID, func(b Backend) bool { return len(b.PeersIdleSince) == 2 }).SignalTarget(TerminateSession)
	target.IdleSince = &pool.IdleSince
	_, err := s.SignalSession(t.Context(), "orders", target, func() {})
	testkit.FailOnError(t, err)

	clustertest.WaitUntil(t, "the second session ends", func() bool { return second.Ping(t.Context()) != nil })
	for _, conn := range []*pgx.Conn{outside, otherClient, usedAgain, leader, listener} {
		pgtest.ExecSQL(t, conn, "SELECT")
	}
}
