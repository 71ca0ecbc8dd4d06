package git

import (
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func TestCopyFilesWritesOnlyWantedFilesWithoutLinks(t *testing.T) {
	r := newTestRepository(t)
	r.commit("First", "db/1.sql", "db/logo.png")
	if err := os.Symlink("1.sql", filepath.Join(r.dir, "db", "link.sql")); err != nil {
		t.Fatal(err)
	}
	r.commit("Link")

	for suffix, want := range map[string][]string{".sql": {"db/1.sql"}, ".none": nil} {
		dir := t.TempDir()
		err := New(Config{URL: r.dir}).CopyFiles(t.Context(), dir, func(path string) bool { return strings.HasSuffix(path, suffix) })
		got, _ := fs.Glob(os.DirFS(dir), "*/*")
		if err != nil || !slices.Equal(got, want) {
			t.Errorf("%s: files = %v, %v, want %v", suffix, got, err, want)
		}
	}
}
