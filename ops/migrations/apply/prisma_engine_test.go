package apply

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// prismaEngine is Prisma's own migration engine in a Node process. .ci/npm/prisma/engine.mjs documents its input.
type prismaEngine struct {
	in  io.Writer
	out *bufio.Scanner
}

// engineResponse is the engine's answer.
type engineResponse struct {
	Error, Message string
	Applied        []string `json:"appliedMigrationNames"`
	Edited         []string `json:"editedMigrationNames"`
	Failed         []string `json:"failedMigrationNames"`
	History        *struct {
		Diagnostic string
		Unapplied  []string `json:"unappliedMigrationNames"`
		Unknown    []string `json:"unpersistedMigrationNames"`
	}
}

func startEngine(tb testing.TB) *prismaEngine {
	tb.Helper()
	program := os.Getenv("PRISMA_ENGINE")
	if program == "" {
		tb.Skip("PRISMA_ENGINE does not say where .ci/npm/prisma/engine.mjs is (.ci/run installs what it needs)")
	}
	testkit.TrackFolders(tb, filepath.Dir(program))

	cmd := exec.Command("node", program)
	in, err := cmd.StdinPipe()
	if err != nil {
		tb.Fatal(err)
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		tb.Fatal(err)
	}
	cmd.Stderr = os.Stderr
	if err := cmd.Start(); err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() { _ = in.Close(); _ = cmd.Wait() })
	e := &prismaEngine{in: in, out: bufio.NewScanner(out)}
	e.out.Buffer(nil, 1<<20)
	return e
}

// runAction runs one action: deploy, status, applied or rolled-back.
func (p *prismaEngine) runAction(tb testing.TB, database string, f planner.Folder, what, name string) engineResponse {
	tb.Helper()
	request, _ := json.Marshal(map[string]string{"do": what, "url": database, "dir": f.Dir, "name": name})
	if _, err := fmt.Fprintf(p.in, "%s\n", request); err != nil || !p.out.Scan() {
		tb.Fatalf("the engine did not answer: %v", err)
	}
	var answer engineResponse
	if err := json.Unmarshal(p.out.Bytes(), &answer); err != nil {
		tb.Fatalf("parsing the engine's answer failed with %v: %s", err, p.out.Bytes())
	}
	return answer
}

// prismaAction is one action. name is the migration for a resolve.
type prismaAction struct {
	command, name string
	fails         bool
}

// prismaActions cause every state that Prisma's table can have. The failing file has committed something before, for the
// same reason as in turns.
var prismaActions = []prismaAction{
	{"deploy", "", true}, // migration 3 fails
	{"deploy", "", true}, // P3009
	{"rolled-back", "3_c", false},
	{"rolled-back", "1_a", true}, // refused, because this migration did not fail
	{"deploy", "", true},         // migration 3 runs again
	{"applied", "3_c", false},
	{"deploy", "", false}, // migration 4 runs
	{"applied", "2_b", true},
	{"applied", "9_gone", true},
	{"deploy", "", false},
}

var prismaActionFiles = fileContents{
	"migration_lock.toml": "provider = \"postgresql\"\n",
	"1_a/migration.sql":   "CREATE TABLE a (x int);\r\nCREATE FUNCTION f() RETURNS int LANGUAGE sql AS $$ SELECT 1; $$;\r\n",
	"2_b/migration.sql":   "-- This is an empty migration.",
	"3_c/migration.sql":   "CREATE TABLE IF NOT EXISTS half (); COMMIT; SELECT 1 / 0;",
	"4_d/migration.sql":   "CREATE INDEX CONCURRENTLY by_x ON a (x);",
}

func (p *prismaEngine) runWithEngine(tb testing.TB, database string, f planner.Folder, turn prismaAction, _ int64) bool {
	answer := p.runAction(tb, database, f, turn.command, turn.name)
	return answer.Message == ""
}

func (p *prismaEngine) runWithDbbot(tb testing.TB, database string, f planner.Folder, turn prismaAction, request int64) bool {
	tb.Helper()
	set, err := f.Load()
	if err != nil {
		tb.Fatal(err)
	}
	v := set.CompareWith(readHistory(tb, database, f.Tool))
	if turn.command == "deploy" {
		if len(v.Pending) == 0 {
			return true // the engine accepts that
		}
		if _, err := v.PlanUp(0, ""); err != nil {
			return false
		}
		_, err := runMigrations(tb, database, request, f, planAllUp)
		return err == nil
	}
	m, err := v.PlanMarkAppliedOrRolledBack(turn.name, turn.command == "applied")
	if err != nil {
		return false
	}
	c := openLocked(tb, database, f.Tool)
	defer c.Close()
	return c.MarkAppliedOrRolledBack(tb.Context(), m, turn.command == "applied") == nil
}

// prismaHistorySQL returns the content of _prisma_migrations without ids and times. It shows whether a time is set, the
// order in which the rows began, and whether there is an error text.
const prismaHistorySQL = `SELECT coalesce(string_agg(concat_ws(' ', migration_name, checksum, length(id), applied_steps_count, 'began', finished_at >= started_at, finished_at = started_at AND applied_steps_count = 0,
	'undone', rolled_back_at IS NOT NULL, 'logs', logs IS NULL, logs = ''), E'\n' ORDER BY started_at), 'none') FROM _prisma_migrations`

// The test runs the same actions four times: with the engine, with dbbot, and alternating with either one first. It
// compares the engine's status each time.
func TestAlternatingWithPrismaEngineGivesSameHistory(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	e := startEngine(t)
	type runner func(testing.TB, string, planner.Folder, prismaAction, int64) bool
	f := writeFolder(t, planner.Prisma, prismaActionFiles)
	var alone []string
	for _, order := range [][]runner{{e.runWithEngine}, {e.runWithDbbot}, {e.runWithEngine, e.runWithDbbot}, {e.runWithDbbot, e.runWithEngine}} {
		database := clustertest.NewDatabase(t)
		for n, do := range prismaActions {
			if good := order[n%len(order)](t, database, f, do, int64(n+1)); good == do.fails {
				t.Fatalf("%+v, turn %d of %d runners: succeeded = %v, want %v", do, n, len(order), good, !do.fails)
			}
			now := clustertest.QueryText(t, database, prismaHistorySQL)
			if len(alone) <= n {
				alone = append(alone, now)
			} else if now != alone[n] {
				t.Errorf("%+v, turn %d of %d runners: got\n%s\nwant as with the engine alone\n%s",
					do, n, len(order), now, alone[n])
			}
			e.assertSameStatus(t, database, f)
		}
	}
	if last := alone[len(alone)-1]; strings.Count(last, "\n") != 5 {
		t.Errorf("final table = %s, want six rows", last)
	}
}

// assertSameStatus compares the status of a database according to the engine and to dbbot.
func (p *prismaEngine) assertSameStatus(t *testing.T, database string, f planner.Folder) {
	t.Helper()
	set, err := f.Load()
	if err != nil {
		t.Fatal(err)
	}
	v, status := set.CompareWith(readHistory(t, database, f.Tool)), p.runAction(t, database, f, "status", "")
	var unapplied, unknown []string
	if status.History != nil {
		unapplied, unknown = status.History.Unapplied, status.History.Unknown
	}
	for what, pair := range map[string][2][]string{"pending": {planner.Names(v.Pending), unapplied}, "broken": {v.Failed, status.Failed}, "edited": {v.Edited, status.Edited}, "unknown": {v.MissingFromFolder, unknown}} {
		if !slices.Equal(pair[0], pair[1]) {
			t.Errorf("%s: got %q, want the engine's %q", what, pair[0], pair[1])
		}
	}
}
