package load

import (
	"slices"
	"testing"

	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/restore/fetch"
	"github.com/dbbot/dbbot/ops/pg/archive"
)

func TestTriggersOnTablesOfProviderBelongToApplication(t *testing.T) {
	run := &restoreRun{archive: &fetch.Archive{Reader: &archive.Reader{}}}
	for kind, want := range map[string]bool{"TRIGGER": true, "POLICY": true, "INDEX": false} {
		entry := &archive.Entry{Kind: kind, Schema: "auth", Owner: "supabase_auth_admin"}
		if got := run.belongsToApplication(entry); got != want {
			t.Errorf("%s belongs to the application = %t, want %t", kind, got, want)
		}
	}
}

// A table whose rows PostgreSQL refused is reported once, and does not hide a table with a similar name.
func TestRefusedTableIsReportedOnceAndHidesNoOtherTable(t *testing.T) {
	tables := func(rows int64) backup.Inventory {
		return backup.Inventory{
			Tables: []backup.Table{
				{Schema: "public", Name: "order", Rows: rows}, {Schema: "public", Name: "order items", Rows: rows},
			},
		}
	}
	refusal := "The rows of table public.order items are missing: too long (22001)."
	o := Outcome{IncompleteTables: []string{refusal}, refusedTables: [][2]string{{"public", "order items"}}}
	o.addDifferences(tables(2), tables(0))
	want := []string{refusal, "Table public.order has 0 rows instead of 2."}
	if !slices.Equal(o.IncompleteTables, want) {
		t.Errorf("incomplete tables = %q, want %q", o.IncompleteTables, want)
	}
}
