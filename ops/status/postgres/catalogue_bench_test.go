package postgres

import (
	"context"
	"fmt"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/pgtest"
)

// allReports are all reads of a database, each a method of Reader.
var allReports = []struct {
	name string
	ask  func(ctx context.Context, r *Reader) any
}{
	{"status", func(ctx context.Context, r *Reader) any { return r.Status(ctx, "orders") }},
	{"locks", func(ctx context.Context, r *Reader) any { return r.Locks(ctx, "orders") }},
	{"activity", func(ctx context.Context, r *Reader) any { return r.Activity(ctx, "orders") }},
	{"connections", func(ctx context.Context, r *Reader) any { return r.Connections(ctx, "orders") }},
	{"replication", func(ctx context.Context, r *Reader) any { return r.Replication(ctx, "orders") }},
	{"vacuum", func(ctx context.Context, r *Reader) any { return r.VacuumState(ctx, "orders") }},
	{"settings", func(ctx context.Context, r *Reader) any { return r.Settings(ctx, "orders") }},
	{"slow", func(ctx context.Context, r *Reader) any { return r.SlowStatements(ctx, "orders", ByTotalTime) }},
	{"readiness", func(ctx context.Context, r *Reader) any { return r.Readiness(ctx, "orders") }},
	{"sizes", func(ctx context.Context, r *Reader) any { return r.Sizes(ctx, "orders") }},
	{"sizes of all", func(ctx context.Context, r *Reader) any { return r.DatabaseSizes(ctx, []string{"orders"})[0] }},
	{"indexes", func(ctx context.Context, r *Reader) any { return r.FindIndexProblems(ctx, "orders") }},
	{"tables", func(ctx context.Context, r *Reader) any { return r.TableList(ctx, "orders") }},
	{"one table", func(ctx context.Context, r *Reader) any { return r.Table(ctx, "orders", "t9999") }},
	{"setup", func(ctx context.Context, r *Reader) any {
		return r.CheckSetup(ctx, "orders", []Duty{{Name: "read", Role: "looker"}, {Name: "migrate", Role: "app"}, {Name: "backup", Role: "keeper"}})
	}},
	{"a mistyped table", func(ctx context.Context, r *Reader) any { return r.Table(ctx, "orders", "t99991") }},
}

// BenchmarkCatalogue runs all reads on databases with 100, 1,000 and 10,000 tables, each with two indexes and a foreign key.
// It reports the median time of a read, and the time of its slowest query by pg_stat_statements. A read fails if a part of it
// was not ready in time.
func BenchmarkCatalogue(b *testing.B) {
	c := clustertest.Start(b, map[string]string{
		"shared_preload_libraries": "pg_stat_statements", "pg_stat_statements.track_planning": "on",
		"autovacuum": "off", "max_wal_size": "4GB", "shared_buffers": "128MB",
	})
	url := c.URL("postgres")
	conn := clustertest.Connect(b, url)
	pgtest.ExecSQL(b, conn, "CREATE EXTENSION pg_stat_statements", "CREATE TABLE customers (id int PRIMARY KEY)",
		`CREATE PROCEDURE grow(already int, wanted int) LANGUAGE plpgsql AS $$ BEGIN
			FOR n IN 10001 - wanted..10000 - already LOOP
				EXECUTE format('CREATE TABLE t%s (id int PRIMARY KEY, customer int REFERENCES customers, note text)', n);
				EXECUTE format('CREATE INDEX ON t%s (customer)', n);
				IF n % 500 = 0 THEN COMMIT; END IF;
			END LOOP; END $$`)
	r := newTestReader(b, Database{URL: ops.Secret(url)})
	before := 0
	for _, tables := range []int{100, clustertest.BenchmarkSize(1_000, 150), clustertest.BenchmarkSize(10_000, 200)} {
		pgtest.ExecSQL(b, conn, fmt.Sprintf("CALL grow(%d, %d)", before, tables), "VACUUM ANALYZE")
		before = tables
		timeReports(b, r, conn, tables)
	}
}

func timeReports(b *testing.B, r *Reader, conn *pgx.Conn, tables int) {
	for _, q := range allReports {
		b.Run(fmt.Sprintf("%s of %d tables", q.name, tables), func(b *testing.B) {
			q.ask(b.Context(), r) // connects, and fills the server's caches
			pgtest.ExecSQL(b, conn, "SELECT pg_stat_statements_reset()")
			var answers []time.Duration
			for b.Loop() {
				startedAt := time.Now()
				answer := q.ask(b.Context(), r)
				answers = append(answers, time.Since(startedAt))
				if unread := reportFaults(answer); unread != nil {
					b.Fatal(unread)
				}
			}
			slices.Sort(answers)
			answer := float64(answers[len(answers)/2].Microseconds()) / 1000
			slowest := slowestQuery(b, conn)
			b.ReportMetric(0, "ns/op") // it would be a mean, which a single pause of the machine distorts
			b.ReportMetric(answer, "answer-ms")
			b.ReportMetric(slowest, "slowest-query-ms")
			b.ReportMetric(answer/slowest, "answer/slowest")
		})
	}
}

// slowestQuery returns the mean time, planning included, of dbbot's slowest query since the last reset.
func slowestQuery(b *testing.B, conn *pgx.Conn) (ms float64) {
	err := conn.QueryRow(b.Context(), "SELECT max(mean_exec_time + mean_plan_time) FROM pg_stat_statements WHERE query LIKE '%/* dbbot */%'").Scan(&ms)
	if err != nil {
		b.Fatal(err)
	}
	return ms
}

// reportFaults names the sections of a report that could not be read.
func reportFaults(report any) (all []string) {
	v := reflect.ValueOf(report)
	for i := range v.NumField() {
		field := v.Field(i)
		if field.Type() == reflect.TypeFor[ReportHeader]() {
			all = append(all, reportFaults(field.Interface())...)
		}
		if fault, ok := field.Interface().(*ops.Error); ok && fault != nil {
			all = append(all, fault.Message)
		}
		if field.Kind() != reflect.Struct {
			continue
		}
		if f := field.FieldByName("Fault"); f.IsValid() && !f.IsNil() {
			all = append(all, v.Type().Field(i).Name+": "+f.Interface().(*ops.Error).Message)
		}
	}
	return all
}
