package rehearse

import (
	"fmt"
	"runtime"
	"slices"
	"testing"

	"github.com/dbbot/dbbot/ops/migrations/review/lint"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

func TestTableWithTooManyValuesStillShowsNewNulls(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	const columnCount = 200
	url := clustertest.NewDatabase(t)
	columns := "id int PRIMARY KEY"
	for i := range columnCount {
		columns += fmt.Sprintf(", c%d int", i)
	}
	clustertest.Exec(t, url, "CREATE TABLE wide ("+columns+")",
		fmt.Sprintf("INSERT INTO wide SELECT generate_series(1, %d), 1", maxComparedValues/columnCount))

	conn := connectUnprepared(t, url)
	before, err := readRows(t.Context(), conn, []string{"public.wide"}, nil)
	testkit.FailOnError(t, err)
	clustertest.Exec(t, url, "UPDATE wide SET c0 = NULL WHERE id <= 3")
	after, err := before.readAgain(t.Context(), conn, nil)
	testkit.FailOnError(t, err)

	got, want := compareReadings(before, after, nil, nil), []lint.Loss{{Column: "c0", NulledRows: 3, IsMinimum: true}}
	if !got.LacksOverwrites || len(got.Tables) != 1 || !slices.Equal(got.Tables[0].Losses, want) {
		t.Errorf("got %+v, want unknown overwrites and %+v", got, want)
	}
}

// BenchmarkRowComparison compares a table whose documents all lose a key. The largest one nearly fills a copy.
func BenchmarkRowComparison(b *testing.B) {
	for _, rows := range []int{3000, 30_000, 300_000} {
		b.Run(fmt.Sprint(rows), func(b *testing.B) {
			url := clustertest.NewDatabase(b)
			clustertest.Exec(b, url, "CREATE TABLE people (id serial PRIMARY KEY, name text, prefs jsonb)")
			conn := connectUnprepared(b, url)
			execUntimed := func(sql string) {
				b.StopTimer()
				clustertest.Exec(b, url, sql)
				b.StartTimer()
			}

			for b.Loop() {
				execUntimed(fmt.Sprintf(`TRUNCATE people; INSERT INTO people (name, prefs)
					SELECT generate_series(1, %d), '{"theme": "dark", "size": 1, "mail": {"news": true}}'`, rows))
				before, err := readRows(b.Context(), conn, []string{"public.people"}, nil)
				testkit.FailOnError(b, err)
				testkit.FailOnError(b, readDocumentKeys(b.Context(), conn, listDocumentColumns(before.tables)))
				execUntimed("UPDATE people SET prefs = prefs - 'size'")
				after, err := before.readAgain(b.Context(), conn, nil)
				testkit.FailOnError(b, err)

				var memory runtime.MemStats
				runtime.GC()
				runtime.ReadMemStats(&memory)
				b.ReportMetric(float64(memory.HeapAlloc>>20), "MB")
				loss := compareReadings(before, after, nil, nil).Tables[0].Losses[0]
				b.ReportMetric(float64(loss.RowsWithLostKeys), "rows")
			}
		})
	}
}
