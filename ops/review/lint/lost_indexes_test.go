package lint

import (
	"testing"

	"github.com/dbbot/dbbot/ops/sql/script"
)

func TestLostIndexIsReportedOnceAndJudgedBySize(t *testing.T) {
	for _, tt := range []struct {
		table, index, sql string
		level             Level
		line              int
	}{
		{"big", "big_note", "DROP INDEX big_note;\nANALYZE big", Warning, 1},
		{"big", "big_note", "SELECT 1;\nALTER TABLE big DROP note;\nSELECT 2", Warning, 2},
		{"small", "small_note", "ALTER TABLE small DROP note", Note, 1},
		{"counted", "counted_used", "DROP INDEX counted_used", Severe, 1},
	} {
		lost := LostIndex{Table: "public." + tt.table, Name: tt.index, StatementCount: 1}
		step := ParsedStep{Script: script.Parse([]byte(tt.sql))}
		step.Rehearsal.Comparison = &Comparison{LostIndexes: []LostIndex{lost}}

		got := findingsOfRule(usedIndexRule, Check([]ParsedStep{step}, sampleFacts()))
		if len(got) != 1 || got[0].Level != tt.level || got[0].Line != tt.line {
			t.Errorf("%+v: got %s", tt, formatFindings(got))
		}
	}
}

func TestPartialReplacementOfIndexIsLeftToPeople(t *testing.T) {
	check := newPlanCheck(nil, sampleFacts())
	for table, want := range map[string]bool{"public.big": true, "public.small": false} {
		got := check.judgeLostIndex(LostIndex{Table: table, Name: "old", StatementCount: 2, PartialName: "new"})
		if got.Level != Note || got.NeedsJudgement != want {
			t.Errorf("%s: got %+v", table, got)
		}
	}
}
