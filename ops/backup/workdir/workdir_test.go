package workdir

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
)

// A folder is removed only after its process has ended.
func TestWorkFolderIsRemovedOnlyAfterItsProcessEnded(t *testing.T) {
	root := t.TempDir()
	t.Setenv("TMPDIR", root)
	folder, err := Create(0)
	if err != nil {
		t.Fatal(err)
	}
	if info, err := os.Stat(folder.Dir); err != nil || info.Mode().Perm() != 0o700 {
		t.Errorf("folder = %v, %v; want mode 0700", info, err)
	}
	if err := os.Mkdir(filepath.Join(root, FolderPrefix+"open"), 0o755); err != nil { // a folder with other rights is not ours
		t.Fatal(err)
	}
	if removed := RemoveOrphanedFoldersIn(root); len(removed) > 0 {
		t.Errorf("removed = %q, want none while the process lives", removed)
	}
	if err := folder.lock.Close(); err != nil { // like the end of the process
		t.Fatal(err)
	}
	if removed := RemoveOrphanedFolders(); !slices.Contains(removed, folder.Dir) {
		t.Errorf("removed = %q, want %s", removed, folder.Dir)
	}
}
