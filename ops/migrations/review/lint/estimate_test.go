package lint

import (
	"testing"
	"time"
)

func TestDurationEstimateDependsOnTableSizeAndKindOfWork(t *testing.T) {
	f := sampleFacts()
	big := f.Tables["public.big"]
	big.Bytes = 12 << 30
	f.Tables["public.big"] = big
	for sql, want := range map[string]string{
		"ALTER TABLE big ALTER total TYPE bigint":                   "1m51s",
		"ALTER TABLE big ALTER total SET NOT NULL":                  "25s",
		"CREATE INDEX CONCURRENTLY ON big (total)":                  "30s",
		"ALTER TABLE big ADD UNIQUE (total)":                        "30s",
		"ALTER TABLE small ALTER total SET NOT NULL":                "0s",
		"ALTER TABLE events ALTER id SET NOT NULL":                  "1s",
		"ALTER TABLE big ADD COLUMN x int":                          "0s",
		"UPDATE big SET total = 1":                                  "1m13s",
		"ALTER TABLE empty ALTER total SET NOT NULL":                "0s",
		"CREATE INDEX ON nowhere (x)":                               "0s",
		"ALTER TABLE big ADD CONSTRAINT c CHECK (id > 0) NOT VALID": "0s",
	} {
		_, work := CheckAndEstimate([]ParsedStep{parseStep(sql)}, f)
		if got := work[0][0].Duration.Round(time.Second).String(); got != want {
			t.Errorf("%s: got %s, want %s", sql, got, want)
		}
	}
}
