package dump

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"io"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// A backup can be restored, and the result matches the manifest.
func TestBackupMatchesItsManifestAndRestoresWithPgRestore(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		name          string
		parallel      int
		isUnencrypted bool
		file          string
	}{
		{"one stream", 0, false, "archive.dump.zst.age"},
		{"not encrypted", 1, true, "archive.dump.zst"},
		{"parallel", 2, false, "archive.dump.zst.age"},
	} {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			url := shopTemplate.NewDatabase(t)
			clustertest.Exec(t, url, "CREATE TABLE schema_migrations (version bigint, dirty bool)", "INSERT INTO schema_migrations VALUES (12, false)")
			w := newFixture(t, url)
			w.ParallelSessions, w.History.Tool = test.parallel, planner.GolangMigrate
			if test.isUnencrypted {
				w.Recipients = nil
			}
			m := w.takeBackup(t)
			w.expectNoSessions(t)
			if read, same := readManifest(t, w, m.ID), marshalManifest(t, m); marshalManifest(t, read) != same {
				t.Errorf("stored manifest = %s\nwant the returned one: %s", marshalManifest(t, read), same)
			}
			if m.Archive.Name != test.file || m.Archive.Size == 0 || m.Archive.UncompressedSize < m.Archive.Size || m.Snapshot == "" || m.LSN == "" || m.Server.Major != 15 ||
				!strings.HasPrefix(m.DumpProgram, "pg_dump (PostgreSQL) 15.") || m.Database != "orders" || m.By != "U0ANA" || m.HasPasswords == test.isUnencrypted || m.Finished.Before(m.Started) {
				t.Errorf("manifest = %+v, want the archive %s and all details of the backup", m, test.file)
			}
			if want := (backup.MigrationState{Tool: "golang-migrate", Version: "12"}); m.Migration == nil || *m.Migration != want {
				t.Errorf("migration state = %+v, want %+v", m.Migration, want)
			}
			w.expectFilesMatchManifest(t, m)
			counted := map[string]int64{}
			for _, table := range m.Contents.Tables {
				counted[table.Schema+"."+table.Name] = table.Rows
			}
			if want := map[string]int64{"public.orders": 2000, "public.empty": 0, "public.bare": 3, `Odd "one".a.b c`: 2, "public.parts_26": 1, "public.schema_migrations": 1}; !reflect.DeepEqual(counted, want) {
				t.Errorf("row counts = %v, want %v", counted, want)
			}
			tables := []string{"orders", "empty", "bare", `"Odd ""one"""."a.b c"`, "parts", "seen", "pg_largeobject"}
			if got, want := digestTables(t, w.restoreIntoNewDatabase(t, m), tables...), digestTables(t, url, tables...); !slices.Equal(got, want) {
				t.Errorf("restored rows = %v, want %v", got, want)
			}
		})
	}
}

// Supabase has one row for each version. The manifest has the highest one.
func TestManifestHasHighestSupabaseMigrationVersion(t *testing.T) {
	t.Parallel()
	url := shopTemplate.NewDatabase(t)
	clustertest.Exec(t, url, "CREATE SCHEMA supabase_migrations", "CREATE TABLE supabase_migrations.schema_migrations (version text PRIMARY KEY)", "INSERT INTO supabase_migrations.schema_migrations VALUES ('20240102000000'), ('20240101000000')")
	w := newFixture(t, url)
	w.History.Tool = planner.Supabase
	if m := w.takeBackup(t); m.Migration == nil || *m.Migration != (backup.MigrationState{Tool: "supabase", Version: "20240102000000"}) {
		t.Errorf("migration state = %+v, want version 20240102000000", m.Migration)
	}
}

func TestManifestNamesConfiguredHistoryWithItsSchema(t *testing.T) {
	t.Parallel()
	url := clustertest.NewDatabase(t)
	clustertest.Exec(t, url, "CREATE TABLE versions AS SELECT 4::bigint AS version, false AS dirty")
	w := newFixture(t, url)
	w.History.Tool = planner.GolangMigrate
	w.History.Table.Name = "versions"

	if m := w.takeBackup(t); m.Migration == nil || m.Migration.Table.String() != "public.versions" {
		t.Errorf("migration state = %+v, want the table public.versions", m.Migration)
	}
}

func marshalManifest(t *testing.T, m backup.Manifest) string {
	t.Helper()
	text, err := json.Marshal(m)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// expectFilesMatchManifest compares the stored files with their description in the manifest.
func (f *fixture) expectFilesMatchManifest(t *testing.T, m backup.Manifest) {
	t.Helper()
	for _, file := range []backup.File{m.Archive, *m.Globals} {
		bytes, err := os.ReadFile(filepath.Join(f.dir, m.ID.FilePath(file.Name)))
		sum := sha256.Sum256(bytes)
		if err != nil || int64(len(bytes)) != file.Size || hex.EncodeToString(sum[:]) != file.SHA256 {
			t.Errorf("%s: stored bytes = %d, want %d with the manifest's checksum; error: %v",
				file.Name, len(bytes), file.Size, err)
		}
		raw, err := io.ReadAll(f.openDecoded(t, m.ID, file))
		if err != nil || int64(len(raw)) != file.UncompressedSize {
			t.Errorf("%s: uncompressed bytes = %d, want %d; error: %v", file.Name, len(raw), file.UncompressedSize, err)
		}
		if file.Name == m.Globals.Name && (!strings.Contains(string(raw), "CREATE ROLE postgres") || strings.Contains(string(raw), "SCRAM-SHA-256") != m.HasPasswords) {
			t.Errorf("globals = %s\nwant the role postgres, with password: %t", raw, m.HasPasswords)
		}
	}
	objects, err := f.Store.List(t.Context(), "")
	if err != nil || len(objects) != 3 {
		t.Errorf("objects = %+v, %v; want 3", objects, err)
	}
}

// A database can have any name.
func TestBackupAcceptsDatabaseNamesWithSpecialCharacters(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	adminURL := newDatabaseOnOwnServer(t)
	for _, name := range []string{"-x", "host=evil port=1", "a'b\"c\\d\n50% two"} {
		clustertest.Exec(t, adminURL, `CREATE DATABASE "`+strings.ReplaceAll(name, `"`, `""`)+`"`)
		w := newFixture(t, urlForDatabase(adminURL, name))
		clustertest.Exec(t, w.URL.Reveal(), "CREATE TABLE here (id int)", "INSERT INTO here VALUES (1)")
		m := w.takeBackup(t)
		if m.Server.DatabaseName != name || len(m.Contents.Tables) != 1 || m.Contents.Tables[0].Rows != 1 || m.Globals == nil {
			t.Errorf("%q: manifest = %+v, want this name, globals and one table with one row", name, m)
		}
	}
}

// urlForDatabase returns the URL of another database on the same server.
func urlForDatabase(url, name string) string {
	before, _, _ := strings.Cut(url, "?")
	escaped := ""
	for _, b := range []byte(name) {
		escaped += "%" + hex.EncodeToString([]byte{b})
	}
	return before[:strings.LastIndex(before, "/")+1] + escaped + strings.TrimPrefix(url, before)
}

// Names and row counts are correct whatever client encoding people have set.
func TestClientEncodingDoesNotAffectTableNamesOrRowCounts(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	url := newDatabaseOnOwnServer(t)
	clustertest.Exec(t, url, "CREATE DATABASE western TEMPLATE template0 ENCODING LATIN1 LOCALE 'C'", "ALTER DATABASE western SET client_encoding = 'UTF8'")
	defer clustertest.Exec(t, url, "DROP DATABASE western WITH (FORCE)")
	adminURL := urlForDatabase(url, "western")
	clustertest.Exec(t, adminURL, `CREATE TABLE "Bücher" AS SELECT 'é' || n AS title FROM generate_series(1, 3) n`)
	for _, parallel := range []int{1, 2} {
		w := newFixture(t, adminURL)
		w.ParallelSessions = parallel
		m := w.takeBackup(t)
		if len(m.Contents.Tables) != 1 || m.Contents.Tables[0].Name != "Bücher" || m.Contents.Tables[0].Rows != 3 || m.Contents.Tables[0].CountError != "" {
			t.Errorf("tables = %+v, want Bücher with 3 rows", m.Contents.Tables)
		}
	}
}

// Progress is also reported in the middle of a table.
func TestBackupProgressIsReportedWithinLargeTable(t *testing.T) {
	t.Parallel()
	w := newFixture(t, largeShopTemplate.NewDatabase(t))
	w.timeouts.pollInterval = 20 * time.Millisecond
	half := make(chan struct{})
	var once sync.Once
	w.progress = func(phase string, done, total int64) {
		if phase == PhaseCopying && done > total/100 && done < total*99/100 {
			once.Do(func() { close(half) })
		}
	}
	result, resume := w.startPausedBackup(t, t.Context())
	select {
	case <-half:
	case err := <-result:
		t.Fatalf("TakeBackup ended with %v, want progress in the middle first", err)
	}
	resume()
	if err := <-result; err != nil {
		t.Error(err)
	}
}

// Progress is reported in bytes of table data. It never decreases and ends with the total.
func TestBackupProgressNeverDecreasesAndEndsAtTotal(t *testing.T) {
	t.Parallel()
	url := shopTemplate.NewDatabase(t)
	w := newFixture(t, url)
	type report struct {
		phase       string
		done, total int64
	}
	var all []report
	_, err := TakeBackup(t.Context(), w.Options, func(phase string, done, total int64) { all = append(all, report{phase, done, total}) })
	if err != nil {
		t.Fatal(err)
	}
	if len(all) < 3 || all[0].phase != PhaseCopying || all[0].done != 0 || all[len(all)-1].phase != PhaseChecking {
		t.Fatalf("progress = %+v, want copying from 0, and checking last", all)
	}
	end := all[len(all)-2]
	if end.phase != PhaseCopying || end.done != end.total || end.total < 100000 {
		t.Errorf("last progress of copying = %+v, want the total of at least 100000 bytes", end)
	}
	for i := range all[:len(all)-2] {
		if all[i+1].done < all[i].done {
			t.Errorf("progress = %+v after %+v, want no decrease", all[i+1], all[i])
		}
	}
}

func TestBackupProgressOfTableIsEstimatedFromRowsOrBytes(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		table             tableSize
		rows, bytes, want int64
	}{
		{tableSize{bytes: 100, estimatedRows: 200}, 50, 9, 25},
		{tableSize{bytes: 100, estimatedRows: 200}, 400, 9, 99},
		{tableSize{bytes: 100, estimatedRows: -1}, 50, 40, 40},
		{tableSize{bytes: 0, estimatedRows: -1}, 50, 40, 0},
	} {
		if got := test.table.estimateCopiedBytes(test.rows, test.bytes); got != test.want {
			t.Errorf("%+v: copied bytes = %d, want %d", test, got, test.want)
		}
	}

	all := &copyProgress{tables: map[uint32]tableSize{1: {bytes: 100}, 2: {bytes: 50, estimatedRows: 4}, 3: {bytes: 7}}}
	all.startTable(1)
	if _, err := io.WriteString(all.startTable(2), "a\nb\n"); err != nil || all.doneBytes.Load() != 125 {
		t.Errorf("copied bytes = %d, %v; want 125", all.doneBytes.Load(), err)
	}
}

func TestBackupApplicationNameFitsIn63BytesAndKeepsIDSuffix(t *testing.T) {
	t.Parallel()
	for _, id := range []backup.ID{"orders-20261123-030000-7f3a", backup.ID(strings.Repeat("long", 20) + "-20261123-030000-7f3a")} {
		got := applicationName(id)
		if len(got) > 63 || !strings.HasPrefix(got, "dbbot backup ") || !strings.HasSuffix(got, "-20261123-030000-7f3a") {
			t.Errorf("application name = %q, want at most 63 bytes with the prefix and the end of the ID", got)
		}
	}
}

func TestBackupLoginErrorDoesNotContainPassword(t *testing.T) {
	t.Parallel()
	w := newFixture(t, newDatabase(t))
	w.URL = ops.Secret(clustertest.URLForRole(t, w.URL.Reveal(), "postgres", "hunter2"))
	_, err := TakeBackup(t.Context(), w.Options, nil)
	if err == nil || strings.Contains(err.Error(), "hunter2") || !strings.Contains(err.Error(), "refused dbbot's password") {
		t.Errorf("error = %v, want a refused password, without the password", err)
	}
}
