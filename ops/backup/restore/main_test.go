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
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

func TestMain(m *testing.M) {
	if todo := os.Getenv(childOf); todo != "" {
		child(todo)
		return
	}
	code := clustertest.Run(m)
	for len(idle) > 0 {
		if err := (<-idle).StopAndRemoveIfTemporary(); err != nil {
			panic(err)
		}
	}
	os.Exit(code)
}

// idle are the servers that no test is using.
var idle = make(chan *privateserver.Cluster, 100)

// database returns an empty database on a server that no other test uses meanwhile, because restores clean up whole
// servers. The databases that the test leaves there are dropped.
func database(tb testing.TB) string {
	tb.Helper()
	var server *privateserver.Cluster
	select {
	case server = <-idle:
	default:
		var err error
		if server, err = clustertest.StartWithoutCleanup(privateserver.Binaries{}, map[string]string{"shared_buffers": "16MB"}); errors.Is(err, exec.ErrNotFound) {
			tb.Skip(err)
		}
		must(tb, err)
	}
	own := fmt.Sprintf("test_%d", databases.Add(1))
	clustertest.Exec(tb, server.URL("postgres"), "CREATE DATABASE "+own)
	tb.Cleanup(func() {
		if left, err := cleared(server.URL("postgres")); err != nil {
			tb.Errorf("%s: %v", left, err)
		}
		idle <- server
	})
	return server.URL(own)
}

var databases atomic.Int64

// cleared drops all databases of tests on a server.
func cleared(url string) (name string, err error) {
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

// memory is a store in memory.
type memory map[string][]byte

func (m memory) Put(_ context.Context, name string, r io.Reader, _ int64) (int64, error) {
	all, err := io.ReadAll(r)
	m[name] = all
	return int64(len(all)), err
}

func (m memory) Get(_ context.Context, name string) (io.ReadCloser, error) {
	all, ok := m[name]
	if !ok {
		return nil, backup.ErrMissing
	}
	return io.NopCloser(bytes.NewReader(all)), nil
}

func (m memory) List(context.Context, string) ([]backup.Object, error) {
	return nil, errors.ErrUnsupported
}

func (m memory) Delete(context.Context, string) error { return errors.ErrUnsupported }

func (m memory) RemoveUnfinishedUploads(context.Context, string, time.Duration) (removed []string, err error) {
	return nil, errors.ErrUnsupported
}

func (m memory) Location() string { return "memory" }

func (m memory) Close() error { return nil }

// These are short forms for the most frequent operations in tests.
func Into(ctx context.Context, s Source, t Target, progress ops.Progress) (Report, error) {
	return Restore(ctx, s, t, progress)
}

func Over(ctx context.Context, s Source, t Target, progress ops.Progress) (Report, error) {
	t.ReplacesLive = true
	return Restore(ctx, s, t, progress)
}

func ExamineOver(ctx context.Context, s Source, t Target) (Preview, error) {
	t.ReplacesLive = true
	return PreviewRestore(ctx, s, t)
}

// taking says how a test takes a backup.
type taking struct {
	zstd, age, directory bool
}

// taken returns a backup of a database in its own store, as dbbot would take it.
func taken(tb testing.TB, url string, how taking) Source {
	tb.Helper()
	conn := clustertest.Connect(tb, url)
	tx, err := conn.BeginTx(tb.Context(), pgx.TxOptions{IsoLevel: pgx.RepeatableRead, AccessMode: pgx.ReadOnly})
	must(tb, err)
	var m backup.Manifest
	m.DatabaseProperties, err = inventory.ReadDatabaseProperties(tb.Context(), tx)
	must(tb, err)
	m.Contents, err = inventory.Read(tb.Context(), tx, true, func(int64, int64) {})
	must(tb, err)
	must(tb, inventory.HashRows(tb.Context(), tx, &m.Contents, nil, func(int64, int64) {}))
	must(tb, conn.Close(tb.Context()))
	m.Format, m.Database, m.Started = backup.ManifestFormat, "orders", time.Now().UTC()
	m.ID = backup.NewID("orders", m.Started)
	raw := dumped(tb, url, m.Server.Major, how)
	s := Source{Store: memory{}, Backup: backup.Backup{Manifest: m}}
	s.keep(tb, raw, how)
	return s
}

// dumped returns the output of pg_dump.
func dumped(tb testing.TB, url string, major int, how taking) []byte {
	tb.Helper()
	programs, err := pgtools.FindProgramsOrNewer(major)
	if err != nil {
		tb.Skip(err)
	}
	command := exec.CommandContext(tb.Context(), programs.DumpPath, "-Fc", "-Z0", "-d", url)
	if how.directory {
		dir := tb.TempDir()
		execute(tb, programs.DumpPath, "-Fd", "-Z0", "-j2", "-f", dir+"/archive", "-d", url)
		command = exec.CommandContext(tb.Context(), "tar", "-C", dir, "-c", "archive")
	}
	raw, err := command.Output()
	must(tb, err)
	return raw
}

// keep stores an archive and describes it in the manifest.
func (s *Source) keep(tb testing.TB, raw []byte, how taking) {
	tb.Helper()
	f := backup.File{Name: "archive.dump", UncompressedSize: int64(len(raw)), Format: "custom", HasZstdLayer: how.zstd, IsEncrypted: how.age}
	if how.directory {
		f.Name, f.Format = "archive.tar", directoryFormat
	}
	if how.zstd {
		f.Name += ".zst"
		packed, err := zstd.NewWriter(nil)
		must(tb, err)
		raw = packed.EncodeAll(raw, nil)
	}
	if how.age {
		f.Name += ".age"
		key, err := age.GenerateX25519Identity()
		must(tb, err)
		var sealed bytes.Buffer
		w, err := age.Encrypt(&sealed, key.Recipient())
		must(tb, err)
		_, err = w.Write(raw)
		must(tb, errors.Join(err, w.Close()))
		raw, s.Identity = sealed.Bytes(), ops.Secret(key.String())
		s.Backup.Recipients = []string{key.Recipient().String()}
	}
	f.Size, f.SHA256 = int64(len(raw)), sum(raw)
	s.Backup.Archive = f
	s.Store.(memory)[s.Backup.ID.FilePath(f.Name)] = raw
}

// stored returns the archive as it is stored.
func (s Source) stored() []byte { return s.Store.(memory)[s.Backup.ID.FilePath(s.Backup.Archive.Name)] }

func sum(raw []byte) string {
	all := sha256.Sum256(raw)
	return hex.EncodeToString(all[:])
}

func must(tb testing.TB, err error) {
	tb.Helper()
	if err != nil {
		tb.Fatal(explained(err))
	}
}

// explained returns the message of an error with its hidden causes.
func explained(err error) string {
	all := []string{err.Error()}
	for e := errors.Unwrap(err); e != nil; e = errors.Unwrap(e) {
		all = append(all, e.Error())
	}
	return strings.Join(all, " ← ")
}

func execute(tb testing.TB, program string, args ...string) {
	tb.Helper()
	if out, err := exec.CommandContext(tb.Context(), program, args...).CombinedOutput(); err != nil {
		tb.Fatalf("%s: %v: %s", program, err, out)
	}
}

func quiet(string, int64, int64) {}

// ask runs a query with one text as its result.
func ask(tb testing.TB, url, sql string) string {
	tb.Helper()
	conn := clustertest.Connect(tb, url)
	var text string
	if err := conn.QueryRow(tb.Context(), sql).Scan(&text); err != nil {
		tb.Fatalf("%s: %v", sql, err)
	}
	_ = conn.Close(context.Background())
	return text
}

// left returns everything on the server that should not be there. It allows closed sessions a moment to end.
func left(tb testing.TB, url string) (all string) {
	tb.Helper()
	for range 200 {
		if all = ask(tb, url, `SELECT concat_ws(', ', (SELECT string_agg(datname, ' ') FROM pg_database WHERE datname LIKE 'dbbot%'),
			(SELECT string_agg(application_name, ' ') FROM pg_stat_activity WHERE application_name LIKE 'dbbot%'))`); all == "" {
			break
		}
	}
	return all
}
