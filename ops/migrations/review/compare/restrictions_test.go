package compare

import (
	"fmt"
	"testing"

	"github.com/dbbot/dbbot/ops/testkit"
)

const postsSQL = `CREATE TYPE role AS ENUM ('owner', 'member');
	CREATE TABLE "Post" (id serial PRIMARY KEY, title varchar(20), summary text, state text NOT NULL DEFAULT 'new', role role, n int);`

const fillSlugSQL = `CREATE FUNCTION fill() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN %s; RETURN NEW; END $$;
	CREATE TRIGGER fill BEFORE INSERT ON "Post" FOR EACH ROW EXECUTE FUNCTION fill(); ALTER TABLE "Post" ADD slug text NOT NULL`

func workloadOf(text string) Application {
	return Application{Workload: Workload{Total: 1, Statements: []RecordedStatement{{Role: "app", Text: text}}}}
}

func TestInsertsThatLeaveOutNewlyRequiredColumnFail(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	owner := connectAs(t, startServer(t), "app")
	const (
		prisma       = `INSERT INTO "public"."Post" ("title") VALUES ($1) RETURNING "public"."Post"."id"`
		drizzle      = `insert into "Post" ("id", "title", "summary", "state") values (default, $1, $2, default)`
		postgrest    = `WITH pgrst_source AS (INSERT INTO "public"."Post" ("title") SELECT $1::text RETURNING id) SELECT id FROM pgrst_source`
		needsSummary = `ALTER TABLE "Post" ALTER summary SET NOT NULL`
	)

	for _, tt := range []struct {
		insert, migration string
		fails             bool
	}{
		{prisma, needsSummary, true},
		{postgrest, needsSummary, true},
		{drizzle, needsSummary, false},
		{`INSERT INTO "Post" VALUES ($1, $2)`, needsSummary, true},
		{`INSERT INTO "Post" VALUES ($1, $2, $3)`, needsSummary, false},
		{`INSERT INTO "Post" DEFAULT VALUES`, needsSummary, true},
		{prisma, needsSummary + ", ALTER summary SET DEFAULT ''", false},
		{drizzle, `ALTER TABLE "Post" ALTER state DROP DEFAULT`, true},
		{prisma, `ALTER TABLE "Post" ADD slug text NOT NULL`, true},
		{prisma, fmt.Sprintf(fillSlugSQL, "NEW.slug := 'x'"), false},
		{prisma, fmt.Sprintf(fillSlugSQL, `SELECT 'x' INTO NEW."slug"`), false},
		{prisma, fmt.Sprintf(fillSlugSQL, "IF NEW.slug = '' THEN RAISE 'empty'; END IF"), true},
	} {
		report := compareMigration(t, owner, workloadOf(tt.insert), postsSQL, tt.migration).Statements
		if report.Checked != 1 || (len(report.Failing) == 1) != tt.fails {
			t.Errorf("%s after %s: got %+v, want it checked, and a failure: %t", tt.insert, tt.migration, report, tt.fails)
		}
	}
}

func TestChangesThatDependOnValuesAreListed(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	owner := connectAs(t, startServer(t), "app")
	application := workloadOf(`INSERT INTO "Post" (title, summary, role, n) VALUES ($1, $2, $3, $4)`)
	swapRole := func(values string) string {
		return `CREATE TYPE role_new AS ENUM (` + values + `); ALTER TABLE "Post" ALTER role TYPE role_new USING role::text::role_new;
			DROP TYPE role; ALTER TYPE role_new RENAME TO role`
	}

	for sql, want := range map[string]string{
		`ALTER TABLE "Post" ALTER summary SET NOT NULL`:                         "Post.summary NOT NULL",
		`ALTER TABLE "Post" ALTER summary TYPE role USING summary::role`:        "Post.summary enum",
		`ALTER TABLE "Post" ALTER title TYPE varchar(5)`:                        "Post.title type",
		`ALTER TABLE "Post" ALTER title TYPE text, ALTER n TYPE bigint`:         "",
		`ALTER TABLE "Post" ALTER state TYPE varchar(5)`:                        "", // no statement names it
		`ALTER TABLE "Post" ADD CONSTRAINT positive CHECK (n > 0) NOT VALID`:    "Post.positive constraint",
		`CREATE UNIQUE INDEX one_title ON "Post" (title)`:                       "Post.one_title constraint",
		`CREATE UNIQUE INDEX ON "Post" (id, title)`:                             "",
		`ALTER TABLE "Post" ADD parent int REFERENCES "Post", ADD x int UNIQUE`: "",
		`ALTER TYPE role ADD VALUE 'guest'`:                                     "",
		swapRole("'member', 'guest', 'owner'"):                                  "",
		swapRole("'member'"):                                                    "Post.role type" + "Post.role no longer accepts owner.",
	} {
		report := compareMigration(t, owner, application, postsSQL, sql)
		kinds := map[RestrictionKind]string{NewNotNull: "NOT NULL", NewType: "type", NewEnum: "enum", NewConstraint: "constraint"}
		got := formatAll(report.Restrictions, func(r Restriction) string { return r.String() + " " + kinds[r.Kind] }) +
			formatMessages(report.Findings)
		if got != want {
			t.Errorf("%s: got %q, want %q", sql, got, want)
		}
	}
}

func TestColumnWhoseDefaultBecomesTriggerStillWorks(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	owner := connectAs(t, startServer(t), "app")
	sql := `ALTER TABLE "Post" ALTER state DROP DEFAULT;` + fmt.Sprintf(fillSlugSQL, "NEW.state = 'new'")

	report := compareMigration(t, owner, Application{}, postsSQL, sql)
	if !report.StillWorks("public.Post", "state") || report.StillWorks("public.Post", "slug") {
		t.Errorf("filled columns = %v, want state but not slug", report.FilledColumns)
	}
}

func TestStatementsThatCannotBePlannedHideNoChange(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	owner := connectAs(t, startServer(t), "app")
	const schemaSQL = "CREATE TABLE notes (id int, tags text[]); CREATE VIEW report AS SELECT 1 AS id, 2 AS total, 3 AS share"
	const migration = "ALTER TABLE notes ALTER tags TYPE jsonb USING to_jsonb(tags); DROP VIEW report; CREATE VIEW report AS SELECT 1 AS id"
	const both = "notes.tags" + "The view report no longer has total, share."

	for statement, want := range map[string]string{
		"SELECT id FROM missing": both,
		"SELECT tags FROM notes": "notes.tags",
		"SELECT id FROM report":  "",
	} {
		report := compareMigration(t, owner, workloadOf(statement), schemaSQL, migration)
		if got := formatAll(report.Restrictions, Restriction.String) + formatMessages(report.Findings); got != want {
			t.Errorf("%s: got %q, want %q", statement, got, want)
		}
	}
}
