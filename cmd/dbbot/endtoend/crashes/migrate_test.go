package crashes

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/cmd/dbbot/endtoend/worldtest"
	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"

	"github.com/jackc/pgx/v5"
)

// crashCase is a database during whose migration the only instance is killed.
type crashCase struct {
	tool, at string // the step; "marked>alone" means the first "alone" after "marked"
	always   bool   // false if it only runs when many kills are requested
	shop     programtest.Shop
}

func (c crashCase) name() string {
	return c.tool[:1] + "-" + strings.NewReplacer(">", "-", " ", "-").Replace(c.at)
}

// migrationCrashes are all steps of a migration with three files, the second of which cannot run in a transaction. The tests
// of ops/migrations/apply kill at each step. These tests kill the whole program, by default at two steps after which a part of
// the migration is complete.
var migrationCrashes = []crashCase{
	{tool: "golang-migrate", at: "begun"},
	{tool: "golang-migrate", at: "begun>statement"},
	{tool: "golang-migrate", at: "written"},
	{tool: "golang-migrate", at: "written>committed"},
	{tool: "golang-migrate", at: "migrated"},
	{tool: "golang-migrate", at: "marked"},
	{tool: "golang-migrate", at: "marked>statement", always: true},
	{tool: "golang-migrate", at: "alone"},
	{tool: "golang-migrate", at: "outside"},
	{tool: "prisma", at: "written>committed"},
	{tool: "prisma", at: "marked"},
	{tool: "prisma", at: "alone", always: true},
	{tool: "prisma", at: "outside"},
	{tool: "supabase", at: "written>committed"},
	{tool: "supabase", at: "marked"},
	{tool: "supabase", at: "alone"},
	{tool: "supabase", at: "outside"},
}

var crashFiles = map[string]string{
	"1_labels": "CREATE TABLE labels (id int);\nCREATE TABLE shelves (id int);",
	"2_index":  "CREATE TABLE racks (id int);\nCREATE INDEX CONCURRENTLY labels_id ON labels (id);\nCREATE TABLE bins (id int);",
	"3_last":   "CREATE TABLE lasts (id int);",
}

// existingObjectsSQL returns one letter for each existing object that the files create.
const existingObjectsSQL = `SELECT concat((SELECT 'l' WHERE to_regclass('labels') IS NOT NULL), (SELECT 's' WHERE to_regclass('shelves') IS NOT NULL), (SELECT 'r' WHERE to_regclass('racks') IS NOT NULL),
	(SELECT 'i' FROM pg_index WHERE indexrelid = to_regclass('labels_id') AND indisvalid), (SELECT 'b' WHERE to_regclass('bins') IS NOT NULL), (SELECT 'L' WHERE to_regclass('lasts') IS NOT NULL))`

// allowedStatuses are the allowed texts of status for each combination of existing objects.
var allowedStatuses = map[string]string{
	"":       `^Nothing applied yet \(.*\): 0 applied, 3 pending\.$`,
	"ls":     `: 1 applied, 2 pending\.$|: 1 applied, 1 pending\. It failed in its first statement. To run it again$`,
	"lsr":    `: 1 applied, 1 pending\. The first of its 3 statements was applied. To run the rest$`,
	"lsri":   `: 1 applied, 1 pending\. The first (2 )?of its 3 statements (was|were) applied. To run the rest$`,
	"lsrib":  `: 2 applied, 1 pending\.$|: 1 applied, 1 pending\. All of its statements were applied. To correct the history$`,
	"lsribL": `: 3 applied, 0 pending\.$`,
}

// TestCrashDuringMigrationLeavesTrueStatusAndCanBeResumed kills the only instance at each step of a migration. Afterwards, status shows what exists, the
// request claims no more than that, nothing is left behind, and the migration can be completed.
func TestCrashDuringMigrationLeavesTrueStatusAndCanBeResumed(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	migrationCrashes := slices.DeleteFunc(slices.Clone(migrationCrashes), func(w crashCase) bool { return !w.always && !wantsEveryStep() })
	for n := range min(environmentCount, len(migrationCrashes)) {
		t.Run(fmt.Sprintf("environment %d", n+1), func(t *testing.T) {
			t.Parallel()
			var here []crashCase
			for i := n; i < len(migrationCrashes); i += environmentCount {
				here = append(here, migrationCrashes[i])
			}
			h := newCrashEnvironment(t)
			h.createCaseDatabases(t, here)
			for _, w := range here {
				h.crashDuringMigration(t, w)
			}
			for _, left := range h.findLeftovers(t) {
				t.Error(left)
			}
		})
	}
}

// createCaseDatabases creates the databases, the folders and their configuration.
func (c *crashEnvironment) createCaseDatabases(t *testing.T, here []crashCase) {
	t.Helper()
	cfg, err := os.ReadFile("testdata/crash_migrate.yml")
	if err != nil {
		t.Fatal(err)
	}
	for i := range here {
		w := &here[i]
		w.shop = programtest.NewPrismaShop(t, c.world.Databases)
		if err := os.RemoveAll(filepath.Join(w.shop.Dir, "20260101000000_carts")); err != nil {
			t.Fatal(err)
		}
		for name, sql := range crashFiles {
			w.shop.WriteFile(t, name+map[string]string{"golang-migrate": ".up.sql", "prisma": "/migration.sql", "supabase": ".sql"}[w.tool], sql)
		}
		const format = "  - {name: %s, environment: staging, url: %q, " +
			"migrations: {tool: %s, dir: %q, rehearse: false}}\n"
		cfg = fmt.Appendf(cfg, format, w.name(), w.shop.URL, w.tool, w.shop.Dir)
	}
	c.file = filepath.Join(t.TempDir(), "dbbot.yml")
	if err := os.WriteFile(c.file, cfg, 0o600); err != nil {
		t.Fatal(err)
	}
}

func (c *crashEnvironment) crashDuringMigration(t *testing.T, w crashCase) {
	t.Helper()
	state, shop := c.connectToState(t), clustertest.Connect(t, w.shop.URL)
	crashing := c.startInstance(w.at)
	first := c.requestMigration(t, state, w, 0)
	c.waitUntil("the instance is killed at "+w.at, func() bool { return !crashing.IsRunning() })
	successor := c.startInstance("")
	ended := c.waitForEnd(t, state, first)
	existing := worldtest.QueryText(t, shop, existingObjectsSQL)
	text := c.readMigrationStatus(t, w)
	if want, known := allowedStatuses[existing]; !known || !regexp.MustCompile(want).MatchString(text) {
		t.Errorf("%s: objects %q exist, status = %s, want %s", w.name(), existing, text, want)
	}
	if want := map[string]string{"": "failed", "lsribL": "succeeded"}[existing]; ended != want && (want != "" || ended != "interrupted") {
		t.Errorf("%s: objects %q exist, state = %s, want %s", w.name(), existing, ended, cmp.Or(want, "interrupted"))
	}
	if existing != "lsribL" {
		if again := c.waitForEnd(t, state, c.requestMigration(t, state, w, first)); again != "succeeded" {
			t.Errorf("%s: state of the resumed migration = %s, want succeeded: %s",
				w.name(), again, worldtest.LastLines(c.log.String(), 5))
		}
	}
	all, text := worldtest.QueryText(t, shop, existingObjectsSQL), c.readMigrationStatus(t, w)
	if all != "lsribL" || !strings.HasSuffix(text, ": 3 applied, 0 pending.") {
		t.Errorf("%s: objects %q exist, status = %s, want all 3 migrations applied", w.name(), all, text)
	}
	successor.Stop()
	t.Logf("killed at %-20s of %-14s the request %-11s stands: %s", w.at, w.tool, ended, existing)
}

func (c *crashEnvironment) requestMigration(t *testing.T, state *pgx.Conn, w crashCase, afterID int64) (id int64) {
	t.Helper()
	return c.requestChange(t, state, "migrate up "+w.name(), afterID)
}

// requestChange types a command until there is a request with an id higher than afterID, and returns that id.
func (c *crashEnvironment) requestChange(t *testing.T, state *pgx.Conn, words string, afterID int64) (id int64) {
	t.Helper()
	database := words[strings.LastIndex(words, " ")+1:]
	found := func() bool {
		return state.QueryRow(t.Context(), "SELECT id FROM dbbot.requests WHERE database = $1 AND id > $2", database, afterID).Scan(&id) == nil
	}
	c.waitUntil("a request to "+words, func() bool {
		if found() {
			return true
		}
		ctx, cancel := context.WithTimeout(t.Context(), recoveryTimeout)
		defer cancel()
		_, _ = c.space.Slash(ctx, "U0ANA", worldtest.OrdersChannel, "/db "+words) // the state database shows the result
		return clustertest.Poll(t.Context(), 2*time.Second, found)
	})
	return id
}

func (c *crashEnvironment) waitForEnd(t *testing.T, state *pgx.Conn, id int64) (ended string) {
	t.Helper()
	c.waitUntil(fmt.Sprintf("request %d is over", id), func() bool {
		err := state.QueryRow(t.Context(), "SELECT state FROM dbbot.requests WHERE id = $1", id).Scan(&ended)
		return err == nil && finalStatePattern.MatchString(ended)
	})
	return ended
}

// readMigrationStatus returns the progress and the interrupted migration from `dbbot ask status`.
func (c *crashEnvironment) readMigrationStatus(t *testing.T, w crashCase) string {
	t.Helper()
	var out, errs strings.Builder
	code := programtest.Program.Run(context.WithoutCancel(t.Context()),
		[]string{"ask", "--config", c.file, "migrate status " + w.name()}, c.world.LookupEnv, &out, &errs)
	if code == 2 {
		t.Fatalf("migrate status: exit %d, want 0 or 1: %s%s", code, &out, &errs)
	}
	var text []string
	for line := range strings.Lines(out.String()) {
		if line = strings.TrimSpace(line); strings.Contains(line, " applied, ") {
			text = append(text, line)
		} else if before, _, goesOn := strings.Cut(line, ": /db migrate up 1 "); goesOn {
			text = append(text, before)
		}
	}
	return strings.Join(text, " ")
}
