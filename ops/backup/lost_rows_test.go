package backup

import (
	"fmt"
	"testing"

	"github.com/dbbot/dbbot/ops"
)

func TestListLostRowsIgnoresRoutineDeletionsAndUncertainNumbers(t *testing.T) {
	orders := func(rows int64) Table { return Table{Schema: "public", Name: "orders", Rows: rows} }
	partition := func(name string, rows int64) Table {
		return Table{Schema: "public", Name: name, Rows: rows, PartitionRoot: "public.events"}
	}

	for name, tt := range map[string]struct {
		saved []Table
		live  []LiveTable
		want  string
	}{
		"grown":         {[]Table{orders(900)}, []LiveTable{{Table: orders(901)}}, "[]"},
		"one row fewer": {[]Table{orders(900)}, []LiveTable{{Table: orders(899)}}, "[{public.orders 1 false}]"},
		"dropped":       {[]Table{orders(900)}, nil, "[{public.orders 900 true}]"},
		"empty dropped": {[]Table{orders(0)}, nil, "[]"},
		"not counted":   {[]Table{orders(900)}, []LiveTable{{Table: orders(-1), IsEstimate: true}}, "[]"},
		"low estimate":  {[]Table{orders(900)}, []LiveTable{{Table: orders(850), IsEstimate: true}}, "[]"},
		"half estimate": {
			[]Table{orders(900)}, []LiveTable{{Table: orders(450), IsEstimate: true}}, "[{public.orders 450 false}]",
		},
		"renamed": {
			[]Table{{Schema: "public", Name: "orders", Rows: 900, SourceOID: 7}},
			[]LiveTable{{Table: Table{Schema: "public", Name: "sales", Rows: 800, OID: 7}}},
			"[{public.sales 100 false}]",
		},
		"a queue": {[]Table{orders(900)}, []LiveTable{{Table: orders(0), Deletions: 90_000}}, "[]"},
		"emptied twice": {
			[]Table{orders(900)}, []LiveTable{{Table: orders(0), Deletions: 1800}}, "[{public.orders 900 false}]",
		},
		"logins and jobs": {
			[]Table{
				{Schema: "public", Name: "Session", Rows: 5},
				{Schema: "auth", Name: "flow_state", Rows: 5},
				{Schema: "pgboss", Name: "archive", Rows: 5},
			},
			nil, "[]",
		},
		"the history": {[]Table{{Schema: "public", Name: "_prisma_migrations", Rows: 5}}, nil, "[]"},
		"rows in other partitions": {
			[]Table{partition("events_1", 10)}, []LiveTable{{Table: partition("events_2", 10)}}, "[]",
		},
	} {
		b := Backup{Manifest: Manifest{Contents: Inventory{Tables: tt.saved}}}
		describe := func(c TableCount) string { return fmt.Sprintf("{%s %d %t}", c.Name, c.CountLostRows(), !c.IsLive) }
		if got := fmt.Sprint(ops.Map(b.ListLostRows(tt.live), describe)); got != tt.want {
			t.Errorf("%s: got %s, want %s", name, got, tt.want)
		}
	}
}

func TestDroppedTableIsALossOnlyIfSomeBackupHasItsRows(t *testing.T) {
	for lastRows, want := range map[int64]string{0: "", 1: "coupons disappeared"} {
		all := nightlyBackups(4)
		for i, rows := range []int64{lastRows, 0, 0} {
			all[i+1].Contents.Tables = []Table{{Schema: "public", Name: "coupons", Rows: rows}}
		}
		all[0].Contents.Tables = nil

		if _, lost := findLoss(all); lost != want {
			t.Errorf("with %d rows, lost = %q, want %q", lastRows, lost, want)
		}
	}
}

func TestTableThatOwnMigrationDropsIsNoLossButStaysAChoice(t *testing.T) {
	for name, tt := range map[string]struct {
		by, laterVersion string
		laterBackups     int
		wantsLoss        bool
	}{
		"dbbot's migration":    {ByMigration, "8", 1, false},
		"two nights later":     {ByMigration, "8", 2, false},
		"another tool":         {"schedule", "8", 1, true},
		"the migration failed": {ByMigration, "7", 1, true},
		"the history is gone":  {ByMigration, "", 1, true},
	} {
		all := nightlyBackups(7)
		for i := range all {
			all[i].Migration = &MigrationState{Version: tt.laterVersion}
			if i >= tt.laterBackups {
				all[i].Migration.Version = "7"
				all[i].Contents.Tables = append(all[i].Contents.Tables, Table{Schema: "public", Name: "old", Rows: 5})
			}
		}
		all[tt.laterBackups].By = tt.by

		_, lost := findLoss(all)
		anomalies := DescribeAnomalies(all[0], all[1:])
		if (lost != "") != tt.wantsLoss || (len(anomalies) > 0) != tt.wantsLoss {
			t.Errorf("%s: got the loss %q and %q, want them: %t", name, lost, anomalies, tt.wantsLoss)
		}

		earlier, _ := FindBackupBeforeLossOrDrop(all, all[0])
		if want := all[tt.laterBackups].ID; tt.by == ByMigration && earlier.ID != want {
			t.Errorf("%s: got the choice %q, want %s", name, earlier.ID, want)
		}
	}
}
