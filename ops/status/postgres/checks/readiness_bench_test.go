package checks

import (
	"fmt"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// createLargeDatabase creates 10,000 tables, each with a primary key, a sequence and a second index. Every tenth table has a policy, a view
// and a function.
func createLargeDatabase(b *testing.B) string {
	b.Helper()
	url := clustertest.Start(b, map[string]string{"max_locks_per_transaction": "64"}).URL("postgres")
	clustertest.Exec(b, url, "CREATE ROLE app LOGIN", "ALTER SCHEMA public OWNER TO app")
	hundreds := clustertest.BenchmarkSize(100, 2)
	for hundred := range hundreds { // in transactions of their own, because the server's lock table is limited
		clustertest.Exec(b, url, fmt.Sprintf("SELECT set_config('dbbot.from', '%d', false)", 100*hundred), `DO $$ DECLARE n int; BEGIN
			FOR n IN SELECT current_setting('dbbot.from')::int + i FROM generate_series(1, 100) i LOOP
				EXECUTE format('CREATE TABLE t%s (id serial PRIMARY KEY, note text, parent int)', n);
				EXECUTE format('CREATE INDEX ON t%s (parent)', n);
				IF n % 10 = 0 THEN
					EXECUTE format('ALTER TABLE t%s ENABLE ROW LEVEL SECURITY', n);
					EXECUTE format('CREATE POLICY p ON t%s USING (true)', n);
					EXECUTE format('CREATE VIEW v%s AS SELECT * FROM t%s', n, n);
					EXECUTE format('CREATE FUNCTION f%s() RETURNS int LANGUAGE sql AS $f$SELECT 1$f$', n);
				END IF;
			END LOOP; END $$`)
	}
	var tables int
	if err := clustertest.Connect(b, url).QueryRow(b.Context(), "SELECT count(*) FROM pg_tables WHERE schemaname = 'public'").Scan(&tables); err != nil || tables != 100*hundreds {
		b.Fatal(tables, err)
	}
	clustertest.Exec(b, url, "VACUUM ANALYZE pg_class, pg_attribute, pg_index, pg_depend, pg_constraint")
	return url
}

// BenchmarkReadiness reads the checklist and the setup of a database with 10,000 tables. "slowest" is the time of the slowest
// section.
func BenchmarkReadiness(b *testing.B) {
	url := createLargeDatabase(b)
	r := newTestReader(b, postgres.Database{URL: ops.Secret(url)})
	b.Run("checklist", func(b *testing.B) {
		for b.Loop() {
			for _, c := range ReadinessFindings(r.Readiness(b.Context(), "orders"), checklistDay) {
				if c.Severity == ops.Unknown {
					b.Fatalf("finding = %+v, want a known severity", c)
				}
			}
		}
	})
	b.Run("setup", func(b *testing.B) {
		duties := []postgres.Duty{{Name: "read", Role: "looker"}, {Name: "migrate", Role: "app"}, {Name: "backup", Role: "keeper"}, {Name: "restore", Role: "keeper"}}
		for b.Loop() {
			if s := r.CheckSetup(b.Context(), "orders", duties); s.Missing.Fault != nil {
				b.Fatal(s.Missing.Fault, s.Missing.Fault.Cause)
			}
		}
	})
	for _, file := range []string{"ready_server", "ready_roles", "ready_rows", "ready_tables", "ready_sequences", "freeze", "connections"} {
		b.Run(file, func(b *testing.B) {
			var answer postgres.Reading[map[string]any]
			one := postgres.QueryInto(file, &answer)
			if file == "ready_server" {
				one = one.WithArgs("false")
			}
			for b.Loop() {
				if r.RunQueries(b.Context(), "orders", one); answer.Fault != nil {
					b.Fatal(answer.Fault, answer.Fault.Cause)
				}
			}
		})
	}
}
