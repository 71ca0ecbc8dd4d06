package apply

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/prisma8test"
)

// startFinalPrisma8 returns a project of 8.0.1 with a pending first migration.
func startFinalPrisma8(t *testing.T) (p *prisma8test.Project, f planner.Folder, database string) {
	t.Helper()
	testkit.SkipIfShort(t)
	t.Parallel()
	p, database = &prisma8test.Project{TB: t, Dir: t.TempDir(), FormatVersion: 1}, clustertest.NewDatabase(t)
	p.AddMigration("init", "", "a", prisma8test.Operation("CREATE TABLE t (id int)"))
	clustertest.Exec(t, database, prisma8test.FinalTablesSQL)
	return p, planner.Folder{Tool: planner.Prisma, Dir: p.MigrationsDir()}, database
}

func expectPrisma8Plan(t *testing.T, database string, f planner.Folder, want string) {
	t.Helper()
	set, err := f.Load()
	testkit.FailOnError(t, err)

	status := set.CompareWith(readHistory(t, database, f.Tool))
	got := fmt.Sprint("edited ", status.Edited, " pending ", planner.Names(status.Pending))
	if _, err := status.PlanUp(0, ""); err != nil {
		got += ops.ErrorMessageWithHint(err, "")
	}
	if !strings.Contains(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestPrisma8FinalNeedsKnownSignatureAndFormat(t *testing.T) {
	p, f, database := startFinalPrisma8(t)
	candidateSQL := planner.Prisma8.Definition().CreateTableSQL("", "")
	for sql, want := range map[string]string{
		"CREATE TABLE prisma.notes ()":                       "pending [init]",
		"UPDATE prisma.signatures SET core_hash = 'later'":   "does not know: prisma.signatures",
		"DELETE FROM prisma.signatures":                      "does not know",
		"DROP TABLE prisma.config":                           "does not know",
		"ALTER TABLE prisma.config RENAME policies TO rules": "does not know",

		candidateSQL:                 "does not know",
		"DROP SCHEMA prisma CASCADE": "prisma db migrate yourself once",

		"DROP SCHEMA prisma CASCADE; " + candidateSQL:         "prisma db migrate yourself once",
		`INSERT INTO prisma.config VALUES ('{"change": []}')`: "forbid migrations",
	} {
		clustertest.Exec(t, database, sql)
		expectPrisma8Plan(t, database, f, want)
		clustertest.Exec(t, database, "DROP SCHEMA IF EXISTS prisma, prisma_contract CASCADE", prisma8test.FinalTablesSQL)
	}

	_, reader := clustertest.NewRole(t, database, "reader", "")
	expectPrisma8Plan(t, reader, f, "read the tables of the schema prisma.")

	for _, p.FormatVersion = range []any{0, 2, "1", []int{1}} {
		p.AddMigration("next", "a", "b", prisma8test.Operation("SELECT 1"))
		expectPrisma8Plan(t, database, f, "a formatVersion that")
	}
	p.FormatVersion = nil
	p.AddMigration("next", "a", "b", prisma8test.Operation("SELECT 1"))
	expectPrisma8Plan(t, database, f, "from a release candidate")
}

func TestPrisma8CandidateKeepsItsPoliciesInTheMarker(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	p, f, database := startPrisma8(t)
	p.AddMigration("next", "a", "b", prisma8test.Operation("SELECT 1"))
	clustertest.Exec(t, database, `UPDATE prisma_contract.marker SET meta = '{"policies": {"change": []}}'`)
	expectPrisma8Plan(t, database, f, "forbid migrations")
}

func TestPrisma8FinalRunStopsIfPrismaHasChangedItsTables(t *testing.T) {
	_, f, database := startFinalPrisma8(t)
	c := openConn(t, database, f.Tool, 1)
	steps := planSteps(t, c, f, planAllUp)
	clustertest.Exec(t, database, "UPDATE prisma.signatures SET core_hash = 'later'")

	testkit.FailOnError(t, c.Lock(t.Context(), func(string) {}))
	if _, err := c.Run(t.Context(), steps, func(string, int64, int64) {}); err == nil || !strings.Contains(err.Error(), "Nothing was run") {
		t.Errorf("got %v, want a refusal", err)
	}
}

func TestPrisma8FinalRunsWithoutSnapshots(t *testing.T) {
	p, f, database := startFinalPrisma8(t)
	p.AddMigration("next", "a", "b", prisma8test.Operation("SELECT 1"))
	testkit.FailOnError(t, os.RemoveAll(f.Dir+"/snapshots"))
	mustMigratePrisma8(t, database, 1, f)

	const sql = `SELECT concat_ws(' ', left(core_hash, 1), profile_hash, (SELECT count(*) FROM prisma.contract),
		to_regnamespace('prisma_contract')) FROM prisma.signatures WHERE space = 'app'`
	if got := clustertest.QueryText(t, database, sql); got != "b profile 0" {
		t.Errorf("got %q, want the emitted contract, no stored snapshot and no tables of the candidate", got)
	}
}

func TestPrisma8FinalStoresNoContractIfEarlierMigrationsHaveNone(t *testing.T) {
	p, f, database := startFinalPrisma8(t)
	const takeSQL = "WITH taken AS (DELETE FROM prisma.contract RETURNING 1) SELECT count(*)::text FROM taken"
	mustMigratePrisma8(t, database, 1, f)
	first := clustertest.QueryText(t, database, takeSQL)

	p.AddMigration("next", "a", "b", prisma8test.Operation("SELECT 1"))
	mustMigratePrisma8(t, database, 2, f)
	if second := clustertest.QueryText(t, database, takeSQL); first != "1" || second != "0" {
		t.Errorf("the migrations stored %s and %s contracts, want 1 and 0", first, second)
	}
}

func TestPrisma8HashesOfBeforeTheUpgradeAreNoEdits(t *testing.T) {
	_, f, database := startFinalPrisma8(t)
	mustMigratePrisma8(t, database, 1, f)
	clustertest.Exec(t, database, "UPDATE prisma.ledger SET migration_hash = 'other'")
	expectPrisma8Plan(t, database, f, "edited [init]")

	clustertest.Exec(t, database, "UPDATE prisma.ledger SET id = DEFAULT WHERE space = '_prisma'")
	expectPrisma8Plan(t, database, f, "edited []")
}

func TestDriftIgnoresOnlyTheOwnTablesOfPrisma8(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	url := clustertest.NewDatabase(t)
	c, expectDrift := startDrift(t, url)
	clustertest.Exec(t, url, "CREATE SCHEMA prisma", "CREATE TABLE prisma.config ()", "CREATE TABLE prisma.signatures (space text)")
	expectDrift("with the application's tables", "[table prisma.config table prisma.signatures]")

	clustertest.Exec(t, url, "DROP SCHEMA prisma CASCADE", prisma8test.FinalTablesSQL, "CREATE TABLE prisma.notes ()")
	expectDrift("with Prisma's tables", "[table prisma.notes]")

	clustertest.Exec(t, url, "ALTER TABLE prisma.signatures RENAME core_hash TO other")
	drift, err := c.ReadDrift(t.Context())
	testkit.FailOnError(t, err)
	acceptDrift(t, c, drift)
	clustertest.Exec(t, url, "ALTER TABLE prisma.signatures RENAME other TO core_hash")
	expectDrift("with a baseline that has Prisma's tables", "[]")
}
