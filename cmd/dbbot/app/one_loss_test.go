package app

import (
	"slices"
	"testing"

	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/service"
	"github.com/dbbot/dbbot/ops/status/alarm"
	"github.com/dbbot/dbbot/ops/status/problem"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

const emptyLargeTables = "TRUNCATE stock, prices"

// startWithWipe returns when the live check has reported that two tables of the first backup are empty.
func startWithWipe(t *testing.T, backupSettings string) (_ *world, backupID string) {
	testkit.SkipIfShort(t)
	t.Parallel()
	w := newWorld(t, problem.DataWiped, problemRow{settings: []string{backupSettings}, prepare: createLargeTables})
	w.start()
	takeBackup(w)
	w.runChecks()

	stored, _, err := w.app.Backups.List(t.Context(), "shop")
	testkit.FailOnError(t, err)
	w.exec(emptyLargeTables)
	w.checkUntilAlarmIs(true)
	return w, string(stored[0].ID)
}

// answer presses a button of the first alarm as a lead, and waits until the answer is stored.
func (w *world) answer(actionID string) {
	_, err := w.slack.Click(w.t.Context(), "U0LEE", problemChannel, w.findAlarmsAbout("stock")[0].TS, actionID)
	testkit.FailOnError(w.t, err)
	w.waitForState(`NOT EXISTS (SELECT FROM dbbot.task_records WHERE kind = 'losses' AND value::text LIKE '%"wipe"%')`)
}

// expectLossAlarms runs the background checks when the statistics are current.
func (w *world) expectLossAlarms(want ...problem.Kind) {
	w.t.Helper()
	const sql = "SELECT (pg_stat_get_live_tuples('prices'::regclass) > 0) = EXISTS (TABLE prices)"
	conn := clustertest.Connect(w.t, w.shop.URL)
	clustertest.WaitUntil(w.t, sql, func() bool { return programtest.QueryValue[bool](w.t, conn, sql) })
	testkit.FailOnError(w.t, conn.Close(w.t.Context()))
	w.runChecks()
	w.runChecks()

	state, err := w.app.State.DeferredStore().ReadAlarmState(w.t.Context())
	testkit.FailOnError(w.t, err)
	got := ops.Filter(ops.Map(state.OpenAlarms("shop"), func(a alarm.Alarm) problem.Kind { return a.Kind }),
		func(kind problem.Kind) bool { return kind == problem.DataWiped || kind == problem.BackupUnusual })
	if !slices.Equal(got, want) {
		w.t.Fatalf("alarms = %q, want %q in:\n%s", got, want, w.readChannel())
	}
}

func (w *world) fillLargeTables() {
	w.exec("INSERT INTO stock SELECT generate_series(1, 2000)", "INSERT INTO prices TABLE stock",
		"ANALYZE stock, prices")
}

func TestIntendedLossIsNotAskedAboutAgain(t *testing.T) {
	w, _ := startWithWipe(t, withBackups)
	w.answer("this was intended")
	takeBackup(w)
	w.expectLossAlarms()

	w.fillLargeTables()
	w.expectLossAlarms()
	w.exec(emptyLargeTables)
	w.expectLossAlarms(problem.DataWiped)
}

func TestTablesThatShrinkRegularlyRaiseNeitherAlarm(t *testing.T) {
	w, _ := startWithWipe(t, withBackups)
	takeBackup(w)
	w.expectLossAlarms(problem.DataWiped)
	w.answer("shrinks regularly")

	w.fillLargeTables()
	takeBackup(w)
	w.expectLossAlarms()
	w.exec(emptyLargeTables)
	w.expectLossAlarms()
}

func TestRestoreOfTheWholeDatabaseEndsBothAlarms(t *testing.T) {
	w, id := startWithWipe(t, `backup: {store: "file://${STORE}", verify: never, limit: 24h, without_rows: [prices]}`)
	takeBackup(w)
	w.expectLossAlarms(problem.DataWiped)

	w.execOnServer("GRANT pg_signal_backend TO " + w.shop.Database)
	to := service.Destination{Name: w.shop.Database, ReplacesLive: true}
	origin := service.Origin{By: "terminal"}
	_, err := w.app.Backups.Restore(t.Context(), "shop", backup.ID(id), to, origin, func(string, int64, int64) {})
	testkit.FailOnError(t, err)
	w.checkUntilAlarmIs(false)
	takeBackup(w)
	w.expectLossAlarms()
}
