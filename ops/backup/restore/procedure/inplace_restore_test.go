package procedure_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/restore"
	"github.com/dbbot/dbbot/ops/backup/restore/dbserver"
	"github.com/dbbot/dbbot/ops/backup/restore/procedure"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/hosted"
	. "github.com/dbbot/dbbot/ops/testkit/restoretest"
)

const projectSQL = `CREATE TYPE mood AS ENUM ('good', 'bad'); CREATE EXTENSION citext SCHEMA extensions; CREATE EXTENSION ltree SCHEMA public;
	CREATE ROLE reporter; GRANT reporter TO postgres; ALTER DATABASE postgres SET timezone = 'Asia/Tokyo';
	CREATE TABLE profiles (id uuid PRIMARY KEY REFERENCES auth.users ON DELETE CASCADE, balance int NOT NULL DEFAULT 0, team int);
	ALTER TABLE profiles ENABLE ROW LEVEL SECURITY; CREATE POLICY own ON profiles USING (id = auth.uid());
	CREATE FUNCTION add_profile() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER
		AS 'BEGIN INSERT INTO public.profiles VALUES (new.id); RETURN new; END';
	CREATE TRIGGER add_profile AFTER INSERT ON auth.users FOR EACH ROW EXECUTE FUNCTION add_profile();
	CREATE TABLE "Team" (id serial PRIMARY KEY, owner uuid NOT NULL REFERENCES profiles, mood mood, data jsonb, tags text[], ratio float8,
		name citext, path ltree);
	ALTER TABLE profiles ADD FOREIGN KEY (team) REFERENCES "Team"; COMMENT ON COLUMN "Team".mood IS 'today';
	CREATE TABLE payments (id bigint GENERATED ALWAYS AS IDENTITY, profile uuid REFERENCES profiles, amount int,
		doubled int GENERATED ALWAYS AS (amount * 2) STORED) PARTITION BY RANGE (amount);
	CREATE TABLE small PARTITION OF payments FOR VALUES FROM (0) TO (100); CREATE TABLE large PARTITION OF payments DEFAULT;
	CREATE INDEX ON payments (profile); REVOKE ALL ON payments, small, large FROM anon, authenticated; GRANT SELECT (amount) ON payments TO anon;
	CREATE FUNCTION pay() RETURNS trigger LANGUAGE plpgsql
		AS 'BEGIN UPDATE public.profiles SET balance = balance + new.amount WHERE id = new.profile; RETURN new; END';
	CREATE TRIGGER pay AFTER INSERT ON payments FOR EACH ROW EXECUTE FUNCTION pay(); REVOKE ALL ON FUNCTION pay FROM PUBLIC, anon;
	CREATE SCHEMA private; CREATE TABLE private.notes (profile uuid, body text); CREATE TABLE _prisma_migrations (name text);
	GRANT ALL ON SCHEMA private TO reporter; CREATE TABLE private.reports (); ALTER TABLE private.reports OWNER TO reporter;
	REVOKE CREATE ON SCHEMA private FROM reporter; ALTER DEFAULT PRIVILEGES REVOKE EXECUTE ON FUNCTIONS FROM PUBLIC;
	CREATE FUNCTION private.hash(text) RETURNS bytea LANGUAGE sql IMMUTABLE AS $$ SELECT digest($1, 'md5') $$;
	CREATE TABLE private.hashes (body text CHECK (private.hash(body) <> '')); INSERT INTO private.hashes VALUES ('a');
	CREATE TABLE private.words AS SELECT 'a' AS word; CREATE FUNCTION is_word(text) RETURNS bool LANGUAGE sql RETURN $1 IN (TABLE private.words);
	ALTER TABLE private.hashes ADD CHECK (is_word(body));
	CREATE SCHEMA supabase_migrations; CREATE TABLE supabase_migrations.schema_migrations AS SELECT '1' AS version;
	INSERT INTO auth.users VALUES (md5('1')::uuid), (md5('2')::uuid); INSERT INTO auth.refresh_tokens (token) VALUES ('a');
	INSERT INTO storage.buckets VALUES ('avatars', 'avatars'); INSERT INTO storage.objects VALUES (md5('1')::uuid, 'avatars', 'a.png');
	CREATE POLICY everybody ON storage.buckets USING (true);
	CREATE POLICY members ON storage.objects USING (EXISTS (SELECT FROM profiles));
	INSERT INTO "Team" VALUES (DEFAULT, md5('1')::uuid, 'good', 'null', '[0:1]={a,NULL}', 0.1::float8 + 0.2); UPDATE profiles SET team = 1;
	INSERT INTO payments (profile, amount) VALUES (md5('1')::uuid, 50), (md5('2')::uuid, 500);
	INSERT INTO private.notes VALUES (md5('99')::uuid, E'a\tb\n\\.'), (md5('99')::uuid, NULL);
	ALTER TABLE private.notes ADD CONSTRAINT author FOREIGN KEY (profile) REFERENCES profiles NOT VALID;
	CREATE SEQUENCE invoice; SELECT setval('invoice', 70); ALTER PUBLICATION supabase_realtime ADD TABLE profiles;
	CREATE VIEW moods AS SELECT mood FROM "Team"; CREATE MATERIALIZED VIEW total AS SELECT sum(amount) FROM payments`

const laterChangesSQL = `ALTER SEQUENCE invoice RESTART; ALTER DATABASE postgres SET timezone = 'UTC';
	INSERT INTO auth.users VALUES (md5('3')::uuid); DELETE FROM payments WHERE amount = 500; UPDATE "Team" SET mood = 'bad';
	INSERT INTO payments (profile, amount) VALUES (md5('3')::uuid, 7), (md5('3')::uuid, 8); REFRESH MATERIALIZED VIEW total;
	INSERT INTO _prisma_migrations VALUES ('later'); INSERT INTO supabase_migrations.schema_migrations VALUES ('2');
	ALTER TABLE "Team" DROP tags; ALTER TABLE profiles DISABLE ROW LEVEL SECURITY; GRANT ALL ON payments TO anon;
	CREATE SCHEMA later; CREATE TABLE later.visits AS SELECT * FROM "Team"; GRANT USAGE ON SCHEMA private TO anon;
	CREATE POLICY later ON storage.objects USING (true); ALTER PUBLICATION supabase_realtime SET TABLE "Team"`

type supabaseProject struct {
	t             *testing.T
	adminURL, url string
	target        restore.Target
}

// newSupabaseProject returns an empty project. The membership replaces supautils, which lets postgres manage the policies of Storage.
func newSupabaseProject(t *testing.T) supabaseProject {
	t.Helper()
	testkit.SkipIfShort(t)
	server := hosted.StartSupabase(t)
	clustertest.Exec(t, server.SuperuserURL(), "GRANT supabase_storage_admin TO postgres")
	return supabaseProject{
		t: t, adminURL: server.SuperuserURL(), url: server.OwnerURL(), target: NewTarget(server.OwnerURL(), "postgres"),
	}
}

// backUpApplication creates the application. It returns its backup and its state.
func (s supabaseProject) backUpApplication() (restore.Source, string) {
	clustertest.Exec(s.t, s.url, projectSQL)
	return TakeBackup(s.t, s.url, BackupFormat{HasZstd: true}), s.readState()
}

// stateSQL describes the schema, privileges, settings and rows. It omits users, sequences, and what a restore never drops.
const stateSQL = `WITH own AS (SELECT c.* FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
		WHERE nspname !~ '^(pg_|information_schema|extensions|vault)'),
	acl (name, items) AS (SELECT oid::regclass::text, coalesce(relacl, acldefault('r', relowner)) FROM own WHERE relkind <> 'i'
		UNION ALL SELECT nspname, coalesce(nspacl, acldefault('n', nspowner)) FROM pg_namespace WHERE nspname !~ '^(pg_|vault)'
		UNION ALL SELECT concat(defaclnamespace::regnamespace, defaclobjtype), defaclacl FROM pg_default_acl WHERE defaclrole = 'postgres'::regrole
		UNION ALL SELECT proname, coalesce(proacl, acldefault('f', proowner)) FROM pg_proc WHERE proowner = 'postgres'::regrole)
	SELECT string_agg(line, E'\n' ORDER BY line) FROM (
		SELECT concat_ws(' ', name, ARRAY(SELECT item::text FROM unnest(items) item ORDER BY 1)) FROM acl
		UNION ALL SELECT concat_ws(' ', oid::regclass, relowner::regrole, relrowsecurity) FROM own
		UNION ALL SELECT concat_ws(' ', o.oid::regclass, attname, atttypid::regtype, attacl, col_description(o.oid, attnum))
			FROM own o JOIN pg_attribute ON attrelid = o.oid WHERE attnum > 0 AND NOT attisdropped
		UNION ALL SELECT concat(conrelid::regclass, pg_get_constraintdef(oid)) FROM pg_constraint WHERE conrelid IN (SELECT oid FROM own)
		UNION ALL SELECT concat(pg_get_triggerdef(oid), tgenabled) FROM pg_trigger WHERE NOT tgisinternal
		UNION ALL SELECT p::text FROM pg_policies p
		UNION ALL SELECT concat(pubname, tablename) FROM pg_publication_tables
		UNION ALL SELECT setconfig::text FROM pg_db_role_setting WHERE setdatabase <> 0
		UNION ALL SELECT oid::regclass || ' ' || translate(query_to_xml(format('SELECT t::text FROM %s t ORDER BY 1', oid::regclass),
				false, true, '')::text, E'\n', ' ') FROM own WHERE relkind IN ('r', 'm') AND relname <> 'users') lines (line)`

func (s supabaseProject) readState() string { return QueryText(s.t, s.adminURL, stateSQL) }

func (s supabaseProject) expectState(when, want string) {
	s.t.Helper()
	gotLines, wantLines := strings.Split(s.readState(), "\n"), strings.Split(want, "\n")
	extra := ops.Filter(gotLines, func(line string) bool { return !slices.Contains(wantLines, line) })
	missing := ops.Filter(wantLines, func(line string) bool { return !slices.Contains(gotLines, line) })
	if len(extra)+len(missing) > 0 {
		s.t.Errorf("state %s has\n%s\nand lacks\n%s", when, strings.Join(extra, "\n"), strings.Join(missing, "\n"))
	}
	if got := FindLeftovers(s.t, s.adminURL); got != "" {
		s.t.Errorf("leftovers %s = %s, want none", when, got)
	}
}

func (s supabaseProject) expectValue(sql, want string) {
	s.t.Helper()
	if got := QueryText(s.t, s.adminURL, "SELECT ("+sql+")::text"); got != want {
		s.t.Errorf("%s = %s, want %s", sql, got, want)
	}
}

// expectReport compares the report's incomplete objects with parts of their sentences.
func (s supabaseProject) expectReport(report restore.Report, err error, wantObjects ...string) {
	s.t.Helper()
	Must(s.t, err)
	got := ops.Map(report.IncompleteObjects, backup.IncompleteObject.String)
	if !slices.EqualFunc(got, wantObjects, strings.Contains) {
		s.t.Errorf("incomplete objects = %q, want %q", got, wantObjects)
	}
}

func (s supabaseProject) restore(source restore.Source, wantObjects ...string) restore.Report {
	s.t.Helper()
	report, err := restoreOver(s.t.Context(), source, s.target, IgnoreProgress)
	s.expectReport(report, err, wantObjects...)
	return report
}

func (s supabaseProject) undo(retainedName string) restore.Report {
	s.t.Helper()
	report, err := procedure.UndoReplacement(s.t.Context(), s.target, retainedName, IgnoreProgress)
	s.expectReport(report, err)
	return report
}

// expectWorkingApplication lets a user sign up and read.
func (s supabaseProject) expectWorkingApplication() {
	s.t.Helper()
	var visibleProfiles int
	conn := clustertest.Connect(s.t, s.adminURL)
	_, err := conn.Exec(s.t.Context(), `BEGIN; SET ROLE supabase_auth_admin; INSERT INTO auth.users VALUES (md5('new')::uuid);
		INSERT INTO auth.refresh_tokens DEFAULT VALUES; SET ROLE authenticated;
		SELECT set_config('request.jwt.claims', json_build_object('sub', md5('new'))::text, true);
		INSERT INTO "Team" (owner) VALUES (auth.uid())`)
	Must(s.t, err)
	Must(s.t, conn.QueryRow(s.t.Context(), "SELECT count(*) FROM profiles").Scan(&visibleProfiles))
	_, err = conn.Exec(s.t.Context(), "ROLLBACK")
	if err != nil || visibleProfiles != 1 {
		s.t.Errorf("profiles that a new user sees = %d, %v; want 1", visibleProfiles, err)
	}
}

func TestRestoreAtSupabaseReplacesApplicationAndCanBeUndone(t *testing.T) {
	t.Parallel()
	p := newSupabaseProject(t)
	source, savedState := p.backUpApplication()
	clustertest.Exec(t, p.url, laterChangesSQL)
	laterState, enumOID := p.readState(), QueryText(t, p.url, "SELECT 'mood'::regtype::oid::text")
	service := clustertest.Connect(t, p.adminURL)

	preview, err := previewRestoreOver(t.Context(), source, p.target)
	Must(t, err)
	loss := preview.Current.DataLoss
	if len(preview.Faults) > 0 || preview.FallbackOwner != "" || loss.NewUsers != 1 || fmt.Sprint(loss.MissingTables) != "[later.visits]" {
		t.Fatalf("preview = %+v with %+v, want one new user, one new table, and no faults", preview, loss)
	}

	report := p.restore(source)
	p.expectState("after the restore", savedState)
	p.expectWorkingApplication()
	p.expectValue("SELECT (count(*), nextval('payments_id_seq'), nextval('invoice')) FROM auth.users", "(3,5,71)")
	p.expectValue("'mood'::regtype::oid", enumOID)

	for _, want := range []string{laterState, savedState} { // the second undo reverts the first
		report = p.undo(report.RetainedName)
		p.expectState("after an undo", want)
	}
	p.expectValue("nextval('invoice')", "72")
	all, err := dbserver.ListReplacedDatabases(t.Context(), p.target.URL, "postgres")
	if err != nil || len(all) != 1 || all[0].IsUndone {
		t.Errorf("replaced databases = %+v, %v; want only %s", all, err, report.RetainedName)
	}
	if err := service.Ping(t.Context()); err != nil {
		t.Errorf("session of a service = %v, want it still open", err)
	}

	clustertest.Exec(t, p.url, `DROP SCHEMA public CASCADE; CREATE SCHEMA public; CREATE TABLE "Team" (id serial)`)
	resetState := p.readState()
	report = p.restore(source)
	p.expectState("after a reset and a restore", savedState)
	p.expectWorkingApplication()
	p.undo(report.RetainedName)
	p.expectState("after the undo of that restore", resetState)

	clustertest.Exec(t, p.url, "DELETE FROM auth.users WHERE id = md5('2')::uuid")
	p.restore(source, "auth.users lacks 1 user", "profiles_id_fkey of public.profiles is not validated")
	p.expectWorkingApplication()
}

func TestRestoreFillsNewSupabaseProject(t *testing.T) {
	t.Parallel()
	old, p := newSupabaseProject(t), newSupabaseProject(t)
	const cronSQL = "CREATE SCHEMA cron; CREATE TABLE cron.job (jobid int, jobname text, schedule text, command text); "
	clustertest.Exec(t, old.adminURL, "CREATE SCHEMA IF NOT EXISTS vault; CREATE TABLE IF NOT EXISTS vault.secrets (secret text)",
		"INSERT INTO vault.secrets (secret) VALUES ('key')", cronSQL+"INSERT INTO cron.job VALUES (1, 'purge', '@daily', 'SELECT')",
		"ALTER TABLE auth.users ADD obsolete int")
	source, _ := old.backUpApplication()
	clustertest.Exec(t, old.adminURL, "DROP SCHEMA cron CASCADE; ALTER TABLE auth.users DROP obsolete")
	emptyState := p.readState()

	report := p.restore(source, "secrets in Vault", "pg_cron job purge")
	p.expectState("after the restore", old.readState())
	p.expectValue("SELECT count(*) FROM auth.users", "2")
	p.expectWorkingApplication()
	if notes := strings.Join(report.Notes, " "); !strings.Contains(notes, "files in Storage") || fmt.Sprint(report.CreatedRoles) != "[reporter]" {
		t.Errorf("report = %+v, want a note about files, and the role reporter", report)
	}

	report = p.undo(report.RetainedName)
	p.expectState("after the undo", emptyState)
	p.expectValue("SELECT count(*) FROM auth.users", "0")
	p.undo(report.RetainedName)
	p.expectState("after the second undo", old.readState())
	p.expectValue("SELECT count(*) FROM auth.users", "2")
}

func TestRestoreAtSupabaseRefusesAndChangesNothing(t *testing.T) {
	t.Parallel()
	p := newSupabaseProject(t)
	clustertest.Exec(t, p.url, `CREATE DOMAIN open_day AS int CHECK (current_setting('app.is_closed', true) IS DISTINCT FROM 'yes');
		CREATE TABLE bookings AS SELECT 1::open_day`)
	source, _ := p.backUpApplication()
	expectRefusal := func(want string) {
		t.Helper()
		state := p.readState()
		_, err := restoreOver(t.Context(), source, p.target, IgnoreProgress)
		if err == nil || !strings.Contains(ops.ErrorMessage(err, ""), want) {
			t.Errorf("restore = %v, want %q", err, want)
		}
		p.expectState("after the refusal "+want, state)
	}

	for _, tt := range []struct{ change, revert, want string }{
		{"ALTER TABLE small OWNER TO pgbouncer", "ALTER TABLE small OWNER TO postgres", "does not own public.small"},
		{
			"ALTER ROLE postgres NOBYPASSRLS; ALTER TABLE profiles FORCE ROW LEVEL SECURITY",
			"ALTER ROLE postgres BYPASSRLS; ALTER TABLE profiles NO FORCE ROW LEVEL SECURITY", "Row security hides rows of public.profiles",
		},
		{"ALTER FUNCTION auth.uid RENAME TO id", "ALTER FUNCTION auth.id RENAME TO uid", "Policy own of public.profiles is left out"},
		{"ALTER TYPE extensions.citext RENAME TO other", "ALTER TYPE extensions.other RENAME TO citext", "Table public.Team is left out"},
	} {
		clustertest.Exec(t, p.adminURL, tt.change)
		expectRefusal(tt.want)
		clustertest.Exec(t, p.adminURL, tt.revert)
	}

	source.Backup.Contents.Tables[slices.IndexFunc(source.Backup.Contents.Tables, func(t backup.Table) bool { return t.Name == "small" })].Rows++
	expectRefusal("The archive has 1 row of public.small (2 rows)")

	clustertest.Exec(t, p.adminURL, "ALTER ROLE postgres SET app.is_closed = 'yes'",
		"SELECT pg_terminate_backend(pid, 5000) FROM pg_stat_activity WHERE usename = 'postgres'")
	expectRefusal("refused the rows of public.bookings")

	_, err := clustertest.Connect(t, p.adminURL).Exec(t.Context(), "BEGIN; SELECT FROM payments")
	Must(t, err)
	expectRefusal("could not lock the tables")
}

// Without the replacement of supautils, the role cannot change the policies of Storage.
func TestRestoreAtSupabaseReportsWhatStaysDifferent(t *testing.T) {
	t.Parallel()
	p := newSupabaseProject(t)
	clustertest.Exec(t, p.url, `CREATE TABLE slots (at timestamptz CHECK (at >= now())); INSERT INTO slots VALUES (now())`)
	source, _ := p.backUpApplication()
	clustertest.Exec(t, p.url, laterChangesSQL)
	clustertest.Exec(t, p.adminURL, "REVOKE supabase_storage_admin FROM postgres")

	p.restore(source, "later of storage.objects is not dropped", "slots_at_check of slots is not validated",
		"members of storage.objects is left out")
	p.expectWorkingApplication()
}

// savedRowsOfVersion1SQL is what an earlier version has kept of a project with the tables in the test.
const savedRowsOfVersion1SQL = `CREATE SCHEMA dbbot; CREATE TABLE dbbot.saved_tables AS SELECT '[
		{"schema":"public","name":"Team","quoted":"public.\"Team\"","types":{"id":"integer","name":"text"},"partitioned":false},
		{"schema":"public","name":"visits","quoted":"public.visits","types":{"team":"integer"},"partitioned":true}]'::json AS tables;
	CREATE TABLE "Team" (id text, name text); INSERT INTO "Team" VALUES ('1', 'earlier');
	CREATE TABLE visits (team text); INSERT INTO visits VALUES ('1'), ('1');
	COMMENT ON DATABASE postgres_before_20261123 IS
		'{"dbbot":"kept rows","backup":"shop-20261123-020000-0000","at":"2026-11-23T10:00:00Z","of":"postgres"}'`

func TestRowsThatEarlierVersionHasKeptCanBeBroughtBack(t *testing.T) {
	t.Parallel()
	p := newSupabaseProject(t)
	const retainedName = "postgres_before_20261123"
	clustertest.Exec(t, p.url, `CREATE TABLE "Team" (id serial PRIMARY KEY, name text); INSERT INTO "Team" (name) VALUES ('a'), ('b');
		CREATE TABLE visits (team int REFERENCES "Team") PARTITION BY LIST (team); CREATE TABLE all_visits PARTITION OF visits DEFAULT;
		INSERT INTO visits VALUES (2); CREATE TABLE _prisma_migrations AS SELECT 'first' AS name`, "CREATE DATABASE "+retainedName)
	clustertest.Exec(t, strings.Replace(p.url, "/postgres?", "/"+retainedName+"?", 1), savedRowsOfVersion1SQL)
	restoredState := p.readState()

	clustertest.Exec(t, p.url, `ALTER TABLE "Team" ADD later int`)
	_, err := procedure.UndoReplacement(t.Context(), p.target, retainedName, IgnoreProgress)
	if want := `columns of public."Team" have changed`; err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("undo with another column = %v, want %q", err, want)
	}
	clustertest.Exec(t, p.url, `ALTER TABLE "Team" DROP later`)

	report := p.undo(retainedName)
	p.expectValue(`SELECT (name, (SELECT count(*) FROM visits), (TABLE _prisma_migrations), nextval('"Team_id_seq"')) FROM "Team"`, "(earlier,2,first,3)")
	p.undo(report.RetainedName)
	p.expectState("after the second undo", restoredState)
}

func TestRoundTripsUnderLocksDoNotGrowWithTables(t *testing.T) {
	t.Parallel()
	p := newSupabaseProject(t)
	for i := range 40 {
		clustertest.Exec(t, p.url, fmt.Sprintf("CREATE TABLE t%d (id serial PRIMARY KEY); INSERT INTO t%[1]d DEFAULT VALUES", i))
	}
	source := TakeBackup(t, p.url, BackupFormat{HasZstd: true})
	network := clustertest.NewNetwork(t, p.url, 0)

	counts := map[string]int{}
	_, err := restoreOver(t.Context(), source, NewTarget(network.URL, "postgres"), func(phase string, _, _ int64) {
		counts[phase] = network.RoundTrips()
	})
	Must(t, err)
	if got := counts["analysing"] - counts["saving the current rows"]; got > 30 {
		t.Errorf("round trips under locks = %d, want at most 30", got)
	}
}

func TestKilledRestoreAtSupabaseReplacesAllOrNothing(t *testing.T) {
	t.Parallel()
	p := newSupabaseProject(t)
	source, savedState := p.backUpApplication()
	clustertest.Exec(t, p.url, laterChangesSQL)
	retainedName := ""

	for _, tt := range []struct{ operation, step, wantAfterCommit string }{
		{"over", "schema replaced", ""},
		{"over", "committing", ""},
		{"over", "swapped", savedState},
		{"undo", "committing", ""},
		{"undo", "swapped", p.readState()},
	} {
		want := tt.wantAfterCommit
		if want == "" {
			want = p.readState()
		}
		runUntilKilled(t, source, childTask{
			Operation: tt.operation, Step: tt.step, Occurrence: 1, URL: p.url, Name: "postgres", RetainedName: retainedName,
		})

		outcome, err := dbserver.CleanUpAndFindRestoreOutcome(t.Context(), p.target)
		Must(t, err)
		p.expectState("after a kill at "+tt.operation+" "+tt.step, want)
		if hasChanged := outcome.RetainedName != retainedName; hasChanged != (tt.wantAfterCommit != "") {
			t.Fatalf("outcome after %s %s = %+v, want newly retained data only after the commit", tt.operation, tt.step, outcome)
		}
		retainedName = outcome.RetainedName
	}
}
