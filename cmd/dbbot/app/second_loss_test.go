package app

import (
	"strings"
	"testing"

	"github.com/dbbot/dbbot/bot/workspace"
	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/problem"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// findAlarmsAbout returns the messages about a loss that name a table.
func (w *world) findAlarmsAbout(table string) []workspace.Message {
	return ops.Filter(w.slack.Messages(problemChannel, ""), func(message workspace.Message) bool {
		text := programtest.MessageText(message)
		return strings.Contains(text, "rows are gone from") && strings.Contains(text, table)
	})
}

func (w *world) expectLossesInStatus(wanted map[string]bool) {
	w.t.Helper()
	status, err := w.ask("status shop")
	testkit.FailOnError(w.t, err)

	for table, isWanted := range wanted {
		if strings.Contains(status, "rows are gone from "+table) != isWanted {
			w.t.Errorf("want a loss of %s in the status: %t, got:\n%s", table, isWanted, status)
		}
	}
}

func TestSecondLossHasItsOwnAlarmAndItsOwnEnd(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	w := newWorld(t, problem.DataWiped, problemRow{prepare: inOrder(createLargeTables, asOwner(
		"CREATE TABLE orders AS SELECT generate_series(1, 9000) id",
		"CREATE TABLE products AS SELECT generate_series(1, 1500) id",
		"ANALYZE orders, products"))})
	w.start()

	w.exec("DROP TABLE stock, prices")
	w.checkUntilAlarmIs(true)
	first := w.findAlarmsAbout("stock")[0]

	w.exec("TRUNCATE orders, products")
	for range 3 {
		w.runChecks()
	}
	w.waitUntilIdle()
	second := w.findAlarmsAbout("orders")
	if len(second) != 1 || second[0].TS == first.TS {
		t.Fatalf("messages about the orders = %+v, want a new one", second)
	}

	restart(w)
	w.runChecks()
	w.expectLossesInStatus(map[string]bool{"orders": true, "stock": true})

	createLargeTables(w)
	clustertest.WaitUntil(t, "the first loss is over", func() bool {
		w.runChecks()
		status, err := w.ask("status shop")
		return err == nil && !strings.Contains(status, "gone from stock")
	})
	w.expectLossesInStatus(map[string]bool{"orders": true})

	w.exec("INSERT INTO orders SELECT generate_series(1, 9000)", "INSERT INTO products SELECT generate_series(1, 1500)",
		"ANALYZE orders, products")
	w.checkUntilAlarmIs(false)
}
