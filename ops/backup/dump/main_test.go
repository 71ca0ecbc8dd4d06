package dump

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"filippo.io/age"
	"github.com/jackc/pgx/v5"
	"github.com/klauspost/compress/zstd"
	"go.uber.org/goleak"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/store"
	"github.com/dbbot/dbbot/ops/pg/clients"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

func TestMain(m *testing.M) {
	if task := os.Getenv(childTaskVariable); task != "" {
		runChildTask(task)
		return
	}
	tempDir := usePrivateTempDir()
	code := clustertest.Run(m)
	_ = os.RemoveAll(tempDir)
	if code == 0 {
		if err := goleak.Find(); err != nil { // for all tests together, because they run in parallel
			fmt.Fprintln(os.Stderr, err)
			code = 1
		}
	}
	os.Exit(code)
}

// usePrivateTempDir hides the temporary folders of other processes, which RemoveOrphanedBackupParts would report.
func usePrivateTempDir() string {
	dir, err := os.MkdirTemp("", "dump-")
	if err == nil {
		err = errors.Join(os.Chmod(dir, 0o755), os.Setenv("TMPDIR", dir)) // the servers may run as another user
	}
	if err != nil {
		panic(err)
	}
	return dir
}

// shortTimeouts has short timeouts for tests.
func shortTimeouts() *timeouts {
	b := defaultTimeouts
	b.advisoryLock, b.tableLocks = time.Second, time.Second
	b.storeStall, b.serverSilence, b.storeCompletion = 20*time.Second, 20*time.Second, 20*time.Second
	b.pollInterval = 200 * time.Millisecond
	return &b
}

// shopSQL is a database with many kinds of objects.
var shopSQL = []string{
	`CREATE TABLE orders (id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY, note text, at timestamptz DEFAULT now())`,
	`INSERT INTO orders (note) SELECT CASE WHEN n % 7 = 0 THEN E'two\nlines\t' || n WHEN n % 5 = 0 THEN NULL ELSE '\.' || md5(n::text) END FROM generate_series(1, 2000) n`,
	`CREATE TABLE empty (id int)`,
	`CREATE TABLE bare ()`,
	`INSERT INTO bare SELECT FROM generate_series(1, 3)`,
	`CREATE SCHEMA "Odd ""one"""`,
	`CREATE TABLE "Odd ""one"""."a.b c" (id int PRIMARY KEY)`,
	`INSERT INTO "Odd ""one"""."a.b c" VALUES (1), (2)`,
	`CREATE TABLE parts (id int, at date) PARTITION BY RANGE (at)`,
	`CREATE TABLE parts_26 PARTITION OF parts FOR VALUES FROM ('2026-01-01') TO ('2027-01-01')`,
	`INSERT INTO parts VALUES (1, '2026-05-01')`,
	`CREATE VIEW seen AS SELECT id FROM orders`,
	`SELECT lo_from_bytea(0, decode(repeat('00ff', 3000), 'hex')), lo_create(0)`,
}

// fixture is a database with a store and the options for a backup.
type fixture struct {
	Options
	dir      string
	identity *age.X25519Identity
	progress ops.Progress // receives the progress of startPausedBackup
}

func newFixture(tb testing.TB, url string) *fixture {
	tb.Helper()
	clustertest.RequirePostgres(tb)
	identity, err := age.GenerateX25519Identity()
	if err != nil {
		tb.Fatal(err)
	}
	w := &fixture{dir: tb.TempDir(), identity: identity}
	backupStore, err := store.Open(tb.Context(), "file://"+w.dir, nil)
	if err != nil {
		tb.Fatal(err)
	}
	w.Options = Options{
		URL: ops.Secret(url), Database: "orders", Environment: "production", Store: backupStore, Recipients: []string{identity.Recipient().String()},
		By: "U0ANA", Why: "because", Request: 7, RequestedAt: time.Date(2026, 11, 23, 3, 0, 0, 0, time.UTC), timeouts: shortTimeouts(),
	}
	return w
}

// largeTableSQL is more data than all pipes and buffers can hold.
const largeTableSQL = "CREATE TABLE large AS SELECT n, repeat(md5(n::text), 30) AS text FROM generate_series(1, 6000) n"

// Many tests begin with one of these databases: the shop, or the shop with a large table.
var (
	shopTemplate      = clustertest.Template{Fill: func(tb testing.TB, url string) { clustertest.Exec(tb, url, shopSQL...) }}
	largeShopTemplate = clustertest.Template{Fill: func(tb testing.TB, url string) {
		clustertest.Exec(tb, url, append(shopSQL, largeTableSQL)...)
	}}
)

// newDatabase creates a database and runs the statements in it.
func newDatabase(tb testing.TB, statements ...string) string {
	tb.Helper()
	url := clustertest.NewDatabase(tb)
	clustertest.Exec(tb, url, statements...)
	return url
}

// newDatabaseOnOwnServer is newDatabase for tests that create roles or databases with fixed names.
func newDatabaseOnOwnServer(tb testing.TB, statements ...string) string {
	tb.Helper()
	server := clustertest.Start(tb, nil)
	clustertest.Exec(tb, server.URL("postgres"), "CREATE DATABASE shop")
	clustertest.Exec(tb, server.URL("shop"), statements...)
	return server.URL("shop")
}

// takeBackup takes a backup, which must succeed.
func (f *fixture) takeBackup(tb testing.TB) backup.Manifest {
	tb.Helper()
	m, err := TakeBackup(tb.Context(), f.Options, nil)
	if err != nil {
		tb.Fatalf("TakeBackup = %v (hint %q, cause %v), want no error", err, ops.ExplainError(err, "").Hint, rootCause(err))
	}
	return m
}

func rootCause(err error) error {
	for {
		userErr, ok := err.(interface{ Unwrap() error })
		if !ok || userErr.Unwrap() == nil {
			return err
		}
		err = userErr.Unwrap()
	}
}

// expectBackupFails takes a backup, which must fail and leave nothing behind.
func (f *fixture) expectBackupFails(tb testing.TB, ctx context.Context, wantTexts ...string) {
	tb.Helper()
	_, err := TakeBackup(ctx, f.Options, nil)
	f.expectCleanFailure(tb, err, wantTexts...)
}

func (f *fixture) expectCleanFailure(tb testing.TB, err error, wantTexts ...string) {
	tb.Helper()
	userErr, isUserErr := errors.AsType[*ops.Error](err)
	if !isUserErr {
		tb.Fatalf("error = %v, want an *ops.Error", err)
	}
	for _, word := range wantTexts {
		if !strings.Contains(userErr.Message+" "+userErr.Hint, word) {
			tb.Errorf("error = %q (hint %q), want %q; cause: %v", userErr.Message, userErr.Hint, word, rootCause(err))
		}
	}
	f.expectNothingLeft(tb)
}

// expectNothingLeft checks that the store is empty and that no session of a backup remains.
func (f *fixture) expectNothingLeft(tb testing.TB) {
	tb.Helper()
	_ = filepath.WalkDir(f.dir, func(path string, entry os.DirEntry, err error) error {
		if err == nil && !entry.IsDir() {
			tb.Errorf("file %s remains, want an empty store", path)
		}
		return nil
	})
	f.expectNoSessions(tb)
}

// expectNoSessions checks that no session, lock or snapshot of a backup remains in the database. It allows the server a moment to
// end the sessions.
func (f *fixture) expectNoSessions(tb testing.TB) {
	tb.Helper()
	conn := clustertest.Connect(tb, f.URL.Reveal())
	defer conn.Close(context.Background())
	var leftovers string
	for range 200 { // the server releases the locks a moment after the session has ended
		leftovers = queryText(tb, conn, `SELECT concat((SELECT string_agg(concat_ws(' ', pid, application_name, state, query), '; ') FROM pg_stat_activity
			WHERE application_name LIKE 'dbbot %' AND datname = current_database()),
			(SELECT string_agg(locktype || mode, '; ') FROM pg_locks WHERE locktype = 'advisory' AND database = (SELECT oid FROM pg_database WHERE datname = current_database())))`)
		if leftovers == "" {
			return
		}
		time.Sleep(10 * time.Millisecond)
	}
	tb.Errorf("sessions and locks = %s, want none", leftovers)
}

func queryText(tb testing.TB, conn *pgx.Conn, sql string, args ...any) (text string) {
	tb.Helper()
	if err := conn.QueryRow(tb.Context(), sql, args...).Scan(&text); err != nil {
		tb.Fatal(err)
	}
	return text
}

// openDecoded returns the decrypted and decompressed content of a stored file.
func (f *fixture) openDecoded(tb testing.TB, id backup.ID, file backup.File) io.Reader {
	tb.Helper()
	from, err := f.Store.Get(tb.Context(), id.FilePath(file.Name))
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() { from.Close() })
	var r io.Reader = from
	if file.IsEncrypted {
		if r, err = age.Decrypt(r, f.identity); err != nil {
			tb.Fatal(err)
		}
	}
	if file.HasZstdLayer {
		packed, err := zstd.NewReader(r)
		if err != nil {
			tb.Fatal(err)
		}
		tb.Cleanup(packed.Close)
		r = packed
	}
	return r
}

// restoreIntoNewDatabase restores an archive into a new database with pg_restore, and returns its URL.
func (f *fixture) restoreIntoNewDatabase(tb testing.TB, m backup.Manifest) string {
	tb.Helper()
	url := clustertest.NewDatabase(tb)
	f.restoreInto(tb, m, url)
	return url
}

func (f *fixture) restoreInto(tb testing.TB, m backup.Manifest, url string) {
	tb.Helper()
	p, err := clients.FindProgramsOrNewer(m.Server.Major)
	if err != nil {
		tb.Fatal(err)
	}
	c := clients.Command{Path: p.RestorePath, Args: []string{"--exit-on-error"}, URL: ops.Secret(url), Stdin: f.openDecoded(tb, m.ID, m.Archive)}
	if err := clients.Run(tb.Context(), c); err != nil {
		tb.Fatal(err)
	}
}

// digestTables returns the number of rows and a digest of them for each table.
func digestTables(tb testing.TB, url string, tables ...string) (all []string) {
	tb.Helper()
	conn := clustertest.Connect(tb, url)
	defer conn.Close(context.Background())
	for _, table := range tables {
		all = append(all, queryText(tb, conn, "SELECT count(*) || ' ' || coalesce(md5(string_agg(t::text, ',' ORDER BY t::text)), '') FROM "+table+" t"))
	}
	return all
}

func readManifest(tb testing.TB, w *fixture, id backup.ID) (m backup.Manifest) {
	tb.Helper()
	from, err := w.Store.Get(tb.Context(), id.FilePath(backup.ManifestFile))
	if err != nil {
		tb.Fatal(err)
	}
	defer from.Close()
	var text bytes.Buffer
	_, err = io.Copy(&text, from)
	if err = cmp.Or(err, json.Unmarshal(text.Bytes(), &m)); err != nil {
		tb.Fatal(err)
	}
	return m
}

func expectTemporary(tb testing.TB, err error, want bool) {
	tb.Helper()
	if got := errors.Is(err, ops.ErrUnavailable); got != want {
		tb.Errorf("%v is temporary: %t, want %t", err, got, want)
	}
}
