// Package hosted starts the three servers on which teams run dbbot: an own server, a Neon branch and a Supabase project.
// Each is a real PostgreSQL with the provider's roles, schemas and settings. Read hosted.go first. The files in sql name their sources.
//
// The providers' own code does not run. So nothing refuses writes above Neon's limit, and before PostgreSQL 16 the owner
// cannot give BYPASSRLS to another role, although Supabase allows that. A suspension at Neon keeps the server's statistics.
package hosted

import (
	"embed"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/url"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops/pg/privateserver"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

//go:embed sql/*.sql
var files embed.FS

// Password is the password of the owner and of the superuser.
const Password = "swordfish"

// NeonProject is the id of the project, which a server at Neon has in a setting.
const NeonProject = "late-river-1234"

// NeonColdStart is the time that a suspended branch needs for its first login, unless a test chooses another.
const NeonColdStart = 300 * time.Millisecond

// Server is a server that one test uses alone. Its database has no tables of an application yet.
type Server struct {
	Cluster   *privateserver.Cluster // its method URL works only for an own server
	Superuser string                 // at a provider, the team does not have this login
	Owner     string                 // the team's role, which owns the database
	Database  string
	Network   *clustertest.Network // only at Neon: it sets the distance of OwnerURL, and suspends the branch

	teamURL url.URL // the team's way to the server, with any login and database
}

// OwnerURL returns the address with which the application and its migrations log in.
// It leads through the network at Neon, and through the session pooler at Supabase.
func (s Server) OwnerURL() string {
	u := s.teamURL
	u.User, u.Path = url.UserPassword(s.Owner, Password), "/"+s.Database
	return u.String()
}

// SuperuserURL leads directly to the server, so it wakes no branch and leaves no session in a pool.
func (s Server) SuperuserURL() string {
	return s.Cluster.URLWithLogin(s.Superuser, Password, s.Database)
}

// StartOwn starts a server as a team installs it. The role app owns the database, and has no other rights.
func StartOwn(tb testing.TB) Server {
	tb.Helper()
	return startOwn(tb, nil)
}

// durableSettings make a server slower, but without them its status is never green.
var durableSettings = map[string]string{"fsync": "on", "full_page_writes": "on"}

// StartDurableOwn is StartOwn with durableSettings.
func StartDurableOwn(tb testing.TB) Server {
	tb.Helper()
	return startOwn(tb, durableSettings)
}

func startOwn(tb testing.TB, settings map[string]string) Server {
	tb.Helper()
	return SetUpOwn(tb, clustertest.Start(tb, addCommonSettings(settings)))
}

// SetUpOwn is StartOwn with the cluster's version and settings. The cluster must be new and the test's own.
func SetUpOwn(tb testing.TB, cluster *privateserver.Cluster) Server {
	tb.Helper()
	s := Server{Cluster: cluster, Superuser: "admin", Owner: "app", Database: "shop"}
	clustertest.Exec(tb, s.Cluster.URL("postgres"), "CREATE ROLE app LOGIN "+passwordClause(), "CREATE DATABASE shop OWNER app",
		"CREATE ROLE admin LOGIN SUPERUSER "+passwordClause())
	s.teamURL = parseURL(tb, s.SuperuserURL())
	return s
}

// StartNeon starts the main branch of a project on the free plan, whose databases may have 512 MB together. It is suspended.
func StartNeon(tb testing.TB) Server {
	tb.Helper()
	cluster := clustertest.Start(tb, buildNeonSettings("main"))
	s := Server{Cluster: cluster, Superuser: "cloud_admin", Owner: "neondb_owner", Database: "postgres"}
	adminURL := s.renameSuperuser(tb)

	clustertest.Exec(tb, adminURL, readSQL(tb, "neon_roles"), "ALTER ROLE neondb_owner "+passwordClause())
	s = s.AddNeonDatabase(tb, "neondb")
	s.SetNeonLimit(tb, 512)
	return s.addNeonNetwork(tb)
}

// StartNeonBranch starts a physical copy of a branch, with its present rows, roles and passwords. The copy has the same
// system identifier, but its own timeline and network. It is suspended.
func (s Server) StartNeonBranch(tb testing.TB, name string) Server {
	tb.Helper()
	copierPassword, _ := parseURL(tb, s.Cluster.URL("")).User.Password()
	clustertest.Exec(tb, s.SuperuserURL(), "CREATE ROLE postgres LOGIN REPLICATION PASSWORD '"+copierPassword+"'")

	branch := s
	branch.Cluster = clustertest.StartCopy(tb, s.Cluster, buildNeonSettings(name))
	clustertest.Exec(tb, s.SuperuserURL(), "DROP ROLE postgres") // Neon has no such role, but the copy needs it
	clustertest.Exec(tb, branch.SuperuserURL(), "DROP ROLE postgres")
	return branch.addNeonNetwork(tb)
}

func buildNeonSettings(branch string) map[string]string {
	return addCommonSettings(map[string]string{
		"neon.project_id": NeonProject, "neon.branch_id": "br-" + branch, "neon.timeline_id": fmt.Sprintf("%032x", rand.Uint64()),
	})
}

func (s Server) addNeonNetwork(tb testing.TB) Server {
	tb.Helper()
	s.Network = clustertest.NewNetwork(tb, s.SuperuserURL(), 0)
	s.Network.Suspend(NeonColdStart)
	s.teamURL = parseURL(tb, s.Network.URL)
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

// StartSupabase starts a new project behind a session pooler. The team's role is postgres, which is no superuser.
// The project has no vault and no pg_graphql on a build of PostgreSQL before 18 that is not Debian's.
func StartSupabase(tb testing.TB) Server {
	tb.Helper()
	return SetUpSupabase(tb, clustertest.Start(tb, addCommonSettings(nil))).addPooler(tb, supavisorPoolTTL)
}

// StopDefaultGrants gives a project at Supabase the default privileges that it has since October 2026: new tables get
// no grants for the API, and older ones keep theirs. Source: Supabase's changelog 45329.
func (s Server) StopDefaultGrants(tb testing.TB) {
	tb.Helper()
	const revoke = "ALTER DEFAULT PRIVILEGES FOR ROLE postgres IN SCHEMA public REVOKE "
	const roles = " FROM anon, authenticated, service_role"
	clustertest.Exec(tb, s.SuperuserURL(),
		revoke+"SELECT, INSERT, UPDATE, DELETE ON TABLES"+roles, revoke+"USAGE, SELECT ON SEQUENCES"+roles)
}

// StartDurableSupabase is StartSupabase with durableSettings.
func StartDurableSupabase(tb testing.TB) Server {
	tb.Helper()
	return SetUpSupabase(tb, clustertest.Start(tb, addCommonSettings(durableSettings))).addPooler(tb, supavisorPoolTTL)
}

// addPooler puts the managed proxy in front of the pooler, for TLS and invented pids.
func (s Server) addPooler(tb testing.TB, poolTTL time.Duration) Server {
	tb.Helper()
	s.teamURL.Host = startPooler(tb, s.teamURL.Host, poolTTL)
	s.teamURL = parseURL(tb, clustertest.StartManagedProxy(tb, s.OwnerURL()))
	return s
}

// SetUpSupabase makes a project without a pooler, with the cluster's version and settings. The cluster must be new and the test's own.
func SetUpSupabase(tb testing.TB, cluster *privateserver.Cluster) Server {
	tb.Helper()
	s := Server{Cluster: cluster, Superuser: "supabase_admin", Owner: "postgres", Database: "postgres"}
	adminURL := s.renameSuperuser(tb)

	clustertest.UseEnglishLocale(tb, adminURL)
	clustertest.Exec(tb, adminURL, "ALTER SYSTEM SET maintenance_work_mem = '32MB'") // as on its smallest server
	clustertest.Exec(tb, adminURL, readSQL(tb, "supabase"), "ALTER ROLE postgres "+passwordClause())
	s.changeSetting(tb, "supautils.privileged_role", "postgres")
	if s.OfferExtension(tb, "supabase_vault", readSQL(tb, "supabase_vault")) {
		clustertest.Exec(tb, adminURL, "CREATE EXTENSION supabase_vault")
	}
	if s.OfferExtension(tb, "pg_graphql", readSQL(tb, "pg_graphql")) {
		clustertest.Exec(tb, adminURL, "CREATE SCHEMA graphql", "CREATE EXTENSION pg_graphql SCHEMA graphql")
	}
	s.teamURL = parseURL(tb, adminURL)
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

func parseURL(tb testing.TB, address string) url.URL {
	tb.Helper()
	u, err := url.Parse(address)
	testkit.FailOnError(tb, err)
	return *u
}

func readSQL(tb testing.TB, name string) string {
	tb.Helper()
	sql, err := files.ReadFile("sql/" + name + ".sql")
	testkit.FailOnError(tb, err)
	return string(sql)
}
