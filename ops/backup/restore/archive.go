package restore

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/archive"
	"github.com/dbbot/dbbot/ops/backup/workdir"
)

// archiveInput is the archive that a restore reads. It is a temporary file, or a stream from the store if no disk
// has room for the file.
type archiveInput struct {
	*archive.Reader
	source          Source
	tempFolder      tempFolder
	localFile       *growingFile       // a file that may still be growing; nil if the archive is a stream
	stream          *backupFileReader  // nil if the archive is a file
	stopFetching    context.CancelFunc // stops the transfer from the store
	dataOffsets     map[int]int64      // positions of the data that were found so far, by entry ID
	progressMu      sync.Mutex         // held during a call of the progress function
	isProgressMuted bool               // true while another phase reports its progress
}

// startFetchingArchive starts to copy the archive from the store to a temporary file, and returns as soon as the table of
// contents was read. waitUntilFetched waits for the rest.
func (s Source) startFetchingArchive(ctx context.Context, progress ops.Progress) (a *archiveInput, err error) {
	f := s.Backup.Archive
	a = &archiveInput{source: s, dataOffsets: map[int]int64{}}
	ctx, a.stopFetching = context.WithCancel(ctx)
	defer func() {
		if err != nil {
			a.close()
		}
	}()
	size := max(f.UncompressedSize, f.Size)
	if f.Format == directoryFormat { // the converted archive needs the same space again
		size *= 2
	}
	a.tempFolder.Folder, err = workdir.Create(size + s.extraTempBytes)
	isStream := errors.Is(err, workdir.ErrNoRoom) || s.isReadOnce && f.Format != directoryFormat
	switch {
	case isStream && f.Format == directoryFormat:
		return a, &ops.Error{
			Message: fmt.Sprintf("No disk on dbbot's machine has %d MB free for the unpacked archive. This archive cannot be restored as a stream.", size>>20),
			Hint:    "Free some space, or set TMPDIR to a larger disk.",
		}
	case err != nil && !isStream:
		return a, err
	}
	source, err := s.openFile(ctx, f, decodeFile, func(done int64) {
		a.progressMu.Lock()
		defer a.progressMu.Unlock()
		if !a.isProgressMuted {
			progress("fetching", done, f.Size)
		}
	})
	if err != nil {
		return a, err
	}
	if isStream {
		a.stream = source
		a.Reader, err = archive.Open(source)
	} else {
		a.localFile, err = createGrowingFile(a.tempFolder.archivePath() + ".dump")
		if err != nil {
			source.Close()
			return a, explainFullDisk(err)
		}
		convert := source.writeAllTo
		if f.Format == directoryFormat {
			convert = func(w io.Writer) error { return a.tempFolder.writeAsCustom(source, w) }
		}
		go a.localFile.writeFrom(ctx, source, convert)
		a.Reader, err = archive.Open(&growingFileReader{growingFile: a.localFile})
	}
	ops.MarkCrashPoint(ctx, "unpacked")
	a.setProgressMuted(true)
	if err != nil {
		return a, a.explainReadError(err)
	}
	if !a.CanReadData() {
		return a, &ops.Error{
			Message: "This version of dbbot cannot read archives of " + s.Backup.DumpProgram + ".",
			Hint:    "Update dbbot, or restore it without dbbot: /db backup show " + string(s.Backup.ID),
		}
	}
	return a, nil
}

func (a *archiveInput) close() {
	a.stopFetching()
	if a.stream != nil {
		a.stream.Close()
	}
	if a.localFile != nil {
		_ = a.localFile.waitUntilComplete() // the restore no longer needs the rest of the file
		_ = a.localFile.file.Close()
	}
	if a.tempFolder.Folder != nil {
		a.tempFolder.Remove()
	}
}

// waitUntilFetched waits until the whole archive has arrived and its checksum was compared.
func (a *archiveInput) waitUntilFetched() error {
	a.setProgressMuted(false)
	defer a.setProgressMuted(true)
	if a.stream != nil {
		return a.stream.readToEnd()
	}
	return a.localFile.waitUntilComplete()
}

func (a *archiveInput) setProgressMuted(isMuted bool) {
	a.progressMu.Lock()
	defer a.progressMu.Unlock()
	a.isProgressMuted = isMuted
}

// explainReadError explains why the archive cannot be read. It waits for the rest of the archive, because an error of
// the store or a wrong checksum is a better explanation.
func (a *archiveInput) explainReadError(err error) error {
	if err := a.waitUntilFetched(); err != nil {
		return err
	}
	return &damageError{[]string{"The archive is unchanged, but cannot be read completely: " + err.Error() + "."}}
}

// nextData finds the next data in the archive and remembers their position.
func (a *archiveInput) nextData() (*archive.Entry, error) {
	e, offset, err := a.NextData()
	if err == nil {
		a.dataOffsets[e.ID] = offset
	}
	return e, err
}

// reopenData returns a reader that begins with the data of an entry, even if they were read before. If there is no
// error, the caller must call closeData.
func (a *archiveInput) reopenData(
	ctx context.Context, e *archive.Entry,
) (data io.Reader, closeData func(), err error) {
	for a.dataOffsets[e.ID] == 0 { // no data begin at 0
		if _, err := a.nextData(); err != nil {
			return nil, nil, a.explainReadError(err)
		}
	}
	if a.stream == nil {
		return a.openCurrentData(e), func() {}, nil
	}
	source, err := a.source.openFile(ctx, a.source.Backup.Archive, decodeFile, func(int64) {})
	if err == nil {
		_, err = io.CopyN(io.Discard, source, a.dataOffsets[e.ID])
	}
	return source, source.Close, err
}

// openCurrentData returns a reader that begins with the data of an entry. If the archive is a stream, nextData must just
// have found them.
func (a *archiveInput) openCurrentData(e *archive.Entry) io.Reader {
	if a.stream != nil {
		return a.TakeRemainingInput()
	}
	return &growingFileReader{growingFile: a.localFile, offset: a.dataOffsets[e.ID]}
}
