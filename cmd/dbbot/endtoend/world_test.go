package endtoend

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

// world is everything that a conversation needs: a real PostgreSQL and Redis, the local workspace, and `dbbot serve`, with
// one or several instances.
type world struct {
	demo.EmulatedServices
	base         string // the address of the workspace
	log          *programtest.LockedBuffer
	bot          string // the bot's user id
	databases    programtest.Databases
	state        string // this world's own state database
	redis        string
	health       string // the health endpoint of the application that uses orders
	config       workspace.Config
	file         string           // dbbot's configuration file
	shop         programtest.Shop // for conversations about migrations
	proxyAddress string           // the address of the proxy that stands for a managed service; empty for direct connections
}

func newWorld(t testing.TB, databases programtest.Databases, instances int, with ...func(*world)) *world {
	t.Helper()
	w, _ := emptyWorld(t, databases)
	w.file = "testdata/conversation.yml"
	for _, more := range with {
		more(w)
	}
	ana := w.openListener(t, "U0ANA")
	for n := range instances {
		w.serve(t, ana, 2*(n+1))
	}
	return w
}

// emptyWorld returns a world in which dbbot does not run yet, and its workspace.
func emptyWorld(t testing.TB, databases programtest.Databases, changes ...func(*workspace.Config)) (*world, *workspace.Server) {
	t.Helper()
	manifest, err := os.ReadFile(filepath.Join(programtest.Root, "manifest.yml"))
	if err != nil {
		t.Fatal(err)
	}
	cfg, err := workspace.Load(workspace.Source{Name: "manifest.yml", Text: manifest}, workspace.DefaultSeed())
	if err != nil {
		t.Fatal(err)
	}
	cfg.Limits.MessagesPerSecond, cfg.Limits.TiersPerMin = -1, [5]float64{-1, -1, 0, -1, -1} // like Slack, limit how often the members of user groups can be read
	for _, id := range []string{"S0SUPPORT", "S0FINANCE"} {
		cfg.Usergroups = append(cfg.Usergroups, workspace.Usergroup{ID: id, Handle: strings.ToLower(id), Name: id, Users: []string{"U0GUS"}})
	}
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
	return &world{
		EmulatedServices: around,
		health:           shop.URL + "/health",
		base:             site.URL, bot: cfg.Apps[0].BotUser, log: &programtest.LockedBuffer{}, config: cfg,
		databases: databases, state: databases.CreateStateDatabase(t), redis: "redis://" + miniredis.RunT(t).Addr(),
	}, space
}

// env is the environment of the program.
func (w *world) env(name string) (string, bool) {
	value, ok := map[string]string{
		"SLACK_API_URL": w.base + "/api/", "SLACK_BOT_TOKEN": w.config.Apps[0].BotToken, "SLACK_APP_TOKEN": w.config.Apps[0].AppToken,
		"ORDERS_URL": w.databases.ReaderURL("orders"), "REPORTING_URL": w.databases.ReaderURL("reporting"),
		"ORDERS_OWNER_URL": w.databases.OwnerURL("orders"), "REPORTING_OWNER_URL": w.databases.OwnerURL("reporting"),
		"DBBOT_STATE_URL": w.state + programtest.PrismaParameters, "REDIS_URL": w.redis, "SHOP_HEALTH": w.health,
		"DBBOT_AUDIT_KEY": strings.Repeat("only for tests. ", 4),
	}[name]
	if of := cmp.Or(w.shop.Variable(name), w.EmulatedServices.Env[name]); of != "" {
		value, ok = of, true
	}
	if w.proxyAddress != "" {
		value = strings.NewReplacer(fmt.Sprintf("127.0.0.1:%d", w.databases.Server.Port), w.proxyAddress, "sslmode=disable", "sslmode=require").Replace(value)
	}
	return value, ok
}

// useManagedProxy makes dbbot connect to all databases through a proxy, like at a managed service.
func (w *world) useManagedProxy(t testing.TB) {
	t.Helper()
	u, err := url.Parse(clustertest.StartManagedProxy(t, w.databases.Server.URL("postgres")))
	if err != nil {
		t.Fatal(err)
	}
	w.proxyAddress = u.Host
}

// serve runs the program in this process until the test ends. It returns when the given number of sockets is open.
func (w *world) serve(t testing.TB, ana *listener, sockets int) {
	t.Helper()
	w.serveWithEnvironment(t, w.env, ana, sockets)
}

// serveWithEnvironment also returns a function that ends the program earlier.
func (w *world) serveWithEnvironment(t testing.TB, env config.Environment, ana *listener, sockets int) (stop func()) {
	t.Helper()
	file, err := filepath.Abs(w.file)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan int, 1)
	go func() {
		ended <- programtest.Program.Run(ctx, []string{"serve", "--config", file}, env, w.log, w.log)
	}()
	stop = sync.OnceFunc(func() {
		cancel()
		if code := <-ended; code != 0 {
			t.Errorf("serve: exit %d, want 0:\n%s", code, w.log)
		}
	})
	t.Cleanup(stop)
	for ana.sockets < sockets {
		select {
		case code := <-ended:
			ended <- code
			t.Fatalf("serve ended with %d before it was connected:\n%s", code, w.log)
		case <-ana.changed:
			ana.sockets = w.countSockets(t)
		case <-time.After(programtest.WaitTimeout):
			t.Fatalf("not connected:\n%s", w.log)
		}
	}
	clustertest.WaitUntil(t, "the instance can change things", func() bool { return strings.Count(w.log.String(), "msg=working") >= sockets/2 })
	return stop
}

// callPage calls the workspace like its web page.
func (w *world) callPage(t testing.TB, what string, in map[string]any, out any) {
	t.Helper()
	body, err := json.Marshal(in)
	if err != nil {
		t.Fatal(err)
	}
	answer, err := http.Post(w.base+"/page/"+what, "application/json", bytes.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	w.decodeResponse(t, answer, out)
}

func (w *world) decodeResponse(t testing.TB, answer *http.Response, out any) {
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

func (w *world) fetchBootData(t testing.TB, as string) (b bootData) {
	t.Helper()
	answer, err := http.Get(w.base + "/page/boot?as=" + as)
	if err != nil {
		t.Fatal(err)
	}
	w.decodeResponse(t, answer, &b)
	return b
}

func (w *world) countSockets(t testing.TB) int {
	t.Helper()
	return w.fetchBootData(t, "U0ANA").App.Sockets
}

// findChannelID returns the id of a channel such as "#orders". Ben is a member of every channel.
func (w *world) findChannelID(t testing.TB, name string) string {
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

func (w *world) inChannel(t testing.TB, user, channel string) bool {
	t.Helper()
	for _, c := range w.fetchBootData(t, user).Channels {
		if c.ID == channel {
			return true
		}
	}
	return false
}
