// Package fetch reads the files of a backup from its store. It decrypts and decompresses them, and compares their
// checksums. Read archive.go first, then stream.go.
package fetch

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/restore"
	"github.com/dbbot/dbbot/ops/backup/workdir"
	"github.com/dbbot/dbbot/ops/pg/archive"
)

// Archive is the archive that a restore reads. It is a temporary file, or a stream from the store if no disk
// has room for the file.
type Archive struct {
	*archive.Reader
	Source          restore.Source
	tempFolder      tempFolder
	localFile       *growingFile       // a file that may still be growing; nil if the archive is a stream
	Stream          *FileReader        // nil if the archive is a file
	StopFetching    context.CancelFunc // stops the transfer from the store
	dataOffsets     map[int]int64      // positions of the data that were found so far, by entry ID
	progressMu      sync.Mutex         // held during a call of the progress function
	isProgressMuted bool               // true while another phase reports its progress
}

// StartArchive starts to copy the archive from the store to a temporary file, and returns as soon as the table of
// contents was read. WaitUntilFetched waits for the rest.
func StartArchive(ctx context.Context, s restore.Source, progress ops.Progress) (a *Archive, err error) {
	f := s.Backup.Archive
	a = &Archive{Source: s, dataOffsets: map[int]int64{}}
	ctx, a.StopFetching = context.WithCancel(ctx)
	defer func() {
		if err != nil {
			a.Close()
		}
	}()
	size := EstimateUnpackedBytes(f)
	a.tempFolder.Folder, err = workdir.Create(size + s.ExtraTempBytes)
	isStream := errors.Is(err, workdir.ErrNoRoom) || s.IsReadOnce && f.Format != backup.DirectoryFormat
	switch {
	case isStream && f.Format == backup.DirectoryFormat:
		return a, &ops.Error{
			Message: fmt.Sprintf("No disk on dbbot's machine has %d MB free for the unpacked archive. "+
				"This archive cannot be restored as a stream.", size>>20),
			Hint: "Free some space, or set TMPDIR to a larger disk.",
		}
	case err != nil && !isStream:
		return a, err
	}
	source, err := OpenFile(ctx, s, f, DecodeFile, func(done int64) {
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
		a.Stream = source
		a.Reader, err = archive.Open(source)
	} else {
		a.localFile, err = createGrowingFile(a.tempFolder.archivePath() + ".dump")
		if err != nil {
			source.Close()
			return a, explainFullDisk(err)
		}
		convert := source.writeAllTo
		if f.Format == backup.DirectoryFormat {
			convert = func(w io.Writer) error { return a.tempFolder.writeAsCustom(source, w) }
		}
		go a.localFile.writeFrom(ctx, source, convert)
		a.Reader, err = archive.Open(&growingFileReader{growingFile: a.localFile})
	}
	ops.MarkCrashPoint(ctx, "unpacked")
	a.setProgressMuted(true)
	if err != nil {
		return a, a.ExplainReadError(err)
	}
	if !a.CanReadData() {
		return a, &ops.Error{
			Message: "This version of dbbot cannot read archives of " + s.Backup.DumpProgram + ".",
			Hint:    "Update dbbot, or restore it without dbbot: /db backup show " + string(s.Backup.ID),
		}
	}
	return a, nil
}

// EstimateUnpackedBytes returns the space that StartArchive needs for temporary files.
func EstimateUnpackedBytes(f backup.File) int64 {
	size := max(f.UncompressedSize, f.Size)
	if f.Format == backup.DirectoryFormat { // the converted archive needs the same space again
		size *= 2
	}
	return size
}

func (a *Archive) Close() {
	a.StopFetching()
	if a.Stream != nil {
		a.Stream.Close()
	}
	if a.localFile != nil {
		_ = a.localFile.waitUntilComplete() // the restore no longer needs the rest of the file
		_ = a.localFile.file.Close()
	}
	if a.tempFolder.Folder != nil {
		a.tempFolder.Remove()
	}
}

// WaitUntilFetched waits until the whole archive has arrived and its checksum was compared.
func (a *Archive) WaitUntilFetched() error {
	a.setProgressMuted(false)
	defer a.setProgressMuted(true)
	if a.Stream != nil {
		return a.Stream.ReadToEnd()
	}
	return a.localFile.waitUntilComplete()
}

func (a *Archive) setProgressMuted(isMuted bool) {
	a.progressMu.Lock()
	defer a.progressMu.Unlock()
	a.isProgressMuted = isMuted
}

// ExplainReadError explains why the archive cannot be read. It waits for the rest of the archive, because an error of
// the store or a wrong checksum is a better explanation.
func (a *Archive) ExplainReadError(err error) error {
	if err := a.WaitUntilFetched(); err != nil {
		return err
	}
	return &restore.DamageError{
		Problems: []string{"The archive is unchanged, but cannot be read completely: " + err.Error() + "."},
	}
}

// FindNextData finds the next data in the archive and remembers their position.
func (a *Archive) FindNextData() (*archive.Entry, error) {
	e, offset, err := a.NextData()
	if err == nil {
		a.dataOffsets[e.ID] = offset
	}
	return e, err
}

// ReopenData returns a reader that begins with the data of an entry, even if they were read before. If there is no
// error, the caller must call closeData.
func (a *Archive) ReopenData(
	ctx context.Context, e *archive.Entry,
) (data io.Reader, closeData func(), err error) {
	for a.dataOffsets[e.ID] == 0 { // no data begin at 0
		if _, err := a.FindNextData(); err != nil {
			return nil, nil, a.ExplainReadError(err)
		}
	}
	if a.Stream == nil {
		return a.OpenCurrentData(e), func() {}, nil
	}
	source, err := OpenFile(ctx, a.Source, a.Source.Backup.Archive, DecodeFile, func(int64) {})
	if err == nil {
		_, err = io.CopyN(io.Discard, source, a.dataOffsets[e.ID])
	}
	return source, source.Close, err
}

// OpenCurrentData returns a reader that begins with the data of an entry. If the archive is a stream, FindNextData must
// just have found them.
func (a *Archive) OpenCurrentData(e *archive.Entry) io.Reader {
	if a.Stream != nil {
		return a.TakeRemainingInput()
	}
	return &growingFileReader{growingFile: a.localFile, offset: a.dataOffsets[e.ID]}
}
