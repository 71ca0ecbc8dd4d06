package backup

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup/loss"
)

// describeLostTables returns a text like "orders went from 500 rows to 0", which is empty without tables.
func describeLostTables(tables []loss.LostTable) string {
	return strings.TrimPrefix(describeLoss(tables), "the table ")
}

// findLoss returns the newest backup for which the first one shows a loss, and names its tables.
func findLoss(all []Backup) (last Backup, lost string) {
	losses := all[0].FindLosses(all[1:])
	last, _ = ops.Find(all, func(b Backup) bool { return len(losses[b.ID]) > 0 })
	return last, describeLostTables(losses[last.ID])
}

// newBackupsWithTables takes the tables of each night, newest first, as in "orders=500 events/events_1=200".
func newBackupsWithTables(t *testing.T, nights ...string) []Backup {
	t.Helper()

	all := nightlyBackups(len(nights))
	for i, night := range nights {
		all[i].Contents = Inventory{HasRoots: true}
		for field := range strings.FieldsSeq(night) {
			table := Table{Schema: "public"}
			if root, rest, isPartition := strings.Cut(field, "/"); isPartition {
				table.PartitionOf, field = "public."+root, rest
			}
			if _, err := fmt.Sscan(strings.Replace(field, "=", " ", 1), &table.Name, &table.Rows); err != nil {
				t.Fatal(err)
			}
			all[i].Contents.Tables = append(all[i].Contents.Tables, table)
		}
	}
	return all
}

func TestLossIsFoundInTheLastBackupWithItsRows(t *testing.T) {
	const threeMonths = "e/e_1=500 e/e_2=500 e/e_3=500"
	shrinking := func(name string) []loss.ShrinkingTable {
		return []loss.ShrinkingTable{{Name: loss.TableName("public." + name)}}
	}
	dropped := []loss.ShrinkingTable{{Name: "public.log_1", IsDropped: true}}

	for name, tt := range map[string]struct {
		nights    []string
		shrinking []loss.ShrinkingTable
		wantIndex int
		want      string
	}{
		"a partition is replaced": {nights: []string{"e/e_2=500 e/e_3=500 e/e_4=400", threeMonths}},
		"a quarter is dropped":    {nights: []string{threeMonths, threeMonths + " e/e_0=500"}},
		"a quarter is emptied":    {nights: []string{threeMonths + " e/e_0=0", threeMonths + " e/e_0=500"}},
		"partitions without digits": {
			nights: []string{"e/feb=500 e/mar=500", "e/jan=500 e/feb=500"},
		},
		"a table becomes partitioned": {nights: []string{threeMonths, "e=1500"}},
		"most partitions are dropped": {
			nights: []string{"e/e_3=500 e/e_4=0 e/e_5=0", threeMonths}, wantIndex: 1,
			want: "e went from 1,500 rows to 500",
		},
		"a similar name is no partition": {
			nights:    []string{"orders_2026=5", "orders_2025=900"},
			wantIndex: 1,
			want:      "orders_2025 disappeared",
		},
		"a deletion over three nights": {
			nights: []string{"orders=640", "orders=800", "orders=1000", "orders=1000"}, wantIndex: 2,
			want: "orders went from 1,000 rows to 640",
		},
		"a table shrinks regularly": {
			nights: []string{"log=0 orders=900", "log=900 orders=900"}, shrinking: shrinking("log"),
		},
		"another table shrinks with it": {
			nights: []string{"log=0 orders=100", "log=900 orders=900"}, shrinking: shrinking("log"), wantIndex: 1,
			want: "orders went from 900 rows to 100",
		},
		"it is dropped": {
			nights: []string{"orders=900", "log=900 orders=900"}, shrinking: shrinking("log"), wantIndex: 1,
			want: "log disappeared",
		},
		"the database is wiped": {
			nights: []string{"log=0", "log=900"}, shrinking: shrinking("log"), wantIndex: 1,
			want: "log went from 900 rows to 0",
		},
		"such tables are dropped regularly": {
			nights: []string{"log_3=9 orders=900", "log_2=900 orders=900"}, shrinking: dropped,
		},
	} {
		t.Run(name, func(t *testing.T) {
			all := newBackupsWithTables(t, tt.nights...)
			all[0].Expected.Shrinking = tt.shrinking

			last, lost := findLoss(all)
			if lost != tt.want || lost != "" && last.ID != all[tt.wantIndex].ID {
				t.Errorf("got %q in %s, want %q in %s", lost, last.ID, tt.want, all[tt.wantIndex].ID)
			}
			if anomalies := DescribeAnomalies(all[0], all[1:]); (len(anomalies) > 0) != (tt.want != "") {
				t.Errorf("anomalies = %q, want them only with a loss", anomalies)
			}
		})
	}
}

func TestPartitionsOfAnOlderManifestCountUnderTheirRoot(t *testing.T) {
	all := newBackupsWithTables(t, "e/e_2=500 e/e_3=500", "e_1=500 e_2=500")
	all[1].Contents.HasRoots = false

	if _, lost := findLoss(all); lost != "" {
		t.Errorf("lost = %q, want nothing", lost)
	}
}

func TestPartitionsThatOwnMigrationDropsAreNoLoss(t *testing.T) {
	all := newBackupsWithTables(t, "e/e_3=500", "e/e_1=500 e/e_2=500 e/e_3=500", "e/e_1=500 e/e_2=500 e/e_3=500")
	all[0].Migration, all[1].Migration = &MigrationState{Version: "8"}, &MigrationState{Version: "7"}
	all[1].By = ByMigration

	if _, lost := findLoss(all); lost != "" {
		t.Errorf("lost = %q, want nothing", lost)
	}
}

func TestSizeIsNotUnusualIfATableShrinksRegularly(t *testing.T) {
	const full = "log=9000 orders=900"
	for night, wantsAnomaly := range map[string]bool{"log=0 orders=900": false, full: true} {
		all := newBackupsWithTables(t, night, full, full, full)
		all[0].Archive.Size = 10 << 20
		all[0].Expected.Shrinking = []loss.ShrinkingTable{{Name: "public.log"}}

		if got := DescribeAnomalies(all[0], all[1:]); (len(got) > 0) != wantsAnomaly {
			t.Errorf("%s: anomalies = %q, want some: %t", night, got, wantsAnomaly)
		}
	}
}

func TestIntendedChangeBecomesUsualAndHidesNoLaterLoss(t *testing.T) {
	for name, tt := range map[string]struct {
		later            []string
		isAcceptedFailed bool
		want             string
	}{
		"at once":        {},
		"the next night": {later: []string{"orders=510"}},
		"a later loss":   {later: []string{"orders=100"}, want: "orders went from 500 rows to 100"},
		"the accepted backup is damaged": {
			later:            []string{"orders=100"},
			isAcceptedFailed: true,
			want:             "orders went from 1,000 rows to 100",
		},
	} {
		all := newBackupsWithTables(t, append(tt.later, "orders=500", "orders=1000", "orders=1000", "orders=1000")...)
		accepted := &all[len(tt.later)]
		accepted.Archive.Size = 10 << 20
		if tt.isAcceptedFailed {
			markFailed(accepted)
		}
		all[0].Expected.AcceptBackup(accepted.Started, all[0].Finished)

		_, lost := findLoss(all)
		if anomalies := DescribeAnomalies(all[0], all[1:]); lost != tt.want || (len(anomalies) > 0) != (lost != "") {
			t.Errorf("%s: got %q and %q, want %q", name, lost, anomalies, tt.want)
		}
	}
}

func TestBackupFromTheFutureDoesNotTurnOffTheComparison(t *testing.T) {
	var expected ExpectedChanges
	expected.AcceptBackup(noon.AddDate(1, 0, 0), noon)

	if !expected.AcceptedAt.Equal(noon) {
		t.Errorf("AcceptedAt = %v, want %v", expected.AcceptedAt, noon)
	}
}

func TestLossThatFollowsARestoreIsFoundAgain(t *testing.T) {
	for rows, want := range map[string]string{"orders=1000": "", "orders=500": "orders went from 1,000 rows to 500"} {
		all := newBackupsWithTables(t, rows, "orders=500", "orders=500", "orders=500", "orders=1000")
		restored := loss.LostTable{Name: "public.orders", Rows: 500, RowsBefore: 1000, RestoredAt: all[1].Finished}
		all[4].KeepReason = &KeepReason{By: "restore", Until: noon.Add(EndedLossTTL)}
		all[4].KeepReason.LostTables = []loss.LostTable{restored}

		if anomalies := DescribeAnomalies(all[1], all[2:]); len(anomalies) > 0 {
			t.Errorf("the backup from before the restore is unusual: %q", anomalies)
		}
		if offered, _ := FindBackupBeforeLoss(all, all[1].ID); offered.ID != all[4].ID {
			t.Errorf("until the next backup, dbbot offers %s, want the one with the rows", offered.ID)
		}
		if last, lost := findLoss(all); lost != want || lost != "" && last.ID != all[4].ID {
			t.Errorf("%s: got %q in %s, want %q", rows, lost, last.ID, want)
		}
	}
}

func TestLossEndsWithItsLastTableAndItsBackupStays35Days(t *testing.T) {
	byPerson := &KeepReason{By: "U0ANA", Why: "the audit"}
	for _, earlier := range []*KeepReason{nil, byPerson} {
		all := nightlyBackups(3)
		kept := &all[2]
		kept.KeepReason = earlier
		staysAfter := func(age time.Duration) bool {
			return RetentionRules{Last: 1}.DecideRetention(all, noon.Add(age), time.UTC)[2].Stays
		}

		restore := func(name loss.TableName) {
			isBack := func(_ loss.Backup, table loss.LostTable) bool { return table.Name == name }
			copy(all, UpdateLosses(all, noon, func(record *loss.Record) { record.EndRestored(isBack) }))
		}

		copy(all, UpdateLosses(all, noon, func(record *loss.Record) {
			record.Backups[2].Add([]loss.LostTable{{Name: "public.a"}, {Name: "public.b"}}, noon)
		}))
		restore("public.a")
		if !kept.IsKeptForLoss() || strings.Contains(kept.DescribeLoss(), "a (") || !staysAfter(2*EndedLossTTL) {
			t.Errorf("after one table: %+v, want a loss of the other one", kept.KeepReason)
		}

		restore("public.b")
		if kept.IsKeptForLoss() || !staysAfter(EndedLossTTL-time.Minute) {
			t.Errorf("after both tables: %+v, want no loss, and the backup kept", kept.KeepReason)
		}
		if got, want := staysAfter(EndedLossTTL), earlier == byPerson; got != want {
			t.Errorf("after 35 days, the backup stays: %t, want %t", got, want)
		}
	}
}

func TestLossThatAnOlderVersionRecordedStaysOpen(t *testing.T) {
	const stored = `{"At": "2026-12-30T03:01:00Z", "By": "dbbot", "Why": "newer backups lack public.coupons"}`

	var b Backup
	if err := json.Unmarshal([]byte(stored), &b.KeepReason); err != nil {
		t.Fatal(err)
	}
	if !b.IsKeptForLoss() || !b.IsKeptWithoutLimit() || b.DescribeLoss() != "newer backups lack public.coupons" {
		t.Errorf("got %+v, want an open loss", b.KeepReason)
	}
}
