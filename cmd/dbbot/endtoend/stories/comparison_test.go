package stories

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/cmd/dbbot/config/configtest"
	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

func TestPlanShowsLiveStatementThatFailsToOperatorButNotToAgent(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	server := clustertest.Start(t, map[string]string{"shared_preload_libraries": "pg_stat_statements"})
	urlOf := func(role string) string { return clustertest.URLForRole(t, server.URL("shop"), role, "k") }
	clustertest.Exec(t, server.URL("postgres"), `CREATE ROLE app LOGIN CREATEDB PASSWORD 'k'; CREATE ROLE web LOGIN PASSWORD 'k';
		CREATE ROLE monitor LOGIN PASSWORD 'k' IN ROLE pg_monitor`, "CREATE DATABASE shop OWNER app")
	clustertest.Exec(t, server.URL("shop"), "CREATE EXTENSION pg_stat_statements")
	clustertest.Exec(t, urlOf("app"), "CREATE TABLE rates (plan text UNIQUE, cents int); GRANT ALL ON rates TO web")

	const upsert = "INSERT INTO rates VALUES ('basic', 500) ON CONFLICT (plan) DO NOTHING"
	clustertest.Exec(t, urlOf("web"), upsert, upsert, "SELECT cents FROM rates")

	dir := t.TempDir()
	programtest.WriteFile(t, filepath.Join(dir, "1_key.up.sql"), "ALTER TABLE rates DROP CONSTRAINT rates_plan_key;")
	config := configtest.WriteFile(t, fmt.Sprintf(`databases:
  - {name: shop, environment: staging, url: %q, migrate_url: %q, migrations: {tool: golang-migrate, dir: %q, rehearse: true}}
`, urlOf("monitor"), urlOf("app"), dir))

	code, out, errs := programtest.Run(t, nil, "ask", "--config", config, "migrate", "plan", "shop")
	for _, want := range []string{"INSERT INTO rates", "(42P10)", "Duplicates of rates (plan)"} {
		if code != 1 || !strings.Contains(out, want) {
			t.Errorf("exit code %d, want 1 and %q in:\n%s%s", code, want, out, errs)
		}
	}

	if text := readAsAgent(t, startProgramForAgent(t, nil, "", "--config", config), "migrate plan shop"); !strings.Contains(text, "Not rehearsed") {
		t.Errorf("agent: got\n%s\nwant no rehearsal", text)
	}
}
