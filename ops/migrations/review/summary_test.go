package review

import (
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/dbbot/dbbot/ops/migrations/review/summary"
	"github.com/dbbot/dbbot/ops/pg/script"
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

type titleCase struct{ sql, want string }

func expectTitles(t *testing.T, cases []titleCase) {
	t.Helper()
	for _, tt := range cases {
		if got := summarize(tt.sql).Title("Apply"); got != tt.want {
			t.Errorf("%s: got %q, want %q", tt.sql, got, tt.want)
		}
	}
}

func TestTitleNamesWorstChangeAndItsTable(t *testing.T) {
	expectTitles(t, []titleCase{
		{"", "Apply"},
		{
			"-- harmless, only adds a column\nALTER TABLE public.customers DROP COLUMN phone",
			"Drop column customers.phone",
		},
		{"SET lock_timeout = '1s'; ALTER TABLE orders ADD gift_note text", "Add column orders.gift_note"},
		{"ALTER TABLE a ADD x int, DROP y", "Drop column a.y and add column a.x"},
		{prismaTables, "Create table Cart"},
		{drizzleForeignKey, "Add foreign key posts_user_fk on posts"},
		{"CREATE TABLE a (); CREATE TABLE b (); ALTER TABLE c DROP d", "Drop column c.d, with 2 other changes"},
		{
			"CREATE INDEX ON a (x); CREATE INDEX ON a (y); CREATE INDEX ON b (z)",
			"Create index on a (x) and 2 other indexes",
		},
		{
			"CREATE TABLE a (); CREATE TABLE b (); CREATE INDEX ON c (x)",
			"Create table a and 1 other table, with 1 other change",
		},
		{"CREATE TABLE c (); DROP TABLE a, b", "Drop table a and 1 other table, with 1 other change"},
		{"ALTER TABLE a DROP CONSTRAINT c, ADD CONSTRAINT c CHECK (x > 0)", "Replace check c on a"},
		{
			"ALTER TABLE a ADD CONSTRAINT c CHECK (x > 0), DROP CONSTRAINT c",
			"Replace check c on a", // PostgreSQL drops first
		},
		{"ALTER TABLE a ADD CHECK (x > 0)", "Add check to a"},
		{
			"CREATE TABLE a (x int); UPDATE a SET x = 1; ALTER TABLE a RENAME x TO y",
			"Create table a and update rows of table a",
		},
		{
			"ALTER TABLE a ADD x int, ADD UNIQUE (y); CREATE TABLE b ()",
			"Add unique constraint to a, with 2 other changes",
		},
		{"CREATE TABLE b (); ALTER TABLE a ADD CHECK (x > 0)", "Add check to a and create table b"},
		{
			"CREATE TABLE b (); ALTER TABLE a ADD x int, ADD CONSTRAINT k FOREIGN KEY (x) REFERENCES b",
			"Add foreign key k on a, with 2 other changes",
		},
		{
			"ALTER SEQUENCE s AS bigint; ALTER TABLE a ALTER id TYPE bigint",
			"Change the type of column a.id and run ALTER SEQUENCE statement",
		},
		{"ALTER FUNCTION f() STABLE; UPDATE a SET x = 1", "Update rows of table a and change function f"},
		{"ALTER PROCEDURE public.p(int) SET search_path = ''", "Change procedure p"},
		{
			"ALTER FUNCTION s.f() STABLE; ALTER FUNCTION g STRICT; ALTER FUNCTION h(text) SECURITY INVOKER",
			"Change function s.f and 2 other functions",
		},
		{"COMMENT ON CONSTRAINT k ON a IS 'x'", "Comment on constraint a.k"},
		{"COMMENT ON STATISTICS s IS 'x'", "Comment on statistics s"},
		{"COMMENT ON MATERIALIZED VIEW v IS 'x'", "Comment on materialized view v"},
		{
			"ALTER SCHEMA s OWNER TO b; ALTER TABLE a RENAME x TO y",
			"Rename column a.x to y and run ALTER SCHEMA statement",
		},
		{"UPDATE a SET x = 1; CALL f()", "Run CALL statement and update rows of table a"},
		{"DROP POLICY p ON a; CREATE POLICY p ON a USING (true)", "Replace policy p on a"},
		{"DROP POLICY p ON a; CREATE POLICY p ON b USING (true)", "Drop policy a.p and create policy p on b"},
		{
			"CREATE TABLE a (); GRANT ALL ON a TO b; CREATE POLICY p ON a USING (true)",
			"Create table a, with 2 other changes",
		},
		{
			"CREATE TYPE t AS ENUM ('x'); CREATE TABLE a (); CREATE TABLE b ()",
			"Create table a and 1 other table, with 1 other change",
		},
		{
			"CREATE TYPE n AS ENUM ('x'); ALTER TABLE a ALTER x TYPE n; DROP TYPE o",
			"Change the type of column a.x, with 2 other changes",
		},
		{
			"ALTER TABLE a ALTER x TYPE n, ADD y int; DROP TYPE o CASCADE",
			"Drop type o and change the type of column a.x, with 1 other change",
		},
	})
}

func TestTitlePrefersNewTableToIndexes(t *testing.T) {
	const (
		indexes    = "CREATE INDEX ON a (x); CREATE INDEX ON a (y);"
		mayCreateA = "CREATE TABLE IF NOT EXISTS a (x int, y int);"
	)
	expectTitles(t, []titleCase{
		{indexes + "CREATE TABLE b ()", "Create table b, with 2 other changes"},
		{mayCreateA + indexes, "Create table a, with 2 other changes"},
		{
			mayCreateA + "CREATE UNIQUE INDEX ON public.a (x); ALTER TABLE a ADD FOREIGN KEY (y) REFERENCES c",
			"Create table a, with 2 other changes",
		},
		{"CREATE TABLE b AS SELECT 1 AS x;" + indexes, "Create table b, with 2 other changes"},

		{"CREATE TABLE b (); CREATE UNIQUE INDEX ON a (x)", "Create unique index on a (x) and create table b"},
		{"ALTER TABLE a ADD y int; CREATE INDEX ON a (x)", "Create index on a (x) and add column a.y"},
	})

	harmful := script.Parse([]byte(indexes)).Statements[:1]
	got := summarize(mayCreateA + indexes).MarkHarmful(harmful).Title("Apply")
	if !strings.HasPrefix(got, "Create index on a (x)") {
		t.Errorf("got %q, want the index that causes a warning first", got)
	}
}

func TestTitleSaysThatIndexIsUnique(t *testing.T) {
	expectTitles(t, []titleCase{
		{"CREATE UNIQUE INDEX i ON a (x)", "Create unique index on a (x)"},
		{
			"CREATE UNIQUE INDEX CONCURRENTLY IF NOT EXISTS i ON s.a (x, lower(y)) WHERE z",
			"Create unique index on s.a (x, expression)",
		},
		{
			"CREATE INDEX ON a (x); CREATE INDEX ON a (y); CREATE UNIQUE INDEX ON a (z)",
			"Create unique index on a (z), with 2 other changes",
		},
		{
			"CREATE UNIQUE INDEX ON a (x); CREATE UNIQUE INDEX ON a (y); CREATE UNIQUE INDEX ON a (z)",
			"Create unique index on a (x) and 2 other unique indexes",
		},
	})
}

func TestTitleOmitsStatementsThatChangeNothing(t *testing.T) {
	for _, sql := range []string{
		"LOCK TABLE a IN ACCESS EXCLUSIVE MODE",
		"DO $$ BEGIN LOCK a; END $$",
		"SET CONSTRAINTS ALL DEFERRED",
		"SET LOCAL ROLE app; RESET ALL; SHOW search_path; DISCARD PLANS",
		"NOTIFY pgrst, 'reload schema'",
		"SELECT pg_catalog.set_config('search_path', '', false)",
		"SELECT pg_advisory_xact_lock(hashtext('migrations'))",
	} {
		expectTitles(t, []titleCase{{sql, "Apply"}, {sql + "; UPDATE a SET x = 1", "Update rows of table a"}})
	}

	expectTitles(t, []titleCase{
		{"SELECT pg_advisory_xact_lock(purge())", "Run SELECT statement"},
		{"SELECT app.set_config('a', 'b')", "Run SELECT statement"},
		{"SELECT pg_notify('mail', id) FROM purged", "Run SELECT statement"},
		{"WITH d AS (DELETE FROM a) SELECT pg_notify('a', '')", "Delete rows of table a and run SELECT statement"},
	})
}

func TestTitleNamesDefinitionBeforeItsPrivileges(t *testing.T) {
	const (
		body   = " public.f() RETURNS int RETURN 1;"
		rights = "REVOKE ALL ON FUNCTION f() FROM PUBLIC; GRANT EXECUTE ON ROUTINE f TO web;"
	)
	expectTitles(t, []titleCase{
		{"CREATE FUNCTION" + body + rights, "Create function f, with 2 other changes"},
		{"CREATE OR REPLACE FUNCTION" + body + rights, "Create or replace function f, with 2 other changes"},
		{"DROP FUNCTION f; CREATE FUNCTION" + body + rights, "Replace function f, with 2 other changes"},
		{"CREATE VIEW v AS SELECT 1; REVOKE ALL ON v FROM web", "Create view v and revoke privileges on table v"},

		{"CREATE FUNCTION g() RETURNS int RETURN 1;" + rights, "Revoke privileges on function f, with 2 other changes"},
		{"CREATE FUNCTION" + body + "REVOKE ALL ON f FROM web", "Revoke privileges on table f and create function f"},
	})

	harmful := script.Parse([]byte(rights)).Statements[:1]
	got := summarize("CREATE OR REPLACE FUNCTION" + body + rights).MarkHarmful(harmful).Title("Apply")
	if !strings.HasPrefix(got, "Revoke privileges on function f") {
		t.Errorf("got %q, want the harmful REVOKE first", got)
	}
}

func TestTitleHasWordsForEachKindOfChange(t *testing.T) {
	expectTitles(t, []titleCase{
		{"CREATE INDEX CONCURRENTLY i ON orders (customer_id)", "Create index on orders (customer_id)"},
		{"DROP INDEX auth.i", "Drop index auth.i"},
		{"DROP TYPE mood CASCADE", "Drop type mood"},
		{"DROP FUNCTION f(int)", "Drop function f"},
		{"DROP OWNED BY ana", "Drop all that a role owns"},
		{"TRUNCATE orders", "Delete all rows of table orders"},
		{"INSERT INTO a VALUES (1); INSERT INTO a VALUES (2)", "Insert rows into table a"},
		{
			"WITH d AS (DELETE FROM a RETURNING *) INSERT INTO b SELECT * FROM d",
			"Delete rows of table a and insert rows into table b",
		},
		{
			"INSERT INTO a VALUES (1) ON CONFLICT (id) DO UPDATE SET x = 1",
			"Update rows of table a and insert rows into table a",
		},
		{"MERGE INTO a USING b ON true WHEN MATCHED THEN DELETE", "Delete rows of table a"},
		{"CREATE TABLE IF NOT EXISTS a (); ALTER TABLE a ADD x int", "Create table a and add column a.x"},
		{"DROP TABLE a; CREATE TABLE a ()", "Drop table a and create table a"},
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
		{
			"DO $$ BEGIN EXECUTE 'DROP TABLE ' || current_user; END $$; CREATE TABLE b ()",
			"Run DO block and create table b",
		},
		{"CREATE TABEL a ()", "Run script that dbbot cannot read"},
	})
}

func TestPastTitleUsesPastTense(t *testing.T) {
	got := summarize("ALTER TABLE a ADD x int, DROP y").PastTitle("Applied")
	if want := "Dropped column a.y and added column a.x"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestHarmlessStatementsNeverHideDroppedTable(t *testing.T) {
	harmless := rapid.SampledFrom([]string{
		"CREATE TABLE a ()", "CREATE INDEX ON b (x)", "ALTER TABLE b ADD y int", "INSERT INTO b VALUES (1)",
		"DROP INDEX i",
		"COMMENT ON TABLE b IS 'x'", "CREATE SCHEMA s", "ANALYZE b", "CREATE VIEW v AS SELECT 1",
		"GRANT SELECT ON b TO c",
	})
	rapid.Check(t, func(t *rapid.T) {
		statements := append(rapid.SliceOfN(harmless, 0, 12).Draw(t, "harmless"), "DROP TABLE customers")
		sql := strings.Join(rapid.Permutation(statements).Draw(t, "order"), ";\n")

		got := summarize(sql).Title("Apply")
		if !strings.HasPrefix(got, "Drop table customers") {
			t.Fatalf("got %q, want the dropped table first", got)
		}
	})
}

func TestTitleNamesTheNetChange(t *testing.T) {
	const addKept = "ALTER TABLE a ADD kept int;"
	expectTitles(t, []titleCase{
		{addKept + "ALTER TABLE a ADD x int; ALTER TABLE a DROP x", "Add column a.kept"},
		{addKept + "CREATE TABLE b (x int); INSERT INTO b VALUES (1); DROP TABLE b", "Add column a.kept"},
		{addKept + "ALTER TABLE a RENAME x TO y; ALTER TABLE a RENAME y TO x", "Add column a.kept"},
		{addKept + "ALTER TABLE a RENAME TO b; ALTER TABLE b RENAME TO a", "Add column a.kept"},
		{addKept + "CREATE INDEX i ON a (x); DROP INDEX i", "Add column a.kept"},
		{addKept + "ALTER TABLE a ADD CONSTRAINT c UNIQUE (x); ALTER TABLE a DROP CONSTRAINT c", "Add column a.kept"},
		{"ALTER TABLE a ALTER x SET NOT NULL; ALTER TABLE a ALTER x DROP NOT NULL", "Allow NULL in column a.x"},
		{"ALTER TABLE a ALTER x DROP DEFAULT; ALTER TABLE a ALTER x SET DEFAULT 1", "Set the default of column a.x"},
		{"ALTER TABLE a ADD x int; ALTER TABLE a ALTER x SET DEFAULT 1", "Add column a.x"},
		{"ALTER TABLE a ADD x int; ALTER TABLE a RENAME x TO y", "Add column a.y"},
		{"CREATE TABLE a (x int, y int); ALTER TABLE a DROP x; ALTER TABLE a RENAME TO b", "Create table b"},

		{"ALTER TABLE a ADD x int, DROP x", "Drop column a.x and add column a.x"},
		{"ALTER TABLE a ADD IF NOT EXISTS x int; ALTER TABLE a DROP x", "Drop column a.x and add column a.x"},
		{"DROP TABLE a; CREATE TABLE a (); DROP TABLE a", "Drop table a"},
	})
}

const prismaEnumChange = `CREATE TYPE "Mood_new" AS ENUM ('ok', 'sad');
ALTER TABLE a ALTER x DROP DEFAULT;
ALTER TABLE a ALTER x TYPE "Mood_new" USING (x::text::"Mood_new");
ALTER TYPE "Mood" RENAME TO "Mood_old";
ALTER TYPE "Mood_new" RENAME TO "Mood";
DROP TYPE "public"."Mood_old";
ALTER TABLE a ALTER x SET DEFAULT 'ok';`

func TestTitleNamesTheNetChangeOfTypes(t *testing.T) {
	const create = "CREATE TYPE t AS ENUM ('x');"
	expectTitles(t, []titleCase{
		{create + "DROP TYPE t; ALTER TABLE a ADD x int", "Add column a.x"},
		{create + "ALTER TYPE t RENAME TO u", "Create type u"},
		{create + "ALTER TYPE t SET SCHEMA s", "Create type s.t"},
		{"DROP TYPE t;" + create, "Replace type t"},
		{"ALTER TYPE t RENAME TO u; DROP TYPE u", "Drop type t"},
		{prismaEnumChange, "Change the type of column a.x, with 2 other changes"},

		{"ALTER TYPE t RENAME TO u", "Rename type t to u"},
		{create + "DROP TYPE s.t", "Drop type s.t and create type t"},
		{create + "DROP TYPE t CASCADE", "Drop type t and create type t"},
	})
}

func TestTitleOmitsColumnThatEndsWithItsOldDefinition(t *testing.T) {
	const addOther = "ALTER TABLE a ADD y int;"
	const require = "ALTER TABLE a ALTER x DROP NOT NULL, ALTER x DROP DEFAULT;" +
		"ALTER TABLE a ALTER x SET NOT NULL, ALTER x SET DEFAULT 1;"
	isKept := map[string]bool{"a.x": true}

	for _, tt := range []titleCase{
		{require + addOther, "Add column a.y"},
		{prismaEnumChange, "Replace type Mood"},

		{"ALTER TABLE b ALTER x SET NOT NULL", "Set NOT NULL on column b.x"},
		{"ALTER TABLE a ALTER x TYPE text USING lower(x)", "Change the type of column a.x"},
		{"ALTER TABLE a ALTER x TYPE numeric USING x::int", "Change the type of column a.x"},
		{"ALTER TABLE a DROP x, ADD x int", "Drop column a.x and add column a.x"},
		{
			strings.Replace(prismaEnumChange, "x::text", "lower(x::text)", 1),
			"Change the type of column a.x and replace type Mood",
		},
	} {
		if got := summarize(tt.sql).OmitKeptColumns(isKept).Title("Apply"); got != tt.want {
			t.Errorf("%s: got %q, want %q", tt.sql, got, tt.want)
		}
	}

	harmful := script.Parse([]byte("ALTER TABLE a ALTER x SET NOT NULL")).Statements
	got := summarize(require + addOther).MarkHarmful(harmful).OmitKeptColumns(isKept).Title("Apply")
	if !strings.HasPrefix(got, "Set NOT NULL on column a.x") {
		t.Errorf("got %q, want the statement that causes a warning", got)
	}
}

func TestTitleDoesNotBlameComments(t *testing.T) {
	const (
		create  = "CREATE FUNCTION f() RETURNS int LANGUAGE sql AS 'SELECT 1';"
		comment = "COMMENT ON FUNCTION f IS 'One';"
	)

	got := summarize(create + comment).MarkHarmful(script.Parse([]byte(comment)).Statements).Title("Apply")

	if want := "Create function f and comment on function f"; got != want {
		t.Errorf("title = %q, want %q", got, want)
	}
}
