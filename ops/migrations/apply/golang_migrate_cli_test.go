package apply

import (
	"net/url"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// requireCLI is the path of golang-migrate's own program, built from the module version in go.mod:
//
//	go build -tags pgx5 -o $GOLANG_MIGRATE github.com/golang-migrate/migrate/v4/cmd/migrate
func requireCLI(tb testing.TB) string {
	tb.Helper()
	program := os.Getenv("GOLANG_MIGRATE")
	if program == "" {
		tb.Skip("GOLANG_MIGRATE does not say where golang-migrate's program is (.ci/run builds it)")
	}
	return program
}

// runCLI runs the program with arguments, and returns its output.
func runCLI(tb testing.TB, database string, f planner.Folder, words ...string) (string, error) {
	tb.Helper()
	out, err := newCLICommand(tb, database, f, words...).CombinedOutput()
	return string(out), err
}

func newCLICommand(tb testing.TB, database string, f planner.Folder, words ...string) *exec.Cmd {
	tb.Helper()
	u, err := url.Parse(database)
	if err != nil {
		tb.Fatal(err)
	}
	u.Scheme = "pgx5"
	return exec.CommandContext(tb.Context(), requireCLI(tb), append([]string{"-path", f.Dir, "-database", u.String()}, words...)...)
}

// cliAction is one action, as the program's arguments.
type cliAction struct {
	arguments string
	fails     bool
}

// cliActions cause every state that golang-migrate's table can have. The failing files have committed something before, so
// that dbbot leaves a dirty state, too. Another test covers failures that leave nothing.
var cliActions = []cliAction{
	{"up 1", false},
	{"up 2", false},
	{"down 1", false},
	{"goto 3", false},
	{"goto 1", false},
	{"up", true}, // migration 4 fails
	{"up", true}, // dirty
	{"force 3", false},
	{"down 2", true}, // the down migration of 2 fails
	{"goto 3", true}, // dirty
	{"force 1", false},
	{"down 1", true}, // the down migration of the first one fails: version -1
	{"up", true},     // dirty, before the first
	{"force -1", false},
}

var cliActionFiles = fileContents{
	"1_a.up.sql": "CREATE TABLE IF NOT EXISTS a (x int);", "1_a.down.sql": "CREATE TABLE gone_a (); COMMIT; SELECT 1 / 0;",
	"2_b.up.sql": "ALTER TABLE a ADD IF NOT EXISTS y text DEFAULT 'b';", "2_b.down.sql": "ALTER TABLE a DROP y; COMMIT; SELECT 1 / (to_regclass('half') IS NULL)::int;",
	"3_c.up.sql": "CREATE INDEX CONCURRENTLY IF NOT EXISTS by_x ON a (x);", "3_c.down.sql": "DROP INDEX CONCURRENTLY by_x;",
	"4_d.up.sql": "CREATE TABLE half (); COMMIT; SELECT 1 / 0;",
}

// runWithCLI and runWithDbbot run the same action, as far as each of them can.
func runWithCLI(tb testing.TB, database string, f planner.Folder, words []string, _ int64) error {
	tb.Helper()
	if words[0] == "force" {
		words = []string{"force", "--", words[1]} // without "--", -1 would be an option
	}
	_, err := runCLI(tb, database, f, words...)
	return err
}

func runWithDbbot(tb testing.TB, database string, f planner.Folder, words []string, request int64) error {
	tb.Helper()
	c := openConn(tb, database, f.Tool, request)
	defer c.Close()
	set, err := f.Load()
	if err != nil {
		return err
	}
	j, err := c.ReadHistory(tb.Context())
	if err != nil {
		return err
	}
	if err := c.Lock(tb.Context(), ignoreWaitReport); err != nil {
		return err
	}
	steps, err := planFromArguments(set.CompareWith(j), words)
	switch {
	case err != nil:
		return err
	case words[0] == "force":
		return c.ForceVersion(tb.Context(), strings.TrimPrefix(words[1], "-1"))
	}
	_, err = c.Run(tb.Context(), ParseSteps(steps), func(string, int64, int64) {})
	return err
}

// planFromArguments translates the program's arguments for dbbot.
func planFromArguments(v planner.Status, words []string) ([]planner.Step, error) {
	number := 0
	if len(words) > 1 {
		number = int(words[1][0] - '0')
	}
	switch words[0] {
	case "up":
		return v.PlanUp(number, "")
	case "down":
		return v.PlanDown(number)
	case "goto":
		return v.PlanGoto(words[1])
	}
	return nil, nil
}

// databaseStateSQL returns the content of golang-migrate's table, and the other tables of the database.
const databaseStateSQL = `SELECT concat_ws(E'\n', (SELECT string_agg(to_jsonb(m)::text, ' ') FROM schema_migrations m),
	(SELECT string_agg(format('%s.%s %s %s', c.relname, a.attname, format_type(a.atttypid, a.atttypmod), i.indisvalid), ', ' ORDER BY c.relname, a.attname)
		FROM pg_class c LEFT JOIN pg_attribute a ON a.attrelid = c.oid AND a.attnum > 0 AND NOT a.attisdropped LEFT JOIN pg_index i ON i.indexrelid = c.oid
		WHERE c.relnamespace = 'public'::regnamespace AND c.relname NOT LIKE 'dbbot%'))`

// TestAlternatingWithGolangMigrateCLIGivesSameDatabase runs the same actions four times: with the command line alone, with dbbot alone,
// and alternating, with either one first. After each action the databases must be equal.
func TestAlternatingWithGolangMigrateCLIGivesSameDatabase(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	requireCLI(t)
	type runner func(testing.TB, string, planner.Folder, []string, int64) error
	f := writeFolder(t, planner.GolangMigrate, cliActionFiles)
	var alone []string
	for _, order := range [][]runner{{runWithCLI}, {runWithDbbot}, {runWithCLI, runWithDbbot}, {runWithDbbot, runWithCLI}} {
		database := clustertest.NewDatabase(t)
		for n, do := range cliActions {
			err := order[n%len(order)](t, database, f, strings.Fields(do.arguments), int64(n+1))
			if (err != nil) != do.fails {
				t.Fatalf("%s, turn %d of %d runners: %v, want failure = %t", do.arguments, n, len(order), err, do.fails)
			}
			now := clustertest.QueryText(t, database, databaseStateSQL)
			if len(alone) <= n {
				alone = append(alone, now)
			} else if now != alone[n] {
				t.Errorf("%s, turn %d of %d runners: got %s\nwant as with the command line alone %s",
					do.arguments, n, len(order), now, alone[n])
			}
		}
		waitUntilUnlocked(t, database)
	}
	if !strings.HasPrefix(alone[12], `{"dirty": true, "version": -1}`) || !strings.HasPrefix(alone[5], `{"dirty": true, "version": 4}`) {
		t.Errorf("states = %q, want dirty versions 4 and -1 among them", alone) // proves that the test compares the expected states
	}
}

// If a file fails and nothing of it remains, golang-migrate's table stays dirty, and dbbot resets it. This is the only
// case in which dbbot leaves another table than the tool. The tool can continue from there.
func TestRolledBackFailureLeavesHistoryCleanForGolangMigrateCLI(t *testing.T) {
	t.Parallel()
	bad := fileContents{"1_a.up.sql": "CREATE TABLE a ();", "2_b.up.sql": "CREATE TABLE b (); SELECT 1 / 0;"}
	f := writeFolder(t, planner.GolangMigrate, bad)
	theirs, ours := clustertest.NewDatabase(t), clustertest.NewDatabase(t)
	if out, err := runCLI(t, theirs, f, "up"); err == nil || readVersion(t, theirs) != "2 dirty" {
		t.Fatalf("got %s, %v at %s, want an error at 2 dirty", out, err, readVersion(t, theirs))
	}
	if _, err := runMigrations(t, ours, 1, f, planAllUp); err == nil || readVersion(t, ours) != "1" {
		t.Fatalf("got %v at %s, want an error at 1", err, readVersion(t, ours))
	}
	corrected := writeFolder(t, planner.GolangMigrate, fileContents{"1_a.up.sql": bad["1_a.up.sql"], "2_b.up.sql": "CREATE TABLE b ();"})
	if out, err := runCLI(t, ours, corrected, "up"); err != nil || readVersion(t, ours) != "2" {
		t.Errorf("got %s, %v, want version 2", out, err)
	}
	if out, err := runCLI(t, ours, corrected, "version"); err != nil || strings.TrimSpace(out) != "2" {
		t.Errorf("got %s, %v, want version 2", out, err)
	}
}

// While a file of the command line runs, dbbot finds its lock and names it. In the reverse case the command line waits.
func TestGolangMigrateCLIAndDbbotNeverMigrateConcurrently(t *testing.T) {
	t.Parallel()
	database := clustertest.NewDatabase(t)
	clustertest.Exec(t, database, "CREATE TABLE gate ()")
	f := writeFolder(t, planner.GolangMigrate, fileContents{"1_a.up.sql": "LOCK TABLE gate; CREATE TABLE a ();", "2_b.up.sql": "CREATE TABLE b ();"})
	gate := clustertest.Connect(t, database)
	if _, err := gate.Exec(t.Context(), "BEGIN; LOCK TABLE gate"); err != nil {
		t.Fatal(err)
	}
	first := newCLICommand(t, database, f, "up", "1")
	if err := first.Start(); err != nil {
		t.Fatal(err)
	}
	waitForBlockedSession(t, database, "gate")
	c := openConn(t, database, f.Tool, 1)
	c.migrationLockTimeout = 100 * time.Millisecond
	if err := c.Lock(t.Context(), ignoreWaitReport); err == nil || !strings.Contains(err.Error(), "Another migration is running in orders: session ") {
		t.Errorf("got %v, want an error about the running migration", err)
	}
	if _, err := gate.Exec(t.Context(), "COMMIT"); err != nil {
		t.Fatal(err)
	}
	if err := first.Wait(); err != nil {
		t.Fatal(err)
	}
	if err := c.Lock(t.Context(), ignoreWaitReport); err != nil {
		t.Fatal(formatErrorChain(err))
	}
	second := newCLICommand(t, database, f, "up")
	if err := second.Start(); err != nil {
		t.Fatal(err)
	}
	waitForLockWaiters(t, database, 1)
	report, err := c.Run(t.Context(), planSteps(t, c, f, planAllUp), func(string, int64, int64) {})
	if err != nil || len(report.FinishedSteps) != 1 {
		t.Errorf("got %+v, %v, want one finished step", report, err)
	}
	c.Close()
	if err := second.Wait(); err != nil { // "no change" is no error for the command line
		t.Errorf("the command line returned %v, want no error", err)
	}
	if got := readVersion(t, database); got != "2" {
		t.Errorf("history = %s, want 2", got)
	}
}

// waitForBlockedSession waits until a session waits for a table.
func waitForBlockedSession(t *testing.T, database, table string) {
	t.Helper()
	clustertest.WaitUntil(t, "somebody waits for "+table, func() bool {
		return clustertest.QueryText(t, database, "SELECT count(*)::text FROM pg_locks WHERE relation = '"+table+"'::regclass AND NOT granted") == "1"
	})
}
