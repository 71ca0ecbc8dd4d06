package rehearse

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// BenchmarkRehearsal rehearses 50 statements in 10 files with a schema of 500 tables, including dumping the schema,
// creating the scratch database and dropping it. "again" is the second rehearsal of the same request, before it runs.
func BenchmarkRehearsal(b *testing.B) {
	url := clustertest.NewDatabase(b)
	var schema strings.Builder
	tables := clustertest.BenchmarkSize(500, 50)
	for i := range tables {
		fmt.Fprintf(&schema, "CREATE TABLE t%d (id bigint PRIMARY KEY, a int NOT NULL, b text CHECK (b <> ''), c timestamptz DEFAULT now(), up bigint REFERENCES t%d); CREATE INDEX ON t%d (a, c);\n", i, max(0, i-1), i)
	}
	clustertest.Exec(b, url, schema.String())
	var files []string
	for f := range 10 {
		var sql strings.Builder
		for s := range 5 {
			fmt.Fprintf(&sql, "ALTER TABLE t%d ADD COLUMN d%d int DEFAULT 1, ALTER a TYPE bigint;\n", f*tables/10+s, s)
		}
		files = append(files, sql.String())
	}
	o := sameServerOptions(b, url)
	all := parseSteps(files...)
	b.Run("first", func(b *testing.B) {
		for b.Loop() {
			r := New(discardLogger())
			t := rehearseSteps(b, r, o, all)
			if len(formatTracedLocks(t)) != 50 || t.Failure != nil {
				b.Fatalf("got %+v, want 50 traced statements", t)
			}
			b.ReportMetric(t.Took.Seconds(), "s/trace")
			r.Close()
		}
	})
	b.Run("again", func(b *testing.B) {
		r := New(discardLogger())
		defer r.Close()
		rehearseSteps(b, r, o, all)
		for b.Loop() {
			if t := rehearseSteps(b, r, o, all); len(formatTracedLocks(t)) != 50 {
				b.Fatalf("got %+v, want 50 traced statements", t)
			}
		}
	})
}

// BenchmarkDistantRehearsal adds a column to one of 150 tables, on a server that answers after 20 ms.
func BenchmarkDistantRehearsal(b *testing.B) {
	url := clustertest.NewDatabase(b)
	var schema strings.Builder
	for i := range clustertest.BenchmarkSize(150, 15) {
		fmt.Fprintf(&schema, `CREATE TABLE t%d (id text PRIMARY KEY, email text NOT NULL, at timestamp(3) DEFAULT now(), up text REFERENCES t%d);
			CREATE UNIQUE INDEX ON t%[1]d (email); CREATE INDEX ON t%[1]d (up);`, i, max(0, i-1))
	}
	clustertest.Exec(b, url, schema.String())

	o, network := sameServerOptions(b, url), clustertest.NewNetwork(b, url, 20*time.Millisecond)
	o.URL, o.SameServerURL = ops.Secret(network.URLThrough(url)), ops.Secret(network.URLThrough(o.SameServerURL.Reveal()))
	for b.Loop() {
		t := rehearseFiles(b, o, "ALTER TABLE t1 ADD COLUMN note text")
		if t.Comparison == nil {
			b.Fatalf("got %+v, want a complete rehearsal", t)
		}
		b.ReportMetric(t.Took.Seconds(), "s/trace")
	}
	b.ReportMetric(float64(network.RoundTrips())/float64(b.N), "roundtrips/op")
}
