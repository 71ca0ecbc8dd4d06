package lint

import (
	"slices"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
)

// factsWithoutCountedRows has the table small with this number of rows. Each count that the file needs finds no row.
func factsWithoutCountedRows(rows int64, sql string) schema.Facts {
	facts := sampleFacts()
	small := facts.Tables["public.small"]
	small.Rows = rows
	for i, c := range small.Columns {
		small.Columns[i].TypeKey = c.ResolveTypeKey()
	}
	facts.Tables["public.small"] = small

	facts.CountedRows = map[string]int64{}
	for _, query := range ListFactQueries([]ParsedStep{parseStep(sql)}, facts).RowCounts {
		facts.CountedRows[query] = 0
	}
	return facts
}

func TestUpdateThatMatchesAllRowsLosesDataUnlessTableIsTiny(t *testing.T) {
	for _, sql := range []string{
		"UPDATE small SET note = 'new' WHERE note = 'old'",
		"UPDATE small SET total = 0 WHERE id IN (1, 2, 3)",
		"UPDATE small SET note = lower(note) WHERE note <> lower(note)",
	} {
		for rows, want := range map[int64]bool{3: false, 99: false, 100: true, 50_000: true} {
			facts := factsWithoutCountedRows(rows, sql)
			for query := range facts.CountedRows {
				if strings.Contains(query, "IS DISTINCT FROM") { // every row gets another value
					facts.CountedRows[query] = rows
				}
			}

			findings := checkFiles(facts, sql)
			if got := slices.ContainsFunc(findings, func(f Finding) bool { return f.LosesData }); got != want {
				t.Errorf("%s, %d rows: loses data = %t, want %t", sql, rows, got, want)
			}
		}
	}
}

func TestUpdateOfNearlyAllRowsLosesDataIfItOverwritesValues(t *testing.T) {
	for _, tt := range []struct {
		sql             string
		rows, otherRows int64
		want            bool
	}{
		{"UPDATE small SET total = 0 WHERE id > 10", 900, 10, true},
		{"UPDATE small SET note = NULL WHERE id <> 7", 120, 1, true},
		{"UPDATE small SET note = 'x' WHERE total < 5 OR id > 3", 9000, 900, true},
		{"UPDATE small SET note = 'new' WHERE note = 'old'", 900, 91, false},
		{"UPDATE small SET note = '' WHERE note IS NULL", 900, 10, false},
		{"UPDATE small SET total = 0 WHERE id > 2", 40, 2, false},
		{"UPDATE small SET total = 0 WHERE id = 2", 900, CountTimedOut, false},
	} {
		facts := factsWithoutCountedRows(tt.rows, tt.sql)
		for query := range facts.CountedRows {
			if strings.Contains(query, "IS NOT TRUE") {
				facts.CountedRows[query] = tt.otherRows
			}
			if strings.Contains(query, "IS DISTINCT FROM NULL") {
				facts.CountedRows[query] = tt.rows
			}
		}

		if got := slices.ContainsFunc(checkFiles(facts, tt.sql), func(f Finding) bool { return f.LosesData }); got != tt.want {
			t.Errorf("%+v: loses data = %t", tt, got)
		}
	}
}

func TestUncheckedWorkIsWarningUnlessTableIsSmall(t *testing.T) {
	for sql, rule := range map[string]string{
		"INSERT INTO small (id) SELECT id FROM customers; CREATE UNIQUE INDEX ON small (note)":     "rows-in-the-way",
		"DO $$ BEGIN FOR i IN 1..9 LOOP UPDATE small SET total = i WHERE id = i; END LOOP; END $$": "unseen-code",
		"DO $$ BEGIN WHILE random() < 0.5 LOOP INSERT INTO small DEFAULT VALUES; END LOOP; END $$": "unseen-code",
	} {
		for rows, want := range map[int64]Level{3: Note, 50_000: Warning} {
			if got := WorstUnallowedLevel(findingsOfRule(rule, checkFiles(factsWithoutCountedRows(rows, sql), sql))); got != want {
				t.Errorf("%s, %d rows: got %q, want %q", sql, rows, got, want)
			}
		}
	}
}

func TestDeleteThatMatchesAllRowsOfTinyTableIsSevere(t *testing.T) {
	const sql = "DELETE FROM small WHERE note = 'old'"
	if got := WorstUnallowedLevel(checkFiles(factsWithoutCountedRows(3, sql), sql)); got != Severe {
		t.Errorf("got %q, want %q", got, Severe)
	}
}
