package reverse_test

import (
	"fmt"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops/migrate/apply"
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
