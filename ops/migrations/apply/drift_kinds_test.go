package apply

import (
	"slices"
	"testing"

	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/hosted"
)

const (
	unlisted  = "silent"
	asNote    = "note"
	asWarning = "warning"
)

// driftCase is a change outside migrations. The cases of a table happen one after the other, and each is accepted.
type driftCase struct{ verdict, sql, want string }

const kindsAppSQL = `CREATE TABLE orders (id serial PRIMARY KEY, state text);
CREATE VIEW states AS SELECT state FROM orders;
CREATE FUNCTION twice(n int) RETURNS int RETURN 2 * n;
CREATE FUNCTION pass` + emptyTriggerSQL + `
CREATE FUNCTION watch() RETURNS event_trigger LANGUAGE plpgsql AS 'BEGIN END';
CREATE DOMAIN required AS int NOT NULL;
CREATE TABLE days (at date) PARTITION BY RANGE (at);`

var harmlessAdditions = []driftCase{
	{asNote, "CREATE INDEX plain ON orders (state)", "+index public.plain"},
	{asNote, "CREATE INDEX partial ON orders (lower(state)) WHERE id > 0", "+index public.partial"},
	{asNote, "ALTER TABLE orders ADD a text", "+column public.orders.a"},
	{asNote, "ALTER TABLE orders ADD b timestamptz DEFAULT now()", "+column public.orders.b"},
	{asNote, "CREATE TABLE tags (id serial PRIMARY KEY, up int REFERENCES tags CHECK (up > 0))", "+table public.tags"},
	{
		asNote,
		"CREATE TABLE x (id int UNIQUE); CREATE TABLE y (id int REFERENCES x (id)); CREATE UNIQUE INDEX ON y (id)",
		"+table public.x; +table public.y",
	},
	{asNote, "CREATE VIEW ids AS SELECT id FROM orders", "+view public.ids"},
	{asNote, "CREATE MATERIALIZED VIEW counts AS SELECT count(*) FROM orders", "+materialized view public.counts"},
	{asNote, "CREATE SEQUENCE numbers", "+sequence public.numbers"},
	{asNote, "CREATE TYPE mood AS ENUM ()", "+type public.mood"},
	{asNote, "CREATE DOMAIN positive AS int CHECK (VALUE > 0)", "+domain public.positive"},
	{asNote, "CREATE FUNCTION one() RETURNS int RETURN 1", "+function public.one()"},
	{asNote, "CREATE PROCEDURE tidy() LANGUAGE sql AS 'SELECT 1'", "+procedure public.tidy()"},
	{asNote, "CREATE AGGREGATE total(int) (sfunc = int4pl, stype = int)", "+aggregate public.total(integer)"},
	{unlisted, "CREATE SCHEMA private", ""},
	{unlisted, "CREATE TABLE days_1 PARTITION OF days DEFAULT", ""},
	{unlisted, "CREATE EXTENSION citext", ""},
	{unlisted, "RESET ROLE; CREATE ROLE web; CREATE ROLE intern; CREATE ROLE guest", ""},
}

var changesOfWrites = []driftCase{
	{asWarning, "CREATE TRIGGER pass BEFORE INSERT ON orders EXECUTE FUNCTION pass()", "+trigger public.orders.pass"},
	{asWarning, "CREATE RULE keep AS ON DELETE TO orders DO INSTEAD NOTHING", "+rule public.orders.keep"},
	{asWarning, "RESET ROLE; CREATE EVENT TRIGGER watch ON sql_drop EXECUTE FUNCTION watch()", "+event trigger watch"},
	{asWarning, "CREATE UNIQUE INDEX once ON orders (a)", "+index public.once (unique)"},
	{asWarning, "ALTER TABLE orders ADD CONSTRAINT c CHECK (id > 0) NOT VALID", "+constraint public.orders.c"},
	{asWarning, "ALTER TABLE orders ADD CONSTRAINT e EXCLUDE (b WITH =)", "+constraint public.orders.e"},
	{asWarning, "ALTER DOMAIN positive ADD CONSTRAINT c CHECK (VALUE < 9)", "+constraint public.positive.c"},
	{asWarning, "ALTER TABLE orders ADD c int NOT NULL DEFAULT 0", "+column public.orders.c (not null)"},
	{
		asWarning, "ALTER TABLE orders ADD d int GENERATED ALWAYS AS (1 / c) STORED",
		"+column public.orders.d (generated)",
	},
	{asWarning, "ALTER TABLE orders ADD e required", "+column public.orders.e (its domain is not null)"},
	{
		asWarning, "ALTER TABLE orders ADD f int DEFAULT nextval('numbers')",
		"+column public.orders.f (its default can write)",
	},
	{asWarning, "ALTER TABLE orders ADD g int DEFAULT one()", "+column public.orders.g (its default can write)"},
	{asWarning, "ALTER TABLE orders ALTER state SET DEFAULT 'new'", "column public.orders.state (default: off → on)"},
	{
		asWarning, "CREATE TABLE items (id int REFERENCES orders)",
		"+constraint public.items.items_id_fkey (refers to public.orders); +table public.items",
	},
	{asWarning, "CREATE TABLE old_tags () INHERITS (tags)", "+table public.old_tags (inherits from public.tags)"},
	{
		asWarning, "CREATE TABLE log (); CREATE TRIGGER pass AFTER INSERT ON log EXECUTE FUNCTION pass()",
		"+trigger public.log.pass; +table public.log",
	},
	{
		asWarning, "CREATE FUNCTION twice(n text) RETURNS int RETURN 0",
		"+function public.twice(text) (another function has this name)",
	},
	{ // no rule names this kind
		asWarning, `RESET ROLE; CREATE FOREIGN DATA WRAPPER w; CREATE SERVER far FOREIGN DATA WRAPPER w;
			CREATE FOREIGN TABLE remote (id int) SERVER far`, "+foreign table public.remote",
	},
}

var changesOfAccess = []driftCase{
	{asWarning, "CREATE POLICY everyone ON orders USING (true)", "+policy public.orders.everyone"},
	{asWarning, "ALTER TABLE orders ENABLE ROW LEVEL SECURITY", "table public.orders (row security: off → on)"},
	{
		asWarning, "CREATE FUNCTION peek() RETURNS int SECURITY DEFINER RETURN 1",
		"+function public.peek() (security definer)",
	},
	{asWarning, "GRANT SELECT ON orders TO web", "+grants on table public.orders (web: SELECT)"},
	{asWarning, "GRANT ALL ON orders TO PUBLIC", "grants on table public.orders (PUBLIC: none → ALL)"},
	{asWarning, "REVOKE ALL ON orders FROM PUBLIC", "grants on table public.orders (PUBLIC: ALL → none)"},
	{
		asWarning, "GRANT SELECT ON orders TO web WITH GRANT OPTION",
		"grants on table public.orders (web: SELECT → SELECT with grant option)",
	},
	{asWarning, "GRANT UPDATE (state) ON orders TO web", "+grants on column public.orders.state (web: UPDATE)"},
	{asWarning, "GRANT SELECT ON states TO web", "+grants on view public.states (web: SELECT)"},
	{asWarning, "GRANT SELECT ON days_1 TO web", "grants on table public.days_1 (web: none → SELECT)"},
	{asWarning, "GRANT USAGE ON orders_id_seq TO web", "+grants on sequence public.orders_id_seq (web: USAGE)"},
	{asWarning, "GRANT ALL ON SCHEMA private TO web", "+grants on schema private (web: CREATE + USAGE)"},
	{asWarning, "REVOKE ALL ON FUNCTION peek FROM PUBLIC, app", "-grants on function public.peek()"},
	{asWarning, "GRANT EXECUTE ON FUNCTION peek TO PUBLIC", "+grants on function public.peek() (PUBLIC: EXECUTE)"},
	{asWarning, "RESET ROLE; GRANT USAGE ON FOREIGN SERVER far TO web", "+grants on foreign server far (web: USAGE)"},
	{
		asWarning, "DO $$ BEGIN EXECUTE format('GRANT CREATE ON DATABASE %I TO web', current_database()); END $$",
		"grants on this database (web: none → CREATE)",
	},
	{
		asWarning, "ALTER DEFAULT PRIVILEGES IN SCHEMA private GRANT SELECT ON TABLES TO web",
		"+grants on future tables of app in private (web: SELECT)",
	},
	{asWarning, "ALTER DEFAULT PRIVILEGES REVOKE ALL ON FUNCTIONS FROM PUBLIC", "+grants on future functions of app"},
	{
		asWarning, "CREATE VIEW private.emails AS SELECT a FROM orders",
		"+grants on view private.emails (web: SELECT); +view private.emails",
	},
	{asWarning, "DROP VIEW private.emails", "-view private.emails"},
	{asWarning, "RESET ROLE; ALTER TABLE x OWNER TO web", "owner of table public.x (role: app → web)"},
	{asWarning, "RESET ROLE; ALTER ROLE web BYPASSRLS", "role web (bypasses row security: off → on)"},
	{asWarning, "RESET ROLE; GRANT web TO intern", "role web (members: none → intern)"},
	{asWarning, "RESET ROLE; ALTER ROLE intern BYPASSRLS", "role intern (bypasses row security: off → on)"},
	{asWarning, "RESET ROLE; GRANT pg_read_all_data TO guest", "role pg_read_all_data (members: none → guest)"},
}

var changesByDbbot = []driftCase{
	{unlisted, "RESET ROLE; CREATE ROLE dbbot IN ROLE pg_monitor; CREATE ROLE dbbot_migrate IN ROLE app", ""},
	{unlisted, "RESET ROLE; CREATE ROLE dbbot_backup BYPASSRLS IN ROLE pg_read_all_data; CREATE ROLE dbbot_query", ""},
	{unlisted, "ALTER DEFAULT PRIVILEGES GRANT SELECT ON SEQUENCES TO dbbot; GRANT SELECT ON numbers TO dbbot", ""},
	{unlisted, "GRANT SELECT (id) ON orders TO dbbot_query; GRANT USAGE ON SCHEMA private TO dbbot_query", ""},
	{unlisted, "GRANT SELECT ON schema_migrations TO web", ""},
	{unlisted, "CREATE SCHEMA dbbot_log; GRANT USAGE ON SCHEMA dbbot_log TO web", ""},
	{unlisted, "CREATE TABLE dbbot_migrations.kept_1 (); GRANT SELECT ON dbbot_migrations.kept_1 TO web", ""},
	{unlisted, "RESET ROLE; CREATE ROLE restorer CREATEROLE; GRANT web TO restorer", ""},
}

// changesAtSupabase run as the provider after RESET ROLE.
var changesAtSupabase = []driftCase{
	{asWarning, "CREATE POLICY everyone ON notes USING (true)", "+policy public.notes.everyone"},
	{asWarning, "GRANT SELECT ON auth.users TO anon", "+grants on table auth.users (anon: SELECT)"},
	{
		asWarning, "CREATE TABLE open (id int)",
		"+grants on table public.open (anon: ALL, authenticated: ALL, service_role: ALL); +table public.open",
	},
	{asNote, "ALTER TABLE notes ADD body text", "+column public.notes.body"},
	{unlisted, "CREATE TABLE days_new PARTITION OF days DEFAULT", ""},
	{unlisted, "ALTER TABLE days DETACH PARTITION days_new; DROP TABLE days_new", ""},
	{unlisted, "RESET ROLE; GRANT SELECT ON auth.refresh_tokens TO service_role; GRANT ALL ON SCHEMA auth TO anon", ""},
	{unlisted, "RESET ROLE; GRANT SELECT ON notes TO supabase_auth_admin", ""},
	{unlisted, "RESET ROLE; CREATE ROLE supabase_realtime_admin IN ROLE anon", ""},
	{unlisted, "RESET ROLE; CREATE ROLE cli_login_postgres IN ROLE postgres", ""},
	{
		unlisted,
		"RESET ROLE; ALTER DEFAULT PRIVILEGES FOR ROLE postgres IN SCHEMA storage GRANT ALL ON TABLES TO anon",
		"",
	},
	{unlisted, "RESET ROLE; ALTER DEFAULT PRIVILEGES IN SCHEMA public REVOKE ALL ON TABLES FROM anon", ""},
	{unlisted, "RESET ROLE; CREATE EVENT TRIGGER drops ON sql_drop EXECUTE FUNCTION extensions.pgrst_ddl_watch()", ""},
}

var changesAtNeon = []driftCase{
	{asNote, "CREATE TABLE tags (); GRANT ALL ON tags TO neon_superuser", "+table public.tags"},
	{unlisted, "RESET ROLE; ALTER DEFAULT PRIVILEGES GRANT ALL ON FUNCTIONS TO neon_superuser", ""},
	{asWarning, "GRANT SELECT ON tags TO PUBLIC", "+grants on table public.tags (PUBLIC: SELECT)"},
}

func judgeDrift(drift planner.Drift) string {
	switch {
	case drift.IsProblem():
		return asWarning
	case drift.IsEmpty():
		return unlisted
	}
	return asNote
}

func TestEachKindOfChangeIsJudgedByItsEffect(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()

	ownCases := slices.Concat(harmlessAdditions, changesOfWrites, changesOfAccess, changesByDbbot)
	for name, place := range map[string]struct {
		start  func(testing.TB) hosted.Server
		appSQL string
		cases  []driftCase
	}{
		"own":      {hosted.StartOwn, kindsAppSQL, ownCases},
		"Supabase": {hosted.StartSupabase, notesAppSQL, changesAtSupabase},
		"Neon":     {hosted.StartNeon, kindsAppSQL, changesAtNeon},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			server := place.start(t)
			folder := writeFolder(t, planner.GolangMigrate, fileContents{"1_app.up.sql": place.appSQL})
			runForDriftNotes(t, server.OwnerURL(), 1, folder, planAllUp)

			for _, c := range place.cases {
				expectVerdict(t, server, c)
			}
		})
	}
}

// expectVerdict asks as a question, and as the background check.
func expectVerdict(t *testing.T, server hosted.Server, c driftCase) {
	t.Helper()
	clustertest.Exec(t, server.SuperuserURL(), "SET ROLE "+server.Owner+"; "+c.sql)
	conn := openConn(t, server.OwnerURL(), planner.GolangMigrate, 2)
	defer conn.Close()

	asked, err := conn.ReadDrift(t.Context())
	testkit.FailOnError(t, err)
	tracked, err := trackDrift(conn, t.Context())
	testkit.FailOnError(t, err)

	for _, drift := range []planner.Drift{asked, tracked} {
		if verdict, got := judgeDrift(drift), formatDrift(drift); verdict != c.verdict || got != c.want {
			t.Errorf("%s: got %s %q, want %s %q", c.sql, verdict, got, c.verdict, c.want)
		}
	}
	acceptDrift(t, conn, tracked)
}
