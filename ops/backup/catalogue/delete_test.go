package catalogue

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dbbot/dbbot/ops/backup"
)

func TestDeleteRefusesKeptLeasedAndNewestVerifiedBackups(t *testing.T) {
	s := openStore(t)
	c := New(s)
	oldest, old, newest, unverified := addBackup(t, s, "orders", 1), addBackup(t, s, "orders", 2), addBackup(t, s, "orders", 3), addBackup(t, s, "orders", 4)
	other := addBackup(t, s, "users", 1)
	for _, id := range []backup.ID{oldest, old, newest, other} {
		recordVerification(t, c, id)
	}
	before := listFileNames(t, s)
	expectRefusal := func(id backup.ID, why string) {
		t.Helper()
		if err := c.Delete(t.Context(), id); !errors.Is(err, errDeletionRefused) || !strings.Contains(err.Error(), why) {
			t.Errorf("Delete(%s) = %v, want the refusal %q", id, err, why)
		}
	}
	expectRefusal(newest, "it is the latest good backup of orders")
	expectRefusal(other, "it is the latest good backup of users")
	if after := listFileNames(t, s); !slices.Equal(before, after) {
		t.Errorf("files after the refusals = %q, want %q", after, before)
	}

	if err := c.Keep(t.Context(), old, backup.KeepReason{At: firstBackupTime, By: "U0LEE", Why: "the audit"}); err != nil {
		t.Fatal(err)
	}
	if b, err := c.Get(t.Context(), old); err != nil || b.KeepReason == nil || b.KeepReason.Why != "the audit" {
		t.Errorf("keep reason = %+v, %v; want the audit", b.KeepReason, err)
	}
	expectRefusal(old, "someone keeps it")
	if err := c.StopKeeping(t.Context(), old); err != nil {
		t.Fatal(err)
	}
	if err := c.StopKeeping(t.Context(), old); err == nil {
		t.Error("second StopKeeping succeeded, want an error")
	}

	release, err := c.AcquireReadLease(t.Context(), old, "restore #12")
	if err != nil {
		t.Fatal(err)
	}
	if b, err := c.Get(t.Context(), old); err != nil || len(b.Leases) != 1 || b.Leases[0].By != "restore #12" {
		t.Errorf("leases = %+v, %v; want that of restore #12", b.Leases, err)
	}
	expectRefusal(old, "it is in use by restore #12")
	release()
	release() // a second call does nothing
	for _, id := range []backup.ID{old, oldest, unverified} {
		if err := c.Delete(t.Context(), id); err != nil {
			t.Errorf("Delete(%s) = %v, want no error", id, err)
		}
	}
	if got := listBackupIDs(t, c, ""); !slices.Equal(got, []backup.ID{newest, other}) {
		t.Errorf("backups = %q, want the newest of each database", got)
	}
	for _, name := range listFileNames(t, s) {
		if !strings.HasPrefix(name, newest.Folder()) && !strings.HasPrefix(name, other.Folder()) {
			t.Errorf("file %s remains, want it deleted", name)
		}
	}
}

// The process is killed after each step of a deletion. The backup must be complete or gone, and RemoveIncompleteBackups
// must remove all remains.
func TestKilledDeletionLeavesBackupCompleteOrGone(t *testing.T) {
	killed := 0
	for writes := int64(0); ; writes++ {
		s := openStore(t)
		id := addBackup(t, s, "orders", 1)
		keeper := New(s)
		recordVerification(t, keeper, id)
		recordVerification(t, keeper, addBackup(t, s, "orders", 2))
		if New(newCrashingStore(s, writes)).Delete(t.Context(), id) == nil {
			break
		}
		killed++
		after := New(s)
		after.now = func() time.Time { return time.Now().Add(leaseTTL + time.Second) }
		b, err := after.Get(t.Context(), id)
		if err == nil && b.LastVerification == nil || err != nil && !errors.Is(err, backup.ErrMissing) {
			t.Errorf("after %d writes: Get returned error %v, want a complete backup or ErrMissing", writes, err)
		}
		if err == nil { // the deletion had not begun, so it must still be possible
			if err := after.Delete(t.Context(), id); err != nil {
				t.Errorf("after %d writes: Delete = %v, want no error", writes, err)
			}
		}
		if _, err := after.RemoveIncompleteBackups(t.Context(), "orders", 0); err != nil {
			t.Fatal(err)
		}
		for _, name := range listFileNames(t, s) {
			if strings.HasPrefix(name, id.Folder()) {
				t.Errorf("after %d writes and the cleanup: %s remains, want it deleted", writes, name)
			}
		}
		if got := listBackupIDs(t, after, "orders"); len(got) != 1 {
			t.Errorf("after %d writes: backups = %q, want 1", writes, got)
		}
	}
	if killed < 5 {
		t.Errorf("crash points = %d, want at least 5", killed)
	}
}

func TestCleanupRemovesOnlyOldBackupFoldersWithoutManifest(t *testing.T) {
	s := openStore(t)
	c := New(s)
	complete, incomplete := addBackup(t, s, "orders", 1), backup.NewID("orders", firstBackupTime)
	foreign := backup.NewID("users", firstBackupTime)
	putFile(t, s, incomplete.FilePath("archive.dump.zst"), "half")
	putFile(t, s, foreign.FilePath("archive.dump.zst"), "half")
	if removed, err := c.RemoveIncompleteBackups(t.Context(), "orders", time.Hour); err != nil || len(removed) > 0 {
		t.Errorf("removed = %q, %v; want no recent files removed", removed, err)
	}
	removed, err := c.RemoveIncompleteBackups(t.Context(), "orders", 0)
	if err != nil || !slices.Equal(removed, []string{"the file " + incomplete.FilePath("archive.dump.zst") + " of a backup that was never completed"}) {
		t.Errorf("removed = %q, %v; want only the archive without a manifest", removed, err)
	}
	if remaining := listFileNames(t, s); len(remaining) != 4 || !slices.Equal(listBackupIDs(t, c, ""), []backup.ID{complete}) {
		t.Errorf("files = %q, want the complete backup and the other database's file", remaining)
	}
}

// A deletion and a restore that begin at the same moment must not both succeed.
func TestConcurrentBackupDeleteAndReadLeaseNeverBothSucceed(t *testing.T) {
	for range 20 {
		s := openStore(t)
		id := addBackup(t, s, "orders", 1)
		holder, deleter := New(s), New(s)
		deleted := make(chan error, 1)
		go func() { deleted <- deleter.Delete(t.Context(), id) }()
		release, err := holder.AcquireReadLease(t.Context(), id, "restore")
		wasDeleted := <-deleted == nil
		if err == nil {
			if wasDeleted {
				t.Fatal("Delete and AcquireReadLease both succeeded, want at most one")
			}
			if got := readFile(t, s, id.FilePath("archive.dump.zst")); got != "archive" {
				t.Fatalf("archive = %q, want it unchanged", got)
			}
			release()
		}
	}
}

// Keep must fail while the backup is being deleted, so that nobody believes that a deleted backup is kept.
func TestConcurrentBackupDeleteAndKeepNeverBothSucceed(t *testing.T) {
	s := openStore(t)
	c, id := New(s), addBackup(t, s, "orders", 1)
	mark, err := c.writeLease(t.Context(), id, deletionMarkPrefix, "dbbot")
	if err != nil {
		t.Fatal(err)
	}
	if err := c.Keep(t.Context(), id, backup.KeepReason{By: "U0ANA"}); !errors.Is(err, ErrBeingDeleted) {
		t.Errorf("Keep during a deletion = %v, want ErrBeingDeleted", err)
	}
	c.removeFile(t.Context(), id, mark)
	if b, err := c.Get(t.Context(), id); err != nil || b.KeepReason != nil {
		t.Errorf("keep reason = %+v, %v; want none", b.KeepReason, err)
	}
	for range 20 {
		id := addBackup(t, s, "orders", 2)
		deleted := make(chan error, 1)
		go func() { deleted <- New(s).Delete(t.Context(), id) }()
		kept := New(s).Keep(t.Context(), id, backup.KeepReason{By: "U0ANA"})
		if deleteErr := <-deleted; deleteErr == nil && kept == nil {
			t.Fatal("Delete and Keep both succeeded, want at most one")
		}
		_ = s.Delete(t.Context(), id.FilePath(backup.KeepReasonFile))
	}
}

func TestPruneSparesBackupsProtectedAfterTheDecision(t *testing.T) {
	s := openStore(t)
	c := New(s)
	one, two, three, four := addBackup(t, s, "orders", 1), addBackup(t, s, "orders", 2), addBackup(t, s, "orders", 3), addBackup(t, s, "orders", 4)
	recordVerification(t, c, three)
	plan := []backup.RetentionDecision{{ID: four, Stays: true}, {ID: three}, {ID: two}, {ID: one}, {ID: "orders-20260101-000000-0000"}}
	if err := c.Keep(t.Context(), two, backup.KeepReason{By: "U0ANA"}); err != nil {
		t.Fatal(err)
	}
	deleted, spared, err := c.Prune(t.Context(), plan)
	if err != nil || !slices.Equal(deleted, []backup.ID{one}) || len(spared) != 2 {
		t.Errorf("Prune = deleted %q, spared %q, %v; want the oldest deleted and 2 spared", deleted, spared, err)
	}
	if got := listBackupIDs(t, c, ""); !slices.Equal(got, []backup.ID{four, three, two}) {
		t.Errorf("backups = %q, want the newest three", got)
	}
	dead := New(newCrashingStore(s, 0))
	if _, _, err := dead.Prune(t.Context(), []backup.RetentionDecision{{ID: four}}); !errors.Is(err, errCrashed) {
		t.Errorf("Prune with a failing store = %v, want the store's error", err)
	}
}

// A lease is renewed while it is held, and expires if its process dies.
func TestBackupLeaseIsRenewedWhileHeldAndExpiresAfterCrash(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := openStore(t)
		c := New(s)
		id := addBackup(t, s, "orders", 1)
		release, err := c.AcquireReadLease(t.Context(), id, "restore")
		if err != nil {
			t.Fatal(err)
		}
		time.Sleep(3 * leaseTTL) // on the fake clock of synctest
		synctest.Wait()
		if err := c.Delete(t.Context(), id); !errors.Is(err, errDeletionRefused) {
			t.Errorf("Delete with a renewed lease = %v, want a refusal", err)
		}
		release()
		dying := newCrashingStore(s, 1)
		last, err := New(dying).AcquireReadLease(t.Context(), id, "a process that dies")
		if err != nil {
			t.Fatal(err)
		}
		defer last() // stops the goroutine, which cannot write to the store any more
		if err := c.Delete(t.Context(), id); !errors.Is(err, errDeletionRefused) {
			t.Errorf("Delete with a new lease = %v, want a refusal", err)
		}
		time.Sleep(leaseTTL + time.Second)
		if err := c.Delete(t.Context(), id); err != nil {
			t.Errorf("Delete after the lease expired = %v, want no error", err)
		}
	})
}
