package fetch

import (
	"archive/tar"
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup/restore"
	"github.com/dbbot/dbbot/ops/backup/workdir"
	"github.com/dbbot/dbbot/ops/pg/archive"
)

// maxArchiveFiles limits the number of files in an archive. pg_dump writes at most two for each table and large object.
const maxArchiveFiles = 1 << 20

// tempFolder is the private folder of one restore. Nobody else may read the data in it.
type tempFolder struct{ *workdir.Folder }

// RemoveOrphanedFolders removes the temporary folders of dead processes, and returns a sentence for each.
func RemoveOrphanedFolders() (repairs []string) {
	for _, dir := range workdir.RemoveOrphanedFolders() {
		repairs = append(repairs, "Deleted the folder "+dir+" of an interrupted restore.")
	}
	return repairs
}

// writeAsCustom converts an archive in the directory format, which is stored as a tar, to the custom format.
func (t tempFolder) writeAsCustom(in *FileReader, w io.Writer) error {
	if err := t.unpackTar(in); err != nil {
		return err
	}
	return archive.DirectoryArchive{Dir: t.archivePath()}.WriteAsCustomAndDelete(w)
}

func (t tempFolder) archivePath() string { return filepath.Join(t.Dir, "archive") }

// unpackTar unpacks the tar into archivePath and reads the stream to its end.
func (t tempFolder) unpackTar(in *FileReader) error {
	if err := os.Mkdir(t.archivePath(), 0o700); err != nil {
		return err
	}
	files := tar.NewReader(in)
	for range maxArchiveFiles {
		header, err := files.Next()
		if errors.Is(err, io.EOF) {
			return in.ReadToEnd()
		}
		if err == nil {
			err = t.unpackFile(header, files)
		}
		if err != nil {
			return in.explainUnpackError(err)
		}
	}
	return &restore.DamageError{
		Problems: []string{fmt.Sprintf("%s has more than %d files.", in.file.Name, maxArchiveFiles)},
	}
}

// explainUnpackError explains why an archive cannot be unpacked. The reason can be the disk, the stream, or the
// contents of the tar.
func (f *FileReader) explainUnpackError(err error) error {
	if _, ok := errors.AsType[*fs.PathError](err); ok {
		return explainFullDisk(err)
	}
	if finishErr := f.ReadToEnd(); finishErr != nil {
		return finishErr
	}
	if d, ok := errors.AsType[*restore.DamageError](err); ok {
		return d
	}
	return &restore.DamageError{Problems: []string{f.file.Name + " cannot be unpacked."}}
}

func (t tempFolder) unpackFile(header *tar.Header, content io.Reader) error {
	folder, name := path.Split(path.Clean(header.Name)) // all files may be in one common folder
	if header.Typeflag == tar.TypeDir {
		return nil
	}
	isOutside := path.IsAbs(folder) || strings.HasPrefix(folder, "..") || name == ".."
	if header.Typeflag != tar.TypeReg || strings.Count(folder, "/") > 1 || isOutside {
		return &restore.DamageError{
			Problems: []string{"The archive contains an unexpected file: " + ops.PrintableName(header.Name) + "."},
		}
	}
	f, err := os.OpenFile(filepath.Join(t.archivePath(), name), os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	_, err = io.Copy(f, content)
	return cmp.Or(err, f.Close())
}

// explainFullDisk explains the error of a full disk. It returns other errors unchanged.
func explainFullDisk(err error) error {
	if errors.Is(err, syscall.ENOSPC) {
		return &ops.Error{
			Message: "The disk for temporary files is full.",
			Hint:    "Free some space, or set TMPDIR to a larger disk.", Cause: err,
		}
	}
	return err
}
