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
func TestWhatIsBeingDeletedCannotBeHeld(t *testing.T) {
	s := open(t)
	c := New(s)
	id := take(t, s, "orders", 1)
	mark, err := c.writeLease(t.Context(), id, deletionMarkPrefix, "dbbot")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := c.AcquireReadLease(t.Context(), id, "restore"); !errors.Is(err, ErrBeingDeleted) {
		t.Errorf("held: %v", err)
	}
	if err := c.Delete(t.Context(), id); !errors.Is(err, errDeletionRefused) || !strings.Contains(err.Error(), "someone else is deleting it") {
		t.Errorf("deleted twice: %v", err)
	}
	if left := names(t, s); len(left) != 4 { // three files and the mark
		t.Errorf("refusals left %q", left)
	}
	put(t, s, id.FilePath(mark), "{") // an unreadable mark may belong to somebody
	if _, err := c.AcquireReadLease(t.Context(), id, "restore"); !errors.Is(err, ErrBeingDeleted) {
		t.Errorf("held: %v", err)
	}
	c.now = func() time.Time { return time.Now().Add(leaseTTL + time.Minute) }
	release, err := c.AcquireReadLease(t.Context(), id, "restore")
	if err != nil {
		t.Fatalf("after its process died: %v", err)
	}
	release()
}

// The catalogue reads each object of a large store only once. It caches old backups without their contents and reads
// these on request.
func TestAStoreIsReadOnce(t *testing.T) {
	s := mortalFor(open(t), 1<<30)
	c := New(s)
	var all []backup.ID
	for n := range maxFullManifests + 5 {
		all = append(all, take(t, s, "orders", n))
	}
	for range 3 {
		listed, _, err := c.List(t.Context(), "orders")
		if err != nil || len(listed) != len(all) || s.reads.Load() != int64(len(all)) {
			t.Fatalf("%d of %d listed with %d reads, %v", len(listed), len(all), s.reads.Load(), err)
		}
		for i, b := range listed {
			if whole := len(b.Contents.Tables) > 0; whole != (i < maxFullManifests) || b.Archive.Size == 0 {
				t.Errorf("%d, %s: %+v", i, b.ID, b)
			}
		}
	}
	if b, err := c.Get(t.Context(), all[0]); err != nil || len(b.Contents.Tables) != 1 {
		t.Errorf("%+v, %v", b, err)
	}
}

// spent returns the processor time that this process has used.
func spent(b *testing.B) time.Duration {
	b.Helper()
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		b.Fatal(err)
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// BenchmarkPrune deletes all backups but one. The time for one backup must not grow with their number.
func BenchmarkPrune(b *testing.B) {
	for _, many := range []int{clustertest.BenchmarkSize(200, 10), clustertest.BenchmarkSize(2000, 20)} {
		b.Run(fmt.Sprint(many), func(b *testing.B) {
			cpu := time.Duration(0)
			for b.Loop() {
				b.StopTimer()
				s := open(b)
				c := New(s)
				verdicts := make([]backup.RetentionDecision, many)
				for n := range many {
					verdicts[n].ID = take(b, s, "orders", n)
				}
				verify(b, c, verdicts[many-1].ID)
				before := spent(b)
				b.StartTimer()
				if gone, _, err := c.Prune(b.Context(), verdicts); err != nil || len(gone) != many-1 {
					b.Fatal(len(gone), err)
				}
				cpu += spent(b) - before
			}
			b.ReportMetric(float64(b.Elapsed().Microseconds())/float64(b.N*many), "µs/backup")
			b.ReportMetric(float64(cpu.Microseconds())/float64(b.N*many), "cpu-µs/backup")
		})
	}
}

func TestAManifestIsNotReadWithoutBound(t *testing.T) {
	if _, err := decodeFile[backup.Manifest](make([]byte, maxManifestBytes+1), false); err == nil || !strings.Contains(err.Error(), "larger than 64 MB") {
		t.Errorf("got %v", err)
	}
}

// If the store fails while it removes the files of a backup, the backup is deleted all the same, and the error says so.
func TestADeletionThatIsHalfDoneIsSaid(t *testing.T) {
	s := open(t)
	id := take(t, s, "orders", 1)
	err := New(mortalFor(s, 2)).Delete(t.Context(), id) // the mark and the manifest
	if err == nil || !errors.Is(err, errDead) || !strings.Contains(err.Error(), "is deleted, but not all of its files") {
		t.Errorf("got %v", err)
	}
	if got := ids(t, New(s), ""); len(got) > 0 {
		t.Errorf("listed: %q", got)
	}
}
