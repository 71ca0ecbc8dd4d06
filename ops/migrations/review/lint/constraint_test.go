package lint

import (
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// TestSaferTypeChangeAvoidsScanWithSeveralCheckConstraints drops and adds several CHECK constraints. If one stayed, PostgreSQL would still read every row.
func TestSaferTypeChangeAvoidsScanWithSeveralCheckConstraints(t *testing.T) {
	conn := clustertest.Connect(t, clustertest.NewDatabase(t))
	if _, err := conn.Exec(t.Context(), `CREATE TABLE big (code varchar(20) CONSTRAINT there CHECK (code <> '') CONSTRAINT "not A" CHECK (code <> 'a')); INSERT INTO big VALUES ('b')`); err != nil {
		t.Fatal(err)
	}
	facts := schema.Facts{Version: 15, SearchPath: []string{"public"}, Tables: map[string]schema.Table{"public.big": {Kind: schema.OrdinaryTable, Rows: 2_000_000, Columns: []schema.Column{{Name: "code", Type: "character varying(20)"}}, Constraints: []schema.Constraint{
		{Name: "there", Kind: schema.CheckConstraint, Columns: []string{"code"}, Definition: "CHECK (((code)::text <> ''::text))", Valid: true},
		{Name: "not A", Kind: schema.CheckConstraint, Columns: []string{"code"}, Definition: "CHECK (((code)::text <> 'a'::text))", Valid: true},
	}}}}
	const alter = "ALTER TABLE big ALTER code TYPE varchar(40)"
	found := findingsOfRule("check-scans", checkFiles(facts, alter))
	if len(found) != 1 || !strings.Contains(found[0].Message, "(there, not A)") {
		t.Fatalf("got %v, want one finding with both constraints", formatFindings(found))
	}
	now, later, _ := strings.Cut(found[0].SaferSQL, "-- in a later migration")
	for sql, scan := range map[string]bool{alter: true, now: false} {
		if measured := measureLocks(t, conn, sql, nil); len(measured) != 1 || measured[0].Scan != scan {
			t.Errorf("%s: got\n%swant one lock with scan = %t", sql, formatLocks(measured), scan)
		}
	}
	if _, err := conn.Exec(t.Context(), now+"--"+later); err != nil {
		t.Error(err)
	}
	var valid int
	if err := conn.QueryRow(t.Context(), "SELECT count(*) FROM pg_constraint WHERE conrelid = 'big'::regclass AND convalidated").Scan(&valid); err != nil || valid != 2 {
		t.Errorf("got %d valid constraints, %v, want 2", valid, err)
	}
}

func TestReferencedTableOfAnySizeWaitsForRewriteOfLargeTable(t *testing.T) {
	for rows, want := range map[int64]Level{2_000_000: Severe, 50_000: Severe, 900: Severe, 0: ""} {
		f := sampleFacts()
		customers := f.Tables["public.customers"]
		customers.Rows, customers.Bytes = rows, rows*100
		f.Tables["public.customers"] = customers
		if found := findingsOfRule("drop-locks-referenced", checkFiles(f, "ALTER TABLE big ALTER customer TYPE int")); WorstUnallowedLevel(found) != want {
			t.Errorf("%d rows: %s, want severity %q", rows, formatFindings(found), want)
		}
	}
}
