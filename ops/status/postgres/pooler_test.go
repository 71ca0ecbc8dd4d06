package postgres

import (
	"context"
	"net/url"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/status/postgres/ask"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/pgtest"
)

// A transaction pooler can run each transaction in another session. A status is one transaction, and leaves nothing behind in
// the session.
func TestStatusWorksThroughPoolerAndLeavesNoSessionState(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	through, past := pgtest.StartPooler(t)
	r := newTestReader(t, withHistory(planner.GolangMigrate, Database{URL: ops.Secret(through)}))
	roundTrips := pgtest.CountRoundTrips(r.databases["orders"].conns.Reader.Driver)
	readStatus(t, r) // connects
	before := roundTrips.Load()
	s := readStatus(t, r)
	if got := roundTrips.Load() - before; got != 1 {
		t.Errorf("round trips = %d, want 1", got)
	}
	if all := statusFaults(s); all != nil || !s.Server.Value.Pooled || s.Server.Value.User != "pooled" ||
		!s.Server.Value.SeesAllSessions {
		t.Errorf("server = %+v, faults = %v, want a pooled monitor and no faults", s.Server, all)
	}

	var askers sync.WaitGroup
	for range 4 { // more than the pool has connections
		own := newTestReader(t, withHistory(planner.GolangMigrate, Database{URL: ops.Secret(through)}))
		askers.Go(func() {
			for range 3 {
				for _, r := range []*Reader{own, r} { // a reader of its own, and one that all share
					s := r.Status(context.Background(), "orders")
					if slices.ContainsFunc(statusFaults(s),
						func(message string) bool { return strings.Contains(message, ask.NotReadError().Message) }) {
						continue // the pool has only two connections, so on a busy machine some reads time out
					}
					if all := statusFaults(s); s.Down != nil || all != nil || !s.Server.Value.Pooled {
						t.Errorf("down = %+v, server = %+v, faults = %v, want a complete pooled status",
							s.Down, s.Server, all)
					}
				}
			}
		})
	}
	askers.Wait()
	for place, why := range faultsByPath(readAllReports(t.Context(), r)) {
		if faultsWithMonitor[place] == "" {
			t.Errorf("%s has the fault %s, want it read", place, why)
		}
	}

	if others, fresh := readSessionSettings(t, through), readSessionSettings(t, past); others != fresh {
		t.Errorf("settings of the pool's next client = %s, want %s", others, fresh)
	}
}

// readSessionSettings returns the settings of a session that a status changes for its transaction.
func readSessionSettings(t *testing.T, databaseURL string) (all string) {
	t.Helper()
	conn := clustertest.Connect(t, databaseURL+"&default_query_exec_mode=exec")
	if err := conn.QueryRow(t.Context(), `SELECT concat_ws(', ', current_setting('statement_timeout'), current_setting('lock_timeout'),
		current_setting('idle_in_transaction_session_timeout'), current_setting('search_path'), current_setting('jit'), current_setting('quote_all_identifiers'),
		current_setting('transaction_read_only'), (SELECT count(*) FROM pg_prepared_statements WHERE NOT from_sql AND name <> ''))`).Scan(&all); err != nil {
		t.Fatal(err)
	}
	return all
}

// PgBouncer up to 1.18 has one SQLSTATE for all refusals, even for those of the server.
func TestPoolerRefusalsAreExplained(t *testing.T) {
	t.Parallel()
	testkit.SkipIfShort(t)
	through, _ := pgtest.StartPooler(t)
	named := func(database string) string {
		u := pgtest.Must(url.Parse(through))
		u.Path = "/" + database
		return u.String()
	}
	for name, test := range map[string]struct{ url, message string }{
		"wrong password":             {clustertest.URLForRole(t, through, "pooled", "catfish"), "orders refused dbbot's password."},
		"role unknown to the pooler": {clustertest.URLForRole(t, through, "nobody_here", "swordfish"), "orders refused dbbot's password."},
		"role unknown to the server": {clustertest.URLForRole(t, through, "stranger", "swordfish"), "orders refused dbbot's password."},
		"no such database":           {named("nonesuch"), "orders has no database of the configured name."},
		"gone from the server":       {named("gone"), "orders has no database of the configured name."},
	} {
		t.Run(name, func(t *testing.T) {
			down := newTestReader(t, Database{URL: ops.Secret(test.url)}).Status(t.Context(), "orders").Down
			if down == nil || down.Message != test.message {
				t.Errorf("down = %+v, cause = %v, want %q", down, down.Cause, test.message)
			}
		})
	}

	// Both connections of the pool are in use, so PgBouncer does not answer.
	for range 2 {
		pgtest.ExecSQL(t, clustertest.Connect(t, through+"&default_query_exec_mode=exec"), "BEGIN", "SELECT 1")
	}
	down := newTestReader(t, Database{URL: ops.Secret(through)}).Status(t.Context(), "orders").Down
	if down == nil || down.Message != "orders does not answer." || !strings.Contains(down.Hint, "pooler") {
		t.Errorf("full pool: down = %+v, want no answer, with a hint about the pooler", down)
	}
}
