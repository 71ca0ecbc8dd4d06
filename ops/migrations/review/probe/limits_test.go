package probe

import (
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

const seedsSQL = `
	CREATE TABLE orders (id int);
	CREATE TABLE samples (n int);
	CREATE TABLE days (n int) PARTITION BY LIST (n);
	CREATE TABLE all_days PARTITION OF days DEFAULT;
	GRANT ALL ON samples, days TO PUBLIC;
	CREATE FUNCTION seed() RETURNS void LANGUAGE sql AS 'INSERT INTO samples SELECT generate_series(1, 1000000)';
	CREATE FUNCTION seed_few() RETURNS void LANGUAGE sql AS 'INSERT INTO samples SELECT generate_series(1, 100)';
	CREATE FUNCTION seed_quietly() RETURNS void LANGUAGE plpgsql
		AS 'BEGIN PERFORM seed(); EXCEPTION WHEN OTHERS THEN END';
	CREATE FUNCTION seed_days() RETURNS void LANGUAGE plpgsql
		AS $$ BEGIN EXECUTE 'INSERT INTO days SELECT generate_series(1, 1000000)'; END $$`

func TestSeedFunctionsRunOnlyIfAffectedAndOnlyOnceUpToRowLimit(t *testing.T) {
	t.Parallel()
	url := clustertest.NewDatabase(t)
	clustertest.Exec(t, url, seedsSQL)
	conn := clustertest.Connect(t, url)

	for _, tt := range []struct {
		table       string
		wantUntried string
		wantStops   string
	}{
		{"orders", "", "0"},
		{"samples", "seed seed_quietly", "2"},
		{"days", "seed_days", "1"},
		{"days", "seed_days", "1"},
	} {
		clustertest.Exec(t, url, "TRUNCATE samples, days")
		e := examineBefore(t, conn, ownerOptions, "ALTER TABLE "+tt.table+" ADD x int")
		if got := strings.Join(e.ListUntried(e, nil), " "); got != tt.wantUntried {
			t.Errorf("%s: untried are %q, want %q", tt.table, got, tt.wantUntried)
		}

		// 10,000 rows need 360 kB, which stay after the rollback.
		const stopsSQL = "SELECT ((pg_relation_size('samples') + pg_relation_size('all_days')) / 350000)::text"
		if got := clustertest.QueryText(t, url, stopsSQL); got != tt.wantStops {
			t.Errorf("%s: the probes wrote %s times the limit, want %s", tt.table, got, tt.wantStops)
		}
	}
}
