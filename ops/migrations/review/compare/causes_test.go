package compare

import (
	"testing"
)

func TestFailingUpsertHasLostKeyAsCause(t *testing.T) {
	t.Parallel()
	owner := connectAs(t, startServer(t), "app")

	const schemaSQL = `
		CREATE TABLE "Rate" (plan text, "regionId" int, code text CONSTRAINT by_code UNIQUE, "order" int, mail text);
		CREATE UNIQUE INDEX by_plan ON "Rate" (plan, "regionId");
		CREATE UNIQUE INDEX by_order ON "Rate" ("order");
		CREATE UNIQUE INDEX by_mail ON "Rate" (lower(mail))`
	const dropKeys = `DROP INDEX by_plan, by_order, by_mail; ALTER TABLE "Rate" DROP CONSTRAINT by_code`

	for target, wantKey := range map[string]string{
		`(plan, "regionId")`:    "by_plan",
		`("regionId", PLAN)`:    "by_plan",
		`("order")`:             "by_order",
		`(code)`:                "by_code",
		`ON CONSTRAINT by_code`: "by_code",
		`(lower(mail))`:         "",
	} {
		upsert := `INSERT INTO "public"."Rate" (plan) VALUES ($1) ON CONFLICT ` + target + " DO NOTHING"
		workload := Workload{Total: 1, Statements: []RecordedStatement{{Role: "app", Text: upsert}}}

		failing := compareMigration(t, owner, Application{Workload: workload}, schemaSQL, dropKeys).Statements.Failing
		if len(failing) != 1 || failing[0].Error.Cause.Name != wantKey {
			t.Errorf("%s: got %+v, want one failure with the cause %q", target, failing, wantKey)
		}
	}
}

func TestStatementThatMissesNameHasItsObjectAsCause(t *testing.T) {
	t.Parallel()
	owner := connectAs(t, startServer(t), "app")

	const schemaSQL = `CREATE TABLE "User" (id int, note text); CREATE TABLE carts (LIKE "User"); CREATE TABLE tags ()`
	const changeSQL = `ALTER TABLE "User" DROP note; ALTER TABLE carts RENAME note TO remark; DROP TABLE tags`

	for sql, want := range map[string]string{
		`SELECT "public"."User"."note" FROM "public"."User"`: "User.note",
		`UPDATE carts SET note = $1`:                         "carts.note",
		`DELETE FROM tags`:                                   "tags",
		`SELECT c.note FROM carts c, "User"`:                 "",
	} {
		workload := Workload{Total: 1, Statements: []RecordedStatement{{Role: "app", Text: sql}}}
		failing := compareMigration(t, owner, Application{Workload: workload}, schemaSQL, changeSQL).Statements.Failing
		if len(failing) != 1 || failing[0].Error.Cause.String() != want {
			t.Errorf("%s: got %+v, want one failure with the cause %q", sql, failing, want)
		}
	}
}
