package compare

import (
	"fmt"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops/migrations/review/lint"
	"github.com/dbbot/dbbot/ops/pg/script"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

const (
	authorsSQL = `CREATE TABLE users (id int PRIMARY KEY);
		CREATE TABLE posts (id int PRIMARY KEY, author int REFERENCES users ON DELETE CASCADE);
		CREATE TABLE log (actor int REFERENCES users ON DELETE SET NULL);
		CREATE FUNCTION refuse() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE 'read only'; END $$;
		CREATE FUNCTION total() RETURNS int RETURN 1; CREATE PROCEDURE tidy() BEGIN ATOMIC END`
	deleteUserSQL = "DELETE FROM users WHERE id = $1"
	readUsersSQL  = "SELECT id FROM users"
	joinSQL       = `SELECT a.* FROM "public"."posts" LEFT JOIN LATERAL (SELECT "users_1".* FROM "public"."users"
		AS "users_1" WHERE "users_1"."id" = "public"."posts"."author") a ON true`
	embeddingSQL = "WITH pgrst_source AS (" + joinSQL + ") SELECT * FROM pgrst_source"
)

func newApplication(statement, migration string) Application {
	return Application{
		Workload:  Workload{Statements: []RecordedStatement{{Role: "app", Text: statement}}, Total: 1},
		Migration: script.Parse([]byte(migration)).Statements,
	}
}

func checkMessages(t *testing.T, migration string, findings []lint.Finding, want string) {
	t.Helper()
	if got := formatMessages(findings); want == "" && got != "" || !strings.Contains(got, want) {
		t.Errorf("%s: got %q, want %q", migration, got, want)
	}
}

func TestBlockedDeletesAndAmbiguousJoinsNeedRecordedStatement(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	conn := connectAs(t, startServer(t), "app")
	const blocked, ambiguous = "Deletes from users may fail", "join posts and users may fail with PGRST201"
	const refuse = " FOR EACH ROW EXECUTE FUNCTION refuse()"

	for _, c := range []struct{ statement, migration, want string }{
		{deleteUserSQL, "CREATE TABLE t (a int REFERENCES users ON DELETE RESTRICT)", `"t_a_fkey"`},
		{deleteUserSQL, "CREATE TABLE t (a int REFERENCES posts INITIALLY DEFERRED)", blocked},
		{deleteUserSQL, "ALTER TABLE log ADD CHECK (actor IS NOT NULL)", blocked},
		{deleteUserSQL, "CREATE TRIGGER t BEFORE UPDATE ON log" + refuse, blocked},
		{deleteUserSQL, "CREATE TRIGGER t AFTER DELETE ON posts" + refuse, blocked},
		{deleteUserSQL, "CREATE TRIGGER t BEFORE DELETE ON users" + refuse, ""},
		{deleteUserSQL, "CREATE TABLE t (a int REFERENCES users ON DELETE CASCADE)", ""},
		{readUsersSQL, "CREATE TABLE t (a int REFERENCES users ON DELETE RESTRICT)", ""},

		{embeddingSQL, "ALTER TABLE posts ADD editor int REFERENCES users", ambiguous},
		{embeddingSQL, "ALTER TABLE users ADD pinned int REFERENCES posts", ambiguous},
		{embeddingSQL, "ALTER TABLE posts DROP CONSTRAINT posts_author_fkey, ADD b int REFERENCES users", ""},
		{embeddingSQL, "ALTER TABLE log ADD target int REFERENCES users", ""},
		{joinSQL, "ALTER TABLE posts ADD editor int REFERENCES users", ""},
	} {
		report := compareMigration(t, conn, newApplication(c.statement, c.migration), authorsSQL, c.migration)
		checkMessages(t, c.migration, report.Findings, c.want)
	}
}

func TestUncalledFunctionAndUsualSharedTableAreNoWarnings(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	url := startServer(t)
	clustertest.Exec(t, url, "CREATE ROLE authenticated")
	conn := connectAs(t, url, "app")

	share := func(table, column, role string) string {
		return fmt.Sprintf(`CREATE TABLE %[1]s (%[2]s text); GRANT ALL ON %[1]s TO %[3]s;
			ALTER TABLE %[1]s ENABLE ROW LEVEL SECURITY; CREATE POLICY p ON %[1]s USING (true);`, table, column, role)
	}
	const users = "authenticated"
	oneShared := share("a", "x", users)
	allShared := oneShared + share("b", "x", users) + share("c", "x", users)

	for _, c := range []struct{ schema, statement, migration, want string }{
		{authorsSQL, readUsersSQL, "DROP FUNCTION total", ""},
		{authorsSQL, "SELECT total()", "DROP FUNCTION total", "Calls of total fail"},
		{authorsSQL, readUsersSQL, "DROP PROCEDURE tidy", "Calls of tidy fail"},

		{allShared, "SELECT x FROM a", share("t", "x", users), ""},
		{allShared, "SELECT x FROM a", share("t", "api_key", users), "all rows of t"},
		{allShared, "SELECT x FROM a", share("t", "x", "anon"), "all rows of t"},
		{oneShared, "SELECT x FROM a", share("t", "x", users), "all rows of t"},
	} {
		findings := lintMigrationOf(t, conn, newApplication(c.statement, c.migration), c.schema, c.migration)
		checkMessages(t, c.migration, findings, c.want)
	}
}
