// Package verify checks a backup by its checksums, by reading it, or by restoring it into a scratch database.
// Read Backup in read.go first, then restoring.go and temporary.go.
//
// Its tests are in ops/backup/restore/procedure.
package verify

import (
	"context"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/inventory"
	"github.com/dbbot/dbbot/ops/backup/restore"
	"github.com/dbbot/dbbot/ops/backup/restore/fetch"
	"github.com/dbbot/dbbot/ops/pg/archive"
)

// ByChecksum reads all files of a backup and compares their checksums, for which it needs no key. It returns a
// sentence for each problem. An error means that the backup could not be checked.
func ByChecksum(ctx context.Context, s restore.Source, progress ops.Progress) (foundProblems []string, _ error) {
	var problems []string
	for _, f := range s.Backup.Files() {
		fileProblems, err := verifyFile(ctx, s, f, fetch.KeepEncoded, progress)
		if err != nil {
			return problems, err
		}
		problems = append(problems, fileProblems...)
	}
	return problems, nil
}

// ByReading decrypts, decompresses and reads a backup completely, and compares the archive's rows with the
// manifest. It needs no server. Like ByChecksum, it returns a sentence for each problem.
func ByReading(ctx context.Context, s restore.Source, progress ops.Progress) (foundProblems []string, _ error) {
	problems, err := verifyGlobals(ctx, s, progress)
	if err != nil {
		return problems, err
	}
	archiveProblems, err := verifyArchive(ctx, s, progress)
	return append(problems, archiveProblems...), err
}

// verifyGlobals reads the roles and settings of the cluster. It checks only the encoding, because they are a script
// that only psql could parse.
func verifyGlobals(ctx context.Context, s restore.Source, progress ops.Progress) ([]string, error) {
	if s.Backup.Globals == nil {
		return nil, nil
	}
	return verifyFile(ctx, s, *s.Backup.Globals, fetch.DecodeFile, progress)
}

// verifyFile reads a file completely and returns a sentence for each problem.
func verifyFile(
	ctx context.Context, s restore.Source, f backup.File, decode bool, progress ops.Progress,
) (foundProblems []string, _ error) {
	in, err := fetch.OpenFile(ctx, s, f, decode, func(done int64) { progress("reading "+f.Name, done, f.Size) })
	if err == nil {
		defer in.Close()
		err = in.ReadToEnd()
	}
	return restore.SplitDamage(err)
}

// verifyArchive reads the archive completely and compares its contents with the manifest.
func verifyArchive(ctx context.Context, s restore.Source, progress ops.Progress) (foundProblems []string, _ error) {
	f := s.Backup.Archive
	in, err := fetch.OpenFile(ctx, s, f, fetch.DecodeFile,
		func(done int64) { progress("reading "+f.Name, done, f.Size) })
	if err != nil {
		return restore.SplitDamage(err)
	}
	defer in.Close()
	contents, err := fetch.ReadArchiveContents(in)
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	problems, finishErr := restore.SplitDamage(in.ReadToEnd())
	if finishErr != nil || len(problems) > 0 {
		return problems, finishErr
	}
	if err != nil {
		return []string{"The archive cannot be read completely: " + err.Error() + "."}, nil
	}
	return inventory.Compare(s.Backup.Contents, inventoryOfArchive(contents, s.Backup)), nil
}

// inventoryOfArchive returns the tables and large objects in an archive as an inventory. It takes from the manifest
// what cannot be counted there.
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
		mayHaveOtherName := !inventory.CanDecodeName(t.Schema+t.Name, b.Server.Encoding)
		if isInArchive || mayHaveOtherName || b.WithoutRows.Includes(t.Schema+"."+t.Name) {
			got.Tables = append(got.Tables, t)
		}
	}
	return got
}

// Backup verifies a backup. backup.VerifyByRestoring restores it into a scratch database, compares that with the
// manifest, and always removes it. Without a key, Verify compares only the checksums and adds a note. An error means
// that the backup could not be verified.
func Backup(
	ctx context.Context, s restore.Source, t restore.Target, method backup.VerifyMethod, progress ops.Progress,
) (v backup.Verification, err error) {
	started := time.Now()
	v = backup.Verification{At: started.UTC(), By: t.By, Method: method}
	if s.LacksIdentity() && method != backup.VerifyByChecksum {
		v.Method = backup.VerifyByChecksum
		v.Notes = []string{"No key is configured that opens this backup, so only its checksum was compared."}
	}

	switch v.Method {
	case backup.VerifyByRestoring:
		err = verifyByRestoring(ctx, s, t, &v, progress)
	case backup.VerifyByReading:
		v.Problems, err = ByReading(ctx, s, progress)
	default:
		v.Problems, err = ByChecksum(ctx, s, progress)
	}
	v.Took = time.Since(started)
	return v, restore.WithContextCause(ctx, err)
}
