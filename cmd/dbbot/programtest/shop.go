package programtest

import (
	"cmp"
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/emulator"
)

// Shop is the database of one conversation, with a folder of migrations. By default, these are the migrations of the demo,
// of which the first three have run, and some rows.
type Shop struct {
	Database, Dir, URL, Tool, BackupURL, Store string
	Repository                                 string // the repository that contains dir; may be empty
	Quiet                                      bool   // true if merged migrations cause no card
	Schedule, Notify                           string // of backups; by default rare, and with all notices
	RehearsalURL                               string // another server, on which migrations are rehearsed with rows
	QueryURL                                   string // of a role that may only connect
}

// PrismaParameters are parameters that Prisma adds to its URLs. Other programs must accept the same URL.
const PrismaParameters = "&schema=public&connection_limit=5&pool_timeout=10"

func newEmptyShop(t testing.TB, databases Databases, tool string) Shop {
	t.Helper()
	name := "shop_" + strings.ToLower(rand.Text())
	databases.createDatabase(t, "template1", name)
	return Shop{Database: name, Dir: t.TempDir(), Tool: tool, URL: databases.OwnerURL(name)}
}

// NewPrismaShop creates an empty database, and one migration that creates a table.
func NewPrismaShop(t testing.TB, databases Databases) Shop {
	t.Helper()
	s := newEmptyShop(t, databases, "prisma")
	s.WriteFile(t, "20260101000000_carts/migration.sql", "CREATE TABLE carts (id bigint PRIMARY KEY);")
	return s
}

// NewSupabaseShop creates migrations that the Supabase CLI has applied, with its history table.
func NewSupabaseShop(t testing.TB, databases Databases) Shop {
	t.Helper()
	written := filepath.Join(Root, "ops/migrations/apply/testdata/supabase")
	s := newEmptyShop(t, databases, "supabase")
	history, err := os.ReadFile(filepath.Join(written, "history.json"))
	testkit.FailOnError(t, err)
	testkit.FailOnError(t, os.CopyFS(s.Dir, os.DirFS(filepath.Join(written, "migrations"))))
	clustertest.Exec(t, s.URL, "CREATE TABLE carts (id bigint PRIMARY KEY, note text)",
		"CREATE SCHEMA supabase_migrations",
		"CREATE TABLE supabase_migrations.schema_migrations (version text NOT NULL PRIMARY KEY, statements text[], name text)",
		"INSERT INTO supabase_migrations.schema_migrations SELECT * FROM "+
			"json_populate_recordset(NULL::supabase_migrations.schema_migrations, "+ops.QuoteLiteral(string(history))+")")
	return s
}

// NewDrizzleShop creates migrations of drizzle-kit 0.31, of which the first and the third have run: the second one was merged late.
func NewDrizzleShop(t testing.TB, databases Databases) Shop {
	t.Helper()
	s := newEmptyShop(t, databases, "drizzle")
	s.WriteFile(t, "meta/_journal.json", `{"version":"7","dialect":"postgresql","entries":[{"when":1797977880000,"tag":"0000_carts"},`+
		`{"when":1797977882000,"tag":"0001_tax"},{"when":1797977884000,"tag":"0002_notes"}]}`)
	statements := []string{"CREATE SCHEMA drizzle", "CREATE TABLE drizzle.__drizzle_migrations (id serial PRIMARY KEY, hash text NOT NULL, created_at bigint)"}
	for i, sql := range []string{"CREATE TABLE carts (id bigint PRIMARY KEY)", "ALTER TABLE carts ADD tax int", "ALTER TABLE carts ADD note text"} {
		s.WriteFile(t, []string{"0000_carts.sql", "0001_tax.sql", "0002_notes.sql"}[i], sql)
		if i != 1 {
			const historySQL = "INSERT INTO drizzle.__drizzle_migrations (hash, created_at) VALUES ('%x', %d)"
			statements = append(statements, sql, fmt.Sprintf(historySQL, sha256.Sum256([]byte(sql)), 1797977880000+2000*i))
		}
	}
	clustertest.Exec(t, s.URL, statements...)
	return s
}

// NewMergedShop has its migrations in the folder db of a repository.
func NewMergedShop(t testing.TB, databases Databases) Shop {
	t.Helper()
	s := NewShop(t, databases)
	s.MoveIntoRepository(t)
	return s
}

// MoveIntoRepository commits the migrations to the folder db of a new repository.
func (s *Shop) MoveIntoRepository(t testing.TB) {
	t.Helper()
	s.Repository = t.TempDir()
	testkit.FailOnError(t, os.Rename(s.Dir, filepath.Join(s.Repository, "db")))
	s.Dir = filepath.Join(s.Repository, "db")
	s.RunGit(t, "init", "--quiet", "--initial-branch=main")
	s.Commit(t, "The shop")
}

// NewestBuild returns a production build of the newest commit.
func (s Shop) NewestBuild(t testing.TB) emulator.Build {
	t.Helper()
	id, subject, _ := strings.Cut(s.RunGit(t, "log", "-1", "--format=%H %s"), " ")
	return emulator.Build{ID: "dpl_" + id[:12], SHA: id, Branch: "main", Author: "ana", Message: subject, Created: time.Now(), ReadyAt: time.Now()}
}

func (s Shop) RunGit(t testing.TB, args ...string) string {
	t.Helper()
	cmd := exec.Command("git", append([]string{"-C", s.Repository, "-c", "user.name=Ana", "-c", "user.email=ana@home.example"}, args...)...)
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("git %v: %v\n%s", args, err, out)
	}
	return strings.TrimSpace(string(out))
}

// Commit commits the files in the folder to the main branch.
func (s Shop) Commit(t testing.TB, subject string, by ...string) {
	t.Helper()
	s.RunGit(t, "add", "--all")
	s.RunGit(t, append([]string{"commit", "--quiet", "-m", subject}, by...)...)
}

// CommitOnBranch commits the files in the folder to another branch.
func (s Shop) CommitOnBranch(t testing.TB, branch, subject string) {
	t.Helper()
	s.RunGit(t, "switch", "--quiet", "--create", branch)
	s.Commit(t, subject)
	s.RunGit(t, "switch", "--quiet", "main")
}

// MoveRepository makes the repository unavailable, or available again.
func (s Shop) MoveRepository(t testing.TB, where string) {
	t.Helper()
	from, to := s.Repository, s.Repository+" away"
	if where == "there" {
		from, to = to, from
	}
	testkit.FailOnError(t, os.Rename(from, to))
}

func NewShop(t testing.TB, databases Databases) Shop {
	t.Helper()
	s := Shop{Database: "shop_" + strings.ToLower(rand.Text()), Dir: t.TempDir(), Tool: "golang-migrate", Store: t.TempDir()}
	CopyDemoMigrations(t, s.Dir)
	s.URL, s.BackupURL = databases.OwnerURL(s.Database), databases.BackupURL(s.Database)
	admin := clustertest.Connect(t, databases.Server.URL("postgres"))
	if !QueryValue[bool](t, admin, "SELECT EXISTS (SELECT FROM pg_database WHERE datname = '"+filledShop+"')") {
		databases.createDatabase(t, "template1", filledShop)
		FillShop(t, databases.OwnerURL(filledShop), s.Dir)
	}
	// A copied database has no statistics, so its tables seem unused.
	databases.createDatabase(t, filledShop, s.Database)
	return s
}

// filledShop is the template for all shops on a server.
const filledShop = "filled_shop"

func FillShop(t testing.TB, databaseURL, migrations string) {
	t.Helper()
	up, err := filepath.Glob(filepath.Join(migrations, "*.up.sql"))
	testkit.FailOnError(t, err)
	slices.Sort(up)
	var all []string
	for _, path := range up[:AppliedMigrationCount] {
		sql, err := os.ReadFile(path)
		testkit.FailOnError(t, err)
		all = append(all, string(sql))
	}
	clustertest.Exec(t, databaseURL, append(all,
		"CREATE TABLE schema_migrations (version bigint NOT NULL PRIMARY KEY, dirty boolean NOT NULL)", "INSERT INTO schema_migrations VALUES (3, false)",
		"INSERT INTO customers (name, email, country) VALUES ('Ada', 'ada@example.com', 'DE')",
		"INSERT INTO orders (customer_id, status) SELECT 1, CASE WHEN n % 7 = 0 THEN 'returned' ELSE 'sent' END FROM generate_series(1, 20000) AS n",
		"ANALYZE")...)
}

// CountStatements enables pg_stat_statements for the shop.
func (s Shop) CountStatements(t testing.TB, databases Databases) {
	t.Helper()
	clustertest.Exec(t, databases.Server.URL(s.Database), "CREATE EXTENSION pg_stat_statements")
}

// SlowestStatementID returns the id that people use for the shop's slowest query.
func (s Shop) SlowestStatementID(t testing.TB) string {
	t.Helper()
	id := QueryValue[int64](t, clustertest.Connect(t, s.URL), `SELECT queryid FROM pg_stat_statements
WHERE dbid = (SELECT oid FROM pg_database WHERE datname = current_database()) AND query LIKE 'SELECT%' ORDER BY total_exec_time DESC LIMIT 1`)
	return postgres.ShortStatementID(id)
}

// Variable returns the variables of the shop for migrate.yml, migrate_policy.yml and backup.yml. The policy is closed on
// yesterday's, today's and tomorrow's weekday, because the date depends on the time zone.
func (s Shop) Variable(name string) string {
	if name == "SHOP_TODAY" {
		return time.Now().AddDate(0, 0, -1).Format(time.DateOnly) + ".." + time.Now().AddDate(0, 0, 1).Format(time.DateOnly)
	}
	return map[string]string{
		"SHOP_URL":        s.URL + PrismaParameters,
		"SHOP_RDS_URL":    s.URL,
		"SHOP_MIGRATIONS": s.Dir,
		"SHOP_REPOSITORY": s.Repository,
		"SHOP_QUIET":      strconv.FormatBool(s.Quiet),
		"SHOP_TOOL":       s.Tool,
		"SHOP_KEEPER_URL": s.BackupURL,
		"SHOP_COPIES_URL": s.RehearsalURL,
		"SHOP_QUERY_URL":  s.QueryURL,
		"SHOP_STORE":      s.Store,
		"SHOP_SCHEDULE":   cmp.Or(s.Schedule, "0 3 1 1 *"),
		"SHOP_NOTIFY":     cmp.Or(s.Notify, "all"),
	}[name]
}

// WriteFile creates a file in the folder of migrations, or at a path relative to it.
func (s Shop) WriteFile(t testing.TB, path, sql string) {
	t.Helper()
	WriteFile(t, filepath.Join(s.Dir, filepath.FromSlash(path)), sql)
}

// CopyDemoMigrations copies the migrations of the demo's shop into a folder.
func CopyDemoMigrations(t testing.TB, dir string) {
	t.Helper()
	testkit.FailOnError(t, os.CopyFS(dir, os.DirFS(filepath.Join(Root, "cmd/dbbot/demo/shop/migrations"))))
}

// AppliedMigrationCount is the number of the demo's migrations that have run in a new shop.
const AppliedMigrationCount = 3
