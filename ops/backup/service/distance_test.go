package service

import (
	"fmt"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/pg/privateserver"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// smallTablesSQL creates tables as Prisma does: each has a serial key, an index, a foreign key and one row.
func smallTablesSQL(count int) (statements []string) {
	const tableSQL = `CREATE TABLE "Part%[1]d" (id serial PRIMARY KEY, name text NOT NULL, "parentId" int REFERENCES "Part%[2]d",
			"createdAt" timestamp(3) NOT NULL DEFAULT now());
		CREATE INDEX ON "Part%[1]d" ("parentId"); INSERT INTO "Part%[1]d" (name) VALUES ('one')`
	for n := 1; n <= count; n++ {
		statements = append(statements, fmt.Sprintf(tableSQL, n, n-(n-1)%10))
	}
	return statements
}

// newDistantService returns a service that reaches the database "shop" over a network, with TLS and a password, as its
// owner who is no superuser.
func newDistantService(tb testing.TB, server *privateserver.Cluster, tableCount int) (*Service, *clustertest.Network) {
	tb.Helper()
	clustertest.RequirePostgres(tb)
	clustertest.Exec(tb, server.URL("postgres"), "CREATE DATABASE shop")
	owner, _ := clustertest.CreateManagedRoles(tb, server.URL("shop"))
	clustertest.Exec(tb, owner, smallTablesSQL(tableCount)...)

	network := clustertest.NewNetwork(tb, clustertest.StartManagedProxy(tb, owner), 0)
	url := ops.Secret(network.URL)
	s := New(nil, Database{Name: "shop", StoreURL: "file://" + tb.TempDir(), LiveURL: url, BackupURL: url, RestoreURL: url, VerifyPolicy: "each"})
	tb.Cleanup(func() { _ = s.Close() })
	return s, network
}

func verifyWithoutDifferences(tb testing.TB, s *Service, id backup.ID) {
	tb.Helper()
	v, err := s.VerifyAndRecord(tb.Context(), "shop", id, backup.VerifyByRestoring, Origin{}, ignoreProgress)
	if err != nil || v.Method != backup.VerifyByRestoring || len(v.Problems)+len(v.Notes) > 0 {
		tb.Errorf("verification = %+v, %v; want a restore without differences", v, err)
	}
}

func TestManyTablesAreVerifiedAndRestoredInFewRoundTrips(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	s, network := newDistantService(t, clustertest.Start(t, nil), 300)
	checkRoundTrips := func(operation string, limit int, run func()) {
		before := network.RoundTrips()
		run()
		count := network.RoundTrips() - before
		t.Logf("%s: %d round trips", operation, count)
		if count > limit {
			t.Errorf("%s took %d round trips, want at most %d", operation, count, limit)
		}
	}

	taken, err := s.TakeBackup(t.Context(), "shop", Origin{}, ignoreProgress)
	testkit.FailOnError(t, err)

	network.SetRoundTripTime(2 * time.Millisecond) // without a delay, an early answer makes one request count twice
	checkRoundTrips("the verification", 1000, func() { verifyWithoutDifferences(t, s, taken.ID) })
	checkRoundTrips("the restore", 1000, func() {
		r, err := s.Restore(t.Context(), "shop", taken.ID, Destination{Name: "copy"}, Origin{}, ignoreProgress)
		if err != nil || len(r.IncompleteTables)+len(r.IncompleteObjects)+len(r.Notes) > 0 {
			t.Errorf("restore = %+v, %v; want it complete, without notes", r, err)
		}
	})
}
