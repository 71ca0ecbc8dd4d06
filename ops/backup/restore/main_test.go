package restore

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"filippo.io/age"
	"github.com/jackc/pgx/v5"
	"github.com/klauspost/compress/zstd"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/inventory"
	"github.com/dbbot/dbbot/ops/pgtools"
	"github.com/dbbot/dbbot/ops/postgres/connect"
	"github.com/dbbot/dbbot/ops/postgres/privateserver"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

func TestMain(m *testing.M) {
	if task := os.Getenv(childTaskVariable); task != "" {
		runChildTask(task)
		return
	}
	code := clustertest.Run(m)
	for len(idleServers) > 0 {
		if err := (<-idleServers).StopAndRemoveIfTemporary(); err != nil {
			panic(err)
		}
	}
	os.Exit(code)
}

// idleServers are the servers that no test is using.
var idleServers = make(chan *privateserver.Cluster, 100)

// newExclusiveDatabase returns an empty database on a server that no other test uses meanwhile, because restores clean up whole
// servers. The databases that the test leaves there are dropped.
func newExclusiveDatabase(tb testing.TB) string {
	tb.Helper()
	var server *privateserver.Cluster
	select {
	case server = <-idleServers:
	default:
		var err error
		settings := map[string]string{"shared_buffers": "16MB"}
		server, err = clustertest.StartWithoutCleanup(privateserver.Binaries{}, settings)
		testkit.FailOnError(tb, err)
	}
	own := fmt.Sprintf("test_%d", databaseCount.Add(1))
	clustertest.Exec(tb, server.URL("postgres"), "CREATE DATABASE "+own)
	tb.Cleanup(func() {
		if left, err := dropTestDatabases(server.URL("postgres")); err != nil {
			tb.Errorf("dropping %s = %v, want no error", left, err)
		}
		idleServers <- server
	})
	return server.URL(own)
}

var databaseCount atomic.Int64

// dropTestDatabases drops all databases of tests on a server.
func dropTestDatabases(url string) (name string, err error) {
	conn, err := pgx.Connect(context.Background(), url)
	if err != nil {
		return "", err
	}
	defer conn.Close(context.Background())
	rows, err := conn.Query(context.Background(), "SELECT datname::text FROM pg_database WHERE NOT datistemplate AND datname <> 'postgres'")
	if err != nil {
		return "", err
	}
	all, err := pgx.CollectRows(rows, pgx.RowTo[string])
	for _, name := range all {
		if _, err := conn.Exec(context.Background(), "DROP DATABASE "+connect.QuoteIdent(name)+" WITH (FORCE)"); err != nil {
			return name, err
		}
	}
	return "", err
}

// memoryStore is a store in memory.
type memoryStore map[string][]byte

func (m memoryStore) Put(_ context.Context, name string, r io.Reader, _ int64) (int64, error) {
	all, err := io.ReadAll(r)
	m[name] = all
	return int64(len(all)), err
}

func (m memoryStore) Get(_ context.Context, name string) (io.ReadCloser, error) {
	all, ok := m[name]
	if !ok {
		return nil, backup.ErrMissing
	}
	return io.NopCloser(bytes.NewReader(all)), nil
}

func (m memoryStore) List(context.Context, string) ([]backup.Object, error) {
	return nil, errors.ErrUnsupported
}

func (m memoryStore) Delete(context.Context, string) error { return errors.ErrUnsupported }

func (m memoryStore) RemoveUnfinishedUploads(context.Context, string, time.Duration) (removed []string, err error) {
	return nil, errors.ErrUnsupported
}

func (m memoryStore) Location() string { return "memory" }

func (m memoryStore) Close() error { return nil }

// These are short forms for the most frequent operations in tests.
func restoreInto(ctx context.Context, s Source, t Target, progress ops.Progress) (Report, error) {
	return Restore(ctx, s, t, progress)
}

func restoreOver(ctx context.Context, s Source, t Target, progress ops.Progress) (Report, error) {
	t.ReplacesLive = true
	return Restore(ctx, s, t, progress)
}

func previewRestoreOver(ctx context.Context, s Source, t Target) (Preview, error) {
	t.ReplacesLive = true
	return PreviewRestore(ctx, s, t)
}

// backupFormat says how a test takes a backup.
type backupFormat struct {
	zstd, age, directory bool
}

// takeBackup returns a backup of a database in its own store, as dbbot would take it.
func takeBackup(tb testing.TB, url string, format backupFormat) Source {
	tb.Helper()
	conn := clustertest.Connect(tb, url)
	tx, err := conn.BeginTx(tb.Context(), pgx.TxOptions{IsoLevel: pgx.RepeatableRead, AccessMode: pgx.ReadOnly})
	must(tb, err)
	var m backup.Manifest
	m.DatabaseProperties, err = inventory.ReadDatabaseProperties(tb.Context(), tx)
	must(tb, err)
	m.Contents, err = readAndCount(tb.Context(), tx, func(int64, int64) {})
	must(tb, err)
	must(tb, inventory.HashRows(tb.Context(), tx, &m.Contents, nil, func(int64, int64) {}))
	must(tb, conn.Close(tb.Context()))
	m.Format, m.Database, m.Started = backup.ManifestFormat, "orders", time.Now().UTC()
	m.ID = backup.NewID("orders", m.Started)
	raw := runPgDump(tb, url, m.Server.Major, format)
	s := Source{Store: memoryStore{}, Backup: backup.Backup{Manifest: m}}
	s.storeArchive(tb, raw, format)
	return s
}

// runPgDump returns the output of pg_dump.
func runPgDump(tb testing.TB, url string, major int, format backupFormat) []byte {
	tb.Helper()
	programs, err := pgtools.FindProgramsOrNewer(major)
	testkit.FailOnError(tb, err)
	command := exec.CommandContext(tb.Context(), programs.DumpPath, "-Fc", "-Z0", "-d", url)
	if format.directory {
		dir := tb.TempDir()
		runProgram(tb, programs.DumpPath, "-Fd", "-Z0", "-j2", "-f", dir+"/archive", "-d", url)
		command = exec.CommandContext(tb.Context(), "tar", "-C", dir, "-c", "archive")
	}
	raw, err := command.Output()
	must(tb, err)
	return raw
}

// storeArchive stores an archive and describes it in the manifest.
func (s *Source) storeArchive(tb testing.TB, raw []byte, format backupFormat) {
	tb.Helper()
	f := backup.File{Name: "archive.dump", UncompressedSize: int64(len(raw)), Format: "custom", HasZstdLayer: format.zstd, IsEncrypted: format.age}
	if format.directory {
		f.Name, f.Format = "archive.tar", directoryFormat
	}
	if format.zstd {
		f.Name += ".zst"
		packed, err := zstd.NewWriter(nil)
		must(tb, err)
		raw = packed.EncodeAll(raw, nil)
	}
	if format.age {
		f.Name += ".age"
		key, err := age.GenerateX25519Identity()
		must(tb, err)
		var encrypted bytes.Buffer
		w, err := age.Encrypt(&encrypted, key.Recipient())
		must(tb, err)
		_, err = w.Write(raw)
		must(tb, errors.Join(err, w.Close()))
		raw, s.Identity = encrypted.Bytes(), ops.Secret(key.String())
		s.Backup.Recipients = []string{key.Recipient().String()}
	}
	f.Size, f.SHA256 = int64(len(raw)), sha256Hex(raw)
	s.Backup.Archive = f
	s.Store.(memoryStore)[s.Backup.ID.FilePath(f.Name)] = raw
}

// archiveBytes returns the archive as it is stored.
func (s Source) archiveBytes() []byte {
	return s.Store.(memoryStore)[s.Backup.ID.FilePath(s.Backup.Archive.Name)]
}

func sha256Hex(raw []byte) string {
	all := sha256.Sum256(raw)
	return hex.EncodeToString(all[:])
}

func must(tb testing.TB, err error) {
	tb.Helper()
	if err != nil {
		tb.Fatal(formatErrorChain(err))
	}
}

// formatErrorChain returns the message of an error with its hidden causes.
func formatErrorChain(err error) string {
	all := []string{err.Error()}
	for e := errors.Unwrap(err); e != nil; e = errors.Unwrap(e) {
		all = append(all, e.Error())
	}
	return strings.Join(all, " ← ")
}

func runProgram(tb testing.TB, program string, args ...string) {
	tb.Helper()
	if out, err := exec.CommandContext(tb.Context(), program, args...).CombinedOutput(); err != nil {
		tb.Fatalf("%s = %v, want success: %s", program, err, out)
	}
}

func ignoreProgress(string, int64, int64) {}

// queryText runs a query with one text as its result.
func queryText(tb testing.TB, url, sql string) string {
	tb.Helper()
	conn := clustertest.Connect(tb, url)
	var text string
	if err := conn.QueryRow(tb.Context(), sql).Scan(&text); err != nil {
		tb.Fatalf("%s: error = %v, want a result", sql, err)
	}
	_ = conn.Close(context.Background())
	return text
}

// findLeftovers returns everything on the server that should not be there. It allows closed sessions a moment to end.
func findLeftovers(tb testing.TB, url string) (all string) {
	tb.Helper()
	for range 200 {
		if all = queryText(tb, url, `SELECT concat_ws(', ', (SELECT string_agg(datname, ' ') FROM pg_database WHERE datname LIKE 'dbbot%'),
			(SELECT string_agg(application_name, ' ') FROM pg_stat_activity WHERE application_name LIKE 'dbbot%'))`); all == "" {
			break
		}
	}
	return all
}

// readAndCount reads the inventory and counts the rows of its tables.
func readAndCount(ctx context.Context, tx pgx.Tx, progress func(done, total int64)) (backup.Inventory, error) {
	contents, err := inventory.Read(ctx, tx)
	if err != nil {
		return contents, err
	}
	return contents, inventory.CountRows(ctx, tx, contents.Tables, progress)
}
