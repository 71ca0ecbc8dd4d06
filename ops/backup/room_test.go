package backup

import (
	"fmt"
	"testing"
	"time"
)

func TestOnlyOldestUnusedBackupsMakeRoom(t *testing.T) {
	now := time.Now()
	var backups []Backup
	for i, id := range []ID{"a", "b", "c", "d", "kept", "read", "e"} {
		b := Backup{Manifest: Manifest{ID: id, Started: now.Add(-time.Duration(i) * time.Hour)}}
		b.Archive.Size = 10
		backups = append(backups, b)
	}
	backups[4].KeepReason = &KeepReason{}
	backups[5].Leases = []Lease{{Until: now.Add(time.Minute)}}
	spare := RetentionRules{Last: 3}.ListSpare(backups, now)

	for bytes, want := range map[int64]string{1: "[e]", 10: "[e]", 11: "[e d]", 21: "[]"} {
		if got := fmt.Sprint(ChooseOldest(spare, bytes)); got != want {
			t.Errorf("for %d bytes: got %s, want %s", bytes, got, want)
		}
	}
}
