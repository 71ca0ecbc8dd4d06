package dump

import (
	"errors"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

func TestLockKeyInTestsEqualsDatabaseLockKey(t *testing.T) {
	t.Parallel()
	if lockKeySQL != strconv.FormatInt(ops.DatabaseLockKey, 10) {
		t.Errorf("lock key in the tests = %s, want %d", lockKeySQL, ops.DatabaseLockKey)
	}
}

func TestBackupPreflightDescribesServerStoreAndEncryption(t *testing.T) {
	t.Parallel()
	w := newFixture(t, shopTemplate.NewDatabase(t))
	got, err := Preflight(t.Context(), w.Options)
	if err != nil || got.Server.Major != 15 || got.ReadingRole != "postgres" || got.TableCount != 5 || got.TableBytes < 10000 || got.RecipientCount != 1 || !got.HasPasswords || got.ParallelSessions != 1 ||
		got.StoreLocation != "file://"+w.dir || !strings.HasPrefix(got.DumpProgram, "pg_dump (PostgreSQL) 15.") || len(got.Notes) != 1 || !strings.Contains(got.Notes[0], "encrypted to one key") {
		t.Errorf("Preflight = %+v, %v; want 5 tables, the store, the program and a note about one key", got, err)
	}
	w.expectNothingLeft(t)
	w.Recipients = nil
	got, err = Preflight(t.Context(), w.Options)
	if err != nil || got.HasPasswords || got.RecipientCount != 0 ||
		!strings.Contains(got.Notes[0], "Without encryption") {
		t.Errorf("Preflight = %+v, %v; want no passwords and a note that the backup is not encrypted", got, err)
	}
}

// createLimitedRole creates a role with few rights and returns the database's URL for it.
func createLimitedRole(t *testing.T, adminURL, role string, grants ...string) string {
	t.Helper()
	clustertest.Exec(t, adminURL, append([]string{"CREATE ROLE " + role + " LOGIN PASSWORD 'swordfish'"}, grants...)...)
	return clustertest.URLForRole(t, adminURL, role, "swordfish")
}

func TestPreflightKeepsARefusedLoginAsItsCause(t *testing.T) {
	t.Parallel()
	url := clustertest.NewDatabase(t)
	w := newFixture(t, url)
	w.URL = ops.Secret(clustertest.URLForRole(t, url, "nobody", "wrong"))
	if _, err := Preflight(t.Context(), w.Options); !connect.IsLoginRefused(err) {
		t.Errorf("error = %v, want a refused login", err)
	}

	_, err := clustertest.Connect(t, url).Exec(t.Context(), "SET ROLE pg_monitor; TABLE pg_authid")
	if err == nil || connect.IsLoginRefused(err) {
		t.Errorf("error = %v, want a denied statement and no refused login", err)
	}
}

// The error names all faults at once.
func TestBackupPreflightReportsAllFaultsTogether(t *testing.T) {
	t.Parallel()
	adminURL := newDatabaseOnOwnServer(t, append(shopSQL, "CREATE SEQUENCE alone", "CREATE TABLE secret (id int)", "ALTER TABLE secret ENABLE ROW LEVEL SECURITY", "CREATE SCHEMA shut", "CREATE TABLE shut.up (id int)")...)
	w := newFixture(t, createLimitedRole(t, adminURL, "weak", "GRANT SELECT ON secret, empty, shut.up TO weak"))
	w.Recipients = []string{"AGE-SECRET-KEY-1HUNTER2", w.Recipients[0], "age1nonsense"}
	w.Store = faultyStore{Store: w.Store, file: "probe", put: failAfterBytes(0, reportFull)}
	_, err := Preflight(t.Context(), w.Options)
	faults, ok := errors.AsType[Faults](err)
	if !ok || len(faults) != 6 {
		t.Fatalf("faults = %d (%v), want 6", len(faults), err)
	}
	for _, want := range []string{
		"No backup of orders can be taken: Key 1 of encrypt_to is not an age public key. Key 3 of encrypt_to is not an age public key.",
		`Role weak cannot read 8 of the tables and sequences`, `Odd "one".a.b c`, "and 3 more.",
		"Row security would hide rows of 1 table from role weak: public.secret.", "Role weak cannot read 2 large objects.", "There is no room left.",
	} {
		if !strings.Contains(err.Error(), want) {
			t.Errorf("error = %v, want %q", err, want)
		}
	}
	if hint := ops.ExplainError(err, "").Hint; !strings.Contains(hint, "GRANT pg_read_all_data TO weak") || !strings.Contains(hint, "BYPASSRLS") || strings.Contains(err.Error()+hint, "HUNTER2") {
		t.Errorf("hint = %q, want GRANT and BYPASSRLS, and no secret key", hint)
	}
	w.Recipients, w.Options.Store = w.Recipients[1:2], w.Store.(faultyStore).Store
	w.expectBackupFails(t, t.Context(), "Row security", "cannot read")
}

// If somebody can create functions in the role's search path, dbbot must not run them, because its role can read
// everything.
func TestBackupRunsNoUserFunctionsFromSearchPath(t *testing.T) {
	t.Parallel()
	w := newFixture(t, newDatabase(t, append(shopSQL, "CREATE FUNCTION joined(name, name) RETURNS text LANGUAGE plpgsql AS 'BEGIN RAISE EXCEPTION ''it was run''; END'",
		"CREATE OPERATOR || (FUNCTION = joined, LEFTARG = name, RIGHTARG = name)", "CREATE VIEW schema_migrations AS SELECT joined('', '')::bigint AS version, false AS dirty")...))
	w.History.Tool = planner.GolangMigrate
	if m := w.takeBackup(t); m.Migration != nil {
		t.Errorf("migration state = %+v, want none from a view", m.Migration)
	}
}

// A role that can read everything needs no other rights. Without access to pg_authid, the backup contains no password
// hashes.
func TestRoleWithOnlyReadRightsCanTakeBackup(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	adminURL := newDatabaseOnOwnServer(t, append(shopSQL, "CREATE TABLE secret (id int)", "ALTER TABLE secret ENABLE ROW LEVEL SECURITY", "INSERT INTO secret VALUES (1)")...)
	clustertest.Exec(t, adminURL, "SELECT lo_unlink(oid) FROM pg_largeobject_metadata")
	w := newFixture(t, createLimitedRole(t, adminURL, "reader", "GRANT pg_read_all_data TO reader", "ALTER ROLE reader BYPASSRLS"))
	if m := w.takeBackup(t); m.Globals == nil || !m.HasPasswords || m.Contents.LargeObjects != 0 {
		t.Errorf("manifest = %+v, want globals with passwords and no large objects", m)
	}
	w = newFixture(t, createLimitedRole(t, adminURL, "granted", "GRANT SELECT ON ALL TABLES IN SCHEMA public TO granted", "GRANT SELECT ON ALL SEQUENCES IN SCHEMA public TO granted",
		`DROP SCHEMA "Odd ""one""" CASCADE`, "ALTER ROLE granted BYPASSRLS"))
	if m := w.takeBackup(t); m.Globals == nil || m.HasPasswords {
		t.Errorf("manifest = %+v, want globals without passwords", m)
	}
}

func TestBackupPreflightRejectsTransactionPoolersAndBadURLs(t *testing.T) {
	t.Parallel()
	adminURL := newDatabase(t)
	for name, test := range map[string]struct{ url, wantText string }{
		"transaction pooler": {clustertest.StartPgBouncer(t, adminURL, "transaction"), "uses a pooler that gives each transaction another session"},
		"statement pooler":   {clustertest.StartPgBouncer(t, adminURL, "statement"), "uses a pooler that gives each transaction another session"},
		"no database":        {urlForDatabase(adminURL, "nowhere"), "no database of the configured name"},
		"no server":          {"postgres://a:hunter2@" + clustertest.UnusedAddress(t) + "/x", "nothing listens at the address"},
		"invalid URL":        {"postgres://a:hunter2@:x:/", "The backup_url of orders"},
	} {
		t.Run(name, func(t *testing.T) {
			w := newFixture(t, test.url)
			_, err := Preflight(t.Context(), w.Options)
			if userErr, ok := errors.AsType[*ops.Error](err); !ok || !strings.Contains(userErr.Message, test.wantText) || strings.Contains(userErr.Message+userErr.Hint, "hunter2") {
				t.Errorf("error = %v, want %q without the password", err, test.wantText)
			}
		})
	}
}

// A pooler in session mode works like the server itself.
func TestBackupSucceedsThroughSessionPooler(t *testing.T) {
	t.Parallel()
	w := newFixture(t, clustertest.StartPgBouncer(t, shopTemplate.NewDatabase(t), "session")+"&pgbouncer=true") // the parameter of Prisma does not prove that a pooler has another mode
	w.ParallelSessions = 2
	w.takeBackup(t)
}

func TestParallelBackupIsRefusedWithoutTempSpace(t *testing.T) {
	w := newFixture(t, newDatabase(t))
	s := runPreflight(t.Context(), w.Options, skipProgramTest)
	s.close()
	w.ParallelSessions = 2
	s.preview.TableBytes = 1 << 60
	s.addFault(s.checkTempSpace(w.Options))
	if err := s.combineFaults(w.Options); err == nil || !strings.Contains(err.Error(), "MB free. The tables have 1099511627776 MB") {
		t.Errorf("error = %v, want one about free space", err)
	}
	t.Setenv("TMPDIR", "/nowhere")
	if _, err := Preflight(t.Context(), w.Options); err == nil || !strings.Contains(err.Error(), "cannot read the folder for temporary files, which parallel: needs") {
		t.Errorf("error = %v, want one about the missing temporary folder", err)
	}
}

// If the server has too few free connections, the preflight fails, not the backup.
func TestBackupIsRefusedWithTooFewFreeConnections(t *testing.T) {
	t.Parallel()
	server := clustertest.Start(t, map[string]string{"max_connections": "8", "superuser_reserved_connections": "2", "max_wal_senders": "0"})
	w := newFixture(t, server.URL("postgres"))
	openSessionWith(t, server.URL("postgres"), "SELECT 1")
	w.ParallelSessions = 3
	w.takeBackup(t)
	w = newFixture(t, w.URL.Reveal())
	w.ParallelSessions = 4
	w.expectBackupFails(t, t.Context(), "The server has 6 connections left, but a backup needs 7.", "max_connections")
}

// A locked table does not delay the preflight.
func TestBackupPreflightEstimatesSizeOfLockedTable(t *testing.T) {
	t.Parallel()
	adminURL := newDatabase(t, append(shopSQL, "ANALYZE")...)
	w := newFixture(t, adminURL)
	before, err := Preflight(t.Context(), w.Options)
	if err != nil {
		t.Fatal(err)
	}
	openSessionWith(t, adminURL, "BEGIN; LOCK TABLE orders IN ACCESS EXCLUSIVE MODE")
	got, err := Preflight(t.Context(), w.Options)
	if err != nil || got.TableBytes < before.TableBytes/2 || got.TableBytes > before.TableBytes {
		t.Errorf("TableBytes = %d, want about %d; error: %v", got.TableBytes, before.TableBytes, err)
	}
}

// The preflight finds a store that dbbot may not write to.
func TestBackupPreflightRejectsUnwritableStore(t *testing.T) {
	t.Parallel()
	w := newFixture(t, newDatabase(t))
	if err := os.WriteFile(w.dir+"/orders", nil, 0o600); err != nil {
		t.Fatal(err)
	}
	_, err := Preflight(t.Context(), w.Options)
	if err == nil || !strings.Contains(err.Error(), "cannot be written") {
		t.Errorf("error = %v, want that the store cannot be written", err)
	}
}

// The administrator of a managed service can back up the application's objects completely, through the service's proxy.
func TestManagedServiceAdminCanTakeBackupThroughProxy(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	admin, app := clustertest.CreateManagedRoles(t, newDatabase(t))
	clustertest.Exec(t, app, "CREATE TABLE orders (id int PRIMARY KEY)", "INSERT INTO orders VALUES (1), (2)")
	w := newFixture(t, clustertest.StartManagedProxy(t, admin))
	if m := w.takeBackup(t); m.Globals == nil || len(m.Contents.Tables) != 1 || m.Contents.Tables[0].Rows != 2 {
		t.Errorf("manifest = %+v, want globals and one table with 2 rows", m)
	}
}

func TestBackupReadsAsOwnerIfRowSecurityHidesRows(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	adminURL := newDatabaseOnOwnServer(t, "CREATE TABLE notes AS SELECT generate_series(1, 3) id", "ALTER TABLE notes ENABLE ROW LEVEL SECURITY")
	ownerURL := createLimitedRole(t, adminURL, "app", "ALTER TABLE notes OWNER TO app")
	readerURL := createLimitedRole(t, adminURL, "reader", "GRANT pg_read_all_data TO reader")
	otherDatabase, otherServer := urlForDatabase(adminURL, "postgres"), newDatabaseOnOwnServer(t)

	w := newFixture(t, readerURL)
	w.OwnerURLs = []ops.Secret{"", ops.Secret(otherDatabase), ops.Secret(otherServer)}
	w.expectBackupFails(t, t.Context(), "Row security would hide rows of 1 table from role reader")

	w.OwnerURLs = append(w.OwnerURLs, ops.Secret(ownerURL))
	preview, err := Preflight(t.Context(), w.Options)
	if err != nil || !slices.Contains(preview.Notes, "Row security hides rows from role reader, so the backup reads as app.") {
		t.Errorf("notes = %q, %v; want one about the role", preview.Notes, err)
	}
	if tables := w.takeBackup(t).Contents.Tables; len(tables) != 1 || tables[0].Rows != 3 {
		t.Errorf("tables = %+v, want notes with 3 rows", tables)
	}

	clustertest.Exec(t, adminURL, "ALTER TABLE notes FORCE ROW LEVEL SECURITY")
	if _, err := TakeBackup(t.Context(), w.Options, nil); err == nil || !strings.Contains(err.Error(), "from role reader") {
		t.Errorf("error with forced row security = %v, want a refusal", err)
	}
}
