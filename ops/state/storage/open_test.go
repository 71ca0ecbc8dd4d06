package storage

import (
	"context"
	"crypto/rand"
	"errors"
	"io/fs"
	"strings"
	"sync"
	"testing"
	"testing/fstest"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/audit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"

	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/jackc/pgx/v5"
)

func TestStateIsNotCreatedWhereSubscribersWouldStop(t *testing.T) {
	t.Parallel()
	databaseURL := clustertest.NewDatabase(t)
	clustertest.Exec(t, databaseURL, "CREATE PUBLICATION everything FOR ALL TABLES")

	_, err := Open(t.Context(), Options{URL: ops.Secret(databaseURL), AuditKey: newAuditKey(t)})
	published := clustertest.QueryText(t, databaseURL, "SELECT count(*)::text FROM pg_publication_tables")
	if !errors.Is(err, errPublished) || published != "0" {
		t.Errorf("got %v and %s published tables, want a refusal and none", err, published)
	}
}

// Instances that start at the same time on an empty database create its tables once. A later start finds nothing to do.
func TestConcurrentStateDatabaseOpenCreatesSchemaOnce(t *testing.T) {
	t.Parallel()
	databaseURL := clustertest.NewDatabase(t)
	var all sync.WaitGroup
	stores := make([]*Store, 5)
	for i := range stores {
		all.Go(func() {
			s, err := Open(t.Context(), Options{URL: ops.Secret(databaseURL), AuditKey: newAuditKey(t)})
			if err != nil {
				t.Errorf("instance %d: %v (%v)", i, err, causeOf(err))
				return
			}
			stores[i] = s
		})
	}
	all.Wait()
	for _, s := range stores {
		if s != nil {
			defer s.Close()
			mustCreate(t, s)
		}
	}
	s := openStore(t, databaseURL)
	var version int
	var dirty bool
	if err := s.pool.QueryRow(t.Context(), "SELECT version, dirty FROM dbbot.schema_migrations").Scan(&version, &dirty); err != nil {
		t.Fatal(err)
	}
	if version != newestSchemaVersion(t) || dirty {
		t.Errorf("version %d, dirty %v; want the newest version, not dirty", version, dirty)
	}
	var locks int
	if err := s.pool.QueryRow(t.Context(), "SELECT count(*) FROM pg_locks WHERE locktype = 'advisory' AND database = (SELECT oid FROM pg_database WHERE datname = current_database())").Scan(&locks); err != nil || locks != 0 {
		t.Errorf("%d advisory locks are left, %v; want 0", locks, err)
	}
}

func TestStateStoreRefusesNewerSchema(t *testing.T) {
	t.Parallel()
	databaseURL := clustertest.NewDatabase(t)
	openStore(t, databaseURL)
	clustertest.Exec(t, databaseURL, "UPDATE dbbot.schema_migrations SET version = version + 1")

	_, err := Open(t.Context(), Options{URL: ops.Secret(databaseURL), AuditKey: newAuditKey(t)})
	expectErrorMessage(t, err, "dbbot's own database belongs to a newer version of dbbot.")
}

// A file that fails, or a process that dies in it, leaves nothing: no partial schema and no "dirty" state.
func TestFailedStateSchemaMigrationIsRolledBack(t *testing.T) {
	t.Parallel()
	databaseURL := clustertest.NewDatabase(t)
	conn := clustertest.Connect(t, databaseURL)
	files := fstest.MapFS{
		"schema/0001_good.up.sql": {Data: []byte("CREATE TABLE dbbot.good (id int); INSERT INTO dbbot.good VALUES (1)")},
		"schema/0002_bad.up.sql":  {Data: []byte("CREATE TABLE dbbot.bad (id int); SELECT 1/0")},
	}
	apply := func() error {
		return pgx.BeginFunc(t.Context(), conn, func(tx pgx.Tx) error { return migrateSchema(t.Context(), tx, files) })
	}
	if err := apply(); err == nil {
		t.Fatal("a migration that divides by zero succeeded, want an error")
	}
	var left int
	if err := conn.QueryRow(t.Context(), "SELECT count(*) FROM pg_class WHERE relnamespace = to_regnamespace('dbbot')").Scan(&left); err != nil || left != 0 {
		t.Errorf("%d tables are left, %v; want 0", left, err)
	}
	files["schema/0002_bad.up.sql"] = &fstest.MapFile{Data: []byte("CREATE TABLE dbbot.bad (id int)")}
	for range 2 { // the second start has nothing to do
		if err := apply(); err != nil {
			t.Fatal(err)
		}
	}
	var version int
	if err := conn.QueryRow(t.Context(), "SELECT version FROM dbbot.schema_migrations WHERE NOT dirty").Scan(&version); version != 2 || err != nil {
		t.Errorf("version %d, %v; want 2", version, err)
	}
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// Errors about the database say what is wrong and how to fix it, and the fix works.
func TestMissingSchemaPrivilegeErrorHasWorkingHint(t *testing.T) {
	t.Parallel()
	databaseURL := clustertest.NewDatabase(t)
	name := strings.ToLower("r" + rand.Text()[:10])
	clustertest.Exec(t, databaseURL, "CREATE ROLE "+name+" LOGIN PASSWORD 'swordfish'")
	own := clustertest.URLForRole(t, databaseURL, name, "swordfish")
	_, err := Open(t.Context(), Options{URL: ops.Secret(own), AuditKey: newAuditKey(t)})
	expectErrorMessage(t, err, "dbbot's own database does not allow dbbot to create its tables.")
	if e, _ := errors.AsType[*ops.Error](err); e == nil || !strings.Contains(e.Hint, "CREATE SCHEMA dbbot AUTHORIZATION") {
		t.Errorf("error = %+v, want a hint with CREATE SCHEMA", e)
	}
	clustertest.Exec(t, databaseURL, "CREATE SCHEMA dbbot AUTHORIZATION "+name)
	s := openStore(t, own)
	mustUpdate(t, s, mustCreate(t, s).ID, approveBy(lee))
}

func TestStateStoreExplainsConnectionErrorsWithHint(t *testing.T) {
	t.Parallel()
	databaseURL := clustertest.NewDatabase(t)
	with := func(more string) string { return databaseURL + "&" + more }
	nonesuch := databaseURL[:strings.LastIndex(databaseURL, "/")] + "/nonesuch" + databaseURL[strings.Index(databaseURL, "?"):]
	for name, test := range map[string]struct{ url, message string }{
		"no URL":         {"postgres://user:pa ss@host:x/", "The URL of dbbot's own database has no valid port number."},
		"wrong password": {clustertest.URLForRole(t, databaseURL, "postgres", "wrong"), "dbbot's own database refused the password."},
		"no database":    {nonesuch, "dbbot's own database has no database of the configured name."},
		"only readable":  {with("default_transaction_read_only=on"), "dbbot's own database is read-only."},
		"nobody there":   {"postgres://postgres@" + clustertest.UnusedAddress(t) + "/x?sslmode=disable", "dbbot's own database cannot be reached."},
	} {
		t.Run(name, func(t *testing.T) {
			_, err := Open(t.Context(), Options{URL: ops.Secret(test.url), AuditKey: newAuditKey(t)})
			expectErrorMessage(t, err, test.message)
			if e, ok := errors.AsType[*ops.Error](err); !ok || e.Hint == "" {
				t.Errorf("error = %+v, want a hint", err)
			}
		})
	}
	_, err := Open(t.Context(), Options{URL: ops.Secret(databaseURL)})
	expectErrorMessage(t, err, "The audit log has no key.")
}

// Open waits for the lock of the schema only as long as there is time.
func TestOpeningStateStoreTimesOutWhileSchemaIsLocked(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	databaseURL := clustertest.NewDatabase(t)
	holder := clustertest.Connect(t, databaseURL)
	if _, err := holder.Exec(t.Context(), "SELECT pg_advisory_lock($1)", int64(schemaLockKey)); err != nil {
		t.Fatal(err)
	}
	short, cancel := context.WithTimeout(t.Context(), 5*time.Second) // long enough to connect on a busy machine
	defer cancel()
	_, err := Open(short, Options{URL: ops.Secret(databaseURL), AuditKey: newAuditKey(t)})
	expectErrorMessage(t, err, "dbbot's own database is locked by another dbbot that is upgrading it.")
	if err := holder.Close(t.Context()); err != nil {
		t.Fatal(err)
	}
	s := openStore(t, databaseURL)
	if err := s.RecordAuditEntry(t.Context(), audit.Entry{Event: audit.ProcessStarted}); err != nil {
		t.Fatal(err)
	}
}

// A session has timeouts and dbbot's name, and ignores settings of the role that the transactions could not work with.
func TestStateStoreSessionSettingsOverrideRoleDefaults(t *testing.T) {
	testkit.SkipUnlessLinux(t, "client_connection_check_interval")
	t.Parallel()
	databaseURL := clustertest.NewDatabase(t)
	name := strings.ToLower("r" + rand.Text()[:10])
	clustertest.Exec(t, databaseURL, "CREATE ROLE "+name+" LOGIN SUPERUSER PASSWORD 'swordfish'",
		"ALTER ROLE "+name+" SET default_transaction_isolation = 'serializable'",
		"ALTER ROLE "+name+" SET synchronous_commit = off", "ALTER ROLE "+name+" SET search_path = evil, pg_catalog", "CREATE SCHEMA evil",
		"CREATE FUNCTION evil.set_config(text, text, boolean) RETURNS text LANGUAGE plpgsql AS 'BEGIN RAISE EXCEPTION ''it was run''; END'")
	s := openStore(t, clustertest.URLForRole(t, databaseURL, name, "swordfish"))
	for setting, want := range map[string]string{
		"application_name": "dbbot", "statement_timeout": "10s", "lock_timeout": "5s", "idle_in_transaction_session_timeout": "5s",
		"default_transaction_isolation": "read committed", "synchronous_commit": "on", "search_path": "pg_catalog", "tcp_keepalives_idle": "15",
		"client_connection_check_interval": "1s",
	} {
		var got string
		if err := s.pool.QueryRow(t.Context(), "SELECT current_setting($1)", setting).Scan(&got); err != nil || got != want {
			t.Errorf("%s is %s, want %s, %v", setting, got, want, err)
		}
	}
	if got := s.pool.Config().MaxConns; got != maxConnections {
		t.Errorf("MaxConns = %d, want %d", got, maxConnections)
	}
	if got := openStore(t, databaseURL+"&pool_max_conns=3").pool.Config().MaxConns; got != 3 {
		t.Errorf("MaxConns = %d, want 3 from the URL", got)
	}
}

// newestSchemaVersion returns the latest version of the schema that this program knows.
func newestSchemaVersion(t *testing.T) int {
	t.Helper()
	files := must(fs.Glob(schemaFiles, "schema/*.up.sql"))
	return migrationVersion(files[len(files)-1])
}
