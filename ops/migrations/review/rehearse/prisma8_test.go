package rehearse

import (
	"testing"

	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/migrations/review/lint"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/prisma8test"
)

func TestRehearsalSkipsDoneOperationsButTriesDataMigrations(t *testing.T) {
	testkit.SkipIfShort(t)
	done := prisma8test.WithCheck(prisma8test.Operation("CREATE TABLE orders (); SELECT 1/0"), "postcheck", "SELECT to_regclass('orders')")
	backfill := prisma8test.WithCheck(prisma8test.Operation("UPDATE orders SET missing = 1"), "postcheck", "SELECT true")
	backfill["operationClass"] = "data"
	p := prisma8test.Project{TB: t, Dir: t.TempDir()}
	p.AddMigration("first", "", "a", done, backfill)
	set, err := planner.Folder{Tool: planner.Prisma, Dir: p.MigrationsDir()}.Load()
	if err != nil {
		t.Fatal(err)
	}

	r := newTestRehearser(t)
	steps := lint.ParseSteps([]planner.Step{{Migration: set.Migrations[0]}})
	got := rehearseSteps(t, r, sameServerOptions(t, newShopDatabase(t)), steps)
	if got.Failure == nil || got.Failure.Statement != 2 {
		t.Errorf("got %+v, want the UPDATE to fail", got)
	}
}
