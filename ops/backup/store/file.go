package store

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/url"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
)

// folderStore is a store in a local or mounted folder. Only dbbot's user can read its files. Put writes a file under
// another name, syncs it and renames it. Even after a power failure, a file is either complete or missing.
type folderStore struct{ root string }

// Only the user who runs dbbot may enter the folders. Files have mode 0600, because os.CreateTemp creates them.
const folderMode = 0o700

// copyBufferSize is large enough that the cost of system calls does not matter.
const copyBufferSize = 256 << 10

// syncInterval is how often a growing file is written to the disk, so that little remains to wait for at its end.
const syncInterval = time.Second

// maxCreateAttempts limits the attempts to create a file. Its folder can disappear meanwhile, because another failed
// upload removes the folder if it is empty.
const maxCreateAttempts = 20

func openFolder(_ context.Context, storeURL *url.URL, _ ops.Variables) (backup.Store, error) {
	isLocal := storeURL.Host == "" || storeURL.Host == "localhost"
	if !isLocal || !filepath.IsAbs(storeURL.Path) {
		return nil, badURLError("Write the folder's full path, with three slashes: file:///var/backups.", "")
	}
	if err := rejectUnknownParameters(storeURL); err != nil {
		return nil, err
	}
	f := folderStore{root: filepath.Clean(storeURL.Path)}
	if info, err := os.Stat(f.root); err == nil && !info.IsDir() {
		return nil, &ops.Error{Message: f.printableRoot() + " is a file, not a folder for backups.", Hint: "Name a folder."}
	}
	return f, nil
}

func (f folderStore) Location() string { return (&url.URL{Scheme: "file", Path: f.root}).String() }

// FreeSpace returns the free space for the user who runs dbbot.
func (f folderStore) FreeSpace() (int64, bool) {
	for path := f.root; ; path = filepath.Dir(path) { // the first backup creates the folder
		var disk syscall.Statfs_t
		err := syscall.Statfs(path, &disk)
		if err == nil {
			return int64(disk.Bavail) * int64(disk.Bsize), disk.Blocks > 0 //nolint:unconvert // other systems have other types
		}
		if !isMissingFile(err) || path == filepath.Dir(path) {
			return 0, false
		}
	}
}

func (f folderStore) Close() error { return nil }

func (f folderStore) filePath(name string) string {
	return filepath.Join(f.root, filepath.FromSlash(name))
}

func (f folderStore) Put(ctx context.Context, name string, r io.Reader, _ int64) (size int64, err error) {
	if err := checkName(name); err != nil {
		return 0, err
	}
	target := f.filePath(name)
	file, err := f.createPartialFile(target)
	if err != nil {
		return 0, f.explainError(err)
	}
	defer func() {
		if err != nil {
			file.Close()
			os.Remove(file.Name())
			f.removeEmptyFolders(filepath.Dir(target))
		}
	}()
	size, err = f.writeSyncAndClose(file, &uploadReader{ctx: ctx, from: r})
	if err != nil {
		return size, err
	}
	if err := os.Rename(file.Name(), target); err != nil {
		return size, f.explainError(err)
	}
	if err := f.syncFoldersAbove(target); err != nil {
		os.Remove(target) // its name could disappear in a power failure
		return size, f.explainError(err)
	}
	return size, nil
}

// createPartialFile creates a temporary file beside target, and the folders above it.
func (f folderStore) createPartialFile(target string) (*os.File, error) {
	return retryCreation(func() (*os.File, error) {
		if err := os.MkdirAll(filepath.Dir(target), folderMode); err != nil {
			return nil, err
		}
		return os.CreateTemp(filepath.Dir(target), partialPattern(filepath.Base(target)))
	})
}

// retryCreation calls create again if the folder disappeared meanwhile. os.MkdirAll then returns ErrExist if another
// upload had just created the folder.
func retryCreation(create func() (*os.File, error)) (file *os.File, err error) {
	for range maxCreateAttempts {
		file, err = create()
		if !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, fs.ErrExist) {
			return file, err
		}
	}
	return nil, err
}

func (f folderStore) writeSyncAndClose(file *os.File, source *uploadReader) (int64, error) {
	var err, syncErr error
	writing, endWriting := context.WithCancel(context.Background())
	ops.RunParallel(func() {
		defer endWriting()
		// The struct hides os.File.ReadFrom, which would read only 32 KiB at a time.
		_, err = io.CopyBuffer(struct{ io.Writer }{file}, source, make([]byte, copyBufferSize))
	}, func() {
		for syncErr == nil && ops.Sleep(writing, syncInterval) {
			syncErr = file.Sync() // the system reports an error of the disk only once
		}
	})

	if source.sourceErr != nil {
		return source.bytesRead, source.sourceErr
	}
	if err == nil {
		err = file.Sync()
	}
	return source.bytesRead, f.explainError(cmp.Or(syncErr, err, file.Close()))
}

// syncFoldersAbove syncs the folders above path to disk, up to the store's root, so that new names survive a power failure.
func (f folderStore) syncFoldersAbove(path string) error {
	for path != f.root && path != filepath.Dir(path) {
		path = filepath.Dir(path)
		dir, err := os.Open(path)
		if err != nil {
			return err
		}
		err = dir.Sync()
		dir.Close()
		isUnsupported := errors.Is(err, syscall.EINVAL) || errors.Is(err, syscall.ENOTSUP) // by some mounted file systems
		if err != nil && !isUnsupported {
			return err
		}
	}
	return nil
}

// removeEmptyFolders removes path and the folders above it while they are empty, but never the store's root.
func (f folderStore) removeEmptyFolders(path string) {
	for path != f.root && len(path) > len(f.root) && os.Remove(path) == nil {
		path = filepath.Dir(path)
	}
}

func (f folderStore) Get(ctx context.Context, name string) (io.ReadCloser, error) {
	if err := checkName(name); err != nil {
		return nil, err
	}
	file, err := os.Open(f.filePath(name))
	if isMissingFile(err) {
		return nil, fmt.Errorf("%s in %s: %w", name, f.Location(), backup.ErrMissing)
	}
	if err != nil {
		return nil, f.explainError(err)
	}
	if info, err := file.Stat(); err != nil || info.IsDir() {
		file.Close()
		return nil, cmp.Or(f.explainError(err), fmt.Errorf("%s in %s: %w", name, f.Location(), backup.ErrMissing))
	}
	return contextReadCloser{file, ctx}, nil
}

// Delete deletes a file. The deletion is on disk before Delete returns, so that a power failure cannot change the order
// of deletions.
func (f folderStore) Delete(ctx context.Context, name string) error {
	if err := cmp.Or(checkName(name), context.Cause(ctx)); err != nil {
		return err
	}
	path := f.filePath(name)
	if info, err := os.Lstat(path); isMissingFile(err) || err == nil && info.IsDir() {
		return nil
	}
	if err := os.Remove(path); err != nil && !isMissingFile(err) {
		return f.explainError(err)
	}
	if err := f.syncFoldersAbove(path); err != nil && !isMissingFile(err) {
		return f.explainError(err)
	}
	f.removeEmptyFolders(filepath.Dir(path))
	return nil
}

// isMissingFile reports whether a file does not exist. That includes a path that leads through a file instead of a
// folder.
func isMissingFile(err error) bool {
	return errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR)
}

func (f folderStore) printableRoot() string { return ops.Printable(f.root, maxQuotedLength) }

var diskErrorTexts = ops.ErrorTexts[syscall.Errno]{
	syscall.ENOSPC:  {"The disk of {root} is full.", "Free some space, or use another store. No partial file was left."},
	syscall.EDQUOT:  {"The quota of {root} is used up.", "Raise the quota, or use another store. No partial file was left."},
	syscall.EFBIG:   {"A file in {root} has reached the maximum file size.", "Check the limits of the file system and of the process (ulimit -f)."},
	syscall.EACCES:  {"dbbot may not read or write in {root}.", "The folder and all its content must belong to the user that runs dbbot."},
	syscall.EROFS:   {"{root} is mounted read-only.", "Mount it with write access, or use another store."},
	syscall.ENOTDIR: {"There is a file in {root} in place of a folder.", "Move the file, or use another folder."},
	syscall.EIO:     {"The disk of {root} has an I/O error.", "Check the system's log, and use another store."},
}

// diskErrorSynonyms leads from other errors to those of diskErrorTexts.
var diskErrorSynonyms = map[syscall.Errno]syscall.Errno{syscall.EPERM: syscall.EACCES, syscall.ESTALE: syscall.EIO, syscall.ENXIO: syscall.EIO}

func (f folderStore) explainError(err error) error {
	_, isExplained := errors.AsType[*ops.Error](err)
	code, _ := errors.AsType[syscall.Errno](err)
	explained := diskErrorTexts.Explain(cmp.Or(diskErrorSynonyms[code], code), err, "{root}", f.printableRoot())
	if isExplained || explained == nil {
		return err
	}
	return explained
}

// partialPrefix begins the names of incomplete files. No complete file begins with a dot.
const partialPrefix = ".partial-"

// partialPattern returns a pattern for os.CreateTemp, which replaces the star with a random number.
func partialPattern(base string) string { return partialPrefix + base + "-*" }

func parsePartialName(base string) (finalName string, ok bool) {
	rest, ok := strings.CutPrefix(base, partialPrefix)
	dash := strings.LastIndexByte(rest, '-')
	if !ok || dash < 1 {
		return "", false
	}
	return rest[:dash], true
}

// List returns the complete files. It returns none if the store's folder does not exist yet.
func (f folderStore) List(ctx context.Context, prefix string) (objects []backup.Object, err error) {
	err = f.visitFilesInPrefixFolders(ctx, prefix, func(name string, entry fs.DirEntry) error {
		info, err := entry.Info()
		if err != nil || !entry.Type().IsRegular() || checkName(name) != nil || !strings.HasPrefix(name, prefix) {
			return err
		}
		objects = append(objects, backup.Object{Name: name, Size: info.Size(), Modified: info.ModTime().UTC(), ETag: fileETag(info)})
		return nil
	})
	slices.SortFunc(objects, func(a, b backup.Object) int { return cmp.Compare(a.Name, b.Name) })
	return objects, err
}

// fileETag changes whenever a file is replaced. The inode number covers a new file of the same size within the
// resolution of the clock.
func fileETag(info fs.FileInfo) string {
	tag := fmt.Sprintf("%x-%x", info.ModTime().UnixNano(), info.Size())
	if stat, ok := info.Sys().(*syscall.Stat_t); ok {
		tag = fmt.Sprintf("%x-%s", stat.Ino, tag)
	}
	return tag
}

// RemoveUnfinishedUploads removes incomplete files that nobody has written to for the duration age, and folders that
// are then empty.
func (f folderStore) RemoveUnfinishedUploads(ctx context.Context, prefix string, age time.Duration) (removed []string, err error) {
	err = f.visitFilesInPrefixFolders(ctx, prefix, func(name string, entry fs.DirEntry) error {
		base, ok := parsePartialName(path.Base(name))
		target := path.Join(path.Dir(name), base)
		if !ok || !entry.Type().IsRegular() || !strings.HasPrefix(target, prefix) {
			return nil
		}
		if info, err := entry.Info(); err != nil || time.Since(info.ModTime()) < age {
			return err
		}
		if err := os.Remove(f.filePath(name)); err != nil {
			return err
		}
		removed = append(removed, target)
		f.removeEmptyFolders(filepath.Dir(f.filePath(name)))
		return nil
	})
	return removed, err
}

// visitFilesInPrefixFolders calls visit for each file in the folders that can contain names with the prefix. It skips files that disappear
// meanwhile, and folders whose names the store never uses (lost+found).
func (f folderStore) visitFilesInPrefixFolders(ctx context.Context, prefix string, visit func(name string, entry fs.DirEntry) error) error {
	if err := checkPrefix(prefix); err != nil {
		return err
	}
	err := filepath.WalkDir(f.filePath(path.Dir(prefix+"x")), func(filePath string, entry fs.DirEntry, err error) error {
		name, relErr := filepath.Rel(f.root, filePath)
		name = filepath.ToSlash(name)
		if err == nil {
			err = cmp.Or(relErr, context.Cause(ctx))
		}
		switch {
		case isMissingFile(err):
			return nil
		case err != nil:
			return err
		case entry.IsDir() && name != "." && checkName(name) != nil:
			return fs.SkipDir
		case entry.IsDir():
			return nil
		}
		if err := visit(name, entry); !isMissingFile(err) {
			return err
		}
		return nil
	})
	return f.explainError(err)
}
