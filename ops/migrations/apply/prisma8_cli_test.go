package apply

import (
	"cmp"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/prisma8test"
)

// prisma8CLI is a project in which Prisma's own command line writes the migrations.
type prisma8CLI struct {
	prisma8test.Project
	lastMigration string
	version       string // the directory in .ci/npm/prisma8
}

func newPrisma8CLI(t *testing.T, version string) *prisma8CLI {
	t.Helper()
	testkit.SkipIfShort(t)
	packages := os.Getenv("PRISMA8")
	if packages == "" {
		t.Skip("PRISMA8 does not say where .ci/npm/prisma8 is (.ci/run installs what it needs)")
	}
	testkit.TrackFolders(t, packages)

	p := &prisma8CLI{Project: prisma8test.Project{TB: t, Dir: t.TempDir()}, version: version}
	if err := os.Symlink(filepath.Join(packages, version, "node_modules"), filepath.Join(p.Dir, "node_modules")); err != nil {
		t.Fatal(err)
	}
	p.WriteFile("package.json", `{"type": "module"}`)
	p.WriteFile("prisma.config.ts", `import { definePrismaConfig } from '@prisma/cli-engine';
		import { defineConfig } from '@prisma/orm-postgres/config';
		export default definePrismaConfig({
			orm: defineConfig({ contract: './src/prisma/contract.prisma', db: { connection: process.env.DATABASE_URL } }),
		});`)

	p.WriteFile("prisma.js", `import './node_modules/prisma/dist/prisma.js';`)
	if version == "final" { // the libraries have all commands of the ORM
		p.WriteFile("prisma.js", `import { runOrmBin } from '@prisma/orm-toolchain/cli'; await runOrmBin();`)
		p.ReplaceInFile("prisma.config.ts", "{ defineConfig }", "{ defineConfig, postgres15, postgresDriver }")
		p.ReplaceInFile("prisma.config.ts", "'./src/prisma/contract.prisma'",
			"{ path: './src/prisma/contract.prisma', requiredCapabilities: [...postgres15, ...postgresDriver] }")
	}
	return p
}

func (p *prisma8CLI) run(database string, args ...string) string {
	p.TB.Helper()
	cmd := exec.Command(cmp.Or(os.Getenv("PRISMA8_NODE"), "node"), append([]string{"prisma.js"}, args...)...)
	cmd.Dir = p.Dir
	cmd.Env = append(os.Environ(), "DO_NOT_TRACK=1", "PRISMA_DISABLE_TELEMETRY=1", "NO_UPDATE_NOTIFIER=1", "DATABASE_URL="+database)
	output, err := cmd.CombinedOutput()
	if err != nil {
		p.TB.Fatalf("prisma %v: %v\n%s", args, err, output)
	}
	return string(output)
}

// planMigration writes the migration to a model with these fields.
func (p *prisma8CLI) planMigration(name, fields string) {
	p.TB.Helper()
	const unusedDatabase = "postgres://127.0.0.1:1/unused"
	p.WriteFile("src/prisma/contract.prisma", "// use prisma-8\n\nmodel Customer {\n  id Int @id @default(autoincrement())\n"+fields+"\n}\n")
	p.run(unusedDatabase, "contract", "emit")

	args := []string{"migration", "plan", "--name", name}
	if p.lastMigration != "" {
		args = append(args, "--from", p.lastMigration)
	}
	p.run(unusedDatabase, args...)
	dirs, _ := filepath.Glob(filepath.Join(p.MigrationsDir(), "app", "*_"+name))
	p.lastMigration = filepath.Base(dirs[0])
}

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
	p := newPrisma8CLI(t, "candidate")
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
	p.planMigration("init", email)
	mustMigratePrisma8(t, dbbotFirst, 1, f)
	p.run(prismaFirst, "db", "migrate")
	expectSameState()

	p.planMigration("note", email+"\nphone String?\nnote String @default(\"a<b & é\")")
	for _, database := range []string{dbbotFirst, prismaFirst} { // both tools must skip this operation
		clustertest.Exec(t, database, `ALTER TABLE "Customer" ADD phone text`)
	}
	p.run(dbbotFirst, "db", "migrate")
	mustMigratePrisma8(t, prismaFirst, 2, f)
	expectSameState()

	p.run(prismaFirst, "db", "verify", "--strict")
	if got := p.run(prismaFirst, "migration", "status"); !strings.Contains(got, "Up to date") {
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
	p, database := newPrisma8CLI(t, version), clustertest.NewDatabase(t)
	older := fileContents{"1_init/migration.sql": `CREATE TABLE "Customer" (id serial PRIMARY KEY);`}
	mustMigratePrisma8(t, database, 1, writeFolder(t, planner.Prisma, older))
	p.planMigration("init", "")
	p.run(database, "db", "sign")
	if drift, err := openConn(t, database, planner.Prisma, 0).ReadDrift(t.Context()); err != nil || len(drift.Objects()) > 0 {
		t.Errorf("got %+v, %v, want no drift", drift, err)
	}

	older["2_other/migration.sql"] = "CREATE TABLE other (id int);"
	olderFolder := writeFolder(t, planner.Prisma, older)
	mustMigratePrisma8(t, database, 2, olderFolder)

	p.planMigration("phone", "phone String?")
	report, err := runMigrations(t, database, 3, planner.Folder{Tool: planner.Prisma, Dir: p.MigrationsDir()}, planAllUp)
	if err != nil || len(report.FinishedSteps) != 1 {
		t.Fatalf("got %+v, %v, want only the migration after the signed contract", report, err)
	}
	p.run(database, "db", "verify")

	set, _ := olderFolder.Load()
	if set.CompareWith(readHistory(t, database, planner.Prisma)).UnknownReason == nil {
		t.Error("the older folder still counts, want its state to be unknown")
	}
}

func TestPrisma8FinalRunnerAndDbbotWriteTheSame(t *testing.T) {
	t.Parallel()
	p := newPrisma8CLI(t, "final")
	byDbbot, byPrisma := clustertest.NewDatabase(t), clustertest.NewDatabase(t)
	p.planMigration("init", "")
	for _, database := range []string{byDbbot, byPrisma} {
		p.run(database, "db", "migrate")
		clustertest.Exec(t, database, `ALTER TABLE "Customer" ADD phone text`) // both tools must skip this operation
	}

	p.planMigration("note", "phone String? @unique\nnote String @default(\"a<b & é\")")
	mustMigratePrisma8(t, byDbbot, 1, planner.Folder{Tool: planner.Prisma, Dir: p.MigrationsDir()})
	p.run(byPrisma, "db", "migrate")

	stateSQL := strings.NewReplacer("'prisma_contract'", "'prisma_contract', 'prisma'", "prisma_contract", "prisma",
		"marker", "signatures", "'updated_at'", "'signed_at' ORDER BY space").Replace(prisma8StateSQL)
	if got, want := clustertest.QueryText(t, byDbbot, stateSQL), clustertest.QueryText(t, byPrisma, stateSQL); got != want {
		t.Errorf("after dbbot:\n%s\nafter Prisma:\n%s", got, want)
	}
}
