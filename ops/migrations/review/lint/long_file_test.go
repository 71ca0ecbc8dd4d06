package lint

import (
	"fmt"
	"strings"
	"testing"
)

func TestQueriesForCountsGrowNoFasterThanTheFile(t *testing.T) {
	t.Parallel()
	measureQueries := func(statementCount int) int {
		var sql strings.Builder
		for n := range statementCount {
			sql.WriteString(fmt.Sprintf("DELETE FROM big WHERE id = %d;\n", n))
		}
		queries := ListFactQueries([]ParsedStep{parseStep(sql.String())}, sampleFacts())
		return len(fmt.Sprint(queries.RowCounts))
	}
	short := measureQueries(100)
	if long := measureQueries(200); short == 0 || long > 2*short {
		t.Errorf("the queries have %d bytes for 100 statements, and %d for 200", short, long)
	}
}
