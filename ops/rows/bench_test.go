package rows_test

import (
	"context"
	"fmt"
	"os"
	"runtime"
	"strconv"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/rows/fromcopy"
	"github.com/dbbot/dbbot/ops/rows/relation"
	"github.com/dbbot/dbbot/ops/rows/saved"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// ordersSQL creates a table as Prisma would, with a foreign key, a unique value and a further index.
const ordersSQL = `
	CREATE SCHEMA dbbot_migrations;
	CREATE TABLE customers (id serial PRIMARY KEY);
	INSERT INTO customers SELECT generate_series(1, 5000);
	CREATE TABLE orders (
		id serial PRIMARY KEY,
		number text NOT NULL UNIQUE,
		customer int NOT NULL REFERENCES customers,
		total int NOT NULL,
		note text,
		created timestamp(3) NOT NULL
	) WITH (autovacuum_enabled = false);
	CREATE INDEX ON orders (customer);
	INSERT INTO orders (number, customer, total, note, created)
		SELECT left(md5(n::text), 25), 1 + n %% 5000, n, repeat('x', 60), '2026-01-01'::timestamp + n * interval '1 s'
		FROM generate_series(1, %d) n;
	ANALYZE`

// BenchmarkRowsAgainstCopy restores the rows of an emptied and of a nearly emptied table, and undoes that. It compares
// this with COPY from the same copy into the same table. DBBOT_BENCH_ROWS sets the number of rows.
func BenchmarkRowsAgainstCopy(b *testing.B) {
	rows := chooseBenchmarkRows()
	server := clustertest.Start(b, map[string]string{"shared_buffers": "256MB", "max_wal_size": "4GB"})
	clustertest.Exec(b, server.URL("postgres"), "CREATE DATABASE earlier")
	clustertest.Exec(b, server.URL("earlier"), fmt.Sprintf(ordersSQL, rows))

	for _, remainingRows := range []int{0, 200} {
		b.Run(fmt.Sprint(remainingRows, " rows remain"), func(b *testing.B) {
			loss := &massDeletion{b: b, urlOf: server.URL, rows: rows, remainingRows: remainingRows}
			clustertest.CompareVariants(b, server.URL("postgres"), []clustertest.Variant{
				{Name: "COPY", Prepare: loss.prepare, Run: loss.copyRows},
				{Name: "plan", ComparedWith: "COPY", Prepare: loss.prepare, Run: loss.plan},
				{Name: "restore", ComparedWith: "COPY", Run: loss.restore},
				{Name: "Undo", ComparedWith: "COPY", Run: loss.undo},
			})
			b.Logf("peak memory of this process: %d MB", readPeakMemory(b)>>20)
		})
	}
}

// BenchmarkValuesAgainstKeys compares a table in which each row has changed, with and without its values.
func BenchmarkValuesAgainstKeys(b *testing.B) {
	rows := chooseBenchmarkRows()
	server := clustertest.Start(b, map[string]string{"shared_buffers": "256MB", "max_wal_size": "4GB"})
	clustertest.Exec(b, server.URL("postgres"), "CREATE DATABASE earlier")
	clustertest.Exec(b, server.URL("earlier"), fmt.Sprintf(ordersSQL, rows))

	loss := &massDeletion{b: b, urlOf: server.URL, rows: rows, remainingRows: rows}
	loss.prepare()
	clustertest.Exec(b, server.URL("live"), "UPDATE orders SET total = 0", "VACUUM orders")

	clustertest.CompareVariants(b, server.URL("postgres"), []clustertest.Variant{
		{Name: "keys", Run: func() { loss.compare(fromcopy.Scope{}, 0) }},
		{Name: "values", ComparedWith: "keys", Run: func() { loss.compare(fromcopy.Scope{WithValues: true}, 1) }},
	})
	b.Logf("peak memory of this process: %d MB", readPeakMemory(b)>>20)
}

func (m *massDeletion) compare(scope fromcopy.Scope, differingTables int) {
	var losses fromcopy.Losses
	m.runTransaction(relation.StoreResult(&losses, fromcopy.Connection{Conn: m.copied}.FindLosses(scope)))
	if len(losses.Differing) != differingTables {
		m.b.Fatalf("got %+v, want %d differing tables", losses.Differing, differingTables)
	}
}

func chooseBenchmarkRows() int {
	rows, err := strconv.Atoi(os.Getenv("DBBOT_BENCH_ROWS"))
	if err != nil {
		return clustertest.BenchmarkSize(100_000, 2000)
	}
	return rows
}

func readPeakMemory(b *testing.B) int64 {
	var usage syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &usage); err != nil {
		b.Fatal(err)
	}

	if runtime.GOOS == "darwin" {
		return usage.Maxrss
	}
	return usage.Maxrss << 10
}

// massDeletion is a database that has lost nearly all orders, and its copy.
type massDeletion struct {
	b                   *testing.B
	urlOf               func(database string) string
	rows, remainingRows int

	live, copied *pgx.Conn
	restored     saved.UndoTable
}

func (m *massDeletion) prepare() {
	clustertest.Exec(m.b, m.urlOf("postgres"),
		"DROP DATABASE IF EXISTS live WITH (FORCE)",
		"SELECT pg_terminate_backend(pid, 5000) FROM pg_stat_activity WHERE datname = 'earlier'",
		"CREATE DATABASE live TEMPLATE earlier")
	clustertest.Exec(m.b, m.urlOf("live"),
		fmt.Sprint("DELETE FROM orders WHERE id > ", m.remainingRows), "ANALYZE orders", "CHECKPOINT")

	const likeDbbot = "&default_query_exec_mode=exec"
	m.live = clustertest.Connect(m.b, m.urlOf("live")+likeDbbot)
	m.copied = clustertest.Connect(m.b, m.urlOf("earlier")+likeDbbot)
}

func (m *massDeletion) runTransaction(run relation.TxFunc) {
	ctx := m.b.Context()
	if err := pgx.BeginFunc(ctx, m.live, func(pgx.Tx) error { return run(ctx, m.live) }); err != nil {
		m.b.Fatal(err)
	}
}

func (m *massDeletion) expectRows(want int) {
	got := clustertest.QueryText(m.b, m.urlOf("live"), "SELECT count(*)::text FROM orders")
	if got != fmt.Sprint(want) {
		m.b.Fatalf("got %s rows, want %d", got, want)
	}
}

func (m *massDeletion) copyRows() {
	readSQL := fmt.Sprintf("COPY (SELECT * FROM orders WHERE id > %d) TO STDOUT", m.remainingRows)
	m.runTransaction(func(ctx context.Context, tx *pgx.Conn) error {
		return connect.PipeCopies(ctx, m.copied, []string{readSQL}, tx, []string{"COPY orders FROM STDIN"})
	})
	m.expectRows(m.rows)
}

func (m *massDeletion) plan() {
	var preview fromcopy.Preview
	from := fromcopy.Connection{Conn: m.copied}
	m.runTransaction(relation.StoreResult(&preview, from.PreviewRestore(fromcopy.Selection{Table: "orders"})))
}

func (m *massDeletion) restore() {
	m.restored = saved.UndoTable{Request: 1, RequestedAt: time.Now()}
	from := fromcopy.Connection{Conn: m.copied}
	selection := fromcopy.Selection{Table: "orders"}

	m.runTransaction(fromcopy.Restore(m.restored, from, selection, int64(m.rows), &saved.ChangeResult{}))
	m.expectRows(m.rows)
}

func (m *massDeletion) undo() {
	next := saved.UndoTable{Request: 2, RequestedAt: time.Now()}
	m.runTransaction(saved.Undo{Of: m.restored}.Run(next, int64(m.rows), &saved.ChangeResult{}))
	m.expectRows(m.remainingRows)
}
