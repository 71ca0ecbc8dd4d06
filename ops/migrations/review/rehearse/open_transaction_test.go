package rehearse

import (
	"strings"
	"testing"

	"github.com/jackc/pgerrcode"

	"github.com/dbbot/dbbot/ops/pg/script"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// indexBetweenTransactionsSQL is how a file of Drizzle builds an index. It leaves a transaction open.
const indexBetweenTransactionsSQL = "COMMIT; CREATE INDEX CONCURRENTLY ON parent (n); BEGIN; "

// rehearseDrizzleFiles rehearses on a database in which child has a deferred foreign key to parent.
func rehearseDrizzleFiles(t *testing.T, files ...string) Observation {
	t.Helper()
	url := clustertest.NewDatabase(t)
	clustertest.Exec(t, url, "CREATE TABLE parent (id int PRIMARY KEY, n int)",
		"CREATE TABLE child (parent int REFERENCES parent DEFERRABLE INITIALLY DEFERRED)")
	steps := parseSteps(files...)
	for i, step := range steps {
		steps[i].Script = script.ParseCommittedAtEnd(step.Step.File().SQL)
	}

	r := newTestRehearser(t)
	trace := rehearseSteps(t, r, sameServerOptions(t, url), steps)
	r.running.Wait()
	if len(trace.Steps) == 0 {
		t.Fatalf("got %+v, want a rehearsal", trace)
	}
	return trace
}

func TestRehearsalCommitsTransactionThatDrizzleFileLeavesOpen(t *testing.T) {
	got := rehearseDrizzleFiles(t, indexBetweenTransactionsSQL+"ALTER TABLE parent ADD note text", "ALTER TABLE parent ALTER note SET DEFAULT ''")
	if got.Failure != nil || len(got.Steps) != 2 {
		t.Fatalf("got %+v, %+v, want that the second file sees the new column", got, got.Failure)
	}
	if last, isTraced := got.StatementAt(0, 3); !isTraced || !strings.Contains(formatLocks(last.Trace.Locks), "parent") {
		t.Errorf("last statement = %+v, want its lock on parent", last)
	}
}

func TestRehearsalReportsFailureOfFinalCommit(t *testing.T) {
	got := rehearseDrizzleFiles(t, indexBetweenTransactionsSQL+"INSERT INTO child VALUES (1)")
	if got.Failure == nil || got.Failure.Code != pgerrcode.ForeignKeyViolation {
		t.Errorf("failure = %+v, want a violated foreign key", got.Failure)
	}
}

// A real run has one transaction for the statements before the file's COMMIT.
func TestRehearsalRunsStatementsBeforeCommitInOneTransaction(t *testing.T) {
	testkit.SkipIfShort(t)
	for name, sql := range map[string]string{
		"a deferred constraint": "INSERT INTO child VALUES (1); INSERT INTO parent VALUES (1);",
		"a temporary table":     "CREATE TEMP TABLE ids (id int) ON COMMIT DROP; INSERT INTO parent SELECT id FROM ids;",
		"a local setting":       "CREATE SCHEMA app; CREATE TABLE app.t (); SET LOCAL search_path = app; ALTER TABLE t ADD n int;",
		"a savepoint":           "SAVEPOINT s; DROP TABLE parent CASCADE; ROLLBACK TO s;",
		"an isolation level":    "SET TRANSACTION ISOLATION LEVEL SERIALIZABLE; INSERT INTO parent VALUES (1);",
	} {
		if got := rehearseDrizzleFiles(t, sql+indexBetweenTransactionsSQL); got.Failure != nil {
			t.Errorf("%s: failure = %+v, want none", name, got.Failure)
		}
	}

	got := rehearseDrizzleFiles(t, "INSERT INTO parent VALUES (1); INSERT INTO child VALUES (1); ALTER TABLE child ADD n int;"+indexBetweenTransactionsSQL)
	if got.Failure == nil || got.Failure.Code != pgerrcode.ObjectInUse || got.Failure.Statement != 2 {
		t.Errorf("failure = %+v, want that pending trigger events stop the third statement", got.Failure)
	}
}

func TestRehearsalAcceptsSetTransactionWithoutBegin(t *testing.T) {
	const isolation, change = "SET TRANSACTION ISOLATION LEVEL REPEATABLE READ;", "ALTER TABLE parent ALTER n DROP DEFAULT;"
	got := rehearseDrizzleFiles(t,
		isolation+change,
		"SET LOCAL lock_timeout = '5s';"+isolation+"SET TRANSACTION NOT DEFERRABLE;"+change,
		"SET transaction_isolation = 'serializable';"+change,
		"SELECT 1;"+isolation+change,
	)

	if got.Failure == nil || got.Failure.Step != 3 || got.Failure.Code != pgerrcode.ActiveSQLTransaction {
		t.Errorf("failure = %+v, want one only for SET TRANSACTION after a query", got.Failure)
	}
	if locks := strings.Join(formatTracedLocks(got), "\n"); strings.Count(locks, "public.parent AccessExclusive") != 3 {
		t.Errorf("got the locks\n%s\nwant one for each ALTER TABLE", locks)
	}
}
