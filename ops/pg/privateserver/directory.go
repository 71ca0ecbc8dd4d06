package privateserver

import (
	"cmp"
	"errors"
	"io/fs"
	"os"
	"os/user"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"github.com/dbbot/dbbot/ops"
)

const (
	directoryPrefix = "dbbot-postgres-"
	lockFileName    = "lock"
	// creationTimeout is how long RemoveOrphanedServers spares a directory without a lock file, because its process may still create the file.
	creationTimeout = time.Minute
)

// serverUser is the account that runs the server. PostgreSQL refuses to run as root.
type serverUser struct {
	switchUser bool
	uid, gid   int
}

// unprivilegedUser returns the current user. For root, it returns the account postgres or, if that does not exist, nobody.
func unprivilegedUser() (serverUser, error) {
	if os.Geteuid() != 0 {
		return serverUser{}, nil
	}
	for _, name := range []string{"postgres", "nobody"} {
		account, err := user.Lookup(name)
		if err != nil {
			continue
		}
		uid, errU := strconv.Atoi(account.Uid)
		gid, errG := strconv.Atoi(account.Gid)
		if errU == nil && errG == nil {
			return serverUser{switchUser: true, uid: uid, gid: gid}, nil
		}
	}
	return serverUser{}, &ops.Error{
		Message: "PostgreSQL refuses to run as root, and neither the account postgres nor nobody exists.",
		Hint:    "Start dbbot as an ordinary user.",
	}
}

func (s serverUser) chown(path string) error {
	if !s.switchUser {
		return nil
	}
	return os.Chown(path, s.uid, s.gid)
}

func (s serverUser) chownAll(dir string) error {
	if !s.switchUser {
		return nil
	}

	return filepath.WalkDir(dir, func(path string, _ fs.DirEntry, err error) error {
		return errors.Join(err, os.Lchown(path, s.uid, s.gid))
	})
}

// createLockedDirectory creates a directory that only owner may enter, and locks it. The kernel releases the lock when this process dies,
// and then RemoveOrphanedServers removes the directory.
func createLockedDirectory(parentDir string, owner serverUser) (dir string, lock *os.File, err error) {
	dir, err = os.MkdirTemp(cmp.Or(parentDir, parentDirectory(owner)), directoryPrefix)
	if err != nil {
		return "", nil, err
	}

	// The file gets its name when it is locked. Otherwise RemoveOrphanedServers could lock it first.
	file := filepath.Join(dir, lockFileName)
	if lock, err = createAndLockFile(file + ".new"); err == nil {
		err = errors.Join(os.Rename(file+".new", file), owner.chown(dir))
	}
	return dir, lock, err
}

func lockDirectory(dir string) (*os.File, error) {
	return createAndLockFile(filepath.Join(dir, lockFileName))
}

func createAndLockFile(file string) (*os.File, error) {
	f, err := os.OpenFile(file, os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, err
	}
	f.Close()
	return ops.TryLockFile(file)
}

// parentDirectory returns the folder for temporary files, or /tmp if owner cannot get there.
func parentDirectory(owner serverUser) string {
	if !owner.switchUser || isTraversable(os.TempDir()) {
		return os.TempDir()
	}
	return "/tmp"
}

// ListParentDirs returns the folders that may contain temporary servers, and that the server's account can reach.
func ListParentDirs() ([]string, error) {
	owner, err := unprivilegedUser()
	if err != nil {
		return nil, err
	}
	return slices.Compact([]string{parentDirectory(owner), "/var/tmp"}), nil
}

func isTraversable(dir string) bool {
	for {
		info, err := os.Stat(dir)
		if err != nil || info.Mode().Perm()&0o001 == 0 {
			return false
		}
		parent := filepath.Dir(dir)
		if parent == dir {
			return true
		}
		dir = parent
	}
}

// RemoveOrphanedServers ends the servers and removes the directories of processes that were killed before they could do so, and returns the number
// of removed directories. It does not touch those of living processes.
func RemoveOrphanedServers() (removed int, err error) {
	parentDirs, err := ListParentDirs()
	var dirs []string
	for _, parentDir := range parentDirs {
		matches, globErr := filepath.Glob(filepath.Join(parentDir, directoryPrefix+"*"))
		dirs = append(dirs, matches...)
		err = errors.Join(err, globErr)
	}

	for _, dir := range dirs {
		isRemoved, removeErr := endAndRemoveIfOrphaned(dir)
		if isRemoved {
			removed++
		}
		err = errors.Join(err, removeErr)
	}
	return removed, err
}

func endAndRemoveIfOrphaned(dir string) (bool, error) {
	info, err := os.Stat(dir)
	if err != nil {
		return false, nil // somebody else removed it
	}
	_, err = os.Stat(filepath.Join(dir, lockFileName))
	if err != nil && time.Since(info.ModTime()) < creationTimeout {
		return false, nil
	}
	lock, err := lockDirectory(dir)
	if err != nil {
		return false, nil // its process lives, or the folder belongs to another user
	}
	defer lock.Close()
	if err := endOrphanedServer(filepath.Join(dir, "data")); err != nil {
		return false, err
	}
	return true, os.RemoveAll(dir)
}
