package checks

import (
	"slices"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops/status/postgres"
)

// No piece of advice removes an index that another piece of advice depends on.
func TestIndexAdviceNeverDropsIndexThatOtherAdviceNeeds(t *testing.T) {
	const big = 5 << 20
	tests := map[string]struct {
		redundant, unused, bloated []postgres.Index
		want                       string
	}{
		"the longer one is unused: it goes, and the shorter one stays": {
			redundant: []postgres.Index{{Name: "a", CoveredBy: "ab", Bytes: big}}, unused: []postgres.Index{{Name: "ab", Bytes: big}}, want: "ab",
		},
		"the remaining duplicate is not reported as unused": {
			redundant: []postgres.Index{{Name: "a2", CoveredBy: "a1", IsDuplicate: true}}, unused: []postgres.Index{{Name: "a1", Bytes: big}, {Name: "a2", Bytes: big}}, want: "a2",
		},
		"an index to drop is not rebuilt": {
			redundant: []postgres.Index{{Name: "a2", CoveredBy: "a1", IsDuplicate: true}}, bloated: []postgres.Index{{Name: "a2"}, {Name: "a1"}}, want: "a2 a1",
		},
		"the remaining duplicate also covers a shorter index": {
			redundant: []postgres.Index{{Name: "ab2", CoveredBy: "ab1", IsDuplicate: true}, {Name: "a", CoveredBy: "ab1", Bytes: big}}, want: "ab2 a",
		},
		"small ones that overlap cost little": {redundant: []postgres.Index{{Name: "a", CoveredBy: "ab", Bytes: 8192}}},
	}
	for name, test := range tests {
		x := postgres.IndexReport{}
		x.Unused.Value.SinceReset = 30 * minUnusedPeriod
		x.Redundant.Value.Indexes, x.Unused.Value.Indexes, x.Bloated.Value.Indexes = test.redundant, test.unused, test.bloated
		var got []string
		for _, g := range IndexFindingsByProblem(x) {
			for _, f := range g.Findings {
				got = append(got, f.Index)
			}
		}
		if strings.Join(got, " ") != test.want {
			t.Errorf("%s: indexes = %q, want %q", name, got, test.want)
		}
	}
}

func TestIndexFixesDropRebuildOrCreateIndexDependingOnProblem(t *testing.T) {
	x := postgres.IndexReport{}
	x.Invalid.Value.Indexes = []postgres.Index{{Name: "a_ccnew"}, {Name: `"B_ccold1"`}, {Name: "c", Unique: true}, {Name: "d", Partitioned: true}, {Name: "ccnews"}}
	x.Missing.Value.ForeignKeys = []postgres.ForeignKey{{Table: "t", Columns: []string{"a", `"B"`}, ReferencedDeletes: 1}, {Table: "p", Columns: []string{"c"}, Partitioned: true}}
	x.Redundant.Value.Indexes = []postgres.Index{{Name: "whole", CoveredBy: "other", IsDuplicate: true, Partitioned: true}}
	var got []string
	for _, g := range IndexFindingsByProblem(x) {
		for _, f := range g.Findings {
			got = append(got, f.Fix.Verbatim())
		}
	}
	want := []string{
		"DROP INDEX CONCURRENTLY a_ccnew;", `DROP INDEX CONCURRENTLY "B_ccold1";`, "REINDEX INDEX CONCURRENTLY c;",
		"Create it on each of them, then ALTER INDEX d ATTACH PARTITION with each.", "REINDEX INDEX CONCURRENTLY ccnews;",
		`CREATE INDEX CONCURRENTLY ON t (a, "B");`,
		"First CREATE INDEX CONCURRENTLY on each partition. Then attach them: CREATE INDEX ON p (c);",
		"DROP INDEX whole;",
	}
	if !slices.Equal(got, want) {
		t.Errorf("fixes = %q, want %q", got, want)
	}
}
