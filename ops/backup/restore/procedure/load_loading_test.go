package procedure_test

import (
	"bytes"
	"context"
	"io"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup/restore"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	. "github.com/dbbot/dbbot/ops/testkit/restoretest"
)

// withThreeSessions forces several sessions even for a small database.
func withThreeSessions(t restore.Target) restore.Target {
	t.Sessions = 3
	return t
}

// Several sessions restore a table exactly, whatever its rows look like: longer than a buffer, with line breaks, equal
// to the end marker of COPY, or in another encoding.
func TestParallelRestorePreservesLongAndSpecialRows(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	server := NewExclusiveDatabase(t)
	clustertest.Exec(t, server, "CREATE DATABASE western TEMPLATE template0 ENCODING LATIN1 LOCALE 'C'")
	for _, from := range []string{server, withUTF8Encoding(t, URLForDatabase(t, server, "western"))} {
		clustertest.Exec(t, from, `CREATE TABLE "Bücher" (id int PRIMARY KEY, text text)`, `INSERT INTO "Bücher" SELECT n, CASE WHEN n % 500 = 0 THEN repeat('é', n * 50) WHEN n % 4 = 1 THEN E'\\.\n\\.' WHEN n % 4 = 2 THEN ''
				WHEN n % 4 = 3 THEN E'two\r\nlines\t' END FROM generate_series(1, 6000) n`, "CREATE TABLE alone (text text)", `INSERT INTO alone VALUES (E'\\.')`, "CREATE TABLE bare ()")
		s, own := TakeBackup(t, from, BackupFormat{HasZstd: true}), DatabaseName(t, from)+"_back"
		var seen atomic.Bool // several sessions report progress
		ctx := ops.WithCrashPoints(t.Context(), func(step string) {
			if step == "copying a table" {
				seen.Store(true)
			}
		})
		r, err := restoreInto(ctx, s, withThreeSessions(NewTarget(server, own)), IgnoreProgress)
		Must(t, err)
		if len(r.IncompleteTables)+len(r.IncompleteObjects)+len(r.Notes) > 0 || !seen.Load() { // the hashes were compared, too
			t.Errorf("report = %+v, copied a table: %t; want a complete copy without notes", r, seen.Load())
		}
	}
}

// delayedStore is a store that returns the second half of a file only when the test requests it.
type delayedStore struct {
	MemoryStore
	resume chan struct{}
}

func (d delayedStore) Get(ctx context.Context, name string) (io.ReadCloser, error) {
	all := d.MemoryStore[name]
	first := bytes.NewReader(all[:len(all)/2])
	return io.NopCloser(io.MultiReader(first, blockingReader(d.resume), bytes.NewReader(all[len(all)/2:]))), nil
}

type blockingReader chan struct{}

func (b blockingReader) Read([]byte) (int, error) {
	<-b
	return 0, io.EOF
}

// Rows are copied before the rest of the archive has arrived.
func TestRowsAreCopiedBeforeArchiveIsFullyDownloaded(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	url := NewExclusiveDatabase(t)
	clustertest.Exec(t, url, "CREATE TABLE many AS SELECT n, repeat('x', 200) AS text FROM generate_series(1, 20000) n", "CREATE INDEX ON many (n)")
	s, own := TakeBackup(t, url, BackupFormat{}), DatabaseName(t, url)+"_back"
	store := delayedStore{s.Store.(MemoryStore), make(chan struct{})}
	s.Store = store
	var once sync.Once
	ctx := ops.WithCrashPoints(t.Context(), func(step string) {
		if step == "copying a table" {
			once.Do(func() { close(store.resume) })
		}
	})
	r, err := restoreInto(ctx, s, withThreeSessions(NewTarget(url, own)), IgnoreProgress)
	if err != nil || len(r.IncompleteTables)+len(r.IncompleteObjects)+len(r.Notes) > 0 {
		t.Errorf("restore = %+v, %v; want it complete, without notes", r, err)
	}
}

// withUTF8Encoding returns a URL with the client encoding UTF8, which dbbot uses whatever encoding the database has.
func withUTF8Encoding(t *testing.T, address string) string {
	t.Helper()
	u, err := url.Parse(address)
	Must(t, err)
	q := u.Query()
	q.Set("client_encoding", "UTF8")
	u.RawQuery = q.Encode()
	return u.String()
}

// If the server fails, the error says so and does not report missing rows.
func TestLostSessionsFailRestoreWithoutReportingMissingRows(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	url := NewExclusiveDatabase(t)
	clustertest.Exec(t, url, "CREATE TABLE many AS SELECT n, repeat('x', 200) AS text FROM generate_series(1, 50000) n")
	s, own := TakeBackup(t, url, BackupFormat{HasZstd: true}), DatabaseName(t, url)+"_back"
	var ended atomic.Bool
	ctx := ops.WithCrashPoints(t.Context(), func(step string) {
		if step == "copying a table" && ended.CompareAndSwap(false, true) {
			clustertest.Exec(t, url, "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE datname LIKE 'dbbot%' AND application_name LIKE 'dbbot%'")
		}
	})
	r, err := restoreInto(ctx, s, withThreeSessions(NewTarget(url, own)), IgnoreProgress)
	if err == nil || r.Name != "" || len(r.IncompleteTables) > 0 || strings.Contains(err.Error(), "rows") || !ended.Load() {
		t.Errorf("restore = %+v, %v; want a server error, not missing rows", r, err)
	}
	if all := FindLeftovers(t, url); all != "" {
		t.Errorf("leftovers = %s, want none", all)
	}
	_, err = restoreInto(t.Context(), s, restore.Target{URL: ops.Secret(url), Name: own}, IgnoreProgress)
	Must(t, err)
}

// Several sessions copy a large table. If PostgreSQL refuses a late row, the next attempt must not add the earlier ones
// again.
func TestLargeTableIsCopiedBySeveralSessionsWithoutDuplicates(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	url := NewExclusiveDatabase(t)
	clustertest.Exec(t, url, "CREATE FUNCTION is_valid(int) RETURNS bool LANGUAGE sql AS 'SELECT true'",
		`CREATE TABLE "Bücher" (n int CHECK (is_valid(n)), text text)`, `CREATE INDEX ON "Bücher" (n, md5(text))`,
		`INSERT INTO "Bücher" SELECT n, repeat('é', CASE n WHEN 7000 THEN 1500000 ELSE 500 END)
			FROM generate_series(1, 40000) n`)
	const contentsSQL = `SELECT count(*) || ' ' || md5(string_agg(n || text, '' ORDER BY n)) FROM "Bücher"`
	for _, lastValid := range []string{"40000", "39000"} {
		clustertest.Exec(t, url,
			"CREATE OR REPLACE FUNCTION is_valid(int) RETURNS bool LANGUAGE sql AS 'SELECT $1 <= "+lastValid+"'")
		s, own := TakeBackup(t, url, BackupFormat{HasZstd: true}), DatabaseName(t, url)+"_"+lastValid
		r, err := restoreInto(t.Context(), s, withThreeSessions(NewTarget(url, own)), IgnoreProgress)
		Must(t, err)
		restored := URLForDatabase(t, url, own)
		if len(r.IncompleteTables) > 0 || QueryText(t, restored, contentsSQL) != QueryText(t, url, contentsSQL) {
			t.Errorf("valid up to %s: report = %+v, want all rows exactly once", lastValid, r)
		}
		transactions := QueryText(t, restored, `SELECT count(DISTINCT xmin::text)::text FROM "Bücher"`)
		if lastValid == "40000" && transactions == "1" {
			t.Error("transactions that copied rows = 1, want several")
		}
	}
	s := TakeBackup(t, url, BackupFormat{})
	clustertest.Exec(t, url, "CREATE OR REPLACE FUNCTION is_valid(int) RETURNS bool LANGUAGE sql AS 'SELECT true'",
		`UPDATE "Bücher" SET text = '' WHERE n = 20000`)
	StoreArchive(t, &s, RunPgDump(t, url, s.Backup.Server.Major, BackupFormat{}), BackupFormat{})
	r, err := restoreInto(t.Context(), s, withThreeSessions(NewTarget(url, DatabaseName(t, url)+"_changed")),
		IgnoreProgress)
	if err != nil || len(r.IncompleteTables) != 1 || !strings.Contains(r.IncompleteTables[0], "but not the same ones") {
		t.Errorf("restore = %+v, %v; want one table with other rows", r, err)
	}
}
