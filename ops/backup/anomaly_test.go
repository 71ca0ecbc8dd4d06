package backup

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

func TestBackupAnomaliesReportUnusualSizeDurationAndRowCounts(t *testing.T) {
	size := func(mb int64) func(*Backup) { return func(b *Backup) { b.Archive.Size = mb << 20 } }
	took := func(d time.Duration) func(*Backup) { return func(b *Backup) { b.Finished = b.Started.Add(d) } }
	rows := func(n int64) func(*Backup) { return func(b *Backup) { b.Contents.Tables[0].Rows = n } }
	none := func(b *Backup) { b.Contents.Tables = nil }
	const noOrders = "Compared with earlier backups, the table orders disappeared."
	for name, tt := range map[string]struct {
		edit   func(*Backup)
		before []Backup
		want   string
	}{
		"usual backup":                   {func(*Backup) {}, nightlyBackups(9), ""},
		"half":                           {size(50), nightlyBackups(9), ""},
		"less than half":                 {size(49), nightlyBackups(9), "It is much smaller than usual: 49% of the median of the 7 before it."},
		"twice":                          {size(200), nightlyBackups(9), ""},
		"more than twice":                {size(201), nightlyBackups(9), "It is much larger than usual: 2.0 times the median of the 7 before it."},
		"much smaller, but by few bytes": {func(b *Backup) { b.Archive.Size = 1000 }, nightlyBackups(9, func(b *Backup) { b.Archive.Size = 1 << 19 }), ""},
		"empty":                          {size(0), nightlyBackups(9), "It is much smaller than usual: 0% of the median of the 7 before it."},
		"after empty backups":            {size(9), nightlyBackups(9, size(0)), "It is much larger than usual: 9437184.0 times the median of the 7 before it."},
		"three times as long":            {took(3 * time.Minute), nightlyBackups(9), ""},
		"longer":                         {took(4 * time.Minute), nightlyBackups(9), "It took much longer than usual: 4.0 times the median of the 7 before it."},
		"longer, by seconds":             {took(50 * time.Second), nightlyBackups(9, took(time.Second)), ""},
		"fewer rows": {
			rows(6999),
			nightlyBackups(9),
			"Compared with earlier backups, the table orders went from 10,000 rows to 6,999.",
		},
		"a few rows fewer": {rows(7000), nightlyBackups(9), ""},
		"of a small table": {rows(1), nightlyBackups(9, rows(100)), ""},
		"empty table": {
			rows(0),
			nightlyBackups(9, rows(100)),
			"Compared with earlier backups, the table orders went from 100 rows to 0.",
		},
		"no table":                       {none, nightlyBackups(9), noOrders},
		"no table, and one before":       {none, nightlyBackups(2), noOrders},
		"the first":                      {size(1), nil, ""},
		"only two before":                {size(1), nightlyBackups(3), ""},
		"the others failed verification": {none, nightlyBackups(9, markFailed), ""},
		"the others not verified":        {size(1), nightlyBackups(9, markUnverified), ""},
	} {
		t.Run(name, func(t *testing.T) {
			b := nightlyBackups(1)[0]
			tt.edit(&b)
			before := tt.before
			slices.Reverse(before)
			if got := strings.Join(DescribeAnomalies(b, before), " "); got != tt.want {
				t.Errorf("anomalies = %q, want %q", got, tt.want)
			}
		})
	}
}

// DescribeAnomalies compares only with the seven previous backups, and with tables that most of them have.
func TestAnomaliesCompareOnlyWithSevenPreviousBackups(t *testing.T) {
	all := nightlyBackups(30)
	for i := 8; i < 30; i++ {
		all[i].Archive.Size = 1 << 40
	}
	for i := 1; i < 8; i++ {
		if i > 3 {
			all[i].Contents.Tables = append(all[i].Contents.Tables, Table{Schema: "public", Name: "left", Rows: 1})
		}
		if i > 4 {
			temporary := Table{Schema: "public", Name: "temporary", Rows: 1}
			all[i].Contents.Tables = append(all[i].Contents.Tables, temporary)
		}
	}
	const want = "Compared with earlier backups, the table left disappeared."
	if got := DescribeAnomalies(all[0], all); !slices.Equal(got, []string{want}) {
		t.Errorf("anomalies = %q, want only that left is missing", got)
	}
}

// In a table that is partitioned by day, the oldest partition disappears every night and a new one appears. That must
// not stop the deletion of old backups. Partitions that disappear without new ones must be reported.
func TestRotatingPartitionsAreNotReportedAsMissingTables(t *testing.T) {
	all := nightlyBackups(30)
	for i := range all {
		for day := range 14 {
			at := all[i].Started.AddDate(0, 0, -day)
			partition := Table{Schema: "public", Name: "events_" + at.Format("2006_01_02"), Rows: 1000}
			all[i].Contents.Tables = append(slices.Clone(all[i].Contents.Tables), partition)
		}
	}

	for i := range all {
		all[i].Contents.HasRoots = true
		for j := range 14 {
			all[i].Contents.Tables[j+1].PartitionOf = "public.events"
		}
	}
	if got := DescribeAnomalies(all[0], all[1:]); len(got) > 0 {
		t.Errorf("anomalies = %q, want none", got)
	}
	for _, v := range (RetentionRules{Last: 3}).DecideRetention(all, all[0].Finished, time.UTC)[3:] {
		if v.Stays {
			t.Errorf("decision = %+v, want the backup deleted", v)
		}
	}
	all[0].Contents.Tables = all[0].Contents.Tables[:8]
	const want = "Compared with earlier backups, the table events went from 14,000 rows to 7,000."
	if got := DescribeAnomalies(all[0], all[1:]); len(got) != 1 || got[0] != want {
		t.Errorf("anomalies = %q, want missing partitions", got)
	}
}

// If a database loses everything, a short text must be enough.
func TestAnomalyNamesOnlyFiveOfManyMissingTables(t *testing.T) {
	all := nightlyBackups(2)
	for n := range 1000 {
		table := Table{Schema: "public", Name: fmt.Sprintf("t%04d\n", n), Rows: 1}
		all[1].Contents.Tables = append(all[1].Contents.Tables, table)
	}
	want := `Compared with earlier backups, the table t0000\u000a disappeared, t0001\u000a disappeared, ` +
		`t0002\u000a disappeared. Rows were also lost in t0003\u000a, t0004\u000a, and 995 more tables.`
	if got := DescribeAnomalies(all[0], all[1:]); len(got) != 1 || got[0] != want {
		t.Errorf("anomalies = %q, want %q", got, want)
	}
}
