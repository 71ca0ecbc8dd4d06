// Package hosted starts the three servers on which teams run dbbot: an own server, a Neon branch and a Supabase project.
// Each is a real PostgreSQL with the provider's roles, schemas and settings. Read hosted.go first. The files in sql name their sources.
//
// The providers' own code does not run. So nothing refuses writes above Neon's limit, and before PostgreSQL 16 the owner
// cannot give BYPASSRLS to another role, although Supabase allows that.
package hosted

import (
	"embed"
	"fmt"
	"maps"
	"testing"

	"github.com/dbbot/dbbot/ops/postgres/privateserver"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

//go:embed sql/*.sql
var files embed.FS

// Password is the password of the owner and of the superuser.
const Password = "swordfish"

// NeonProject is the id of the project, which a server at Neon has in a setting.
const NeonProject = "late-river-1234"

// Server is a server that one test uses alone. Its database has no tables of an application yet.
type Server struct {
	Cluster   *privateserver.Cluster // its method URL works only for an own server
	Superuser string                 // at a provider, the team does not have this login
	Owner     string                 // the team's role, which owns the database
	Database  string
}

// OwnerURL returns the address with which the application and its migrations log in.
func (s Server) OwnerURL() string { return s.Cluster.URLWithLogin(s.Owner, Password, s.Database) }

func (s Server) SuperuserURL() string {
	return s.Cluster.URLWithLogin(s.Superuser, Password, s.Database)
}

// StartOwn starts a server as a team installs it. The role app owns the database, and has no other rights.
func StartOwn(tb testing.TB) Server {
	tb.Helper()
	s := Server{Cluster: clustertest.Start(tb, addCommonSettings(nil)), Superuser: "admin", Owner: "app", Database: "shop"}
	clustertest.Exec(tb, s.Cluster.URL("postgres"), "CREATE ROLE app LOGIN "+passwordClause(), "CREATE DATABASE shop OWNER app",
		"CREATE ROLE admin LOGIN SUPERUSER "+passwordClause())
	return s
}

// StartNeon starts a branch of the free plan, whose databases may have 512 MB together.
func StartNeon(tb testing.TB) Server {
	tb.Helper()
	cluster := clustertest.Start(tb, addCommonSettings(map[string]string{
		"neon.timeline_id": "0a1b2c3d", "neon.project_id": NeonProject, "neon.branch_id": "br-main",
	}))
	s := Server{Cluster: cluster, Superuser: "cloud_admin", Owner: "neondb_owner", Database: "postgres"}
	adminURL := s.renameSuperuser(tb)

	clustertest.Exec(tb, adminURL, readSQL(tb, "neon_roles"), "ALTER ROLE neondb_owner "+passwordClause())
	s = s.AddNeonDatabase(tb, "neondb")
	s.SetNeonLimit(tb, 512)
	return s
}

// AddNeonDatabase creates a database on the branch, and returns a Server whose addresses lead to it.
func (s Server) AddNeonDatabase(tb testing.TB, name string) Server {
	tb.Helper()
	clustertest.Exec(tb, s.SuperuserURL(), "CREATE DATABASE "+name+" OWNER "+s.Owner)
	s.Database = name
	clustertest.Exec(tb, s.SuperuserURL(), readSQL(tb, "neon_database"))
	return s
}

// SetNeonLimit sets the size that all databases of the branch may have together.
func (s Server) SetNeonLimit(tb testing.TB, megabytes int) {
	tb.Helper()
	s.changeSetting(tb, "neon.max_cluster_size", fmt.Sprintf("%dMB", megabytes))
}

// StartSupabase starts a new project. The team's role is postgres, which is no superuser.
// The project has no vault on a build of PostgreSQL before 18 that is not Debian's.
func StartSupabase(tb testing.TB) Server {
	tb.Helper()
	return SetUpSupabase(tb, clustertest.Start(tb, addCommonSettings(nil)))
}

// SetUpSupabase is StartSupabase for a test that chooses the version or the settings. The cluster must be new and the test's own.
func SetUpSupabase(tb testing.TB, cluster *privateserver.Cluster) Server {
	tb.Helper()
	s := Server{Cluster: cluster, Superuser: "supabase_admin", Owner: "postgres", Database: "postgres"}
	adminURL := s.renameSuperuser(tb)

	clustertest.Exec(tb, adminURL, readSQL(tb, "supabase"), "ALTER ROLE postgres "+passwordClause())
	s.changeSetting(tb, "supautils.privileged_role", "postgres")
	if s.offerExtension(tb, "supabase_vault", readSQL(tb, "supabase_vault")) {
		clustertest.Exec(tb, adminURL, "CREATE EXTENSION supabase_vault")
	}
	return s
}

// renameSuperuser gives the server's first role the provider's name, and returns its address for the database postgres.
// A session cannot rename its own role.
func (s Server) renameSuperuser(tb testing.TB) (adminURL string) {
	tb.Helper()
	clustertest.Exec(tb, s.Cluster.URL("postgres"), "CREATE ROLE installer LOGIN SUPERUSER "+passwordClause())
	clustertest.Exec(tb, s.Cluster.URLWithLogin("installer", Password, "postgres"),
		"ALTER ROLE postgres RENAME TO "+s.Superuser, "ALTER ROLE "+s.Superuser+" "+passwordClause())

	adminURL = s.Cluster.URLWithLogin(s.Superuser, Password, "postgres")
	clustertest.Exec(tb, adminURL, "DROP ROLE installer")
	return adminURL
}

func addCommonSettings(own map[string]string) map[string]string {
	settings := map[string]string{"shared_preload_libraries": "pg_stat_statements"}
	maps.Copy(settings, own)
	return settings
}

func passwordClause() string { return "PASSWORD '" + clustertest.SCRAMVerifier(Password) + "'" }

func readSQL(tb testing.TB, name string) string {
	tb.Helper()
	sql, err := files.ReadFile("sql/" + name + ".sql")
	testkit.FailOnError(tb, err)
	return string(sql)
}
