package planner

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strings"

	"github.com/golang-migrate/migrate/v4/source"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/lazyregexp"
)

// Limits for a migration folder, so that a wrong folder cannot fill the memory. The largest real folders known have some
// thousands of files. Larger SQL files contain data, which should not be in migrations.
const (
	MaxFileBytes   = 32 << 20  // for one file
	MaxFolderBytes = 128 << 20 // for all files together
	MaxFiles       = 20_000
)

// Load reads all files of the folder once. dbbot checks, shows and runs exactly these bytes. Load reports in
// MigrationSet.Faults what the tool would refuse. Load returns an *ops.Error if the folder cannot be read, or is larger than
// MaxFileBytes, MaxFolderBytes and MaxFiles allow. If a commit lacks the folder, the set still has that commit.
func (f Folder) Load() (MigrationSet, error) {
	return f.loadWithLimits(readLimits{MaxFileBytes, MaxFolderBytes, MaxFiles})
}

// readLimits are MaxFileBytes, MaxFolderBytes and MaxFiles, or smaller values in tests.
type readLimits struct{ fileBytes, folderBytes, files int }

func (f Folder) loadWithLimits(limits readLimits) (MigrationSet, error) {
	if f.IsAfterMerge {
		set, err := f.loadAfterMerge(limits)
		if err != nil {
			return MigrationSet{}, f.explainReadError(err)
		}
		return set, nil
	}
	if f.Repository != nil {
		files, commit, err := f.Repository.ReadFolderOrLastKnown(f.Dir, f.Revision, f.MaxFetchWait)
		if missing, isMissing := errors.AsType[*MissingFolderError](err); isMissing {
			return MigrationSet{Commit: &missing.Commit}, err
		}
		if err != nil {
			return MigrationSet{}, f.explainReadError(err)
		}
		set, err := f.loadFiles(files, limits)
		set.Commit = &commit
		return set, err
	}
	root, err := os.OpenRoot(f.Dir) // a Root follows no link out of the folder: files outside are no migrations, and may be secret
	if err != nil {
		return MigrationSet{}, f.explainReadError(err)
	}
	defer root.Close()
	return f.loadFiles(root.FS(), limits)
}

func (f Folder) loadFiles(files fs.FS, limits readLimits) (MigrationSet, error) {
	entries, err := fs.ReadDir(files, ".") // sorted by name, byte by byte
	if err != nil {
		return MigrationSet{}, f.explainReadError(err)
	}
	r := &folderReader{files: files, configuredDir: f.Dir, limits: limits, set: MigrationSet{Tool: f.Tool}, isOnThisMachine: f.Repository == nil}
	if f.Tool == Prisma && r.hasPrisma8Migrations(".") {
		r.set.Tool = Prisma8
	}
	for _, e := range entries {
		if f.Repository != nil && e.Type()&SubmoduleMode != 0 {
			r.addFault(ops.PrintableName(e.Name()) + " is a submodule. dbbot does not read submodules.")
		}
	}
	err = r.checkDrizzleFolder(entries)
	if err != nil {
		return MigrationSet{}, err
	}
	err = r.set.Tool.Definition().readFolder(r, entries)
	if err != nil {
		return MigrationSet{}, f.explainReadError(err)
	}
	if len(r.set.Migrations) == 0 && len(r.set.Faults) == 0 {
		r.explainEmptyFolder()
	}
	return r.set, nil
}

func (f Folder) explainReadError(err error) error {
	if userError, ok := errors.AsType[*ops.Error](err); ok {
		return userError
	}
	return &ops.Error{
		Message: "Could not read the migrations folder: " + fileErrorText(err) + ".",
		Hint:    "The configured folder is " + ops.RedactedExcerpt(f.Dir) + ".", Cause: err,
	}
}

// fileErrorText returns the text of a file system error without the path, since the caller's message has the path.
func fileErrorText(err error) string {
	if pathError, ok := errors.AsType[*fs.PathError](err); ok {
		return pathError.Err.Error()
	}
	return "see dbbot's log"
}

// folderReader reads one folder and keeps count of the files and bytes.
type folderReader struct {
	files         fs.FS
	configuredDir string // Folder.Dir
	limits        readLimits
	set           MigrationSet
	fileCount     int
	totalBytes    int64
	schemaFile    string // the first one that the search for tools has found

	isForLinter        bool // nothing of the folder will run
	isOnThisMachine    bool // the folder is not read from a repository
	dropsByteOrderMark bool // the tool runs a file without its byte order mark
}

// readFileOrAddFault reads a file that the tool would run. If the file cannot be read, readFileOrAddFault reports a fault and returns a File
// without content, so that people still see the other migrations. Only a folder that exceeds the limits is an error.
func (f *folderReader) readFileOrAddFault(path string) (*File, error) {
	f.fileCount++
	if f.fileCount > f.limits.files {
		return nil, &ops.Error{
			Message: "The migrations folder has more than " + ops.FormatCount(f.limits.files, "file") + ".",
			Hint:    "Is it the right folder?",
		}
	}
	file := &File{Path: path}
	sql, err := f.readBytes(path)
	if limitError, ok := errors.AsType[*ops.Error](err); ok {
		return nil, limitError
	}
	if err != nil {
		f.addFault(ops.PrintableName(path) + " cannot be read: " + fileErrorText(err) + ".")
		return file, nil
	}
	if f.dropsByteOrderMark {
		sql = bytes.TrimPrefix(sql, byteOrderMark)
	}
	file.SQL, file.Sum = sql, hexSum(sql)

	return file, nil
}

func hexSum(text []byte) string { return fmt.Sprintf("%x", sha256.Sum256(text)) }

var (
	errNotRegularFile = &fs.PathError{Err: errors.New("it is not a file")}
	errSymlink        = &fs.PathError{Err: errors.New("dbbot does not follow links in a repository")}
	errLFSPointer     = &fs.PathError{Err: errors.New("it is a Git LFS pointer without the content")}
	lfsPointerPrefix  = []byte("version https://git-lfs.github.com/spec/")
)

// readBytes reads a regular file. It does not open a pipe or a device, since reading may never end.
func (f *folderReader) readBytes(path string) ([]byte, error) {
	info, err := fs.Stat(f.files, path)
	switch {
	case err != nil:
		return nil, err
	case info.Mode()&fs.ModeSymlink != 0:
		return nil, errSymlink
	case !info.Mode().IsRegular():
		return nil, errNotRegularFile
	}
	file, err := f.files.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	sql, err := io.ReadAll(io.LimitReader(file, int64(f.limits.fileBytes)+1)) // info.Size() is no limit, since the file may grow
	if err != nil {
		return nil, err
	}
	f.totalBytes += int64(len(sql))
	switch {
	case len(sql) > f.limits.fileBytes:
		return nil, sizeError("The migration file "+ops.PrintableName(path), f.limits.fileBytes)
	case f.totalBytes > int64(f.limits.folderBytes):
		return nil, sizeError("The migrations folder", f.limits.folderBytes)
	case bytes.HasPrefix(sql, lfsPointerPrefix):
		return nil, errLFSPointer
	}
	return sql, nil
}

func sizeError(subject string, maxBytes int) error {
	return &ops.Error{
		Message: subject + " has more than " + ops.FormatCount(maxBytes>>20, "megabyte") + ".",
		Hint:    "Load data with a separate program, in batches.",
	}
}

func (f *folderReader) addFault(sentence string) { f.set.Faults = append(f.set.Faults, sentence) }
func (f *folderReader) addNote(sentence string)  { f.set.Notes = append(f.set.Notes, sentence) }

// misspelledGolangFile matches names that somebody probably meant for golang-migrate: with other separators, in upper case or
// without the extension.
var misspelledGolangFile = lazyregexp.New(`(?i)^v?([0-9]+)[-_. ]*(.*?)[-_. ]+(up|down)(?:\.sql)?$`)

// correctGolangMigrateFileName returns the name that golang-migrate would accept for a file whose name is nearly right. The result is
// empty for all other files.
func correctGolangMigrateFileName(name string) (correctedOrEmpty string) {
	match := misspelledGolangFile.FindStringSubmatch(name)
	if match == nil {
		return ""
	}
	title, direction := strings.ReplaceAll(match[2], " ", "_"), strings.ToLower(match[3])
	corrected := match[1] + "_" + title + "." + direction + ".sql"
	if _, err := source.Parse(corrected); err != nil || corrected == name {
		return ""
	}
	return corrected
}
