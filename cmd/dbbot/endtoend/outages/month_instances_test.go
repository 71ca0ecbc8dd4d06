package outages

import (
	"fmt"
	"os"
	"os/exec"
	"slices"

	"github.com/dbbot/dbbot/cmd/dbbot/endtoend/worldtest"
	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
)

const socketsPerInstance = 2

// startInstance starts a process that kills itself at crashPoint, unless that is empty.
func (m *month) startInstance(crashPoint string) {
	process := exec.Command(os.Args[0], "serve-with-quick-pings", "--config", m.world.File)
	process.Env = []string{
		programtest.AsProgramVariable + "=1", programtest.CrashPointVariable + "=" + crashPoint, "TZ=UTC",
	}
	for _, name := range []string{"PATH", "TMPDIR", "CACHE_DIRECTORY", "GORACE"} {
		process.Env = append(process.Env, name+"="+os.Getenv(name))
	}
	for name, value := range m.listVariables() {
		process.Env = append(process.Env, name+"="+value)
	}

	m.instances = append(m.instances, worldtest.StartInstanceProcess(m.t, process, m.world.Log))
	m.waitForSockets()
}

func (m *month) waitForSockets() {
	m.waitUntil("exactly the running instances are connected", func() bool {
		return len(m.space.Sockets()) == socketsPerInstance*len(m.instances) || m.hasEndedInstance()
	})
	if m.hasEndedInstance() {
		m.fail("dbbot is not running")
	}
}

func (m *month) hasEndedInstance() bool {
	return slices.ContainsFunc(m.instances, func(instance *worldtest.Instance) bool { return !instance.IsRunning() })
}

func (m *month) startMissingInstances() {
	for len(m.instances) < m.after.instanceCount {
		m.startInstance("")
	}
}

func (m *month) endInstances(end func(*worldtest.Instance)) {
	for _, instance := range m.instances {
		end(instance)
	}
	m.instances = nil
	m.waitForSockets()

	m.exec(m.stateConn, // the claims of a killed process would last for up to two minutes
		"UPDATE dbbot.schedules SET expression = 'done' WHERE key = 'tick'",
		"UPDATE dbbot.messages SET leased = NULL, due = now() - interval '1 minute' WHERE sent < wanted")
}

func (m *month) stopOlderInstance() {
	m.instances[0].Stop()
	m.instances = m.instances[1:]
	m.waitForSockets()
}

func (m *month) restart() {
	m.endInstances((*worldtest.Instance).Stop)
	m.startMissingInstances()
}

func (m *month) killAndStart() {
	m.endInstances((*worldtest.Instance).Kill)
	m.startMissingInstances()
}

func (m *month) killDuringMigration() { m.killAt("started>migrated", m.approveMigrations) }
func (m *month) killDuringBackup()    { m.killAt("started>backup dumped", m.makeBackupDue) }

func (m *month) killAt(crashPoint string, beginWork func()) {
	m.endInstances((*worldtest.Instance).Stop)
	m.startInstance(crashPoint)

	beginWork()
	m.repeatUntil("dbbot is killed at "+crashPoint, m.hasEndedInstance, m.tick)
	m.killAndStart()
}

// tick lets a whole minute pass.
func (m *month) tick() {
	m.finishTick()
	m.beginTick()
	m.finishTick()
}

const endedTickRow = "schedules WHERE key = 'tick' AND expression = 'done' AND last > '-infinity'"

// beginTick does nothing during a tick.
func (m *month) beginTick() {
	if !m.hasRow(endedTickRow) {
		return
	}
	if m.after.lacksBackup { // however slow the machine is, only an event makes the retry due
		backup := m.findLastRequest("backup now")
		m.exec(m.stateConn, "UPDATE dbbot.requests SET ended = now() WHERE state = 'failed' AND id = "+backup)
	}

	m.finishBuilds()
	m.exec(m.stateConn, "UPDATE dbbot.schedules SET last = '-infinity' WHERE key = 'tick'")
	m.tickCount++
	m.announceTick()
}

// announceTick lets the instances take turns, because the number decides which of them begins first.
func (m *month) announceTick() {
	const sql = `SELECT pg_notify('dbbot_work', 'tick %d') FROM dbbot.schedules
		WHERE key = 'tick' AND last = '-infinity'`
	m.exec(m.stateConn, fmt.Sprintf(sql, m.tickCount%len(m.instances)))
}

// finishTick repeats the notification, because a new process may not listen yet.
func (m *month) finishTick() {
	m.waitUntil("the tick has ended", func() bool {
		m.announceTick()
		return m.hasEndedInstance() || m.hasRow(endedTickRow)
	})
}
