package apply

import (
	"fmt"
	"testing"

	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

const manyTablesSQL = `DO $$ BEGIN FOR n IN 1..%d LOOP
	EXECUTE replace('CREATE TABLE t_n (id serial PRIMARY KEY, a text NOT NULL, b int DEFAULT 0, c date, d bool, e uuid, f int, g int);
		CREATE INDEX ON t_n (a); CREATE POLICY own ON t_n USING (a = current_user);
		GRANT ALL ON t_n, t_n_id_seq TO PUBLIC, pg_monitor, pg_signal_backend', '_n', n::text);
	COMMIT;
END LOOP; END $$`

func BenchmarkReadDrift(b *testing.B) {
	for _, tables := range []int{200, clustertest.BenchmarkSize(2000, 20)} {
		url := clustertest.NewDatabase(b)
		clustertest.Exec(b, url, fmt.Sprintf(manyTablesSQL, tables))
		_, err := runMigrations(b, url, 1, writeFolder(b, planner.GolangMigrate, fileContents{"1_a.up.sql": "SELECT 1;"}), planAllUp)
		testkit.FailOnError(b, err)

		network := clustertest.NewNetwork(b, url, 0)
		c := openConn(b, network.URLThrough(url), planner.GolangMigrate, 0)
		_, err = c.ReadHistory(b.Context())
		testkit.FailOnError(b, err)

		for edits, sql := range []string{"SELECT", "ALTER TABLE t1 ADD note text; ANALYZE"} {
			clustertest.Exec(b, url, sql)
			b.Run(fmt.Sprintf("tables=%d/edits=%d", tables, edits), func(b *testing.B) {
				before := network.RoundTrips()
				for b.Loop() {
					if drift, err := c.ReadDrift(b.Context()); err != nil || len(drift.Objects()) != edits {
						b.Fatalf("got %v, %v, want %d objects", drift, err, edits)
					}
				}
				b.ReportMetric(float64(network.RoundTrips()-before)/float64(b.N), "trips/op")
			})
		}
	}
}
