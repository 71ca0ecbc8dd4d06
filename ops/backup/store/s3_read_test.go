package store

import (
	"bytes"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

// brokenResponse breaks the connection after some bytes.
type brokenResponse struct {
	http.ResponseWriter
	bytesLeft int
}

func (b *brokenResponse) Write(p []byte) (int, error) {
	if len(p) > b.bytesLeft {
		_, _ = b.ResponseWriter.Write(p[:b.bytesLeft])
		_ = http.NewResponseController(b.ResponseWriter).Flush()
		panic(http.ErrAbortHandler)
	}
	b.bytesLeft -= len(p)
	return b.ResponseWriter.Write(p)
}

// If the connection breaks in the middle of an object, the reader continues with the same version of the object, and gives up only if
// nothing more arrives.
func TestS3DownloadResumesAfterBrokenConnection(t *testing.T) {
	t.Setenv("AWS_ACCESS_KEY_ID", "key")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "hunter2")
	content := make([]byte, 1<<20)
	rand.NewChaCha8([32]byte{3}).Read(content)
	tests := []struct {
		name          string
		bytesPerTry   int
		changesETag   bool // after the first request
		ignoresRanges bool
		want          string // the error; empty if everything arrives
		maxRequests   int32
	}{
		{name: "three breaks", bytesPerTry: 300_000, maxRequests: 4},
		{name: "no break", bytesPerTry: len(content), maxRequests: 1},
		{name: "another version of the object", bytesPerTry: 300_000, changesETag: true, want: "was replaced while dbbot read it", maxRequests: 2},
		{name: "a server without ranges", bytesPerTry: 300_000, ignoresRanges: true, want: "cannot continue", maxRequests: 2},
		{name: "nothing more arrives", bytesPerTry: 0, want: "", maxRequests: maxAttempts},
	}
	for _, test := range tests {
		var requests atomic.Int32
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			n := requests.Add(1)
			w.Header().Set("ETag", `"first"`)
			if test.changesETag && n > 1 {
				w.Header().Set("ETag", `"second"`)
			}
			if test.ignoresRanges {
				r.Header.Del("Range")
			}
			http.ServeContent(&brokenResponse{w, test.bytesPerTry}, r, "", time.Unix(1_800_000_000, 0), bytes.NewReader(content))
		}))
		s := mustOpen(t, "s3://backups?endpoint="+server.URL).(s3Store)
		s.retryDelay = time.Microsecond
		r, err := s.Get(t.Context(), "orders/a")
		if err != nil {
			t.Fatal(err)
		}
		got, err := io.ReadAll(r)
		r.Close()
		server.Close()
		isComplete := err == nil && bytes.Equal(got, content)
		mustFail := test.want != "" || test.bytesPerTry == 0
		if isComplete == mustFail || err != nil && !strings.Contains(err.Error(), test.want) || requests.Load() > test.maxRequests {
			t.Errorf("%s: read %d bytes in %d requests, error %v; want failure: %t (%q), at most %d requests",
				test.name, len(got), requests.Load(), err, mustFail, test.want, test.maxRequests)
		}
	}
}
