package check

import (
	"context"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/prisma8test"
)

func TestCheckSaysWhyMigrationsOfPrisma8CannotRun(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	p, admin := prisma8test.Project{TB: t, Dir: t.TempDir(), FormatVersion: 1}, clustertest.NewDatabase(t)
	p.AddMigration("init", "", "a", prisma8test.Operation("SELECT 1"))
	_, url := clustertest.NewRole(t, admin, "migrator", "")
	d := config.Database{Name: "shop", URL: ops.Secret(url), Migrations: &config.Migrations{Tool: planner.Prisma}}
	checker := installationChecker{config.Config{Databases: []config.Database{d}}}

	for _, step := range []struct{ sql, want string }{
		{"GRANT CREATE ON SCHEMA public TO PUBLIC", "has not created its own tables"},
		{prisma8test.FinalTablesSQL, "may not read Prisma's history"},
		{"GRANT USAGE ON SCHEMA prisma TO PUBLIC; GRANT SELECT ON ALL TABLES IN SCHEMA prisma TO PUBLIC", "may not write Prisma's history"},
		{"GRANT INSERT, UPDATE ON ALL TABLES IN SCHEMA prisma TO PUBLIC", "may not write Prisma's history"},
		{"GRANT USAGE ON ALL SEQUENCES IN SCHEMA prisma TO PUBLIC", "with their history in schema prisma"},
	} {
		clustertest.Exec(t, admin, step.sql)
		got := formatFindings(collectFindings(t, func(ctx context.Context, report checkReport) {
			checker.checkMigrationAccess(ctx, report, d, planner.Folder{Tool: planner.Prisma, Dir: p.MigrationsDir()})
		}))
		if !strings.Contains(got, step.want) {
			t.Errorf("got %s, want %q", got, step.want)
		}
	}
}
