package lint

import (
	"fmt"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops/pg/script"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// BenchmarkCheck checks 300 files with 3,000 statements for 300 tables.
func BenchmarkCheck(b *testing.B) {
	f := sampleFacts()
	var steps []ParsedStep
	for i := range 300 {
		f.Tables[fmt.Sprintf("public.t_%d", i)] = f.Tables["public.big"]
		sql := strings.ReplaceAll(`ALTER TABLE t_@ ADD COLUMN c_@ int NOT NULL DEFAULT 0;
			CREATE TABLE n_@ (id bigint PRIMARY KEY, t bigint REFERENCES t_@, note text, at timestamptz DEFAULT now());
			CREATE INDEX ON n_@ (t); CREATE INDEX i_@ ON t_@ (total, note); UPDATE t_@ SET total = 0 WHERE note IS NULL;
			ALTER TABLE t_@ ALTER total SET NOT NULL; ALTER TABLE t_@ ADD CONSTRAINT k_@ CHECK (total > 0) NOT VALID;
			INSERT INTO n_@ (id, t) SELECT id, id FROM t_@; COMMENT ON TABLE t_@ IS 'x'; DROP INDEX big_note;`, "@", fmt.Sprint(i))
		steps = append(steps, parseStep(sql))
	}
	b.ReportAllocs()
	for b.Loop() {
		if len(Check(steps, f)) == 0 || len(MentionedNames(steps)) == 0 {
			b.Fatal("got no findings or names, want some")
		}
	}
}

// BenchmarkParseAndCheck includes the time to parse the files.
func BenchmarkParseAndCheck(b *testing.B) {
	sql := []byte(strings.Repeat("ALTER TABLE big ADD COLUMN c int NOT NULL DEFAULT 0;\n", clustertest.BenchmarkSize(3000, 100)))
	f := sampleFacts()
	b.ReportAllocs()
	for b.Loop() {
		Check([]ParsedStep{{Script: script.Parse(sql)}}, f)
	}
}

// BenchmarkPlanOfHundredFiles runs the two checks that the preview of a plan needs.
func BenchmarkPlanOfHundredFiles(b *testing.B) {
	f := sampleFacts()
	var steps []ParsedStep
	for i := range 100 {
		sql := fmt.Sprintf("CREATE TABLE many_%d (id bigint PRIMARY KEY); ALTER TABLE big ADD COLUMN c_%[1]d int;", i)
		steps = append(steps, parseStep(sql))
	}
	b.ReportAllocs()
	for b.Loop() {
		ListFactQueries(steps, f)
		Check(steps, f)
	}
}
