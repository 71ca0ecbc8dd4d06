package catalogue

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/store"
	"github.com/dbbot/dbbot/ops/testkit/storetest"
)

// S3 has no folders, only names with common prefixes.
func TestBackupLeasesDeletionAndCleanupWorkInS3(t *testing.T) {
	g := storetest.StartS3Gateway(t)
	_, url := g.CreateBucket(t)
	s, err := store.Open(t.Context(), url, storetest.ReadVariables())
	if err != nil {
		t.Fatal(err)
	}
	c := New(s)
	one, two, incomplete := addBackup(t, s, "orders", 1), addBackup(t, s, "orders", 2), backup.NewID("orders", firstBackupTime)
	putFile(t, s, incomplete.FilePath("archive.dump.zst"), "half")
	recordVerification(t, c, one)
	release, err := c.AcquireReadLease(t.Context(), two, "restore")
	if err != nil {
		t.Fatal(err)
	}
	for _, id := range []backup.ID{one, two} {
		if err := c.Delete(t.Context(), id); !errors.Is(err, errDeletionRefused) {
			t.Errorf("Delete(%s) = %v, want a refusal", id, err)
		}
	}
	release()
	if removed, err := c.RemoveIncompleteBackups(t.Context(), "orders", time.Hour); err != nil || len(removed) > 0 {
		t.Errorf("removed = %q, %v; want no recent files removed", removed, err)
	}
	if removed, err := c.RemoveIncompleteBackups(t.Context(), "orders", 0); err != nil || len(removed) != 1 {
		t.Errorf("removed = %q, %v; want 1 file", removed, err)
	}
	if err := c.Delete(t.Context(), two); err != nil {
		t.Error(err)
	}
	if remaining := listFileNames(t, s); !slices.Equal(listBackupIDs(t, c, ""), []backup.ID{one}) || len(remaining) != 4 {
		t.Errorf("files = %q, want the 4 of the verified backup", remaining)
	}
}
