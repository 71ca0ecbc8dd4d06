package restore

import (
	"errors"
	"io"
	"slices"
	"strings"
	"sync"
	"testing"

	"pgregory.net/rapid"

	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// Each row reaches exactly one consumer, in one piece, wherever the parts end.
func TestRowsAreDividedAtTheirEnds(t *testing.T) {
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
			t.Errorf("%q, %v", got, err)
		}
	})
}

func TestAConsumerFailsWithinALongRow(t *testing.T) {
	t.Parallel()
	refusal := errors.New("refused")
	d := &rowDistributor{source: strings.NewReader("a long row\nanother\n\\.\n"), partSize: 4}
	d.readParts(neverPause, func(parts io.Reader) error {
		_, _ = parts.Read(make([]byte, 2))
		return refusal
	})
	d.readParts(neverPause, func(io.Reader) error { t.Error("another consumer gets the rest of the row"); return nil })
	if err := d.waitForReaders(); !errors.Is(err, refusal) {
		t.Error(err)
	}
}

// Several sessions copy a large table. If PostgreSQL refuses a late row, the next attempt must not add the earlier ones again.
func TestALargeTableIsShared(t *testing.T) {
	clustertest.SkipIfShort(t)
	t.Parallel()
	url := database(t)
	clustertest.Exec(t, url, "CREATE FUNCTION is_valid(int) RETURNS bool LANGUAGE sql AS 'SELECT true'",
		`CREATE TABLE "Bücher" (n int CHECK (is_valid(n)), text text)`, `CREATE INDEX ON "Bücher" (n, md5(text))`,
		`INSERT INTO "Bücher" SELECT n, repeat('é', CASE n WHEN 7000 THEN 1500000 ELSE 500 END) FROM generate_series(1, 40000) n`)
	const contentsSQL = `SELECT count(*) || ' ' || md5(string_agg(n || text, '' ORDER BY n)) FROM "Bücher"`
	for _, lastValid := range []string{"40000", "39000"} {
		clustertest.Exec(t, url, "CREATE OR REPLACE FUNCTION is_valid(int) RETURNS bool LANGUAGE sql AS 'SELECT $1 <= "+lastValid+"'")
		s, own := taken(t, url, taking{zstd: true}), name(t, url)+"_"+lastValid
		r, err := Into(t.Context(), s, inParallel(to(url, own)), quiet)
		must(t, err)
		restored := at(t, url, own)
		if len(r.IncompleteTables) > 0 || ask(t, restored, contentsSQL) != ask(t, url, contentsSQL) {
			t.Errorf("valid up to %s: %+v", lastValid, r)
		}
		if transactions := ask(t, restored, `SELECT count(DISTINCT xmin::text)::text FROM "Bücher"`); lastValid == "40000" && transactions == "1" {
			t.Error("one session has copied all rows")
		}
	}
	s := taken(t, url, taking{})
	clustertest.Exec(t, url, "CREATE OR REPLACE FUNCTION is_valid(int) RETURNS bool LANGUAGE sql AS 'SELECT true'", `UPDATE "Bücher" SET text = '' WHERE n = 20000`)
	s.keep(t, dumped(t, url, s.Backup.Server.Major, taking{}), taking{})
	r, err := Into(t.Context(), s, inParallel(to(url, name(t, url)+"_changed")), quiet)
	if err != nil || len(r.IncompleteTables) != 1 || !strings.Contains(r.IncompleteTables[0], "but not the same ones") {
		t.Errorf("one value differs from the manifest: %+v, %v", r, err)
	}
}
