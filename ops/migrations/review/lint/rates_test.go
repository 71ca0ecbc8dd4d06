package lint

import (
	"fmt"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// BenchmarkServerScanRewriteAndIndexSpeed measures the speeds that estimateDuration assumes, with a table of about 200 MB.
func BenchmarkServerScanRewriteAndIndexSpeed(b *testing.B) {
	conn := clustertest.Connect(b, clustertest.NewDatabase(b))
	run := func(sql string) {
		if _, err := conn.Exec(b.Context(), sql); err != nil {
			b.Fatal(err)
		}
	}
	run("CREATE TABLE t (id bigint, a int, note text)")
	run(fmt.Sprintf("INSERT INTO t SELECT i, i %% 1000, repeat('x', 60) FROM generate_series(1, %d) i", clustertest.BenchmarkSize(2_000_000, 20_000)))
	run("VACUUM ANALYZE t")
	bytes := 0
	if err := conn.QueryRow(b.Context(), "SELECT pg_table_size('t')").Scan(&bytes); err != nil {
		b.Fatal(err)
	}
	for name, sql := range map[string]string{
		"scan": "ALTER TABLE t ALTER id SET NOT NULL", "rewrite": "ALTER TABLE t ALTER a TYPE bigint", "index": "CREATE INDEX ON t (id)", "text-index": "CREATE INDEX ON t (note, id)",
		"update": "UPDATE t SET a = a + 1", "delete": "DELETE FROM t",
	} {
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				measureAndRollBack(b, conn, sql, bytes)
			}
		})
	}
}

func measureAndRollBack(b *testing.B, conn *pgx.Conn, sql string, bytes int) {
	tx, err := conn.Begin(b.Context())
	if err != nil {
		b.Fatal(err)
	}
	start := time.Now()
	if _, err := tx.Exec(b.Context(), sql); err != nil {
		b.Fatal(err)
	}
	b.ReportMetric(float64(bytes)/1e6/time.Since(start).Seconds(), "MB/s")
	if err := tx.Rollback(b.Context()); err != nil {
		b.Fatal(err)
	}
}
