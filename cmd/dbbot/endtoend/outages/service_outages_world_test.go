package outages

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/dbbot/dbbot/bot/workspace"
	"github.com/dbbot/dbbot/cmd/dbbot/app"
	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/cmd/dbbot/endtoend/worldtest"
	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/cmd/dbbot/services"
	"github.com/dbbot/dbbot/cmd/dbbot/terminal"
	"github.com/dbbot/dbbot/ops/platform/vercel"
	"github.com/dbbot/dbbot/ops/status/alarm"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/emulator"

	"github.com/jackc/pgx/v5"
)

// outageWorld is the whole program with a Drizzle project at Neon, Vercel and GitHub. Each service can fail by itself. Only
// the test starts checks.
type outageWorld struct {
	*worldtest.World
	t                  *testing.T
	app                *app.App
	space              *workspace.Server
	gitHub             *emulator.GitHub
	earlierStatusCount int    // before the merge
	gitAddress         string // without .git
	breakers           map[string]breaker
	stateConn          *pgx.Conn // works during an outage of the state database
	hasSilentService   bool
}

func startOutageWorld(t *testing.T, databases programtest.Databases, stores *gatedStores) *outageWorld {
	w, space := worldtest.NewEmptyWorld(t, databases)
	o := &outageWorld{
		World: w, t: t, space: space, breakers: map[string]breaker{},
		stateConn: clustertest.Connect(t, w.State),
	}
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("messages:\n%s\n\nlog:\n%s", strings.Join(o.readChannel(), "\n\n"), w.Log)
		}
	})

	vars := o.startServices(stores)
	cfg, err := config.Load("testdata/outages.yml", func(name string) (string, bool) {
		if value, isSet := vars[name]; isSet {
			return value, true
		}
		return w.LookupEnv(name)
	}, config.Need{Slack: true})
	if err != nil {
		t.Fatal(err)
	}
	if err := vercel.New(services.VercelConfig(cfg, cfg.Apps[0])).SetWaitForMigrations(t.Context(), true); err != nil {
		t.Fatal(err)
	}

	w.StartWithStoppedClock(t)
	o.app, err = app.NewForSlack(cfg, terminal.NewLog(w.Log, cfg.Log))
	if err != nil {
		t.Fatal(err)
	}
	o.app.Health.PingInterval = time.Hour
	serveApp(t, o.app, cfg.HTTP.Listen)
	programtest.WaitForLog(t, w.Log, "msg=working")
	programtest.WaitForLog(t, w.Log, "msg=ready")
	return o
}

// startServices returns the variables of the configuration.
func (o *outageWorld) startServices(stores *gatedStores) map[string]string {
	t, hub, token := o.t, o.t.TempDir(), rand.Text()
	empty := programtest.NewPrismaShop(t, o.Databases)
	clustertest.Exec(t, empty.URL,
		slices.Concat(worldtest.FirstDrizzleDatabaseSQL, []string{"INSERT INTO orders DEFAULT VALUES"})...)
	o.Shop = worldtest.CreateDrizzleProject(t, filepath.Join(hub, "acme", "shop.git"))
	o.Shop.URL = empty.URL

	o.gitHub = &emulator.GitHub{Token: token, Repository: "acme/shop"}
	o.gitHub.IsPublic = true // its status gets no link to the card, so dbbot writes it only once
	o.Vercel = &emulator.Vercel{Token: rand.Text(), Team: "team_1", Project: "web", Domain: "shop.example.com", GitHubName: "acme/shop"}
	o.Vercel.Deploy(o.Shop.NewestBuild(t))

	addGate := func(service string) *httpGate {
		gate := &httpGate{}
		o.breakers[service] = gate.fail
		return gate
	}
	slack := addGate("Slack")
	slack.refuseLogin = refuseSlackLogin
	o.gitAddress = addGate("git host").serve(t, httptest.NewTLSServer, worldtest.NewGitHandler(t, hub, token)) +
		"/acme/shop"

	now := time.Now().UTC()
	vars := map[string]string{
		"READER_URL": o.Databases.ReaderURL(empty.Database), "OWNER_URL": empty.URL,
		"GIT_TOKEN": token, "VERCEL_TOKEN": o.Vercel.Token,
		"SCHEDULE": fmt.Sprintf("%d %d * * *", now.Minute(), now.Hour()), // its time has just passed

		"SLACK_API_URL": slack.serve(t, httptest.NewServer, o.space.Handler()) + "/api/",
		"GIT_URL":       o.gitAddress + ".git",
		"GITHUB_API":    addGate("GitHub").serve(t, httptest.NewServer, o.gitHub),
		"VERCEL_API":    addGate("Vercel").serve(t, httptest.NewServer, o.Vercel),
		"NEON_API":      addGate("Neon").serve(t, httptest.NewServer, o.Neon),
	}
	vars["STORE"], o.breakers["store"] = stores.addStore()
	vars["DBBOT_STATE_URL"], o.breakers["state database"] = newGatedStateDatabase(t, o.World)
	vars["REDIS_URL"], o.breakers["Redis"] = startGatedRedis(t)
	return vars
}

// causeWork merges a migration, whose build then waits. It also makes the backup due, and blocks a session.
func (o *outageWorld) causeWork() {
	o.Shop.RunGit(o.t, "merge", "--quiet", "--ff-only", "staging")
	o.earlierStatusCount = len(o.gitHub.Statuses())
	o.Vercel.Deploy(o.Shop.NewestBuild(o.t))

	clustertest.Exec(o.t, o.State,
		"UPDATE dbbot.schedules SET since = since - interval '1 hour', last = NULL WHERE key LIKE 'backup %'",
		`UPDATE dbbot.task_records SET value = value::jsonb || jsonb_build_object('CheckedAt', now() - interval '1h')
			WHERE kind = 'compute'`)
	o.blockSession()
}

func (o *outageWorld) blockSession() {
	const updateSQL = "UPDATE orders SET id = id"
	blocker, waiter := clustertest.Connect(o.t, o.Shop.URL), clustertest.Connect(o.t, o.Shop.URL)
	if _, err := blocker.Exec(o.t.Context(), "BEGIN; "+updateSQL); err != nil {
		o.t.Fatal(err)
	}

	var waiting sync.WaitGroup
	waiting.Go(func() { _, _ = waiter.Exec(o.t.Context(), updateSQL) }) // it waits until the test ends
	o.t.Cleanup(waiting.Wait)

	const isLongEnoughSQL = "SELECT EXISTS (SELECT FROM pg_locks WHERE pid = %d AND waitstart < clock_timestamp() - interval '1 s')"
	worldtest.WaitForSQLCondition(o.t, o.stateConn, "the session has waited for blocked_bad",
		fmt.Sprintf(isLongEnoughSQL, waiter.PgConn().PID()))
}

const maxTickAttempts = 3

// RunCheck does what the program does by itself in a minute. It repeats a tick in which a healthy service was too slow.
// Otherwise backdateFailures would turn a busy machine into a second outage.
func (o *outageWorld) runCheck() {
	for range maxTickAttempts {
		o.Neon.RecordQuery(time.Now())
		err := o.app.Scheduler.Tick(o.t.Context()) // the log has the errors
		if o.hasSilentService || !errors.Is(err, context.DeadlineExceeded) {
			break
		}
		o.t.Logf("a tick was too slow: %v", err)
	}
	o.app.Scheduler.RaiseAlarmsOrPostStateDBOutage(o.t.Context(), nil)

	const hasTriedSQL = "SELECT coalesce(max(attempts) > 0, true) FROM dbbot.messages WHERE sent < wanted AND NOT lost"
	worldtest.WaitForSQLCondition(o.t, o.stateConn, "dbbot has tried to send its messages", hasTriedSQL)
}

func (o *outageWorld) waitUntilIdle() {
	worldtest.WaitForSQLCondition(o.t, o.stateConn, "no request runs and all messages are sent", `SELECT
		NOT EXISTS (SELECT FROM dbbot.requests WHERE state IN ('approved', 'running'))
		AND NOT EXISTS (SELECT FROM dbbot.messages WHERE sent < wanted AND NOT lost)`)
}

// backdateFailures makes everything that fails now have failed for that much longer.
func (o *outageWorld) backdateFailures(by time.Duration) {
	o.updateAlarmState(func(state *alarm.State) {
		for i, task := range state.Tasks {
			if task.FailureCount > 0 {
				state.Tasks[i].FailingSince = task.FailingSince.Add(-by)
			}
		}
		for i, pending := range state.Pending {
			state.Pending[i].FirstSeenAt = pending.FirstSeenAt.Add(-by)
		}
		for i, incident := range state.Open {
			state.Open[i].NotifiedAt = incident.NotifiedAt.Add(-by)
		}
	})
}

// backdateGitCache changes when dbbot has last reached this world's repository. All tests share the cache.
func (o *outageWorld) backdateGitCache(by time.Duration) {
	files, _ := filepath.Glob(filepath.Join(os.Getenv("CACHE_DIRECTORY"), "git", "*.zip")) // the pattern is valid
	for _, file := range files {
		if content, _ := os.ReadFile(file); bytes.Contains(content, []byte(o.gitAddress)) {
			if err := os.Chtimes(file, time.Time{}, time.Now().Add(-by)); err != nil {
				o.t.Fatal(err)
			}
		}
	}
}

func (o *outageWorld) updateAlarmState(update func(*alarm.State)) {
	ctx := o.t.Context()
	err := pgx.BeginFunc(ctx, o.stateConn, func(tx pgx.Tx) error {
		state := o.readAlarmState("FOR UPDATE")
		update(&state)
		encoded, err := json.Marshal(state)
		if err == nil {
			_, err = tx.Exec(ctx, "UPDATE dbbot.board SET alarms = $1", string(encoded))
		}
		return err
	})
	if err != nil {
		o.t.Fatal(err)
	}
}

func (o *outageWorld) readAlarmState(lockClause string) (state alarm.State) {
	stored := programtest.QueryValue[string](o.t, o.stateConn, "SELECT alarms FROM dbbot.board "+lockClause)
	if err := json.Unmarshal([]byte(stored), &state); err != nil {
		o.t.Fatal(err)
	}
	return state
}

func (o *outageWorld) listOpenAlarms() []alarm.Alarm {
	state := o.readAlarmState("")
	return append(state.OpenAlarms(""), state.OpenAlarms("shop")...)
}

// readChannel returns the texts of the messages, without replies.
func (o *outageWorld) readChannel() (texts []string) {
	for _, m := range o.space.Messages(worldtest.OrdersChannel, "") {
		if m.ThreadTS == "" || m.ThreadTS == m.TS {
			texts = append(texts, programtest.MessageText(m))
		}
	}
	return texts
}

// serveApp runs the program until the test ends or calls stop.
func serveApp(t testing.TB, a *app.App, address string) (stop func()) {
	t.Helper()
	listener, err := app.Listen(address)
	if err != nil {
		t.Fatal(err)
	}

	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- a.Serve(ctx, listener) }()

	stop = sync.OnceFunc(func() {
		cancel()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
	t.Cleanup(stop)
	return stop
}
