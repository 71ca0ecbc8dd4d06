package lint

import (
	"slices"
	"strings"
	"testing"
)

var rowExamples = []ruleExample{
	{
		rule:     "many-rows",
		reported: []string{"UPDATE big SET total = 1 WHERE id > 7"},
		accepted: []string{"DELETE FROM big WHERE id > 7", "UPDATE big SET total = 1 WHERE id > 8", "UPDATE big SET total = 1"},
	},
}

// The rule needs the planner's estimate. Without an estimate, it has no finding.
func TestLintSeverityOfLargeWritesGrowsWithEstimatedRows(t *testing.T) {
	const where = " WHERE id > 7"
	for sql, test := range map[string]struct {
		rows int64
		want string
	}{
		"UPDATE big SET total = 1" + where:                            {12_000, "warning UPDATE writes about 12,000 rows of big, as PostgreSQL estimates."},
		"DELETE FROM big" + where:                                     {1_000_000, "severe DELETE deletes about 1.0 million rows of big, as PostgreSQL estimates."},
		"INSERT INTO big SELECT * FROM small":                         {10_000, "warning INSERT adds about 10,000 rows of big, as PostgreSQL estimates."},
		"MERGE INTO big USING small ON true WHEN MATCHED THEN DELETE": {10_000, "warning MERGE looks at about 10,000 rows of big, as PostgreSQL estimates."},
		"UPDATE small SET total = 1" + where:                          {9_999, ""},
		"UPDATE big SET total = 2":                                    {2_400_000, ""}, // change-without-where says it
		"UPDATE middling SET total = 1" + where:                       {-1, ""},
		"CREATE TABLE t (id int); UPDATE t SET id = 1" + where:        {-1, ""},
		"UPDATE gone SET total = 1" + where:                           {-1, ""},
	} {
		p, f := parseStep(sql), sampleFacts()
		countable := RowEstimateQueries([]ParsedStep{p, p}, f)
		queries := p.Script.Statements[len(p.Script.Statements)-1].Text
		if test.rows >= 0 {
			f.EstimatedRows = map[string]int64{queries: test.rows}
		}
		exists := !strings.Contains(sql, "UPDATE t ") && !strings.Contains(sql, "UPDATE gone ")
		if slices.Contains(countable, queries) != exists || len(countable) > 1 {
			t.Errorf("%s: queries = %q, want one only for an existing table", sql, countable)
		}
		got := ""
		for _, found := range findingsOfRule("many-rows", Check([]ParsedStep{p}, f)) {
			got = string(found.Level) + " " + found.Message
		}
		if got != test.want {
			t.Errorf("%s: got %s, want %v", sql, got, test.want)
		}
	}
}
