package procedure_test

import (
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/restore"
	"github.com/dbbot/dbbot/ops/backup/restore/dbserver"
	"github.com/dbbot/dbbot/ops/backup/restore/procedure"
	"github.com/dbbot/dbbot/ops/backup/restore/verify"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	. "github.com/dbbot/dbbot/ops/testkit/restoretest"
)

// Extensions that only a superuser can create are omitted and reported if no data need them.
func TestNonSuperuserRestoreOmitsAndReportsSuperuserObjects(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	super, own := NewDatabaseWithOwner(t, "mason")
	clustertest.Exec(t, own, ShopSQL, "CREATE EXTENSION pgcrypto", "ALTER TABLE customers ENABLE ROW LEVEL SECURITY",
		"CREATE POLICY p ON customers USING (id > 0)")
	clustertest.Exec(t, super, "CREATE EXTENSION pg_stat_statements",
		"CREATE FUNCTION heard() RETURNS event_trigger LANGUAGE plpgsql AS 'BEGIN END'",
		"ALTER FUNCTION heard OWNER TO mason", "CREATE EVENT TRIGGER hear ON sql_drop EXECUTE FUNCTION heard()",
		"CREATE PUBLICATION everything FOR ALL TABLES",
		"CREATE SUBSCRIPTION theirs CONNECTION 'host=nowhere' PUBLICATION p WITH (connect = false, slot_name = NONE)")
	s := TakeBackup(t, super, BackupFormat{HasZstd: true})
	v, err := verify.Backup(t.Context(), s, newTargetWithRoom(own), backup.VerifyByRestoring, IgnoreProgress)
	notes := strings.Join(v.Notes, " ")
	if err != nil || len(v.Problems) > 0 || v.Method != backup.VerifyByRestoring ||
		!strings.Contains(notes, "xtension pg_stat_statements is left out") ||
		!strings.Contains(notes, "vent trigger hear is left out") {
		t.Errorf("verification = %+v, %v; want notes about the extension and the event trigger", v, err)
	}
	preview, err := procedure.PreviewRestore(t.Context(), s, NewTarget(own, "wall"))
	if err != nil || len(preview.Faults) > 0 || preview.FallbackOwner != "" ||
		!reflect.DeepEqual(s.Backup.Owners, []string{"mason"}) ||
		!strings.Contains(strings.Join(preview.Notes, " "), "pg_stat_statements") {
		t.Errorf("preview = %+v, %v; want no faults and a note about pg_stat_statements", preview, err)
	}
	r, err := restoreInto(t.Context(), s, NewTarget(own, "wall"), IgnoreProgress)
	for _, wantText := range []string{
		"pg_stat_statements", "event trigger hear", "publication everything", "subscription theirs",
	} {
		if err != nil || !strings.Contains(strings.Join(r.Notes, " ")+backup.FormatRepairScript(r.IncompleteObjects),
			wantText) {
			t.Errorf("restore = %+v, %v; want it to mention %s", r, err, wantText)
		}
	}
	clustertest.Exec(t, own, "ALTER TABLE customers OWNER TO mason", "DROP DATABASE wall")
	clustertest.Exec(t, super, "ALTER VIEW large OWNER TO postgres",
		"ALTER DEFAULT PRIVILEGES IN SCHEMA public GRANT SELECT ON SEQUENCES TO mason")
	s = TakeBackup(t, super, BackupFormat{})
	preview, err = procedure.PreviewRestore(t.Context(), s, NewTarget(own, "wall"))
	if err != nil || len(preview.Faults) > 0 || preview.FallbackOwner != "mason" {
		t.Errorf("preview = %+v, %v; want no faults and the fallback owner mason", preview, err)
	}
	r, err = restoreInto(t.Context(), s, NewTarget(own, "wall"), IgnoreProgress)
	notes = strings.Join(r.Notes, " ") + backup.FormatRepairScript(r.IncompleteObjects)
	if err != nil || !strings.Contains(notes, "view public.large is owned by mason") ||
		!strings.Contains(notes, "ALTER VIEW public.large OWNER TO \"postgres\";") ||
		!strings.Contains(notes, "the default privileges of postgres") {
		t.Errorf("restore = %+v, %v; want the changed owner and the default privileges reported", r, err)
	}
	clustertest.Exec(t, own, "DROP DATABASE wall")
	clustertest.Exec(t, super, "DROP PUBLICATION everything")
	preview, err = previewRestoreOver(t.Context(), s, NewTarget(own, DatabaseName(t, own)))
	if err != nil || !strings.Contains(strings.Join(preview.Faults, " "), "GRANT postgres TO mason") ||
		!strings.Contains(strings.Join(preview.Faults, " "), "Grant it pg_signal_backend") {
		t.Errorf("preview = %+v, %v; want faults that name the missing grants", preview, err)
	}
	clustertest.Exec(t, super, "DROP SUBSCRIPTION theirs")
	if got := FindLeftovers(t, super); got != "" {
		t.Errorf("leftovers = %s, want none", got)
	}
}

// An owner without superuser rights can restore over their own database, and owns everything again.
func TestNonSuperuserOwnerCanRestoreOverOwnDatabase(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	super, own := NewDatabaseWithOwner(t, "owner")
	clustertest.Exec(t, super, "GRANT pg_signal_backend TO owner")
	clustertest.Exec(t, own, ShopSQL)
	s := TakeBackup(t, own, BackupFormat{HasZstd: true})
	clustertest.Exec(t, own, "DELETE FROM orders")
	// The owner may read neither application name nor start time of this session, but must count and end it.
	clustertest.Exec(t, super, "CREATE ROLE stranger LOGIN PASSWORD 'x'")
	stranger := clustertest.Connect(t, clustertest.URLForRole(t, super, "stranger", "x"))
	preview, err := previewRestoreOver(t.Context(), s, NewTarget(own, DatabaseName(t, own)))
	if err != nil || len(preview.Faults) > 0 ||
		!slices.Contains(preview.Current.DataLoss.Sessions, "1 session of stranger") {
		t.Errorf("preview = %+v, %v; want no faults and the session of stranger", preview, err)
	}
	r, err := restoreOver(t.Context(), s, NewTarget(own, DatabaseName(t, own)), IgnoreProgress)
	Must(t, err)
	if stranger.Ping(t.Context()) == nil {
		t.Error("a session of the old database still works, want it ended")
	}
	n := QueryText(t, own,
		"SELECT count(*) || tableowner FROM orders, pg_tables WHERE tablename = 'orders' GROUP BY tableowner")
	if n != "5000owner" || len(r.Notes) > 0 {
		t.Errorf("rows and owner = %s, report = %+v; want 5000owner and no notes", n, r)
	}
	_, err = dbserver.DropRetainedDatabase(t.Context(), NewTarget(own, DatabaseName(t, own)), r.RetainedName)
	Must(t, err)
}

// pg_dump writes the roles of a policy in its own order. Older manifests, whose digests depend on that order, stay
// valid.
func TestPolicyWithSeveralRolesPassesVerification(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	url := NewExclusiveDatabase(t)
	clustertest.Exec(t, url, ShopSQL, "CREATE ROLE zoe", "CREATE ROLE adam",
		"ALTER TABLE customers ENABLE ROW LEVEL SECURITY", "CREATE POLICY p ON customers TO adam, zoe USING (id > 0)")
	s := TakeBackup(t, url, BackupFormat{HasZstd: true})
	for _, digest := range []string{s.Backup.Contents.ObjectDigests["policy"], strings.Repeat("0f", 32)} {
		s.Backup.Contents.ObjectDigests["policy"] = digest
		v, err := verify.Backup(t.Context(), s, restore.Target{URL: ops.Secret(url)}, backup.VerifyByRestoring,
			IgnoreProgress)
		if err != nil || len(v.Problems) > 0 {
			t.Errorf("digest %s: verification = %+v, %v; want no problems", digest, v, err)
		}
	}
}

// If the role may not change an owner or grant a privilege, the restore succeeds and reports the necessary statement.
func TestRefusedOwnerChangeIsReportedWithRepairSQL(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	super, own := NewDatabaseWithOwner(t, "potter")
	clustertest.Exec(t, super, "CREATE EXTENSION pg_stat_statements", "CREATE ROLE readonly", "CREATE ROLE second",
		"GRANT second TO potter", "CREATE ROLE third", "GRANT third TO potter")
	clustertest.Exec(t, own, ShopSQL, "CREATE SCHEMA shared", "GRANT CREATE, USAGE ON SCHEMA shared TO second",
		"CREATE TABLE shared.theirs (id serial)", "CREATE TABLE shared.lost (id int)")
	clustertest.Exec(t, super, "ALTER TABLE shared.theirs OWNER TO second", "ALTER TABLE shared.lost OWNER TO third",
		"GRANT SELECT ON ALL TABLES IN SCHEMA public TO readonly",
		"GRANT SELECT ON pg_stat_statements TO third", "SELECT lo_create(4711)")
	s := TakeBackup(t, super, BackupFormat{HasZstd: true})
	v, err := verify.Backup(t.Context(), s, newTargetWithRoom(own), backup.VerifyByRestoring, IgnoreProgress)
	if err != nil || len(v.Problems) > 0 {
		t.Errorf("verification = %+v, %v; want no problems", v, err)
	}
	r, err := restoreInto(t.Context(), s, NewTarget(own, "pots"), IgnoreProgress)
	text := backup.FormatRepairScript(r.IncompleteObjects)
	if err != nil || len(r.IncompleteObjects) != 1 ||
		!strings.Contains(strings.Join(r.Notes, " "), "Extension pg_stat_statements is left out") ||
		!strings.Contains(text, "large object") || !strings.Contains(text, "4711 is owned by potter: ") ||
		!strings.Contains(text, "ALTER LARGE OBJECT 4711 OWNER TO \"postgres\";") {
		t.Fatalf("repair script = %s, %v; want the owner of the large object, and a note about the extension", text,
			err)
	}
	for _, object := range r.IncompleteObjects {
		if object.IsExtension != strings.HasPrefix(object.Object, "extension ") {
			t.Errorf("object = %+v, want IsExtension only for extensions", object)
		}
	}
	owners := `SELECT concat(string_agg(tableowner, ' ' ORDER BY tablename),
		has_table_privilege('readonly', 'customers', 'SELECT'), has_schema_privilege('third', 'shared', 'CREATE'))
		FROM pg_tables WHERE schemaname = 'shared'`
	if got := QueryText(t, URLForDatabase(t, own, "pots"), owners); got != "third secondtf" {
		t.Errorf("owners and privileges = %q, want \"third secondtf\"", got)
	}
	clustertest.Exec(t, own, "DROP DATABASE pots")
}

// The restored database is equal to the original, with all kinds of objects that PostgreSQL has.
func TestDatabaseWithAllObjectKindsIsRestoredWithoutDifferences(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	rich, err := os.ReadFile("../../inventory/testdata/rich.sql")
	Must(t, err)
	url := NewExclusiveDatabase(t)
	clustertest.Exec(t, url, string(rich))
	s := TakeBackup(t, url, BackupFormat{HasZstd: true})
	if found, err := verify.ByReading(t.Context(), s, IgnoreProgress); err != nil || len(found) > 0 {
		t.Errorf("VerifyByReading = %q, %v; want no problems", found, err)
	}
	v, err := verify.Backup(t.Context(), s, restore.Target{URL: ops.Secret(url)}, backup.VerifyByRestoring,
		IgnoreProgress)
	if err != nil || len(v.Problems) > 0 {
		t.Errorf("verification = %+v, %v; want no problems", v, err)
	}
	r, err := restoreInto(t.Context(), s, NewTarget(url, `x" '=; --`), IgnoreProgress)
	Must(t, err)
	_, gotProperties := ReadInventory(t, URLForDatabase(t, url, r.Name))
	if !reflect.DeepEqual(gotProperties.Roles, s.Backup.Roles) {
		t.Errorf("roles = %v, want %v", gotProperties.Roles, s.Backup.Roles)
	}
	clustertest.Exec(t, url, `DROP DATABASE "x"" '=; --"`)
}
