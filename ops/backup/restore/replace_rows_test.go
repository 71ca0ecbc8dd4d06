package restore

import (
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/hosted"
)

const projectSQL = `CREATE TYPE mood AS ENUM ('good', 'bad');
	CREATE TABLE profiles (id uuid PRIMARY KEY REFERENCES auth.users ON DELETE CASCADE, balance int NOT NULL DEFAULT 0, team int);
	ALTER TABLE profiles ENABLE ROW LEVEL SECURITY; CREATE POLICY shown ON profiles TO anon USING (true);
	CREATE FUNCTION add_profile() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN INSERT INTO public.profiles VALUES (new.id); RETURN new; END';
	CREATE TRIGGER add_profile AFTER INSERT ON auth.users FOR EACH ROW EXECUTE FUNCTION add_profile();
	CREATE TABLE "Team" (id serial PRIMARY KEY, owner uuid NOT NULL REFERENCES profiles, mood mood, data jsonb, tags text[], ratio float8);
	ALTER TABLE profiles ADD FOREIGN KEY (team) REFERENCES "Team";
	CREATE TABLE payments (id bigint GENERATED ALWAYS AS IDENTITY, profile uuid REFERENCES profiles, amount int,
		doubled int GENERATED ALWAYS AS (amount * 2) STORED) PARTITION BY RANGE (amount);
	CREATE TABLE small PARTITION OF payments FOR VALUES FROM (0) TO (100); CREATE TABLE large PARTITION OF payments DEFAULT;
	CREATE FUNCTION pay() RETURNS trigger LANGUAGE plpgsql
		AS 'BEGIN UPDATE public.profiles SET balance = balance + new.amount WHERE id = new.profile; RETURN new; END';
	CREATE TRIGGER pay AFTER INSERT ON payments FOR EACH ROW EXECUTE FUNCTION pay();
	CREATE SCHEMA private; CREATE TABLE private.notes (profile uuid, body text); CREATE TABLE _prisma_migrations (name text);
	INSERT INTO auth.users VALUES (md5('1')::uuid), (md5('2')::uuid);
	INSERT INTO "Team" VALUES (DEFAULT, md5('1')::uuid, 'good', 'null', '[0:1]={a,NULL}', 0.1::float8 + 0.2); UPDATE profiles SET team = 1;
	INSERT INTO payments (profile, amount) VALUES (md5('1')::uuid, 50), (md5('2')::uuid, 500);
	INSERT INTO private.notes VALUES (md5('99')::uuid, E'a\tb\n\\.'), (md5('99')::uuid, NULL);
	ALTER TABLE private.notes ADD CONSTRAINT author FOREIGN KEY (profile) REFERENCES profiles NOT VALID;
	CREATE SEQUENCE invoice; SELECT setval('invoice', 70);
	CREATE MATERIALIZED VIEW total AS SELECT sum(amount) FROM payments`

const laterChangesSQL = `ALTER SEQUENCE invoice RESTART;
	INSERT INTO auth.users VALUES (md5('3')::uuid); DELETE FROM payments WHERE amount = 500; UPDATE "Team" SET mood = 'bad';
	INSERT INTO payments (profile, amount) VALUES (md5('3')::uuid, 7), (md5('3')::uuid, 8);
	INSERT INTO _prisma_migrations VALUES ('later'); REFRESH MATERIALIZED VIEW total`

// supabaseProject has a backup, and has changed since.
type supabaseProject struct {
	t             *testing.T
	adminURL, url string
	source        Source
	target        Target
	savedRows     string // at the time of the backup
}

func newSupabaseProject(t *testing.T) supabaseProject {
	t.Helper()
	testkit.SkipIfShort(t)
	server := hosted.StartSupabase(t)
	p := supabaseProject{t: t, adminURL: server.SuperuserURL(), url: server.OwnerURL()}
	clustertest.Exec(t, p.url, projectSQL)

	p.source, p.target, p.savedRows = takeBackup(t, p.url, backupFormat{zstd: true}), newTarget(p.url, "postgres"), p.readRows()
	clustertest.Exec(t, p.url, laterChangesSQL)
	return p
}

func (s supabaseProject) readRows() string {
	var parts []string
	for _, table := range []string{"profiles", `"Team"`, "payments", "private.notes", "total"} {
		parts = append(parts, "(SELECT string_agg(t::text, ' ' ORDER BY t::text) FROM "+table+" t)")
	}
	return queryText(s.t, s.adminURL, "SELECT concat_ws(' | ', "+strings.Join(parts, ", ")+")")
}

// readUntouched returns what a replacement of rows must not change.
func (s supabaseProject) readUntouched() string {
	return queryText(s.t, s.adminURL, `SELECT concat_ws(' | ', (SELECT count(*) FROM auth.users), (SELECT count(*) FROM _prisma_migrations),
		(SELECT string_agg(concat(tgrelid, tgname, tgenabled), ' ' ORDER BY tgrelid, tgname) FROM pg_trigger WHERE NOT tgisinternal),
		(SELECT string_agg(concat(conrelid, conname, pg_get_constraintdef(oid)), ' ' ORDER BY conrelid, conname) FROM pg_constraint WHERE contype = 'f'),
		(SELECT count(*) FROM pg_trigger WHERE tgdeferrable), (SELECT count(*) FROM pg_policy), (SELECT count(*) FROM pg_auth_members))`)
}

func (s supabaseProject) expectState(when, wantRows, wantUntouched string) {
	s.t.Helper()
	if got := s.readRows(); got != wantRows {
		s.t.Errorf("rows %s = %s\nwant %s", when, got, wantRows)
	}
	if got := s.readUntouched(); got != wantUntouched {
		s.t.Errorf("logins and schema %s = %s\nwant %s", when, got, wantUntouched)
	}
	if got := findLeftovers(s.t, s.adminURL); got != "" {
		s.t.Errorf("leftovers %s = %s, want none", when, got)
	}
}

func TestRestoreAtSupabaseReplacesRowsAndCanBeUndone(t *testing.T) {
	t.Parallel()
	p := newSupabaseProject(t)
	laterRows, untouched := p.readRows(), p.readUntouched()
	service := clustertest.Connect(t, p.adminURL)

	preview, err := previewRestoreOver(t.Context(), p.source, p.target)
	must(t, err)
	if len(preview.Faults)+len(preview.Notes) > 0 || !preview.ReplacedDatabase.IsRowsOnly || preview.Current.DataLoss.NewUsers != 1 {
		t.Fatalf("preview = %+v, want a replacement of rows, one new user, and no faults or notes", preview)
	}

	report, err := restoreOver(t.Context(), p.source, p.target, ignoreProgress)
	must(t, err)
	p.expectState("after the restore", p.savedRows, untouched)
	if !report.IsRowsOnly || report.RetainedName != preview.ReplacedDatabase.RetainedName || len(report.Notes) > 0 {
		t.Errorf("report = %+v, want the rows retained as in the preview, and no notes", report)
	}
	if got := queryText(t, p.url, "SELECT nextval('payments_id_seq') || ' ' || nextval('invoice')"); got != "5 71" {
		t.Errorf("next payment and invoice = %s, want 5 71", got)
	}

	for _, want := range []string{laterRows, p.savedRows} { // the second undo reverts the first
		report, err = UndoReplacement(t.Context(), p.target, report.RetainedName, ignoreProgress)
		must(t, err)
		p.expectState("after an undo", want, untouched)
	}
	if all, err := ListReplacedDatabases(t.Context(), p.target.URL, "postgres"); err != nil || len(all) != 1 || all[0].IsUndone {
		t.Errorf("replaced databases = %+v, %v; want only %s", all, err, report.RetainedName)
	}

	_, err = DropRetainedDatabase(t.Context(), p.target, report.RetainedName)
	must(t, err)
	if err := service.Ping(t.Context()); err != nil {
		t.Errorf("session of a service = %v, want it still open", err)
	}
}

func TestRestoreAtSupabaseRefusesAndChangesNothing(t *testing.T) {
	t.Parallel()
	p := newSupabaseProject(t)
	for _, tt := range []struct{ change, revert, want string }{
		{"SET ROLE postgres; CREATE TABLE later ()", "DROP TABLE later", "Only the live database has public.later."},
		{"ALTER TABLE _prisma_migrations ADD p uuid REFERENCES profiles", "ALTER TABLE _prisma_migrations DROP p", "_prisma_migrations refers to public.profiles"},
		{"ALTER TABLE small OWNER TO pgbouncer", "ALTER TABLE small OWNER TO postgres", "does not own public.payments"},
		{
			"ALTER ROLE postgres NOBYPASSRLS; ALTER TABLE profiles FORCE ROW LEVEL SECURITY",
			"ALTER ROLE postgres BYPASSRLS; ALTER TABLE profiles NO FORCE ROW LEVEL SECURITY", "Row security hides rows of public.profiles",
		},
		{
			`ALTER TABLE "Team" RENAME tags TO labels; ALTER TABLE "Team" ALTER data TYPE json`,
			`ALTER TABLE "Team" RENAME labels TO tags; ALTER TABLE "Team" ALTER data TYPE jsonb`,
			"lacks public.Team.tags. Only the live database has public.Team.labels. The type of public.Team.data has changed.",
		},
		{"ALTER TABLE payments ADD CONSTRAINT low CHECK (amount < 99)", "ALTER TABLE payments DROP CONSTRAINT low", "public.payments break the constraint low"},
		{"ALTER TYPE mood RENAME VALUE 'good' TO 'fine'", "ALTER TYPE mood RENAME VALUE 'fine' TO 'good'", "public.Team do not fit its present types"},
		{"DELETE FROM auth.users WHERE id = md5('2')::uuid", "SELECT", "public.profiles refer to rows that are missing in auth.users"},
	} {
		clustertest.Exec(t, p.adminURL, tt.change)
		rows, untouched := p.readRows(), p.readUntouched()

		_, err := restoreOver(t.Context(), p.source, p.target, ignoreProgress)
		if err == nil || !strings.Contains(ops.ErrorMessage(err, ""), tt.want) {
			t.Errorf("restore after %s = %v, want %q", tt.change, err, tt.want)
		}
		p.expectState("after "+tt.change, rows, untouched)
		clustertest.Exec(t, p.adminURL, tt.revert)
	}

	preview, err := PreviewRestore(t.Context(), p.source, newTarget(p.url, "copy"))
	if notes := strings.Join(preview.Notes, " "); err != nil || !strings.Contains(notes, "supabase_admin") || strings.Contains(notes, "GRANT") {
		t.Errorf("notes for a new database = %q, %v; want the other owner, and no GRANT", notes, err)
	}
}

func TestRestoreAtSupabaseGivesUpIfTableStaysLocked(t *testing.T) {
	t.Parallel()
	p := newSupabaseProject(t)
	rows, untouched := p.readRows(), p.readUntouched()
	_, err := clustertest.Connect(t, p.url).Exec(t.Context(), "BEGIN; SELECT FROM payments")
	must(t, err)

	_, err = restoreOver(t.Context(), p.source, p.target, ignoreProgress)
	if want := "could not lock the tables"; err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("restore = %v, want %q", err, want)
	}
	p.expectState("after the restore", rows, untouched)
}

func TestKilledRestoreAtSupabaseLeavesAllRowsOrNone(t *testing.T) {
	t.Parallel()
	p := newSupabaseProject(t)
	untouched := p.readUntouched()
	retainedName := ""

	for _, tt := range []struct{ operation, step, wantAfterCommit string }{
		{"over", "truncated", ""},
		{"over", "committing", ""},
		{"over", "swapped", p.savedRows},
		{"undo", "committing", ""},
		{"undo", "swapped", p.readRows()},
	} {
		want := tt.wantAfterCommit
		if want == "" {
			want = p.readRows()
		}
		runUntilKilled(t, p.source, childTask{
			Operation: tt.operation, Step: tt.step, Occurrence: 1, URL: p.url, Name: "postgres", RetainedName: retainedName,
		})

		outcome, err := CleanUpAndFindRestoreOutcome(t.Context(), p.target)
		must(t, err)
		p.expectState("after a kill at "+tt.operation+" "+tt.step, want, untouched)
		if hasChanged := outcome.RetainedName != retainedName; hasChanged != (tt.wantAfterCommit != "") {
			t.Fatalf("outcome after %s %s = %+v, want newly retained rows only after the commit", tt.operation, tt.step, outcome)
		}
		retainedName = outcome.RetainedName
	}
}
