package endtoend

import (
	"context"
	"fmt"
	"testing"

	"github.com/dbbot/dbbot/ops/testkit/clustertest"

	"github.com/jackc/pgx/v5"
)

// TestCrashInSeries kills the only replica while it runs the second statement of a series. That ends the series, and one request restores all
// rows that it has changed.
func TestCrashInSeries(t *testing.T) {
	clustertest.SkipIfShort(t)
	t.Parallel()
	here := []crashCase{{tool: "golang-migrate", at: "finished>written"}, {tool: "golang-migrate", at: "finished>ran"}}
	h := newEnvironment(t)
	h.settle(t, here)
	for _, w := range here {
		clustertest.Exec(t, w.shop.URL, "CREATE TABLE things (id int PRIMARY KEY)", "INSERT INTO things SELECT generate_series(1, 9)")
		state, shop := h.look(t), clustertest.Connect(t, w.shop.URL)
		doomed := h.start(w.at)
		series := h.asks(t, state, "series 5 30m things "+w.name(), 0)
		h.begins(t, state, series)
		deletes := func(id int, after int64) int64 {
			return h.asks(t, state, fmt.Sprintf(`run "DELETE FROM things WHERE id = %d" series=%d %s`, id, series, w.name()), after)
		}
		first := deletes(1, series)
		if ended := h.ends(t, state, first); ended != "succeeded" {
			t.Fatalf("the first statement %s: %s", ended, tail(h.log.String(), 5))
		}
		second := deletes(2, first)
		h.until("the replica is killed at "+w.at, func() bool { return !doomed.lives() })
		heir := h.start("")
		ended, left := h.ends(t, state, second), asked(t, shop, "SELECT count(*)::text FROM things")
		if want := map[string]string{"8": "failed", "7": "succeeded"}[left]; ended != want {
			t.Errorf("killed at %s: %s rows are left, and the request %s", w.at, left, ended)
		}
		if ended := h.ends(t, state, series); ended != "succeeded" {
			t.Errorf("killed at %s: the series %s", w.at, ended)
		}
		undo := h.ends(t, state, h.asks(t, state, fmt.Sprintf("undo %d %s", series, w.name()), second))
		if left := asked(t, shop, "SELECT count(*)::text FROM things"); undo != "succeeded" || left != "9" {
			t.Errorf("killed at %s: the undo %s, and %s rows are left", w.at, undo, left)
		}
		heir.stop()
	}
}

// begins presses Approve as Ben until a series runs.
func (h *crashEnvironment) begins(t *testing.T, state *pgx.Conn, id int64) {
	t.Helper()
	h.until(fmt.Sprintf("series %d has begun", id), func() bool {
		card, _ := h.card(id)
		if button := buttonIn(card.Blocks, "Approve"); button != nil {
			ctx, cancel := context.WithTimeout(t.Context(), truth)
			defer cancel()
			_, _ = h.space.Act(ctx, "U0BEN", card.Channel, card.TS, button) // the state database shows the result
		}
		return asked(t, state, fmt.Sprintf("SELECT state FROM dbbot.requests WHERE id = %d", id)) == "running"
	})
}

// TestCrashInStatements kills the only replica while it runs a requested statement. Afterwards, either the whole statement
// has taken effect, the old rows are kept, and the request says so, or nothing has changed. The statement never runs twice.
func TestCrashInStatements(t *testing.T) {
	t.Parallel()
	here := []crashCase{{tool: "golang-migrate", at: "written"}, {tool: "golang-migrate", at: "written>committed"}}
	if everyStep() {
		here = append(here, crashCase{tool: "golang-migrate", at: "begun"}, crashCase{tool: "golang-migrate", at: "statement"})
	}
	h := newEnvironment(t)
	h.settle(t, here)
	for _, w := range here {
		clustertest.Exec(t, w.shop.URL, "CREATE TABLE things (id int PRIMARY KEY)", "INSERT INTO things SELECT generate_series(1, 9)")
		state, shop := h.look(t), clustertest.Connect(t, w.shop.URL)
		doomed := h.start(w.at)
		id := h.asks(t, state, "run DELETE FROM things WHERE id < 4 "+w.name(), 0)
		h.until("the replica is killed at "+w.at, func() bool { return !doomed.lives() })
		heir := h.start("")
		ended := h.ends(t, state, id)
		stands := asked(t, shop, "SELECT concat((SELECT count(*) FROM things), ' left, ', (SELECT count(*) FROM pg_class WHERE relname LIKE 'kept\\_%' AND relkind = 'r'), ' kept')")
		if want := map[string]string{"9 left, 0 kept": "failed", "6 left, 1 kept": "succeeded"}[stands]; ended != want {
			t.Errorf("killed at %s: %s, and the request %s", w.at, stands, ended)
		}
		heir.stop()
	}
	for _, left := range h.leftBehind(t) {
		t.Error(left)
	}
}
