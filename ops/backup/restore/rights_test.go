package restore

import (
	"maps"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// newDatabaseWithOwner creates a role that owns a database and may create others, but is no superuser.
func newDatabaseWithOwner(tb testing.TB, role string) (super, own string) {
	tb.Helper()
	super = newExclusiveDatabase(tb)
	db := databaseName(tb, super)
	clustertest.Exec(tb, super, "CREATE ROLE "+role+" LOGIN CREATEDB PASSWORD 'stone'", "ALTER DATABASE "+db+" OWNER TO "+role)
	return super, clustertest.URLForRole(tb, super, role, "stone")
}

// Extensions that only a superuser can create are omitted and reported if no data need them.
func TestNonSuperuserRestoreOmitsAndReportsSuperuserObjects(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	super, own := newDatabaseWithOwner(t, "mason")
	clustertest.Exec(t, own, shopSQL, "CREATE EXTENSION pgcrypto", "ALTER TABLE customers ENABLE ROW LEVEL SECURITY", "CREATE POLICY p ON customers USING (id > 0)")
	clustertest.Exec(t, super, "CREATE EXTENSION pg_stat_statements", "CREATE FUNCTION heard() RETURNS event_trigger LANGUAGE plpgsql AS 'BEGIN END'",
		"ALTER FUNCTION heard OWNER TO mason", "CREATE EVENT TRIGGER hear ON sql_drop EXECUTE FUNCTION heard()", "CREATE PUBLICATION everything FOR ALL TABLES",
		"CREATE SUBSCRIPTION theirs CONNECTION 'host=nowhere' PUBLICATION p WITH (connect = false, slot_name = NONE)")
	s := takeBackup(t, super, backupFormat{zstd: true})
	v, err := Verify(t.Context(), s, Target{URL: ops.Secret(own)}, backup.VerifyByRestoring, ignoreProgress)
	notes := strings.Join(v.Notes, " ")
	if err != nil || len(v.Problems) > 0 || v.Method != backup.VerifyByRestoring || !strings.Contains(notes, "xtension pg_stat_statements is left out") || !strings.Contains(notes, "vent trigger hear is left out") {
		t.Errorf("verification = %+v, %v; want notes about the extension and the event trigger", v, err)
	}
	preview, err := PreviewRestore(t.Context(), s, newTarget(own, "wall"))
	if err != nil || len(preview.Faults) > 0 || preview.FallbackOwner != "" || !reflect.DeepEqual(s.Backup.Owners, []string{"mason"}) || !strings.Contains(strings.Join(preview.Notes, " "), "pg_stat_statements") {
		t.Errorf("preview = %+v, %v; want no faults and a note about pg_stat_statements", preview, err)
	}
	r, err := restoreInto(t.Context(), s, newTarget(own, "wall"), ignoreProgress)
	for _, wantText := range []string{"pg_stat_statements", "event trigger hear", "publication everything", "subscription theirs"} {
		if err != nil || !strings.Contains(strings.Join(r.Notes, " ")+backup.FormatRepairScript(r.IncompleteObjects), wantText) {
			t.Errorf("restore = %+v, %v; want it to mention %s", r, err, wantText)
		}
	}
	clustertest.Exec(t, own, "ALTER TABLE customers OWNER TO mason", "DROP DATABASE wall")
	clustertest.Exec(t, super, "ALTER VIEW large OWNER TO postgres", "ALTER DEFAULT PRIVILEGES IN SCHEMA public GRANT SELECT ON SEQUENCES TO mason")
	s = takeBackup(t, super, backupFormat{})
	preview, err = PreviewRestore(t.Context(), s, newTarget(own, "wall"))
	if err != nil || len(preview.Faults) > 0 || preview.FallbackOwner != "mason" {
		t.Errorf("preview = %+v, %v; want no faults and the fallback owner mason", preview, err)
	}
	r, err = restoreInto(t.Context(), s, newTarget(own, "wall"), ignoreProgress)
	notes = strings.Join(r.Notes, " ") + backup.FormatRepairScript(r.IncompleteObjects)
	if err != nil || !strings.Contains(notes, "view public.large is owned by mason") || !strings.Contains(notes, "ALTER VIEW public.large OWNER TO \"postgres\";") || !strings.Contains(notes, "the default privileges of postgres") {
		t.Errorf("restore = %+v, %v; want the changed owner and the default privileges reported", r, err)
	}
	clustertest.Exec(t, own, "DROP DATABASE wall")
	clustertest.Exec(t, super, "DROP PUBLICATION everything")
	preview, err = previewRestoreOver(t.Context(), s, newTarget(own, databaseName(t, own)))
	if err != nil || !strings.Contains(strings.Join(preview.Faults, " "), "GRANT postgres TO mason") || !strings.Contains(strings.Join(preview.Faults, " "), "Grant it pg_signal_backend") {
		t.Errorf("preview = %+v, %v; want faults that name the missing grants", preview, err)
	}
	clustertest.Exec(t, super, "DROP SUBSCRIPTION theirs")
	if got := findLeftovers(t, super); got != "" {
		t.Errorf("leftovers = %s, want none", got)
	}
}

// An owner without superuser rights can restore over their own database, and owns everything again.
func TestNonSuperuserOwnerCanRestoreOverOwnDatabase(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	super, own := newDatabaseWithOwner(t, "owner")
	clustertest.Exec(t, super, "GRANT pg_signal_backend TO owner")
	clustertest.Exec(t, own, shopSQL)
	s := takeBackup(t, own, backupFormat{zstd: true})
	clustertest.Exec(t, own, "DELETE FROM orders")
	// The owner may read neither application name nor start time of this session, but must count and end it.
	clustertest.Exec(t, super, "CREATE ROLE stranger LOGIN PASSWORD 'x'")
	stranger := clustertest.Connect(t, clustertest.URLForRole(t, super, "stranger", "x"))
	preview, err := previewRestoreOver(t.Context(), s, newTarget(own, databaseName(t, own)))
	if err != nil || len(preview.Faults) > 0 || !slices.Contains(preview.Current.DataLoss.Sessions, "1 session of stranger") {
		t.Errorf("preview = %+v, %v; want no faults and the session of stranger", preview, err)
	}
	r, err := restoreOver(t.Context(), s, newTarget(own, databaseName(t, own)), ignoreProgress)
	must(t, err)
	if stranger.Ping(t.Context()) == nil {
		t.Error("a session of the old database still works, want it ended")
	}
	if n := queryText(t, own, "SELECT count(*) || tableowner FROM orders, pg_tables WHERE tablename = 'orders' GROUP BY tableowner"); n != "5000owner" || len(r.Notes) > 0 {
		t.Errorf("rows and owner = %s, report = %+v; want 5000owner and no notes", n, r)
	}
	_, err = DropRetainedDatabase(t.Context(), newTarget(own, databaseName(t, own)), r.RetainedName)
	must(t, err)
}

// pg_dump writes the roles of a policy in its own order. Older manifests, whose digests depend on that order, stay
// valid.
func TestPolicyWithSeveralRolesPassesVerification(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	url := newExclusiveDatabase(t)
	clustertest.Exec(t, url, shopSQL, "CREATE ROLE zoe", "CREATE ROLE adam", "ALTER TABLE customers ENABLE ROW LEVEL SECURITY", "CREATE POLICY p ON customers TO adam, zoe USING (id > 0)")
	s := takeBackup(t, url, backupFormat{zstd: true})
	for _, digest := range []string{s.Backup.Contents.ObjectDigests["policy"], strings.Repeat("0f", 32)} {
		s.Backup.Contents.ObjectDigests["policy"] = digest
		if v, err := Verify(t.Context(), s, Target{URL: ops.Secret(url)}, backup.VerifyByRestoring, ignoreProgress); err != nil || len(v.Problems) > 0 {
			t.Errorf("digest %s: verification = %+v, %v; want no problems", digest, v, err)
		}
	}
}

// If the role may not change an owner or grant a privilege, the restore succeeds and reports the necessary statement.
func TestRefusedOwnerChangeIsReportedWithRepairSQL(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	super, own := newDatabaseWithOwner(t, "potter")
	clustertest.Exec(t, super, "CREATE EXTENSION pg_stat_statements", "CREATE ROLE readonly", "CREATE ROLE second", "GRANT second TO potter", "CREATE ROLE third", "GRANT third TO potter")
	clustertest.Exec(t, own, shopSQL, "CREATE SCHEMA shared", "GRANT CREATE, USAGE ON SCHEMA shared TO second", "CREATE TABLE shared.theirs (id serial)", "CREATE TABLE shared.lost (id int)")
	clustertest.Exec(t, super, "ALTER TABLE shared.theirs OWNER TO second", "ALTER TABLE shared.lost OWNER TO third", "GRANT SELECT ON ALL TABLES IN SCHEMA public TO readonly",
		"GRANT SELECT ON pg_stat_statements TO third", "SELECT lo_create(4711)")
	s := takeBackup(t, super, backupFormat{zstd: true})
	if v, err := Verify(t.Context(), s, Target{URL: ops.Secret(own)}, backup.VerifyByRestoring, ignoreProgress); err != nil || len(v.Problems) > 0 {
		t.Errorf("verification = %+v, %v; want no problems", v, err)
	}
	r, err := restoreInto(t.Context(), s, newTarget(own, "pots"), ignoreProgress)
	text := backup.FormatRepairScript(r.IncompleteObjects)
	if err != nil || len(r.IncompleteObjects) != 1 || !strings.Contains(strings.Join(r.Notes, " "), "Extension pg_stat_statements is left out") ||
		!strings.Contains(text, "large object") || !strings.Contains(text, "4711 is owned by potter: ") || !strings.Contains(text, "ALTER LARGE OBJECT 4711 OWNER TO \"postgres\";") {
		t.Fatalf("repair script = %s, %v; want the owner of the large object, and a note about the extension", text, err)
	}
	for _, object := range r.IncompleteObjects {
		if object.IsExtension != strings.HasPrefix(object.Object, "extension ") {
			t.Errorf("object = %+v, want IsExtension only for extensions", object)
		}
	}
	owners := `SELECT concat(string_agg(tableowner, ' ' ORDER BY tablename), has_table_privilege('readonly', 'customers', 'SELECT'), has_schema_privilege('third', 'shared', 'CREATE'))
		FROM pg_tables WHERE schemaname = 'shared'`
	if got := queryText(t, urlForDatabase(t, own, "pots"), owners); got != "third secondtf" {
		t.Errorf("owners and privileges = %q, want \"third secondtf\"", got)
	}
	clustertest.Exec(t, own, "DROP DATABASE pots")
}

// If the free disk space is unknown, a large database is not restored beside the live one.
func TestLargeBackupIsVerifiedByReadingIfFreeDiskSpaceIsUnknown(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	super, own := newDatabaseWithOwner(t, "blind")
	clustertest.Exec(t, own, shopSQL)
	s := takeBackup(t, super, backupFormat{zstd: true})
	for _, tt := range []struct {
		bytes  int64
		system string
		rights string
		method backup.VerifyMethod
	}{
		{maxUnseenDiskBytes, s.Backup.Server.SystemID, "", backup.VerifyByRestoring},
		{maxUnseenDiskBytes + 1, s.Backup.Server.SystemID, "", backup.VerifyByReading},
		{maxUnseenDiskBytes + 1, "elsewhere", "", backup.VerifyByRestoring},
		{maxUnseenDiskBytes + 1, s.Backup.Server.SystemID, "GRANT pg_read_all_settings TO blind", backup.VerifyByRestoring},
	} {
		s.Backup.Server.Bytes, s.Backup.Server.SystemID = tt.bytes, tt.system
		clustertest.Exec(t, super, tt.rights)
		v, err := Verify(t.Context(), s, Target{URL: ops.Secret(own)}, backup.VerifyByRestoring, ignoreProgress)
		if err != nil || v.Method != tt.method || len(v.Problems) > 0 || (v.Method == backup.VerifyByReading) != strings.Contains(strings.Join(v.Notes, " "), "cannot see the free space of its server") {
			t.Errorf("%+v: verification = %+v, %v; want this method, and a note if the backup is only read", tt, v, err)
		}
	}
}

// If the server lacks an extension that data may need, the backup is only read.
func TestBackupIsVerifiedByReadingIfServerLacksExtension(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	url := newExclusiveDatabase(t)
	clustertest.Exec(t, url, shopSQL)
	s := takeBackup(t, url, backupFormat{})
	s.Backup.Contents.Extensions = append(s.Backup.Contents.Extensions, backup.Extension{Name: "postgis"})
	v, err := Verify(t.Context(), s, Target{URL: ops.Secret(url)}, backup.VerifyByRestoring, ignoreProgress)
	if err != nil || v.Method != backup.VerifyByReading || len(v.Problems) > 0 || !strings.Contains(strings.Join(v.Notes, " "), "no extension postgis") {
		t.Errorf("verification = %+v, %v; want it only read, with a note about postgis", v, err)
	}
	if preview, err := PreviewRestore(t.Context(), s, newTarget(url, "new")); err != nil || len(preview.Faults) > 0 || !strings.Contains(strings.Join(preview.Notes, " "), "not installed on that server: postgis") {
		t.Errorf("preview = %+v, %v; want no faults and a note about postgis", preview, err)
	}
}

// If no disk has room for the archive, the restore uses a stream and one session, with the same result.
func TestVerificationStreamsArchiveIfTempSpaceIsShort(t *testing.T) {
	url := newExclusiveDatabase(t)
	clustertest.Exec(t, url, shopSQL)
	format := backupFormat{zstd: true, age: true}
	s := takeBackup(t, url, format)
	s.extraTempBytes = 1 << 60
	v, err := Verify(t.Context(), s, Target{URL: ops.Secret(url)}, backup.VerifyByRestoring, ignoreProgress)
	if err != nil || len(v.Problems) > 0 || len(v.Notes) != 1 || !strings.Contains(v.Notes[0], "only one session") {
		t.Errorf("verification = %+v, %v; want no problems and a note about one session", v, err)
	}
	all := damageInStore(t, s, takeBackup(t, url, format))
	for i, what := range slices.Sorted(maps.Keys(all)) {
		if i%3 > 0 && !clustertest.WantsAllTests() {
			continue
		}
		damaged := all[what]
		if v, err := Verify(t.Context(), damaged, Target{URL: ops.Secret(url)}, backup.VerifyByRestoring, ignoreProgress); err != nil || len(v.Problems) == 0 {
			t.Errorf("%s: verification = %+v, %v; want problems", what, v, err)
		}
	}
	s.Backup.Archive.Format = directoryFormat
	if _, err := Verify(t.Context(), s, Target{URL: ops.Secret(url)}, backup.VerifyByRestoring, ignoreProgress); err == nil || !strings.Contains(formatErrorChain(err), "cannot be restored as a stream") {
		t.Errorf("error for the directory format = %v, want that it cannot be streamed", err)
	}
	if got := findLeftovers(t, url); got != "" {
		t.Errorf("leftovers = %s, want none", got)
	}
}

// The restored database is equal to the original, with all kinds of objects that PostgreSQL has.
func TestDatabaseWithAllObjectKindsIsRestoredWithoutDifferences(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	rich, err := os.ReadFile("../inventory/testdata/rich.sql")
	must(t, err)
	url := newExclusiveDatabase(t)
	clustertest.Exec(t, url, string(rich))
	s := takeBackup(t, url, backupFormat{zstd: true})
	if found, err := VerifyByReading(t.Context(), s, ignoreProgress); err != nil || len(found) > 0 {
		t.Errorf("VerifyByReading = %q, %v; want no problems", found, err)
	}
	if v, err := Verify(t.Context(), s, Target{URL: ops.Secret(url)}, backup.VerifyByRestoring, ignoreProgress); err != nil || len(v.Problems) > 0 {
		t.Errorf("verification = %+v, %v; want no problems", v, err)
	}
	r, err := restoreInto(t.Context(), s, newTarget(url, `x" '=; --`), ignoreProgress)
	must(t, err)
	if _, gotProperties := readInventory(t, urlForDatabase(t, url, r.Name)); !reflect.DeepEqual(gotProperties.Roles, s.Backup.Roles) {
		t.Errorf("roles = %v, want %v", gotProperties.Roles, s.Backup.Roles)
	}
	clustertest.Exec(t, url, `DROP DATABASE "x"" '=; --"`)
}
