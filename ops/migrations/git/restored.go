package git

import (
	"context"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops"
)

// changeDepths are the numbers of generations in which listChangesSince looks for its base. Most commits follow it
// directly.
var changeDepths = []int{2, 50, 500}

// ListFilesRestoredAlone returns the files of a folder that were reverted since base, and may have come back without
// their code. Their paths are relative to the folder. It finds none if base is no recent ancestor of the commit.
func (r *Repository) ListFilesRestoredAlone(ctx context.Context, dir, base, commit string) ([]string, error) {
	dir = path.Clean(filepath.ToSlash(dir))
	key := folderRange{dir: dir, base: base, commit: commit}
	if restored, isKnown := r.findRestored(key); isKnown || base == commit {
		return restored, nil
	}

	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	scratch, err := r.newScratchRepository()
	if err != nil {
		return nil, err
	}
	defer scratch.remove()

	commits, err := scratch.listChangesSince(ctx, base, commit)
	if err != nil {
		return nil, err
	}

	restored := findFilesRestoredAlone(commits, dir+"/")
	r.rememberRestored(key, restored)
	return restored, nil
}

// folderRange identifies a result of ListFilesRestoredAlone, which never changes.
type folderRange struct{ dir, base, commit string }

func (r *Repository) findRestored(key folderRange) (restored []string, isKnown bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	restored, isKnown = r.restoredFiles[key]
	return restored, isKnown
}

func (r *Repository) rememberRestored(key folderRange, restored []string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.restoredFiles) >= maxOtherRevisions || r.restoredFiles == nil {
		r.restoredFiles = map[folderRange][]string{}
	}
	r.restoredFiles[key] = restored
}

// fileChange is what a commit does to one file. before and after identify its contents.
type fileChange struct {
	path          string
	before, after string
	isDeletion    bool
}

// listChangesSince returns the changes of each commit after base, the oldest first. A merge counts as one commit.
func (s scratchRepository) listChangesSince(ctx context.Context, base, commit string) ([][]fileChange, error) {
	for _, depth := range changeDepths {
		if err := s.initAndFetchRevision(ctx, depth, "--filter=blob:none", revision{id: commit}); err != nil {
			return nil, err
		}
		out, err := s.runGit(ctx, nil, "rev-list", "FETCH_HEAD")
		if err != nil {
			return nil, err
		}

		ids := strings.Fields(string(out))
		if slices.Contains(ids, base) {
			out, err = s.runGit(ctx, nil, "log", "--first-parent", "-m", "--reverse", "--format=%H",
				"--raw", "-z", "--no-renames", "--no-abbrev", base+"..FETCH_HEAD")
			return parseChanges(string(out)), err
		}
		if len(ids) < depth { // this is the whole history
			break
		}
	}
	return nil, nil
}

// parseChanges reads git's raw log. After a commit's id, each file has its modes, ids and status, and then its path.
func parseChanges(log string) (commits [][]fileChange) {
	const attributeCount = 5
	parts := strings.Split(log, "\x00")
	for i := 0; i+1 < len(parts); i++ {
		attributes := strings.Fields(parts[i])
		if len(attributes) != attributeCount || len(commits) == 0 {
			commits = append(commits, nil)
			continue
		}

		i++
		last := len(commits) - 1
		commits[last] = append(commits[last], fileChange{
			path: parts[i], before: attributes[2], after: attributes[3], isDeletion: attributes[4] == "D",
		})
	}
	return commits
}

// findFilesRestoredAlone takes the other files of the deleting commit for the reverted code. The code is back only if
// each of them is exactly as before. If that commit has none, the revert may have several commits, so any change of
// code before the file's return counts.
func findFilesRestoredAlone(commits [][]fileChange, prefix string) (restored []string) {
	isCode := func(c fileChange) bool { return !strings.HasPrefix(c.path, prefix) }
	newest := mapContents(slices.Concat(commits...))

	for i, changes := range commits {
		for _, deleted := range listDeletedFiles(changes, prefix) {
			returnsAfter := slices.IndexFunc(commits[i+1:], func(later []fileChange) bool {
				return slices.ContainsFunc(later, func(c fileChange) bool { return c.path == deleted })
			})
			if returnsAfter < 0 {
				continue
			}

			code := ops.Filter(changes, isCode)
			mayBeReverted := slices.ContainsFunc(code, func(c fileChange) bool { return newest[c.path] != c.before })
			if len(code) == 0 {
				mayBeReverted = slices.ContainsFunc(slices.Concat(commits[:i+1+returnsAfter]...), isCode)
			}
			if mayBeReverted {
				restored = append(restored, strings.TrimPrefix(deleted, prefix))
			}
		}
	}
	return restored
}

// listDeletedFiles returns the paths that a commit deletes in a folder. A file that only moves does not count.
func listDeletedFiles(changes []fileChange, prefix string) (paths []string) {
	for _, change := range changes {
		hasSameContent := func(other fileChange) bool { return other.after == change.before }
		isDeleted := change.isDeletion && strings.HasPrefix(change.path, prefix)
		if isDeleted && !slices.ContainsFunc(changes, hasSameContent) {
			paths = append(paths, change.path)
		}
	}
	return paths
}

// mapContents returns the last content of each changed file, by its path.
func mapContents(changes []fileChange) map[string]string {
	contents := map[string]string{}
	for _, change := range changes {
		contents[change.path] = change.after
	}
	return contents
}
