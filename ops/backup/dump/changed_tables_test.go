package dump

import (
	"context"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

const pricesSQL = `CREATE SCHEMA shop; CREATE TABLE shop.prices AS SELECT n AS id, n AS cents FROM generate_series(1, 100) n;
	CREATE TABLE sales (id int) PARTITION BY RANGE (id); CREATE TABLE all_sales PARTITION OF sales DEFAULT;
	INSERT INTO sales SELECT generate_series(1, 100)`

const reloadPricesSQL = "TRUNCATE shop.prices; INSERT INTO shop.prices SELECT n, -n FROM generate_series(1, 100) n"

// changeAfterSnapshots returns a context with which the first attempts of a backup meet a change.
func changeAfterSnapshots(t *testing.T, url, sql string, count int, attempts *int) context.Context {
	t.Helper()
	return ops.WithCrashPoints(t.Context(), func(step string) {
		if step != "backup snapshot" {
			return
		}
		if *attempts++; *attempts <= count {
			clustertest.Exec(t, url, sql)
		}
	})
}

func TestBackupHasAllRowsOfTableThatChangesBeforeItsLock(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	for name, test := range map[string]struct {
		sql                    string
		sessions, wantAttempts int
	}{
		"reloaded":             {reloadPricesSQL, 1, 2},
		"reloaded in parallel": {reloadPricesSQL, 2, 2},
		"rewritten":            {"ALTER TABLE shop.prices ALTER cents TYPE bigint", 1, 2},
		"partition rewritten":  {"ALTER TABLE sales ADD at timestamptz DEFAULT clock_timestamp()", 1, 2},
		"partition reloaded":   {"TRUNCATE sales; INSERT INTO sales SELECT generate_series(1, 50)", 1, 2},
		"column replaced":      {"ALTER TABLE shop.prices DROP cents, ADD cents int; UPDATE shop.prices SET cents = 7", 1, 2},
		"table swapped":        {"ALTER TABLE shop.prices RENAME TO old; CREATE TABLE shop.prices AS TABLE shop.old", 1, 2},
		"schema swapped":       {"ALTER SCHEMA shop RENAME TO old; CREATE SCHEMA shop; CREATE TABLE shop.prices AS TABLE old.prices", 1, 2},
		"other table created":  {"CREATE TABLE later (id int); ANALYZE shop.prices", 1, 1},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			url, attempts := newDatabase(t, pricesSQL), 0
			w := newFixture(t, url)
			w.ParallelSessions = test.sessions

			m, err := TakeBackup(changeAfterSnapshots(t, url, test.sql, 1, &attempts), w.Options, nil)
			if err != nil || attempts != test.wantAttempts {
				t.Fatalf("TakeBackup = %v after %d attempts, want a backup after %d", err, attempts, test.wantAttempts)
			}
			got, want := digestTables(t, w.restoreIntoNewDatabase(t, m), "shop.prices", "sales"), digestTables(t, url, "shop.prices", "sales")
			if !slices.Equal(got, want) {
				t.Errorf("restored rows = %q, want %q", got, want)
			}
		})
	}
}

func TestBackupFailsIfTableIsReloadedAtEachAttempt(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	url, attempts := newDatabase(t, pricesSQL), 0
	w := newFixture(t, url)

	_, err := TakeBackup(changeAfterSnapshots(t, url, reloadPricesSQL, maxAttempts, &attempts), w.Options, nil)
	w.expectCleanFailure(t, err, "Somebody emptied or changed tables of orders while the backup began: shop.prices.")
	expectTemporary(t, err, true)
}

// pg_dump holds no lock on a table of an extension until it copies its rows.
func TestBackupHasAllRowsOfExtensionTableThatIsReloadedMidway(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	url := largeShopTemplate.NewDatabase(t)
	clustertest.Exec(t, url, "CREATE EXTENSION citext", "CREATE TABLE zones AS SELECT 1 AS id", "ALTER EXTENSION citext ADD TABLE zones",
		`UPDATE pg_extension SET extconfig = ARRAY['zones'::regclass], extcondition = '{""}' WHERE extname = 'citext'`)

	var once sync.Once
	ctx := ops.WithCrashPoints(t.Context(), func(step string) {
		if step == "backup dumping" {
			once.Do(func() {
				clustertest.Exec(t, url, "SET lock_timeout = '10s'; TRUNCATE zones; INSERT INTO zones VALUES (1), (2)")
			})
		}
	})
	w := newFixture(t, url)
	m, err := TakeBackup(ctx, w.Options, nil)
	testkit.FailOnError(t, err)

	restored := newDatabase(t, "CREATE TABLE zones (id int)") // a real extension would create it
	w.restoreInto(t, m, restored)
	if got, want := digestTables(t, restored, "zones"), digestTables(t, url, "zones"); !slices.Equal(got, want) {
		t.Errorf("restored rows = %q, want %q", got, want)
	}
}

func TestBackupGivesWayOnlyToStatementsThatBlockTheApplication(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	for sql, givesWay := range map[string]bool{
		"TRUNCATE orders":                            true,
		"ALTER TABLE parts ADD note text":            true,
		"CREATE INDEX CONCURRENTLY ON orders (note)": false,
	} {
		t.Run(sql, func(t *testing.T) {
			t.Parallel()
			url := largeShopTemplate.NewDatabase(t)
			w := newFixture(t, url)
			w.timeouts.blocking = 2 * w.timeouts.pollInterval
			result, resume := w.startPausedBackup(t, t.Context())

			pid, conn := openSessionWith(t, url, "SET application_name = importer")
			statementErr := make(chan error, 1)
			go func() {
				_, err := conn.Exec(t.Context(), sql)
				statementErr <- err
			}()

			if givesWay {
				err := <-result
				w.expectCleanFailure(t, err, "The backup of orders gave way", pid+" (importer)")
				expectTemporary(t, err, true)
			} else {
				observer := clustertest.Connect(t, url)
				const waitedSQL = "SELECT count(*)::text FROM pg_locks WHERE pid = $1 AND waitstart < now() - interval '1.5 s'"
				if !clustertest.Poll(t.Context(), time.Minute, func() bool { return queryText(t, observer, waitedSQL, conn.PgConn().PID()) == "1" }) {
					t.Error("the statement did not wait for the backup")
				}
				resume()
				testkit.FailOnError(t, <-result)
			}
			testkit.FailOnError(t, <-statementErr)
		})
	}
}
