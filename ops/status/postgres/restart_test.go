package postgres

import (
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/privateserver"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/pgtest"
)

// After a restart of the server, the next read works although dbbot has kept a connection.
func TestStatusReconnectsAfterRestartAndCrash(t *testing.T) {
	testkit.SkipIfShort(t)
	pgtest.ForEachVersion(t, func(t *testing.T, c *privateserver.Cluster) {
		s := pgtest.NewRestartableServer(t, c)
		stop := s.Start(t)
		r := newTestReader(t, Database{URL: ops.Secret(s.URL())})
		first := readStatus(t, r)

		stop()
		stop = s.Start(t)
		if second := readStatus(t, r); second.Server.Value.BackendPID == first.Server.Value.BackendPID {
			t.Errorf("server after a restart = %+v, want a new backend pid", second.Server)
		}

		stop()
		if down := r.Status(t.Context(), "orders").Down; down == nil || down.Message != "orders is unreachable: nothing listens at the address in its URL." {
			t.Errorf("stopped server: down = %+v, want that nothing listens", down)
		}
		s.Start(t)
		readStatus(t, r)

		pgtest.CrashServer(t, s.URL())
		readStatus(t, r)
	})
}
