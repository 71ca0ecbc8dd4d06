package backupcmd

import (
	"strings"
	"testing"

	"github.com/dbbot/dbbot/cmd/dbbot/config/configtest"
	"github.com/dbbot/dbbot/ops/pg/privateserver"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

const twoEnvironmentsConfig = `
databases:
  - name: shop
    environment: production
    url: ${SHOP_URL}
    migrate_url: ${SHOP_URL}
    hide: [customer.email]
    backup: {store: "${STORE}"}
  - name: shop-staging
    environment: staging
    url: ${STAGING_URL}
    migrate_url: ${STAGING_URL}
    backup: {store: "${STORE}"}
`

// twoEnvironments is one server with the databases shop and shop_staging. Each has an owner and a role for its
// application, whose names begin with that of the database.
type twoEnvironments struct {
	bareMachine
	server *privateserver.Cluster
	config string
}

func newTwoEnvironments(t *testing.T) twoEnvironments {
	t.Helper()
	testkit.SkipIfShort(t)
	t.Parallel()

	e := twoEnvironments{server: clustertest.Start(t, nil), config: configtest.WriteFile(t, twoEnvironmentsConfig)}
	for _, name := range []string{"shop", "shop_staging"} {
		clustertest.Exec(t, e.server.URL("postgres"),
			"CREATE ROLE "+name+"_owner LOGIN CREATEDB CREATEROLE PASSWORD 'stone' IN ROLE pg_signal_backend",
			"CREATE ROLE "+name+"_web",
			"CREATE DATABASE "+name+" OWNER "+name+"_owner")
		clustertest.Exec(t, e.ownerURL(name),
			"ALTER DEFAULT PRIVILEGES GRANT SELECT ON TABLES TO "+name+"_web",
			"CREATE TABLE customer (id serial PRIMARY KEY, email text)",
			"REVOKE TRUNCATE ON customer FROM "+name+"_owner",
			"INSERT INTO customer (email) VALUES ('ana@"+name+"')")
	}

	e.t = t
	e.store = "file://" + t.TempDir()
	e.vars = map[string]string{
		"STORE":       e.store,
		"SHOP_URL":    e.ownerURL("shop"),
		"STAGING_URL": e.ownerURL("shop_staging"),
	}
	for _, name := range []string{"shop", "shop-staging"} {
		e.expectExit(0, "backup", "now", name, "--config", e.config)
	}
	return e
}

func (te twoEnvironments) ownerURL(database string) string {
	return te.server.URLWithLogin(database+"_owner", "stone", database)
}

// expectOwnDatabase checks that the owner can work with the restored data, and that the other owner cannot.
func (te twoEnvironments) expectOwnDatabase(database, source string) {
	te.t.Helper()
	if got := clustertest.QueryText(te.t, te.ownerURL(database), "SELECT email FROM customer"); got != "ana@"+source {
		te.t.Errorf("email in %s = %s, want that of %s", database, got, source)
	}
	clustertest.Exec(te.t, te.ownerURL(database), "INSERT INTO customer DEFAULT VALUES",
		"ALTER TABLE customer ADD phone text", "CREATE TABLE coupon ()")

	for in, role := range map[string]string{database: source + "_owner", source: database + "_owner"} {
		canDeleteSQL := "SELECT has_table_privilege('" + role + "', 'customer', 'DELETE')::text"
		if clustertest.QueryText(te.t, te.server.URL(in), canDeleteSQL) != "false" {
			te.t.Errorf("%s can delete rows of %s", role, in)
		}
	}
}

func TestProductionOverStagingNamesBothAndKeepsThemApart(t *testing.T) {
	for name, findLogin := range map[string]func(twoEnvironments) string{
		"staging's login":       func(e twoEnvironments) string { return e.ownerURL("shop_staging") },
		"administrator's login": func(e twoEnvironments) string { return e.server.URL("postgres") },
	} {
		t.Run(name, func(t *testing.T) {
			e := newTwoEnvironments(t)
			e.vars["DBBOT_SERVER_URL"] = findLogin(e)
			over := []string{"restore", "latest", "over", "shop_staging", "-d", "shop", "--config", e.config}

			_, preview := e.expectExit(0, append(over, "--look")...)
			e.expectContains(preview, "data of shop (production) into shop-staging (staging)", "personal data",
				"customer.email", "the backup has none for them: shop_staging_web",
				"get access to shop_staging: shop_web")

			result, _ := e.expectExit(0, append(over, "--confirm", "shop_staging")...)
			e.expectContains(result, "matches its manifest")
			e.expectOwnDatabase("shop_staging", "shop")

			e.expectExit(0, "restore", "undo", "shop_staging", "--confirm", "shop_staging")
		})
	}
}

func TestStagingOverProductionNamesTheDirection(t *testing.T) {
	e := newTwoEnvironments(t)
	e.vars["DBBOT_SERVER_URL"] = e.server.URL("postgres")

	_, preview := e.expectExit(0,
		"restore", "latest", "over", "shop", "-d", "shop-staging", "--config", e.config, "--confirm", "shop")
	e.expectContains(preview, "data of shop-staging (staging) into shop (production)", "Production stops serving")
	e.expectOwnDatabase("shop", "shop_staging")
}

func TestRestoreOverOtherDatabaseWarnsWithoutConfiguration(t *testing.T) {
	e := newTwoEnvironments(t)
	e.vars["DBBOT_SERVER_URL"] = e.ownerURL("shop_staging")

	_, preview := e.expectExit(0,
		"restore", "latest", "over", "shop_staging", "-d", "shop", "--store", e.store, "--confirm", "shop_staging")
	e.expectContains(preview, "shop (production)", "does not know its environment", "personal data")
	e.expectOwnDatabase("shop_staging", "shop")
}

func TestRestoreIntoDroppedStagingKeepsItsOwner(t *testing.T) {
	e := newTwoEnvironments(t)
	clustertest.Exec(t, e.server.URL("postgres"), "DROP DATABASE shop_staging WITH (FORCE)")
	e.vars["DBBOT_SERVER_URL"] = e.server.URLWithLogin("shop_staging_owner", "stone", "postgres")

	_, preview := e.expectExit(0, "restore", "latest", "into", "shop_staging", "-d", "shop", "--config", e.config)
	e.expectContains(preview, "into shop-staging (staging)")
	e.expectOwnDatabase("shop_staging", "shop")
}

func TestRestoreOfOwnDatabaseHasNoWarningAboutEnvironments(t *testing.T) {
	e := newTwoEnvironments(t)
	newServer := clustertest.Start(t, nil).URL("postgres")
	clustertest.Exec(t, newServer, "CREATE DATABASE shop", "CREATE DATABASE shop_staging")

	for name, tt := range map[string]struct{ server, database string }{
		"its server":                       {e.ownerURL("shop"), "shop"},
		"a new server":                     {newServer, "shop"},
		"staging's name on another server": {newServer, "shop_staging"},
	} {
		t.Run(name, func(t *testing.T) {
			e.t = t
			e.vars["DBBOT_SERVER_URL"] = tt.server
			_, preview := e.expectExit(0,
				"restore", "latest", "over", tt.database, "-d", "shop", "--config", e.config, "--look")
			if strings.Contains(preview, "personal data") {
				t.Errorf("want no warning, got:\n%s", preview)
			}
		})
	}
}

func TestRestoreFromNamedStoreNamesConfiguredEnvironments(t *testing.T) {
	e := newTwoEnvironments(t)
	e.vars["DBBOT_SERVER_URL"] = e.ownerURL("shop_staging")

	_, preview := e.expectExit(0,
		"restore", "latest", "over", "shop_staging", "-d", "shop", "--store", e.store, "--config", e.config, "--look")
	e.expectContains(preview, "data of shop (production) into shop-staging (staging)", "customer.email")
}
