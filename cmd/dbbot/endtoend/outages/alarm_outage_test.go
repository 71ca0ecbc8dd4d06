package outages

import (
	"fmt"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/dbbot/dbbot/cmd/dbbot/app"
	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/cmd/dbbot/config/configtest"
	"github.com/dbbot/dbbot/cmd/dbbot/endtoend/worldtest"
	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/cmd/dbbot/terminal"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/proxytest"
)

// fleet consists of several instances that only ping their databases when the test says so. All databases are on one server.
type fleet struct {
	*worldtest.Conversation
	server, state proxytest.Proxy
	config        string
	prepare       func(*app.App) // called before an instance starts; may be nil
	clockOffset   atomic.Int64   // how far the test's clock is ahead
	instances     []*app.App
	stopInstances []func()
}

const fleetDatabaseCount = 20

func newFleet(t *testing.T, databases programtest.Databases) *fleet {
	t.Helper()
	w, _ := worldtest.NewEmptyWorld(t, databases)
	h := &fleet{
		Conversation: worldtest.NewConversation(t, w),
		server:       proxytest.Start(t, databases.ReaderURL("orders")), state: proxytest.Start(t, w.State),
	}
	text, err := os.ReadFile("../testdata/watch.yml")
	if err != nil {
		t.Fatal(err)
	}
	before, _, _ := strings.Cut(string(text), "  - name: orders")
	_, after, _ := strings.Cut(string(text), "status:")
	for n := range fleetDatabaseCount {
		before += fmt.Sprintf("  - {name: db%02d, environment: production, url: \"${SERVER_URL}\", channel: C0ORDERS}\n", n+1)
	}
	h.config = configtest.WriteFile(t, before+"redis: {url: \"${REDIS_URL}\"}\nstatus:"+after)
	h.Person("ana")
	for range 2 {
		h.startInstance()
	}
	h.StopClock()
	return h
}

// startInstance starts another instance.
func (f *fleet) startInstance() {
	f.T.Helper()
	cfg, err := config.Load(f.config, func(name string) (string, bool) {
		own := map[string]string{"SERVER_URL": f.server.URL, "DBBOT_STATE_URL": f.state.URL}
		if value, ok := own[name]; ok {
			return value, true
		}
		return f.World.LookupEnv(name)
	}, config.Need{Slack: true})
	if err != nil {
		f.T.Fatal(err)
	}
	a, err := app.NewForSlack(cfg, terminal.NewLog(f.World.Log, cfg.Log))
	if err != nil {
		f.T.Fatal(err)
	}
	a.Health.PingInterval = time.Hour // only the test starts pings
	a.Scheduler.Now = func() time.Time { return time.Now().Add(time.Duration(f.clockOffset.Load())) }
	if f.prepare != nil {
		f.prepare(a)
	}
	f.instances, f.stopInstances = append(f.instances, a), append(f.stopInstances, serveApp(f.T, a, cfg.HTTP.Listen))
	clustertest.WaitUntil(f.T, "the state database is open", func() bool {
		_, err := a.State.CurrentStore()
		return err == nil
	})
}

// pingDatabases makes every instance ping every database several times, and report the result.
func (f *fleet) pingDatabases(times int) {
	f.T.Helper()
	for range times {
		for _, a := range f.instances {
			for _, name := range a.Health.Databases {
				a.Health.PingDatabase(f.T.Context(), name)
			}
			a.Scheduler.RaiseAlarmsOrPostStateDBOutage(f.T.Context(), a.Health.UnreachableDatabases())
		}
	}
}

func (f *fleet) expectAnaReceives(where worldtest.Lane, how, want string) {
	f.T.Helper()
	f.ExpectMessage("ana", where, how, want)
}

// If a server with twenty databases stops, there is one message, however many instances notice it and however often, even if
// dbbot restarts meanwhile. It is updated when the server is back.
func TestOutageOfTwentyDatabasesPostsOneAlarm(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	h := newFleet(t, programtest.TakeDatabases(t))
	h.pingDatabases(2)
	h.server.Stop()
	h.pingDatabases(1)
	h.ExpectNoMessage("ana")
	h.pingDatabases(2)
	h.expectAnaReceives(worldtest.LaneChannel, "",
		"🔴 20 databases do not answer\nThey are db01, db02, …, db20. db01 is unreachable: …"+
			"Detected … @U0ANA, @U0BEN\nStart PostgreSQL…")
	h.stopInstances[0]()
	h.instances = h.instances[1:]
	h.startInstance()
	h.pingDatabases(3)
	h.ExpectNoMessage("ana")
	if err := h.server.Start(); err != nil {
		t.Fatal(err)
	}
	h.pingDatabases(1)
	h.AdvanceUntilAlarmState(worldtest.AlarmRecovered)
	h.expectAnaReceives(worldtest.LaneChannel, ", finally",
		"🟠 20 databases seem to have recovered\n…did not answer for …, until …")
	h.AdvanceUntilAlarmState(worldtest.AlarmClosed)
	h.expectAnaReceives(worldtest.LaneChannel, ", again",
		"🟢 This alarm on 20 databases is resolved\n…did not answer for …")
	h.ExpectNoMoreMessages()
}

// If dbbot's own database is down together with all others, the instances still post only one message.
func TestOutageIsPostedOnceWhileStateDatabaseIsDown(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	h := newFleet(t, programtest.TakeDatabases(t))
	h.pingDatabases(1)
	h.server.Stop()
	h.state.Stop()
	h.pingDatabases(3)
	h.expectAnaReceives(worldtest.LaneChannel, "", "🔴 20 databases do not answer\n… @U0ANA, @U0BEN\n…"+
		"🔴 dbbot's own database … Until it recovers, approvals, changes and backups do not work. …")
	h.ClickButton("ana", "Diagnose connection", false) // this needs nothing that is down
	h.expectAnaReceives(worldtest.LanePrivate, "", "🔴 …db01…")
	for _, way := range []proxytest.Proxy{h.server, h.state} {
		if err := way.Start(); err != nil {
			t.Fatal(err)
		}
	}
	clustertest.WaitUntil(t, "the state database answers", func() bool {
		_, err := h.instances[0].State.DeferredStore().ReadAlarmState(t.Context())
		return err == nil
	})
	h.pingDatabases(2)
	h.expectAnaReceives(worldtest.LaneChannel, ", again", "🟢 dbbot's own database answers again\nThe outage lasted …")
	h.expectAnaReceives(worldtest.LaneThread, "", "🟢 dbbot's own database answers again\nThe outage lasted …")
	h.ExpectNoMoreMessages()
}
