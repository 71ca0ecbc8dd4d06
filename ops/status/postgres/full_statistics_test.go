package postgres

import (
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/pgtest"
)

// repeatedScan matches a step of a plan that reads an intermediate result at least a hundred times.
var repeatedScan = regexp.MustCompile(`(CTE Scan|Function Scan|Materialize).* loops=\d{3,}`)

func TestStatusReadsFullStatisticsWithoutRepeatedScans(t *testing.T) {
	testkit.SkipIfShort(t)
	url := clustertest.Start(t, map[string]string{"shared_preload_libraries": "pg_stat_statements"}).URL("postgres")
	conn := clustertest.Connect(t, url)
	pgtest.ExecSQL(t, conn, "CREATE EXTENSION pg_stat_statements", "CREATE TABLE t (a int, b int)")

	var statements strings.Builder
	for n := range 4900 {
		sum := strings.NewReplacer("0", "+a", "1", "+b").Replace(fmt.Sprintf("%013b", n))
		fmt.Fprintf(&statements, "SELECT %s FROM t;", sum)
	}
	pgtest.ExecSQL(t, conn, statements.String(), "SELECT count(*), pg_sleep(0.2) FROM t")

	status := waitForStatus(t, newTestReader(t, Database{URL: ops.Secret(url)}), func(s Status) bool {
		return s.Statements.Fault == nil && len(s.Statements.Value.EverSlow) > 0
	})

	file, err := os.ReadFile("sql/statements.sql")
	testkit.FailOnError(t, err)
	sql := expandPlaceholders(strings.ReplaceAll(string(file), statStatementsPlaceholder, "public"), OldestVersion)
	known := slices.Collect(maps.Keys(status.Statements.Value.CallsByCaller))
	knownIDs := formatArray(ops.Map(known, func(c Caller) int64 { return c.StatementID }))
	knownRoles := formatArray(ops.Map(known, func(c Caller) int64 { return c.RoleID }))
	rows, err := conn.Query(t.Context(), "EXPLAIN (ANALYZE, TIMING OFF)\n"+sql, "{}", "{}", "", knownIDs, knownRoles)
	testkit.FailOnError(t, err)
	steps, err := pgx.CollectRows(rows, pgx.RowTo[string])
	testkit.FailOnError(t, err)

	t.Log(steps[len(steps)-1])
	if repeated := ops.Filter(steps, repeatedScan.MatchString); len(repeated) > 0 {
		t.Errorf("the query repeats these steps: %q", repeated)
	}
}
