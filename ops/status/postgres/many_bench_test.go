package postgres

import (
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// manyDatabases is the number of databases that `/db status` promises to show.
const manyDatabases = 200

// BenchmarkManyDatabases reads two hundred databases of one server at the same time, as `/db status` does. It reports the time
// of the first read, which connects to each database and misses some, the mean of the later reads, and how many databases
// these have missed.
func BenchmarkManyDatabases(b *testing.B) {
	c := clustertest.Start(b, map[string]string{"max_connections": "260", "shared_preload_libraries": "pg_stat_statements"})
	clustertest.Exec(b, c.URL("postgres"), "CREATE EXTENSION pg_stat_statements")
	var all []Database
	for i := range clustertest.BenchmarkSize(manyDatabases, 10) {
		name := fmt.Sprintf("shop_%d", i)
		clustertest.Exec(b, c.URL("postgres"), "CREATE DATABASE "+name)
		all = append(all, Database{Target: ops.Target{Database: name}, URL: ops.Secret(c.URL(name))})
	}
	r, err := NewReader(all, slog.New(slog.DiscardHandler))
	if err != nil {
		b.Fatal(err)
	}
	defer r.Close()
	var missed atomic.Int64
	read := func() time.Duration {
		var every sync.WaitGroup
		startedAt := time.Now()
		for _, d := range all {
			every.Go(func() {
				// the migration history is not configured, which counts as one fault
				if s := r.Status(b.Context(), d.Target.Database); s.Down != nil || len(statusFaults(s)) > 1 {
					missed.Add(1)
				}
			})
		}
		every.Wait()
		return time.Since(startedAt)
	}
	first := read()
	for tries := 0; missed.Swap(0) > 0 && tries < 20; tries++ { // until all are connected
		read()
	}
	for b.Loop() {
		read()
	}
	b.ReportMetric(float64(first.Milliseconds()), "first-ms")
	b.ReportMetric(float64(missed.Load())/float64(b.N), "missed/look")
}
