package store

import (
	"bytes"
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/dbbot/dbbot/ops"
)

func TestFolderStoreFilesAreReadableOnlyByOwner(t *testing.T) {
	old := syscall.Umask(0) // the store itself must restrict the rights
	defer syscall.Umask(old)
	root := filepath.Join(t.TempDir(), "backups")
	s := mustOpen(t, "file://"+root)
	if _, err := s.Put(t.Context(), "orders/a/archive.dump", strings.NewReader("x"), 0); err != nil {
		t.Fatal(err)
	}
	for path, want := range map[string]fs.FileMode{"": 0o700, "orders": 0o700, "orders/a": 0o700, "orders/a/archive.dump": 0o600} {
		found, err := os.Stat(filepath.Join(root, path))
		if err != nil || found.Mode().Perm() != want {
			t.Errorf("%s: mode = %v, %v; want %v", path, found.Mode(), err, want)
		}
	}
}

// The process may write only half of the file. Nothing of it may remain.
func TestFileSizeLimitFailsFolderStorePutAndLeavesNothing(t *testing.T) {
	var old syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_FSIZE, &old); err != nil {
		t.Fatal(err)
	}
	root := t.TempDir()
	s := mustOpen(t, "file://"+root)
	limit := old
	limit.Cur = 1 << 20
	if err := syscall.Setrlimit(syscall.RLIMIT_FSIZE, &limit); err != nil {
		t.Fatal(err)
	}
	_, err := s.Put(t.Context(), "orders/a/archive.dump", bytes.NewReader(make([]byte, 4<<20)), 0)
	if again := syscall.Setrlimit(syscall.RLIMIT_FSIZE, &old); again != nil {
		t.Fatal(again)
	}
	expectUserError(t, err, "has reached the maximum file size", "ulimit -f")
	if n := countLeftovers(t, root); n > 0 {
		t.Errorf("incomplete files and empty folders = %d, want 0", n)
	}
}

func TestFolderStoreExplainsDiskErrors(t *testing.T) {
	f := folderStore{root: "/var/backups"}
	for err, want := range map[error]string{
		syscall.ENOSPC: "The disk of /var/backups is full.", syscall.EDQUOT: "The quota of /var/backups is used up.", syscall.EROFS: "is mounted read-only",
		syscall.EACCES: "may not read or write", syscall.EPERM: "may not read or write", syscall.EIO: "has an I/O error", syscall.ESTALE: "has an I/O error",
		syscall.ENOTDIR: "in place of a folder",
	} {
		expectUserError(t, f.explainError(&os.PathError{Op: "write", Path: "x", Err: err}), want, "")
	}
	for _, err := range []error{nil, context.Canceled, errors.New("strange"), &ops.Error{Message: "said"}} {
		//nolint:errorlint // it must be the same error
		if got := f.explainError(err); got != err {
			t.Errorf("explainError(%v) = %v, want the same error", err, got)
		}
	}
}

func TestInvalidBackupStoreURLsAreExplained(t *testing.T) {
	dir := t.TempDir()
	file := filepath.Join(dir, "file")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	for address, want := range map[string]string{
		"file://" + file:                   "is a file, not a folder",
		"file://var/backups":               "three slashes",
		"file:relative":                    "three slashes",
		"file:///x?mode=0644":              "no parameter mode",
		"file:///x#y":                      "must not contain #",
		"ftp://x/y":                        "cannot store backups in ftp://",
		"/var/backups":                     "not the URL of a store",
		"":                                 "not the URL of a store",
		"s3://k:hunter2@bucket":            "must not contain a user or password",
		"s3://bucket?secret=hunter2":       "no parameter secret",
		"s3://bucket?endpoint=nonsense":    "not a server address",
		"s3://bucket?endpoint=https://x/y": "not a server address",
		"s3:///x":                          "has no bucket",
		"s3://b/.hidden":                   "letters, digits",
		"gs://b?x=1":                       "no parameter x",
		"azblob://b?x=1":                   "no parameter x",
	} {
		_, err := Open(t.Context(), address, nil)
		expectUserError(t, err, want, "")
	}
	s := mustOpen(t, "file://"+dir)
	_, err := s.Put(t.Context(), "file/x", strings.NewReader(""), 0)
	expectUserError(t, err, "There is a file in", "")
}

// A folder that dbbot may not enter does not hide the others. Every file system has a lost+found.
func TestFolderStoreIgnoresForeignFilesAndFolders(t *testing.T) {
	dir := t.TempDir()
	s := mustOpen(t, "file://"+dir)
	if err := os.MkdirAll(filepath.Join(dir, "lost+found", "x"), 0o700); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"lost+found/x/manifest.json", ".hidden", "a file"} {
		if err := os.WriteFile(filepath.Join(dir, name), nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if all, err := s.List(t.Context(), ""); err != nil || len(all) > 0 {
		t.Errorf("List = %v, %v; want no files", all, err)
	}
	if removed, err := s.RemoveUnfinishedUploads(t.Context(), "", 0); err != nil || len(removed) > 0 {
		t.Errorf("removed = %v, %v; want nothing", removed, err)
	}
}
