package postgres

import (
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/pgtest"
)

func TestStatusChecksSequencesHourlyUnlessTheyHaveAProblem(t *testing.T) {
	url := pgtest.CreateShop(t, pgtest.TakeServer(t))
	r := newTestReader(t, Database{URL: ops.Secret(url)})
	expectBehind := func(when string, want int) {
		t.Helper()
		if got := readStatus(t, r).LatentRisks.NextIDs; got.Fault != nil || got.Value.Count != want {
			t.Errorf("%s: sequences behind their table = %+v, want %d", when, got, want)
		}
	}
	const fallBehind, catchUp = "SELECT setval('item_id_seq', 1)", "SELECT setval('item_id_seq', 2)"

	clustertest.Exec(t, url, "CREATE TABLE item (id serial PRIMARY KEY)", "INSERT INTO item VALUES (DEFAULT), (DEFAULT)")
	expectBehind("at first", 0)
	clustertest.Exec(t, url, fallBehind)
	expectBehind("within the hour", 0)

	checks := &r.databases["orders"].sequenceChecks
	checks.checkedAt = checks.checkedAt.Add(-sequenceCheckInterval)
	expectBehind("after an hour", 1)
	clustertest.Exec(t, url, catchUp)
	expectBehind("after the fix", 0)

	clustertest.Exec(t, url, fallBehind)
	r.Readiness(t.Context(), "orders")
	expectBehind("after the checklist has found it", 1)
}
