package terminal

import (
	"cmp"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"syscall"

	"github.com/dbbot/dbbot/ops"
)

func ExplainUnreadableFolder(path string) (problemOrEmpty string) {
	_, err := os.ReadDir(path)
	switch {
	case err == nil:
		return ""
	case errors.Is(err, fs.ErrPermission):
		return User().Name + " cannot read the folder " + path
	}
	return "the folder " + path + " does not exist"
}

func AbsolutePath(dir string) string {
	path, _ := filepath.Abs(dir) // it only fails if the current folder was deleted
	return path
}

// ChownToFolderOwner changes the owner of files to the owner of the folder, because root may run init for the user who runs dbbot.
func ChownToFolderOwner(folder string, files ...string) error {
	info, err := os.Stat(folder)
	if err != nil || os.Geteuid() != 0 {
		return err
	}
	owner, ok := info.Sys().(*syscall.Stat_t)
	if !ok {
		return nil
	}
	for _, path := range files {
		err = cmp.Or(err, os.Chown(path, int(owner.Uid), int(owner.Gid)))
	}
	return err
}

// LockConfigFolder prevents that one process reads the configuration while another one writes it. isLocked is false if
// another process has the lock.
func LockConfigFolder(dir string) (unlock func(), isLocked bool) {
	file, err := ops.TryLockFile(dir)
	if errors.Is(err, syscall.EWOULDBLOCK) {
		return nil, false
	}
	if err != nil { // for example a missing folder, so there is nothing to protect
		return func() {}, true
	}

	return sync.OnceFunc(func() {
		_ = syscall.Flock(int(file.Fd()), syscall.LOCK_UN) // closing is not enough while a starting child process shares the file
		_ = file.Close()
	}), true
}
