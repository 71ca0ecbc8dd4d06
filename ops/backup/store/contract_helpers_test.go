package store

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"testing"

	"github.com/dbbot/dbbot/ops/backup"
)

const archiveName = "orders/orders-20261123-030000-7f3a/archive.dump.zst.age"

// randomBytes returns n bytes that cannot be compressed. They are the same each time.
func randomBytes(n int64) []byte {
	b := make([]byte, n)
	rand.NewChaCha8([32]byte{byte(n)}).Read(b)
	return b
}

// sizelessReader hides all other methods of a reader, so that the store cannot find out the size.
type sizelessReader struct{ io.Reader }

func newSizelessReader(b []byte) io.Reader { return sizelessReader{bytes.NewReader(b)} }

func putFile(t testing.TB, s backup.Store, name string, content []byte) {
	t.Helper()
	size, err := s.Put(t.Context(), name, newSizelessReader(content), 0)
	if err != nil || size != int64(len(content)) {
		t.Fatalf("Put(%s) = %d bytes, want %d; error: %v", name, size, len(content), err)
	}
}

func readFile(t testing.TB, s backup.Store, name string) []byte {
	t.Helper()
	r, err := s.Get(t.Context(), name)
	if err != nil {
		t.Fatalf("Get(%s) = %v, want no error", name, err)
	}
	defer r.Close()
	content, err := io.ReadAll(r)
	if err != nil {
		t.Fatalf("reading %s = %v, want no error", name, err)
	}
	return content
}

func expectContent(t testing.TB, s backup.Store, name string, want []byte) {
	t.Helper()
	if got := readFile(t, s, name); !bytes.Equal(got, want) {
		t.Errorf("%s has %d bytes, want the %d bytes that were stored", name, len(got), len(want))
	}
}

func listNames(t testing.TB, s backup.Store, prefix string) (names []string) {
	t.Helper()
	all, err := s.List(t.Context(), prefix)
	if err != nil {
		t.Fatalf("List(%q) = %v, want no error", prefix, err)
	}
	for _, one := range all {
		names = append(names, one.Name)
	}
	return names
}

// expectEmptyStore checks that the store contains neither complete files nor remains.
func expectEmptyStore(t testing.TB, f Fixture) {
	t.Helper()
	if found := listNames(t, f.Store, ""); len(found) > 0 {
		t.Errorf("files = %q, want none", found)
	}
	if r, err := f.Store.Get(t.Context(), archiveName); !errors.Is(err, backup.ErrMissing) {
		if err == nil {
			r.Close()
		}
		t.Errorf("Get = %v, want ErrMissing", err)
	}
	if f.CountUnfinished != nil {
		if n := f.CountUnfinished(t); n > 0 {
			t.Errorf("unfinished uploads = %d, want 0", n)
		}
	}
}
