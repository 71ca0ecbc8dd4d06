package planner

import (
	"archive/zip"
	"bytes"
	"cmp"
	"errors"
	"io"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops"
)

// Change is what the merge of a branch or a pull request does to today's folder.
type Change struct {
	Base          MigrationSet // before the merge
	Before, After FolderFiles
	AncestorID    string   // the commit at which the change left its base branch; empty if dbbot has found none
	Conflicts     []string // files of the tool that the base has changed in another way; After has those of the change
}

// FolderFiles are all files of a folder, by their paths in it.
type FolderFiles map[string]FolderFile

type FolderFile struct {
	Content string
	mode    fs.FileMode
}

// AddsOrEdits reports whether a migration of the merged folder is the work of the change.
func (c *Change) AddsOrEdits(m Migration) bool {
	old, _ := ops.Find(c.Base.Migrations, func(old Migration) bool { return old.Name == m.Name })
	return m.Up != nil && (old.Up == nil || old.Up.Sum != m.Up.Sum || old.Version != m.Version)
}

// Adds reports whether the base has no migration with this name.
func (c *Change) Adds(m Migration) bool {
	return !slices.ContainsFunc(c.Base.Migrations, func(old Migration) bool { return old.Name == m.Name })
}

// UnappliedOfBase returns the migrations before an unmerged change that the database has not run. It is empty for the zero Status.
func (s Status) UnappliedOfBase() []Migration {
	if s.set.Change == nil {
		return nil
	}

	base := s.set.Change.Base.CompareWith(s.history)
	return ops.Filter(base.set.Migrations, func(m Migration) bool {
		hasFailed := slices.Contains(base.Failed, m.Name) || slices.Contains(base.Failed, base.RecordedVersion(m))
		return hasFailed || slices.Contains(base.Pending, m)
	})
}

// folderState is a folder at a commit.
type folderState struct {
	files  FolderFiles
	commit Commit
}

// loadAfterMerge applies the changes of the revision to the configured branch. If the revision is for another branch, such as
// staging, the changes of that branch arrive first, and belong to the base.
func (f Folder) loadAfterMerge(limits readLimits) (MigrationSet, error) {
	var base, head folderState
	var baseErr, headErr error
	ops.RunParallel(
		func() { base, baseErr = f.readState("") },
		func() { head, headErr = f.readState(f.Revision) })
	if err := cmp.Or(headErr, baseErr); err != nil {
		return MigrationSet{}, err
	}

	change, err := f.mergeThroughBaseBranch(base, head)
	if err != nil {
		return MigrationSet{}, err
	}
	change.Base, err = f.loadFromMemory(change.Before, limits)
	if err != nil {
		return MigrationSet{}, err
	}

	set, err := f.loadFromMemory(change.After, limits)
	set.Commit = &head.commit
	if change.AncestorID != head.commit.ID {
		set.Change = &change
	}
	return set, err
}

func (f Folder) mergeThroughBaseBranch(configured, head folderState) (Change, error) {
	if f.BaseBranch == "" {
		f.BaseBranch = f.Repository.FindBaseBranch(head.commit)
	}
	if f.BaseBranch == "" || f.BaseBranch == configured.commit.Branch {
		return f.applyChanges(configured.files, configured, head)
	}

	base, err := f.readState(f.BaseBranch)
	if err != nil {
		return Change{}, err
	}
	earlier, err := f.applyChanges(configured.files, configured, base)
	if err != nil {
		return Change{}, err
	}
	return f.applyChanges(earlier.After, base, head)
}

// applyChanges adds, replaces and deletes those files that head has changed since it left base.
func (f Folder) applyChanges(files FolderFiles, base, head folderState) (Change, error) {
	ancestor, err := f.readCommonAncestor(base, head)
	if err != nil {
		return Change{}, err
	}

	change := Change{Before: files, After: maps.Clone(files), AncestorID: ancestor.commit.ID}
	names := slices.AppendSeq(slices.Collect(maps.Keys(head.files)), maps.Keys(ancestor.files))
	for _, name := range ops.SortedUnique(names) {
		file, exists := head.files[name]
		switch {
		case file == ancestor.files[name], file == files[name]:
			continue
		case exists:
			change.After[name] = file
		default:
			delete(change.After, name)
		}

		isOfTool := path.Ext(name) == ".sql" || path.Ext(name) == ".json"
		if isOfTool && files[name] != ancestor.files[name] {
			change.Conflicts = append(change.Conflicts, strings.TrimPrefix(name, ContractsDir+"/"))
		}
	}
	return change, nil
}

// readCommonAncestor returns no files if there is no such commit, or if it lacks the folder.
func (f Folder) readCommonAncestor(base, head folderState) (folderState, error) {
	id, err := f.Repository.FindCommonAncestor(base.commit.ID, head.commit.ID)
	switch {
	case err != nil || id == "":
		return folderState{}, err
	case id == base.commit.ID:
		return base, nil
	}

	ancestor, err := f.readState(id)
	if errors.Is(err, fs.ErrNotExist) {
		return folderState{commit: Commit{ID: id}}, nil
	}
	return ancestor, err
}

func (f Folder) readState(revision string) (folderState, error) {
	folder, commit, err := f.Repository.ReadFolderOrLastKnown(f.Dir, revision, f.MaxFetchWait)
	if err != nil {
		return folderState{}, err
	}

	files := FolderFiles{}
	err = fs.WalkDir(folder, ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		content, err := fs.ReadFile(folder, name)
		files[name] = FolderFile{string(content), entry.Type() | 0o600} // so an empty file differs from a missing one
		return err
	})
	return folderState{files, commit}, err
}

// loadFromMemory uses a ZIP archive as its file system, as a repository does.
func (f Folder) loadFromMemory(files FolderFiles, limits readLimits) (MigrationSet, error) {
	var buffer bytes.Buffer
	archive := zip.NewWriter(&buffer)
	for name, file := range files {
		header := &zip.FileHeader{Name: name}
		header.SetMode(file.mode)
		writer, err := archive.CreateHeader(header)
		if err != nil {
			return MigrationSet{}, err
		}
		_, _ = io.WriteString(writer, file.Content) // a buffer accepts everything
	}

	closeErr := archive.Close()
	folder, err := zip.NewReader(bytes.NewReader(buffer.Bytes()), int64(buffer.Len()))
	if err := cmp.Or(closeErr, err); err != nil {
		return MigrationSet{}, err
	}
	return f.loadFiles(folder, limits)
}
