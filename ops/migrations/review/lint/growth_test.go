package lint

import (
	"runtime"
	"strconv"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
	"github.com/dbbot/dbbot/ops/pg/script"
	"github.com/dbbot/dbbot/ops/testkit"
)

// The test is not parallel, because it counts the allocations of the whole process.
func TestLintOfHistoryAllocatesInProportionToMigrations(t *testing.T) {
	testkit.SkipIfShort(t)
	for _, statements := range []string{
		"ALTER TABLE t@ ADD b int; CREATE INDEX i@ ON t@ (p)",
		"ALTER TABLE t@ ENABLE ROW LEVEL SECURITY; CREATE POLICY p ON t@ USING (true); GRANT SELECT ON t@ TO web",
		"ALTER TABLE t@ RENAME TO u@; CREATE TABLE v@ (u int REFERENCES u@); DROP TABLE v@",
		"CREATE INDEX IF NOT EXISTS i@ ON t@ (p); DROP INDEX i@; CREATE TYPE e@ AS ENUM ('a'); DROP TYPE e@",
	} {
		for _, hasServer := range []bool{false, true} {
			small := bytesAllocatedByHistoryCheck(statements, 30, hasServer)
			large := bytesAllocatedByHistoryCheck(statements, 300, hasServer)
			if large > 13*small {
				t.Errorf("%s (server: %t): 300 tables allocate %d bytes, want at most 13 times the %d of 30 tables",
					statements, hasServer, large, small)
			}
		}
	}
}

// bytesAllocatedByHistoryCheck checks each statement for each table as a plan of its own. @ is the table's number.
func bytesAllocatedByHistoryCheck(statements string, tableCount int, hasServer bool) uint64 {
	facts := schema.FolderFacts(true)
	if hasServer {
		facts.Tables = map[string]schema.Table{}
	}
	var plans [][]ParsedStep
	for i := range tableCount {
		number := strconv.Itoa(i)
		if hasServer {
			facts.Tables["public.t"+number] = schema.Table{Kind: schema.OrdinaryTable, Columns: []schema.Column{{Name: "p"}}}
		}
		for sql := range strings.SplitSeq("CREATE TABLE IF NOT EXISTS t@ (p int PRIMARY KEY);"+statements, ";") {
			plans = append(plans, []ParsedStep{{Script: script.Parse([]byte(strings.ReplaceAll(sql, "@", number)))}})
		}
	}

	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	CheckHistory(nil, plans, facts)
	runtime.ReadMemStats(&after)
	return after.TotalAlloc - before.TotalAlloc
}
