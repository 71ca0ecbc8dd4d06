package crashes

import (
	"context"
	"fmt"
	"testing"

	"github.com/dbbot/dbbot/cmd/dbbot/endtoend/worldtest"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"

	"github.com/jackc/pgx/v5"
)

// TestCrashDuringSeriesEndsItAndAllowsUndo kills the only instance while it runs the second statement of a series. That ends
// the series, and one request restores all rows that it has changed.
func TestCrashDuringSeriesEndsItAndAllowsUndo(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	here := []crashCase{{tool: "golang-migrate", at: "finished>written"}, {tool: "golang-migrate", at: "finished>ran"}}
	h := newCrashEnvironment(t)
	h.createCaseDatabases(t, here)
	for _, w := range here {
		clustertest.Exec(t, w.shop.URL, "CREATE TABLE things (id int PRIMARY KEY)", "INSERT INTO things SELECT generate_series(1, 9)")
		state, shop := h.connectToState(t), clustertest.Connect(t, w.shop.URL)
		crashing := h.startInstance(w.at)
		series := h.requestChange(t, state, "series 5 30m things "+w.name(), 0)
		h.approveSeries(t, state, series)
		deletes := func(id int, after int64) int64 {
			return h.requestChange(t, state, fmt.Sprintf(`run "DELETE FROM things WHERE id = %d" series=%d %s`, id, series, w.name()), after)
		}
		first := deletes(1, series)
		if ended := h.waitForEnd(t, state, first); ended != "succeeded" {
			t.Fatalf("state of the first statement = %s, want succeeded: %s", ended,
				worldtest.LastLines(h.log.String(), 5))
		}
		second := deletes(2, first)
		h.waitUntil("the instance is killed at "+w.at, func() bool { return !crashing.IsRunning() })
		successor := h.startInstance("")
		ended, left := h.waitForEnd(t, state, second), worldtest.QueryText(t, shop, "SELECT count(*)::text FROM things")
		if want := map[string]string{"8": "failed", "7": "succeeded"}[left]; ended != want {
			t.Errorf("killed at %s: %s rows are left, state = %s, want %q", w.at, left, ended, want)
		}
		if ended := h.waitForEnd(t, state, series); ended != "succeeded" {
			t.Errorf("killed at %s: state of the series = %s, want succeeded", w.at, ended)
		}
		undo := h.waitForEnd(t, state, h.requestChange(t, state, fmt.Sprintf("undo %d %s", series, w.name()), second))
		left = worldtest.QueryText(t, shop, "SELECT count(*)::text FROM things")
		if undo != "succeeded" || left != "9" {
			t.Errorf("killed at %s: undo %s with %s rows, want succeeded with 9", w.at, undo, left)
		}
		successor.Stop()
	}
}

// approveSeries presses Approve as Ben until a series runs.
func (c *crashEnvironment) approveSeries(t *testing.T, state *pgx.Conn, id int64) {
	t.Helper()
	c.waitUntil(fmt.Sprintf("series %d has begun", id), func() bool {
		card, _ := c.findCard(id)
		if button := worldtest.FindButtonInBlocks(card.Blocks, "Approve"); button != nil {
			ctx, cancel := context.WithTimeout(t.Context(), recoveryTimeout)
			defer cancel()
			_, _ = c.space.Act(ctx, "U0BEN", card.Channel, card.TS, button) // the state database shows the result
		}
		return worldtest.QueryText(t, state,
			fmt.Sprintf("SELECT state FROM dbbot.requests WHERE id = %d", id)) == "running"
	})
}

// TestCrashDuringStatementAppliesAllOrNothing kills the only instance while it runs a requested statement. Afterwards, either the whole statement
// has taken effect, the old rows are kept, and the request says so, or nothing has changed. The statement never runs twice.
func TestCrashDuringStatementAppliesAllOrNothing(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	here := []crashCase{{tool: "golang-migrate", at: "written"}, {tool: "golang-migrate", at: "written>committed"}}
	if wantsEveryStep() {
		here = append(here, crashCase{tool: "golang-migrate", at: "begun"}, crashCase{tool: "golang-migrate", at: "statement"})
	}
	h := newCrashEnvironment(t)
	h.createCaseDatabases(t, here)
	for _, w := range here {
		clustertest.Exec(t, w.shop.URL, "CREATE TABLE things (id int PRIMARY KEY)", "INSERT INTO things SELECT generate_series(1, 9)")
		state, shop := h.connectToState(t), clustertest.Connect(t, w.shop.URL)
		crashing := h.startInstance(w.at)
		id := h.requestChange(t, state, "run DELETE FROM things WHERE id < 4 "+w.name(), 0)
		h.waitUntil("the instance is killed at "+w.at, func() bool { return !crashing.IsRunning() })
		successor := h.startInstance("")
		ended := h.waitForEnd(t, state, id)
		existing := worldtest.QueryText(t, shop,
			"SELECT concat((SELECT count(*) FROM things), ' left, ', "+
				"(SELECT count(*) FROM pg_class WHERE relname LIKE 'kept\\_%' AND relkind = 'r'), ' kept')")
		if want := map[string]string{"9 left, 0 kept": "failed", "6 left, 1 kept": "succeeded"}[existing]; ended != want {
			t.Errorf("killed at %s: %s, state = %s, want %q", w.at, existing, ended, want)
		}
		successor.Stop()
	}
	for _, left := range h.findLeftovers(t) {
		t.Error(left)
	}
}
