package dump

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/inventory"
	"github.com/dbbot/dbbot/ops/backup/rowhash"
	"github.com/dbbot/dbbot/ops/pg/archive"
	"github.com/dbbot/dbbot/ops/pg/catalog/ownership"
	"github.com/dbbot/dbbot/ops/pg/clients"
)

// dumpArchive dumps the database into the store, and returns the contents of the archive.
func (b *backupRun) dumpArchive(ctx context.Context) (contents archive.Contents, err error) {
	maxSize := b.preflight.preview.Server.Bytes // the archive is smaller than the database
	b.manifest.Archive, err = b.storeFile(ctx, "archive.dump", "custom", maxSize, func(ctx context.Context, u *upload) (err error) {
		contents, err = b.dumpAndParseArchive(ctx, u)
		return err
	})
	if err == nil {
		ops.MarkCrashPoint(ctx, "backup archived")
	}
	return contents, err
}

// dumpArguments returns the arguments for every run of pg_dump. It does not compress, because dbbot hashes the rows first. Names and rows
// have the database's encoding, whatever role and database have set.
func (b *backupRun) dumpArguments(format string) []string {
	arguments := []string{
		"--format=" + format,
		"--compress=0",
		"--encoding=" + b.preflight.preview.Server.Encoding,
		"--snapshot=" + b.manifest.Snapshot,
		"--exclude-table=" + ownership.UndoTablesPattern, // inventory.sql omits them, too
		"--verbose",
		"--lock-wait-timeout=" + strconv.FormatInt(b.timeouts.tableLocks.Milliseconds(), 10),
	}
	for _, pattern := range b.omission.ListDumpPatterns() {
		arguments = append(arguments, "--exclude-table-data="+pattern)
	}
	return arguments
}

// dumpAndParseArchive runs pg_dump and uploads its archive. Meanwhile it reads the archive to check that it is complete,
// and to count and hash its rows.
func (b *backupRun) dumpAndParseArchive(ctx context.Context, u *upload) (contents archive.Contents, _ error) {
	dump := b.runSingleDump
	if b.options.ParallelSessions > 1 {
		dump = b.runParallelDump
	}

	pipeReader, pipeWriter := io.Pipe()
	var dumpErr, readErr error
	ops.RunParallel(func() {
		dumpErr = dump(ctx, addCrashPoint(ctx, pipeWriter), u.markServerActive)
		b.releaseSnapshot()
		if dumpErr == nil {
			b.markTablesLocked()
		}
		pipeWriter.CloseWithError(dumpErr)
	}, func() {
		contents, readErr = archive.ReadContents(io.TeeReader(pipeReader, u), b.startReadingRows)
		if readErr != nil {
			readErr = damagedArchiveError{readErr}
		}
		pipeReader.CloseWithError(readErr)
	})
	ops.MarkCrashPoint(ctx, "backup dumped")
	return contents, cmp.Or(dumpErr, readErr)
}

// startReadingRows returns the writer for the rows of a table in the archive.
func (b *backupRun) startReadingRows(e *archive.Entry) io.Writer {
	progress := b.preflight.copyProgress.startTable(e.OID)
	if b.snapshot.formats.uncertainTables[e.OID] {
		return progress
	}
	b.rowHashes[e.OID] = rowhash.NewSum(e.CopiedColumns())
	return io.MultiWriter(progress, b.rowHashes[e.OID])
}

// runSingleDump runs pg_dump with one session, which writes a stream.
func (b *backupRun) runSingleDump(ctx context.Context, w io.Writer, onMessage func()) error {
	c := b.newCommand(b.preflight.programs.DumpPath, b.dumpArguments("custom")...)
	c.Stdout = w
	c.OnStderrLine = func(line string) {
		onMessage()
		b.markIfTablesLocked(line)
		if strings.Contains(line, "last built-in OID is ") { // the first message after pg_dump has imported the snapshot
			b.releaseSnapshot()
		}
	}
	return clients.Run(ctx, c)
}

// markIfTablesLocked recognizes the first message after pg_dump has locked its tables.
func (b *backupRun) markIfTablesLocked(message string) {
	if strings.HasSuffix(message, "reading user-defined functions") {
		b.markTablesLocked()
	}
}

// damagedArchiveError means that the archive is damaged or incomplete, although pg_dump reported success.
type damagedArchiveError struct{ error }

func (d damagedArchiveError) Unwrap() error { return d.error }

// addCrashPoint adds a crash point in the middle of the data, for tests.
func addCrashPoint(ctx context.Context, w io.Writer) io.Writer {
	writes := 0
	return writerFunc(func(p []byte) (int, error) {
		writes++
		if writes == 2 {
			ops.MarkCrashPoint(ctx, "backup dumping")
		}
		return w.Write(p)
	})
}

// checkArchiveAndCopyRowCounts compares the contents of the archive with the inventory of its snapshot, and copies the row counts and
// hashes into the manifest.
func (b *backupRun) checkArchiveAndCopyRowCounts(ctx context.Context, contents archive.Contents) error {
	if err := b.checkStoredSizes(ctx); err != nil {
		return err
	}
	want := &b.manifest.Contents
	if want.ListingError != "" {
		want.Tables = tablesInArchive(contents, b.manifest.Server.Encoding)
		want.LargeObjects = contents.LargeObjectCount
	}
	byOID := map[uint32]*archive.Entry{}
	for _, entry := range contents.Tables {
		byOID[entry.OID] = entry
	}
	omittedOIDs := b.omission.ListOIDs()
	for i := range want.Tables {
		table := &want.Tables[i]
		entry, sum := byOID[table.OID], b.rowHashes[table.OID]
		table.SourceOID, table.OID = table.OID, 0
		switch {
		case entry == nil && slices.Contains(omittedOIDs, table.SourceOID):
		case !contents.IsKnownFormat:
			table.CountError = "this version of dbbot does not know the format of the archive"
		case entry == nil || !entry.IsComplete:
			return damagedArchiveError{fmt.Errorf("the archive has no data of table %s", ops.PrintableName(table.Schema+"."+table.Name))}
		case entry.Rows < 0:
			table.CountError = "its data in the archive cannot be read"
		default:
			table.Rows = entry.Rows
		}
		if table.Hash == "" && sum != nil {
			table.Hash = inventory.FormatCopyHash(sum)
		}
	}
	if contents.IsKnownFormat && contents.LargeObjectCount != want.LargeObjects {
		archived := ops.FormatCount(int(contents.LargeObjectCount), "large object")
		return damagedArchiveError{fmt.Errorf("the archive has %s, and the database has %d", archived, want.LargeObjects)}
	}
	return nil
}

// tablesInArchive returns the tables with data in the archive. It replaces the inventory if the server refused to list
// the tables.
func tablesInArchive(c archive.Contents, encoding string) (tables []backup.Table) {
	for _, t := range c.Tables {
		tables = append(tables, backup.Table{Schema: inventory.DecodeName(t.Schema, encoding), Name: inventory.DecodeName(t.Name, encoding), OID: t.OID})
	}
	slices.SortFunc(tables, func(a, b backup.Table) int {
		return cmp.Or(cmp.Compare(a.Schema, b.Schema), cmp.Compare(a.Name, b.Name))
	})
	return tables
}

// checkStoredSizes checks that the store lists all files with their full size.
func (b *backupRun) checkStoredSizes(ctx context.Context) error {
	listed, err := b.options.Store.List(ctx, b.id.Folder()+"/")
	if err != nil {
		return storeError{err}
	}
	for _, f := range b.manifest.Files() {
		stored, exists := ops.Find(listed, func(o backup.Object) bool { return o.Name == b.id.FilePath(f.Name) })
		if !exists || stored.Size != f.Size {
			return storeError{fmt.Errorf("%s should have %d bytes, but has %d", f.Name, f.Size, stored.Size)}
		}
	}
	return nil
}

// dumpGlobals stores the roles, their memberships and the tablespaces, which belong to no single database. It includes
// password hashes only if the role may read them and the file is encrypted.
func (b *backupRun) dumpGlobals(ctx context.Context) error {
	b.manifest.HasPasswords = b.preflight.preview.HasPasswords
	args := []string{"--globals-only", "--database=" + clients.DatabaseConninfo(b.preflight.preview.Server.DatabaseName)}
	if !b.manifest.HasPasswords {
		args = append(args, "--no-role-passwords")
	}
	stored, err := b.storeFile(ctx, "globals.sql", "sql", 0, func(ctx context.Context, u *upload) error {
		c := b.newCommand(b.preflight.programs.DumpAllPath, args...)
		c.Stdout = u
		return clients.Run(ctx, c)
	})
	if err != nil {
		return err
	}
	ops.MarkCrashPoint(ctx, "backup globals")
	b.manifest.Globals = &stored
	return nil
}
