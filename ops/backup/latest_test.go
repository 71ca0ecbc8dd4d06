package backup

import (
	"strings"
	"testing"
)

func TestLatestRestorableSkipsFailedBackupsWithNote(t *testing.T) {
	for name, tt := range map[string]struct {
		failedCount int // number of newest backups that failed verification
		want        int
		wantText    string
	}{
		"all good":       {0, 0, ""},
		"the newest bad": {1, 1, "is 1 day newer, but failed verification"},
		"several bad":    {3, 3, "3 newer ones"},
		"all bad":        {5, 0, ""},
	} {
		t.Run(name, func(t *testing.T) {
			all := nightlyBackups(5)
			for i := range tt.failedCount {
				markFailed(&all[i])
			}
			b, note := LatestRestorable(all)
			if b.ID != all[tt.want].ID || !strings.Contains(note, tt.wantText) || (note == "") != (tt.wantText == "") {
				t.Errorf("LatestRestorable = %s, %q; want %s, %q", b.ID, note, all[tt.want].ID, tt.wantText)
			}
			if note != "" && (!strings.Contains(note, string(all[0].ID)) || !strings.Contains(note, string(b.ID))) {
				t.Errorf("note = %q, want the IDs of both backups", note)
			}
		})
	}
}
