package apply

import (
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

func TestStatementsOfOneTransactionShareRoundTrips(t *testing.T) {
	t.Parallel()
	body := `CREATE TABLE t (n int); CREATE FUNCTION twice(int) RETURNS int RETURN $1 * 2; PREPARE add (int) AS INSERT INTO t VALUES ($1);
		SELECT generate_series(1, 9000);` + strings.Repeat("EXECUTE add (twice(1));", 250)

	for _, sql := range []string{body, "SELECT; COMMIT; BEGIN;" + body + "COMMIT;"} {
		url := clustertest.NewDatabase(t)
		network := clustertest.NewNetwork(t, url, 0)
		_, err := runMigrations(t, network.URL, 1, writeFolder(t, planner.GolangMigrate, fileContents{"1_a.up.sql": sql}), planAllUp)
		testkit.FailOnError(t, err)

		if sum := clustertest.QueryText(t, url, "SELECT sum(n)::text FROM t"); sum != "500" || network.RoundTrips() > 150 {
			t.Errorf("got the sum %s in %d round trips, want 500 in at most 150", sum, network.RoundTrips())
		}
	}
}

func TestNoStatementRunsAfterFailedOne(t *testing.T) {
	t.Parallel()
	url := clustertest.NewDatabase(t)
	clustertest.Exec(t, url, "CREATE SEQUENCE runs")
	counting := strings.Repeat("SELECT nextval('runs');\n", 120)
	sql := counting + "SAVEPOINT s; SELECT 1 / 0;\nROLLBACK TO s;" + counting

	_, err := runMigrations(t, url, 1, writeFolder(t, planner.GolangMigrate, fileContents{"1_a.up.sql": sql}), planAllUp)
	if err == nil || !strings.Contains(err.Error(), "line 121") {
		t.Errorf("got %v, want a failure in line 121", err)
	}
	if runs := clustertest.QueryText(t, url, "SELECT last_value::text FROM runs"); runs != "120" {
		t.Errorf("%s statements have run, want 120", runs)
	}
}
