package demo

import (
	"context"
	"crypto/rand"
	"embed"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dbbot/dbbot/cmd/dbbot/state"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/apply"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/pg/privateserver"

	gomigrate "github.com/golang-migrate/migrate/v4"
	_ "github.com/golang-migrate/migrate/v4/database/pgx/v5" // the driver behind pgx5://
	"github.com/golang-migrate/migrate/v4/source/iofs"
	"github.com/jackc/pgx/v5"
)

//go:embed shop
var demoFiles embed.FS

// initialMigrationCount is the number of migrations that have run when the demo begins. The others are in branches.
// Without git, the next one is pending.
const initialMigrationCount = 3

// demoShop is the demo's sample application, with its databases on a private cluster.
type demoShop struct {
	cluster           *privateserver.Cluster
	ownerRole         databaseRole // owns all tables; the application and the migrations use it
	readerRole        databaseRole // dbbot reads with it; it has pg_monitor and nothing more
	backupRole        databaseRole // takes backups: it reads every row
	queryRole         databaseRole // runs /db query: it reads only the columns that are not hidden
	hasStatStatements bool         // true if pg_stat_statements is installed
	EmulatedServices
	tool          planner.Tool
	provider      string     // a key of providerAddresses, or none
	isRewound     bool       // true if the provider's databases are in their state from the start of the demo
	stateURL      ops.Secret // the database with dbbot's own tables
	rehearsalURL  ops.Secret // the server on which migrations are rehearsed with rows
	healthURL     string
	log           *sizeLimitedServerLog
	repositoryDir string            // empty without git
	commitIDs     map[string]string // by the name of a shopCommit
	mergeMutex    sync.Mutex        // git refuses a merge while another one runs

	isCheckoutFailing    atomic.Bool // true once the services have recorded an error of the live release
	deployBadReleaseOnce sync.Once   // only without git
}

type databaseRole struct{ name, password string }

// startEmptyShopServer starts a small cluster with settings that give dbbot something to show. If the package with
// pg_stat_statements is not installed, the cluster starts without it.
func startEmptyShopServer(ctx context.Context) (*demoShop, error) {
	s := &demoShop{
		log:               &sizeLimitedServerLog{},
		hasStatStatements: true,
		ownerRole:         databaseRole{"app", rand.Text()},
		readerRole:        databaseRole{"dbbot", rand.Text()},
		backupRole:        databaseRole{"keeper", rand.Text()},
		queryRole:         databaseRole{"dbbot_query", rand.Text()},
	}
	settings := map[string]string{
		"shared_preload_libraries": "pg_stat_statements",
		"max_connections":          "40", "shared_buffers": "32MB", "track_io_timing": "on",
		"max_wal_size": "256MB", "temp_file_limit": "256MB", // so that the demo does not fill a disk
		"log_min_messages": "warning", "log_line_prefix": logPrefix, "log_timezone": "UTC",
		"fsync": "on", "full_page_writes": "on", // as on a real server, since dbbot checks them
	}
	cluster, err := privateserver.StartTemporary(ctx, privateserver.Options{Settings: settings, Log: s.log})
	if err != nil && ctx.Err() == nil && !errors.Is(err, exec.ErrNotFound) {
		delete(settings, "shared_preload_libraries")
		var retryError error
		cluster, retryError = privateserver.StartTemporary(ctx, privateserver.Options{Settings: settings, Log: s.log})
		if retryError == nil {
			s.hasStatStatements, err = false, nil
		}
	}
	s.cluster = cluster
	return s, err
}

func (d *demoShop) databaseURL(r databaseRole, database string) ops.Secret {
	return ops.Secret(d.cluster.URLWithLogin(r.name, r.password, database))
}

// createSampleData creates the databases with their rows, and returns the number of rows of each.
func (d *demoShop) createSampleData(ctx context.Context) (shop, reporting int, err error) {
	for _, step := range []struct {
		name string
		run  func() error
	}{
		{"creating the roles", func() error { return d.createRolesAndDatabases(ctx) }},
		{fmt.Sprintf("applying the first %d migrations", initialMigrationCount), func() error {
			if d.tool == planner.GolangMigrate {
				if err := d.applyFirstWithGolangMigrate(); err != nil {
					return err
				}
			}
			return d.applyInitialMigrations(ctx)
		}},
		{"filling shop", func() (err error) { shop, err = d.insertSampleRows(ctx, "shop"); return err }},
		{"filling reporting", func() (err error) { reporting, err = d.insertSampleRows(ctx, "reporting"); return err }},
		{"letting dbbot read the log", func() error { return d.grantLogAccess(ctx) }},
		{"allowing queries", func() error { return d.allowQueries(ctx) }},
	} {
		if err := step.run(); err != nil {
			return 0, 0, fmt.Errorf("%s: %w", step.name, err)
		}
	}
	return shop, reporting, d.resetStatistics(ctx)
}

// resetStatistics removes the sample data's preparation from the statistics, so that they only show the workload.
func (d *demoShop) resetStatistics(ctx context.Context) error {
	statements := []string{"SELECT pg_stat_reset()"}
	if d.hasStatStatements {
		statements = append(statements, "SELECT pg_stat_statements_reset()")
	}
	return errors.Join(d.exec(ctx, "shop", statements...), d.exec(ctx, "reporting", "SELECT pg_stat_reset()"))
}

// createRolesAndDatabases does not quote the passwords, because they consist of letters and digits.
func (d *demoShop) createRolesAndDatabases(ctx context.Context) error {
	statements := []string{
		fmt.Sprintf("CREATE ROLE %s LOGIN PASSWORD '%s'", d.ownerRole.name, d.ownerRole.password),
		fmt.Sprintf("CREATE ROLE %s LOGIN PASSWORD '%s' IN ROLE pg_monitor", d.readerRole.name, d.readerRole.password),
		fmt.Sprintf("CREATE ROLE %s LOGIN PASSWORD '%s' IN ROLE pg_read_all_data", d.backupRole.name, d.backupRole.password),
		"CREATE DATABASE shop OWNER " + d.ownerRole.name,
		"CREATE DATABASE reporting OWNER " + d.ownerRole.name,
		"CREATE DATABASE dbbot OWNER " + d.readerRole.name,
	}
	if err := d.exec(ctx, "postgres", statements...); err != nil {
		return err
	}
	if !d.hasStatStatements {
		return nil
	}
	return errors.Join(
		d.exec(ctx, "shop", "CREATE EXTENSION pg_stat_statements"),
		d.exec(ctx, "reporting", "CREATE EXTENSION pg_stat_statements"))
}

func (d *demoShop) exec(ctx context.Context, database string, statements ...string) error {
	conn, err := pgx.Connect(ctx, d.cluster.URL(database))
	if err != nil {
		return err
	}
	defer connect.Close(conn)
	for _, sql := range statements {
		if _, err := conn.Exec(ctx, sql); err != nil {
			return err
		}
	}
	return nil
}

// applyFirstWithGolangMigrate applies all but the last initial migration with golang-migrate itself, like a deployment.
func (d *demoShop) applyFirstWithGolangMigrate() error {
	source, err := iofs.New(demoFiles, "shop/migrations")
	if err != nil {
		return err
	}
	url := strings.Replace(d.databaseURL(d.ownerRole, "shop").Reveal(), "postgres://", "pgx5://", 1)
	m, err := gomigrate.NewWithSourceInstance("embedded", source, url)
	if err != nil {
		return err
	}
	err = m.Migrate(initialMigrationCount - 1)
	sourceError, databaseError := m.Close()
	return errors.Join(err, sourceError, databaseError)
}

// insertSampleRows runs the embedded statements of one database as its owner, and returns the number of rows. It does not check
// foreign keys: the sample rows are consistent, and the checks took more than half of the time.
func (d *demoShop) insertSampleRows(ctx context.Context, database string) (rowCount int, err error) {
	sql, err := demoFiles.ReadFile("shop/" + database + ".sql")
	if err != nil {
		return 0, err
	}
	conn, err := pgx.Connect(ctx, d.cluster.URL(database))
	if err != nil {
		return 0, err
	}
	defer connect.Close(conn)
	settings := "SET session_replication_role = replica; SET pg_stat_statements.track = none; SET ROLE " + d.ownerRole.name + ";"
	if _, err := conn.PgConn().Exec(ctx, settings+string(sql)).ReadAll(); err != nil {
		return 0, err
	}
	// The estimates are exact enough: ANALYZE has just read every table, and they are small enough to be read completely.
	const countSQL = "SELECT sum(reltuples)::int FROM pg_class WHERE relkind = 'r' AND relnamespace = 'public'::regnamespace AND reltuples > 0"
	err = conn.QueryRow(ctx, countSQL).Scan(&rowCount)
	return rowCount, err
}

// insertSampleTrendHistory inserts invented measurements, so that /db trend has something to show from the first minute on.
func insertSampleTrendHistory(ctx context.Context, state *state.Service) error {
	sql, err := demoFiles.ReadFile("shop/history.sql")
	if err != nil {
		return err
	}
	state.WaitForFirstOpenAttempt(ctx)
	store, err := state.CurrentStoreOrOpenAtTerminal(ctx)
	if err != nil {
		return err
	}
	_, err = store.Pool().Exec(ctx, string(sql))
	return err
}

// lastMigrationAge is how long before the demo the last applied migration ran. That time lies between two releases.
const lastMigrationAge = 44 * time.Hour

// applyInitialMigrations applies the initial migrations that are still missing with dbbot, which records the time, and backdates that
// record.
func (d *demoShop) applyInitialMigrations(ctx context.Context) error {
	if err := d.copyEmbeddedMigrations(d.cluster.Dir, "00000[1-4]*"); err != nil {
		return err
	}
	set, err := planner.Folder{Tool: d.tool, Dir: filepath.Join(d.cluster.Dir, "migrations")}.Load()
	if err != nil {
		return err
	}

	const earlierRequest = 1000 // no request of the tour gets this number, so that no Undo includes these files
	c, err := apply.Open(ctx, apply.Options{
		Alias:   "shop",
		URL:     d.databaseURL(d.ownerRole, "shop"),
		Tool:    d.tool,
		Request: earlierRequest,

		RequestedAt: time.Now().Add(-lastMigrationAge),
	})
	if err != nil {
		return err
	}
	defer c.Close()

	history, err := c.ReadHistory(ctx)
	if err != nil {
		return err
	}
	status := set.CompareWith(history)
	steps, err := status.PlanUp(initialMigrationCount-len(status.Applied), "")
	if err == nil {
		err = c.Lock(ctx, func(string) {})
	}
	if err != nil {
		return err
	}
	if _, err := c.Run(ctx, apply.ParseSteps(steps), func(string, int64, int64) {}); err != nil {
		return err
	}
	const backdateSQL = "UPDATE dbbot_migrations.steps SET started = started - interval '%[1]d s', finished = finished - interval '%[1]d s'"
	return d.exec(ctx, "shop", fmt.Sprintf(backdateSQL, int(lastMigrationAge.Seconds())))
}

// sizeLimitedServerLog writes the log of the demo's server to a file, once openFile has created the file.
type sizeLimitedServerLog struct {
	mu             sync.Mutex
	file           *os.File
	remainingBytes int // limits the file, so that a demo that runs over night does not fill a disk
}

// Write never fails, so that the server never waits for it.
func (s *sizeLimitedServerLog) Write(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.remainingBytes -= len(p)
	if s.remainingBytes > 0 {
		_, _ = s.file.Write(p)
	}
	return len(p), nil
}

// openFile creates the file in a directory that only the server's user can enter.
func (s *sizeLimitedServerLog) openFile(dir string) (path string, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	path = filepath.Join(dir, "server.log")
	s.remainingBytes = 32 << 20
	s.file, err = os.OpenFile(path, os.O_CREATE|os.O_WRONLY, 0o644)
	return path, err
}

func (s *sizeLimitedServerLog) Close() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.remainingBytes = 0
	if s.file == nil { // the demo ended before openFile
		return nil
	}
	return s.file.Close()
}

// logPrefix has the time, the process, the database and the application, which the function of grantLogAccess parses.
const logPrefix = "%m [%p] %d [%a] "

// grantLogAccess lets dbbot's role read what the server logged about a database. The answer of /db logs tells people to
// create the same function.
func (d *demoShop) grantLogAccess(ctx context.Context) error {
	path, err := d.log.openFile(d.cluster.Dir)
	if err != nil {
		return err
	}
	createFunctionSQL := strings.ReplaceAll(`CREATE FUNCTION dbbot_log.recent() RETURNS TABLE (at timestamptz, severity text, message text)
			LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
			SELECT found[1]::timestamptz, found[4], found[5]
			FROM regexp_split_to_table(pg_read_file('PATH', greatest((pg_stat_file('PATH')).size - 1000000, 0), 1000000), '\n') line,
				regexp_match(line, '^(\d{4}-\d\d-\d\d [\d:.]+ UTC) \[\d+\] (\S+) \[([^]]*)\] (LOG|WARNING|ERROR|FATAL|PANIC):  (.*)$') found
			WHERE found[2] = current_database() AND found[3] <> 'dbbot' $$`, "PATH", path)
	for _, database := range []string{"shop", "reporting"} {
		err := d.exec(ctx, database,
			"CREATE SCHEMA dbbot_log AUTHORIZATION "+d.ownerRole.name,
			createFunctionSQL,
			"REVOKE ALL ON FUNCTION dbbot_log.recent() FROM PUBLIC",
			"GRANT USAGE ON SCHEMA dbbot_log TO "+d.readerRole.name,
			"GRANT EXECUTE ON FUNCTION dbbot_log.recent() TO "+d.readerRole.name)
		if err != nil {
			return err
		}
	}
	return nil
}
