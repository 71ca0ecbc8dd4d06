package rehearse

import (
	"testing"

	"github.com/dbbot/dbbot/ops/pg/archive"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

func TestRefusedEntryLeavesOthersOfItsBatch(t *testing.T) {
	t.Parallel()
	for _, refused := range []string{"CREATE TABLE x (a nothing);", "CREATE TABEL x ();", "CREATE TABLE x (); SELECT 1 / 0;"} {
		url := clustertest.NewDatabase(t)
		entries := []*archive.Entry{
			{CreateSQL: "CREATE TABLE a (); -- comment"},
			{CreateSQL: refused},
			{CreateSQL: "CREATE TABLE b ();", AccessMethod: "heap"},
			{Kind: "EXTENSION", Name: "nothing", CreateSQL: "CREATE EXTENSION nothing;"},
		}

		var missing missingObjects
		if err := missing.restoreEntries(t.Context(), connectUnprepared(t, url), entries); err != nil {
			t.Fatal(err)
		}
		tables := clustertest.QueryText(t, url, "SELECT string_agg(tablename, ' ' ORDER BY tablename) FROM pg_tables WHERE schemaname = 'public'")
		if tables != "a b" || len(missing.others) != 1 || len(missing.extensions) != 1 {
			t.Errorf("%s: got the tables %q without %+v, want a and b, without x and the extension",
				refused, tables, missing)
		}
	}
}
