package restore

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"net/url"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/inventory"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// newTarget returns a target for tests with its own request.
func newTarget(address, name string) Target {
	request := 1 + int64(crc32.ChecksumIEEE([]byte(name))) // unique, because tests run in parallel
	return Target{URL: ops.Secret(address), Name: name, Request: request, RequestedAt: time.Unix(1_700_000_000, 0).UTC(), By: "U0ANA"}
}

// urlForDatabase returns the URL of another database on the same server.
func urlForDatabase(tb testing.TB, address, name string) string {
	tb.Helper()
	u, err := url.Parse(address)
	must(tb, err)
	u.Path = "/" + name
	return u.String()
}

// readInventory returns the complete inventory of a database, with hashes of all rows.
func readInventory(tb testing.TB, address string) (all backup.Inventory, properties backup.DatabaseProperties) {
	tb.Helper()
	conn := clustertest.Connect(tb, address)
	must(tb, pgx.BeginTxFunc(tb.Context(), conn, pgx.TxOptions{IsoLevel: pgx.RepeatableRead}, func(tx pgx.Tx) (err error) {
		properties, err = inventory.ReadDatabaseProperties(tb.Context(), tx)
		must(tb, err)
		all, err = readAndCount(tb.Context(), tx, func(int64, int64) {})
		must(tb, err)
		return inventory.HashRows(tb.Context(), tx, &all, nil, func(int64, int64) {})
	}))
	must(tb, conn.Close(context.Background()))
	return all, properties
}

// databaseName returns the name of a URL's database.
func databaseName(tb testing.TB, address string) string {
	tb.Helper()
	u, err := url.Parse(address)
	must(tb, err)
	return strings.TrimPrefix(u.Path, "/")
}

// setDatabaseProperties sets properties of a database that no dump contains.
func setDatabaseProperties(tb testing.TB, address string, role string) {
	tb.Helper()
	db := databaseName(tb, address)
	clustertest.Exec(tb, address, "CREATE ROLE "+role+" LOGIN", "ALTER TABLE orders OWNER TO "+role, "GRANT SELECT ON customers TO "+role,
		"ALTER DATABASE "+db+" OWNER TO "+role, "REVOKE ALL ON DATABASE "+db+" FROM PUBLIC", "GRANT CONNECT ON DATABASE "+db+" TO pg_monitor WITH GRANT OPTION",
		"ALTER DATABASE "+db+" SET search_path = shop, \"Od d\", public", "ALTER DATABASE "+db+` SET app.motto = 'it''s \a'`, "ALTER DATABASE "+db+" CONNECTION LIMIT 17",
		"ALTER ROLE "+role+" IN DATABASE "+db+" SET work_mem = '5MB'", "COMMENT ON DATABASE "+db+" IS 'Orders of the shop.\nAsk Ana.'")
}

// Names always mean PostgreSQL's own objects, whatever search path the role or database has, because somebody else may
// have created objects there.
func TestRestoreRunsNoUserFunctionsFromSearchPath(t *testing.T) {
	t.Parallel()
	from := newExclusiveDatabase(t)
	clustertest.Exec(t, urlForDatabase(t, from, "postgres"), "CREATE SCHEMA lure", "CREATE FUNCTION lure.pg_is_in_recovery() RETURNS boolean LANGUAGE plpgsql AS 'BEGIN RAISE EXCEPTION ''it was run''; END'",
		"CREATE ROLE lured LOGIN SUPERUSER PASSWORD 'swordfish'", "ALTER ROLE lured SET search_path = lure, pg_catalog")
	defer clustertest.Exec(t, urlForDatabase(t, from, "postgres"), "DROP SCHEMA lure CASCADE", "DROP ROLE lured") // the server is used by other tests
	if _, err := CleanUpAndFindRestoreOutcome(t.Context(), newTarget(clustertest.URLForRole(t, from, "lured", "swordfish"), "copy")); err != nil {
		t.Error(formatErrorChain(err))
	}
}

func TestRestoreIntoNewDatabaseReproducesDataAndProperties(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	from := newExclusiveDatabase(t)
	clustertest.Exec(t, from, shopSQL)
	setDatabaseProperties(t, from, "keeper")
	s := takeBackup(t, from, backupFormat{zstd: true, age: true})
	target := newTarget(from, "co py")
	preview, err := PreviewRestore(t.Context(), s, target)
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
	want, wantProperties := readInventory(t, from)
	got, gotProperties := readInventory(t, urlForDatabase(t, from, "co py"))
	if found := inventory.Compare(want, got); len(found) > 0 {
		t.Errorf("differences = %q, want none", found)
	}
	gotProperties.Server, gotProperties.LSN, gotProperties.Comment = wantProperties.Server, wantProperties.LSN, originalComment(gotProperties.Comment)
	if !reflect.DeepEqual(wantProperties, gotProperties) {
		t.Errorf("properties = %+v, want %+v", gotProperties, wantProperties)
	}
	if owner := queryText(t, urlForDatabase(t, from, "co py"), "SELECT tableowner::text FROM pg_tables WHERE tablename = 'orders'"); owner != "keeper" {
		t.Errorf("owner of orders = %s, want keeper", owner)
	}
	if n := queryText(t, urlForDatabase(t, from, "co py"), "SELECT count(*)::text FROM pg_stats WHERE tablename = 'orders'"); n == "0" {
		t.Error("statistics of orders = 0, want some")
	}
	if found, err := CleanUpAndFindRestoreOutcome(t.Context(), target); err != nil || !found.IsFinished || found.Name != "co py" {
		t.Errorf("outcome = %+v, %v; want a finished restore", found, err)
	}
	if _, err := restoreInto(t.Context(), s, target, ignoreProgress); err == nil || !strings.Contains(err.Error(), "already exists") {
		t.Errorf("second restore = %v, want that the name already exists", err)
	}
	clustertest.Exec(t, from, `DROP DATABASE "co py"`)
	if got := findLeftovers(t, from); got != "" {
		t.Errorf("leftovers = %s, want none", got)
	}
}

// The server of this restore has none of the backup's roles.
func TestRestoreCreatesMissingRolesOnAnotherServer(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	from := newExclusiveDatabase(t)
	clustertest.Exec(t, from, shopSQL, "CREATE ROLE reader", "GRANT SELECT ON orders TO reader", "CREATE POLICY p ON orders TO reader USING (true)")
	setDatabaseProperties(t, from, "writer")
	s := takeBackup(t, from, backupFormat{zstd: true})
	other := newExclusiveDatabase(t)
	if v, err := Verify(t.Context(), s, Target{URL: ops.Secret(other)}, backup.VerifyByRestoring, ignoreProgress); err != nil || len(v.Problems) > 0 || !strings.Contains(fmt.Sprint(v.Notes), "policy") {
		t.Errorf("verification = %+v, %v; want no problems and a note about the policy", v, err)
	}
	target := newTarget(other, "orders")
	preview, err := PreviewRestore(t.Context(), s, target)
	if err != nil || !reflect.DeepEqual(preview.MissingRoles, []string{"reader", "writer"}) {
		t.Errorf("preview = %+v, %v; want the missing roles reader and writer", preview, err)
	}
	r, err := restoreInto(t.Context(), s, target, ignoreProgress)
	if err != nil || !reflect.DeepEqual(r.CreatedRoles, preview.MissingRoles) {
		t.Fatalf("restore = %+v, %v; want the missing roles created", r, err)
	}
	if got := queryText(t, urlForDatabase(t, other, "orders"), "SELECT string_agg(rolname || rolcanlogin, ' ' ORDER BY rolname) FROM pg_roles WHERE rolname IN ('reader', 'writer')"); got != "readerfalse writerfalse" {
		t.Errorf("roles = %s, want reader and writer without login", got)
	}
	clustertest.Exec(t, other, "DROP DATABASE orders")
}

// If the restore finds damage, nothing remains, not even the roles.
func TestFailedRestoreLeavesNoDatabaseOrRoles(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	from := newExclusiveDatabase(t)
	clustertest.Exec(t, from, shopSQL)
	setDatabaseProperties(t, from, "passing")
	s := takeBackup(t, from, backupFormat{})
	other := newExclusiveDatabase(t)
	damaged := s.withArchiveBytes(s.archiveBytes()[:len(s.archiveBytes())-1])
	r, err := restoreInto(t.Context(), damaged, newTarget(other, "orders"), ignoreProgress)
	if _, ok := errors.AsType[*ops.Error](err); !ok || len(r.Problems) != 1 || r.Name != "" {
		t.Errorf("restore of a damaged backup = %+v, %v; want one problem and no database", r, err)
	}
	ctx, cancel := context.WithCancelCause(t.Context())
	errCancelled := errors.New("cancelled by Ana")
	r, err = restoreInto(ctx, s, newTarget(other, "orders"), func(phase string, _, _ int64) {
		if phase == "analysing" {
			cancel(errCancelled)
		}
	})
	if !errors.Is(err, errCancelled) || r.Name != "" {
		t.Errorf("cancelled restore = %+v, %v; want the cause and no database", r, err)
	}
	if got := findLeftovers(t, other) + queryText(t, other, "SELECT count(*)::text FROM pg_roles, pg_database WHERE rolname = 'passing' OR datname = 'orders'"); got != "0" {
		t.Errorf("leftovers and count of roles and databases = %s, want 0", got)
	}
}

// A pooler in session mode works like the server itself.
func TestRestoreSucceedsThroughSessionPooler(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	url := newExclusiveDatabase(t)
	clustertest.Exec(t, url, "CREATE TABLE one (n int)", "INSERT INTO one VALUES (1)")
	s, own := takeBackup(t, url, backupFormat{zstd: true}), databaseName(t, url)+"_back"
	r, err := restoreInto(t.Context(), s, newTarget(clustertest.StartPgBouncer(t, url, "session"), own), ignoreProgress)
	if err != nil || len(r.IncompleteTables)+len(r.IncompleteObjects)+len(r.Notes) > 0 {
		t.Fatalf("restore = %+v, %v; want it complete, without notes", r, err)
	}
	clustertest.Exec(t, url, "DROP DATABASE "+own+" WITH (FORCE)")
}
