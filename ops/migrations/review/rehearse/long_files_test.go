package rehearse

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops/migrations/review/lint/locking"
)

// repeatSQL puts the numbers from 100 on into a format.
func repeatSQL(format string, count int) string {
	var sql strings.Builder
	for n := range count {
		sql.WriteString(fmt.Sprintf(format, 100+n) + ";\n")
	}
	return sql.String()
}

func TestOnlyRepeatedWritesOfOneTransactionAreNotTraced(t *testing.T) {
	t.Parallel()
	inserts := repeatSQL("INSERT INTO a VALUES (%d)", 23)
	const index = "CREATE INDEX CONCURRENTLY ON a (id);"
	for _, c := range []struct{ name, sql, want string }{
		{"inserts", inserts, "[20 21]"},
		{"two tables", repeatSQL("INSERT INTO a VALUES (%[1]d); UPDATE b SET n = %[1]d", 22), "[40 41 42]"},
		{"another write follows", inserts + "INSERT INTO b VALUES (1)", "[20 21]"},
		{"the schema changes", inserts + "ALTER TABLE a ADD n int;" + inserts, "[20 21 44 45]"},
		{"own transaction", "BEGIN;" + inserts + "COMMIT;" + index, "[21 22]"},
		{"deletions", repeatSQL("DELETE FROM a WHERE id = %d", 23), "[]"},
		{"hidden deletions", repeatSQL("WITH d AS (DELETE FROM b) INSERT INTO a VALUES (%d)", 23), "[]"},
		{"a commit after each", repeatSQL("BEGIN; INSERT INTO a VALUES (%d); COMMIT", 23), "[]"},
	} {
		repeats := findRepeats(parseSteps(c.sql)[0].Script)
		if got := fmt.Sprint(slices.Sorted(maps.Keys(repeats))); got != c.want {
			t.Errorf("%s: untraced statements = %s, want %s", c.name, got, c.want)
		}
	}
}

func TestSeedFileShowsAllRowsAndALockThatOneValueCauses(t *testing.T) {
	t.Parallel()
	s := newSmallShop(t)
	const trigger = `CREATE FUNCTION f() RETURNS trigger LANGUAGE plpgsql AS
		$$ BEGIN IF NEW.id = 150 THEN LOCK users; END IF; RETURN NEW; END $$;
		CREATE TRIGGER f AFTER INSERT ON rates FOR EACH ROW EXECUTE FUNCTION f();`
	got := s.rehearse(t, trigger+repeatSQL("INSERT INTO rates VALUES (%d)", 300))

	var inserted, tracedCount int64
	var locks []locking.Lock
	for _, statement := range got.Steps[0].Statements {
		inserted += statement.Trace.WrittenRows["public.rates"].Inserted
		locks = append(locks, statement.Trace.Locks...)
		if statement.Trace.WrittenRows != nil {
			tracedCount++
		}
	}
	hasLock := slices.Contains(locks, locking.Lock{Relation: "public.users", Mode: locking.AccessExclusive})
	if inserted != 300 || !hasLock || tracedCount >= 300 {
		t.Errorf("got %d rows and %v in %d traces, want 300 and the lock on users in few", inserted, locks, tracedCount)
	}
}

func TestTimeOfTracingAndNetworkIsNotTheFilesTime(t *testing.T) {
	t.Parallel()
	runner := &fileRunner{createdAt: time.Now().Add(-time.Hour)}
	runner.overhead.Store(int64(59 * time.Minute))
	if got := runner.measureOwnTime().Truncate(time.Minute); got != time.Minute {
		t.Errorf("own time = %s, want 1m", got)
	}

	insert := Statement{Took: 51 * time.Millisecond}
	step := Step{Statements: slices.Repeat([]Statement{insert}, 1000)}
	trace := Observation{Copy: Copy{roundTrip: 50 * time.Millisecond}, Steps: []Step{step}}
	if got := trace.StatementTime(); got != time.Second {
		t.Errorf("statement time = %s, want 1s", got)
	}
}
