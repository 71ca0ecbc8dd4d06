package store

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/storetest"
)

func TestFolderStoreMeetsStoreContract(t *testing.T) {
	testkit.SkipIfShort(t)
	runContract(t, func(t *testing.T) Fixture {
		root := filepath.Join(t.TempDir(), "not", "yet", "there")
		open := func() backup.Store { return mustOpen(t, "file://"+root) }
		return Fixture{
			Store: open(), Reopen: open, PartSize: 1 << 20,
			AbandonUpload: func(t testing.TB, name string) {
				path := filepath.Join(root, filepath.FromSlash(name))
				if err := os.MkdirAll(filepath.Dir(path), folderMode); err != nil {
					t.Fatal(err)
				}
				file, err := os.CreateTemp(filepath.Dir(path), partialPattern(filepath.Base(path)))
				if err != nil {
					t.Fatal(err)
				}
				file.Close()
			},
			CountUnfinished: func(t testing.TB) int { return countLeftovers(t, root) },
		}
	})
}

// Two files of one backup are written at the same time. If one fails, it removes the folder if that is empty. The other
// one must still succeed.
func TestStorePutSucceedsWhileEmptyFolderIsRemovedConcurrently(t *testing.T) {
	testkit.SkipIfShort(t)
	s := mustOpen(t, "file://"+t.TempDir())
	var both sync.WaitGroup
	for _, name := range []string{"orders/one/archive", "orders/one/globals"} {
		both.Go(func() {
			for range 500 {
				if _, err := s.Put(t.Context(), name, strings.NewReader("text"), 4); err != nil {
					t.Errorf("Put(%s) = %v, want no error", name, err)
					return
				}
				if err := s.Delete(t.Context(), name); err != nil {
					t.Errorf("Delete(%s) = %v, want no error", name, err)
					return
				}
			}
		})
	}
	both.Wait()
}

func TestFolderStoreRetriesFileCreationIfFolderDisappears(t *testing.T) {
	failures := []error{syscall.ENOENT, syscall.EEXIST}
	attempts := 0
	_, err := retryCreation(func() (*os.File, error) {
		attempts++
		if attempts > len(failures) {
			return nil, nil
		}
		return nil, &os.PathError{Op: "mkdir", Path: "orders", Err: failures[attempts-1]}
	})
	if err != nil || attempts != 3 {
		t.Errorf("attempts = %d, error %v; want success in the third", attempts, err)
	}
}

// countLeftovers counts incomplete files and empty folders.
func countLeftovers(t testing.TB, root string) (n int) {
	t.Helper()
	err := filepath.WalkDir(root, func(path string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if entry.IsDir() && path != root {
			inside, err := os.ReadDir(path)
			if len(inside) == 0 {
				n++
			}
			return err
		}
		if strings.HasPrefix(entry.Name(), ".") {
			n++
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return n
}

func mustOpen(t *testing.T, url string) backup.Store {
	t.Helper()
	s, err := Open(t.Context(), url, storetest.ReadVariables())
	if err != nil {
		t.Fatal(err)
	}
	return s
}
