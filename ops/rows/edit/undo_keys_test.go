package edit_test

import (
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rows/edit"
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

	series := edit.UndoTable{Request: 100, RequestedAt: time.Now()}
	limits := edit.SeriesLimits{Tables: []string{"public.people"}, Rows: 5}
	runInSeries := func(sql string) error {
		statements := edit.Statements{{Node: parseStatement(t, sql), SQL: sql}}
		return d.change(func(u edit.UndoTable) edit.TxFunc {
			return u.RunInSeries(series, limits, statements, 1, &edit.ChangeResult{})
		})
	}
	d.failOnError(deleteBob, runInSeries(deleteBob))
	expectRefusal(runInSeries(insertBob))
}
