package store

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops/backup"

	"golang.org/x/sync/errgroup"
)

func checkMissingFile(t testing.TB, f Fixture) {
	putFile(t, f.Store, "orders/a/manifest.json", []byte("{}"))
	for _, name := range []string{"nothing", "orders", "orders/a", "orders/a/manifest", "orders/a/manifest.json/x", "orders/b/manifest.json"} {
		r, err := f.Store.Get(t.Context(), name)
		if err == nil {
			_, err = io.ReadAll(r)
			r.Close()
		}
		if !errors.Is(err, backup.ErrMissing) {
			t.Errorf("Get(%s) = %v, want ErrMissing", name, err)
		}
	}
}

func checkListByPrefix(t testing.TB, f Fixture) {
	for _, name := range []string{"orders/a/manifest.json", "orders/a/archive.dump", "orders/ab/manifest.json", "orders2/a/manifest.json", "users/c/manifest.json"} {
		putFile(t, f.Store, name, []byte(name))
	}
	for prefix, want := range map[string]string{
		"":                  "orders/a/archive.dump orders/a/manifest.json orders/ab/manifest.json orders2/a/manifest.json users/c/manifest.json",
		"orders/":           "orders/a/archive.dump orders/a/manifest.json orders/ab/manifest.json",
		"orders":            "orders/a/archive.dump orders/a/manifest.json orders/ab/manifest.json orders2/a/manifest.json",
		"orders/a/":         "orders/a/archive.dump orders/a/manifest.json",
		"orders/a/man":      "orders/a/manifest.json",
		"orders/a/archive.": "orders/a/archive.dump",
		"payments/":         "",
		"orders/a/none/":    "",
	} {
		if got := strings.Join(listNames(t, f.Store, prefix), " "); got != want {
			t.Errorf("List(%q) = %s, want %s", prefix, got, want)
		}
	}
}

// The list is longer than one page of a store with small pages.
func checkLongList(t testing.TB, f Fixture) {
	const n = 120
	var group errgroup.Group
	group.SetLimit(8)
	for i := range n {
		group.Go(func() error {
			_, err := f.Store.Put(t.Context(), fmt.Sprintf("orders/%03d/manifest.json", i), bytes.NewReader([]byte("x")), 1)
			return err
		})
	}
	if err := group.Wait(); err != nil {
		t.Fatal(err)
	}
	found := listNames(t, f.Store, "orders/")
	if len(found) != n || !slices.IsSorted(found) {
		t.Errorf("listed %d names, sorted: %t; want %d, sorted", len(found), slices.IsSorted(found), n)
	}
}

func checkDelete(t testing.TB, f Fixture) {
	putFile(t, f.Store, "orders/a/manifest.json", []byte("{}"))
	putFile(t, f.Store, "orders/a/archive.dump", []byte("x"))
	for _, name := range []string{"orders/a/archive.dump", "orders/a/archive.dump", "never/there", "orders/a", "orders/a/manifest.json/x"} {
		if err := f.Store.Delete(t.Context(), name); err != nil {
			t.Errorf("Delete(%s) = %v, want no error", name, err)
		}
	}
	if got := listNames(t, f.Store, ""); !slices.Equal(got, []string{"orders/a/manifest.json"}) {
		t.Errorf("files = %q, want only the manifest", got)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := f.Store.Delete(ctx, "orders/a/manifest.json"); !errors.Is(err, context.Canceled) {
		t.Errorf("Delete after cancellation = %v, want context.Canceled", err)
	}
}

func checkUnfinishedUploadRemoval(t testing.TB, f Fixture) {
	putFile(t, f.Store, "orders/whole/archive.dump", []byte("stays"))
	if f.AbandonUpload == nil {
		if removed, err := f.Store.RemoveUnfinishedUploads(t.Context(), "", 0); err != nil || len(removed) > 0 {
			t.Errorf("removed = %q, %v; want nothing", removed, err)
		}
		return
	}
	f.AbandonUpload(t, "orders/half/archive.dump")
	f.AbandonUpload(t, "users/half/archive.dump")
	for _, tt := range []struct {
		prefix string
		age    time.Duration
		want   []string
	}{
		{"", time.Hour, nil},
		{"orders/other/", 0, nil},
		{"orders/", 0, []string{"orders/half/archive.dump"}},
		{"", 0, []string{"users/half/archive.dump"}},
	} {
		removed, err := f.Store.RemoveUnfinishedUploads(t.Context(), tt.prefix, tt.age)
		if err != nil || !slices.Equal(removed, tt.want) {
			t.Errorf("prefix %q, older than %s: removed = %q, %v; want %q", tt.prefix, tt.age, removed, err, tt.want)
		}
	}
	if n := f.CountUnfinished(t); n > 0 {
		t.Errorf("unfinished uploads = %d, want 0", n)
	}
	expectContent(t, f.Store, "orders/whole/archive.dump", []byte("stays"))
}

func checkConcurrentWrites(t testing.TB, f Fixture) {
	var group errgroup.Group
	for i := range 8 {
		group.Go(func() error {
			name, size := fmt.Sprintf("orders/%d/archive.dump", i), f.PartSize*int64(i%2)+int64(i)
			if _, err := f.Store.Put(t.Context(), name, newSizelessReader(randomBytes(size)), size); err != nil {
				return err
			}
			if i%4 == 3 {
				return f.Store.Delete(t.Context(), name)
			}
			return nil
		})
	}
	if err := group.Wait(); err != nil {
		t.Fatal(err)
	}
	for i := range 8 {
		if i%4 != 3 {
			expectContent(t, f.Store, fmt.Sprintf("orders/%d/archive.dump", i), randomBytes(f.PartSize*int64(i%2)+int64(i)))
		}
	}
	if got := listNames(t, f.Store, "orders/"); len(got) != 6 {
		t.Errorf("files = %q, want 6", got)
	}
}

// If two writers write a small file with the same name, one of them wins completely.
func checkConcurrentOverwrites(t testing.TB, f Fixture) {
	a, b := bytes.Repeat([]byte("a"), 64<<10), bytes.Repeat([]byte("b"), 64<<10)
	var group errgroup.Group
	for _, content := range [][]byte{a, b, a, b} {
		group.Go(func() error {
			_, err := f.Store.Put(t.Context(), archiveName, newSizelessReader(content), 0)
			return err
		})
	}
	if err := group.Wait(); err != nil {
		t.Fatal(err)
	}
	if got := readFile(t, f.Store, archiveName); !bytes.Equal(got, a) && !bytes.Equal(got, b) {
		t.Errorf("got a mixture of %d bytes, want the content of one writer", len(got))
	}
	if f.CountUnfinished != nil && f.CountUnfinished(t) > 0 {
		t.Error("an unfinished upload remains, want none")
	}
}

func checkNameValidation(t testing.TB, f Fixture) {
	for _, name := range []string{
		"", "/", "a/", "/a", "a//b", "..", "../a", "a/../b", "a/./b", ".a", "a/.b", "a b", "a\nb", `a\b`, "ä", "a?b", "a#b", "a%2fb", "-*",
		strings.Repeat("a", 201), strings.Repeat("a/", 450) + "a",
	} {
		if _, err := f.Store.Put(t.Context(), name, newSizelessReader(nil), 0); err == nil {
			t.Errorf("Put(%q) succeeded, want an invalid name", name)
		}
		if r, err := f.Store.Get(t.Context(), name); err == nil || errors.Is(err, backup.ErrMissing) {
			t.Errorf("Get(%q) = %v, want an invalid name", name, err)
			if r != nil {
				r.Close()
			}
		}
		if err := f.Store.Delete(t.Context(), name); err == nil {
			t.Errorf("Delete(%q) succeeded, want an invalid name", name)
		}
	}
	for _, prefix := range []string{"../", "/etc/", "a/../../"} {
		if _, err := f.Store.List(t.Context(), prefix); err == nil {
			t.Errorf("List(%q) succeeded, want an invalid prefix", prefix)
		}
		if _, err := f.Store.RemoveUnfinishedUploads(t.Context(), prefix, 0); err == nil {
			t.Errorf("RemoveUnfinishedUploads(%q) succeeded, want an invalid prefix", prefix)
		}
	}
	for _, name := range []string{"a", "A-1_2.x", "-x", "_/0", strings.Repeat("a", 200), strings.Repeat("a/", 449) + "a"} {
		putFile(t, f.Store, name, []byte(name))
		expectContent(t, f.Store, name, []byte(name))
		if err := f.Store.Delete(t.Context(), name); err != nil {
			t.Error(err)
		}
	}
}

func checkCancelledRead(t testing.TB, f Fixture) {
	putFile(t, f.Store, archiveName, randomBytes(f.PartSize))
	ctx, cancel := context.WithCancel(t.Context())
	r, err := f.Store.Get(ctx, archiveName)
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	if _, err := io.ReadFull(r, make([]byte, 10)); err != nil {
		t.Fatal(err)
	}
	cancel()
	if _, err := io.Copy(io.Discard, r); !errors.Is(err, context.Canceled) {
		t.Errorf("reading after cancellation = %v, want context.Canceled", err)
	}
}

func checkLocation(t testing.TB, f Fixture) {
	if at := f.Store.Location(); !strings.Contains(at, "://") || strings.ContainsAny(at, "@ \n") {
		t.Errorf("location = %q, want a URL without credentials", at)
	}
}
