package prisma8test

import (
	"cmp"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/dbbot/dbbot/ops/testkit"
)

// CLI is a project in which Prisma's own command line writes the migrations.
type CLI struct {
	Project
	lastMigration string
}

// NewCLI skips the test unless the packages are installed. version is a directory in .ci/npm/prisma8.
func NewCLI(t *testing.T, version string) *CLI {
	t.Helper()
	testkit.SkipIfShort(t)
	packages := os.Getenv("PRISMA8")
	if packages == "" {
		t.Skip("PRISMA8 does not say where .ci/npm/prisma8 is (.ci/run installs what it needs)")
	}
	testkit.TrackFolders(t, packages)

	c := &CLI{Project: Project{TB: t, Dir: t.TempDir()}}
	modules := filepath.Join(packages, version, "node_modules")
	testkit.FailOnError(t, os.Symlink(modules, filepath.Join(c.Dir, "node_modules")))
	c.WriteFile("package.json", `{"type": "module"}`)
	c.WriteFile("prisma.config.ts", `import { definePrismaConfig } from '@prisma/cli-engine';
		import { defineConfig } from '@prisma/orm-postgres/config';
		export default definePrismaConfig({
			orm: defineConfig({
				contract: './src/prisma/contract.prisma',
				db: { connection: process.env.DATABASE_URL },
			}),
		});`)

	c.WriteFile("prisma.js", `import './node_modules/prisma/dist/prisma.js';`)
	if version == "final" { // the libraries have all commands of the ORM
		c.WriteFile("prisma.js", `import { runOrmBin } from '@prisma/orm-toolchain/cli'; await runOrmBin();`)
		c.ReplaceInFile("prisma.config.ts", "{ defineConfig }", "{ defineConfig, postgres15, postgresDriver }")
		c.ReplaceInFile("prisma.config.ts", "'./src/prisma/contract.prisma'",
			"{ path: './src/prisma/contract.prisma', requiredCapabilities: [...postgres15, ...postgresDriver] }")
	}
	return c
}

// Run returns the output of a command, which must succeed.
func (c *CLI) Run(database string, args ...string) string {
	c.TB.Helper()
	cmd := exec.Command(cmp.Or(os.Getenv("PRISMA8_NODE"), "node"), append([]string{"prisma.js"}, args...)...)
	cmd.Dir = c.Dir
	cmd.Env = append(os.Environ(), "DO_NOT_TRACK=1", "PRISMA_DISABLE_TELEMETRY=1", "NO_UPDATE_NOTIFIER=1")
	cmd.Env = append(cmd.Env, "DATABASE_URL="+database)
	output, err := cmd.CombinedOutput()
	if err != nil {
		c.TB.Fatalf("prisma %v: %v\n%s", args, err, output)
	}
	return string(output)
}

// PlanMigration writes the migration to a model with these fields.
func (c *CLI) PlanMigration(name, fields string, flags ...string) {
	c.TB.Helper()
	const unusedDatabase = "postgres://127.0.0.1:1/unused"
	const start = "// use prisma-8\n\nmodel Customer {\n  id Int @id @default(autoincrement())\n"
	c.WriteFile("src/prisma/contract.prisma", start+fields+"\n}\n")
	c.Run(unusedDatabase, "contract", "emit")

	args := append([]string{"migration", "plan", "--name", name}, flags...)
	if c.lastMigration != "" {
		args = append(args, "--from", c.lastMigration)
	}
	c.Run(unusedDatabase, args...)
	dirs, err := filepath.Glob(filepath.Join(c.MigrationsDir(), "app", "*_"+name))
	testkit.FailOnError(c.TB, err)
	c.lastMigration = filepath.Base(dirs[0])
}
