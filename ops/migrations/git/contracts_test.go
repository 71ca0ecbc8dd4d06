package git

import (
	"path/filepath"
	"testing"

	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/testkit/prisma8test"
)

func TestEmittedContractOfOwnProjectIsTheTarget(t *testing.T) {
	for _, root := range []string{".", "packages/db"} {
		r := newTestRepository(t)
		p := prisma8test.Project{TB: t, Dir: filepath.Join(r.dir, root)}
		p.AddMigration("first", "", "a", prisma8test.Operation("SELECT 1"))
		p.AddMigration("second", "a", "b", prisma8test.Operation("SELECT 2"))
		p.WriteFile("prisma.config.ts", "")
		p.EmitContract("a")
		r.commit("Two migrations")

		folder := r.folder(filepath.Join(root, "migrations"))
		folder.Tool = planner.Prisma
		status := loadFolder(t, folder).CompareWith(planner.History{})
		if got := planner.Names(status.Pending); len(got) != 1 || got[0] != "first" || len(status.Faults) > 0 {
			t.Errorf("%s: pending %v, faults %v, want only the first migration", root, got, status.Faults)
		}
	}
}
