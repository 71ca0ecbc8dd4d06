package lint

import (
	"fmt"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrate/review/lint/locking"
	"github.com/dbbot/dbbot/ops/sql/script"
)

func TestDurationEstimateDependsOnTableSizeAndKindOfWork(t *testing.T) {
	f := sampleFacts()
	big := f.Tables["public.big"]
	big.Bytes = 12 << 30
	big.Indexes[0].Bytes = 3 << 30
	f.Tables["public.big"] = big
	for sql, want := range map[string]string{
		"ALTER TABLE big ALTER total TYPE bigint":                   "8m32s for 15 GB",
		"ALTER TABLE big ALTER total SET NOT NULL":                  "1m1s for 12 GB",
		"CREATE INDEX CONCURRENTLY ON big (total)":                  "6m50s for 12 GB",
		"ALTER TABLE big ADD UNIQUE (total)":                        "6m50s for 12 GB",
		"ALTER TABLE small ALTER total SET NOT NULL":                "0s for 88 kB",
		"ALTER TABLE events ALTER id SET NOT NULL":                  "1s for 288 MB",
		"ALTER TABLE big ADD COLUMN x int":                          "",
		"UPDATE big SET total = 1":                                  "",
		"ALTER TABLE empty ALTER total SET NOT NULL":                "",
		"CREATE INDEX ON nowhere (x)":                               "",
		"ALTER TABLE big ADD CONSTRAINT c CHECK (id > 0) NOT VALID": "",
	} {
		s := script.Parse([]byte(sql)).Statements[0]
		e, hasEstimate := estimateDuration(s, locking.Predict(s, f), f)
		if got := fmt.Sprint(e.Duration.Round(time.Second), " for ", ops.Bytes(e.Bytes)); hasEstimate != (want != "") || hasEstimate && got != want {
			t.Errorf("%s: %v %s, want %s", sql, hasEstimate, got, want)
		}
	}
}
