package apply

import (
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/hosted"
)

const notesAppSQL = `CREATE TYPE mood AS ENUM ('glad');
CREATE TABLE notes (id serial PRIMARY KEY, author uuid REFERENCES auth.users, title varchar(80) NOT NULL, stars int DEFAULT 0,
	due timestamptz DEFAULT '2030-01-01 00:00Z', wait interval DEFAULT '1 day 2 hours');
CREATE INDEX by_author ON notes (author);
ALTER TABLE notes ENABLE ROW LEVEL SECURITY;
CREATE POLICY own ON notes TO authenticated USING (author = auth.uid());
CREATE VIEW authors AS SELECT author FROM notes;
CREATE MATERIALIZED VIEW counts AS SELECT count(*) FROM notes;
CREATE FUNCTION greet() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN new; END';
CREATE FUNCTION page(size int DEFAULT 10) RETURNS int RETURN size;
CREATE TABLE days (at date PRIMARY KEY) PARTITION BY RANGE (at);
CREATE TABLE days_old PARTITION OF days FOR VALUES FROM (MINVALUE) TO ('2020-01-01');
CREATE TRIGGER greet AFTER INSERT ON days FOR EACH ROW EXECUTE FUNCTION greet();
CREATE TABLE visits (at date REFERENCES days);`

const emptyTriggerSQL = "() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN new; END';"

// schemaEvents happen one after the other. Harmless ones want no drift.
var schemaEvents = []struct{ sql, want string }{
	{"ALTER TABLE notes ADD body text", "+column public.notes.body"},
	{"CREATE OR REPLACE FUNCTION greet() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN old; END'", "function public.greet()"},
	{"ALTER TABLE notes DISABLE ROW LEVEL SECURITY", "table public.notes (row security: on → off)"},
	{"CREATE TRIGGER greet AFTER INSERT ON auth.users FOR EACH ROW EXECUTE FUNCTION greet()", "+trigger auth.users.greet"},
	{"CREATE POLICY files ON storage.objects USING (false)", "+policy storage.objects.files"},
	{"ALTER POLICY own ON notes TO anon, authenticated", "policy public.notes.own (roles: authenticated → anon and authenticated)"},
	{"ALTER VIEW authors SET (security_invoker)", "view public.authors (security_invoker: off → on)"},
	{"REVOKE ALL ON notes FROM anon", "grants on table public.notes (anon: ALL → none)"},
	{"CREATE OR REPLACE FUNCTION extensions.pgrst_ddl_watch() RETURNS event_trigger LANGUAGE plpgsql AS 'BEGIN END'", ""},
	{"VACUUM FULL notes, dbbot_migrations.steps", ""},
	{"CREATE EXTENSION citext", ""},
	{"ALTER TABLE auth.users ADD shoe int; CREATE TABLE auth.clients (id serial PRIMARY KEY); CREATE TYPE auth.kind AS ENUM ()", ""},
	{"CREATE TABLE days_new PARTITION OF days DEFAULT", ""},
	{"CREATE PUBLICATION live FOR TABLE notes", ""},

	{"ALTER TABLE auth.users DISABLE TRIGGER greet", "trigger auth.users.greet (state: enabled → disabled)"},
	{"ALTER POLICY files ON storage.objects USING (true)", "policy storage.objects.files"},
	{"ALTER TABLE notes ALTER title TYPE text, ALTER title DROP NOT NULL", "column public.notes.title (not null: on → off, type: character varying(80) → text)"},
	{"ALTER TABLE notes RENAME body TO content", "-column public.notes.body; +column public.notes.content"},
	{"ALTER TABLE notes ADD UNIQUE (title)", "+constraint public.notes.notes_title_key"},
	{"ALTER TABLE notes DROP CONSTRAINT notes_author_fkey, ADD FOREIGN KEY (author) REFERENCES auth.users ON DELETE CASCADE", "constraint public.notes.notes_author_fkey"},
	{"ALTER FUNCTION greet SECURITY DEFINER", "function public.greet() (security definer: off → on)"},
	{"CREATE OR REPLACE FUNCTION page(size int DEFAULT 10) RETURNS int RETURN size + 1", "function public.page(integer)"},
	{"SET ROLE postgres; CREATE SCHEMA private; CREATE TABLE private.tags (id serial PRIMARY KEY, word text UNIQUE)", "+table private.tags"},
	{"CREATE SCHEMA supabase_functions; CREATE FUNCTION supabase_functions.http_request" + emptyTriggerSQL +
		"CREATE TRIGGER hook AFTER UPDATE ON auth.users EXECUTE FUNCTION supabase_functions.http_request('secret')", "+trigger auth.users.hook"},

	{"ALTER TABLE notes SET (autovacuum_vacuum_scale_factor = 0.01), ALTER title SET STATISTICS 500", ""},
	{"ALTER INDEX by_author SET (fillfactor = 70); CLUSTER notes USING by_author", ""},
	{"REINDEX TABLE CONCURRENTLY notes", ""},
	{"ALTER DATABASE postgres SET TimeZone = 'Asia/Tokyo'; ALTER ROLE postgres SET IntervalStyle = iso_8601", ""},
	{"CREATE FUNCTION storage.protect" + emptyTriggerSQL + "CREATE TRIGGER protect BEFORE DELETE ON storage.objects EXECUTE FUNCTION storage.protect()", ""},
	{"CREATE TABLE extensions.job (); CREATE POLICY job ON extensions.job USING (true); ALTER EXTENSION citext ADD TABLE extensions.job", ""},
	{"CREATE EXTENSION earthdistance CASCADE", ""},
	{"ALTER TABLE days DETACH PARTITION days_old; DROP TABLE days_old; CREATE INDEX ON days_new (at)", ""},
	{"TRUNCATE notes RESTART IDENTITY; REFRESH MATERIALIZED VIEW counts; COMMENT ON TABLE notes IS 'Notes'", ""},
	{"ALTER VIEW authors SET (security_barrier = off); ALTER TABLE notes DROP stars, ADD stars int DEFAULT 0", ""},
}

func TestDriftNamesDashboardEditsAndIgnoresHarmlessEvents(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	server := hosted.StartSupabase(t)
	url := server.OwnerURL()
	runForDriftNotes(t, url, 1, writeFolder(t, planner.Supabase, fileContents{"20260101000000_app.sql": notesAppSQL}), planAllUp)

	for _, event := range schemaEvents {
		c := openConn(t, url, planner.Supabase, 2)
		if c.majorVersion() >= 15 || !strings.Contains(event.sql, "security_invoker") {
			clustertest.Exec(t, server.SuperuserURL(), event.sql)
			drift := checkDrift(t, url, planner.Supabase, (*Conn).ReadDrift)
			if got := formatDrift(drift); got != event.want {
				t.Errorf("%s: got %q, want %q", event.sql, got, event.want)
			}
			acceptDrift(t, c, drift)
		}
		c.Close()
	}
}
