package backup

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

// Five backups are taken, and one clock is wrong during one of them. Their order must still be right.
func TestBackupOrderIsCorrectDespiteOneWrongClock(t *testing.T) {
	month := 31 * 24 * time.Hour
	for name, tt := range map[string]struct {
		edit     func(b *Backup, n int) // changes the middle backup, which is number n
		misdated bool
	}{
		"all clocks are right": {func(*Backup, int) {}, false},
		"ahead":                {func(b *Backup, _ int) { b.Started = b.Started.Add(month) }, true},
		"behind":               {func(b *Backup, _ int) { b.Started = b.Started.Add(-month) }, true},
		"ahead, with the store on the same machine": {func(b *Backup, _ int) { b.Started, b.StoredAt = b.Started.Add(month), b.StoredAt.Add(month) }, true},
		"ahead, and of another server":              {func(b *Backup, _ int) { b.Started, b.Server.SystemID = b.Started.Add(month), "2" }, true},
		"copied later":                              {func(b *Backup, n int) { b.StoredAt = noon.Add(time.Duration(-n) * time.Second) }, false},
		"the server went back to an earlier moment": {func(b *Backup, _ int) { b.LSN = "0/100" }, false},
	} {
		t.Run(name, func(t *testing.T) {
			var want []ID
			all := nightlyBackups(5)
			for i := range all {
				all[i].ID, all[i].StoredAt, all[i].Server.SystemID = ID(fmt.Sprint(i)), all[i].Finished, "1"
				all[i].LSN = []string{"1/0", "0/F0000000", "0/A0000000", "0/9000000", "0/F00000"}[i]
				want = append(want, all[i].ID)
			}
			tt.edit(&all[2], 5)
			for range 2 {
				slices.Reverse(all)
				SortNewestFirst(all, noon)
				got := []ID{}
				for _, b := range all {
					got = append(got, b.ID)
				}
				if !slices.Equal(got, want) {
					t.Errorf("order = %q, want %q", got, want)
				}
			}
			if text := DescribeWrongClock(all); (text != "") != tt.misdated || tt.misdated && !strings.Contains(text, " has a later date than ") {
				t.Errorf("DescribeWrongClock = %q, want a warning: %t", text, tt.misdated)
			}
		})
	}
}

// The middle one of three backups is taken while a clock is ahead.
func TestRetentionKeepsLastBackupAfterWrongClock(t *testing.T) {
	const day = 24 * time.Hour
	for name, tt := range map[string]struct {
		dbbotAhead, storeAhead time.Duration
		want                   []ID
	}{
		"all clocks are right":                 {0, 0, []ID{"last"}},
		"the date is still in the future":      {31 * day, 0, []ID{"last", "middle"}},
		"the date has passed":                  {day + time.Hour, 0, []ID{"last", "middle"}},
		"both clocks, still in the future":     {31 * day, 31 * day, []ID{"last", "middle"}},
		"both clocks, and the date has passed": {day + time.Hour, day + time.Hour, []ID{"middle", "last"}},
	} {
		t.Run(name, func(t *testing.T) {
			all := nightlyBackups(3)
			for i, id := range []ID{"last", "middle", "first"} {
				all[i].ID, all[i].StoredAt, all[i].LSN = id, all[i].Finished, fmt.Sprintf("0/%d000", 3-i)
			}
			middle := &all[1]
			middle.Started, middle.Finished = middle.Started.Add(tt.dbbotAhead), middle.Finished.Add(tt.dbbotAhead)
			middle.StoredAt = middle.StoredAt.Add(tt.storeAhead)

			var got []ID
			for _, decision := range (RetentionRules{Last: 1}).DecideRetention(all, noon, time.UTC) {
				if decision.Stays {
					got = append(got, decision.ID)
				}
			}
			if !slices.Equal(got, tt.want) {
				t.Errorf("kept backups = %q, want %q", got, tt.want)
			}
		})
	}
}

// FindLosses returns the last backup with the lost data, but only if data are missing.
func TestLastBackupBeforeDataLossIsFound(t *testing.T) {
	rows := func(n int64) func(*Backup) {
		return func(b *Backup) { b.Contents.Tables = []Table{{Schema: "public", Name: "orders", Rows: n}} }
	}
	for name, tt := range map[string]struct {
		newest, before func(*Backup)
		lost           string
	}{
		"nothing lost":   {rows(9999), rows(9999), ""},
		"emptied":        {rows(0), rows(9999), "orders went from 9,999 rows to 0"},
		"dropped":        {func(b *Backup) { b.Contents.Tables = nil }, rows(9999), "orders disappeared"},
		"mostly deleted": {rows(1000), rows(9999), "orders went from 9,999 rows to 1,000"},
		"lost before":    {rows(0), rows(0), ""},
		"all ten rows":   {rows(0), rows(10), "orders went from 10 rows to 0"},
		"documents": {
			rows(9999),
			func(b *Backup) { b.Contents.LargeObjects = 500 },
			"pg_catalog.pg_largeobject went from 500 rows to 0",
		},
	} {
		t.Run(name, func(t *testing.T) {
			all := nightlyBackups(5)
			tt.newest(&all[0])
			for i := range all[1:] {
				tt.before(&all[i+1])
			}
			last, lost := findLoss(all)
			if lost != tt.lost || lost != "" && last.ID != all[1].ID {
				t.Errorf("findLoss = %s, %q; want %s, %q", last.ID, lost, all[1].ID, tt.lost)
			}
		})
	}
}
