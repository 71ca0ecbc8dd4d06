package rows_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"runtime"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops/rows/batch"
	"github.com/dbbot/dbbot/ops/rows/fix"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// largeChange multiplies a column of a table with two indexes, while a writer updates single rows.
type largeChange struct {
	b       *testing.B
	url     string // of the writer
	keyType string
	keySQL  string // of the number n
	rows    int

	scriptKeys []string // arrays of 1,000
}

// BenchmarkBatchesAgainstScript compares batches with one UPDATE, and with a script that sends 1,000 keys at a time.
// The script gets its keys for free, and needs one round trip for each batch. DBBOT_BENCH_ROWS sets the number of rows.
func BenchmarkBatchesAgainstScript(b *testing.B) {
	settings := map[string]string{"shared_buffers": "512MB", "max_wal_size": "8GB", "synchronous_commit": "on"}
	url := clustertest.Start(b, settings).URL("postgres")
	farURL := clustertest.NewNetwork(b, url, 70*time.Millisecond).URLThrough(url)

	for keyType, keySQL := range map[string]string{"int": "n", "uuid": "md5(n::text)::uuid"} {
		b.Run(keyType, func(b *testing.B) {
			c := &largeChange{b: b, url: url, keyType: keyType, keySQL: keySQL, rows: chooseBenchmarkRows()}
			clustertest.CompareVariants(b, url, []clustertest.Variant{
				c.newVariant("one UPDATE", "", func() { clustertest.Exec(b, url, multiplySQL) }),
				c.newVariant("script", "one UPDATE", func() { c.runScript(url) }),
				c.newVariant("batches", "script", func() { c.runBatches(url) }),
				c.newVariant("script at 70 ms", "", func() { c.runScript(farURL) }),
				c.newVariant("batches at 70 ms", "script at 70 ms", func() { c.runBatches(farURL) }),
			})
		})
	}
}

func (l *largeChange) newVariant(name, comparedWith string, run func()) clustertest.Variant {
	runWithWriter := func() {
		stopWriter := l.startWriter()
		run()
		fmt.Printf("%s, %s: the writer waited at most %.3f s\n", l.keyType, name, stopWriter().Seconds())
	}
	return clustertest.Variant{Name: name, ComparedWith: comparedWith, Prepare: l.createTable, Run: runWithWriter}
}

func (l *largeChange) createTable() {
	clustertest.Exec(l.b, l.url, "DROP TABLE IF EXISTS things", "CREATE SCHEMA IF NOT EXISTS dbbot_migrations",
		fmt.Sprintf(`CREATE TABLE things WITH (autovacuum_enabled = false) AS
			SELECT %s AS id, n %% 5000 AS customer, 1 AS total, repeat('x', 40) AS note
			FROM generate_series(1, %d) n`, l.keySQL, l.rows),
		"ALTER TABLE things ADD PRIMARY KEY (id)", "CREATE INDEX ON things (customer)",
		"VACUUM ANALYZE things", "CHECKPOINT")

	const keysSQL = `SELECT array_agg(id)::text FROM (SELECT id, row_number() OVER (ORDER BY id) / 1000 AS batch
		FROM things) k GROUP BY batch ORDER BY batch`
	found, err := clustertest.Connect(l.b, l.url).Query(l.b.Context(), keysSQL)
	testkit.FailOnError(l.b, err)
	l.scriptKeys, err = pgx.CollectRows(found, pgx.RowTo[string])
	testkit.FailOnError(l.b, err)
}

// startWriter returns a function that stops the writer, and returns its slowest statement.
func (l *largeChange) startWriter() func() time.Duration {
	conn := clustertest.Connect(l.b, l.url)
	ctx, cancel := context.WithCancel(l.b.Context())
	var longest time.Duration
	var writer sync.WaitGroup
	writer.Go(func() {
		random := rand.New(rand.NewPCG(1, 1))
		sql := "UPDATE things SET note = 'y' WHERE id = (SELECT " + l.keySQL + " FROM (SELECT $1::int) given (n))"
		for range time.Tick(2 * time.Millisecond) {
			startedAt := time.Now()
			_, err := conn.Exec(l.b.Context(), sql, 1+random.IntN(l.rows))
			longest = max(longest, time.Since(startedAt))
			if err != nil {
				l.b.Error(err)
			}
			if err != nil || ctx.Err() != nil {
				return
			}
		}
	})
	return func() time.Duration {
		cancel()
		writer.Wait()
		return longest
	}
}

func (l *largeChange) runScript(url string) {
	conn := clustertest.Connect(l.b, url)
	sql := multiplySQL + " WHERE id = ANY ($1::" + l.keyType + "[])"
	for _, keys := range l.scriptKeys {
		_, err := conn.Exec(l.b.Context(), sql, pgx.QueryExecModeExec, keys)
		testkit.FailOnError(l.b, err)
	}
}

func (l *largeChange) runBatches(url string) {
	l.scriptKeys = nil
	runtime.GC()
	clustertest.Exec(l.b, l.url, "DROP SCHEMA dbbot_migrations CASCADE", "CREATE SCHEMA dbbot_migrations")
	statement := fix.Statement{Node: parseStatement(l.b, multiplySQL), SQL: multiplySQL}
	conn := clustertest.Connect(l.b, url+"&default_query_exec_mode=exec")
	testkit.FailOnError(l.b, runInTransaction(l.b, conn, batch.StartRun(statement, 1, batch.Start{})))

	var mostBytes uint64
	run := newBatchRun(statement, 1, url, func(int64) error {
		var memory runtime.MemStats
		runtime.ReadMemStats(&memory)
		mostBytes = max(mostBytes, memory.HeapAlloc)
		return nil
	})
	run.CountsMatches = false
	result, err := run.Run(l.b.Context())
	if err != nil || result.ChangedRows != int64(l.rows) {
		l.b.Fatalf("got %d rows and %v, want %d", result.ChangedRows, err, l.rows)
	}
	fmt.Printf("%d batches, with a heap of at most %.1f MB\n", result.Batches, float64(mostBytes)/1e6)
}
