package restore

import (
	"errors"
	"io"
	"slices"
	"strings"
	"sync"
	"testing"

	"pgregory.net/rapid"

	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// Each row reaches exactly one consumer, in one piece, wherever the parts end.
func TestRowDistributorGivesEachWholeRowToOneConsumer(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		rows := rapid.SliceOf(rapid.StringMatching(`([a.]|\\\\){0,20}\n`)).Draw(t, "rows")
		d := &rowDistributor{source: strings.NewReader(strings.Join(rows, "") + "\\.\n\n\n"), partSize: rapid.IntRange(3, 30).Draw(t, "size")}
		var mu sync.Mutex
		var got []string
		consume := func(parts io.Reader) error {
			text, err := io.ReadAll(parts)
			mu.Lock()
			defer mu.Unlock()
			got = slices.AppendSeq(got, strings.Lines(string(text)))
			return err
		}
		partsBeforePause := rapid.IntRange(0, 5).Draw(t, "pause")
		d.readParts(func() bool { partsBeforePause--; return partsBeforePause < 0 }, consume)
		var consumers sync.WaitGroup
		for range 3 {
			consumers.Go(func() { d.readParts(neverPause, consume) })
		}
		consumers.Wait()
		slices.Sort(got)
		if err := d.waitForReaders(); err != nil || !slices.Equal(got, slices.Sorted(slices.Values(rows))) {
			t.Errorf("rows = %q, %v; want %q", got, err, rows)
		}
	})
}

func TestRowDistributorStopsAfterConsumerFailsWithinRow(t *testing.T) {
	t.Parallel()
	refusal := errors.New("refused")
	d := &rowDistributor{source: strings.NewReader("a long row\nanother\n\\.\n"), partSize: 4}
	d.readParts(neverPause, func(parts io.Reader) error {
		_, _ = parts.Read(make([]byte, 2))
		return refusal
	})
	d.readParts(neverPause, func(io.Reader) error { t.Error("a second consumer was called, want none"); return nil })
	if err := d.waitForReaders(); !errors.Is(err, refusal) {
		t.Errorf("error = %v, want that of the consumer", err)
	}
}

// Several sessions copy a large table. If PostgreSQL refuses a late row, the next attempt must not add the earlier ones again.
func TestLargeTableIsCopiedBySeveralSessionsWithoutDuplicates(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	url := newExclusiveDatabase(t)
	clustertest.Exec(t, url, "CREATE FUNCTION is_valid(int) RETURNS bool LANGUAGE sql AS 'SELECT true'",
		`CREATE TABLE "Bücher" (n int CHECK (is_valid(n)), text text)`, `CREATE INDEX ON "Bücher" (n, md5(text))`,
		`INSERT INTO "Bücher" SELECT n, repeat('é', CASE n WHEN 7000 THEN 1500000 ELSE 500 END) FROM generate_series(1, 40000) n`)
	const contentsSQL = `SELECT count(*) || ' ' || md5(string_agg(n || text, '' ORDER BY n)) FROM "Bücher"`
	for _, lastValid := range []string{"40000", "39000"} {
		clustertest.Exec(t, url, "CREATE OR REPLACE FUNCTION is_valid(int) RETURNS bool LANGUAGE sql AS 'SELECT $1 <= "+lastValid+"'")
		s, own := takeBackup(t, url, backupFormat{zstd: true}), databaseName(t, url)+"_"+lastValid
		r, err := restoreInto(t.Context(), s, withThreeSessions(newTarget(url, own)), ignoreProgress)
		must(t, err)
		restored := urlForDatabase(t, url, own)
		if len(r.IncompleteTables) > 0 || queryText(t, restored, contentsSQL) != queryText(t, url, contentsSQL) {
			t.Errorf("valid up to %s: report = %+v, want all rows exactly once", lastValid, r)
		}
		if transactions := queryText(t, restored, `SELECT count(DISTINCT xmin::text)::text FROM "Bücher"`); lastValid == "40000" && transactions == "1" {
			t.Error("transactions that copied rows = 1, want several")
		}
	}
	s := takeBackup(t, url, backupFormat{})
	clustertest.Exec(t, url, "CREATE OR REPLACE FUNCTION is_valid(int) RETURNS bool LANGUAGE sql AS 'SELECT true'", `UPDATE "Bücher" SET text = '' WHERE n = 20000`)
	s.storeArchive(t, runPgDump(t, url, s.Backup.Server.Major, backupFormat{}), backupFormat{})
	r, err := restoreInto(t.Context(), s, withThreeSessions(newTarget(url, databaseName(t, url)+"_changed")), ignoreProgress)
	if err != nil || len(r.IncompleteTables) != 1 || !strings.Contains(r.IncompleteTables[0], "but not the same ones") {
		t.Errorf("restore = %+v, %v; want one table with other rows", r, err)
	}
}
