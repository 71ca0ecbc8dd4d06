// Package workdir creates private folders for temporary data on a disk: an archive that pg_restore reads, or a dump by
// several sessions. A folder is locked while its process lives, so that other processes can recognize and remove the
// folders of dead processes. Read workdir.go first.
package workdir

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"github.com/dbbot/dbbot/ops"
)

const (
	// FolderPrefix begins the names of all these folders.
	FolderPrefix = "dbbot-restore-"
	// reservedBytes is the space that must remain free on the disk.
	reservedBytes = 256 << 20
	// maxCreateAttempts limits the attempts to create a folder. Another process can remove a new folder before it is
	// locked.
	maxCreateAttempts = 10
)

// Folder is a private folder of this process.
type Folder struct {
	Dir  string
	lock *os.File
}

// Create removes the folders of dead processes and creates a new folder on a disk with size free bytes. It tries other
// places besides os.TempDir, which is often in memory.
func Create(minFreeBytes int64) (*Folder, error) {
	for _, root := range TempRoots() {
		RemoveOrphanedFoldersIn(root)
		if FreeBytes(root) < minFreeBytes+reservedBytes && minFreeBytes > 0 {
			continue
		}
		for range maxCreateAttempts {
			dir, err := os.MkdirTemp(root, FolderPrefix)
			if err != nil {
				break
			}
			if lock, err := ops.TryLockFile(dir); err == nil {
				return &Folder{Dir: dir, lock: lock}, nil
			}
			_ = os.RemoveAll(dir) // another process has locked the empty folder to remove it
		}
	}
	if minFreeBytes > 0 {
		return nil, ErrNoRoom
	}
	return nil, &ops.Error{
		Message: "dbbot cannot write to any folder for temporary files.",
		Hint:    "Check " + os.TempDir() + " on dbbot's machine, or set TMPDIR.",
	}
}

// ErrNoRoom means that no disk has enough free space.
var ErrNoRoom = errors.New("no disk has enough space for temporary files")

func TempRoots() []string {
	return slices.Compact([]string{os.TempDir(), "/var/tmp"})
}

// FreeBytes returns the free space for dbbot on the disk of dir, or 0 if unknown.
func FreeBytes(dir string) int64 {
	var disk syscall.Statfs_t
	if err := syscall.Statfs(dir, &disk); err != nil {
		return 0
	}
	return int64(disk.Bavail) * int64(disk.Bsize) // the field types differ between operating systems
}

func RemoveOrphanedFoldersIn(root string) (removed []string) {
	dirs, _ := filepath.Glob(filepath.Join(root, FolderPrefix+"*")) // the only error is a bad pattern
	for _, dir := range dirs {
		info, err := os.Lstat(dir)
		if err != nil || !info.IsDir() || info.Mode().Perm() != 0o700 {
			continue
		}
		lock, err := ops.TryLockFile(dir)
		if err != nil {
			continue
		}
		if os.RemoveAll(dir) == nil {
			removed = append(removed, dir)
		}
		_ = lock.Close() // the lock file needs no other cleanup
	}
	return removed
}

// RemoveOrphanedFolders removes the folders of dead processes in all TempRoots.
func RemoveOrphanedFolders() (removed []string) {
	for _, root := range TempRoots() {
		removed = append(removed, RemoveOrphanedFoldersIn(root)...)
	}
	return removed
}

func (f *Folder) Remove() {
	_ = os.RemoveAll(f.Dir) // if this fails, the next Create removes the folder
	_ = f.lock.Close()
}
