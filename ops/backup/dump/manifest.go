package dump

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
)

// removeTimeout limits the deletion of stored files after a failure, even if ctx has ended.
const removeTimeout = 30 * time.Second

// registerFileForCleanup returns the name of a file in the store, and remembers to delete the file if the backup fails.
func (b *backupRun) registerFileForCleanup(file string) (storeName string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	name := b.id.FilePath(file)
	b.storedNames = append(b.storedNames, name)
	return name
}

// storeManifest writes the manifest, which completes the backup.
func (b *backupRun) storeManifest(ctx context.Context) error {
	b.manifest.Finished = time.Now().UTC().Truncate(time.Millisecond)
	text, err := json.MarshalIndent(b.manifest, "", "\t")
	if err != nil {
		return err
	}
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	ctx, cancel := context.WithTimeoutCause(ctx, b.timeouts.storeCompletion, errStoreStalled)
	defer cancel()
	ops.MarkCrashPoint(ctx, "backup manifest")
	size, err := b.options.Store.Put(ctx, b.registerFileForCleanup(backup.ManifestFile), bytes.NewReader(text), int64(len(text)))
	if err := (storeResult{size, err}).check(int64(len(text))); err != nil {
		return err
	}
	ops.MarkCrashPoint(ctx, "backup taken")
	return nil
}

// removeStoredFiles deletes the files of a failed backup. It deletes the manifest first, because without it there is no
// backup.
func (b *backupRun) removeStoredFiles() error {
	ctx, cancel := context.WithTimeout(context.Background(), removeTimeout)
	defer cancel()
	b.mu.Lock()
	defer b.mu.Unlock()
	var remaining []string
	var deleteErr error
	for _, name := range slices.Backward(b.storedNames) {
		if err := b.options.Store.Delete(ctx, name); err != nil {
			remaining = append(remaining, name)
			deleteErr = errors.Join(deleteErr, err)
		}
	}
	if deleteErr != nil {
		return leftoverFilesError{strings.Join(remaining, ", "), deleteErr}
	}
	return nil
}

type leftoverFilesError struct {
	names string
	error
}

func (l leftoverFilesError) Unwrap() error { return l.error }
