package endtoend

import (
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops/alarm"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// Somebody has acknowledged an alarm about waiting sessions, and then the server goes down. dbbot mentions people again, in
// the thread of the same message.
func TestWhatGetsWorseIsHeard(t *testing.T) {
	clustertest.SkipIfShort(t)
	t.Parallel()
	h := newFleet(t)
	h.sessions = map[string]*transaction{}
	h.play("a session of orders, called bob")
	h.play("somebody waits for bob")
	clustertest.WaitUntil(t, "all are known to wait", func() bool {
		open := h.later(time.Minute).Open
		return len(open) == 1 && len(open[0].Alarms) == manyDatabases
	})
	h.hears(everyone, ", finally", "20 databases: critical\n20 databases have blocked sessions: … @U0ANA, @U0BEN")
	h.clicks("ana", "Acknowledge", false)
	h.hears(everyone, ", finally", "20 databases: critical\n…@U0ANA has acknowledged this, …")
	h.server.Stop()
	h.look(3)
	h.hears(inThread, "", "🔴 db01, db02, db03, and 17 more: it got worse. … not answer… @U0ANA, @U0BEN")
	h.hears(everyone, ", finally", "20 databases: critical\n20 databases do not answer: … @U0ANA, @U0BEN\nBlocked sessions: …")
}

// If dbbot's own database is read-only, dbbot can store no readings and no alarms. It tells people so, and /db watch does
// not claim that all is well.
func TestAStateThatKeepsNothingIsHeard(t *testing.T) {
	clustertest.SkipIfShort(t)
	t.Parallel()
	h := newFleet(t)
	h.channel = "C0DBOPS"
	h.minuteBegins()
	h.look(1)
	h.goesBy(10*time.Minute, &alarm.State{})
	h.passed.Store(int64(10 * time.Minute))
	readOnly := func(on string) {
		url := h.world.databases.Server.URL("postgres")
		clustertest.Exec(t, url, "ALTER SYSTEM SET default_transaction_read_only = "+on, "SELECT pg_reload_conf()")
		clustertest.WaitUntil(t, "the setting holds", func() bool {
			var is string
			store, _ := h.replicas[0].State.CurrentStore()
			err := store.Pool().QueryRow(t.Context(), "SHOW default_transaction_read_only").Scan(&is)
			return err == nil && is == on
		})
	}
	readOnly("on")
	h.look(3)
	h.hears(everyone, "", "dbbot: critical\ndbbot's own database is read-only. … Until it recovers, approvals, changes and backups do not work. … @U0ANA, @U0BEN")
	h.says("ana", "/db watch db01")
	h.hears(alone, "", "Watch of db01: …\nThe active alarms are unknown. dbbot's own database …")
	readOnly("off")
	h.minuteBegins()
	h.look(1)
	h.hears(everyone, ", again", "dbbot: OK\ndbbot's own database answers again, after …")
	h.hears(inThread, "", "dbbot's own database answers again, after …")
	h.says("ana", "/db watch db01")
	h.hears(alone, "", "Watch of db01: OK\nNo active alarms. …")
	h.nothingLeft()
}
