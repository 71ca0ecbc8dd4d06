package apply

import (
	"context"
	"encoding/json"
	"os"
	"os/exec"
	"reflect"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// childTaskVariable is the environment variable that makes this test binary a process which migrates, and is killed at a crash
// point.
const childTaskVariable = "DBBOT_TEST_APPLY"

type childTask struct {
	URL, Dir, Step string
	Tool           planner.Tool
	At             int // how often the process reaches the crash point until it dies
}

// runChildTask runs a whole folder as request 1, and ends itself at the given crash point, as kill -9 does.
func runChildTask(text string) {
	var task childTask
	if err := json.Unmarshal([]byte(text), &task); err != nil {
		panic(err)
	}
	ctx := ops.WithCrashPoints(context.Background(), func(step string) {
		if step != task.Step {
			return
		}
		if task.At--; task.At == 0 {
			_ = syscall.Kill(os.Getpid(), syscall.SIGKILL)
			select {}
		}
	})
	c, err := Open(ctx, testOptions(task.URL, task.Tool, 1))
	panicOnError(err)
	set, err := planner.Folder{Tool: task.Tool, Dir: task.Dir}.Load()
	panicOnError(err)
	j, err := c.ReadHistory(ctx)
	panicOnError(err)
	steps, err := set.CompareWith(j).PlanUp(0, "")
	panicOnError(err)
	panicOnError(c.Lock(ctx, ignoreWaitReport))
	_, err = c.Run(ctx, ParseSteps(steps), func(string, int64, int64) {})
	panicOnError(err)
}

func panicOnError(err error) {
	if err != nil {
		panic(formatErrorChain(err))
	}
}

func TestMigrationRunKilledAtAnyCrashPointIsInspectedAndResumed(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	golang := fileContents{"0001_first.up.sql": createOrdersSQL, "0002_next.up.sql": "CREATE TABLE a (); CREATE TABLE b ();"}
	outside := fileContents{"0001_first.up.sql": createOrdersSQL, "0002_next.up.sql": "CREATE TABLE a (); CREATE INDEX CONCURRENTLY by_total ON orders (total); CREATE TABLE b ();"}
	written := fileContents{"0001_first.up.sql": createOrdersSQL, "0002_next.up.sql": "BEGIN; CREATE TABLE a (); CREATE TABLE b (); COMMIT;"}
	prisma := fileContents{"1_first/migration.sql": createOrdersSQL, "2_next/migration.sql": outside["0002_next.up.sql"]}
	supabase := fileContents{"1_first.sql": createOrdersSQL, "2_next.sql": outside["0002_next.up.sql"]}
	for _, test := range []struct {
		step            string
		at              int
		folder          fileContents
		wantOutcome     Outcome
		wantInterrupted *InterruptedStep
		tables          string
		state           string
	}{
		{"begun", 1, golang, NoStepDone, nil, "0", "none"},
		{"statement", 1, golang, NoStepDone, nil, "0", "none"},
		{"written", 1, golang, NoStepDone, nil, "0", "none"},
		{"committed", 1, golang, SomeStepsDone, nil, "0", "1"},
		{"migrated", 1, golang, SomeStepsDone, nil, "0", "1"},
		{"statement", 4, golang, SomeStepsDone, nil, "0", "1"},
		{"written", 2, golang, SomeStepsDone, nil, "0", "1"},
		{"committed", 2, golang, AllStepsDone, nil, "2", "2"},
		{"marked", 1, outside, OutcomeUnclear, &InterruptedStep{Name: "0002_next", TotalStatements: 3}, "0", "2 dirty"},
		{"statement", 3, outside, OutcomeUnclear, &InterruptedStep{Name: "0002_next", TotalStatements: 3, AppliedStatements: 1}, "1", "2 dirty"},
		{"alone", 1, outside, OutcomeUnclear, &InterruptedStep{Name: "0002_next", TotalStatements: 3, AppliedStatements: 1}, "1", "2 dirty"},
		{"outside", 1, outside, OutcomeUnclear, &InterruptedStep{Name: "0002_next", TotalStatements: 3, AppliedStatements: 3}, "2", "2 dirty"},
		{"migrated", 2, outside, AllStepsDone, nil, "2", "2"},
		{"marked", 1, written, OutcomeUnclear, &InterruptedStep{Name: "0002_next", TotalStatements: 4}, "0", "2 dirty"},
		{"outside", 1, written, OutcomeUnclear, &InterruptedStep{Name: "0002_next", TotalStatements: 4, AppliedStatements: 4}, "2", "2 dirty"},
		{"alone", 1, prisma, OutcomeUnclear, &InterruptedStep{Name: "2_next", TotalStatements: 3, AppliedStatements: 1}, "1", ""},
		{"alone", 1, supabase, OutcomeUnclear, &InterruptedStep{Name: "2_next", TotalStatements: 3, AppliedStatements: 1}, "1", ""},
		{"outside", 1, supabase, OutcomeUnclear, &InterruptedStep{Name: "2_next", TotalStatements: 3, AppliedStatements: 3}, "2", ""},
	} {
		t.Run(test.step, func(t *testing.T) {
			t.Parallel()
			task := childTask{URL: clustertest.NewDatabase(t), Step: test.step, At: test.at, Tool: planner.GolangMigrate}
			switch {
			case test.folder["2_next.sql"] != "":
				task.Tool = planner.Supabase
			case test.state == "":
				task.Tool = planner.Prisma
			}
			task.Dir = writeFolder(t, task.Tool, test.folder).Dir
			runUntilKilled(t, task)
			found, err := EndAndInspectOrphanedRun(t.Context(), testOptions(task.URL, task.Tool, 1), 2)
			if err != nil || found.Outcome != test.wantOutcome || !reflect.DeepEqual(found.Interrupted, test.wantInterrupted) || len(found.InvalidIndexes) != 0 || found.String() == "" {
				t.Errorf("found %+v, %+v, %v, want outcome %v with %+v",
					found, found.Interrupted, err, test.wantOutcome, test.wantInterrupted)
			}
			if got := clustertest.QueryText(t, task.URL, "SELECT count(*)::text FROM pg_tables WHERE tablename IN ('a', 'b')"); got != test.tables {
				t.Errorf("got %s tables, want %v", got, test.tables)
			}
			if test.state != "" && readVersionOrNone(t, task.URL) != test.state {
				t.Errorf("history = %s, want %s", readVersionOrNone(t, task.URL), test.state)
			}
			if test.wantOutcome != AllStepsDone && (test.wantInterrupted == nil || !test.wantInterrupted.OwnTransactions) {
				assertResumesToEnd(t, task)
			}
			waitUntilUnlocked(t, task.URL)
		})
	}
}

// assertResumesToEnd checks that a run after a crash continues where the first one ended, without any inspection, until everything
// is applied.
func assertResumesToEnd(t *testing.T, task childTask) {
	t.Helper()
	if _, err := runMigrations(t, task.URL, 2, planner.Folder{Tool: task.Tool, Dir: task.Dir}, planAllUp); err != nil {
		t.Fatal(formatErrorChain(err))
	}
	applied := clustertest.QueryText(t, task.URL, `SELECT concat(to_regclass('a'), to_regclass('b'), (SELECT count(*) FROM pg_index WHERE NOT indisvalid))`)
	if j := readHistory(t, task.URL, task.Tool); applied != "ab0" || j.Partial != nil || len(j.RecordedSteps) < 1 {
		t.Errorf("objects = %s, partial migration = %+v, want ab0 and none", applied, j.Partial)
	}
	if task.Tool == planner.GolangMigrate && readVersion(t, task.URL) != "2" {
		t.Errorf("final version = %s, want 2", readVersion(t, task.URL))
	}
}

// runUntilKilled runs a task in a process that ends by SIGKILL.
func runUntilKilled(tb testing.TB, task childTask) {
	tb.Helper()
	text, err := json.Marshal(task)
	if err != nil {
		tb.Fatal(err)
	}
	cmd := exec.Command(os.Args[0])
	cmd.Env = append(os.Environ(), childTaskVariable+"="+string(text))
	out, err := cmd.CombinedOutput()
	if status, ok := cmd.ProcessState.Sys().(syscall.WaitStatus); !ok || !status.Signaled() || status.Signal() != syscall.SIGKILL {
		tb.Fatalf("child ended with %v: %s, want SIGKILL", err, out)
	}
}

// If a process dies while a statement runs, its session continues. InspectOrphanedRun ends that session first.
func TestInspectionTerminatesSessionOfOrphanedMigrationRun(t *testing.T) {
	assertOrphanedSessionIsTerminated(t, clustertest.NewDatabase(t))
}

// A role that switches to another one when it logs in cannot see when its own sessions began, and may not end any.
func TestInspectionTerminatesOrphanedSessionDespiteSetRole(t *testing.T) {
	t.Parallel()
	url := createDatabase(t, clustertest.Start(t, nil), "orders")
	clustertest.Exec(t, url, "CREATE ROLE shop_owner", "GRANT CREATE ON SCHEMA public TO shop_owner",
		"CREATE ROLE shop_deploy LOGIN PASSWORD 'swordfish' IN ROLE shop_owner", "ALTER ROLE shop_deploy SET role = shop_owner")
	url = clustertest.URLForRole(t, url, "shop_deploy", "swordfish")
	if role := clustertest.QueryText(t, url, "SELECT current_user::text"); role != "shop_owner" {
		t.Fatalf("role = %s, want shop_owner", role)
	}
	assertOrphanedSessionIsTerminated(t, url)
}

func assertOrphanedSessionIsTerminated(t *testing.T, url string) {
	t.Helper()
	c := openConn(t, url, planner.GolangMigrate, 1)
	ctx, stop := context.WithCancel(t.Context())
	var left sync.WaitGroup
	left.Go(func() { _, _ = c.conn.Exec(ctx, "SELECT pg_sleep(600)") })
	t.Cleanup(func() { stop(); left.Wait() }) // runs before c is closed
	stranger := clustertest.Connect(t, url)
	if _, err := stranger.Exec(t.Context(), "SET application_name = 'dbbot migration 2/60a24181e4000'"); err != nil {
		t.Fatal(err)
	}
	found, err := EndAndInspectOrphanedRun(t.Context(), testOptions(url, planner.GolangMigrate, 1), 1)
	if err != nil || found.Outcome != NoStepDone {
		t.Errorf("got %+v, %v, want NoStepDone", found, err)
	}
	if left := clustertest.QueryText(t, url, "SELECT coalesce(string_agg(application_name, ' '), '') FROM pg_stat_activity WHERE application_name LIKE 'dbbot migration %' AND datname = current_database()"); !strings.HasPrefix(left, "dbbot migration 2/") {
		t.Errorf("remaining sessions = %s, want only that of request 2", left)
	}
}

func TestInspectionOfOrphanedRunListsInvalidIndex(t *testing.T) {
	t.Parallel()
	url := clustertest.NewDatabase(t)
	clustertest.Exec(t, url, createOrdersSQL)
	conn := clustertest.Connect(t, url)
	if _, err := conn.Exec(t.Context(), `CREATE UNIQUE INDEX CONCURRENTLY "By Total" ON orders (total)`); err == nil {
		t.Fatal("the index was built, want an error")
	}
	found, err := EndAndInspectOrphanedRun(t.Context(), testOptions(url, planner.GolangMigrate, 1), 1)
	if err != nil || !reflect.DeepEqual(found.InvalidIndexes, []string{`public."By Total"`}) {
		t.Errorf("got %+v, %v, want the invalid index By Total", found, err)
	}
}

// A process dies while its statement runs. The server itself ends the session a moment later and rolls its changes
// back.
func TestServerRollsBackStatementOfKilledProcess(t *testing.T) {
	t.Parallel()
	task := childTask{URL: clustertest.NewDatabase(t), Tool: planner.GolangMigrate}
	task.Dir = writeFolder(t, task.Tool, fileContents{"1_a.up.sql": "CREATE TABLE a (); SELECT pg_sleep(600);"}).Dir
	text, err := json.Marshal(task)
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command(os.Args[0])
	cmd.Env = append(os.Environ(), childTaskVariable+"="+string(text))
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	waitForSessions(t, task.URL, "state = 'active' AND query LIKE '%pg_sleep%'", 1)
	if err := cmd.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	_ = cmd.Wait() // returns an error, because the process was killed
	waitForSessions(t, task.URL, "true", 0)
	if left := clustertest.QueryText(t, task.URL, "SELECT concat(to_regclass('a'), ("+advisoryLockCountSQL+"))"); left != "0" {
		t.Errorf("remaining table and lock count = %s, want 0", left)
	}
}

// waitForSessions waits until the given number of a migration's sessions match a condition.
func waitForSessions(tb testing.TB, url, condition string, want int) {
	tb.Helper()
	conn := clustertest.Connect(tb, url)
	for got := -1; got != want; {
		if err := conn.QueryRow(tb.Context(), "SELECT count(*) FROM pg_stat_activity WHERE application_name LIKE 'dbbot migration %' AND datname = current_database() AND "+condition).Scan(&got); err != nil {
			tb.Fatal(err)
		}
	}
	_ = conn.Close(context.Background())
}
