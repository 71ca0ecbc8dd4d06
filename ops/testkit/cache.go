package testkit

import (
	"io/fs"
	"path/filepath"
	"testing"
)

// TrackFolders makes go test run the test again after any change below the folders. Call it for files that only a
// child process reads, such as the compiler or Node: the test cache knows only what the test itself has opened.
func TrackFolders(tb testing.TB, folders ...string) {
	tb.Helper()

	// For an opened folder, the cache records the size and time of each entry.
	visit := func(_ string, entry fs.DirEntry, err error) error {
		if err == nil && entry.Name() == "node_modules" {
			return fs.SkipDir // the lock file beside it changes with its content
		}
		return err
	}

	for _, folder := range folders {
		FailOnError(tb, filepath.WalkDir(folder, visit))
	}
}
