package apply

import (
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/prisma8test"
)

// prisma8StateSQL returns all columns, and the rows of Prisma's tables without their times.
const prisma8StateSQL = `SELECT concat_ws(E'\n',
	(SELECT string_agg(concat_ws(' ', table_name, column_name, udt_name, is_nullable, column_default), E'\n' ORDER BY table_name, ordinal_position)
		FROM information_schema.columns WHERE table_schema IN ('public', 'prisma_contract')),
	(SELECT jsonb_agg(indexdef ORDER BY indexdef) FROM pg_indexes WHERE schemaname IN ('public', 'prisma_contract')),
	(SELECT jsonb_agg(to_jsonb(m) - 'updated_at') FROM prisma_contract.marker m),
	(SELECT jsonb_agg(to_jsonb(l) - 'created_at' ORDER BY id) FROM prisma_contract.ledger l),
	(SELECT jsonb_agg(to_jsonb(c) - 'created_at' ORDER BY core_hash) FROM prisma_contract.contract c))`

func TestPrisma8AndDbbotContinueAfterEachOther(t *testing.T) {
	t.Parallel()
	p := prisma8test.NewCLI(t, "candidate")
	f := planner.Folder{Tool: planner.Prisma, Dir: p.MigrationsDir()}
	dbbotFirst, prismaFirst := clustertest.NewDatabase(t), clustertest.NewDatabase(t)
	expectSameState := func() {
		t.Helper()
		got, want := clustertest.QueryText(t, dbbotFirst, prisma8StateSQL), clustertest.QueryText(t, prismaFirst, prisma8StateSQL)
		if got != want {
			t.Fatalf("the database that dbbot began:\n%s\nthe one that Prisma began:\n%s", got, want)
		}
	}

	const email = "email String @unique"
	p.PlanMigration("init", email)
	mustMigratePrisma8(t, dbbotFirst, 1, f)
	p.Run(prismaFirst, "db", "migrate")
	expectSameState()

	p.PlanMigration("note", email+"\nphone String?\nnote String @default(\"a<b & é\")")
	for _, database := range []string{dbbotFirst, prismaFirst} { // both tools must skip this operation
		clustertest.Exec(t, database, `ALTER TABLE "Customer" ADD phone text`)
	}
	p.Run(dbbotFirst, "db", "migrate")
	mustMigratePrisma8(t, prismaFirst, 2, f)
	expectSameState()

	p.Run(prismaFirst, "db", "verify", "--strict")
	if got := p.Run(prismaFirst, "migration", "status"); !strings.Contains(got, "Up to date") {
		t.Errorf("got %s, want Prisma to call the database up to date", got)
	}
}

func TestPrisma8SignedDatabaseKeepsOlderFolderUntilFirstMigration(t *testing.T) {
	expectOlderFolderUntilFirstMigration(t, "candidate")
}

func TestPrisma8FinalSignedDatabaseKeepsOlderFolderUntilFirstMigration(t *testing.T) {
	testkit.SkipIfShort(t)
	expectOlderFolderUntilFirstMigration(t, "final")
}

func expectOlderFolderUntilFirstMigration(t *testing.T, version string) {
	t.Parallel()
	p := prisma8test.NewCLI(t, version)
	database := clustertest.NewDatabase(t)
	older := fileContents{"1_init/migration.sql": `CREATE TABLE "Customer" (id serial PRIMARY KEY);`}
	mustMigratePrisma8(t, database, 1, writeFolder(t, planner.Prisma, older))
	p.PlanMigration("init", "")
	p.Run(database, "db", "sign")
	if drift, err := openConn(t, database, planner.Prisma, 0).ReadDrift(t.Context()); err != nil || len(drift.Objects()) > 0 {
		t.Errorf("got %+v, %v, want no drift", drift, err)
	}

	older["2_other/migration.sql"] = "CREATE TABLE other (id int);"
	olderFolder := writeFolder(t, planner.Prisma, older)
	mustMigratePrisma8(t, database, 2, olderFolder)

	p.PlanMigration("phone", "phone String?")
	report, err := runMigrations(t, database, 3, planner.Folder{Tool: planner.Prisma, Dir: p.MigrationsDir()}, planAllUp)
	if err != nil || len(report.FinishedSteps) != 1 {
		t.Fatalf("got %+v, %v, want only the migration after the signed contract", report, err)
	}
	p.Run(database, "db", "verify")

	set, _ := olderFolder.Load()
	if set.CompareWith(readHistory(t, database, planner.Prisma)).UnknownReason == nil {
		t.Error("the older folder still counts, want its state to be unknown")
	}
}

func TestPrisma8FinalRunnerAndDbbotWriteTheSame(t *testing.T) {
	t.Parallel()
	p := prisma8test.NewCLI(t, "final")
	byDbbot, byPrisma := clustertest.NewDatabase(t), clustertest.NewDatabase(t)
	p.PlanMigration("init", "")
	for _, database := range []string{byDbbot, byPrisma} {
		p.Run(database, "db", "migrate")
		clustertest.Exec(t, database, `ALTER TABLE "Customer" ADD phone text`) // both tools must skip this operation
	}

	p.PlanMigration("note", "phone String? @unique\nnote String @default(\"a<b & é\")")
	mustMigratePrisma8(t, byDbbot, 1, planner.Folder{Tool: planner.Prisma, Dir: p.MigrationsDir()})
	p.Run(byPrisma, "db", "migrate")

	stateSQL := strings.NewReplacer("'prisma_contract'", "'prisma_contract', 'prisma'", "prisma_contract", "prisma",
		"marker", "signatures", "'updated_at'", "'signed_at' ORDER BY space").Replace(prisma8StateSQL)
	if got, want := clustertest.QueryText(t, byDbbot, stateSQL), clustertest.QueryText(t, byPrisma, stateSQL); got != want {
		t.Errorf("after dbbot:\n%s\nafter Prisma:\n%s", got, want)
	}
}
