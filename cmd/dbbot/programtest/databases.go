package programtest

import (
	"context"
	"crypto/rand"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup/restore/dbserver"
	"github.com/dbbot/dbbot/ops/pg/privateserver"
	"github.com/dbbot/dbbot/ops/rules/audit"
	"github.com/dbbot/dbbot/ops/state/storage"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"

	"github.com/jackc/pgx/v5"
)

func QueryValue[T any](t testing.TB, conn *pgx.Conn, sql string) (value T) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), WaitTimeout)
	defer cancel()

	testkit.FailOnError(t, conn.QueryRow(ctx, sql).Scan(&value))
	return value
}

// Databases is a server with two databases. An application owns them, and a role with pg_monitor reads them.
type Databases struct{ Server *privateserver.Cluster }

const Password = "only for this test"

// serverPool has one server for each parallel test, because tests would otherwise see each other's sessions.
var serverPool = clustertest.Pool{
	Settings: map[string]string{"shared_preload_libraries": "pg_stat_statements", "max_connections": "300"},
	Fill:     func(t testing.TB, server *privateserver.Cluster) { CreateDatabases(t, server) },
}

// StartDatabases starts a server for this test only. It is for tests that change the whole server, such as its settings or roles.
func StartDatabases(t testing.TB) Databases {
	t.Helper()
	return CreateDatabases(t, clustertest.Start(t, serverPool.Settings))
}

// TakeDatabases returns a server that the test uses alone. Later tests get the same server, so the test must change nothing
// outside its own databases.
func TakeDatabases(t testing.TB) Databases {
	t.Helper()
	d := Databases{serverPool.TakeServer(t)}
	d.dropRestoredCopies(t)
	return d
}

// dropRestoredCopies removes those of earlier tests. dbbot finds a copy by the name in dbbot.yml, which tests share.
func (d Databases) dropRestoredCopies(t testing.TB) {
	t.Helper()
	url := d.Server.URL("postgres")
	copies, err := dbserver.ListRestoredCopies(t.Context(), ops.Secret(url))
	testkit.FailOnError(t, err)

	for _, restored := range copies {
		clustertest.Exec(t, url, "DROP DATABASE "+pgx.Identifier{restored.Name}.Sanitize()+" WITH (FORCE)")
	}
}

func CreateDatabases(t testing.TB, server *privateserver.Cluster) Databases {
	t.Helper()
	password := clustertest.SCRAMVerifier(Password)
	clustertest.Exec(t, server.URL("postgres"),
		"CREATE ROLE reader LOGIN PASSWORD '"+password+"' IN ROLE pg_monitor", "CREATE ROLE application LOGIN PASSWORD '"+password+"'",
		"CREATE ROLE keeper LOGIN PASSWORD '"+password+"' CREATEDB IN ROLE application, pg_read_all_data, pg_signal_backend")
	s := Databases{server}
	for _, name := range []string{"orders", "reporting", emptyState} {
		s.createDatabase(t, "template1", name)
	}
	for _, name := range []string{"orders", "reporting"} {
		clustertest.Exec(t, server.URL(name), "CREATE EXTENSION pg_stat_statements")
		clustertest.Exec(t, s.OwnerURL(name),
			"CREATE TABLE schema_migrations (version bigint PRIMARY KEY, dirty boolean NOT NULL)",
			"INSERT INTO schema_migrations VALUES (3, false)", "GRANT SELECT ON schema_migrations TO reader")
	}
	key, err := audit.NewKey("only to make the tables, which it is no part of")
	testkit.FailOnError(t, err)
	state, err := storage.Open(t.Context(), storage.Options{URL: ops.Secret(s.OwnerURL(emptyState)), AuditKey: key})
	testkit.FailOnError(t, err)
	state.Close()
	return s
}

// emptyState is the template of all state databases.
const emptyState = "empty_state"

func (d Databases) ReaderURL(database string) string {
	return d.Server.URLWithLogin("reader", Password, database)
}

func (d Databases) OwnerURL(database string) string {
	return d.Server.URLWithLogin("application", Password, database)
}

// BackupURL returns the URL of the role that takes and restores backups.
func (d Databases) BackupURL(database string) string {
	return d.Server.URLWithLogin("keeper", Password, database)
}

// CreateStateDatabase creates a state database.
func (d Databases) CreateStateDatabase(t testing.TB) string {
	t.Helper()
	name := "state_" + strings.ToLower(rand.Text())
	d.createDatabase(t, emptyState, name)
	return d.OwnerURL(name)
}

// createDatabase creates a database from a template, with the application as its owner.
func (d Databases) createDatabase(t testing.TB, template, name string) {
	t.Helper()
	clustertest.Exec(t, d.Server.URL("postgres"), clustertest.CopyDatabaseSQL(d.Server, template, name)+" OWNER application")
}
