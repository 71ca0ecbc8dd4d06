package review

import (
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/dbbot/dbbot/ops/review/summary"
	"github.com/dbbot/dbbot/ops/sql/script"
)

func summarize(sql string) summary.Summary { return summary.OfScripts(script.Parse([]byte(sql))) }

const prismaTables = `-- CreateTable
CREATE TABLE "Cart" ("id" TEXT NOT NULL, "userId" TEXT NOT NULL, CONSTRAINT "Cart_pkey" PRIMARY KEY ("id"));
-- CreateIndex
CREATE UNIQUE INDEX "Cart_userId_key" ON "Cart"("userId");
-- AddForeignKey
ALTER TABLE "Cart" ADD CONSTRAINT "Cart_userId_fkey" FOREIGN KEY ("userId") REFERENCES "User"("id") ON DELETE CASCADE;`

const drizzleForeignKey = `DO $$ BEGIN
 ALTER TABLE "posts" ADD CONSTRAINT "posts_user_fk" FOREIGN KEY ("user_id") REFERENCES "public"."users"("id");
EXCEPTION WHEN duplicate_object THEN null;
END $$;`

func TestTitleNamesFewChangesAndCountsMany(t *testing.T) {
	for _, tt := range []struct{ sql, want string }{
		{"", "Apply"},
		{"-- harmless, only adds a column\nALTER TABLE public.customers DROP COLUMN phone", "Drop column customers.phone"},
		{"SET lock_timeout = '1s'; ALTER TABLE orders ADD gift_note text", "Add column orders.gift_note"},
		{"ALTER TABLE a ADD x int, DROP y", "Drop column a.y and add column a.x"},
		{prismaTables, "Create table Cart"},
		{drizzleForeignKey, "Add foreign key posts_user_fk"},
		{"CREATE TABLE a (); CREATE TABLE b (); ALTER TABLE c DROP d", "Apply: 1 dropped column, 2 new tables"},
		{"CREATE INDEX ON a (x); CREATE INDEX ON a (y); CREATE INDEX ON b (z)", "Apply: 3 new indexes"},
		{"CREATE INDEX CONCURRENTLY i ON orders (customer_id)", "Create index on orders (customer_id)"},
		{"DROP INDEX auth.i", "Drop index auth.i"},
		{"DROP TYPE mood CASCADE", "Drop type mood"},
		{"DROP FUNCTION f(int)", "Drop function f"},
		{"DROP OWNED BY ana", "Drop all that a role owns"},
		{"TRUNCATE orders", "Delete all rows of table orders"},
		{"INSERT INTO a VALUES (1); INSERT INTO a VALUES (2)", "Insert rows into table a"},
		{"WITH d AS (DELETE FROM a RETURNING *) INSERT INTO b SELECT * FROM d", "Delete rows of table a and insert rows into table b"},
		{"INSERT INTO a VALUES (1) ON CONFLICT (id) DO UPDATE SET x = 1", "Update rows of table a and insert rows into table a"},
		{"MERGE INTO a USING b ON true WHEN MATCHED THEN DELETE", "Delete rows of table a"},
		{"CREATE TABLE IF NOT EXISTS a (); ALTER TABLE a ADD x int", "Create table a and add column a.x"},
		{"CREATE TABLE a (); DROP TABLE a", "Drop table a and create table a"},
		{"ALTER TABLE a RENAME x TO y", "Rename column a.x to y"},
		{"ALTER TABLE a RENAME TO b", "Rename table a to b"},
		{"ALTER TABLE a ALTER x TYPE bigint", "Change the type of column a.x"},
		{"ALTER TABLE a ALTER x SET NOT NULL", "Set NOT NULL on column a.x"},
		{"ALTER TABLE a DISABLE ROW LEVEL SECURITY", "Turn off row security of table a"},
		{`ALTER TYPE "Role" ADD VALUE 'ADMIN'`, "Add enum value Role.ADMIN"},
		{"CREATE TYPE mood AS ENUM ('ok')", "Create type mood"},
		{"CREATE OR REPLACE VIEW v AS SELECT 1", "Create or replace view v"},
		{"GRANT SELECT ON orders TO anon", "Grant privileges on table orders"},
		{"GRANT ALL ON ALL TABLES IN SCHEMA public TO anon", "Grant privileges on whole schema public"},
		{"ANALYZE orders", "Run ANALYZE on orders"},
		{"SELECT purge()", "Run SELECT statement"},
		{"DO $$ BEGIN EXECUTE 'DROP TABLE a'; END $$; CREATE TABLE b ()", "Drop table a and create table b"},
		{"DO $$ BEGIN EXECUTE 'DROP TABLE ' || current_user; END $$; CREATE TABLE b ()", "Run DO block and create table b"},
		{"CREATE TABEL a ()", "Run script that dbbot cannot read"},
	} {
		if got := summarize(tt.sql).Title("Apply"); got != tt.want {
			t.Errorf("%s: got %q, want %q", tt.sql, got, tt.want)
		}
	}
}

func TestPastTitleUsesPastTense(t *testing.T) {
	got := summarize("ALTER TABLE a ADD x int, DROP y").PastTitle("Applied")
	if want := "Dropped column a.y and added column a.x"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestHarmlessStatementsNeverHideDroppedTable(t *testing.T) {
	harmless := rapid.SampledFrom([]string{
		"CREATE TABLE a ()", "CREATE INDEX ON b (x)", "ALTER TABLE b ADD y int", "INSERT INTO b VALUES (1)", "DROP INDEX i",
		"COMMENT ON TABLE b IS 'x'", "CREATE SCHEMA s", "ANALYZE b", "CREATE VIEW v AS SELECT 1", "GRANT SELECT ON b TO c",
	})
	rapid.Check(t, func(t *rapid.T) {
		statements := append(rapid.SliceOfN(harmless, 0, 12).Draw(t, "harmless"), "DROP TABLE customers")
		sql := strings.Join(rapid.Permutation(statements).Draw(t, "order"), ";\n")

		got := summarize(sql).Title("Apply")
		if !strings.HasPrefix(got, "Drop table customers") && !strings.HasPrefix(got, "Apply: 1 dropped table") {
			t.Fatalf("got %q, want the dropped table first", got)
		}
	})
}
