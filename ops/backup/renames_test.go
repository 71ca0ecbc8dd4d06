package backup

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

var firstNight = time.Date(2026, 12, 1, 3, 0, 0, 0, time.UTC)

// newBackupsWithOIDs takes the oldest night first, with tables such as "notes 7 600": name, OID, rows and perhaps the
// root. It returns the newest backup first.
func newBackupsWithOIDs(nights ...string) (backups []Backup) {
	for i, night := range nights {
		b := Backup{LastVerification: &Verification{Method: VerifyByRestoring}}
		b.ID, b.Started, b.Contents.HasRoots = ID(fmt.Sprint(i)), firstNight.AddDate(0, 0, i), true
		for text := range strings.SplitSeq(night, ",") {
			table := Table{Schema: "public"}
			_, _ = fmt.Sscan(text, &table.Name, &table.SourceOID, &table.Rows, &table.PartitionOf) // may lack a root
			b.Contents.Tables = append(b.Contents.Tables, table)
		}
		backups = slices.Insert(backups, 0, b)
	}
	return backups
}

func describeLossesOfNewest(backups []Backup) string {
	return describeLostTables(backups[0].compareWithPredecessors(backups[1:]).listLostTables())
}

func TestRenamedTableIsComparedUnderItsNewName(t *testing.T) {
	for name, tt := range map[string]struct {
		nights []string
		want   string
	}{
		"renamed":         {[]string{"notes 7 600", "memos 7 601"}, ""},
		"renamed twice":   {[]string{"notes 7 600", "notes 7 600", "memos 7 600", "texts 7 600"}, ""},
		"and emptied":     {[]string{"notes 7 600", "memos 7 3"}, "memos went from 600 rows to 3"},
		"and one dropped": {[]string{"notes 7 600, tags 8 50", "memos 7 600"}, "tags disappeared"},
		"replaced":        {[]string{"notes 7 600", "memos 9 600"}, "notes disappeared"},
		"name reused":     {[]string{"notes 7 600", "old 7 600, notes 9 1"}, "notes went from 600 rows to 1"},
		"renamed root":    {[]string{"p1 7 600 public.logs", "p1 7 600 public.events"}, ""},
		"older manifests": {[]string{"notes 0 600", "notes 0 600", "notes 7 600", "memos 7 600"}, ""},
		"no OIDs at all":  {[]string{"notes 0 600", "memos 0 600"}, "notes disappeared"},
	} {
		if got := describeLossesOfNewest(newBackupsWithOIDs(tt.nights...)); got != tt.want {
			t.Errorf("%s: losses = %q, want %q", name, got, tt.want)
		}
	}
}

func TestOIDsOfAnotherServerShowNoRename(t *testing.T) {
	backups := newBackupsWithOIDs("notes 7 600", "memos 7 600")
	backups[0].Server.SystemID = "other"

	if got := describeLossesOfNewest(backups); got != "notes disappeared" {
		t.Errorf("losses = %q, want that notes disappeared", got)
	}
}
