package apply

import (
	"cmp"
	"context"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

const lockedTablesSQL = `CREATE TABLE a (id int PRIMARY KEY, n int); INSERT INTO a SELECT generate_series(0, 99), 0;
	CREATE TABLE b (LIKE a INCLUDING ALL); INSERT INTO b TABLE a;
	CREATE TABLE c (LIKE a INCLUDING ALL); INSERT INTO c TABLE a;
	CREATE TABLE parts (LIKE a INCLUDING ALL) PARTITION BY HASH (id);
	CREATE TABLE part0 PARTITION OF parts FOR VALUES WITH (MODULUS 2, REMAINDER 0);
	CREATE TABLE part1 PARTITION OF parts FOR VALUES WITH (MODULUS 2, REMAINDER 1);
	INSERT INTO parts TABLE a;
	CREATE VIEW v AS SELECT id FROM a`

const alterAThenB = "ALTER TABLE a ADD x int; UPDATE a SET x = 1; ALTER TABLE b ADD x int;"

// newLockedTables returns the URL of the tables' owner, who is no superuser.
func newLockedTables(t *testing.T, roleOptions string) (adminURL, ownerURL string) {
	t.Helper()
	adminURL = clustertest.NewDatabase(t)
	owner, ownerURL := clustertest.NewRole(t, adminURL, "owner", roleOptions)
	database := clustertest.QueryText(t, adminURL, "SELECT current_database()::text")
	clustertest.Exec(t, adminURL, "ALTER DATABASE "+database+" OWNER TO "+owner, "SET ROLE "+owner, lockedTablesSQL)
	return adminURL, ownerURL
}

func writeOneFile(t *testing.T, tool planner.Tool, sql string) planner.Folder {
	t.Helper()
	if tool == planner.Drizzle {
		return drizzleFolder(t, "stable", [2]string{"change", sql})
	}

	suffix := map[planner.Tool]string{
		planner.Prisma: "/migration.sql", planner.Supabase: ".sql", planner.GolangMigrate: ".up.sql",
	}[tool]
	return writeFolder(t, tool, fileContents{"20260101000001_change" + suffix: sql})
}

// writeEach returns statements that change the session's own row in each table.
func writeEach(tables ...string) (statements []string) {
	for _, table := range tables {
		statements = append(statements, "UPDATE "+table+" SET n = n + 1 WHERE id = pg_backend_pid() % 100")
	}
	return statements
}

// startTraffic repeats a transaction in six sessions. stop returns the errors.
func startTraffic(t *testing.T, url string, statements []string) (stop func() []error) {
	t.Helper()
	var sessions sync.WaitGroup
	var isStopped atomic.Bool
	errs := make([]error, 6)
	transaction := slices.Concat([]string{"BEGIN"}, statements, []string{"COMMIT"})

	for i := range errs {
		conn := clustertest.Connect(t, url)
		sessions.Go(func() {
			for n := 0; !isStopped.Load() && errs[i] == nil; n++ {
				errs[i] = conn.PgConn().Exec(t.Context(), transaction[n%len(transaction)]).Close()
				time.Sleep(rand.N(20 * time.Millisecond)) // the application's own work
			}
			_ = conn.Close(context.Background())
		})
	}

	return func() []error {
		isStopped.Store(true)
		sessions.Wait()
		return slices.DeleteFunc(errs, func(err error) bool { return err == nil })
	}
}

var trafficCases = map[string]struct {
	tool        planner.Tool // golang-migrate if it is empty
	sql         string
	application []string
	urlOptions  string
}{
	"golang-migrate": {sql: alterAThenB, application: writeEach("b", "a")},
	"Prisma":         {tool: planner.Prisma, sql: alterAThenB, application: writeEach("b", "a")},
	"Drizzle":        {tool: planner.Drizzle, sql: alterAThenB, application: writeEach("b", "a")},
	"Supabase":       {tool: planner.Supabase, sql: alterAThenB, application: writeEach("b", "a")},

	"three tables": {sql: alterAThenB + "ALTER TABLE c ADD x int;", application: writeEach("c", "b", "a")},
	"foreign key":  {sql: "ALTER TABLE a ADD FOREIGN KEY (id) REFERENCES b;", application: writeEach("b", "a")},
	"partitions": {
		sql: "ALTER TABLE a ADD x int; ALTER TABLE parts ADD x int;", application: writeEach("parts", "a"),
	},
	"partitions by name": {
		sql: "ALTER TABLE parts ADD x int;", application: writeEach("part1", "part0"),
	},
	"view": {
		sql:         "ALTER TABLE a ADD x int; CREATE OR REPLACE VIEW v AS SELECT id, x FROM a;",
		application: []string{"SELECT FROM v"},
	},

	"timeout in the URL":  {sql: alterAThenB, application: writeEach("b", "a"), urlOptions: "&lock_timeout=30000"},
	"timeout in the file": {sql: "SET lock_timeout = 0;" + alterAThenB, application: writeEach("b", "a")},
	"own transaction": {
		sql: "BEGIN ISOLATION LEVEL READ COMMITTED;" + alterAThenB + "COMMIT;", application: writeEach("b", "a"),
	},
	"block that ignores errors": {
		sql:         "DO $$ BEGIN " + alterAThenB + " EXCEPTION WHEN OTHERS THEN NULL; END $$; SELECT x FROM b;",
		application: writeEach("b", "a"),
	},
	"file that is not parsed": {sql: unparsableSQLMarker, application: writeEach("orders", "a")},
	"work as long as deadlock_timeout": {
		sql:         "ALTER TABLE a ADD x int; SELECT pg_sleep(1); ALTER TABLE b ADD x int;",
		application: writeEach("b", "a"),
	},

	"rows, then a table":     {sql: "UPDATE a SET n = 0; ALTER TABLE b ADD x int;", application: writeEach("b", "a")},
	"rows, then their table": {sql: "UPDATE a SET n = 0; ALTER TABLE a ADD x int;", application: writeEach("a")},
	"a table, then rows":     {sql: "ALTER TABLE a ADD x int; UPDATE b SET n = 0;", application: writeEach("b", "a")},
	"rows of two tables": {
		sql: "UPDATE a SET n = 0; UPDATE b SET n = a.n FROM a WHERE a.id = b.id;", application: writeEach("b", "a"),
	},
	"stronger lock": {
		sql:         "CREATE INDEX ON a (n); ALTER TABLE a ADD x int;",
		application: append([]string{"SELECT FROM a"}, writeEach("a")...),
	},
}

func TestMigrationFinishesUnderSteadyTrafficWithoutDeadlock(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	for name, test := range trafficCases {
		t.Run(name, func(t *testing.T) {
			adminURL, ownerURL := newLockedTables(t, "")
			if test.sql == unparsableSQLMarker {
				test.sql = "ALTER TABLE a ADD x int;" + sqlOnlyServerParses(t, adminURL)
				clustertest.Exec(t, ownerURL, "CREATE TABLE orders AS SELECT *, 0 AS total FROM a")
			}
			if test.tool == planner.Prisma { // it refuses tables without a history
				clustertest.Exec(t, ownerURL, test.tool.Definition().CreateTableSQL("public", "_prisma_migrations"))
			}
			folder := writeOneFile(t, cmp.Or(test.tool, planner.GolangMigrate), test.sql)
			network := clustertest.NewNetwork(t, ownerURL, 70*time.Millisecond)

			stopTraffic := startTraffic(t, adminURL, test.application)
			report, err := runMigrations(t, network.URL+test.urlOptions, 1, folder, planAllUp)
			applicationErrs := stopTraffic()

			if err != nil || len(applicationErrs) > 0 || report.Deadlocks > 0 {
				t.Errorf("got %v, %d deadlocks and the application's errors %v, want none",
					err, report.Deadlocks, applicationErrs)
			}
			t.Log(strings.Join(report.Notes, " "))
		})
	}
}
