package procedure_test

import (
	"bytes"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/restore"
	"github.com/dbbot/dbbot/ops/backup/restore/verify"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	. "github.com/dbbot/dbbot/ops/testkit/restoretest"
)

// settingsDependentSQL creates generated columns that depend on settings of the database and a role, and on the default search path.
// It also creates an event trigger that rejects all later changes.
const settingsDependentSQL = `CREATE FUNCTION salted(text) RETURNS text LANGUAGE sql IMMUTABLE AS $$ SELECT concat($1, current_setting('app.salt'), current_setting('app.key'), (SELECT reset_val FROM pg_settings WHERE name = 'search_path')) $$;
	CREATE TABLE account (id int PRIMARY KEY, name text[], token text GENERATED ALWAYS AS (public.salted(id::text)) STORED);
	INSERT INTO account (id, name) SELECT n, ARRAY['a', NULL] FROM generate_series(1, 9) n;
	CREATE POLICY own ON account USING (id > 0); ALTER TABLE account ENABLE ROW LEVEL SECURITY;
	CREATE FUNCTION refuse() RETURNS event_trigger LANGUAGE plpgsql AS $$ BEGIN RAISE 'nothing may be changed'; END $$;
	CREATE EVENT TRIGGER closed ON ddl_command_end EXECUTE FUNCTION refuse(); COMMENT ON EVENT TRIGGER closed IS 'Ask Ana.'`

// Settings that affect rows are applied before the first row. Objects that reject changes are created last.
func TestDatabaseSettingsApplyBeforeRowsAreRestored(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	url := NewExclusiveDatabase(t)
	db := DatabaseName(t, url)
	clustertest.Exec(t, url, "ALTER DATABASE "+db+" SET app.salt = 'sea'", "ALTER DATABASE "+db+" SET array_nulls = off", "CREATE ROLE app LOGIN", "ALTER ROLE app IN DATABASE "+db+" SET app.key = 'k'",
		"SET array_nulls = on; SET app.salt = 'sea'; SET app.key = 'k'; "+settingsDependentSQL)
	s := TakeBackup(t, url, BackupFormat{HasZstd: true})
	s.Backup.Server.Collation, s.Backup.Server.Ctype = "es_XX.UTF-8", "es_XX.UTF-8"
	s.Backup.Settings = append(s.Backup.Settings, "session_preload_libraries=auto_explain, not_there")
	v, err := verify.Backup(t.Context(), s, restore.Target{URL: ops.Secret(url)}, backup.VerifyByRestoring,
		IgnoreProgress)
	if err != nil || len(v.Problems)+len(v.IncompleteObjects) > 0 {
		t.Errorf("verification = %+v, %v; want no problems and no incomplete objects", v, err)
	}
	r, err := restoreInto(t.Context(), s, NewTarget(url, "back"), IgnoreProgress)
	text := strings.Join(r.Notes, " ") + backup.FormatRepairScript(r.IncompleteObjects)
	if err != nil || len(r.IncompleteTables) > 0 || len(r.IncompleteObjects) != 1 || !strings.Contains(text, "lacks the locale es_XX.UTF-8") || !strings.Contains(text, "without not_there") {
		t.Fatalf("restore = %+v, %v; want a note about the locale, and only the library as a difference", r, err)
	}
	want := `{a,NULL}9seak"$user", public t Ask Ana. app.key=k app.salt=sea,array_nulls=off,session_preload_libraries=auto_explain`
	if got := QueryText(t, URLForDatabase(t, url, "back"), `SELECT concat_ws(' ', max(name::text) || max(token),
		(SELECT relrowsecurity FROM pg_class WHERE relname = 'account'),
			(SELECT obj_description(oid, 'pg_event_trigger') FROM pg_event_trigger), (SELECT string_agg(array_to_string(setconfig, ','), ' ' ORDER BY setrole DESC)
			FROM pg_db_role_setting JOIN pg_database d ON d.oid = setdatabase WHERE datname = 'back')) FROM account`); got != want {
		t.Errorf("values and settings = %s\nwant %s", got, want)
	}
	clustertest.Exec(t, url, "DROP DATABASE back", "DROP EVENT TRIGGER closed", "DROP OWNED BY app; DROP ROLE app")
}

// If a policy cannot be created, the restore does not replace the live database.
func TestLiveDatabaseIsNotReplacedIfPolicyCannotBeCreated(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	super, own := NewDatabaseWithOwner(t, "guard")
	clustertest.Exec(t, super, "GRANT pg_signal_backend TO guard", "CREATE FUNCTION positive(int) RETURNS int LANGUAGE internal IMMUTABLE AS 'int4abs'")
	clustertest.Exec(t, own, "CREATE TABLE account (id int)", "CREATE POLICY own ON account USING (positive(id) > 0)", "ALTER TABLE account ENABLE ROW LEVEL SECURITY")
	s := TakeBackup(t, super, BackupFormat{HasZstd: true})
	r, err := restoreOver(t.Context(), s, NewTarget(own, DatabaseName(t, own)), IgnoreProgress)
	if err == nil || !strings.Contains(err.Error(), "Policy own of public.account is left out") || r.Name != "" {
		t.Errorf("restore = %+v, %v; want a refusal that names the policy", r, err)
	}
	r, err = restoreInto(t.Context(), s, NewTarget(own, "beside"), IgnoreProgress)
	if err != nil || !strings.Contains(backup.FormatRepairScript(r.IncompleteObjects), "CREATE POLICY own") {
		t.Errorf("restore under a new name = %+v, %v; want the policy in the repair script", r, err)
	}
	clustertest.Exec(t, own, "DROP DATABASE beside")
}

// Nobody needs to create the schema public, but it has an owner and privileges. Dumps of PostgreSQL 14 and earlier
// assume that everybody may create objects in it.
func TestPublicSchemaGetsOwnerAndRightsOfDumpVersion(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	url := NewExclusiveDatabase(t)
	clustertest.Exec(t, url, "CREATE ROLE landlord", "ALTER SCHEMA public OWNER TO landlord")
	s, rights := TakeBackup(t, url,
		BackupFormat{}), "SELECT nspowner::regrole || has_schema_privilege('pg_monitor', oid, 'CREATE')::text "+
		"FROM pg_namespace WHERE nspname = 'public'"
	for client, want := range map[string]string{"pg_dump (PostgreSQL) 14.18": "landlordtrue", "pg_dump (PostgreSQL) 15.18": "landlordfalse"} {
		s.Backup.DumpProgram, s.Backup.Contents.ObjectAccess = client, nil // the list is that of another version
		r, err := restoreInto(t.Context(), s, NewTarget(url, "let"), IgnoreProgress)
		got := QueryText(t, URLForDatabase(t, url, "let"), rights)
		if got != want || err != nil || len(r.IncompleteObjects) > 0 {
			t.Errorf("%s: owner and right = %s, want %s; restore = %+v, %v", client, got, want, r, err)
		}
		clustertest.Exec(t, url, "DROP DATABASE let")
	}
	clustertest.Exec(t, url, "REASSIGN OWNED BY landlord TO postgres", "DROP ROLE landlord")
}

// If the server lacks a column's compression method, the table still has its rows and its owner.
func TestTableIsRestoredWithoutUnavailableCompressionMethod(t *testing.T) {
	t.Parallel()
	url := NewExclusiveDatabase(t)
	clustertest.Exec(t, url, "CREATE ROLE packer", "CREATE TABLE packed (id int, text text COMPRESSION pglz)", "INSERT INTO packed VALUES (1, 'a')", "ALTER TABLE packed OWNER TO packer")
	s := TakeBackup(t, url, BackupFormat{})
	StoreArchive(t, &s, bytes.ReplaceAll(ArchiveBytes(s), []byte("COMPRESSION pglz"), []byte("COMPRESSION best")),
		BackupFormat{})
	r, err := restoreInto(t.Context(), s, NewTarget(url, "unpacked"), IgnoreProgress)
	if text := backup.FormatRepairScript(r.IncompleteObjects); err != nil || len(r.IncompleteTables) > 0 || len(r.IncompleteObjects) != 1 || !strings.Contains(text, "table public.packed is not as it was: ") || !strings.Contains(text, "SET COMPRESSION best;") {
		t.Errorf("incomplete tables = %q, repair script = %s, error %v; want only the compression reported",
			r.IncompleteTables, text, err)
	}
	got := QueryText(t, URLForDatabase(t, url, "unpacked"),
		"SELECT text || tableowner FROM packed, pg_tables WHERE tablename = 'packed'")
	if got != "apacker" {
		t.Errorf("row and owner = %s, want apacker", got)
	}
	clustertest.Exec(t, url, "DROP DATABASE unpacked", "DROP TABLE packed", "DROP ROLE packer")
}
