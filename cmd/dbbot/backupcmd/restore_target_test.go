package backupcmd

import (
	"regexp"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/cmd/dbbot/config/configtest"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/pg/privateserver"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// stagingTeam has a backup of production, whose database is called neondb. The owners are no superusers.
type stagingTeam struct {
	bareMachine
	production *privateserver.Cluster
	config     string
}

func newStagingTeam(t *testing.T, stagingName string, sharesServer bool) stagingTeam {
	t.Helper()
	testkit.SkipIfShort(t)
	t.Parallel()

	team := stagingTeam{production: clustertest.Start(t, nil), config: configtest.WriteFile(t, twoEnvironmentsConfig)}
	staging := team.production
	if !sharesServer {
		staging = clustertest.Start(t, nil)
	}

	team.t = t
	team.vars = map[string]string{
		"STORE":       "file://" + t.TempDir(),
		"SHOP_URL":    createOwnedDatabase(t, team.production, "neondb", "production"),
		"STAGING_URL": createOwnedDatabase(t, staging, stagingName, "staging"),
	}
	team.expectExit(0, "backup", "now", "shop", "--config", team.config)
	clustertest.Exec(t, team.vars["SHOP_URL"], "UPDATE origin SET name = 'newer production'")
	return team
}

// createOwnedDatabase returns the URL of the new owner. The table origin has the owner's name.
func createOwnedDatabase(t *testing.T, server *privateserver.Cluster, database, owner string) string {
	t.Helper()
	clustertest.Exec(t, server.URL("postgres"),
		"CREATE ROLE "+owner+" LOGIN CREATEDB CREATEROLE PASSWORD 'stone' IN ROLE pg_signal_backend",
		"CREATE DATABASE "+connect.QuoteIdent(database)+" OWNER "+owner)

	url := server.URLWithLogin(owner, "stone", database)
	clustertest.Exec(t, url, "CREATE TABLE origin AS SELECT current_user::text AS name")
	return url
}

func (s stagingTeam) restoreOver(wantCode int, name string) (result, preview string) {
	s.t.Helper()
	return s.expectExit(wantCode, "restore", "latest", "over", name, "-d", "shop", "-c", s.config, "--confirm", name)
}

func (s stagingTeam) expectOrigins(production, staging string) {
	s.t.Helper()
	for variable, want := range map[string]string{"SHOP_URL": production, "STAGING_URL": staging} {
		if got := clustertest.QueryText(s.t, s.vars[variable], "SELECT name FROM origin"); got != want {
			s.t.Errorf("%s has the data of %s, want that of %s", variable, got, want)
		}
	}
}

func (b bareMachine) expectFirstLine(text, want string) {
	b.t.Helper()
	if !strings.HasPrefix(text, want+"\n") {
		b.t.Errorf("want the first line %q in:\n%s", want, text)
	}
}

func TestConfiguredNameMeansThatDatabaseWithItsOwnLogin(t *testing.T) {
	for name, tt := range map[string]struct {
		stagingName  string
		sharesServer bool
	}{
		"same name on another server":          {"neondb", false},
		"another name on the same server":      {"shop_staging", true},
		"configured name on the same server":   {"shop-staging", true},
		"configured name on the second server": {"shop-staging", false},
	} {
		t.Run(name, func(t *testing.T) {
			team := newStagingTeam(t, tt.stagingName, tt.sharesServer)

			result, preview := team.restoreOver(0, "shop-staging")
			team.expectFirstLine(preview, "This replaces shop-staging (staging).")
			team.expectOrigins("newer production", "production")

			if strings.Contains(result, "restore roles") {
				t.Errorf("want no advice to restore production's logins in:\n%s", result)
			}

			printed := regexp.MustCompile(`dbbot (restore undo .*)\. To delete`).FindStringSubmatch(result)
			if printed == nil {
				t.Fatalf("want a command for the undo in:\n%s", result)
			}
			undo := strings.Fields(strings.ReplaceAll(printed[1], "'", ""))
			_, preview = team.expectExit(0, append(undo, "--confirm", "shop-staging")...)
			team.expectFirstLine(preview, "This replaces shop-staging (staging).")
			team.expectOrigins("newer production", "staging")

			_, preview = team.expectExit(1, "restore", "release", "shop-staging", "-c", team.config, "--confirm", "no")
			team.expectFirstLine(preview, "This deletes the previous database of shop-staging (staging).")
		})
	}
}

func TestNameOfTwoDatabasesIsRefused(t *testing.T) {
	team := newStagingTeam(t, "neondb", false)

	_, refusal := team.restoreOver(1, "neondb")
	team.expectContains(refusal, "neondb could mean shop (production) or shop-staging (staging)",
		"write the configured name: shop or shop-staging")

	clustertest.Exec(t, team.vars["SHOP_URL"], `CREATE DATABASE "shop-staging"`)
	_, refusal = team.restoreOver(1, "shop-staging")
	team.expectContains(refusal, "shop-staging (unknown environment) or shop-staging (staging)", "with --server")
	team.expectOrigins("newer production", "staging")

	team.restoreOver(0, "shop")
	for _, action := range []string{"undo", "release"} {
		_, refusal = team.expectExit(1, "restore", action, "neondb", "-d=shop", "-c", team.config, "--confirm=neondb")
		team.expectContains(refusal, "neondb could mean")
	}
	team.expectOrigins("production", "staging")
}

func TestConfiguredNameIsAcceptedIfAnotherServerHasThatName(t *testing.T) {
	team := newStagingTeam(t, "shop", false)

	_, preview := team.restoreOver(0, "shop")

	team.expectFirstLine(preview, "This replaces shop (production).")
	team.expectOrigins("production", "staging")
}

func TestConfiguredNameIsFoundIfRestoreURLLeadsToAThirdServer(t *testing.T) {
	team := newStagingTeam(t, "shop-staging", true)
	clustertest.Exec(t, team.production.URL("postgres"), "GRANT staging TO production")
	team.vars["RESTORE_URL"] = clustertest.Start(t, nil).URL("postgres")
	withRestoreURL := strings.Replace(twoEnvironmentsConfig, "hide:", "restore_url: ${RESTORE_URL}\n    hide:", 1)
	team.config = configtest.WriteFile(t, withRestoreURL)

	team.restoreOver(0, "shop-staging")

	team.expectOrigins("newer production", "production")
}

func TestNamedServerComesBeforeConfiguredName(t *testing.T) {
	team := newStagingTeam(t, "neondb", false)
	team.vars["DBBOT_SERVER_URL"] = team.vars["SHOP_URL"]

	_, preview := team.restoreOver(1, "shop-staging")
	team.expectContains(preview, "This replaces shop-staging (unknown environment).", "does not exist")
	team.expectOrigins("newer production", "staging")
}

func TestStagingsNameOnItsServerLeadsToItsConfiguredName(t *testing.T) {
	for name, sharesServer := range map[string]bool{"another server": false, "another owner": true} {
		t.Run(name, func(t *testing.T) {
			team := newStagingTeam(t, "shop_staging", sharesServer)

			_, refusal := team.restoreOver(1, "shop_staging")
			if !regexp.MustCompile(`write[^:]*: (over )?shop-staging`).MatchString(refusal) {
				t.Errorf("want the advice to write shop-staging in:\n%s", refusal)
			}
			team.expectOrigins("newer production", "staging")
		})
	}
}

func TestUnreachableSourceServerPreventsOnlyTheReplacementOfProduction(t *testing.T) {
	team := newStagingTeam(t, "neondb", false)
	team.expectExit(0, "backup", "now", "shop-staging", "-c", team.config)
	production := team.vars["SHOP_URL"]
	staging := team.vars["STAGING_URL"]

	team.vars["STAGING_URL"] = strings.Replace(staging, "stone", "wrong", 1)
	team.expectExit(1, "restore", "latest", "over", "shop", "-d", "shop-staging", "-c", team.config, "--confirm=shop")
	team.vars["STAGING_URL"] = staging

	team.vars["SHOP_URL"] = strings.Replace(production, "stone", "wrong", 1)
	_, preview := team.restoreOver(0, "shop-staging")
	team.vars["SHOP_URL"] = production

	team.expectContains(preview, "could not check whether the server of shop also has a database shop-staging")
	team.expectOrigins("newer production", "production")
}
