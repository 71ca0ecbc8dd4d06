package git

import (
	"archive/zip"
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"io/fs"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
)

// Modes of tree entries that are not regular files.
const (
	linkMode      = "120000"
	submoduleMode = "160000"
)

// fetchFolder finds the commit of a revision, and reads the folder unless last already has this commit.
func (r *Repository) fetchFolder(ctx context.Context, dir, revisionName string, last folderSnapshot) (folderSnapshot, error) {
	scratch, err := r.newScratchRepository()
	if err != nil {
		return folderSnapshot{}, err
	}
	defer scratch.remove()
	askedAt := time.Now() // the answer may lack any later push
	target, err := scratch.resolveRevision(ctx, revisionName)
	if err != nil {
		return folderSnapshot{}, err
	}
	if last.files != nil && target.id == last.commit.ID {
		last.commit.ConfirmedAt = askedAt
		return last, nil
	}
	if err := scratch.initAndFetchRevision(ctx, 1, "--filter=blob:none", target); err != nil {
		return folderSnapshot{}, err
	}
	snapshot := folderSnapshot{}
	snapshot.commit, err = scratch.readFetchedCommit(ctx)
	if err != nil {
		return folderSnapshot{}, err
	}
	snapshot.commit.Branch = target.name
	snapshot.commit.ConfirmedAt = askedAt
	entries, err := scratch.listFolderRecursively(ctx, dir)
	if err == nil && len(entries) == 0 && dir != "." {
		return snapshot, scratch.missingFolderError(ctx, dir, snapshot.commit)
	}
	if err == nil {
		entries, err = scratch.addEmittedContracts(ctx, dir, entries)
	}
	if err == nil {
		err = scratch.fetchMissingFiles(ctx, entries)
	}
	if err != nil {
		return folderSnapshot{}, err
	}
	if last.files != nil && revisionName == "" {
		snapshot.commit.ForcePushed = r.isForcePush(ctx, last.commit.ID, target.id)
	}
	snapshot.files, err = scratch.zipFiles(ctx, entries, snapshot.commit)
	return snapshot, err
}

const forcePushCheckTimeout = 5 * time.Second

// isForcePush reports whether a push removed a commit from the branch. It returns false if it cannot find out, and leaves half of the
// remaining time for the files, which are more important.
func (r *Repository) isForcePush(ctx context.Context, previousCommit, newCommit string) bool {
	timeout := forcePushCheckTimeout
	if deadline, ok := ctx.Deadline(); ok {
		timeout = min(timeout, time.Until(deadline)/2)
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	hasPrevious, err := r.HasRecentAncestor(ctx, newCommit, previousCommit)
	return err == nil && !hasPrevious
}

func (s scratchRepository) initAndFetchRevision(ctx context.Context, depth int, filterFlag string, target revision, otherIDs ...string) error {
	format := "sha1"
	if len(target.id) == sha256IDLength {
		format = "sha256"
	}
	_, err := s.runGit(ctx, nil, "init", "--quiet", "--bare", "--template=", "--object-format="+format, s.gitDir())
	if err == nil {
		args := []string{"fetch", "--quiet", "--no-tags", "--depth=" + strconv.Itoa(depth), filterFlag, "origin", target.refOrID()}
		_, err = s.runGit(ctx, nil, append(args, otherIDs...)...)
	}
	return err
}

func (s scratchRepository) readFetchedCommit(ctx context.Context) (c planner.Commit, err error) {
	const format = "--format=%H%x00%ct%x00%ae%x00%an%x00%s%x00%b"
	out, err := s.runGit(ctx, nil, "show", "--no-patch", format, "FETCH_HEAD^{commit}")
	parts := strings.SplitN(strings.TrimSpace(string(out)), "\x00", 6)
	if err != nil || len(parts) < 6 {
		return c, cmp.Or(err, error(&ops.Error{Message: s.String() + " did not return the commit."}))
	}
	seconds, _ := strconv.ParseInt(parts[1], 10, 64) // git writes a valid number
	return planner.Commit{
		ID:      parts[0],
		At:      time.Unix(seconds, 0),
		Email:   ops.PrintableName(parts[2]),
		Author:  ops.PrintableName(parts[3]),
		Subject: ops.PrintableName(ops.Redact(chooseSubject(parts[4], parts[5]))),
		URL:     s.commitURL(parts[0]),
	}, nil
}

// treeEntry is a file, a link or a submodule in a git tree.
type treeEntry struct{ mode, id, path string }

// listFolderRecursively returns all entries in the folder and below it, with paths relative to the folder.
func (s scratchRepository) listFolderRecursively(ctx context.Context, dir string) ([]treeEntry, error) {
	prefix := strings.TrimPrefix(dir+"/", "./") // empty for the root of the repository
	entries, err := s.listTreeEntries(ctx, recursive, prefix)
	if err != nil {
		return nil, err
	}
	if len(entries) > planner.MaxFiles {
		return nil, &ops.Error{
			Message: "The folder has more than " + ops.FormatCount(planner.MaxFiles, "file") + ".",
			Hint:    "Check migrations.dir.",
		}
	}
	for i := range entries {
		entries[i].path = strings.TrimPrefix(entries[i].path, prefix)
	}
	return entries, nil
}

// Values for the parameter recursion of listTreeEntries.
const (
	recursive    = "-r"
	notRecursive = ""
)

// listTreeEntries returns the entries of the fetched tree at the paths. An empty path stands for the whole tree.
func (s scratchRepository) listTreeEntries(ctx context.Context, recursionFlag string, paths ...string) (entries []treeEntry, err error) {
	args := append([]string{"ls-tree", "-z", recursionFlag, "FETCH_HEAD", "--"}, paths...)
	args = slices.DeleteFunc(args, func(arg string) bool { return arg == "" })
	out, err := s.runGit(ctx, nil, args...)
	for line := range strings.SplitSeq(string(out), "\x00") {
		attributes, name, _ := strings.Cut(line, "\t")
		if fields := strings.Fields(attributes); len(fields) == 3 {
			entries = append(entries, treeEntry{fields[0], fields[2], name})
		}
	}
	return entries, err
}

// missingFolderError returns why a folder has no files: it does not exist, it is a link, or it is in a submodule.
func (s scratchRepository) missingFolderError(ctx context.Context, dir string, commit planner.Commit) error {
	var dirAndParents []string
	for parent := dir; parent != "."; parent = path.Dir(parent) {
		dirAndParents = append(dirAndParents, parent)
	}
	entries, err := s.listTreeEntries(ctx, notRecursive, dirAndParents...)
	if err != nil {
		return err
	}
	for _, e := range entries {
		switch e.mode {
		case submoduleMode:
			return &ops.Error{
				Message: ops.PrintableName(e.path) + " is a submodule of " + s.String() + ".",
				Hint:    "Set migrations.git.url to that repository.",
				Cause:   &planner.MissingFolderError{Commit: commit},
			}
		case linkMode:
			return &ops.Error{
				Message: ops.PrintableName(e.path) + " is a symbolic link in " + s.String() + ", which dbbot does not follow.",
				Hint:    "Set migrations.dir to the folder itself.",
				Cause:   &planner.MissingFolderError{Commit: commit},
			}
		}
	}
	return &ops.Error{
		Message: s.String() + " has no folder " + ops.PrintableName(dir) + ".",
		Hint:    "Set migrations.dir to the folder inside the repository.",
		Cause:   &planner.MissingFolderError{Commit: commit, Cause: planner.ErrNoFolder},
	}
}

// blobIDs returns the sorted ids of the files, without duplicates.
func blobIDs(entries []treeEntry) (ids []string) {
	for _, e := range entries {
		if e.mode != submoduleMode {
			ids = append(ids, e.id)
		}
	}
	return ops.SortedUnique(ids)
}

// fetchMissingFiles fetches the files that the scratch repository does not have yet, all at once. Otherwise git would fetch each of
// them in a separate request.
func (s scratchRepository) fetchMissingFiles(ctx context.Context, entries []treeEntry) error {
	out, err := s.runGit(ctx, nil, "cat-file", "--batch-all-objects", "--batch-check=%(objectname)")
	if err != nil {
		return err
	}
	existing := strings.Fields(string(out)) // sorted; a server that ignores the filter has sent the files already
	missing := slices.DeleteFunc(blobIDs(entries), func(id string) bool {
		_, found := slices.BinarySearch(existing, id)
		return found
	})
	if len(missing) == 0 {
		return nil
	}
	_, err = s.runGit(ctx, strings.NewReader(strings.Join(missing, "\n")+"\n"), "-c", "fetch.negotiationAlgorithm=noop", "fetch", "--quiet",
		"--no-tags", "--no-write-fetch-head", "--recurse-submodules=no", "--filter=blob:none", "--stdin", "origin")
	return err
}

// zipFiles returns a ZIP archive with the unchanged files. Its comment is the commit, as JSON.
func (s scratchRepository) zipFiles(ctx context.Context, entries []treeEntry, c planner.Commit) ([]byte, error) {
	ids := blobIDs(entries)
	out, err := s.runGit(ctx, strings.NewReader(strings.Join(ids, "\n")+"\n"), "cat-file", "--batch")
	if err != nil {
		return nil, err
	}
	contents, reader := map[string][]byte{}, bufio.NewReader(bytes.NewReader(out))
	for range ids {
		var id, kind string
		var size int
		if _, err := fmt.Fscanf(reader, "%s %s %d\n", &id, &kind, &size); err != nil {
			return nil, err
		}
		contents[id] = make([]byte, size)
		if _, err := io.ReadFull(reader, contents[id]); err != nil {
			return nil, err
		}
		if _, err := reader.Discard(1); err != nil {
			return nil, err
		}
	}
	var buffer bytes.Buffer
	archive := zip.NewWriter(&buffer)
	for _, e := range entries {
		header := &zip.FileHeader{Name: e.path, Method: zip.Deflate}
		header.SetMode(map[string]fs.FileMode{linkMode: fs.ModeSymlink, submoduleMode: planner.SubmoduleMode}[e.mode] | 0o600)
		file, err := archive.CreateHeader(header)
		if err != nil {
			return nil, err
		}
		if _, err := file.Write(contents[e.id]); err != nil {
			return nil, err
		}
	}
	commitJSON, err := json.Marshal(c)
	if err == nil {
		err = archive.SetComment(string(commitJSON))
	}
	if err == nil {
		err = archive.Close()
	}
	return buffer.Bytes(), err
}
