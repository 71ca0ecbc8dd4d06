package procedure_test

import (
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/restore"
	"github.com/dbbot/dbbot/ops/backup/restore/access"
	"github.com/dbbot/dbbot/ops/backup/restore/dbserver"
	"github.com/dbbot/dbbot/ops/backup/restore/fetch"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/hosted"
	. "github.com/dbbot/dbbot/ops/testkit/restoretest"
)

// guardedSQL uses every kind of privilege and row security. {db} is the database.
const guardedSQL = `CREATE ROLE visitor; CREATE ROLE "Staff, =1"; CREATE SCHEMA app; GRANT USAGE ON SCHEMA app TO visitor;
	CREATE TABLE app.notes (id serial, author varchar(9), "a, b" text); CREATE TABLE app.prices (id int GENERATED ALWAYS AS IDENTITY);
	CREATE VIEW app.titles AS SELECT id FROM app.notes; CREATE TYPE app.span AS RANGE (subtype = int); CREATE TYPE app.pair AS (a int);
	CREATE FUNCTION app.secret(wanted int) RETURNS int RETURN 1; CREATE PROCEDURE app.tidy() BEGIN ATOMIC END;
	GRANT SELECT (id), UPDATE ("a, b") ON app.notes TO visitor; GRANT ALL ON app.notes, app.titles TO "Staff, =1";
	GRANT SELECT ON app.prices TO "Staff, =1" WITH GRANT OPTION; GRANT USAGE ON ALL SEQUENCES IN SCHEMA app TO visitor;
	REVOKE EXECUTE ON ALL FUNCTIONS IN SCHEMA app FROM PUBLIC; REVOKE USAGE ON TYPE app.pair FROM PUBLIC;
	ALTER TABLE app.notes ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY;
	CREATE POLICY "own ON notes" ON app.notes TO visitor, "Staff, =1" USING (author IN ('a', 'b') AND id IN (SELECT id FROM app.prices));
	ALTER DEFAULT PRIVILEGES REVOKE EXECUTE ON FUNCTIONS FROM PUBLIC; ALTER DEFAULT PRIVILEGES IN SCHEMA app GRANT SELECT ON TABLES TO visitor;
	GRANT CREATE ON DATABASE {db} TO "Staff, =1" WITH GRANT OPTION; ALTER DATABASE {db} SET timezone = 'Asia/Kolkata';
	ALTER DATABASE {db} SET search_path = app, "$user"; ALTER ROLE visitor IN DATABASE {db} SET work_mem = '5MB'`

// accessChanges have the only difference that each change must cause. A list of privileges is not needed to find the last ones.
var accessChanges = []struct {
	sql, want    string
	needsListing bool
}{
	{"REVOKE USAGE ON SCHEMA public FROM PUBLIC", "access to schema public is not as in the backup: public has no privileges instead of USAGE.", true},
	{"GRANT SELECT ON app.prices TO visitor", "table app.prices is not as in the backup: visitor has SELECT instead of no privileges.", true},
	{"GRANT SELECT (author) ON app.notes TO visitor", "visitor has SELECT (author), SELECT (id), UPDATE", true},
	{`REVOKE GRANT OPTION FOR SELECT ON app.prices FROM "Staff, =1"`, "has SELECT instead of SELECT (may grant SELECT)", true},
	{"REVOKE ALL ON app.notes_id_seq FROM visitor", "access to sequence app.notes_id_seq", true},
	{"REVOKE DELETE ON app.titles FROM postgres", "TRUNCATE, UPDATE instead of ALL", true},
	{"GRANT EXECUTE ON FUNCTION app.secret TO PUBLIC", "function app.secret(integer) is not as in the backup: public has ALL instead of no", true},
	{"REVOKE EXECUTE ON PROCEDURE app.tidy FROM PUBLIC", "public has no privileges instead of ALL", true},
	{"GRANT USAGE ON TYPE app.pair TO PUBLIC", "access to type app.pair", true},
	{"ALTER DEFAULT PRIVILEGES GRANT EXECUTE ON FUNCTIONS TO PUBLIC", "access to new functions (FOR ROLE postgres)", true},
	{"ALTER DEFAULT PRIVILEGES IN SCHEMA app REVOKE ALL ON TABLES FROM visitor", "new tables (FOR ROLE postgres IN SCHEMA app)", true},
	{"ALTER DEFAULT PRIVILEGES IN SCHEMA public GRANT ALL ON SEQUENCES TO postgres", "postgres has SELECT, UPDATE, USAGE instead of no", true},
	{`ALTER POLICY "own ON notes" ON app.notes USING (true)`, "it has another definition", true},
	{`ALTER POLICY "own ON notes" ON app.notes TO PUBLIC`, "it has another definition", true},
	{`DROP POLICY "own ON notes" ON app.notes`, "policy own ON notes of app.notes is not as in the backup: it is missing.", false},
	{"CREATE POLICY open ON app.notes USING (true)", "the backup has no such policy", false},
	{"ALTER TABLE app.notes NO FORCE ROW LEVEL SECURITY", "row level security of app.notes is not as in the backup: it is on instead of on and", false},
	{"ALTER TABLE app.prices ENABLE ROW LEVEL SECURITY", "it is on instead of off", false},
	{"ALTER DATABASE {db} RESET search_path", "the database's setting search_path is not as in the backup: it is missing.", false},
	{"ALTER DATABASE {db} SET timezone = 'UTC'", "TimeZone is not as in the backup: it has another value.", false},
	{"ALTER DATABASE {db} SET app.tenant = 'a'", "the backup has no such setting", false},
	{"ALTER ROLE visitor IN DATABASE {db} RESET ALL", "the setting work_mem of the role visitor", false},
	{"ALTER DATABASE {db} CONNECTION LIMIT 9", "the connection limit", false},
	{"REVOKE CONNECT ON DATABASE {db} FROM PUBLIC", "public has TEMPORARY instead of CONNECT, TEMPORARY", false},
	{`REVOKE ALL ON DATABASE {db} FROM "Staff, =1"`, "Staff, =1 has no privileges instead of CREATE (may grant CREATE)", false},
	{"ALTER DATABASE {db} OWNER TO visitor", "it belongs to visitor instead of postgres", false},
}

func TestComparisonNamesEachDifferenceAndItsSQLRepairsIt(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	url := NewExclusiveDatabase(t)
	clustertest.Exec(t, url, strings.ReplaceAll(guardedSQL, "{db}", DatabaseName(t, url)))
	s := TakeBackup(t, url, BackupFormat{})
	target := NewTarget(url, "guarded")
	r, err := restoreInto(t.Context(), s, target, IgnoreProgress)
	if err != nil || len(r.IncompleteObjects)+len(r.Notes) > 0 {
		t.Fatalf("restore = %+v, %v; want no differences", r, err)
	}

	server, err := dbserver.Connect(t.Context(), target, "test")
	Must(t, err)
	defer server.Close()
	a, err := fetch.StartArchive(t.Context(), s, IgnoreProgress)
	Must(t, err)
	defer a.Close()
	conn := clustertest.Connect(t, URLForDatabase(t, url, "guarded"))
	compareAfter := func(sql string, listing []backup.ObjectAccess) []backup.IncompleteObject {
		var report restore.Report
		_, err := conn.Exec(t.Context(), strings.ReplaceAll(sql, "{db}", "guarded"))
		Must(t, err)
		a.Source.Backup.Contents.ObjectAccess = listing
		Must(t, access.Compare(t.Context(), server, conn, a, &report))
		if (listing == nil) != (len(report.Notes) == 1) {
			t.Errorf("notes = %q, want one only if privileges were not compared", report.Notes)
		}
		return report.IncompleteObjects
	}

	for _, change := range accessChanges {
		found := compareAfter(change.sql, s.Backup.Contents.ObjectAccess)
		if len(found) != 1 || !strings.Contains(found[0].String(), change.want) {
			t.Fatalf("%s: differences = %v, want one with %q", change.sql, found, change.want)
		}

		wantInOld := found
		if change.needsListing {
			wantInOld = nil
		}
		if got := compareAfter("", nil); !reflect.DeepEqual(got, wantInOld) {
			t.Errorf("%s: differences from an older backup = %v, want %v", change.sql, got, wantInOld)
		}
		if left := compareAfter(found[0].RepairSQL, s.Backup.Contents.ObjectAccess); len(left) > 0 {
			t.Fatalf("differences after %s = %v, want none", found[0].RepairSQL, left)
		}
	}
}

func TestRestoreOverEmptyDatabaseBringsBackItsSettingsOwnerAndPrivileges(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	url := NewExclusiveDatabase(t)
	clustertest.Exec(t, url, ShopSQL)
	SetDatabaseProperties(t, url, "mover")
	s := TakeBackup(t, url, BackupFormat{})
	clustertest.Exec(t, url, "CREATE DATABASE fresh", "ALTER DATABASE fresh SET search_path = public")

	r, err := restoreOver(t.Context(), s, NewTarget(url, "fresh"), IgnoreProgress)
	wantNotes := []string{"The database's setting search_path gets the value of the backup again."}
	if err != nil || len(r.IncompleteObjects) > 0 || !slices.Equal(r.Notes, wantNotes) {
		t.Fatalf("restore = %+v, %v; want no differences, and the notes %q", r, err, wantNotes)
	}

	want := s.Backup.DatabaseProperties
	_, got := ReadInventory(t, URLForDatabase(t, url, "fresh"))
	got.Server, got.LSN, got.Comment = want.Server, want.LSN, want.Comment
	if !reflect.DeepEqual(got, want) {
		t.Errorf("properties = %+v, want %+v", got, want)
	}
}

// PostgreSQL lets only a superuser set custom settings, and only a role's administrator alter the role.
func TestRefusedSettingsAreDifferencesUnlessNobodyNeedsThem(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	super, own := NewDatabaseWithOwner(t, "setter")
	db := DatabaseName(t, own)
	clustertest.Exec(t, super, "CREATE ROLE tuned", "ALTER ROLE tuned IN DATABASE "+db+" SET work_mem = '5MB'",
		"ALTER DATABASE "+db+" SET app.settings.jwt_exp = 3600", "ALTER DATABASE "+db+" SET app.tenant = 'a'")
	s := TakeBackup(t, super, BackupFormat{})

	copyTarget := NewTarget(own, "glance")
	copyTarget.DropAt = time.Now().Add(time.Hour)
	for wantCount, target := range map[int]restore.Target{1: copyTarget, 2: NewTarget(own, "lasting")} {
		r, err := restoreInto(t.Context(), s, target, IgnoreProgress)
		script := backup.FormatRepairScript(r.IncompleteObjects)
		wantSQL := `ALTER DATABASE "` + target.Name + `" SET "app"."tenant" TO 'a';`
		if err != nil || len(r.IncompleteObjects) != wantCount || !strings.Contains(script, wantSQL) || !strings.Contains(script, "(42501)") {
			t.Errorf("%s: differences = %s, %v; want %d with their reason, and %s", target.Name, script, err, wantCount, wantSQL)
		}
	}
}

func TestComparisonFindsNothingAmongObjectsOfProviders(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	for name, start := range map[string]func(testing.TB) hosted.Server{"Neon": hosted.StartNeon, "Supabase": hosted.StartSupabase} {
		server := start(t)
		clustertest.Exec(t, server.OwnerURL(), ShopSQL, "ALTER TABLE orders ENABLE ROW LEVEL SECURITY",
			"CREATE POLICY own ON orders USING (id > 0)")
		s := TakeBackup(t, server.SuperuserURL(), BackupFormat{})

		r, err := restoreInto(t.Context(), s, NewTarget(server.OwnerURL(), "beside"), IgnoreProgress)
		isDifferent := func(o backup.IncompleteObject) bool { return o.State == "not as in the backup" }
		if err != nil || slices.ContainsFunc(r.IncompleteObjects, isDifferent) {
			t.Errorf("%s: differences = %v, %v; want none from the comparison", name, r.IncompleteObjects, err)
		}
	}
}
