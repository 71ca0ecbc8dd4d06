package outages

import (
	"testing"
	"time"

	"github.com/dbbot/dbbot/cmd/dbbot/endtoend/worldtest"
	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/ops/status/alarm"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// Somebody has acknowledged an alarm about waiting sessions, and then the server goes down. dbbot mentions people again, in
// the thread of the same message.
func TestAcknowledgedAlarmMentionsPeopleAgainWhenItWorsens(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	h := newFleet(t, programtest.TakeDatabases(t))
	h.Sessions = map[string]*worldtest.Transaction{}
	h.PlayStep("a session of orders, called bob")
	h.PlayStep("somebody waits for bob")
	clustertest.WaitUntil(t, "all databases have an alarm about blocked sessions", func() bool {
		open := h.AdvanceClock(time.Minute).Open
		return len(open) == 1 && len(open[0].Alarms) == fleetDatabaseCount
	})
	h.expectAnaReceives(worldtest.LaneChannel, ", finally",
		"🔴 Sessions are blocked on 20 databases\n… @U0ANA, @U0BEN\nSession … has left a transaction open for ….")
	h.ClickButton("ana", "Acknowledge", false)
	h.expectAnaReceives(worldtest.LaneChannel, ", finally",
		"🔴 Sessions are blocked on 20 databases\n…@U0ANA has acknowledged this, …")
	h.server.Stop()
	h.pingDatabases(3)
	h.expectAnaReceives(worldtest.LaneThread, "", "…It got worse: …not answer… @U0ANA, @U0BEN")
	h.expectAnaReceives(worldtest.LaneChannel, ", finally",
		"🔴 20 databases do not answer\n… @U0ANA, @U0BEN\n…Sessions are blocked…")
}

// If dbbot's own database is read-only, dbbot can store no readings and no alarms. It tells people so, and /db watch does
// not claim that all is well.
func TestReadOnlyStateDatabaseRaisesAlarm(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	h := newFleet(t, programtest.StartDatabases(t))
	h.Channel = "C0DBOPS"
	h.RunSchedulerTick()
	h.pingDatabases(1)
	h.BackdateAlarms(10*time.Minute, &alarm.State{})
	h.clockOffset.Store(int64(10 * time.Minute))
	setServerReadOnly(t, h.World.Databases, "on")
	h.pingDatabases(3)
	h.expectAnaReceives(worldtest.LaneChannel, "",
		"🔴 dbbot cannot use its own database\ndbbot's own database is read-only. …"+
			"Until it recovers, approvals, changes and backups do not work. … @U0ANA, @U0BEN")
	h.SendMessage("ana", "/db watch db01")
	h.expectAnaReceives(worldtest.LanePrivate, "", "⚪ The alarms are unknown\ndbbot's own database …")
	setServerReadOnly(t, h.World.Databases, "off")
	h.RunSchedulerTick()
	h.pingDatabases(1)
	h.expectAnaReceives(worldtest.LaneChannel, ", again", "🟢 dbbot's own database answers again\nThe outage lasted …")
	h.expectAnaReceives(worldtest.LaneThread, "", "🟢 dbbot's own database answers again\nThe outage lasted …")
	h.SendMessage("ana", "/db watch db01")
	h.expectAnaReceives(worldtest.LanePrivate, "", "🟢 No alarms\ndb01: …")
	h.ExpectNoMoreMessages()
}

// setServerReadOnly changes the setting for all sessions. It waits for a new session that has the value, because the server
// tells the old sessions before it accepts the next one. dbbot's own pool cannot show the value: it closes idle connections,
// and refuses new ones that are read-only.
func setServerReadOnly(t *testing.T, databases programtest.Databases, value string) {
	t.Helper()
	url := databases.Server.URL("postgres")
	clustertest.Exec(t, url, "ALTER SYSTEM SET default_transaction_read_only = "+value, "SELECT pg_reload_conf()")
	clustertest.WaitUntil(t, "default_transaction_read_only is "+value, func() bool {
		return clustertest.QueryText(t, url, "SHOW default_transaction_read_only") == value
	})
}
