package git

import (
	"archive/zip"
	"bytes"
	"context"
	"encoding/json"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
)

const (
	// readTimeout applies to a new read of the repository, which normally takes one or two seconds. It needs several
	// requests, so a host that is silent is noticed sooner (environment).
	readTimeout = time.Minute
	// maxOtherRevisions is the number of folders at other revisions than the branch in memory. Teams ask for the revisions of
	// their builds.
	maxOtherRevisions = 64
)

type folderSnapshot struct {
	commit planner.Commit
	files  []byte // a ZIP archive, which serves as a file system in memory and as the cache file

	missingErr error // replaces files if the commit lacks the folder; never in the cache file
}

// ReadFolderOrLastKnown reads a folder of the repository at a branch, a commit or a pull request ("#12"). For an empty revision, it reads
// the configured branch. If the fetch fails or takes longer than maxWait, it returns the last known folder of the configured
// branch, and sets Commit.UnreachableReason. A maxWait of 0 waits until the fetch ends. A commit without the folder
// is an error, also on the configured branch.
func (r *Repository) ReadFolderOrLastKnown(dir, revision string, maxWait time.Duration) (fs.FS, planner.Commit, error) {
	dir = path.Clean(filepath.ToSlash(dir))
	last, isKnown := r.readFromCache(dir, revision)
	if isKnown && last.commit.ID == revision { // a commit never changes
		return last.openFiles()
	}
	done := r.reads.DoChan(dir+"\x00"+revision, func() (any, error) {
		ctx, cancel := context.WithTimeout(context.Background(), readTimeout)
		defer cancel()
		snapshot, err := r.fetchFolder(ctx, dir, revision, last)
		if planner.IsFolderMissing(err) && revision != "" {
			snapshot.missingErr, err = err, nil
		}
		if err == nil {
			r.saveToCache(dir, revision, snapshot)
		}
		return snapshot, err
	})
	canUseLast := isKnown && revision == "" // an old state of another revision would be no answer
	timeout := readTimeout + time.Second
	if canUseLast && maxWait > 0 {
		timeout = min(timeout, maxWait)
	}

	unreachableReason := r.String() + " does not answer."
	select {
	case result := <-done:
		if result.Err == nil {
			snapshot, _ := result.Val.(folderSnapshot)
			return snapshot.openFiles()
		}
		if !canUseLast || planner.IsFolderMissing(result.Err) {
			return nil, planner.Commit{}, result.Err
		}
		unreachableReason = ops.ErrorMessageWithHint(result.Err, unreachableReason)
	case <-time.After(timeout):
		if !canUseLast {
			return nil, planner.Commit{}, &ops.Error{Message: unreachableReason, Cause: ops.ErrUnavailable}
		}
	}
	outdated := last // a copy, because the fetch may still read last
	outdated.commit.UnreachableReason = unreachableReason
	return outdated.openFiles()
}

func (f folderSnapshot) openFiles() (fs.FS, planner.Commit, error) {
	if f.missingErr != nil {
		return nil, planner.Commit{}, f.missingErr
	}

	files, err := zip.NewReader(bytes.NewReader(f.files), int64(len(f.files)))
	return files, f.commit, err
}

// readFromCache returns the last read state of a folder. For the configured branch, any dbbot process on this machine may have
// read it. For another revision, this process did. A damaged cache file counts as missing.
func (r *Repository) readFromCache(dir, revision string) (s folderSnapshot, found bool) {
	if revision != "" {
		r.mu.Lock()
		defer r.mu.Unlock()
		s, found = r.otherRevisions[dir+"\x00"+revision]
		return s, found
	}
	if r.cacheDir == "" {
		return s, false
	}
	info, err := os.Stat(r.cacheFile(dir))
	if err != nil || info.Size() > 2*planner.MaxFolderBytes {
		return s, false
	}
	s.files, err = os.ReadFile(r.cacheFile(dir))
	if err != nil {
		return s, false
	}
	archive, err := zip.NewReader(bytes.NewReader(s.files), int64(len(s.files)))
	if err != nil || json.Unmarshal([]byte(archive.Comment), &s.commit) != nil {
		return s, false
	}
	s.commit.ConfirmedAt = info.ModTime()
	return s, true
}

// saveToCache stores a folder for readFromCache. It ignores errors, since the next process can read the repository again.
func (r *Repository) saveToCache(dir, revision string, s folderSnapshot) {
	if revision != "" {
		r.mu.Lock()
		defer r.mu.Unlock()
		if len(r.otherRevisions) >= maxOtherRevisions || r.otherRevisions == nil {
			r.otherRevisions = map[string]folderSnapshot{}
		}
		r.otherRevisions[dir+"\x00"+revision] = s
		return
	}
	if r.cacheDir == "" {
		return
	}
	if cached, found := r.readFromCache(dir, ""); found && cached.commit.ID == s.commit.ID {
		_ = os.Chtimes(r.cacheFile(dir), time.Time{}, s.commit.ConfirmedAt) // the file's time is ConfirmedAt
		return
	}
	file, err := os.CreateTemp(r.cacheDir, "new-") // renamed at the end, so that nobody reads half a file
	if err != nil {
		return
	}
	_, err = file.Write(s.files)
	if file.Close() != nil || err != nil || os.Rename(file.Name(), r.cacheFile(dir)) != nil {
		_ = os.Remove(file.Name())
	}
}
