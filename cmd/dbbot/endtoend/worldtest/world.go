package worldtest

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/dbbot/dbbot/bot/workspace"
	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/cmd/dbbot/demo"
	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"

	"github.com/alicebob/miniredis/v2"
)

// World is everything that a conversation needs: a real PostgreSQL and Redis, the local workspace, and `dbbot serve`,
// with one or several instances.
type World struct {
	demo.EmulatedServices
	Base         string // the address of the workspace
	Log          *programtest.LockedBuffer
	Transcript   Transcript
	Bot          string // the bot's user id
	Databases    programtest.Databases
	State        string               // this world's own state database
	redis        *miniredis.Miniredis // nil if the world has not started one
	health       string               // the health endpoint of the application that uses orders
	Config       workspace.Config
	File         string           // dbbot's configuration file
	Shop         programtest.Shop // for conversations about migrations
	proxyAddress string           // the address of the proxy that stands for a managed service; empty for direct connections
}

func NewWorld(t testing.TB, databases programtest.Databases, instances int, with ...func(*World)) *World {
	t.Helper()
	w, _ := NewEmptyWorld(t, databases)
	w.File = findConfig("conversation.yml")
	for _, more := range with {
		more(w)
	}
	ana := w.OpenListener(t, "U0ANA")
	for n := range instances {
		w.Serve(t, ana, 2*(n+1))
	}
	return w
}

// NewEmptyWorld returns a world in which dbbot does not run yet, and its workspace.
func NewEmptyWorld(
	t testing.TB, databases programtest.Databases, changes ...func(*workspace.Config),
) (*World, *workspace.Server) {
	t.Helper()
	manifest, err := os.ReadFile(filepath.Join(programtest.Root, "manifest.yml"))
	if err != nil {
		t.Fatal(err)
	}
	cfg, err := workspace.Load(workspace.Source{Name: "manifest.yml", Text: manifest}, workspace.DefaultSeed())
	if err != nil {
		t.Fatal(err)
	}
	// Like Slack, limit how often the members of user groups can be read.
	cfg.Limits.MessagesPerSecond, cfg.Limits.TiersPerMin = -1, [5]float64{-1, -1, 0, -1, -1}
	for _, id := range []string{"S0SUPPORT", "S0FINANCE"} {
		cfg.Usergroups = append(cfg.Usergroups, workspace.Usergroup{ID: id, Handle: strings.ToLower(id), Name: id, Users: []string{"U0GUS"}})
	}
	addAlertApp(&cfg)
	for _, change := range changes {
		change(&cfg)
	}
	space := workspace.New(cfg)
	site := httptest.NewServer(space.Handler())
	t.Cleanup(func() { space.Close(); site.Close() })
	shop := httptest.NewServer(demo.ShopHealthEndpoint{DatabaseURL: ops.Secret(databases.OwnerURL("orders"))})
	t.Cleanup(shop.Close)
	around, err := demo.StartEmulators(nil, []string{"shop", "carts"}, func(played http.Handler) (string, error) {
		site := httptest.NewServer(played)
		t.Cleanup(site.Close)
		return site.URL, nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return &World{
		EmulatedServices: around,
		health:           shop.URL + "/health",
		Base:             site.URL, Bot: cfg.Apps[0].BotUser, Log: &programtest.LockedBuffer{}, Config: cfg,
		Databases: databases, State: databases.CreateStateDatabase(t), redis: miniredis.RunT(t),
	}, space
}

// LookupEnv is the environment of the program.
func (w *World) LookupEnv(name string) (string, bool) {
	value, ok := map[string]string{
		"SLACK_API_URL": w.Base + "/api/", "SLACK_BOT_TOKEN": w.Config.Apps[0].BotToken,
		"SLACK_APP_TOKEN": w.Config.Apps[0].AppToken,
		"ORDERS_URL":      w.Databases.ReaderURL("orders"), "REPORTING_URL": w.Databases.ReaderURL("reporting"),
		"ORDERS_OWNER_URL": w.Databases.OwnerURL("orders"), "REPORTING_OWNER_URL": w.Databases.OwnerURL("reporting"),
		"DBBOT_STATE_URL": w.State + programtest.PrismaParameters, "SHOP_HEALTH": w.health,
		"REDIS_URL": w.redisURL(), "DBBOT_AUDIT_KEY": strings.Repeat("only for tests. ", 4),
	}[name]
	if of := cmp.Or(w.Shop.Variable(name), w.EmulatedServices.Env[name]); of != "" {
		value, ok = of, true
	}
	if w.proxyAddress != "" {
		value = strings.NewReplacer(fmt.Sprintf("127.0.0.1:%d", w.Databases.Server.Port), w.proxyAddress,
			"sslmode=disable", "sslmode=require").Replace(value)
	}
	return value, ok
}

func (w *World) redisURL() string {
	if w.redis == nil {
		return ""
	}
	return "redis://" + w.redis.Addr()
}

// UseManagedProxy makes dbbot connect to all databases through a proxy, like at a managed service.
func (w *World) UseManagedProxy(t testing.TB) {
	t.Helper()
	u, err := url.Parse(clustertest.StartManagedProxy(t, w.Databases.Server.URL("postgres")))
	if err != nil {
		t.Fatal(err)
	}
	w.proxyAddress = u.Host
}

// Serve runs the program in this process until the test ends. It returns when the given number of sockets is open.
func (w *World) Serve(t testing.TB, ana *Listener, sockets int) {
	t.Helper()
	w.ServeWithEnvironment(t, w.LookupEnv, ana, sockets)
}

// ServeWithEnvironment also returns a function that ends the program earlier.
func (w *World) ServeWithEnvironment(t testing.TB, env config.Environment, ana *Listener, sockets int) (stop func()) {
	t.Helper()
	file, err := filepath.Abs(w.File)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan int, 1)
	go func() {
		ended <- programtest.Program.Run(ctx, []string{"serve", "--config", file}, env, w.Log, w.Log)
	}()
	stop = sync.OnceFunc(func() {
		cancel()
		if code := <-ended; code != 0 {
			t.Errorf("serve: exit %d, want 0:\n%s", code, w.Log)
		}
	})
	t.Cleanup(stop)
	for ana.sockets < sockets {
		select {
		case code := <-ended:
			ended <- code
			t.Fatalf("serve ended with %d before it was connected:\n%s", code, w.Log)
		case <-ana.changed:
			ana.sockets = w.countSockets(t)
		case <-time.After(programtest.WaitTimeout):
			t.Fatalf("not connected:\n%s", w.Log)
		}
	}
	clustertest.WaitUntil(t, "the instance can change things", func() bool {
		return strings.Count(w.Log.String(), "msg=working") >= sockets/2
	})
	return stop
}

// CallPage calls the workspace like its web page.
func (w *World) CallPage(t testing.TB, what string, in map[string]any, out any) {
	t.Helper()
	body, err := json.Marshal(in)
	if err != nil {
		t.Fatal(err)
	}
	answer, err := http.Post(w.Base+"/page/"+what, "application/json", bytes.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	w.decodeResponse(t, answer, out)
}

func (w *World) decodeResponse(t testing.TB, answer *http.Response, out any) {
	t.Helper()
	defer answer.Body.Close()
	var raw json.RawMessage
	if err := json.NewDecoder(answer.Body).Decode(&raw); err != nil {
		t.Fatal(err)
	}
	var status struct {
		OK    bool
		Error string
	}
	if err := json.Unmarshal(raw, &status); err != nil || !status.OK {
		t.Fatalf("the workspace refused: %s %v", raw, err)
	}
	if out != nil {
		if err := json.Unmarshal(raw, out); err != nil {
			t.Fatal(err)
		}
	}
}

type bootData struct {
	Channels []struct {
		ID, Name string
		Members  []string
	}
	App struct{ Sockets int }
}

func (w *World) fetchBootData(t testing.TB, as string) (b bootData) {
	t.Helper()
	answer, err := http.Get(w.Base + "/page/boot?as=" + as)
	if err != nil {
		t.Fatal(err)
	}
	w.decodeResponse(t, answer, &b)
	return b
}

func (w *World) countSockets(t testing.TB) int {
	t.Helper()
	return w.fetchBootData(t, "U0ANA").App.Sockets
}

// findChannelID returns the id of a channel such as "#orders". Ben is a member of every channel.
func (w *World) findChannelID(t testing.TB, name string) string {
	t.Helper()
	for _, as := range []string{"U0BEN", "U0LEE"} {
		for _, c := range w.fetchBootData(t, as).Channels {
			if "#"+c.Name == name {
				return c.ID
			}
		}
	}
	t.Fatalf("no channel %s", name)
	return ""
}

func (w *World) inChannel(t testing.TB, user, channel string) bool {
	t.Helper()
	for _, c := range w.fetchBootData(t, user).Channels {
		if c.ID == channel {
			return true
		}
	}
	return false
}

// findConfig returns the path of a configuration that several packages use.
func findConfig(name string) string {
	return filepath.Join(programtest.Root, "cmd/dbbot/endtoend/testdata", name)
}
