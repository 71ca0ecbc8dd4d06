package lint

import (
	"slices"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops/migrations/review/lint/locking"
)

// checkWithTraces checks a file for which a rehearsal traced every statement.
func checkWithTraces(sql string, trace ...StatementTrace) []Finding {
	p := parseStep(sql)
	for i := range trace {
		p.Traces = append(p.Traces, &trace[i])
	}
	return Check([]ParsedStep{p}, sampleFacts())
}

func TestRehearsalTraceOverridesPredictedRewritesAndScans(t *testing.T) {
	closed := locking.Lock{Relation: "public.big", Mode: locking.AccessExclusive}
	rewritten, read := closed, closed
	rewritten.Rewrite, read.Scan = true, true
	tests := []struct {
		sql         string
		trace       StatementTrace
		rule        string
		wantFinding bool
	}{
		{"ALTER TABLE big ALTER total TYPE money USING total::money", StatementTrace{Locks: []locking.Lock{rewritten}}, "type-rewrites", true},
		{"ALTER TABLE big ALTER total TYPE money USING total::money", StatementTrace{Locks: []locking.Lock{closed}}, "type-rewrites", false},
		{"ALTER TABLE big ADD COLUMN x int DEFAULT f()", StatementTrace{Locks: []locking.Lock{closed}}, "column-rewrites", false},
		{"ALTER TABLE big ALTER total SET NOT NULL", StatementTrace{Locks: []locking.Lock{closed}}, "set-not-null-scans", false},
		{"ALTER TABLE big ALTER total SET NOT NULL", StatementTrace{Locks: []locking.Lock{read}}, "set-not-null-scans", true},
		{"ALTER TABLE big ADD FOREIGN KEY (customer) REFERENCES customers", StatementTrace{Locks: []locking.Lock{{Relation: "public.big", Mode: locking.ShareRowExclusive}}}, "foreign-key-scans", true}, // empty tables mislead
		{"ALTER TABLE big ADD FOREIGN KEY (customer) REFERENCES customers", StatementTrace{HadRows: true, Locks: []locking.Lock{{Relation: "public.big", Mode: locking.ShareRowExclusive}}}, "foreign-key-scans", false},
		{"DO $$ BEGIN PERFORM f(); END $$", StatementTrace{Locks: []locking.Lock{rewritten}}, "seen-in-rehearsal", true},
		{"DO $$ BEGIN PERFORM f(); END $$", StatementTrace{Locks: []locking.Lock{{Relation: "public.big", Mode: locking.RowExclusive}}}, "seen-in-rehearsal", false},
		{"ALTER TABLE big ADD COLUMN x int", StatementTrace{Locks: []locking.Lock{closed}}, "seen-in-rehearsal", false},
		{"ALTER TABLE big ADD COLUMN x int", StatementTrace{Locks: []locking.Lock{rewritten}}, "seen-in-rehearsal", true},
		{"ALTER TABLE events ALTER id SET NOT NULL", StatementTrace{Locks: []locking.Lock{{Relation: "public.events", Mode: locking.AccessExclusive}, {Relation: "public.events_1", Mode: locking.AccessExclusive, Scan: true}}}, "set-not-null-scans", true},
	}
	for _, tt := range tests {
		if found := findingsOfRule(tt.rule, checkWithTraces(tt.sql, tt.trace)); (len(found) > 0) != tt.wantFinding {
			t.Errorf("%s, traced %+v: %s found %s, want a finding = %t",
				tt.sql, tt.trace.Locks, tt.rule, formatFindings(found), tt.wantFinding)
		}
	}
}

func TestTraceWithOldNameHidesNoFindingAboutRenamedTable(t *testing.T) {
	closed := locking.Lock{Relation: "public.big", Mode: locking.AccessExclusive}
	first := StatementTrace{Locks: []locking.Lock{closed}}
	second := StatementTrace{
		Locks:     []locking.Lock{{Relation: closed.Relation, Scan: true}},
		HeldModes: map[string]string{closed.Relation: closed.Mode},
	}

	for sql, rule := range map[string]string{
		"RENAME TO sales; ALTER TABLE sales ALTER total SET NOT NULL":                        "set-not-null-scans",
		"RENAME TO sales; ALTER TABLE sales ADD CHECK (total > 0)":                           "check-scans",
		"SET SCHEMA old; ALTER TABLE old.big ADD CHECK (total > 0)":                          "check-scans",
		"RENAME TO sales; ALTER TABLE sales ADD FOREIGN KEY (customer) REFERENCES customers": "foreign-key-scans",
	} {
		if found := checkWithTraces("ALTER TABLE big "+sql, first, second); len(findingsOfRule(rule, found)) != 1 {
			t.Errorf("%s: want %s, got %s", sql, rule, formatFindings(found))
		}
	}
}

// A rehearsal does not show a lock that the transaction already has. So the mode comes from the rules, and the rehearsal shows
// whether the statement reads or rewrites the rows.
func TestLocksHeldEarlierCombinePredictedModeWithTracedScan(t *testing.T) {
	p := parseStep("ALTER TABLE big ADD COLUMN x int; CREATE INDEX ON big (total); ALTER TABLE big ALTER total SET NOT NULL; COMMENT ON TABLE small IS 'x'; ALTER TABLE big ALTER total TYPE money USING total::money")
	held := map[string]string{"public.big": locking.AccessExclusive}
	p.Traces = []*StatementTrace{
		{Locks: []locking.Lock{{Relation: "public.big", Mode: locking.AccessExclusive}}, HeldModes: map[string]string{}},
		{Locks: []locking.Lock{{Relation: "public.big", Mode: locking.AccessExclusive, Scan: true}}, HeldModes: held},
		{HeldModes: held},
		{HeldModes: held},
		{HeldModes: held},
	}
	want := []string{"  public.big AccessExclusive\n", "  public.big Share scan\n", "  public.big AccessExclusive\n", "", "  public.big AccessExclusive\n"}
	for i := range want {
		if got := formatLocks(p.TracedOrExpectedLocks(i, p.Script.Statements[i], sampleFacts())); got != want[i] {
			t.Errorf("statement %d: got %q, want %q", i, got, want[i])
		}
	}
	if found := findingsOfRule("lock-held", Check([]ParsedStep{p}, sampleFacts())); len(found) != 1 || !strings.Contains(found[0].Message, "CREATE INDEX reads or writes all of big") {
		t.Errorf("got %+v, want one finding about CREATE INDEX", found)
	}
	if p.Traces = nil; slices.Equal(p.TracedOrExpectedLocks(2, p.Script.Statements[2], sampleFacts()), nil) || !p.TracedOrExpectedLocks(2, p.Script.Statements[2], sampleFacts())[0].Scan {
		t.Error("without a trace: got no scan, want the predicted one")
	}
}

// PostgreSQL may read an empty table completely although it would use an index on a full one, and the other way round.
func TestTracedScanOfRowChangeCountsOnlyIfTableHadRows(t *testing.T) {
	read := locking.Lock{Relation: "public.big", Mode: locking.RowExclusive, Scan: true}
	unread := locking.Lock{Relation: "public.big", Mode: locking.RowExclusive}
	for _, tt := range []struct {
		sql   string
		trace StatementTrace
		want  string
	}{
		{"DELETE FROM big WHERE id = 1", StatementTrace{Locks: []locking.Lock{read}}, "  public.big RowExclusive\n"},
		{"DELETE FROM big WHERE id = 1", StatementTrace{Locks: []locking.Lock{read}, HadRows: true}, "  public.big RowExclusive scan\n"},
		{"UPDATE big SET total = 1", StatementTrace{Locks: []locking.Lock{unread}}, "  public.big RowExclusive scan\n"},
		{"UPDATE big SET total = 1", StatementTrace{Locks: []locking.Lock{unread}, HadRows: true}, "  public.big RowExclusive\n"},
		{"DO $$ BEGIN END $$", StatementTrace{Locks: []locking.Lock{read}}, "  public.big RowExclusive\n"},
		{"DO $$ BEGIN END $$", StatementTrace{Locks: []locking.Lock{{Relation: "public.big", Mode: locking.AccessExclusive, Scan: true}}}, "  public.big AccessExclusive scan\n"},
	} {
		p := parseStep(tt.sql)
		p.Traces = []*StatementTrace{&tt.trace}
		if got := formatLocks(p.TracedOrExpectedLocks(0, p.Script.Statements[0], sampleFacts())); got != tt.want {
			t.Errorf("%s, rows %v: got %q, want %q", tt.sql, tt.trace.HadRows, got, tt.want)
		}
	}
}
