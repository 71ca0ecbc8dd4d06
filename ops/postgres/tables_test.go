package postgres

import (
	"slices"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/postgres/privateserver"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/pgtest"
)

// An index that is being built is not invalid. A person who followed that advice would build it twice.
func TestTableReportDoesNotShowIndexBeingBuiltAsInvalid(t *testing.T) {
	pgtest.ForEachVersion(t, func(t *testing.T, c *privateserver.Cluster) {
		url := pgtest.CreateShop(t, c)
		r := newTestReader(t, Database{URL: ops.Secret(url)})
		writer, builder := clustertest.Connect(t, url), clustertest.Connect(t, url)
		pgtest.ExecSQL(t, writer, "BEGIN", "INSERT INTO orders VALUES (-1)")
		pgtest.ExecInBackground(t, builder, "CREATE INDEX CONCURRENTLY orders_note ON orders (note)")
		waitForStatus(t, r, func(s Status) bool { return s.Locks.Value.WaitingSessions == 1 })
		found := r.Table(t.Context(), "orders", "orders").Lookup.Value
		at := slices.IndexFunc(found.Indexes, func(i TableIndex) bool { return i.Name == "public.orders_note" })
		if at < 0 || found.Indexes[at].Valid || !found.Indexes[at].Building {
			t.Errorf("indexes = %+v, want public.orders_note as being built", found.Indexes)
		}
		if slices.ContainsFunc(found.Findings(), func(f ops.Finding) bool { return f.Title == "Invalid index" }) {
			t.Errorf("findings = %+v, want no invalid index", found.Findings())
		}
		pgtest.ExecSQL(t, writer, "ROLLBACK")
	})
}
