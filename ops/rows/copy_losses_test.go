package rows_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rows/fromcopy"
	"github.com/dbbot/dbbot/ops/rows/relation"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

const bookmarksSQL = `
	CREATE TABLE "User" (id int PRIMARY KEY, inviter int REFERENCES "User" ON DELETE SET NULL);
	CREATE TABLE links (id int PRIMARY KEY, owner int REFERENCES "User" ON DELETE CASCADE);
	CREATE TABLE tags (id int PRIMARY KEY, link int REFERENCES links ON DELETE CASCADE);
	CREATE TABLE "PasswordResetToken" (id int PRIMARY KEY);
	CREATE TABLE outbox (id int PRIMARY KEY);
	INSERT INTO "User" VALUES (1, NULL), (2, 1), (3, 1);
	INSERT INTO links SELECT n, 1 + n / 50 FROM generate_series(1, 100) n;
	INSERT INTO tags SELECT n, n FROM generate_series(1, 10) n;
	INSERT INTO "PasswordResetToken" SELECT generate_series(1, 200);
	INSERT INTO outbox SELECT generate_series(1, 20)`

func TestFindLossesBeginsWithTableInWhichLargestDeletionBegan(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	from := fromcopy.Connection{Conn: newOwnedDatabase(t, bookmarksSQL).conn}

	for loss, want := range map[string]string{
		`UPDATE links SET owner = 1`: ``,

		`DELETE FROM "User" WHERE id = 1`: `"User" 1+59`,

		`DELETE FROM "User" WHERE id = 1; DELETE FROM links WHERE id IN (60, 61)`: `"User" 1+59, links 2+0`,

		`DELETE FROM "User" WHERE id = 3; DELETE FROM links WHERE id <= 5`: `links 5+5, "User" 1+1`,

		`DELETE FROM links WHERE id = 70; INSERT INTO links SELECT generate_series(101, 200), 1`: `links 1+0`,

		`DELETE FROM "PasswordResetToken"; DELETE FROM tags WHERE id = 1`: `tags 1+0, "PasswordResetToken" 200+0`,

		`INSERT INTO outbox SELECT generate_series(21, 500); DELETE FROM outbox; DELETE FROM tags WHERE id = 1`: `` +
			`tags 1+0, outbox 20+0`,

		`DROP TABLE outbox; DELETE FROM tags WHERE id = 1`: `tags 1+0`,
	} {
		live := newOwnedDatabase(t, bookmarksSQL, loss)
		if strings.Contains(loss, "INTO outbox") {
			live.failOnError("close", live.conn.Close(t.Context())) // a session reports its statistics when it ends
			live.conn = clustertest.Connect(t, live.url)
			clustertest.WaitUntil(t, "the deletions are counted", func() bool {
				return live.readText("SELECT pg_stat_get_tuples_deleted('outbox'::regclass)::text") != "0"
			})
		}

		var losses fromcopy.Losses
		live.failOnError(loss, live.read(relation.StoreResult(&losses, from.FindLosses(fromcopy.Scope{}))))

		got := ops.Map(losses.Tables, func(l fromcopy.TableLoss) string {
			return fmt.Sprintf("%s %d+%d", withoutPublic(l.Table), l.MissingRows, l.RelatedRows)
		})
		if strings.Join(got, ", ") != want {
			t.Errorf("%s: got %q, want %s", loss, got, want)
		}
	}
}

func TestFindLossesNamesEmptiedDroppedAndUncomparedTables(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	const schema = `CREATE TABLE a (id int PRIMARY KEY); INSERT INTO a VALUES (1), (2);
		CREATE TABLE b (id int PRIMARY KEY); INSERT INTO b TABLE a;
		CREATE TABLE dropped (id int PRIMARY KEY); INSERT INTO dropped TABLE a;
		CREATE TABLE keyless AS TABLE a`
	from := fromcopy.Connection{Conn: newOwnedDatabase(t, schema).conn}
	live := newOwnedDatabase(t, schema, "DROP TABLE dropped", "TRUNCATE a, keyless")

	for _, wantsEmptied := range []bool{false, true} {
		var got fromcopy.Losses
		live.failOnError("find losses", live.read(relation.StoreResult(&got, from.FindLosses(fromcopy.Scope{}))))
		hasTables := fmt.Sprint(got.DroppedTables) == "[public.dropped]" && got.Uncompared[0].FewerRows == 2
		if !hasTables || got.IsEmptied != wantsEmptied {
			t.Errorf("got %+v, want both tables, and emptied = %t", got, wantsEmptied)
		}
		live.exec("TRUNCATE b")
	}
}

func TestFindLossesTellsResetFromDeletion(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	const schema = `CREATE TABLE users (id int PRIMARY KEY, phone text);
		CREATE TABLE notes (id int PRIMARY KEY, owner int REFERENCES users ON DELETE CASCADE);`
	const rows = "INSERT INTO users SELECT generate_series(1, 9); INSERT INTO notes SELECT id, id FROM users; ANALYZE"
	const dropAll = "DROP TABLE notes, users;"
	copied := newOwnedDatabase(t, schema, rows)

	for loss, want := range map[string]string{
		dropAll:          "true []",
		dropAll + schema: "true []",
		dropAll + schema + "INSERT INTO users VALUES (1)": "true []",
		dropAll + schema + rows:                           "false []",
		"TRUNCATE users CASCADE":                          "false []",
		"DROP TABLE notes":                                "false []",
		"ALTER TABLE users DROP phone":                    "false [public.users.phone]",
	} {
		live := newOwnedDatabase(t, schema, rows)
		from := fromcopy.Connection{Conn: copied.conn}
		const lastFileSQL = "SELECT max(relfilenode)::bigint FROM pg_class"
		live.failOnError(lastFileSQL, live.conn.QueryRow(t.Context(), lastFileSQL).Scan(&from.LastFileNode))
		live.exec(loss)

		var losses fromcopy.Losses
		live.failOnError(loss, live.read(relation.StoreResult(&losses, from.FindLosses(fromcopy.Scope{}))))
		if got := fmt.Sprint(losses.IsReset, losses.DroppedColumns); got != want {
			t.Errorf("%s: got the reset and the dropped columns %s, want %s", loss, got, want)
		}
	}
}

func TestRestoreFromCopyNamesOnlyTriggersOfTheDeletion(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	const schema = `CREATE TABLE users (id int PRIMARY KEY); INSERT INTO users VALUES (1);
		CREATE TABLE log (id serial PRIMARY KEY);
		CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql
			AS 'BEGIN INSERT INTO log DEFAULT VALUES; RETURN NULL; END'`
	copied := newOwnedDatabase(t, schema)

	for event, want := range map[string]string{"INSERT": "[]", "UPDATE": "[]", "DELETE": "[public.log]"} {
		live := newOwnedDatabase(t, schema,
			"CREATE TRIGGER note AFTER "+event+" ON users FOR EACH ROW EXECUTE FUNCTION note()", "DELETE FROM users")

		preview, _ := live.restore(copied, fromcopy.Selection{Table: "users"})
		if got := fmt.Sprint(preview.Bypassed.Unsaved); got != want {
			t.Errorf("with a trigger for %s, got %s, want %s", event, got, want)
		}
	}
}

// authSQL has the keys of the tables of supabase/auth. Ana's rows are deleted with her, and Ben has signed out and
// removed a login method.
const authSQL = `
	CREATE TABLE auth.users (id text PRIMARY KEY);
	CREATE TABLE auth.identities (id int PRIMARY KEY, user_id text REFERENCES auth.users ON DELETE CASCADE);
	CREATE TABLE auth.one_time_tokens (id int PRIMARY KEY, user_id text REFERENCES auth.users ON DELETE CASCADE);
	CREATE TABLE auth.sessions (id int PRIMARY KEY, user_id text REFERENCES auth.users ON DELETE CASCADE);
	CREATE TABLE auth.refresh_tokens (id int PRIMARY KEY, session_id int REFERENCES auth.sessions ON DELETE CASCADE);
	CREATE TABLE profiles (id text PRIMARY KEY REFERENCES auth.users ON DELETE CASCADE);
	INSERT INTO auth.users VALUES ('ana'), ('ben');
	INSERT INTO auth.identities VALUES (1, 'ana'), (2, 'ben');
	INSERT INTO auth.one_time_tokens VALUES (1, 'ana');
	INSERT INTO auth.sessions VALUES (1, 'ana'), (2, 'ben');
	INSERT INTO auth.refresh_tokens VALUES (1, 1), (2, 2);
	INSERT INTO profiles VALUES ('ana'), ('ben')`

func TestRestoreFromCopySignsNobodyInAtSupabase(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	live, copied := newOwnedDatabase(t), newOwnedDatabase(t)
	for _, d := range []*ownedDatabase{live, copied} {
		clustertest.Exec(t, d.adminURL, "CREATE SCHEMA auth AUTHORIZATION "+d.role)
		d.exec(authSQL)
	}
	live.exec("DELETE FROM auth.users WHERE id = 'ana'", "DELETE FROM auth.sessions", "DELETE FROM auth.identities")

	const provider = "supabase_login_admin"
	const createSQL = "DO 'BEGIN CREATE ROLE " + provider + "; EXCEPTION WHEN duplicate_object THEN END'"
	clustertest.Exec(t, live.adminURL, createSQL, "GRANT USAGE ON SCHEMA auth TO "+provider)
	for _, table := range []string{"users", "identities", "one_time_tokens", "sessions", "refresh_tokens"} {
		clustertest.Exec(t, live.adminURL,
			"ALTER TABLE auth."+table+" OWNER TO "+provider, "GRANT ALL ON auth."+table+" TO "+live.role)
	}

	for _, selection := range []fromcopy.Selection{{}, {IncludeChanged: true}, {Table: "auth.users"}} {
		preview, done := live.restore(copied, selection)
		got := strings.Split(formatTables(done.Tables), ", ")
		slices.Sort(got)
		want := "[1 auth.identities 1 auth.users 1 profiles] without []"
		if got := fmt.Sprint(got, " without ", listLeftOutSignIns(preview)); got != want {
			t.Errorf("%+v: got %s, want %s", selection, got, want)
		}
		live.undoLast()
	}

	var preview fromcopy.Preview
	from := fromcopy.Connection{Conn: copied.conn}
	err := live.read(relation.StoreResult(&preview, from.PreviewRestore(fromcopy.Selection{Table: "sessions"})))
	if !strings.Contains(ops.ErrorMessage(err, ""), "could sign people in again") {
		t.Errorf("got %v for the sessions, want a refusal", err)
	}
}
