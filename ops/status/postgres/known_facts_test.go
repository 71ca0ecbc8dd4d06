package postgres

import (
	"fmt"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/pgtest"
)

func TestServerSendsKnownFactsOnlyOnceButEveryChange(t *testing.T) {
	url := pgtest.CreateShop(t, pgtest.TakeServer(t))
	clustertest.Exec(t, url, "CREATE SCHEMA drizzle", `CREATE TABLE drizzle.__drizzle_migrations AS
		SELECT n AS id, md5(n::text) AS hash, n::bigint AS created_at FROM generate_series(1, 500) n`)
	var traffic strings.Builder
	for n := range 500 {
		fmt.Fprintf(&traffic, "SELECT 1%s;", strings.Repeat(", 1", n))
	}
	clustertest.Exec(t, url, traffic.String())

	network := clustertest.NewNetwork(t, url, 0)
	r := newTestReader(t, withHistory(planner.Drizzle, Database{URL: ops.Secret(network.URL)}))
	first := readStatus(t, r)
	readStatus(t, r) // prepares the statements
	clustertest.Exec(t, url, traffic.String())

	before := network.ServerBytes()
	next := readStatus(t, r)
	if bytes := network.ServerBytes() - before; bytes > 18_000 || len(historyOf(next).Rows) != 500 {
		t.Errorf("got %d migrations in %d bytes, want 500 in at most 18,000", len(historyOf(next).Rows), bytes)
	}

	calledAgain := 0
	for id, calls := range first.Statements.Value.Calls {
		if next.Statements.Value.Calls[id] == calls+1 {
			calledAgain++
		}
	}
	if calledAgain < 500 {
		t.Errorf("%d statements have one more call, want 500", calledAgain)
	}

	clustertest.Exec(t, url, "DELETE FROM drizzle.__drizzle_migrations WHERE id = 7")
	if rows := historyOf(readStatus(t, r)).Rows; len(rows) != 499 {
		t.Errorf("got %d migrations, want 499", len(rows))
	}
}
