package evidence

import (
	"cmp"
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/emulator"
	"github.com/dbbot/dbbot/ops/testkit/hosted"
)

// shopSQL has rows whose partition a restore computes again, with the function as it is by then.
const shopSQL = `CREATE TABLE customers (id int PRIMARY KEY, name text);
	CREATE TABLE orders (id bigserial PRIMARY KEY, customer_id int, total int NOT NULL);
	CREATE FUNCTION find_zone(id int) RETURNS int IMMUTABLE LANGUAGE sql AS 'SELECT id % 2';
	CREATE TABLE parcels (id int) PARTITION BY LIST (find_zone(id));
	CREATE TABLE parcels_1 PARTITION OF parcels FOR VALUES IN (1);
	INSERT INTO customers VALUES (1, 'Ana');
	INSERT INTO parcels VALUES (1), (3);`

const historySQL = `CREATE TABLE schema_migrations (version bigint PRIMARY KEY, dirty boolean NOT NULL);
	INSERT INTO schema_migrations VALUES (1, false)`

const shopConfig = `slack: {team: T0DEMO, channel: C0DBOPS}
policy:
  - environments: ["*"]
    read: {allow: [everyone]}
    operate: {allow: [engineers]}
    change: {allow: [engineers], approve: {by: [leads], count: 1}}
groups: {engineers: {usergroups: [S0ENGINEER]}, leads: {users: [U0LEE]}}
state: {url: "${DBBOT_STATE_URL}"}
audit: {key: "${DBBOT_AUDIT_KEY}"}
http: {listen: "127.0.0.1:0", agents: "http://localhost"}
check_every: 5s
temporary_server: true
databases:
  - name: shop
    environment: production
    channel: C0ORDERS
    url: %q
    migrate_url: %q
    status: {restart_watch: 1s}
    backup: {store: "file://%s", verify: each}
    migrations:
      tool: golang-migrate
      dir: db
      rehearse: rows
      git: {url: %q, github_api: %q, comments: true}
`

// shop is a team whose owner is no superuser. The application and dbbot's reader have roles of their own.
type shop struct {
	*team
	server hosted.Server
	gitHub *emulator.GitHub
	appURL string
}

var serverSettings = map[string]string{
	"shared_preload_libraries": "pg_stat_statements", "fsync": "on", "full_page_writes": "on",
}

// newShop returns a shop that lacks one source of evidence. dbbot does not run yet.
func newShop(t *testing.T, missing source) *shop {
	startServer := clustertest.Start
	if missing.hasPrivateLocale {
		startServer = clustertest.StartWithPrivateLocale
	}
	s := &shop{team: newTeam(t), server: hosted.SetUpOwn(t, startServer(t, serverSettings))}
	s.appURL = clustertest.URLForRole(t, s.server.OwnerURL(), "web", hosted.Password)

	login := " LOGIN PASSWORD '" + hosted.Password + "'"
	clustertest.Exec(t, s.server.SuperuserURL(), "CREATE EXTENSION pg_stat_statements",
		"CREATE ROLE reader"+login+" IN ROLE pg_monitor", "CREATE ROLE web"+login)
	clustertest.Exec(t, s.server.OwnerURL(), shopSQL, historySQL,
		"GRANT ALL ON customers, orders, orders_id_seq TO web")

	if missing.hasPrivateExtension && !s.server.OfferExtension(t, "labels", "CREATE DOMAIN label AS text") {
		t.Skip("needs a server with another folder for extensions")
	}
	clustertest.Exec(t, s.server.SuperuserURL(), cmp.Or(missing.sql, "SELECT"))

	s.World.Shop.Dir = filepath.Join(s.World.Shop.Repository, "db")
	s.World.Shop.WriteFile(t, "1_shop.up.sql", shopSQL)
	s.World.Shop.Commit(t, "The shop")

	readerURL := clustertest.URLForRole(t, s.server.OwnerURL(), "reader", hosted.Password)
	config := fmt.Sprintf(shopConfig,
		readerURL, s.server.OwnerURL(), t.TempDir(), s.World.Shop.Repository, s.startGitHub())
	s.World.File = filepath.Join(t.TempDir(), "dbbot.yml")
	programtest.WriteFile(t, s.World.File, strings.NewReplacer(missing.configEdits...).Replace(config))
	return s
}

func (s *shop) startGitHub() (apiURL string) {
	s.gitHub = &emulator.GitHub{Token: "token", Repository: "acme/shop"}
	api := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		r.URL.Path = strings.Replace(r.URL.Path, s.World.Shop.Repository, "/acme/shop", 1)
		s.gitHub.ServeHTTP(w, r)
	}))
	s.T.Cleanup(api.Close)
	return api.URL
}

// planEverywhere opens a pull request with a file, and returns its comment and the first screens of its plan.
func (s *shop) planEverywhere(sql string) map[string]string {
	number := len(s.gitHub.Comments()) + 1
	branch := fmt.Sprint("change", number)
	repository := s.World.Shop
	repository.WriteFile(s.T, "2_change.up.sql", sql)
	repository.CommitOnBranch(s.T, branch, "Change the shop")

	commit := repository.RunGit(s.T, "rev-parse", branch)
	repository.RunGit(s.T, "update-ref", fmt.Sprintf("refs/pull/%d/head", number), commit)
	s.gitHub.PushPullRequest(emulator.PullRequest{
		Number: number, Author: "ana", Commit: commit, Base: "main", Files: []string{"db/2_change.up.sql"},
	})

	screens := s.askEverywhere("migrate plan shop from " + branch)
	clustertest.WaitUntil(s.T, "dbbot has commented", func() bool { return len(s.gitHub.Comments()) == number })
	screens["pull request"] = s.gitHub.Comments()[number-1].Body
	return screens
}
