package checks

import (
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/privateserver"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/pgtest"
)

// What the next INSERT needs is missing: a free id, or a partition.
func TestStatusFindsLaggingSequencesAndMissingPartitions(t *testing.T) {
	pgtest.ForEachVersion(t, func(t *testing.T, c *privateserver.Cluster) {
		url := pgtest.CreateShop(t, c)
		clustertest.Exec(t, url, `CREATE TABLE "Old Parcels" ("The id" bigserial UNIQUE)`, `INSERT INTO "Old Parcels" VALUES (1)`,
			"CREATE SEQUENCE shared", "CREATE TABLE by_hand (id int PRIMARY KEY DEFAULT nextval('shared'))", "INSERT INTO by_hand VALUES (1)",
			"CREATE TABLE fine (id int GENERATED ALWAYS AS IDENTITY PRIMARY KEY, note text)", "INSERT INTO fine (note) VALUES ('a')",
			"CREATE TABLE visits (at timestamptz DEFAULT now()) PARTITION BY RANGE (at)",
			"CREATE TABLE visits_old PARTITION OF visits FOR VALUES FROM ('2020-01-01') TO ('2020-02-01')",
			"CREATE TABLE hashed (id int) PARTITION BY HASH (id)", "CREATE TABLE hashed_0 PARTITION OF hashed FOR VALUES WITH (MODULUS 2, REMAINDER 0)",
			"CREATE TABLE archived (at date) PARTITION BY RANGE (at)", "CREATE TABLE archived_1 PARTITION OF archived FOR VALUES FROM ('2020-01-01') TO ('2021-01-01')",
			"CREATE TABLE clicks (ms bigint DEFAULT extract(epoch FROM now()) * 1000) PARTITION BY RANGE (ms)",
			"CREATE TABLE clicks_old PARTITION OF clicks FOR VALUES FROM (1577836800000) TO (1577923200000)",
			"CREATE TABLE numbered (id bigint) PARTITION BY RANGE (id)", "CREATE TABLE numbered_1 PARTITION OF numbered FOR VALUES FROM (1000000000) TO (2000000000)",
			"CREATE TABLE complete (at date DEFAULT now()) PARTITION BY RANGE (at)", "CREATE TABLE complete_1 PARTITION OF complete FOR VALUES FROM ('2020-01-01') TO (MAXVALUE)")
		s := readStatus(t, newTestReader(t, postgres.Database{URL: ops.Secret(url)}))
		ids := findFinding(StatusFindings(s, s.Thresholds), NextIDsTopic)
		isWarning := ids.Severity == ops.Warning && !ids.StopsCustomers && strings.Contains(ids.Summary, "would fail")
		if !isWarning || strings.Contains(ids.Summary, "fine") || !strings.Contains(ids.Summary, "shared") {
			t.Fatalf("finding = %+v, want a warning for the unused sequence shared, and not for the table fine", ids)
		}

		clustertest.Exec(t, url, "INSERT INTO by_hand VALUES (2)",
			"INSERT INTO by_hand DEFAULT VALUES ON CONFLICT DO NOTHING")
		s = readStatus(t, newTestReader(t, postgres.Database{URL: ops.Secret(url)}))
		ids = findFinding(StatusFindings(s, s.Thresholds), NextIDsTopic)
		if ids.Severity != ops.Critical || ids.StopsCustomers || !strings.Contains(ids.Summary, "will fail") {
			t.Fatalf("finding = %+v, want a critical one, but no outage, for the used sequence shared", ids)
		}
		s.Failures.Statements = []postgres.StoppedStatement{{}}
		if ids = findFinding(StatusFindings(s, s.Thresholds), NextIDsTopic); !ids.StopsCustomers {
			t.Fatalf("finding = %+v, want an outage once a statement has stopped succeeding", ids)
		}

		partitions := findFinding(StatusFindings(s, s.Thresholds), NextPartitionsTopic)
		for _, table := range []string{"visits has no partition", "hashed has no partition", "clicks has no partition"} {
			if partitions.Severity != ops.Critical || !strings.Contains(partitions.Summary, table) {
				t.Errorf("finding = %+v, want critical with %q", partitions, table)
			}
		}
		if strings.Contains(partitions.Summary, "archived") || strings.Contains(partitions.Summary, "numbered") || strings.Contains(partitions.Summary, "complete") {
			t.Errorf("summary = %s, want it without archived, numbered and complete", partitions.Summary)
		}
		clustertest.Exec(t, url, ids.Fix.Verbatim(), partitions.Fix.Verbatim(), `INSERT INTO "Old Parcels" DEFAULT VALUES`, "INSERT INTO visits DEFAULT VALUES", "INSERT INTO clicks DEFAULT VALUES")
	})
}
