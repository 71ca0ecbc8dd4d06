package dump

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup/workdir"
	"github.com/dbbot/dbbot/ops/pg/archive"
	"github.com/dbbot/dbbot/ops/pg/clients"
)

// pg_dump can use several sessions only if it writes a folder. dbbot reads the files of this folder while they grow,
// deletes them, and writes the same archive that a single session would have written.

func (b *backupRun) runParallelDump(ctx context.Context, w io.Writer, onActivity func()) error {
	tempFolder, err := workdir.Create(0)
	if err != nil {
		return err
	}
	defer tempFolder.Remove()
	folder := &dumpFolder{dir: filepath.Join(tempFolder.Dir, "archive")}

	args := append(b.dumpArguments("directory"), "--jobs="+strconv.Itoa(b.options.ParallelSessions), "--no-sync", "--file="+folder.dir)
	c := b.newCommand(b.preflight.programs.DumpPath, args...)
	c.OnStderrLine = func(line string) {
		onActivity()
		b.markIfTablesLocked(line)
		if _, item, isFinished := strings.Cut(line, "finished item "); isFinished {
			number, _, _ := strings.Cut(item, " ")
			folder.finishedEntries.Store(number, true)
		}
	}

	g, ctx := errgroup.WithContext(ctx)
	watchCtx, stopWatching := context.WithCancel(ctx)
	g.Go(func() error {
		folder.watchSize(watchCtx, b.timeouts.serverSilence/sizeChecksPerSilence, onActivity)
		return nil
	})
	g.Go(func() error {
		defer stopWatching()
		defer b.releaseSnapshot() // nobody knows when the last worker has imported it
		err := clients.Run(ctx, c)
		folder.isComplete.Store(err == nil)
		return err
	})
	g.Go(func() error {
		return folder.sendArchiveWhileDumping(ctx, w, b.preflight.copyProgress.estimateCompletionOrder(b.options.ParallelSessions))
	})
	return g.Wait()
}

// dumpFolder is the folder that pg_dump writes in the directory format.
type dumpFolder struct {
	dir             string
	finishedEntries sync.Map    // the numbers of entries whose files are complete
	isComplete      atomic.Bool // pg_dump has succeeded
}

const (
	filePollInterval     = 20 * time.Millisecond
	sizeChecksPerSilence = 10
)

// watchSize calls onChange while pg_dump writes any file. The archive can wait long for a table that no session has begun.
func (d *dumpFolder) watchSize(ctx context.Context, interval time.Duration, onChange func()) {
	var previousSize int64
	for ops.Sleep(ctx, interval) {
		var size int64
		files, _ := os.ReadDir(d.dir) // the folder does not exist before pg_dump creates it
		for _, file := range files {
			if info, err := file.Info(); err == nil { // otherwise it was sent and deleted
				size += info.Size()
			}
		}

		if size != previousSize {
			onChange()
		}
		previousSize = size
	}
}

// sendArchiveWhileDumping writes the archive to w while pg_dump still writes the folder. sessionBytesAtCompletion comes from estimateCompletionOrder.
func (d *dumpFolder) sendArchiveWhileDumping(ctx context.Context, w io.Writer, sessionBytesAtCompletion map[uint32]int64) error {
	for !d.hasTableOfContents() {
		if !ops.Sleep(ctx, filePollInterval) {
			return context.Cause(ctx)
		}
	}

	err := archive.DirectoryArchive{
		Dir: d.dir,
		CompletionOrder: func(e *archive.Entry) int64 {
			if e.Kind == archive.KindLargeObjects {
				return math.MaxInt64 // no size says when they are complete
			}
			return sessionBytesAtCompletion[e.OID]
		},
		AwaitData: func(e *archive.Entry) (bool, error) {
			if _, isFinished := d.finishedEntries.Load(strconv.Itoa(e.ID)); isFinished || d.isComplete.Load() {
				return true, nil
			}
			ops.Sleep(ctx, filePollInterval)
			return false, context.Cause(ctx)
		},
	}.WriteAsCustomAndDelete(w)
	switch {
	case errors.Is(err, archive.ErrUnknownFormat):
		return &ops.Error{
			Message: "This version of dbbot cannot read the parallel format of this pg_dump.",
			Hint:    "Update dbbot, or remove parallel: from dbbot.yml.", Cause: err,
		}
	case errors.Is(err, archive.ErrNoArchive):
		return damagedArchiveError{err}
	}
	return err
}

// estimateCompletionOrder returns a number for each table that orders the tables by the time at which their data will
// probably be complete. The number is how many bytes the table's session has written by then. pg_dump begins with the
// largest tables.
func (c *copyProgress) estimateCompletionOrder(sessionCount int) (sessionBytesAtCompletion map[uint32]int64) {
	tables := slices.SortedFunc(maps.Keys(c.tables), func(a, b uint32) int { return cmp.Compare(c.tables[b].bytes, c.tables[a].bytes) })
	completion := map[uint32]int64{}
	written := make([]int64, sessionCount)
	for _, oid := range tables {
		session := slices.Index(written, slices.Min(written))
		written[session] += c.tables[oid].bytes
		completion[oid] = written[session]
	}
	return completion
}

// hasTableOfContents looks for the first data file, because the table of contents is complete then.
func (d *dumpFolder) hasTableOfContents() bool {
	files, _ := os.ReadDir(d.dir) // the folder does not exist before pg_dump creates it
	return len(files) > 1 || d.isComplete.Load()
}

// checkTempSpace checks that the temporary folder has enough space for a dump with several sessions.
func (p *preflightCheck) checkTempSpace(o Options) error {
	if o.ParallelSessions <= 1 {
		return nil
	}
	if _, err := os.Stat(os.TempDir()); err != nil {
		return &ops.Error{
			Message: "dbbot cannot read the folder for temporary files, which parallel: needs.",
			Hint:    "Set TMPDIR to a folder with enough space.", Cause: err,
		}
	}
	freeBytes := workdir.FreeBytes(os.TempDir())
	if freeBytes < p.preview.TableBytes {
		return &ops.Error{
			Message: fmt.Sprintf("With parallel: %d, the dump first needs space in %s, which has %d MB free. The tables have %d MB.",
				o.ParallelSessions, os.TempDir(), freeBytes>>20, p.preview.TableBytes>>20),
			Hint: "Set TMPDIR to a folder with enough space, or remove parallel: from dbbot.yml.",
		}
	}
	p.addNote("With parallel:, pg_dump first writes unencrypted files to " + os.TempDir() + ". dbbot deletes them afterwards.")
	return nil
}
