package dump

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"hash"
	"io"
	"runtime"
	"time"

	"github.com/dbbot/dbbot/ops/backup"
)

var (
	errStoreStalled = errors.New("the store accepts no more data")
	errServerSilent = errors.New("the server sends no more data")
)

type storeError struct{ error }

func (s storeError) Unwrap() error { return s.error }

// upload is a file on its way to the store. It is cancelled if the server sends no data or the store accepts none. Otherwise pg_dump
// would wait for ever and keep its locks.
type upload struct {
	file     backup.File
	timeouts timeouts
	cancel   context.CancelCauseFunc
	silence  *time.Timer
	encoder  io.Writer
	checksum hash.Hash // of the stored bytes
	toStore  *io.PipeWriter
}

// storeFile streams what produce writes into the store as a file of this backup. The end of the file's name shows its compression and
// encryption. The store completes the file only if everything succeeds. The first failure stops everything.
func (b *backupRun) storeFile(
	ctx context.Context, name, format string, estimatedSize int64, produce func(context.Context, *upload) error,
) (backup.File, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	fromEncoder, toStore := io.Pipe()
	defer context.AfterFunc(ctx, func() { fromEncoder.CloseWithError(context.Cause(ctx)) })()

	u := &upload{timeouts: b.timeouts, cancel: cancel, checksum: sha256.New(), toStore: toStore}
	u.file = backup.File{Name: name + ".zst", Format: format, HasZstdLayer: true, IsEncrypted: len(b.preflight.recipients) > 0}
	if u.file.IsEncrypted {
		u.file.Name += ".age"
	}

	storeName := b.registerFileForCleanup(u.file.Name)
	stored := make(chan storeResult, 1)
	go func() {
		size, err := b.options.Store.Put(ctx, storeName, fromEncoder, estimatedSize)
		fromEncoder.CloseWithError(storeError{cmp.Or(err, io.ErrClosedPipe)})
		stored <- storeResult{size, err}
	}()

	u.silence = u.cancelAfter(b.timeouts.serverSilence, errServerSilent)
	threads := min(b.preflight.preview.ParallelSessions, runtime.GOMAXPROCS(0))
	err := encode(writerFunc(u.writeToStore), b.preflight.recipients, threads, func(encoder io.Writer) error {
		u.encoder = encoder
		return produce(ctx, u)
	})
	u.silence.Stop()
	if err != nil {
		cancel(err)
	}
	toStore.CloseWithError(err) // nil ends the stream normally

	u.file.SHA256 = hex.EncodeToString(u.checksum.Sum(nil))
	storeErr := u.awaitStore(ctx, stored)
	if err != nil {
		return u.file, context.Cause(ctx)
	}
	return u.file, storeErr
}

func (u *upload) cancelAfter(timeout time.Duration, cause error) *time.Timer {
	return time.AfterFunc(timeout, func() { u.cancel(cause) })
}

func (u *upload) markServerActive() { u.silence.Reset(u.timeouts.serverSilence) }

// Write takes the output of a program.
func (u *upload) Write(p []byte) (int, error) {
	defer u.markServerActive() // after the write, so that the store's time does not count as silence of the server
	u.file.UncompressedSize += int64(len(p))
	return u.encoder.Write(p)
}

func (u *upload) writeToStore(p []byte) (int, error) {
	defer u.cancelAfter(u.timeouts.storeStall, errStoreStalled).Stop()
	n, err := u.toStore.Write(p)
	if err != nil {
		u.cancel(err)
	}
	u.checksum.Write(p[:n])
	u.file.Size += int64(n)
	return n, err
}

type writerFunc func([]byte) (int, error)

func (w writerFunc) Write(p []byte) (int, error) { return w(p) }

type storeResult struct {
	size int64
	err  error
}

// check returns an error unless the store has taken a file of this size.
func (s storeResult) check(size int64) error {
	switch {
	case s.err != nil:
		return storeError{s.err}
	case s.size != size:
		return storeError{fmt.Errorf("it took %d bytes of %d", s.size, size)}
	}
	return nil
}

// storeCancelTimeout is how long a store may take to react to a cancelled context.
const storeCancelTimeout = 10 * time.Second

// awaitStore waits until the store has completed the file or given up.
func (u *upload) awaitStore(ctx context.Context, stored <-chan storeResult) error {
	defer u.cancelAfter(u.timeouts.storeCompletion, errStoreStalled).Stop()
	select {
	case result := <-stored:
		return result.check(u.file.Size)
	case <-ctx.Done():
	}

	select {
	case <-stored:
	case <-time.After(storeCancelTimeout):
	}
	return context.Cause(ctx)
}
