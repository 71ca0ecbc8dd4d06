package restore

import (
	"context"
	"io"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/archive"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/inventory"
	"github.com/dbbot/dbbot/ops/backup/workdir"
)

// VerifyByChecksum reads all files of a backup and compares their checksums, for which it needs no key. It returns a
// sentence for each problem. An error means that the backup could not be checked.
func VerifyByChecksum(ctx context.Context, s Source, progress ops.Progress) (foundProblems []string, _ error) {
	var problems []string
	for _, f := range s.Backup.Files() {
		fileProblems, err := s.verifyFile(ctx, f, keepEncoded, progress)
		if err != nil {
			return problems, err
		}
		problems = append(problems, fileProblems...)
	}
	return problems, nil
}

// VerifyByReading decrypts, decompresses and reads a backup completely, and compares the archive's rows with the
// manifest. It needs no server. Like VerifyByChecksum, it returns a sentence for each problem.
func VerifyByReading(ctx context.Context, s Source, progress ops.Progress) (foundProblems []string, _ error) {
	problems, err := s.verifyGlobals(ctx, progress)
	if err != nil {
		return problems, err
	}
	archiveProblems, err := s.verifyArchive(ctx, progress)
	return append(problems, archiveProblems...), err
}

// verifyGlobals reads the roles and settings of the cluster. It checks only the encoding, because they are a script that
// only psql could parse.
func (s Source) verifyGlobals(ctx context.Context, progress ops.Progress) ([]string, error) {
	if s.Backup.Globals == nil {
		return nil, nil
	}
	return s.verifyFile(ctx, *s.Backup.Globals, decodeFile, progress)
}

// verifyFile reads a file completely and returns a sentence for each problem.
func (s Source) verifyFile(ctx context.Context, f backup.File, decode bool, progress ops.Progress) (foundProblems []string, _ error) {
	in, err := s.openFile(ctx, f, decode, func(done int64) { progress("reading "+f.Name, done, f.Size) })
	if err == nil {
		defer in.Close()
		err = in.readToEnd()
	}
	return splitDamage(err)
}

// verifyArchive reads the archive completely and compares its contents with the manifest.
func (s Source) verifyArchive(ctx context.Context, progress ops.Progress) (foundProblems []string, _ error) {
	f := s.Backup.Archive
	in, err := s.openFile(ctx, f, decodeFile, func(done int64) { progress("reading "+f.Name, done, f.Size) })
	if err != nil {
		return splitDamage(err)
	}
	defer in.Close()
	contents, err := readArchiveContents(in)
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	problems, finishErr := splitDamage(in.readToEnd())
	if finishErr != nil || len(problems) > 0 {
		return problems, finishErr
	}
	if err != nil {
		return []string{"The archive cannot be read completely: " + err.Error() + "."}, nil
	}
	return inventory.Compare(s.Backup.Contents, inventoryOfArchive(contents, s.Backup)), nil
}

// readArchiveContents also reads an archive in the directory format, which is stored as a tar.
func readArchiveContents(in *backupFileReader) (contents archive.Contents, err error) {
	if in.file.Format != directoryFormat {
		return archive.ReadContents(in, nil)
	}

	folder, err := workdir.Create(0)
	if err != nil {
		return contents, err
	}
	defer folder.Remove()
	pipeReader, pipeWriter := io.Pipe()
	go func() { pipeWriter.CloseWithError(tempFolder{folder}.writeAsCustom(in, pipeWriter)) }()
	contents, err = archive.ReadContents(pipeReader, nil)
	pipeReader.Close()
	return contents, err
}

// inventoryOfArchive returns the tables and large objects in an archive as an inventory. It takes from the manifest what
// cannot be counted there.
func inventoryOfArchive(c archive.Contents, b backup.Backup) backup.Inventory {
	got := b.Contents
	if !c.IsKnownFormat {
		return got
	}
	got.Tables = nil
	got.LargeObjects = c.LargeObjectCount
	counted := map[string]int64{}
	for _, t := range c.Tables {
		if t.IsComplete {
			counted[inventory.DecodeName(t.Schema+"\x00"+t.Name, b.Server.Encoding)] = t.Rows
		}
	}
	for _, t := range b.Contents.Tables {
		rows, isInArchive := counted[t.Schema+"\x00"+t.Name]
		if isInArchive && rows >= 0 {
			t = backup.Table{Schema: t.Schema, Name: t.Name, Rows: rows}
		}
		// If the name cannot be decoded, the table may be in the archive under another name.
		if isInArchive || !inventory.CanDecodeName(t.Schema+t.Name, b.Server.Encoding) {
			got.Tables = append(got.Tables, t)
		}
	}
	return got
}

// maxMessageLength limits a quoted message of a server or program, in characters.
const maxMessageLength = 400

// directoryFormat is the File.Format of an archive with several files, which is stored as a tar.
const directoryFormat = "directory"

// Verify verifies a backup. backup.VerifyByRestoring restores it into a scratch database, compares that with the manifest, and always
// removes it. Without a key, Verify compares only the checksums and adds a note. An error means that the backup could not be verified.
func Verify(ctx context.Context, s Source, t Target, method backup.VerifyMethod, progress ops.Progress) (v backup.Verification, err error) {
	started := time.Now()
	v = backup.Verification{At: started.UTC(), By: t.By, Method: method}
	if s.lacksIdentity() && method != backup.VerifyByChecksum {
		v.Method = backup.VerifyByChecksum
		v.Notes = []string{"No key is configured that opens this backup, so only its checksum was compared."}
	}

	switch v.Method {
	case backup.VerifyByRestoring:
		err = s.verifyByRestoring(ctx, t, &v, progress)
	case backup.VerifyByReading:
		v.Problems, err = VerifyByReading(ctx, s, progress)
	default:
		v.Problems, err = VerifyByChecksum(ctx, s, progress)
	}
	v.Took = time.Since(started)
	return v, withContextCause(ctx, err)
}
