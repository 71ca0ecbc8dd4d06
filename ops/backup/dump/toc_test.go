package dump

import (
	"bytes"
	"io"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/archive"
	"github.com/dbbot/dbbot/ops/pg/clients"
	"github.com/dbbot/dbbot/ops/testkit"
)

// runPgDump dumps a database with pg_dump alone.
func runPgDump(tb testing.TB, url string, args ...string) []byte {
	tb.Helper()
	p, err := clients.FindProgramsOrNewer(15)
	testkit.FailOnError(tb, err)
	var out bytes.Buffer
	if err := clients.Run(tb.Context(), clients.Command{Path: p.DumpPath, Args: append([]string{"--format=custom"}, args...), URL: ops.Secret(url), Stdout: &out}); err != nil {
		tb.Fatal(err)
	}
	return out.Bytes()
}

func TestArchiveReaderCountsRowsAndLargeObjects(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	url := shopTemplate.NewDatabase(t)
	for _, compress := range []string{"0", "1", "9"} {
		got, err := archive.ReadContents(bytes.NewReader(runPgDump(t, url, "--compress="+compress)), nil)
		if err != nil || !got.IsKnownFormat || got.LargeObjectCount != 2 || len(got.Tables) != 5 {
			t.Fatalf("compression %s: contents = %+v, %v; want 5 tables and 2 large objects", compress, got, err)
		}
		for _, one := range got.Tables {
			want := map[string]int64{"orders": 2000, "empty": 0, "bare": 3, "a.b c": 2, "parts_26": 1}[one.Name]
			if compress != "0" {
				want = archive.UnknownRows
			}
			if !one.IsComplete || one.Rows != want {
				t.Errorf("compression %s: entry = %+v, want it complete with %d rows", compress, one, want)
			}
		}
	}
	got, err := archive.ReadContents(bytes.NewReader(runPgDump(t, url, "--compress=0", "--schema-only")), nil)
	if err != nil || len(got.Tables) != 0 || got.LargeObjectCount != 0 {
		t.Errorf("contents of a schema dump = %+v, %v; want no data", got, err)
	}
}

// A truncated archive must never pass: either it cannot be parsed, or its missing data are noticed.
func TestTruncatedArchiveNeverPassesAsComplete(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	url := shopTemplate.NewDatabase(t)
	for _, compress := range []string{"0", "1"} {
		dump := runPgDump(t, url, "--compress="+compress)
		for n := 0; n < len(dump); n += 1 + len(dump)/199 {
			got, err := archive.ReadContents(bytes.NewReader(dump[:n]), nil)
			lacks := got.LargeObjectCount != 2
			for _, one := range got.Tables {
				lacks = lacks || !one.IsComplete
			}
			if err == nil && !lacks {
				t.Errorf("compression %s: %d of %d bytes pass as complete, want an error or missing data",
					compress, n, len(dump))
			}
		}
	}
}

// An archive in the format of a later pg_dump is read to its end without being interpreted.
func TestUnknownArchiveVersionIsReadWithoutParsing(t *testing.T) {
	t.Parallel()
	later := append([]byte("PGDMP\x01\x11\x00\x04\x08\x01"), bytes.Repeat([]byte("x"), 1<<20)...)
	from := bytes.NewReader(later)
	if got, err := archive.ReadContents(from, nil); err != nil || got.IsKnownFormat || from.Len() != 0 {
		t.Errorf("contents = %+v, %v, with %d unread bytes; want an unknown format, read to the end",
			got, err, from.Len())
	}
	interrupted := io.MultiReader(bytes.NewReader(later[:100]), failingReader{t.Context(), reportFull})
	if _, err := archive.ReadContents(interrupted, nil); err == nil {
		t.Error("error = nil, want that of the reader")
	}
}

func FuzzArchiveReaderRejectsShortInputWithoutPanic(f *testing.F) {
	f.Add([]byte("PGDMP\x01\x0e\x00\x04\x08\x01"))
	f.Add([]byte("PGDMP\x01\x10\x00\x04\x08\x05\x01\x00\x00\x00\x00\x00"))
	f.Fuzz(func(t *testing.T, text []byte) {
		got, err := archive.ReadContents(bytes.NewReader(text), nil)
		if err == nil && got.IsKnownFormat && len(text) < 20 {
			t.Errorf("%q is read as %+v, want an error or an unknown format", text, got)
		}
	})
}
