package lint

import (
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
	"github.com/dbbot/dbbot/ops/testkit/prisma8test"
)

func TestPrisma8GetsWarningsWithoutConcurrentAdvice(t *testing.T) {
	for _, sql := range []string{"CREATE INDEX i ON orders (id)", "ALTER TABLE orders ADD UNIQUE (id)", "REINDEX TABLE orders"} {
		p := prisma8test.Project{TB: t, Dir: t.TempDir()}
		p.AddMigration("first", "", "a", prisma8test.Operation(sql))
		set, err := planner.Folder{Tool: planner.Prisma, Dir: p.MigrationsDir()}.Load()
		if err != nil {
			t.Fatal(err)
		}

		m := set.Migrations[0]
		got := Check([]ParsedStep{{Step: planner.Step{Migration: m}, Script: m.Up.Parse()}}, schema.Facts{})
		if len(got) == 0 || strings.Contains(got[0].Why+got[0].SaferSQL, "CONCURRENTLY") || m.Up.SourceLine(got[0].Line) != 3 {
			t.Errorf("%s: got %+v, want a finding at line 3 of ops.json, without CONCURRENTLY", sql, got)
		}
	}
}
