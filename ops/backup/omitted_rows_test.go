package backup

import (
	"slices"
	"strings"
	"testing"
	"time"
)

// newBackupsWithoutRows is newBackupsWithTables, in which "logs=-1" is a table whose rows are left out.
func newBackupsWithoutRows(t *testing.T, nights ...string) []Backup {
	t.Helper()

	all := newBackupsWithTables(t, nights...)
	for i, b := range all {
		for j, table := range b.Contents.Tables {
			if table.Rows < 0 {
				b.Contents.Tables[j].Rows = 0
				all[i].WithoutRows = append(all[i].WithoutRows, OmittedTable{Name: table.QualifiedName()})
			}
		}
	}
	return all
}

func TestOmittedRowsAreUnknownAndNotLost(t *testing.T) {
	const complete = "orders=500 logs=9000"
	const without = "orders=500 logs=-1"

	for name, tt := range map[string]struct {
		nights    []string
		wantIndex int
		want      string
	}{
		"turned on":               {nights: []string{without, complete, complete, complete}},
		"turned off":              {nights: []string{complete, without, without, complete}},
		"after a complete backup": {nights: []string{without, complete, without, without}},
		"dropped, and never saved": {
			nights: []string{"orders=500", without, without},
		},
		"all partitions, of which one is new": {
			nights: []string{"orders=500 e/e_2=-1 e/e_3=-1", "orders=500 e/e_1=900 e/e_2=900"},
		},
		"the largest partition": {
			nights: []string{"e/e_1=-1 e/e_2=500", "e/e_1=9000 e/e_2=500"},
		},
		"a loss in the saved partition": {
			nights:    []string{"e/e_1=-1 e/e_2=0", "e/e_1=9000 e/e_2=500"},
			wantIndex: 1,
			want:      "e went from 500 rows to 0",
		},
		"a loss in another table": {
			nights:    []string{"orders=1 logs=-1", complete},
			wantIndex: 1,
			want:      "orders went from 500 rows to 1",
		},
		"a loss soon after it was turned off": {
			nights:    []string{"orders=500 logs=0", complete, without, without, without},
			wantIndex: 1,
			want:      "logs went from 9,000 rows to 0",
		},
		"dropped, and saved some nights ago": {
			nights:    []string{"orders=500", without, complete},
			wantIndex: 2,
			want:      "logs disappeared",
		},
	} {
		all := newBackupsWithoutRows(t, tt.nights...)

		last, lost := findLoss(all)

		if lost != tt.want || (lost != "" && last.ID != all[tt.wantIndex].ID) {
			t.Errorf("%s: %s has %q, want %q in %s", name, last.ID, lost, tt.want, all[tt.wantIndex].ID)
		}
	}
}

func TestRenamedTableWithoutRowsIsNotLost(t *testing.T) {
	all := newBackupsWithoutRows(t, "orders=500 request_logs=-1", "orders=500 logs=9000")
	for _, b := range all {
		b.Contents.Tables[1].SourceOID = 16400
	}

	if _, lost := findLoss(all); lost != "" {
		t.Errorf("lost = %q, want nothing", lost)
	}
}

// newBackupsOfSizes returns backups with 100 MB, and for each "-" one with 10 MB that leaves out rows.
func newBackupsOfSizes(t *testing.T, kinds string) []Backup {
	t.Helper()

	var nights []string
	for _, kind := range kinds {
		nights = append(nights, map[rune]string{'+': "orders=500 logs=9000", '-': "orders=500 logs=-1"}[kind])
	}

	all := newBackupsWithoutRows(t, nights...)
	for i, b := range all {
		if b.OmitsRows() {
			all[i].Archive.Size = 10 << 20
		} else {
			all[i].Finished = b.Started.Add(time.Hour)
		}
	}
	return all
}

func TestSizesAreComparedOnlyUnderEqualOmissions(t *testing.T) {
	for _, kinds := range []string{"-+++++++", "--++++++", "+-------", "++------", "-+------"} {
		all := newBackupsOfSizes(t, kinds)

		if got := DescribeAnomalies(all[0], all[1:]); got != nil {
			t.Errorf("%s: got %q, want no anomaly", kinds, got)
		}
		decisions := RetentionRules{Last: 2}.DecideRetention(all, all[0].Started.Add(2*time.Hour), time.UTC)
		if oldest := decisions[len(all)-1]; oldest.Stays {
			t.Errorf("%s: the oldest backup stays (%s), want that the rules apply", kinds, oldest.Why)
		}
	}

	all := newBackupsOfSizes(t, "--+-+-++")
	all[0].Archive.Size = 2 << 20
	got := strings.Join(DescribeAnomalies(all[0], all[1:]), " ")
	if want := "It is much smaller than usual: 20% of the median of the 3 before it."; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestOmittedPartitionHidesNoLostRows(t *testing.T) {
	partition := func(name string, rows int64) Table {
		return Table{Schema: "public", Name: name, Rows: rows, PartitionRoot: "public.e"}
	}
	var b Backup
	b.Contents.Tables = []Table{partition("e_1", 0), partition("e_2", 500)}
	b.WithoutRows = OmittedTables{{Name: "public.e_1"}}

	lost := b.ListLostRows([]LiveTable{{Table: partition("e_1", 9000)}, {Table: partition("e_2", 100)}})

	if len(lost) != 1 || lost[0].Name != "public.e" || lost[0].CountLostRows() != 400 {
		t.Errorf("got %+v, want 400 rows of public.e", lost)
	}
}

func TestManifestKnowsWhichRowsItLacks(t *testing.T) {
	m := newBackupsWithTables(t, "orders=5 logs/logs_1=0 e/e_1=0 e/e_2=7")[0].Manifest
	m.Contents.Tables[0].Bytes = 30
	m.Server.Bytes = 1000
	m.WithoutRows = OmittedTables{
		{Name: "public.e_1", Parents: []string{"public.e"}, Bytes: 100},
		{Name: "public.logs", Partitions: []string{"public.logs_1"}, Bytes: 800},
	}

	for name, want := range map[string]bool{"logs": true, "logs_1": true, "e": true, "e_2": false, "orders": false} {
		if got := m.LacksRowsOf("public." + name); got != want {
			t.Errorf("LacksRowsOf(%s) = %t, want %t", name, got, want)
		}
	}
	if got := m.SavedTables(); !slices.Equal(got, []Table{m.Contents.Tables[0], m.Contents.Tables[3]}) {
		t.Errorf("saved tables = %v, want orders and e_2", got)
	}
	if got := m.RestoredBytes(); got != 100 {
		t.Errorf("restored bytes = %d, want 100", got)
	}

	m.WithoutRows[1].Bytes = 950
	if got := m.RestoredBytes(); got != 30 {
		t.Errorf("after the logs have grown, restored bytes = %d, want the 30 of the saved tables", got)
	}
}
