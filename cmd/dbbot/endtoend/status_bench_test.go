package endtoend

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/dbbot/dbbot/cmd/dbbot/endtoend/worldtest"
	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// BenchmarkStatusFromCommandToAnswer measures the whole `/db status`, over the local workspace, on a database with
// 200 tables. With traffic, dbbot takes more samples of the sessions to measure the load.
func BenchmarkStatusFromCommandToAnswer(b *testing.B) {
	for _, clients := range []int{0, 4} {
		b.Run(fmt.Sprintf("clients=%d", clients), func(b *testing.B) { benchmarkStatus(b, clients) })
	}
}

func benchmarkStatus(b *testing.B, clients int) {
	w := worldtest.NewWorld(b, programtest.StartDatabases(b), 1)
	databaseURL := w.Databases.OwnerURL("orders")
	clustertest.Exec(b, databaseURL, `DO $$ BEGIN FOR n IN 1..200 LOOP
		EXECUTE format('CREATE TABLE t%s (id int PRIMARY KEY, note text)', n);
	END LOOP; END $$`, "ANALYZE")
	startTraffic(b, databaseURL, clients)
	ana := w.OpenListener(b, "U0ANA")

	var durations []time.Duration
	for b.Loop() {
		if len(durations) > 0 {
			ops.Sleep(b.Context(), 2*time.Second) // dbbot limits the commands of each person
		}

		sentAt := time.Now()
		w.CallPage(b, "say", map[string]any{"as": "U0ANA", "channel": "C0ORDERS", "text": "/db status orders"}, nil)
		status := ana.WaitForNext(b, worldtest.LanePrivate, false, "the status").ShownText()
		durations = append(durations, time.Since(sentAt))

		if !worldtest.MatchesPattern(status, "…orders · production…") {
			b.Fatalf("got %q, want the status", status)
		}
	}

	slices.Sort(durations)
	b.ReportMetric(0, "ns/op") // it would include the pauses
	b.ReportMetric(float64(durations[len(durations)/2].Milliseconds()), "p50-ms")
	b.ReportMetric(float64(durations[len(durations)-1].Milliseconds()), "longest-ms")
}

// startTraffic lets each client send about 50 statements a second, until the benchmark ends.
func startTraffic(b *testing.B, databaseURL string, clients int) {
	var running sync.WaitGroup
	for range clients {
		conn := clustertest.Connect(b, databaseURL)
		running.Go(func() {
			for ops.Sleep(b.Context(), 20*time.Millisecond) {
				if _, err := conn.Exec(context.Background(), "SELECT note FROM t1 WHERE id = 1"); err != nil {
					b.Error(err)
					return
				}
			}
		})
	}
	b.Cleanup(running.Wait)
}
