package rows_test

import (
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rows/fix"
	"github.com/dbbot/dbbot/ops/rows/relation"
	"github.com/dbbot/dbbot/ops/rows/saved"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

func TestRowUnderTwoSpellingsOfItsKeyIsRefused(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	d := newOwnedDatabase(t)
	clustertest.Exec(t, d.adminURL, "CREATE EXTENSION citext")
	d.exec("CREATE TABLE people (email citext PRIMARY KEY, note text)", "INSERT INTO people VALUES ('Bob', 'old')",
		"CREATE TABLE rates (rate numeric PRIMARY KEY)", "INSERT INTO rates VALUES (1.0)")
	const deleteBob, insertBob = "DELETE FROM people WHERE email = 'Bob'", "INSERT INTO people VALUES ('bob', 'new')"
	before := d.readState()
	expectRefusal := func(err error) {
		t.Helper()
		if want := "another spelling"; !strings.Contains(ops.ErrorMessage(err, ""), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}

	for _, sqls := range [][]string{{deleteBob, insertBob}, {"DELETE FROM rates", "INSERT INTO rates VALUES (1.00)"}} {
		_, err := d.runTogether(sqls...)
		expectRefusal(err)
		d.expectState("after the refusal", before)
	}

	_, err := d.runTogether(deleteBob, "INSERT INTO people VALUES ('Bob', 'new')")
	d.failOnError("the same spelling", err)
	d.undoLast()
	d.expectState("after the undo", before)

	series := saved.UndoTable{Request: 100, RequestedAt: time.Now()}
	limits := fix.SeriesLimits{Tables: []string{"public.people"}, Rows: 5}
	runInSeries := func(sql string) error {
		statements := fix.Statements{{Node: parseStatement(t, sql), SQL: sql}}
		return d.change(func(u saved.UndoTable) relation.TxFunc {
			return fix.RunInSeries(u, series, limits, statements, 1, &saved.ChangeResult{})
		})
	}
	d.failOnError(deleteBob, runInSeries(deleteBob))
	expectRefusal(runInSeries(insertBob))
}
