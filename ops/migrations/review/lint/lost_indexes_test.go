package lint

import (
	"testing"

	"github.com/dbbot/dbbot/ops/pg/script"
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

func TestDroppedIndexWarnsUnlessAnotherReplacesIt(t *testing.T) {
	const (
		drop   = "DROP INDEX counted_used; "
		alter  = "ALTER TABLE counted "
		create = "CREATE INDEX new ON counted "
	)
	for name, tt := range map[string]struct {
		files        []string
		wantsWarning bool
	}{
		"unique constraint":      {[]string{drop + alter + "ADD UNIQUE (note)"}, false},
		"primary key":            {[]string{drop + alter + "ADD PRIMARY KEY (note, id)"}, false},
		"widened constraint":     {[]string{alter + "DROP CONSTRAINT counted_used, ADD UNIQUE (note, id)"}, false},
		"later file":             {[]string{drop, create + "(note)"}, false},
		"earlier file":           {[]string{create + "(note, id)", drop}, false},
		"renamed column":         {[]string{drop + alter + "RENAME note TO text; " + create + "(text)"}, false},
		"renamed table":          {[]string{drop + create + "(note); " + alter + "RENAME TO other"}, false},
		"default operator class": {[]string{drop + create + "USING btree (note text_ops)"}, false},

		"other leading column":   {[]string{drop + alter + "ADD UNIQUE (id, note)"}, true},
		"partial index":          {[]string{drop + create + "(note) WHERE id > 7"}, true},
		"expression":             {[]string{drop + create + "(lower(note))"}, true},
		"other operator class":   {[]string{drop + create + "(note text_pattern_ops)"}, true},
		"other collation":        {[]string{drop + create + `(note COLLATE "C")`}, true},
		"other method":           {[]string{drop + create + "USING gin (note gin_trgm_ops)"}, true},
		"other table":            {[]string{drop + "ALTER TABLE big ADD UNIQUE (note)"}, true},
		"replacement is dropped": {[]string{create + "(note); " + drop, "DROP INDEX new"}, true},
	} {
		t.Run(name, func(t *testing.T) {
			got := findingsOfRule(usedIndexRule, checkFiles(sampleFacts(), tt.files...))
			if (len(got) > 0) != tt.wantsWarning {
				t.Errorf("got %q, want a warning: %t", formatFindings(got), tt.wantsWarning)
			}
		})
	}
}

func TestOnlyEvidenceOfRehearsalWithdrawsWarningAboutIndex(t *testing.T) {
	replaced := []string{"public.counted_used"}
	lost := []LostIndex{{Table: "public.counted", Name: "counted_used", StatementCount: 1}}

	for name, tt := range map[string]struct {
		comparison Comparison
		want       Level
	}{
		"no evidence":         {Comparison{}, Severe},
		"replaced":            {Comparison{ReplacedIndexes: replaced}, ""},
		"another is replaced": {Comparison{ReplacedIndexes: []string{"other.counted_used"}}, Severe},
		"a plan is worse":     {Comparison{ReplacedIndexes: replaced, LostIndexes: lost}, Warning},
	} {
		t.Run(name, func(t *testing.T) {
			step := parseStep("DROP INDEX counted_used")
			step.Rehearsal.Comparison = &tt.comparison

			facts := sampleFacts()
			table := facts.Tables["public.counted"]
			table.Rows = 50_000
			facts.Tables["public.counted"] = table

			got := findingsOfRule(usedIndexRule, Check([]ParsedStep{step}, facts))
			if WorstUnallowedLevel(got) != tt.want {
				t.Errorf("got %q, want the level %q", formatFindings(got), tt.want)
			}
		})
	}
}
