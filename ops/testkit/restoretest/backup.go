package restoretest

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"io"
	"maps"
	"os/exec"
	"testing"
	"time"

	"filippo.io/age"
	"github.com/jackc/pgx/v5"
	"github.com/klauspost/compress/zstd"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/inventory"
	"github.com/dbbot/dbbot/ops/backup/restore"
	"github.com/dbbot/dbbot/ops/pg/clients"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// CloneSource returns the same backup in a new store.
func CloneSource(s restore.Source) restore.Source {
	s.Store = maps.Clone(s.Store.(MemoryStore))
	return s
}

// WithArchiveBytes returns the same backup with other bytes in the store, but the same manifest.
func WithArchiveBytes(s restore.Source, raw []byte) restore.Source {
	s = CloneSource(s)
	s.Store.(MemoryStore)[s.Backup.ID.FilePath(s.Backup.Archive.Name)] = raw
	return s
}

// MemoryStore is a store in memory.
type MemoryStore map[string][]byte

func (m MemoryStore) Put(_ context.Context, name string, r io.Reader, _ int64) (int64, error) {
	all, err := io.ReadAll(r)
	m[name] = all
	return int64(len(all)), err
}

func (m MemoryStore) Get(_ context.Context, name string) (io.ReadCloser, error) {
	all, ok := m[name]
	if !ok {
		return nil, backup.ErrMissing
	}
	return io.NopCloser(bytes.NewReader(all)), nil
}

func (m MemoryStore) List(context.Context, string) ([]backup.Object, error) {
	return nil, errors.ErrUnsupported
}

func (m MemoryStore) Delete(context.Context, string) error { return errors.ErrUnsupported }

func (m MemoryStore) RemoveUnfinishedUploads(context.Context, string, time.Duration) (removed []string, err error) {
	return nil, errors.ErrUnsupported
}

func (m MemoryStore) Location() string { return "memory" }

func (m MemoryStore) Close() error { return nil }

// BackupFormat says how a test takes a backup.
type BackupFormat struct {
	HasZstd, IsEncrypted, IsDirectory bool
}

// TakeBackup returns a backup of a database in its own store, as dbbot would take it.
func TakeBackup(tb testing.TB, url string, format BackupFormat) restore.Source {
	tb.Helper()
	conn := clustertest.Connect(tb, url)
	tx, err := conn.BeginTx(tb.Context(), pgx.TxOptions{IsoLevel: pgx.RepeatableRead, AccessMode: pgx.ReadOnly})
	Must(tb, err)
	var m backup.Manifest
	m.DatabaseProperties, err = inventory.ReadDatabaseProperties(tb.Context(), tx)
	Must(tb, err)
	m.Contents, err = readAndCount(tb.Context(), tx, func(int64, int64) {})
	Must(tb, err)
	Must(tb, inventory.HashRows(tb.Context(), tx, &m.Contents, nil, func(int64, int64) {}))
	Must(tb, conn.Close(tb.Context()))
	m.Format, m.Database, m.Started = backup.ManifestFormat, "orders", time.Now().UTC()
	m.ID = backup.NewID("orders", m.Started)
	raw := RunPgDump(tb, url, m.Server.Major, format)
	s := restore.Source{Store: MemoryStore{}, Backup: backup.Backup{Manifest: m}}
	StoreArchive(tb, &s, raw, format)
	return s
}

// RunPgDump returns the output of pg_dump.
func RunPgDump(tb testing.TB, url string, major int, format BackupFormat) []byte {
	tb.Helper()
	programs, err := clients.FindProgramsOrNewer(major)
	testkit.FailOnError(tb, err)
	command := exec.CommandContext(tb.Context(), programs.DumpPath, "-Fc", "-Z0", "-d", url)
	if format.IsDirectory {
		dir := tb.TempDir()
		RunProgram(tb, programs.DumpPath, "-Fd", "-Z0", "-j2", "-f", dir+"/archive", "-d", url)
		command = exec.CommandContext(tb.Context(), "tar", "-C", dir, "-c", "archive")
	}
	raw, err := command.Output()
	Must(tb, err)
	return raw
}

// StoreArchive stores an archive and describes it in the manifest.
func StoreArchive(tb testing.TB, s *restore.Source, raw []byte, format BackupFormat) {
	tb.Helper()
	f := backup.File{
		Name: "archive.dump", UncompressedSize: int64(len(raw)), Format: "custom", HasZstdLayer: format.HasZstd,
		IsEncrypted: format.IsEncrypted,
	}
	if format.IsDirectory {
		f.Name, f.Format = "archive.tar", backup.DirectoryFormat
	}
	if format.HasZstd {
		f.Name += ".zst"
		packed, err := zstd.NewWriter(nil)
		Must(tb, err)
		raw = packed.EncodeAll(raw, nil)
	}
	if format.IsEncrypted {
		f.Name += ".age"
		key, err := age.GenerateX25519Identity()
		Must(tb, err)
		var encrypted bytes.Buffer
		w, err := age.Encrypt(&encrypted, key.Recipient())
		Must(tb, err)
		_, err = w.Write(raw)
		Must(tb, errors.Join(err, w.Close()))
		raw, s.Identity = encrypted.Bytes(), ops.Secret(key.String())
		s.Backup.Recipients = []string{key.Recipient().String()}
	}
	f.Size, f.SHA256 = int64(len(raw)), SHA256Hex(raw)
	s.Backup.Archive = f
	s.Store.(MemoryStore)[s.Backup.ID.FilePath(f.Name)] = raw
}

// ArchiveBytes returns the archive as it is stored.
func ArchiveBytes(s restore.Source) []byte {
	return s.Store.(MemoryStore)[s.Backup.ID.FilePath(s.Backup.Archive.Name)]
}

func SHA256Hex(raw []byte) string {
	all := sha256.Sum256(raw)
	return hex.EncodeToString(all[:])
}

// readAndCount reads the inventory and counts the rows of its tables.
func readAndCount(ctx context.Context, tx pgx.Tx, progress func(done, total int64)) (backup.Inventory, error) {
	contents, err := inventory.Read(ctx, tx)
	if err != nil {
		return contents, err
	}
	return contents, inventory.CountRows(ctx, tx, contents.Tables, progress)
}
