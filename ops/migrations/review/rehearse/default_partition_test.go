package rehearse

import (
	"slices"
	"testing"

	"github.com/dbbot/dbbot/ops/migrations/review/lint"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

func TestDefaultPartitionIsOnlyReportedIfServerSearchesIt(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()

	url := clustertest.NewDatabase(t)
	clustertest.Exec(t, url, `CREATE TABLE events (id int) PARTITION BY LIST (id);
		CREATE TABLE events_rest PARTITION OF events DEFAULT;
		INSERT INTO events SELECT generate_series(10, 20000);
		ALTER TABLE events_rest ADD CHECK (id <> 2);
		ALTER TABLE events_rest ADD CHECK (id <> 3) NOT VALID;
		ANALYZE`)

	planner, rehearser := openForPlans(t, url), New(discardLogger())
	defer rehearser.Close()

	isAboutSearch := func(f lint.Finding) bool { return f.Rule == "default-partition-scans" }
	for value, isSearched := range map[string]bool{"2": false, "3": true, "4": true} {
		steps := parseSteps("CREATE TABLE events_new PARTITION OF events FOR VALUES IN (" + value + ")")
		trace := rehearseSteps(t, rehearser, sameServerOptions(t, url), steps)
		trace.AddToSteps(steps)

		findings := lint.Check(steps, readPlanFacts(t, planner, steps))
		if isReported := slices.ContainsFunc(findings, isAboutSearch); isReported != isSearched {
			t.Errorf("partition for %s: reported = %t, want %t", value, isReported, isSearched)
		}
	}
}
