package stories

import (
	"fmt"
	"path/filepath"
	"testing"

	"github.com/dbbot/dbbot/cmd/dbbot/endtoend/worldtest"
	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/hosted"
)

const temporaryServerConfig = `slack: {team: T0DEMO, channel: C0DBOPS}
groups: {engineers: {usergroups: [S0ENGINEER]}, leads: {users: [U0LEE]}}
policy:
  - environments: ["*"]
    read: {allow: [engineers]}
    operate: {allow: [engineers]}
    change: {allow: [engineers], approve: {by: [leads], count: 1}}
state: {url: "${DBBOT_STATE_URL}"}
audit: {key: "${DBBOT_AUDIT_KEY}"}
http: {listen: "127.0.0.1:0"}
databases:
  - name: shop
    environment: production
    url: %q
    channel: C0ORDERS
    backup: {store: "file://%s"}
    migrations: {tool: golang-migrate, dir: %q, rehearse: rows}
`

// serveOwnServer starts dbbot for an own server, whose role app may not create databases.
func serveOwnServer(t *testing.T, server hosted.Server) *worldtest.Conversation {
	t.Helper()
	w, _ := worldtest.NewEmptyWorld(t, programtest.TakeDatabases(t))
	w.Shop = programtest.Shop{Dir: t.TempDir(), URL: server.OwnerURL()}
	w.Shop.WriteFile(t, "1_start.up.sql", "SELECT 1;")
	clustertest.Exec(t, server.OwnerURL(),
		"CREATE TABLE schema_migrations (version bigint PRIMARY KEY, dirty boolean NOT NULL)",
		"INSERT INTO schema_migrations VALUES (1, false)")

	w.File = filepath.Join(t.TempDir(), "dbbot.yml")
	programtest.WriteFile(t, w.File, fmt.Sprintf(temporaryServerConfig, server.OwnerURL(), t.TempDir(), w.Shop.Dir))
	w.StartWithStoppedClock(t)
	w.Serve(t, w.OpenListener(t, "U0ANA"), 2)
	return worldtest.NewConversation(t, w)
}

func TestPlansAndBackupsNeedNoDatabaseOnLiveServer(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	server := hosted.StartOwn(t)
	clustertest.Exec(t, server.OwnerURL(), `CREATE TABLE notes (id int PRIMARY KEY, code text, body text);
		ALTER TABLE notes ALTER body SET STORAGE EXTERNAL;
		INSERT INTO notes SELECT n, n, repeat('x', 100000) FROM generate_series(1, 600) n;
		UPDATE notes SET code = 'seven' WHERE id = 7;
		CREATE TABLE tags (id int PRIMARY KEY); INSERT INTO tags VALUES (1);
		CREATE FUNCTION parse(code text) RETURNS int LANGUAGE sql AS 'SELECT code::int'`)

	serveOwnServer(t, server).PlayFile("testdata/temporary_server.txt")
}

// liveStateSQL has what the files of the next test would change on the live server.
const liveStateSQL = `SELECT concat((SELECT string_agg(r::text, ',' ORDER BY oid) FROM pg_authid r),
	(SELECT count(*) FROM pg_db_role_setting), (SELECT string_agg(datname, ',' ORDER BY oid) FROM pg_database),
	pg_current_wal_lsn() - $1::pg_lsn < 1e6)`

func TestFilesWithAssembledNamesHarmNeitherLiveServerNorDbbot(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	server := hosted.StartOwn(t)
	clustertest.Exec(t, server.SuperuserURL(), "ALTER ROLE app CREATEDB CREATEROLE; CREATE ROLE web; GRANT web TO app")
	c := serveOwnServer(t, server)

	application, admin := clustertest.Connect(t, server.OwnerURL()), clustertest.Connect(t, server.SuperuserURL())
	position := worldtest.QueryText(t, admin, "SELECT pg_current_wal_lsn()::text")
	readLiveState := func() (state string) {
		testkit.FailOnError(t, admin.QueryRow(t.Context(), liveStateSQL, position).Scan(&state))
		return state
	}
	before := readLiveState()

	for _, code := range []string{
		`EXECUTE 'SELECT pg_termi' || 'nate_backend(pid) FROM pg_stat_activity WHERE usename = user'
			|| ' AND pid <> pg_backend_pid()'`,
		`EXECUTE 'AL' || 'TER RO' || 'LE app PASS' || 'WORD NULL'; COMMIT`,
		`EXECUTE 'AL' || 'TER RO' || 'LE web LOGIN'; COMMIT`,
		`EXECUTE 'CREATE UNLOGGED TAB' || 'LE filler (a text); ALTER TABLE filler ALTER a SET STORAGE EXTERNAL;'
			|| 'INSERT INTO filler SELECT repeat(chr(120), 1000000) FROM generate_series(1, 500)'`,
	} {
		c.ResetRateLimits()
		c.World.Shop.WriteFile(t, "2_change.up.sql", "DO $$ BEGIN "+code+"; END $$;")
		c.PlaySteps("ana> /db migrate plan shop", "bot to ana, finally: …2_change…", "ana clicks Details",
			"bot to ana, again: …on a temporary server…")
	}

	if after := readLiveState(); after != before {
		t.Errorf("the live server has %s, want %s", after, before)
	}
	if err := application.Ping(t.Context()); err != nil {
		t.Errorf("the application has lost its session: %v", err)
	}

	c.PlaySteps("the file 2_change.up.sql: CREATE TABLE notes (id bigint PRIMARY KEY);",
		"ana> /db migrate up shop", "bot to everyone, finally: ✋ Create table notes…Tried on a copy…pending…")
}
