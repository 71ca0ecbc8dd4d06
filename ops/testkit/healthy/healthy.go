// Package healthy has five databases of ordinary teams, in which nothing is wrong. A warning or an alarm about one of them
// is a fault of dbbot. Read healthy.go first; the folder sql has the schemas.
package healthy

import (
	"embed"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops/pg/privateserver"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/hosted"
	"github.com/dbbot/dbbot/ops/testkit/pgtest"
)

//go:embed sql/*.sql
var files embed.FS

// Database is one healthy database.
type Database struct {
	Name      string
	ReaderURL string // of a role with pg_monitor that may read the tables
	AdminURL  string // of a superuser
}

// StartAll returns the five databases. Their servers have just started, and run without fsync like all servers of tests.
func StartAll(t *testing.T) []Database {
	t.Helper()
	settings := map[string]string{"shared_preload_libraries": "pg_stat_statements", "shared_buffers": "1MB", "autovacuum": "on"}
	server := clustertest.Start(t, settings)

	databases := []Database{
		createDatabase(t, server, "prisma"),
		CreateSupabaseProject(t, clustertest.Start(t, settings)),
		createDatabase(t, server, "batch"),
		createDatabase(t, server, "import"),
	}

	primary, _ := pgtest.StartPrimaryAndReplica(t, server)
	clustertest.WaitUntil(t, "the replica streams", func() bool {
		return clustertest.QueryText(t, primary, "SELECT count(*)::text FROM pg_stat_replication WHERE state = 'streaming'") == "1"
	})
	return append(databases, addReader(t, "replicated", primary))
}

// CreateSupabaseProject turns a new server of the test's own into a Supabase project with an application.
func CreateSupabaseProject(t *testing.T, server *privateserver.Cluster) Database {
	t.Helper()
	project := hosted.SetUpSupabase(t, server)
	runSQLFile(t, project.OwnerURL(), "supabase")
	return addReader(t, "supabase", project.SuperuserURL())
}

// createDatabase creates the database of a file in sql.
func createDatabase(t *testing.T, server *privateserver.Cluster, name string) Database {
	t.Helper()
	clustertest.Exec(t, server.URL("postgres"), "CREATE DATABASE "+name+"_app")
	url := server.URL(name + "_app")
	clustertest.Exec(t, url, "CREATE EXTENSION pg_stat_statements")
	runSQLFile(t, url, name)
	return addReader(t, name, url)
}

func runSQLFile(t *testing.T, url, name string) {
	t.Helper()
	sql, err := files.ReadFile("sql/" + name + ".sql")
	testkit.FailOnError(t, err)
	clustertest.Exec(t, url, strings.Split(string(sql), "\n\n")...)
}

func addReader(t *testing.T, name, adminURL string) Database {
	_, readerURL := clustertest.NewRole(t, adminURL, "monitor", "IN ROLE pg_monitor, pg_read_all_data")
	return Database{Name: name, ReaderURL: readerURL, AdminURL: adminURL}
}
