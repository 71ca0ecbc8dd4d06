package endtoend

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"

	"github.com/jackc/pgx/v5"
)

// crashCase is a database during whose migration the only replica is killed.
type crashCase struct {
	tool, at string // the step; "marked>alone" means the first "alone" after "marked"
	always   bool   // false if it only runs when many kills are requested
	shop     programtest.Shop
}

func (w crashCase) name() string {
	return w.tool[:1] + "-" + strings.NewReplacer(">", "-").Replace(w.at)
}

// migrationCrashes are all steps of a migration with three files, the second of which cannot run in a transaction. The tests
// of ops/migrate/apply kill at each step. These tests kill the whole program, by default at two steps after which a part of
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

// whatStands returns one letter for each existing object that the files create.
const whatStands = `SELECT concat((SELECT 'l' WHERE to_regclass('labels') IS NOT NULL), (SELECT 's' WHERE to_regclass('shelves') IS NOT NULL), (SELECT 'r' WHERE to_regclass('racks') IS NOT NULL),
	(SELECT 'i' FROM pg_index WHERE indexrelid = to_regclass('labels_id') AND indisvalid), (SELECT 'b' WHERE to_regclass('bins') IS NOT NULL), (SELECT 'L' WHERE to_regclass('lasts') IS NOT NULL))`

// truths are the allowed texts of status for each combination of existing objects.
var truths = map[string]string{
	"":       `^Nothing applied yet \(.*\): 0 applied, 3 pending\.$`,
	"ls":     `: 1 applied, 2 pending\.$|: 1 applied, 1 pending\. It failed in its first statement. To run it again$`,
	"lsr":    `: 1 applied, 1 pending\. The first of its 3 statements was applied. To run the rest$`,
	"lsri":   `: 1 applied, 1 pending\. The first (2 )?of its 3 statements (was|were) applied. To run the rest$`,
	"lsrib":  `: 2 applied, 1 pending\.$|: 1 applied, 1 pending\. All of its statements were applied. To correct the history$`,
	"lsribL": `: 3 applied, 0 pending\.$`,
}

// TestCrashInMigrations kills the only replica at each step of a migration. Afterwards, status shows what exists, the
// request claims no more than that, nothing is left behind, and the migration can be completed.
func TestCrashInMigrations(t *testing.T) {
	t.Parallel()
	migrationCrashes := slices.DeleteFunc(slices.Clone(migrationCrashes), func(w crashCase) bool { return !w.always && !everyStep() })
	for n := range min(environments, len(migrationCrashes)) {
		t.Run(fmt.Sprintf("environment %d", n+1), func(t *testing.T) {
			t.Parallel()
			var here []crashCase
			for i := n; i < len(migrationCrashes); i += environments {
				here = append(here, migrationCrashes[i])
			}
			h := newEnvironment(t)
			h.settle(t, here)
			for _, w := range here {
				h.crash(t, w)
			}
			for _, left := range h.leftBehind(t) {
				t.Error(left)
			}
		})
	}
}

// settle creates the databases, the folders and their configuration.
func (h *crashEnvironment) settle(t *testing.T, here []crashCase) {
	t.Helper()
	cfg, err := os.ReadFile("testdata/crash_migrate.yml")
	if err != nil {
		t.Fatal(err)
	}
	for i := range here {
		w := &here[i]
		w.shop = programtest.NewPrismaShop(t, h.world.databases)
		if err := os.RemoveAll(filepath.Join(w.shop.Dir, "20260101000000_carts")); err != nil {
			t.Fatal(err)
		}
		for name, sql := range crashFiles {
			w.shop.WriteFile(t, name+map[string]string{"golang-migrate": ".up.sql", "prisma": "/migration.sql", "supabase": ".sql"}[w.tool], sql)
		}
		cfg = fmt.Appendf(cfg, "  - {name: %s, environment: staging, url: %q, migrations: {tool: %s, dir: %q}}\n", w.name(), w.shop.URL, w.tool, w.shop.Dir)
	}
	h.file = filepath.Join(t.TempDir(), "dbbot.yml")
	if err := os.WriteFile(h.file, cfg, 0o600); err != nil {
		t.Fatal(err)
	}
}

func (h *crashEnvironment) crash(t *testing.T, w crashCase) {
	t.Helper()
	state, shop := h.look(t), clustertest.Connect(t, w.shop.URL)
	doomed := h.start(w.at)
	first := h.migrates(t, state, w, 0)
	h.until("the replica is killed at "+w.at, func() bool { return !doomed.lives() })
	heir := h.start("")
	ended := h.ends(t, state, first)
	stands := asked(t, shop, whatStands)
	said := h.statusOf(t, w)
	if want, known := truths[stands]; !known || !regexp.MustCompile(want).MatchString(said) {
		t.Errorf("%s: %q stands, and status says: %s", w.name(), stands, said)
	}
	if want := map[string]string{"": "failed", "lsribL": "succeeded"}[stands]; ended != want && (want != "" || ended != "interrupted") {
		t.Errorf("%s: %q stands, and the request %s", w.name(), stands, ended)
	}
	if stands != "lsribL" {
		if again := h.ends(t, state, h.migrates(t, state, w, first)); again != "succeeded" {
			t.Errorf("%s: brought to its end, it %s: %s", w.name(), again, tail(h.log.String(), 5))
		}
	}
	if all, said := asked(t, shop, whatStands), h.statusOf(t, w); all != "lsribL" || !strings.HasSuffix(said, ": 3 applied, 0 pending.") {
		t.Errorf("%s: in the end %q stands, and status says: %s", w.name(), all, said)
	}
	heir.stop()
	t.Logf("killed at %-20s of %-14s the request %-11s stands: %s", w.at, w.tool, ended, stands)
}

func (h *crashEnvironment) migrates(t *testing.T, state *pgx.Conn, w crashCase, behind int64) (id int64) {
	t.Helper()
	return h.asks(t, state, "migrate up "+w.name(), behind)
}

// asks types a command until there is a request with an id higher than behind, and returns that id.
func (h *crashEnvironment) asks(t *testing.T, state *pgx.Conn, words string, behind int64) (id int64) {
	t.Helper()
	database := words[strings.LastIndex(words, " ")+1:]
	found := func() bool {
		return state.QueryRow(t.Context(), "SELECT id FROM dbbot.requests WHERE database = $1 AND id > $2", database, behind).Scan(&id) == nil
	}
	h.until("a request to "+words, func() bool {
		if found() {
			return true
		}
		ctx, cancel := context.WithTimeout(t.Context(), truth)
		defer cancel()
		_, _ = h.space.Slash(ctx, "U0ANA", where, "/db "+words) // the state database shows the result
		for range 200 {
			if found() {
				return true
			}
			ops.Sleep(t.Context(), 10*time.Millisecond)
		}
		return false
	})
	return id
}

func (h *crashEnvironment) ends(t *testing.T, state *pgx.Conn, id int64) (ended string) {
	t.Helper()
	h.until(fmt.Sprintf("request %d is over", id), func() bool {
		err := state.QueryRow(t.Context(), "SELECT state FROM dbbot.requests WHERE id = $1", id).Scan(&ended)
		return err == nil && over.MatchString(ended)
	})
	return ended
}

// statusOf returns the progress and the interrupted migration from `dbbot ask status`.
func (h *crashEnvironment) statusOf(t *testing.T, w crashCase) string {
	t.Helper()
	var out, errs strings.Builder
	if code := programtest.Program.Run(context.WithoutCancel(t.Context()), []string{"ask", "--config", h.file, "migrate status " + w.name()}, h.world.env, &out, &errs); code == 2 {
		t.Fatalf("%d: %s%s", code, &out, &errs)
	}
	var said []string
	for line := range strings.Lines(out.String()) {
		if line = strings.TrimSpace(line); strings.Contains(line, " applied, ") {
			said = append(said, line)
		} else if before, _, goesOn := strings.Cut(line, ": /db migrate up 1 "); goesOn {
			said = append(said, before)
		}
	}
	return strings.Join(said, " ")
}

func asked(t *testing.T, conn *pgx.Conn, sql string) (text string) {
	t.Helper()
	if err := conn.QueryRow(t.Context(), sql).Scan(&text); err != nil {
		t.Fatal(err)
	}
	return text
}
