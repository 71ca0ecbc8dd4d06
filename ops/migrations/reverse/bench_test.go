package reverse_test

import (
	"cmp"
	"fmt"
	"os/exec"
	"runtime"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops/migrations/apply"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// articlesSQL takes the number of rows. 100,000 have 18 MB.
const articlesSQL = `CREATE TABLE articles (id int PRIMARY KEY, shelf int, cents int, label text, description text);
	INSERT INTO articles SELECT n, n %% 300, n, 'Label ' || n, repeat('x', 128) FROM generate_series(1, %d) n;
	ANALYZE articles`

// BenchmarkWaitOfWritersWhileSaving runs each file without and with saving, while a writer updates one of its rows.
func BenchmarkWaitOfWritersWhileSaving(b *testing.B) {
	files := [][2]string{
		{"update of few rows", "UPDATE articles SET cents = 0 WHERE shelf = 1"},
		{"update of all rows", "UPDATE articles SET cents = cents * 100"},
		{"dropped column", "ALTER TABLE articles DROP label"},
	}
	for _, rows := range []int{clustertest.BenchmarkSize(100_000, 1000), clustertest.BenchmarkSize(170_000, 2000)} {
		for _, distance := range []time.Duration{0, 70 * time.Millisecond} {
			for _, file := range files {
				b.Run(fmt.Sprint(rows, " rows at ", distance, "/", file[0]), func(b *testing.B) {
					without, _ := measureWait(b, rows, distance, file[1], false)
					with, allocated := measureWait(b, rows, distance, file[1], true)
					b.ReportMetric(0, "ns/op")
					b.ReportMetric(without.Seconds(), "s-without")
					b.ReportMetric(with.Seconds(), "s-with")
					b.ReportMetric(float64(allocated)/1e6, "MB-allocated")
				})
			}
		}
	}
}

// measureWait returns the longest wait of the writer, and what the run has allocated.
func measureWait(b *testing.B, rows int, distance time.Duration, sql string, saves bool) (time.Duration, uint64) {
	s := newShop(b, "")
	clustertest.Exec(b, s.url, fmt.Sprintf(articlesSQL, rows))
	set := s.rehearse(sql)
	s.startService(clustertest.NewNetwork(b, s.url, distance).URL)

	writer := clustertest.Connect(b, s.url)
	var longest time.Duration
	var hasEnded atomic.Bool
	var writing sync.WaitGroup
	writing.Go(func() {
		for !hasEnded.Load() {
			startedAt := time.Now()
			const writeSQL = "SELECT pg_sleep(0.01); UPDATE articles SET description = '' WHERE id = 1"
			_, err := writer.Exec(b.Context(), writeSQL)
			if err != nil {
				b.Error(err)
				return
			}
			longest = max(longest, time.Since(startedAt))
		}
	})

	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	if !saves {
		testkit.FailOnError(b, s.runSteps(apply.ParseSteps(s.upSteps)))
	} else if reason := s.apply(set); reason != "" {
		b.Error(reason)
	}
	runtime.ReadMemStats(&after)

	hasEnded.Store(true)
	writing.Wait()
	return longest, after.TotalAlloc - before.TotalAlloc
}

// pagesSQL takes the number of rows. A million have 1 GB.
const pagesSQL = `CREATE TABLE pages (id int PRIMARY KEY, cents int, body text);
	INSERT INTO pages SELECT n, n, repeat('x', 980) FROM generate_series(1, %d) n;
	ANALYZE pages`

// BenchmarkSaving changes rows of a large table with psql and with an undo, while a writer updates another row.
func BenchmarkSaving(b *testing.B) {
	tableRows := clustertest.BenchmarkSize(1_050_000, 4000)
	s := newShop(b, "")
	clustertest.Exec(b, s.url, fmt.Sprintf(pagesSQL, tableRows))

	for _, rows := range []int{1000, clustertest.BenchmarkSize(100_000, 2000)} {
		for _, distance := range []time.Duration{0, 70 * time.Millisecond} {
			b.Run(fmt.Sprint(rows, " rows at ", distance), func(b *testing.B) {
				s.t = b
				s.removeFiles()
				sql := fmt.Sprint("UPDATE pages SET cents = cents + 1 WHERE id BETWEEN 2 AND ", rows+1)
				s.startService(s.url)
				set := s.rehearse(sql)
				farURL := clustertest.NewNetwork(b, s.url, distance).URL
				s.startService(farURL)

				psql := measureTransaction(b, s.url, func() {
					testkit.FailOnError(b, exec.CommandContext(b.Context(), "psql", "-X1", "-c", sql, farURL).Run())
				})
				saving := measureTransaction(b, s.url, func() {
					if reason := s.apply(set); reason != "" {
						b.Fatal(reason)
					}
				})
				sizeSQL := fmt.Sprintf("SELECT pg_table_size('%s')::text", s.listReversesNewestFirst()[0].UndoTable)
				bytes, err := strconv.ParseFloat(clustertest.QueryText(b, s.url, sizeSQL), 64)
				testkit.FailOnError(b, err)
				undo := measureTransaction(b, s.url, func() { s.undo(nil) })

				b.ReportMetric(0, "ns/op")
				psql.report(b, "psql")
				saving.report(b, "saving")
				undo.report(b, "undo")
				b.ReportMetric(bytes/float64(rows), "saved-bytes/row")
			})
		}
	}
}

type measuredTransaction struct {
	took, wait time.Duration // the transaction, and the longest wait of a writer of another row
	allocated  uint64
}

func (m measuredTransaction) report(b *testing.B, name string) {
	b.ReportMetric(m.took.Seconds(), "s-"+name)
	b.ReportMetric(m.wait.Seconds(), "s-wait-"+name)
	b.ReportMetric(float64(m.allocated)/1e6, "MB-allocated-"+name)
}

func measureTransaction(b *testing.B, url string, run func()) (m measuredTransaction) {
	const ageSQL = `SELECT coalesce(max(clock_timestamp() - xact_start), '0')
		FROM pg_sleep(0.002), pg_locks JOIN pg_stat_activity USING (pid)
		WHERE relation = 'pages'::regclass AND mode = 'RowExclusiveLock' AND pid <> pg_backend_pid()`

	writer := clustertest.Connect(b, url)
	var hasEnded atomic.Bool
	var writing sync.WaitGroup
	writing.Go(func() {
		for !hasEnded.Load() {
			startedAt := time.Now()
			_, err := writer.Exec(b.Context(), "UPDATE pages SET cents = 0 WHERE id = 1")
			m.wait = max(m.wait, time.Since(startedAt))

			var age time.Duration
			if err = cmp.Or(err, writer.QueryRow(b.Context(), ageSQL).Scan(&age)); err != nil {
				b.Error(err)
				return
			}
			m.took = max(m.took, age)
		}
	})

	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	run()
	runtime.ReadMemStats(&after)

	hasEnded.Store(true)
	writing.Wait()
	m.allocated = after.TotalAlloc - before.TotalAlloc
	return m
}
