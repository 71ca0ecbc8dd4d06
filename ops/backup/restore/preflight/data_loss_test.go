package preflight

import (
	"reflect"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/inventory"
	"github.com/dbbot/dbbot/ops/backup/restore"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	. "github.com/dbbot/dbbot/ops/testkit/restoretest"
)

// largeTableBytes is the smallest size of a table whose rows are only estimated.
const largeTableBytes = 256<<20 + 1

// If the server has lost its activity statistics, which somebody can reset at any time, a table does not count as
// empty.
func TestRowEstimatesAreNotZeroAfterStatisticsReset(t *testing.T) {
	t.Parallel()
	url := NewExclusiveDatabase(t)
	clustertest.Exec(t, url, "CREATE TABLE old AS SELECT generate_series(1, 10000) a",
		"CREATE TABLE grown AS SELECT generate_series(1, 10000) a",
		"CREATE TABLE never AS SELECT generate_series(1, 10000) a",
		"CREATE TABLE empty (a int)", "ANALYZE old, grown, empty", "SELECT pg_stat_force_next_flush()",
		"INSERT INTO grown SELECT generate_series(1, 10000)", "SELECT pg_stat_reset()")
	tables := []backup.Table{
		{Schema: "public", Name: "old"},
		{Schema: "public", Name: "grown"},
		{Schema: "public", Name: "never"},
		{Schema: "public", Name: "empty"},
	}
	for i := range tables {
		tables[i].Bytes = largeTableBytes
	}

	conn := clustertest.Connect(t, url)
	Must(t, pgx.BeginFunc(t.Context(), conn, func(tx pgx.Tx) error {
		_, err := inventory.CountOrEstimateRows(t.Context(), tx, tables)
		return err
	}))
	for i, want := range []int64{10000, 20000, inventory.UnknownRows, 0} {
		if got := tables[i].Rows; got < want-want/50 || got > want+want/50 {
			t.Errorf("rows of %s = %d, want about %d", tables[i].Name, got, want)
		}
	}
	var lost restore.DataLoss
	compareTablesWithBackup(&lost, backup.Inventory{
		Tables: []backup.Table{{Schema: "public", Name: "old", Rows: 9000}, {Schema: "public", Name: "never", Rows: 7}},
	}, backup.Inventory{Tables: tables[:3]}, 0)
	want := []restore.TableChange{
		{Name: "public.old", BackupRows: 9000, LiveRows: lost.ChangedTables[0].LiveRows, IsEstimate: true},
		{Name: "public.never", BackupRows: 7, LiveRows: inventory.UnknownRows, IsEstimate: true},
	}
	if !reflect.DeepEqual(lost.ChangedTables, want) ||
		!reflect.DeepEqual(lost.MissingTables, []string{"public.grown"}) {
		t.Errorf("data loss = %+v, want the changes %+v and public.grown missing", lost, want)
	}
}

// Small tables are counted, whatever the statistics say. The smallest are counted first.
func TestRestoreDataLossReportCountsSmallTablesAndEstimatesLargeOnes(t *testing.T) {
	t.Parallel()
	url := NewExclusiveDatabase(t)
	clustertest.Exec(t, url, "CREATE TABLE small AS SELECT generate_series(1, 77) a", "SELECT pg_stat_reset()")
	tables := []backup.Table{
		{Schema: "public", Name: "small", Bytes: largeTableBytes},
		{Schema: "public", Name: "small", Bytes: 100},
	}
	conn := clustertest.Connect(t, url)
	Must(t, pgx.BeginFunc(t.Context(), conn, func(tx pgx.Tx) error {
		counted, err := inventory.CountOrEstimateRows(t.Context(), tx, tables)
		if counted != 1 || tables[0].Rows != 77 || tables[1].Rows != inventory.UnknownRows {
			t.Errorf("counted = %d, tables = %+v; want only the small table counted, with 77 rows", counted, tables)
		}
		return err
	}))
}

func TestRestoreDataLossReportOmitsRecordsOfMigrations(t *testing.T) {
	t.Parallel()
	saved := backup.Inventory{Tables: []backup.Table{
		{Schema: "dbbot_migrations", Name: "steps", Rows: 1},
		{Schema: "public", Name: "dbbot_migrations", Rows: 1},
		{Schema: "public", Name: "steps", Rows: 1},
	}}
	live := backup.Inventory{Tables: []backup.Table{
		{Schema: "dbbot_migrations", Name: "steps", Rows: 2},
		{Schema: "dbbot_migrations", Name: "accepted"},
		{Schema: "public", Name: "knex_migrations", Rows: 3},
		{Schema: "public", Name: "steps", Rows: 3},
	}}
	saved.Tables = omitRecords(backup.Backup{}, saved.Tables)
	live.Tables = omitRecords(backup.Backup{}, live.Tables)

	var lost restore.DataLoss
	compareTablesWithBackup(&lost, saved, live, len(live.Tables))
	want := []restore.TableChange{{Name: "public.steps", BackupRows: 1, LiveRows: 3}}
	if !reflect.DeepEqual(lost.ChangedTables, want) || len(lost.MissingTables)+len(lost.DroppedTables) > 0 {
		t.Errorf("data loss = %+v, want only %+v", lost, want)
	}
}
