package catalogue

import (
	"errors"
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// A backup that is being deleted cannot be leased until the deletion mark has expired.
func TestBackupDeletionMarkBlocksLeasesUntilItExpires(t *testing.T) {
	s := openStore(t)
	c := New(s)
	id := addBackup(t, s, "orders", 1)
	mark, err := c.writeLease(t.Context(), id, deletionMarkPrefix, "dbbot")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := c.AcquireReadLease(t.Context(), id, "restore"); !errors.Is(err, ErrBeingDeleted) {
		t.Errorf("AcquireReadLease = %v, want ErrBeingDeleted", err)
	}
	if err := c.Delete(t.Context(), id); !errors.Is(err, errDeletionRefused) || !strings.Contains(err.Error(), "someone else is deleting it") {
		t.Errorf("second Delete = %v, want a refusal because someone else is deleting it", err)
	}
	if remaining := listFileNames(t, s); len(remaining) != 4 { // three files and the mark
		t.Errorf("files after the refusals = %q, want 4", remaining)
	}
	putFile(t, s, id.FilePath(mark), "{") // an unreadable mark may belong to somebody
	if _, err := c.AcquireReadLease(t.Context(), id, "restore"); !errors.Is(err, ErrBeingDeleted) {
		t.Errorf("AcquireReadLease with an unreadable mark = %v, want ErrBeingDeleted", err)
	}
	c.now = func() time.Time { return time.Now().Add(leaseTTL + time.Minute) }
	release, err := c.AcquireReadLease(t.Context(), id, "restore")
	if err != nil {
		t.Fatalf("AcquireReadLease after the mark expired = %v, want no error", err)
	}
	release()
}

// The catalogue reads each object of a large store only once. It caches old backups without their contents and reads
// these on request.
func TestListingBackupsCachesOldManifestsWithoutTables(t *testing.T) {
	s := newCrashingStore(openStore(t), 1<<30)
	c := New(s)
	var all []backup.ID
	for n := range maxFullManifests + 5 {
		all = append(all, addBackup(t, s, "orders", n))
	}
	for range 3 {
		listed, _, err := c.List(t.Context(), "orders")
		if err != nil || len(listed) != len(all) || s.reads.Load() != int64(len(all)) {
			t.Fatalf("listed %d of %d backups with %d reads, error %v; want all, with one read each",
				len(listed), len(all), s.reads.Load(), err)
		}
		for i, b := range listed {
			if hasTables := len(b.Contents.Tables) > 0; hasTables != (i < maxFullManifests) || b.Archive.Size == 0 {
				t.Errorf("backup %d, %s = %+v, want an archive size, and tables only in the newest %d",
					i, b.ID, b, maxFullManifests)
			}
		}
	}
	if b, err := c.Get(t.Context(), all[0]); err != nil || len(b.Contents.Tables) != 1 {
		t.Errorf("Get = %+v, %v; want 1 table", b, err)
	}
}

// processorTime returns the processor time that this process has used.
func processorTime(b *testing.B) time.Duration {
	b.Helper()
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		b.Fatal(err)
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// BenchmarkPrune deletes all backups but one. The time for one backup must not grow with their number.
func BenchmarkPrune(b *testing.B) {
	for _, backupCount := range []int{clustertest.BenchmarkSize(200, 10), clustertest.BenchmarkSize(2000, 20)} {
		b.Run(fmt.Sprint(backupCount), func(b *testing.B) {
			cpu := time.Duration(0)
			for b.Loop() {
				b.StopTimer()
				s := openStore(b)
				c := New(s)
				decisions := make([]backup.RetentionDecision, backupCount)
				for n := range backupCount {
					decisions[n].ID = addBackup(b, s, "orders", n)
				}
				recordVerification(b, c, decisions[backupCount-1].ID)
				before := processorTime(b)
				b.StartTimer()
				if deleted, _, err := c.Prune(b.Context(), decisions); err != nil || len(deleted) != backupCount-1 {
					b.Fatalf("Prune deleted %d backups, error %v; want %d", len(deleted), err, backupCount-1)
				}
				cpu += processorTime(b) - before
			}
			b.ReportMetric(float64(b.Elapsed().Microseconds())/float64(b.N*backupCount), "µs/backup")
			b.ReportMetric(float64(cpu.Microseconds())/float64(b.N*backupCount), "cpu-µs/backup")
		})
	}
}

func TestOversizedBackupManifestIsRejected(t *testing.T) {
	if _, err := decodeFile[backup.Manifest](make([]byte, maxManifestBytes+1), false); err == nil || !strings.Contains(err.Error(), "larger than 64 MB") {
		t.Errorf("error = %v, want one about the limit of 64 MB", err)
	}
}

// If the store fails while it removes the files of a backup, the backup is deleted all the same, and the error says so.
func TestDeletingBackupReportsFilesItCouldNotRemove(t *testing.T) {
	s := openStore(t)
	id := addBackup(t, s, "orders", 1)
	err := New(newCrashingStore(s, 2)).Delete(t.Context(), id) // the mark and the manifest
	if err == nil || !errors.Is(err, errCrashed) || !strings.Contains(err.Error(), "is deleted, but not all of its files") {
		t.Errorf("Delete = %v, want an error that says that files remain", err)
	}
	if got := listBackupIDs(t, New(s), ""); len(got) > 0 {
		t.Errorf("backups = %q, want none", got)
	}
}
