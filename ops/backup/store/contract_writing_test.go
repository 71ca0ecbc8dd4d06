package store

import (
	"context"
	"errors"
	"fmt"
	"io"
	"testing"
	"testing/iotest"
)

func checkRoundTrip(t testing.TB, f Fixture) {
	for _, n := range []int64{0, 1, 4096, 1 << 20} {
		putFile(t, f.Store, archiveName, randomBytes(n))
		expectContent(t, f.Store, archiveName, randomBytes(n))
	}
	all, err := f.Store.List(t.Context(), archiveName)
	if err != nil || len(all) != 1 || all[0].Size != 1<<20 || all[0].Modified.IsZero() {
		t.Errorf("List = %+v, %v; want one file of 1 MiB with a time", all, err)
	}
}

func checkMultipartStream(t testing.TB, f Fixture) {
	content := randomBytes(2*f.PartSize + 12345)
	putFile(t, f.Store, archiveName, content)
	expectContent(t, f.Store, archiveName, content)
}

// Readers may return any number of bytes at a time. Mistakes are most likely at the limits of a part.
func checkWrongEstimates(t testing.TB, f Fixture) {
	for _, tt := range []struct{ size, estimate int64 }{{f.PartSize, f.PartSize}, {f.PartSize + 1, 1}, {100, 4 * f.PartSize}} {
		content := randomBytes(tt.size)
		size, err := f.Store.Put(t.Context(), archiveName, iotest.HalfReader(newSizelessReader(content)), tt.estimate)
		if err != nil || size != tt.size {
			t.Fatalf("%d bytes estimated as %d: Put = %d, %v; want all bytes", tt.size, tt.estimate, size, err)
		}
		expectContent(t, f.Store, archiveName, content)
	}
}

func checkAtomicPut(t testing.TB, f Fixture) {
	r, w := io.Pipe()
	done := make(chan error, 1)
	go func() {
		_, err := f.Store.Put(context.WithoutCancel(t.Context()), archiveName, r, 0)
		r.CloseWithError(errors.Join(errPutEndedEarly, err))
		done <- err
	}()
	content := randomBytes(f.PartSize + 1000)
	// The pipe has no buffer, so the store has read more than its first part after this write.
	if _, err := w.Write(content); err != nil {
		t.Fatal(err)
	}
	if found := listNames(t, f.Store, ""); len(found) > 0 {
		t.Errorf("files during the upload = %q, want none", found)
	}
	if _, err := f.Store.Get(t.Context(), archiveName); err == nil {
		t.Error("Get during the upload succeeded, want an error")
	}
	w.Close()
	if err := <-done; err != nil {
		t.Fatal(err)
	}
	expectContent(t, f.Store, archiveName, content)
}

func checkVisibleAfterReopen(t testing.TB, f Fixture) {
	putFile(t, f.Store, archiveName, randomBytes(100))
	other := f.Reopen()
	defer other.Close()
	expectContent(t, other, archiveName, randomBytes(100))
}

var errPutEndedEarly = errors.New("the store left before the end")

var errBroken = errors.New("the pipe broke")

func checkEarlyReaderError(t testing.TB, f Fixture) { checkReaderErrorAfter(t, f, 100) }

func checkLateReaderError(t testing.TB, f Fixture) { checkReaderErrorAfter(t, f, 2*f.PartSize+100) }

func checkReaderErrorAfter(t testing.TB, f Fixture, after int64) {
	broken := io.MultiReader(newSizelessReader(randomBytes(after)), iotest.ErrReader(errBroken))
	if _, err := f.Store.Put(t.Context(), archiveName, broken, 0); !errors.Is(err, errBroken) {
		t.Errorf("Put = %v, want the reader's error", err)
	}
	expectEmptyStore(t, f)
}

// A truncated stream must never count as complete. Client libraries have made this mistake.
func checkTruncatedStream(t testing.TB, f Fixture) {
	for _, after := range []int64{0, 100, f.PartSize, 2*f.PartSize + 100} {
		for _, cut := range []error{io.ErrUnexpectedEOF, fmt.Errorf("behind it: %w", io.EOF)} {
			broken := io.MultiReader(newSizelessReader(randomBytes(after)), iotest.ErrReader(cut))
			if _, err := f.Store.Put(t.Context(), archiveName, broken, 0); !errors.Is(err, cut) {
				t.Errorf("reader fails with %v after %d bytes: Put = %v, want the same error", cut, after, err)
			}
			expectEmptyStore(t, f)
		}
	}
}

func checkCancelledPut(t testing.TB, f Fixture) {
	errStop := errors.New("somebody pressed Cancel")
	ctx, cancel := context.WithCancelCause(t.Context())
	endless := io.LimitReader(readerFunc(func(p []byte) (int, error) { return len(p), nil }), 4*f.PartSize)
	sent := io.MultiReader(newSizelessReader(randomBytes(f.PartSize+1)), readerFunc(func([]byte) (int, error) { cancel(errStop); return 0, io.EOF }), endless)
	if _, err := f.Store.Put(ctx, archiveName, sent, 0); !errors.Is(err, errStop) {
		t.Errorf("Put = %v, want the cause of the cancellation", err)
	}
	expectEmptyStore(t, f)
}

// A child process that is killed by the same cancellation closes its pipe as if its output were complete.
func checkCancelledPutWithEOF(t testing.TB, f Fixture) {
	for _, n := range []int64{10, f.PartSize + 1} {
		ctx, cancel := context.WithCancel(t.Context())
		end := readerFunc(func([]byte) (int, error) { cancel(); return 0, io.EOF })
		if _, err := f.Store.Put(ctx, archiveName, io.MultiReader(newSizelessReader(randomBytes(n)), end), 0); !errors.Is(err, context.Canceled) {
			t.Errorf("Put = %v, want context.Canceled", err)
		}
		expectEmptyStore(t, f)
	}
}

func checkPutAfterCancel(t testing.TB, f Fixture) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := f.Store.Put(ctx, archiveName, newSizelessReader(randomBytes(10)), 10); !errors.Is(err, context.Canceled) {
		t.Errorf("Put = %v, want context.Canceled", err)
	}
	expectEmptyStore(t, f)
}

func checkFailedOverwrite(t testing.TB, f Fixture) {
	putFile(t, f.Store, archiveName, []byte("the old one"))
	broken := io.MultiReader(newSizelessReader(randomBytes(f.PartSize+5)), iotest.ErrReader(errBroken))
	if _, err := f.Store.Put(t.Context(), archiveName, broken, 0); !errors.Is(err, errBroken) {
		t.Errorf("Put = %v, want the reader's error", err)
	}
	expectContent(t, f.Store, archiveName, []byte("the old one"))
}

func checkOverwrite(t testing.TB, f Fixture) {
	putFile(t, f.Store, archiveName, randomBytes(f.PartSize+1))
	putFile(t, f.Store, archiveName, []byte("shorter"))
	expectContent(t, f.Store, archiveName, []byte("shorter"))
	if found := listNames(t, f.Store, ""); len(found) != 1 {
		t.Errorf("files = %q, want 1", found)
	}
}

func checkETagChanges(t testing.TB, f Fixture) {
	tag := func(content string) string {
		putFile(t, f.Store, archiveName, []byte(content))
		all, err := f.Store.List(t.Context(), "")
		if err != nil || len(all) != 1 {
			t.Fatalf("List = %v, %v; want one file", all, err)
		}
		return all[0].ETag
	}
	if one, other := tag("a"), tag("b"); one == other && one != "" {
		t.Errorf("ETag = %s for both contents, want different ones", one)
	}
}

// readerFunc is a function as an io.Reader.
type readerFunc func([]byte) (int, error)

func (r readerFunc) Read(p []byte) (int, error) { return r(p) }
