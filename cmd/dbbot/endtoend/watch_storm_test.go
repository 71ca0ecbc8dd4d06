package endtoend

import (
	"context"
	"fmt"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/dbbot/dbbot/cmd/dbbot/app"
	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/cmd/dbbot/config/configtest"
	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/cmd/dbbot/terminal"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// fleet consists of several replicas that only ping their databases when the test says so. All databases are on one server.
type fleet struct {
	*conversation
	server, state clustertest.Proxy
	config        string
	prepare       func(*app.App) // called before a replica starts; may be nil
	passed        atomic.Int64   // how far the test's clock is ahead
	replicas      []*app.App
	ends          []func()
}

const manyDatabases = 20

func newFleet(t *testing.T, databases programtest.Databases) *fleet {
	t.Helper()
	w, _ := emptyWorld(t, databases)
	h := &fleet{
		conversation: &conversation{t: t, world: w, channel: "C0ORDERS", people: map[string]*listener{}, line: t.Name()},
		server:       clustertest.NewProxy(t, databases.ReaderURL("orders")), state: clustertest.NewProxy(t, w.state),
	}
	text, err := os.ReadFile("testdata/watch.yml")
	if err != nil {
		t.Fatal(err)
	}
	before, _, _ := strings.Cut(string(text), "  - name: orders")
	_, after, _ := strings.Cut(string(text), "status:")
	for n := range manyDatabases {
		before += fmt.Sprintf("  - {name: db%02d, environment: production, url: \"${SERVER_URL}\", channel: C0ORDERS}\n", n+1)
	}
	h.config = configtest.WriteFile(t, before+"redis: {url: \"${REDIS_URL}\"}\nstatus:"+after)
	h.person("ana")
	for range 2 {
		h.serve()
	}
	h.stopClock()
	return h
}

// serve starts another replica.
func (h *fleet) serve() {
	h.t.Helper()
	cfg, err := config.Load(h.config, func(name string) (string, bool) {
		own := map[string]string{"SERVER_URL": h.server.URL, "DBBOT_STATE_URL": h.state.URL}
		if value, ok := own[name]; ok {
			return value, true
		}
		return h.world.env(name)
	}, config.Need{Slack: true})
	if err != nil {
		h.t.Fatal(err)
	}
	a, err := app.NewForSlack(cfg, terminal.NewLog(h.world.log, cfg.Log))
	if err != nil {
		h.t.Fatal(err)
	}
	a.Health.PingInterval = time.Hour // only the test starts pings
	a.Scheduler.Now = func() time.Time { return time.Now().Add(time.Duration(h.passed.Load())) }
	if h.prepare != nil {
		h.prepare(a)
	}
	at, err := app.Listen(cfg.HTTP.Listen)
	if err != nil {
		h.t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(h.t.Context())
	ended := make(chan error, 1)
	go func() { ended <- a.Serve(ctx, at) }()
	end := func() {
		cancel()
		if err := <-ended; err != nil {
			h.t.Error(err)
		}
		ended <- nil
	}
	h.t.Cleanup(end)
	h.replicas, h.ends = append(h.replicas, a), append(h.ends, end)
	clustertest.WaitUntil(h.t, "the state is open", func() bool { _, err := a.State.CurrentStore(); return err == nil })
}

// look makes every replica ping every database several times, and report the result.
func (h *fleet) look(times int) {
	h.t.Helper()
	for range times {
		for _, a := range h.replicas {
			for _, name := range a.Health.Databases {
				a.Health.PingDatabase(h.t.Context(), name)
			}
			a.Scheduler.RaiseAlarmsOrPostStateDBOutage(h.t.Context(), a.Health.UnreachableDatabases())
		}
	}
}

func (h *fleet) hears(where lane, how, want string) { h.t.Helper(); h.reads("ana", where, how, want) }

// If a server with twenty databases stops, there is one message, however many replicas notice it and however often, even if
// dbbot restarts meanwhile. There is one more when the server is back.
func TestNoStorm(t *testing.T) {
	clustertest.SkipIfShort(t)
	t.Parallel()
	h := newFleet(t, programtest.TakeDatabases(t))
	h.look(2)
	h.server.Stop()
	h.look(1)
	h.hearsNothing("ana")
	h.look(2)
	h.hears(everyone, "", "20 databases: critical\n20 databases do not answer: db01, db02, db03, and 17 more. Of db01: … Detected … @U0ANA, @U0BEN")
	h.ends[0]()
	h.replicas = h.replicas[1:]
	h.serve()
	h.look(3)
	h.hearsNothing("ana")
	if err := h.server.Start(); err != nil {
		t.Fatal(err)
	}
	h.look(1)
	h.minutesUntil(goodAgain)
	h.hears(everyone, ", finally", "20 databases: warning\nOK again since …")
	h.minutesUntil(allWell)
	h.hears(everyone, ", again", "20 databases: OK\nResolved …")
	h.hears(inThread, "", "🟢 db01, db02, db03, and 17 more are OK again, after …")
	h.nothingLeft()
}

// If dbbot's own database is down together with all others, the replicas still post only one message.
func TestOutageIsSaidWithoutTheState(t *testing.T) {
	clustertest.SkipIfShort(t)
	t.Parallel()
	h := newFleet(t, programtest.TakeDatabases(t))
	h.look(1)
	h.server.Stop()
	h.state.Stop()
	h.look(3)
	h.hears(everyone, "", "20 databases: critical\n20 databases do not answer: … @U0ANA, @U0BEN\ndbbot: critical, dbbot's own database … Until it recovers, approvals, changes and backups do not work. …")
	h.clicks("ana", "Diagnose db01", false) // this needs nothing that is down
	h.hears(alone, "", "Connection to db01, production: critical …")
	for _, way := range []clustertest.Proxy{h.server, h.state} {
		if err := way.Start(); err != nil {
			t.Fatal(err)
		}
	}
	clustertest.WaitUntil(t, "the state answers", func() bool { _, err := h.replicas[0].State.ReadAlarmState(t.Context()); return err == nil })
	h.look(2)
	h.hears(everyone, ", again", "dbbot: OK\ndbbot's own database answers again, after …")
	h.hears(inThread, "", "dbbot's own database answers again, after …")
	h.nothingLeft()
}
