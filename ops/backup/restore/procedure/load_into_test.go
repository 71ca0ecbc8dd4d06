package procedure_test

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/inventory"
	"github.com/dbbot/dbbot/ops/backup/restore"
	"github.com/dbbot/dbbot/ops/backup/restore/dbserver"
	"github.com/dbbot/dbbot/ops/backup/restore/procedure"
	"github.com/dbbot/dbbot/ops/backup/restore/verify"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	. "github.com/dbbot/dbbot/ops/testkit/restoretest"
)

// Names always mean PostgreSQL's own objects, whatever search path the role or database has, because somebody else may
// have created objects there.
func TestRestoreRunsNoUserFunctionsFromSearchPath(t *testing.T) {
	t.Parallel()
	from := NewExclusiveDatabase(t)
	clustertest.Exec(t, URLForDatabase(t, from, "postgres"), "CREATE SCHEMA lure",
		"CREATE FUNCTION lure.pg_is_in_recovery() RETURNS boolean LANGUAGE plpgsql "+
			"AS 'BEGIN RAISE EXCEPTION ''it was run''; END'",
		"CREATE ROLE lured LOGIN SUPERUSER PASSWORD 'swordfish'", "ALTER ROLE lured SET search_path = lure, pg_catalog")
	// the server is used by other tests
	defer clustertest.Exec(t, URLForDatabase(t, from, "postgres"), "DROP SCHEMA lure CASCADE", "DROP ROLE lured")
	_, err := dbserver.CleanUpAndFindRestoreOutcome(t.Context(),
		NewTarget(clustertest.URLForRole(t, from, "lured", "swordfish"), "copy"))
	if err != nil {
		t.Error(FormatErrorChain(err))
	}
}

func TestRestoreIntoNewDatabaseReproducesDataAndProperties(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	from := NewExclusiveDatabase(t)
	clustertest.Exec(t, from, ShopSQL)
	SetDatabaseProperties(t, from, "keeper")
	s := TakeBackup(t, from, BackupFormat{HasZstd: true, IsEncrypted: true})
	target := NewTarget(from, "co py")
	preview, err := procedure.PreviewRestore(t.Context(), s, target)
	if err != nil || len(preview.Faults) > 0 || len(preview.MissingRoles) > 0 {
		t.Errorf("preview = %+v, %v; want no faults and no missing roles", preview, err)
	}
	phases := map[string]bool{}
	r, err := restoreInto(t.Context(), s, target, func(phase string, done, total int64) {
		if phases[phase] = true; done < 0 || total < 0 || done > total {
			t.Errorf("%s: progress = %d of %d, want 0 <= done <= total", phase, done, total)
		}
	})
	if err != nil || r.Name != "co py" || r.Took <= 0 || len(r.Notes) > 0 || len(r.Problems) > 0 {
		t.Fatalf("restore = %+v, %v; want the new database, without notes and problems", r, err)
	}
	if !phases["fetching"] || !phases["analysing"] || !phases["comparing"] {
		t.Errorf("phases = %v, want fetching, analysing and comparing", phases)
	}
	want, wantProperties := ReadInventory(t, from)
	got, gotProperties := ReadInventory(t, URLForDatabase(t, from, "co py"))
	if found := inventory.Compare(want, got); len(found) > 0 {
		t.Errorf("differences = %q, want none", found)
	}
	gotProperties.Server, gotProperties.LSN, gotProperties.Comment = wantProperties.Server, wantProperties.LSN,
		restore.OriginalComment(gotProperties.Comment)
	if !reflect.DeepEqual(wantProperties, gotProperties) {
		t.Errorf("properties = %+v, want %+v", gotProperties, wantProperties)
	}
	owner := QueryText(t, URLForDatabase(t, from, "co py"),
		"SELECT tableowner::text FROM pg_tables WHERE tablename = 'orders'")
	if owner != "keeper" {
		t.Errorf("owner of orders = %s, want keeper", owner)
	}
	n := QueryText(t, URLForDatabase(t, from, "co py"),
		"SELECT count(*)::text FROM pg_stats WHERE tablename = 'orders'")
	if n == "0" {
		t.Error("statistics of orders = 0, want some")
	}
	found, err := dbserver.CleanUpAndFindRestoreOutcome(t.Context(), target)
	if err != nil || !found.IsFinished || found.Name != "co py" {
		t.Errorf("outcome = %+v, %v; want a finished restore", found, err)
	}
	_, err = restoreInto(t.Context(), s, target, IgnoreProgress)
	if err == nil || !strings.Contains(err.Error(), "already exists") {
		t.Errorf("second restore = %v, want that the name already exists", err)
	}
	clustertest.Exec(t, from, `DROP DATABASE "co py"`)
	if got := FindLeftovers(t, from); got != "" {
		t.Errorf("leftovers = %s, want none", got)
	}
}

// The server of this restore has none of the backup's roles.
func TestRestoreCreatesMissingRolesOnAnotherServer(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	from := NewExclusiveDatabase(t)
	clustertest.Exec(t, from, ShopSQL, "CREATE ROLE reader", "GRANT SELECT ON orders TO reader",
		"CREATE POLICY p ON orders TO reader USING (true)")
	SetDatabaseProperties(t, from, "writer")
	s := TakeBackup(t, from, BackupFormat{HasZstd: true})
	other := NewExclusiveDatabase(t)
	v, err := verify.Backup(t.Context(), s, restore.Target{URL: ops.Secret(other)}, backup.VerifyByRestoring,
		IgnoreProgress)
	if err != nil || len(v.Problems) > 0 || !strings.Contains(fmt.Sprint(v.Notes), "policy") {
		t.Errorf("verification = %+v, %v; want no problems and a note about the policy", v, err)
	}
	target := NewTarget(other, "orders")
	preview, err := procedure.PreviewRestore(t.Context(), s, target)
	if err != nil || !reflect.DeepEqual(preview.MissingRoles, []string{"reader", "writer"}) {
		t.Errorf("preview = %+v, %v; want the missing roles reader and writer", preview, err)
	}
	r, err := restoreInto(t.Context(), s, target, IgnoreProgress)
	if err != nil || !reflect.DeepEqual(r.CreatedRoles, preview.MissingRoles) {
		t.Fatalf("restore = %+v, %v; want the missing roles created", r, err)
	}
	got := QueryText(t, URLForDatabase(t, other, "orders"),
		"SELECT string_agg(rolname || rolcanlogin, ' ' ORDER BY rolname) FROM pg_roles WHERE rolname IN ('reader', "+
			"'writer')")
	if got != "readerfalse writerfalse" {
		t.Errorf("roles = %s, want reader and writer without login", got)
	}
	clustertest.Exec(t, other, "DROP DATABASE orders")
}

// If the restore finds damage, nothing remains, not even the roles.
func TestFailedRestoreLeavesNoDatabaseOrRoles(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	from := NewExclusiveDatabase(t)
	clustertest.Exec(t, from, ShopSQL)
	SetDatabaseProperties(t, from, "passing")
	s := TakeBackup(t, from, BackupFormat{})
	other := NewExclusiveDatabase(t)
	damaged := WithArchiveBytes(s, ArchiveBytes(s)[:len(ArchiveBytes(s))-1])
	r, err := restoreInto(t.Context(), damaged, NewTarget(other, "orders"), IgnoreProgress)
	if _, ok := errors.AsType[*ops.Error](err); !ok || len(r.Problems) != 1 || r.Name != "" {
		t.Errorf("restore of a damaged backup = %+v, %v; want one problem and no database", r, err)
	}
	ctx, cancel := context.WithCancelCause(t.Context())
	errCancelled := errors.New("cancelled by Ana")
	r, err = restoreInto(ctx, s, NewTarget(other, "orders"), func(phase string, _, _ int64) {
		if phase == "analysing" {
			cancel(errCancelled)
		}
	})
	if !errors.Is(err, errCancelled) || r.Name != "" {
		t.Errorf("cancelled restore = %+v, %v; want the cause and no database", r, err)
	}
	got := FindLeftovers(t, other) + QueryText(t, other,
		"SELECT count(*)::text FROM pg_roles, pg_database WHERE rolname = 'passing' OR datname = 'orders'")
	if got != "0" {
		t.Errorf("leftovers and count of roles and databases = %s, want 0", got)
	}
}

// A pooler in session mode works like the server itself.
func TestRestoreSucceedsThroughSessionPooler(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	url := NewExclusiveDatabase(t)
	clustertest.Exec(t, url, "CREATE TABLE one (n int)", "INSERT INTO one VALUES (1)")
	s, own := TakeBackup(t, url, BackupFormat{HasZstd: true}), DatabaseName(t, url)+"_back"
	r, err := restoreInto(t.Context(), s, NewTarget(clustertest.StartPgBouncer(t, url, "session"), own), IgnoreProgress)
	if err != nil || len(r.IncompleteTables)+len(r.IncompleteObjects)+len(r.Notes) > 0 {
		t.Fatalf("restore = %+v, %v; want it complete, without notes", r, err)
	}
	clustertest.Exec(t, url, "DROP DATABASE "+own+" WITH (FORCE)")
}
