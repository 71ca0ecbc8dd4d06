package store

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/storetest"
)

const testChunkSize = 2 * googleChunkUnit

// openGoogleStore opens a store that retries without delay and sends small chunks.
func openGoogleStore(t *testing.T, address string) googleStore {
	t.Helper()
	g := mustOpen(t, address).(googleStore)
	g.retryDelay, g.chunkSize = time.Microsecond, testChunkSize
	return g
}

func TestGoogleStoreMeetsStoreContract(t *testing.T) {
	testkit.SkipIfShort(t)
	google := storetest.StartGoogle(t)
	t.Setenv("STORAGE_EMULATOR_HOST", google.URL)
	buckets := 0
	runContract(t, func(*testing.T) Fixture {
		buckets++
		name := fmt.Sprintf("backups-%d", buckets)
		google.AddBucket(name)
		before := google.CountUnfinishedUploads()
		open := func() backup.Store { return openGoogleStore(t, "gs://"+name+"/of/shop") }
		return Fixture{
			Store: open(), Reopen: open, PartSize: testChunkSize,
			CountUnfinished: func(testing.TB) int { return google.CountUnfinishedUploads() - before },
		}
	})
	_, err := openGoogleStore(t, "gs://nowhere").List(t.Context(), "")
	expectUserError(t, err, "The bucket gs://nowhere does not exist: The specified bucket does not exist (notFound).", "")
	_, err = openGoogleStore(t, "gs://nowhere").Get(t.Context(), "a")
	expectUserError(t, err, "The bucket gs://nowhere does not exist", "")
	_, err = openGoogleStore(t, "gs://nowhere").Put(t.Context(), "a", bytes.NewReader(nil), 0)
	expectUserError(t, err, "The bucket gs://nowhere does not exist", "")
}

// If the service fails sometimes, in any documented way, the upload still succeeds completely.
func TestGoogleStoreRetriesTransientFailures(t *testing.T) {
	google := storetest.StartGoogle(t, "backups")
	random := rand.New(rand.NewPCG(1, 2)) // the same numbers in each run
	var mu sync.Mutex                     // after a broken connection, the next request can begin before the last one has ended
	failed := 0
	google.Intercept = func(w http.ResponseWriter, r *http.Request) bool {
		mu.Lock()
		failureKind := -1
		if random.IntN(4) == 0 {
			failed++
			failureKind = random.IntN(4)
		}
		mu.Unlock()
		switch failureKind {
		case -1:
			return false
		case 0:
			storetest.WriteGoogleError(w, http.StatusServiceUnavailable, "backendError", "Backend Error")
		case 1:
			storetest.WriteGoogleError(w, http.StatusTooManyRequests, "rateLimitExceeded", "Slow down")
		case 2:
			_, _ = io.CopyN(io.Discard, r.Body, testChunkSize/2)
			panic(http.ErrAbortHandler) // the connection breaks
		default:
			storetest.WriteGoogleError(w, http.StatusRequestTimeout, "uploadBrokenConnection", "Upload broken")
		}
		return true
	}
	t.Setenv("STORAGE_EMULATOR_HOST", google.URL)
	g := openGoogleStore(t, "gs://backups")
	for _, size := range []int{0, 100, testChunkSize, 2*testChunkSize + 12345} {
		content := make([]byte, size)
		rand.NewChaCha8([32]byte{1}).Read(content)
		if n, err := g.Put(t.Context(), "orders/a", bytes.NewReader(content), 0); err != nil || n != int64(size) {
			t.Fatalf("Put of %d bytes = %d, %v; want all bytes", size, n, err)
		}
		r, err := g.Get(t.Context(), "orders/a")
		if err != nil {
			t.Fatal(err)
		}
		if got, err := io.ReadAll(r); err != nil || !bytes.Equal(got, content) {
			t.Errorf("read %d bytes, want the %d that were stored; error: %v", len(got), size, err)
		}
		r.Close()
	}
	if found, err := g.List(t.Context(), ""); err != nil || len(found) != 1 || g.Delete(t.Context(), "orders/a") != nil {
		t.Errorf("List = %v, %v; want one file that can be deleted", found, err)
	}
	mu.Lock()
	defer mu.Unlock()
	if failed < 3 {
		t.Errorf("injected failures = %d, want at least 3", failed)
	}
}

// If the connection breaks in the middle of an object, the reader continues with the same version of the object.
func TestGoogleDownloadResumesAfterBrokenConnection(t *testing.T) {
	google := storetest.StartGoogle(t, "backups")
	t.Setenv("STORAGE_EMULATOR_HOST", google.URL)
	g := openGoogleStore(t, "gs://backups")
	content := make([]byte, 3<<20)
	rand.NewChaCha8([32]byte{2}).Read(content)
	if _, err := g.Put(t.Context(), "a", bytes.NewReader(content), 0); err != nil {
		t.Fatal(err)
	}
	var broken atomic.Int32
	google.Intercept = func(w http.ResponseWriter, r *http.Request) bool {
		if r.Method != http.MethodGet || r.Header.Get("Range") != "" || r.URL.Query().Get("alt") != "media" {
			return false
		}
		broken.Add(1)
		w.Header().Set("X-Goog-Generation", "1")
		w.Header().Set("Content-Length", fmt.Sprint(len(content)))
		_, _ = w.Write(content[:1<<20])
		panic(http.ErrAbortHandler)
	}
	r, err := g.Get(t.Context(), "a")
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	if got, err := io.ReadAll(r); err != nil || !bytes.Equal(got, content) || broken.Load() != 1 {
		t.Errorf("read %d bytes, error %v, after %d broken connections; want all bytes after 1",
			len(got), err, broken.Load())
	}
}

func TestGoogleDownloadReportsChecksumMismatch(t *testing.T) {
	google := storetest.StartGoogle(t, "backups")
	t.Setenv("STORAGE_EMULATOR_HOST", google.URL)
	g := openGoogleStore(t, "gs://backups")
	if _, err := g.Put(t.Context(), "a", bytes.NewReader([]byte("text")), 0); err != nil {
		t.Fatal(err)
	}
	google.Intercept = func(w http.ResponseWriter, r *http.Request) bool { // damages the data on their way, not in the store
		if r.Method == http.MethodGet {
			w.Header().Set("X-Goog-Hash", "crc32c=AAAAAA==,md5=x")
			_, _ = w.Write([]byte("text"))
		}
		return r.Method == http.MethodGet
	}
	r, err := g.Get(t.Context(), "a")
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	_, err = io.ReadAll(r)
	expectUserError(t, err, "is damaged", "")
}

func TestGoogleStoreErrorResponsesAreExplained(t *testing.T) {
	for _, tt := range []struct {
		status                int
		reason, message, hint string
	}{
		{401, "authError", "does not accept the credentials: Invalid Credentials (authError).", "GOOGLE_APPLICATION_CREDENTIALS"},
		{403, "forbidden", "The account may not write in gs://backups: Invalid Credentials (forbidden).", "rights"},
		{404, "notFound", "The bucket gs://backups does not exist", "Create it"},
		{412, "conditionNotMet", "refuses to write", "reason"},
		{429, "rateLimitExceeded", "accepts no more data for now", "quota"},
		{500, "backendError", "is overloaded or out of order", "later"},
	} {
		google := storetest.StartGoogle(t, "backups")
		google.Intercept = func(w http.ResponseWriter, _ *http.Request) bool {
			storetest.WriteGoogleError(w, tt.status, tt.reason, "Invalid Credentials")
			return true
		}
		t.Setenv("STORAGE_EMULATOR_HOST", google.URL)
		_, err := openGoogleStore(t, "gs://backups").Put(t.Context(), "a", bytes.NewReader(nil), 0)
		expectUserError(t, err, tt.message, tt.hint)
	}
}

// If a server never answers, the call ends with its context, or shortly after that.
func TestHangingGoogleUploadEndsWithContext(t *testing.T) {
	google := storetest.StartGoogle(t, "backups")
	arrived, testEnded := make(chan struct{}, 10), make(chan struct{})
	defer close(testEnded)
	google.Intercept = func(http.ResponseWriter, *http.Request) bool { arrived <- struct{}{}; <-testEnded; return true }
	t.Setenv("STORAGE_EMULATOR_HOST", google.URL)
	ctx, cancel := context.WithCancelCause(t.Context())
	errStop := errors.New("somebody pressed Cancel")
	go func() { <-arrived; cancel(errStop) }()
	if _, err := openGoogleStore(t, "gs://backups").Put(ctx, "a", bytes.NewReader(nil), 0); !errors.Is(err, errStop) {
		t.Errorf("Put = %v, want the cause of the cancellation", err)
	}
}
