package ask

import (
	"fmt"
	"slices"
	"testing"

	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

func TestRoutineQueriesNeedNoSavepointsWhileTheySucceed(t *testing.T) {
	t.Parallel()
	d := addTestDatabase(t, clustertest.NewDatabase(t), false)
	queries := []Query{
		newRoutineQuery("SELECT 7"), newRoutineQuery("SELECT 1 / $1::int"),
		newRoutineQuery("SELECT current_setting('statement_timeout')"),
	}

	for i, step := range []struct {
		divisor, want string
		statements    int
	}{
		{"1", "1", 10}, {"1", "1", 6}, {"0", "22012", 6}, {"0", "22012", 9}, {"1", "1", 9}, {"1", "1", 6},
	} {
		readOne(t, d)
		queries[1].Args = [][]byte{[]byte(step.divisor)}
		count := 0
		for _, part := range d.Reader.planParts(queries) {
			count += len(part.opening) + len(part.queries)
		}

		got, want := collectAnswers(t, d, queries), []string{"7", step.want, "1s"}
		if !slices.Equal(got, want) || count != step.statements {
			t.Errorf("read %d: got %q with %d statements, want %q with %d", i, got, count, want, step.statements)
		}
	}
}

func TestRoutineQuerySeesNoSettingOfAnotherQuery(t *testing.T) {
	t.Parallel()
	d := addTestDatabase(t, clustertest.NewDatabase(t), false)
	reading := newRoutineQuery("SELECT current_setting('statement_timeout')")
	setting := newRoutineQuery("SELECT set_config('statement_timeout', '0', false)")
	setting.IsRoutine = false

	for range 3 {
		if got := fmt.Sprint(collectAnswers(t, d, []Query{reading, setting, reading})); got != "[1s 0 1s]" {
			t.Errorf("got %s, want dbbot's timeout before and after", got)
		}
	}
}

// collectAnswers returns the value or the SQLSTATE of each query.
func collectAnswers(t *testing.T, d *Database, queries []Query) []string {
	t.Helper()
	answers := make([]string, len(queries))
	for i := range queries {
		queries[i].Store = func(_ *Conn, answer []byte, err error) {
			answers[i] = string(answer) + connect.SQLState(err)
		}
	}

	if outcome := d.Run(t.Context(), AsReader, queries); outcome.Down != nil {
		t.Fatal(outcome.Down)
	}
	return answers
}
