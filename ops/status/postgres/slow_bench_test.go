package postgres

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/pgtest"
)

// BenchmarkSlowStatements reads a server that counts 5,000 statements of 8,000 characters. It reports medians: the first read of a
// process, which reads texts, the later reads, and the query over the view that a person would type.
func BenchmarkSlowStatements(b *testing.B) {
	url := clustertest.Start(b, map[string]string{"shared_preload_libraries": "pg_stat_statements"}).URL("postgres")
	conn := clustertest.Connect(b, url)
	pgtest.ExecSQL(b, conn, "CREATE EXTENSION pg_stat_statements", "CREATE TABLE t (a int, b int)")
	long := strings.Repeat(", a AS a_rather_long_name_of_a_column", 210)
	for n := range clustertest.BenchmarkSize(4950, 100) {
		sum := strings.NewReplacer("0", "+a", "1", "+b").Replace(fmt.Sprintf("%013b", n))
		if _, err := conn.PgConn().Exec(b.Context(), "SELECT "+sum+long+" FROM t WHERE a = 1").ReadAll(); err != nil {
			b.Fatal(err)
		}
	}
	var first, later, typed []time.Duration
	clock := func(all *[]time.Duration, do func()) {
		startedAt := time.Now()
		do()
		*all = append(*all, time.Since(startedAt))
	}
	for b.Loop() {
		r := newTestReader(b, Database{URL: ops.Secret(url)})
		if _, err := r.Ping(b.Context(), "orders"); err != nil {
			b.Fatal(err)
		}
		clock(&first, func() { readSlowStatements(b, r, ByTotalTime) })
		readSlowStatements(b, r, ByTotalTime) // removes the statements of the first read from the recent ones
		clock(&later, func() { readSlowStatements(b, r, ByTotalTime) })
		clock(&typed, func() {
			pgtest.ExecSQL(b, conn,
				"SELECT query, calls, total_exec_time FROM pg_stat_statements ORDER BY total_exec_time DESC LIMIT 10")
		})
		r.Close()
	}
	b.ReportMetric(0, "ns/op")
	for unit, all := range map[string][]time.Duration{"first-ms": first, "later-ms": later, "typed-ms": typed} {
		slices.Sort(all)
		b.ReportMetric(float64(all[len(all)/2].Microseconds())/1000, unit)
	}
}
