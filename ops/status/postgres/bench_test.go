package postgres

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/pgtest"
	"github.com/dbbot/dbbot/ops/testkit/proxytest"
)

// BenchmarkStatus alternates between three ways to read a status, so that all meet the server in the same state: the whole
// answer, its queries one by one over another connection, and psql with the same queries. It reports medians: the answer, its
// slowest query, all queries, psql with its start, the start of psql alone, and the ratios. One connection runs one query at a
// time. So near the server, the answer takes as long as its queries, mostly for parsing and planning. A batch saves the round
// trips, which BenchmarkStatusWithLatency shows.
func BenchmarkStatus(b *testing.B) {
	databaseURL := createBusyShop(b)
	r := newTestReader(b, withHistory(planner.GolangMigrate, Database{URL: ops.Secret(databaseURL)}))
	readStatus(b, r) // connects
	compareStatusReads(b, r, databaseURL)
}

// BenchmarkStatusWithLatency does the same over a network with a round trip of 20 ms.
func BenchmarkStatusWithLatency(b *testing.B) {
	databaseURL := createBusyShop(b)
	p := proxytest.Start(b, pgtest.TakeServer(b).URL("postgres"))
	p.AddLatency(20 * time.Millisecond)
	r := newTestReader(b, withHistory(planner.GolangMigrate, Database{URL: ops.Secret(p.URLThrough(databaseURL))}))
	readStatus(b, r)
	compareStatusReads(b, r, p.URLThrough(databaseURL))
}

// The comparisons run this often, whatever b.N is, because over the slow network one of them takes half a second.
const (
	singleQueryRuns = 30
	psqlRuns        = 10
)

func compareStatusReads(b *testing.B, r *Reader, databaseURL string) {
	single := clustertest.Connect(b, databaseURL).PgConn()
	queries := r.databases["orders"].firstStatusStatements(single)
	psql, file := writePsqlFile(b, queries)
	var answer, slowest, sum, script, start []time.Duration
	for b.Loop() {
		startedAt := time.Now()
		s := readStatus(b, r)
		answer = append(answer, time.Since(startedAt))
		if all := statusFaults(s); all != nil {
			b.Fatal(all)
		}
		if len(slowest) < singleQueryRuns {
			one, all := timeStatementsOneByOne(b, single, queries)
			slowest, sum = append(slowest, one), append(sum, all)
		}
		if psql != "" && len(script) < psqlRuns {
			script = append(script, timeProgram(b, psql, "-X", "-q", "-At", "-d", databaseURL, "-f", file))
			start = append(start, timeProgram(b, psql, "-X", "-q", "-At", "-d", databaseURL, "-c", "SELECT 1"))
		}
	}
	b.ReportMetric(0, "ns/op") // one iteration contains all three ways, so its time has no meaning
	report := func(d []time.Duration, unit string) float64 {
		if len(d) == 0 {
			return 0
		}
		slices.Sort(d)
		ms := float64(d[len(d)/2].Microseconds()) / 1000
		b.ReportMetric(ms, unit)
		return ms
	}
	a, q := report(answer, "answer-ms"), report(slowest, "slowest-query-ms")
	b.ReportMetric(a/q, "answer/slowest")
	b.ReportMetric(report(sum, "one-by-one-ms")/a, "one-by-one/answer")
	if psql != "" {
		b.ReportMetric(report(script, "psql-ms")/a, "psql/answer")
		report(start, "psql-start-ms")
	}
}

// createBusyShop creates as many tables as a large application, and sessions to read.
func createBusyShop(b *testing.B) string {
	databaseURL := pgtest.CreateShop(b, pgtest.TakeServer(b))
	conn := clustertest.Connect(b, databaseURL)
	pgtest.ExecSQL(b, conn, `DO $$ BEGIN FOR n IN 1..200 LOOP
		EXECUTE format('CREATE TABLE t%s (id int PRIMARY KEY, note text, other text UNIQUE)', n); END LOOP; END $$`, "ANALYZE")
	for range 10 {
		pgtest.ExecSQL(b, clustertest.Connect(b, databaseURL), "SELECT count(*) FROM orders")
	}
	pgtest.ExecSQL(b, clustertest.Connect(b, databaseURL), "BEGIN", "LOCK TABLE t1")
	pgtest.ExecInBackground(b, clustertest.Connect(b, databaseURL), "SELECT * FROM t1")
	return databaseURL
}

// firstStatusStatements returns the statements of a first status, without those that begin and end its transaction.
func (d *database) firstStatusStatements(conn *pgconn.PgConn) (all []string) {
	nothingKnown := strings.NewReplacer(
		"$1::boolean", "false",
		"$1::", "'{}'::",
		"$2::", "'{}'::",
		"$3::", "''::",
		"$4::", "'{}'::",
		"$5::", "'{}'::",
	)
	server := d.conns.Reader.Server
	server.Version = conn.ParameterStatus("server_version")
	for _, s := range d.statusQueries {
		for _, sql := range s.statements(server) {
			for i, arg := range s.args {
				sql = strings.ReplaceAll(sql, fmt.Sprintf("$%d::", i+1), "'"+string(arg)+"'::")
			}
			all = append(all, nothingKnown.Replace(sql))
		}
	}
	return all
}

// The beginning of a transaction like the reader's.
const (
	beginSQL    = "BEGIN TRANSACTION ISOLATION LEVEL READ COMMITTED READ ONLY"
	settingsSQL = "SELECT set_config('search_path', 'pg_catalog, pg_temp', true), set_config('jit', 'off', true)"
)

// timeStatementsOneByOne runs each statement in a transaction like the reader's. It returns the longest time of one statement, and the time
// of all.
func timeStatementsOneByOne(b *testing.B, conn *pgconn.PgConn, queries []string) (slowest, sum time.Duration) {
	for _, sql := range append([]string{beginSQL, settingsSQL}, append(queries, "ROLLBACK")...) {
		startedAt := time.Now()
		if result := conn.ExecParams(b.Context(), sql, nil, nil, nil, nil).Read(); result.Err != nil {
			b.Fatal(sql, result.Err)
		}
		took := time.Since(startedAt)
		slowest, sum = max(slowest, took), sum+took
	}
	return slowest, sum
}

// writePsqlFile writes the same transaction to a file for psql. psql is empty if the program is not installed.
func writePsqlFile(b *testing.B, queries []string) (psql, file string) {
	psql, err := exec.LookPath("psql")
	if err != nil {
		return "", ""
	}
	file = filepath.Join(b.TempDir(), "status.sql")
	text := strings.Join(append([]string{beginSQL, settingsSQL}, append(queries, "ROLLBACK")...), ";\n") + ";\n"
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		b.Fatal(err)
	}
	return psql, file
}

func timeProgram(b *testing.B, program string, args ...string) time.Duration {
	cmd := exec.Command(program, args...)
	startedAt := time.Now()
	if out, err := cmd.CombinedOutput(); err != nil || strings.Contains(string(out), "ERROR") {
		b.Fatal(fmt.Sprint(err), string(out))
	}
	return time.Since(startedAt)
}

// BenchmarkStatusServerCPU measures what one status read costs the server: the processor time of its session, as counted by Linux in
// steps of 10 ms over all reads. dbbot reads a status once a minute.
func BenchmarkStatusServerCPU(b *testing.B) {
	databaseURL := createBusyShop(b)
	r := newTestReader(b, withHistory(planner.GolangMigrate, Database{URL: ops.Secret(databaseURL)}))
	backend := readStatus(b, r).Server.Value.BackendPID
	startedAt := readCPUTicks(b, backend)
	readCount := 0
	for b.Loop() {
		if s := readStatus(b, r); s.Server.Value.BackendPID != backend {
			b.Fatal("the backend pid changed, want the same session")
		}
		readCount++
	}
	b.ReportMetric(float64(10*(readCPUTicks(b, backend)-startedAt))/float64(readCount), "server-cpu-ms/look")
}

// readCPUTicks returns the processor time of a process, in hundredths of a second (proc(5): utime and stime).
func readCPUTicks(b *testing.B, pid uint32) (n int) {
	b.Helper()
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		b.Skip(err)
	}
	fields := strings.Fields(string(stat[strings.LastIndexByte(string(stat), ')')+1:]))
	for _, field := range fields[11:13] {
		var spent int
		if _, err := fmt.Sscan(field, &spent); err != nil {
			b.Fatal(err)
		}
		n += spent
	}
	return n
}
