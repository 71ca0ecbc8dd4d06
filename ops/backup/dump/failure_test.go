package dump

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/pg/clients"
	"github.com/dbbot/dbbot/ops/testkit"
)

// faultyStore is a store that behaves differently for one file.
type faultyStore struct {
	backup.Store
	file          string // a part of the file's name
	put           func(ctx context.Context, s backup.Store, name string, r io.Reader) (int64, error)
	list          func([]backup.Object) []backup.Object
	refusesDelete bool // Delete does nothing
}

func (f faultyStore) Put(ctx context.Context, name string, r io.Reader, estimate int64) (int64, error) {
	if f.put != nil && strings.Contains(name, f.file) {
		return f.put(ctx, f.Store, name, r)
	}
	return f.Store.Put(ctx, name, r, estimate)
}

func (f faultyStore) List(ctx context.Context, prefix string) ([]backup.Object, error) {
	all, err := f.Store.List(ctx, prefix)
	if f.list != nil && strings.Contains(prefix, f.file) {
		all = f.list(all)
	}
	return all, err
}

func (f faultyStore) Delete(ctx context.Context, name string) error {
	if f.refusesDelete && strings.Contains(name, f.file) {
		return errors.New("no")
	}
	return f.Store.Delete(ctx, name)
}

var errFull = &ops.Error{Message: "There is no room left.", Hint: "Make room."}

// failAfterBytes passes some bytes to the store and then runs a function.
func failAfterBytes(n int64, then func(ctx context.Context) error) func(context.Context, backup.Store, string, io.Reader) (int64, error) {
	return func(ctx context.Context, s backup.Store, name string, r io.Reader) (int64, error) {
		return s.Put(ctx, name, io.MultiReader(io.LimitReader(r, n), failingReader{ctx, then}), 0)
	}
}

type failingReader struct {
	ctx  context.Context
	fail func(context.Context) error
}

func (f failingReader) Read([]byte) (int, error) { return 0, f.fail(f.ctx) }

func reportFull(context.Context) error { return errFull }

func stallUntilCancelled(ctx context.Context) error { <-ctx.Done(); return context.Cause(ctx) }

// Whatever the store does, a backup is complete or absent, and the error names the store as the cause.
func TestStoreFailureIsExplainedAndLeavesNoBackup(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	for name, test := range map[string]struct {
		store     faultyStore
		wantTexts []string
	}{
		"full in the middle":    {faultyStore{file: "archive", put: failAfterBytes(100000, reportFull)}, []string{"refused the backup of orders: There is no room left. Nothing was stored.", "Make room."}},
		"full at once":          {faultyStore{file: "archive", put: failAfterBytes(0, reportFull)}, []string{"There is no room left."}},
		"full for the globals":  {faultyStore{file: "globals", put: failAfterBytes(10, reportFull)}, []string{"There is no room left."}},
		"full for the manifest": {faultyStore{file: "manifest", put: failAfterBytes(10, reportFull)}, []string{"There is no room left."}},
		"stalls":                {faultyStore{file: "archive", put: failAfterBytes(100000, stallUntilCancelled)}, []string{"accepted no data for 300ms", "Nothing was stored."}},
		"stalls at the start":   {faultyStore{file: "globals", put: failAfterBytes(0, stallUntilCancelled)}, []string{"accepted no data for 300ms"}},
		"stops reading early": {faultyStore{file: "archive", put: func(ctx context.Context, s backup.Store, name string, r io.Reader) (int64, error) {
			return s.Put(ctx, name, io.LimitReader(r, 5000), 0)
		}}, []string{"refused the backup"}},
		"reports a smaller size": {faultyStore{file: "archive", put: func(ctx context.Context, s backup.Store, name string, r io.Reader) (int64, error) {
			n, err := s.Put(ctx, name, r, 0)
			return n - 1, err
		}}, []string{"refused the backup"}},
		"lists a smaller size":    {faultyStore{file: "orders-", list: func(all []backup.Object) []backup.Object { all[0].Size--; return all }}, []string{"refused the backup"}},
		"lists nothing":           {faultyStore{file: "orders-", list: func([]backup.Object) []backup.Object { return nil }}, []string{"refused the backup"}},
		"cannot be written":       {faultyStore{file: "probe", put: failAfterBytes(0, reportFull)}, []string{"No backup of orders can be taken: The store file://", "cannot be written: There is no room left."}},
		"does not list the probe": {faultyStore{file: "probe", list: func([]backup.Object) []backup.Object { return nil }}, []string{"does not list a file that dbbot has written"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newFixture(t, largeShopTemplate.NewDatabase(t))
			if strings.HasPrefix(name, "stalls") {
				w.timeouts.storeStall = 300 * time.Millisecond
			}
			test.store.Store = w.Store
			w.Store = test.store
			_, err := TakeBackup(t.Context(), w.Options, nil)
			w.expectCleanFailure(t, err, test.wantTexts...)
			expectTemporary(t, err, strings.HasPrefix(name, "stalls"))
		})
	}
}

func TestBackupFailsIfServerSendsNothing(t *testing.T) {
	t.Parallel()
	w := newFixture(t, shopTemplate.NewDatabase(t))
	w.timeouts.serverSilence = 300 * time.Millisecond
	w.replaceProgram(t, "pg_dump", "exec sleep 600")
	w.expectBackupFails(t, t.Context(), "the server sent no data for 300ms", "Nothing was stored.")
}

// The error names files that the store refuses to delete.
func TestFailedBackupNamesFilesItCouldNotDelete(t *testing.T) {
	t.Parallel()
	w := newFixture(t, shopTemplate.NewDatabase(t))
	inner := w.Store
	w.Store = faultyStore{Store: faultyStore{Store: inner, file: "globals", refusesDelete: true}, file: "manifest", put: failAfterBytes(0, reportFull)}
	_, err := TakeBackup(t.Context(), w.Options, nil)
	if err == nil || !strings.Contains(err.Error(), "at its next start: orders/orders-") || !strings.Contains(err.Error(), "globals.sql.zst.age.") {
		t.Fatalf("error = %v, want it to name the remaining globals file", err)
	}
	w.Store = inner
	leftovers, err := RemoveOrphanedBackupParts(t.Context(), w.Options)
	if err != nil || len(leftovers) != 1 || !strings.Contains(leftovers[0], "globals.sql.zst.age of a backup that was never completed") {
		t.Errorf("removed = %q, %v; want the globals file", leftovers, err)
	}
	w.expectNothingLeft(t)
}

// The manifest has the row counts of the archive, even if the database had others a moment before.
func TestManifestRowCountsComeFromArchive(t *testing.T) {
	t.Parallel()
	w := newFixture(t, shopTemplate.NewDatabase(t))
	w.replaceProgram(t, "pg_dump", `"$(dirname "$REAL")"/psql -q "`+w.URL.Reveal()+`" -c 'DELETE FROM orders WHERE id = 1'; exec "$REAL" "${@/--snapshot=*/--no-comments}"`)
	m := w.takeBackup(t)
	at := slices.IndexFunc(m.Contents.Tables, func(t backup.Table) bool { return t.Name == "orders" })
	if at < 0 || m.Contents.Tables[at].Rows != 1999 || m.Contents.Tables[at].OID != 0 {
		t.Errorf("tables = %+v, want orders with 1999 rows and no OID", m.Contents.Tables)
	}
}

// replaceProgram replaces a client program with a script, which finds the real program in $REAL.
func (f *fixture) replaceProgram(t *testing.T, program, text string) {
	t.Helper()
	p, err := clients.FindProgramsOrNewer(15)
	testkit.FailOnError(t, err)
	f.replaceProgramIn(t, p, program, text)
}

func (f *fixture) replaceProgramIn(t *testing.T, p clients.Programs, program, text string) {
	t.Helper()
	path := map[string]*string{"pg_dump": &p.DumpPath, "pg_dumpall": &p.DumpAllPath}[program]
	script := "#!/bin/bash\nREAL=" + *path + "\n" + text + "\n"
	*path = filepath.Join(t.TempDir(), program)
	if err := os.WriteFile(*path, []byte(script), 0o755); err != nil {
		t.Fatal(err)
	}
	f.programs = &p
}

// dbbot checks the archive even if pg_dump reports success.
func TestIncompleteDumpFailsBackupEvenIfPgDumpSucceeds(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	for name, test := range map[string]struct {
		program, text string
		parallel      int
		wantTexts     []string
	}{
		"no output":                  {"pg_dump", "exit 0", 0, []string{"pg_dump reported success, but the backup is damaged", "no archive", "Nothing was stored."}},
		"other output":               {"pg_dump", "echo hello; exit 0", 0, []string{"no archive"}},
		"truncated archive":          {"pg_dump", `"$REAL" "$@" | head -c 100000; exit 0`, 0, []string{"the backup is damaged: unexpected EOF"}},
		"only the table of contents": {"pg_dump", `"$REAL" "$@" | head -c 2000; exit 0`, 0, []string{"reported success, but the backup is damaged"}},
		"without a table":            {"pg_dump", `exec "$REAL" "$@" --exclude-table=orders`, 0, []string{"no data of table public.orders"}},
		"without rows":               {"pg_dump", `exec "$REAL" "$@" --exclude-table-data=orders`, 0, []string{"no data of table public.orders"}},
		"without objects":            {"pg_dump", `exec "$REAL" "$@" --no-blobs`, 0, []string{"0 large objects, and the database has 2"}},
		"trailing garbage":           {"pg_dump", `"$REAL" "$@"; echo more`, 0, []string{"pg_dump reported success, but the backup is damaged"}},
		"an empty folder":            {"pg_dump", "exit 0", 2, []string{"no archive"}},
		"a file emptied":             {"pg_dump", `for a; do case $a in --file=*) to=${a#--file=};; esac; done; "$REAL" "${@/--file=*/--file=$to.1}"; for f in "$to.1"/[0-9]*; do : >"$f"; done; mv "$to.1" "$to"`, 2, []string{"no data of table"}},
		"a file missing":             {"pg_dump", `for a; do case $a in --file=*) to=${a#--file=};; esac; done; "$REAL" "${@/--file=*/--file=$to.1}"; rm "$to.1"/[0-9]*; mv "$to.1" "$to"`, 2, []string{"no data of table"}},
		"no globals":                 {"pg_dumpall", "echo 'pg_dumpall: error: no way' >&2; exit 1", 0, []string{"pg_dumpall failed: no way."}},
		"damaged data": {
			"pg_dump", `echo 'pg_dump: detail: Error message from server: ERROR:  missing chunk number 3 for toast value 16420 in pg_toast_16414' >&2; exit 1`, 0,
			[]string{"missing chunk number 3", "keep the last good backup"},
		},
		"killed": {"pg_dump", `"$REAL" "$@" | head -c 50000; kill -9 $$`, 0, []string{"pg_dump was killed by the signal killed. Nothing was stored."}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newFixture(t, shopTemplate.NewDatabase(t))
			w.ParallelSessions = test.parallel
			w.replaceProgram(t, test.program, test.text)
			isStored := false
			w.Store = faultyStore{Store: w.Store, file: "archive", put: func(ctx context.Context, s backup.Store, name string, r io.Reader) (int64, error) {
				n, err := s.Put(ctx, name, r, 0)
				isStored = err == nil
				return n, err
			}}
			w.expectBackupFails(t, t.Context(), test.wantTexts...)
			if late := strings.HasPrefix(name, "without") || name == "no globals" || strings.HasPrefix(name, "a file"); isStored && !late {
				t.Error("the store completed the archive, want its upload aborted")
			}
		})
	}
}

// A table that was dropped between its listing and its lock stops pg_dump. dbbot begins again.
func TestBackupRetriesIfTableIsDroppedAtStart(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	for name, test := range map[string]struct {
		failures int
		want     string // part of the error; empty if the backup succeeds
	}{
		"once":   {1, ""},
		"always": {9, `Somebody changed or dropped tables of orders while the backup began. pg_dump: query failed: ERROR:  relation "visits" does not exist.`},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newFixture(t, shopTemplate.NewDatabase(t))
			attempts := filepath.Join(t.TempDir(), "attempts")
			w.replaceProgram(t, "pg_dump", fmt.Sprintf(`echo >>'%s'; [ $(wc -l <'%[1]s') -gt %d ] && exec "$REAL" "$@"
echo 'pg_dump: error: query failed: ERROR:  relation "visits" does not exist' >&2; echo 'pg_dump: detail: Query was: LOCK TABLE public.visits IN ACCESS SHARE MODE' >&2; exit 1`, attempts, test.failures))
			if test.want == "" {
				w.takeBackup(t)
			} else {
				w.expectBackupFails(t, t.Context(), test.want)
			}
		})
	}
}
