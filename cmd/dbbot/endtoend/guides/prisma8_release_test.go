package guides

import (
	"testing"

	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/ops/testkit/prisma8test"
)

func TestPrisma8ProjectGoesFromInitToApprovedRelease(t *testing.T) {
	const ordersSQL = `CREATE TABLE "orders" ("id" serial PRIMARY KEY)`
	create := func(t *testing.T, repository string) programtest.Shop {
		p := prisma8test.Project{TB: t, Dir: repository, FormatVersion: 1}
		shop := programtest.Shop{Repository: repository, Dir: p.MigrationsDir()}
		p.WriteFile("package.json", `{"scripts": {"build": "prisma db migrate && next build"}}`)
		p.AddMigration("20260101T1200_orders", "", "a", prisma8test.Operation(ordersSQL))
		shop.RunGit(t, "init", "--quiet", "--initial-branch=main")
		shop.Commit(t, "Orders")
		shop.RunGit(t, "branch", "staging")

		addColumn := prisma8test.Operation(`ALTER TABLE "public"."orders" ADD COLUMN "gift_note" text`)
		prisma8test.WithCheck(addColumn, "postcheck", "SELECT true FROM pg_attribute WHERE attname = 'gift_note'")
		p.AddMigration("20260102T1200_gift_note", "a", "b", addColumn) // the story merges it
		return shop
	}

	playFirstRelease(t, firstProject{
		create: create, story: "testdata/first_release/prisma8.txt",
		databaseSQL: []string{
			ordersSQL, prisma8test.FinalTablesSQL,
			"INSERT INTO prisma.signatures VALUES ('app', '" + prisma8test.Contract("a") + "', 'profile')",
		},
		initOutput: []string{"Found migrations of prisma: migrations.", "runs prisma db migrate. This bypasses every approval."},
	})
}
