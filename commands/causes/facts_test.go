package causes_test

import (
	"fmt"
	"testing"
	"time"

	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/privateserver"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/pgtest"
)

// productionSQL makes the facts true that only production has.
var productionSQL = []string{
	`CREATE SCHEMA archive; CREATE TABLE archive.visits (id int)`,
	`CREATE FUNCTION search(term text, most int DEFAULT 1) RETURNS int LANGUAGE sql AS 'SELECT 1'`,
	`CREATE TABLE gifts (giver int REFERENCES people, taker int REFERENCES people, code varchar(8), UNIQUE (giver, taker))`,
	`CREATE TABLE teams (id int); CREATE TABLE seats (id int)`,
	`CREATE POLICY has_seat ON teams USING (id IN (SELECT id FROM seats)); CREATE POLICY in_team ON seats USING (id IN (SELECT id FROM teams))`,
	`CREATE TABLE _prisma_migrations (migration_name varchar(255), logs text, started_at timestamptz, finished_at timestamptz, rolled_back_at timestamptz, checksum text)`,
	`INSERT INTO _prisma_migrations VALUES ('2_grade', 'ERROR: column "grade" of relation "Exam" contains null values: secret', now())`,
	`ALTER ROLE departed VALID UNTIL '2020-01-01'`,
	`ALTER ROLE departed SET pgrst.db_schemas = 'public, dropped'`,
}

func TestFactsOfTheServerTellCausesApart(t *testing.T) {
	testkit.SkipIfShort(t)
	pgtest.ForEachVersion(t, func(t *testing.T, server *privateserver.Cluster) {
		te := newTeam(t, server)
		pgtest.CreateRole(t, te.productionURL, "departed")
		clustertest.Exec(t, te.productionURL, productionSQL...)
		path := clustertest.QueryText(t, te.productionURL, "SELECT pg_relation_filepath('people')")
		indexPath := clustertest.QueryText(t, te.productionURL, `SELECT pg_relation_filepath('"Order_pkey"')`)

		const prismaDuplicate = "Invalid `prisma.%s.create()` invocation: Unique constraint failed on the fields: (%s)"
		for pasted, wants := range map[string][]string{
			fmt.Sprintf(prismaDuplicate, "order", "`id`"):           {"The sequence of Order is behind", `SELECT setval('public."Order_id_seq"'`},
			fmt.Sprintf(prismaDuplicate, "teacher", "`id`"):         {"Its sequence is ahead of all rows now"},
			fmt.Sprintf(prismaDuplicate, "gift", "`giver`,`taker`"): {"gifts already has a row with this giver and taker"},
			fmt.Sprintf(prismaDuplicate, "mapped", "`slug`"):        {"The error names slug"},

			`invalid page in block 3 of relation ` + indexPath: {`REINDEX INDEX public."Order_pkey";`},
			`index "gone" contains unexpected zero page`:       {"An index", "REINDEX"},

			`violates check constraint "Order_total_check"`:                  {"CHECK ((total > 0))"},
			`value too long for type character varying(8) modelName: 'Gift'`: {"gifts limits code to 8 characters"},
			`invalid page in block 3 of relation ` + path:                    {"people is damaged"},
			`password authentication failed for user "departed"`:             {"The password of departed expired", "VALID UNTIL 'infinity'"},
			`password authentication failed for user "monitor.project"`:      {"The role monitor exists and may log in"},
			`password authentication failed for user "nobody here"`:          {"no role nobody here"},
			`relation "visits" does not exist`:                               {"visits is in the schema archive"},
			`relation "teacher" does not exist`:                              {"The table is spelled Teacher"},
			`relation "nothing" does not exist`:                              {"orders has no table nothing"},
			`relation "people" does not exist`:                               {"people exists now", "another database"},
			`column Teacher.lastname does not exist`:                         {"The column is spelled lastName"},
			`permission denied for table notes`:                              {"public (INSERT, SELECT)"},
			`permission denied for schema archive`:                           {"Only its owner"},
			`violates row-level security policy for table "members"`:         {"same_team (SELECT for public)", "None allows INSERT"},
			`infinite recursion detected in policy for relation "teams"`:     {"The policies of teams and seats read each other"},
			"Error: P3009": {"Migration 2_grade failed on orders", "no value for grade", "--rolled-back 2_grade"},
			"PGRST002":     {"exposes a schema that orders does not have", "dropped"},
			"Could not find the 'email' column of 'people' in the schema cache": {"orders has people.email, but the API", "NOTIFY pgrst"},
			"Could not find the 'bio' column of 'people' in the schema cache":   {"orders has no column people.bio"},
			"Could not find the table 'public.gifts' in the schema cache":       {"orders has gifts, but the API"},
			"Could not find the function public.search(term) in the cache":      {"orders has search, but the API"},
			"Could not find the function public.search(text) in the cache":      {"calls search(text), but the database has search(term, most)"},
			"Could not find a relationship between 'notes' and 'people'":        {"No foreign key connects notes and people"},
			"more than one relationship was found for 'gifts' and 'people'":     {"gifts_giver_fkey, gifts_taker_fkey", "people!gifts_giver_fkey"},
			"Timed out trying to acquire a postgres advisory lock":              {"The lock is free now"},
			"sorry, too many clients already":                                   {"connections are in use now"},
			"deadlock detected":                                                 {"has counted no deadlock"},
			"No space left on device":                                           {"The status has no warning about"},
			"something odd { code: '42P20' }":                                   {"does not know this error", "42P20"},
		} {
			expectFirstAnswer(t, pasted, te.paste(t, pasted, Orders), wants...)
			expectFirstAnswer(t, pasted+" with two databases", te.paste(t, pasted, Reporting, Orders), wants...)
		}
	})
}

func TestAnswerSaysWhichDatabaseHasTheMissingColumn(t *testing.T) {
	testkit.SkipIfShort(t)
	te := newTeam(t, pgtest.TakeServer(t))
	clustertest.Exec(t, te.stagingURL, `ALTER TABLE "Teacher" ADD "timeZone" text`)
	clustertest.Exec(t, te.productionURL, `ALTER TABLE "Teacher" ADD bio text`)

	expectFirstAnswer(t, "only in staging", te.paste(t, "The column `Teacher.timeZone` does not exist", Reporting, Orders),
		"orders has no column Teacher.timeZone", "reporting: Teacher.timeZone exists there")
	expectFirstAnswer(t, "only in production", te.paste(t, "The column `Teacher.bio` does not exist", Reporting, Orders),
		"reporting has no column Teacher.bio", "orders: Teacher.bio exists there")
}

func TestHolderOfMigrationLockIsNamedWithTheCommandThatEndsIt(t *testing.T) {
	testkit.SkipIfShort(t)
	te := newTeam(t, pgtest.TakeServer(t))
	holder, other := clustertest.Connect(t, te.stagingURL), clustertest.Connect(t, te.productionURL)
	pgtest.ExecSQL(t, holder, "SELECT pg_advisory_lock(72707369)")
	pgtest.ExecSQL(t, other, "SELECT pg_advisory_lock(1)")

	view := te.paste(t, "Error: P1002 Timed out trying to acquire a postgres advisory lock", Orders, Reporting)
	pid := pgtest.BackendPID(holder)
	expectFirstAnswer(t, "held in staging", view,
		"holds Prisma's migration lock", fmt.Sprintf("/db terminate %d reporting", pid), "orders: The lock is free now")
}

func TestBlockedSessionExplainsTimeoutsButNotOtherErrors(t *testing.T) {
	testkit.SkipIfShort(t)
	te := newTeam(t, pgtest.TakeServer(t))
	blocker := clustertest.Connect(t, te.productionURL)
	pgtest.ExecSQL(t, blocker, "BEGIN", "UPDATE people SET name = 'secret'")
	pgtest.ExecInBackground(t, clustertest.Connect(t, te.productionURL), "UPDATE people SET name = ''")
	clustertest.WaitUntil(t, "a session waits", func() bool {
		waits := te.reader.Locks(t.Context(), "orders").Locks.Value.Waits
		return len(waits) > 0 && waits[0].Waited > ops.Duration(time.Second)
	})

	terminate := fmt.Sprintf("Terminate %d", pgtest.BackendPID(blocker))
	expectFirstAnswer(t, "pool", te.paste(t, "Timed out fetching a new connection from the connection pool", Reporting, Orders),
		"blocks 1 session on orders", "pool had no free connection", terminate, "reporting: No session is blocked now")

	if got := te.paste(t, "JWT expired", Reporting, Orders).Short.Title; got != "The user's token has expired" {
		t.Errorf("title = %q, want that of the error", got)
	}
}

func TestReadOnlyDatabaseIsTheCauseOfRefusedWrites(t *testing.T) {
	testkit.SkipIfShort(t)
	te := newTeam(t, pgtest.TakeServer(t))
	name := clustertest.QueryText(t, te.stagingURL, "SELECT current_database()")
	clustertest.Exec(t, te.stagingURL, "ALTER DATABASE "+name+" SET default_transaction_read_only = on")

	expectFirstAnswer(t, "staging", te.paste(t, "cannot execute UPDATE in a read-only transaction", Orders, Reporting),
		"reporting is set to read-only", "RESET default_transaction_read_only", "orders: This is the primary")
}
