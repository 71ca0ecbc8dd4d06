package review

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops/migrations/review/standin"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/pg/script"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

func TestMain(m *testing.M) { os.Exit(clustertest.Run(m)) }

// conversation runs in its order. Each statement has a part of its error, or none.
var conversation = []struct{ sql, wantError string }{
	{"DROP EXTENSION pg_net", `extension "pg_net" does not exist`},
	{"ALTER EXTENSION pg_net UPDATE", `extension "pg_net" does not exist`},
	{"CREATE EXTENSION pg_net SCHEMA nowhere", `schema "nowhere" does not exist`},
	{"CREATE EXTENSION pg_net", ""},
	{"CREATE EXTENSION pg_net", "already exists"},
	{"SELECT net.http_post(url := 'a', headers := '{}', body := '{}', timeout_milliseconds := 1)", ""},
	{"SELECT net.http_post('a', body := '{}'::text)", "does not exist"},
	{"SELECT (response).body FROM net.http_collect_response(net.http_get('a'), async := false)", ""},
	{"ALTER EXTENSION pg_net SET SCHEMA home", ""},

	{"CREATE EXTENSION http", ""},
	{"SELECT status FROM http(('GET', 'a', ARRAY[http_header('b', 'c')], NULL, NULL)::http_request)", ""},
	{"SELECT urlencode('a'), http_post('a', 'b', 'text/plain'), http_list_curlopt()", ""},
	{`CREATE SCHEMA "It's $$"`, ""},
	{`ALTER EXTENSION http SET SCHEMA "It's $$"`, ""},
	{`SELECT content::json FROM "It's $$".http_get('a')`, ""},
	{"SELECT http_get('a')", "does not exist"},

	{"CREATE EXTENSION pg_cron WITH SCHEMA pg_catalog", ""},
	{"SELECT cron.alter_job(cron.schedule('a', '* * * * *', 'b'), active := false), cron.unschedule('a')", ""},
	{"SELECT 1 / count(*) FROM pg_extension WHERE pg_extension.extname = 'pg_cron'", ""},
	{"CREATE VIEW jobs AS TABLE cron.job", ""},
	{"DROP EXTENSION pg_cron", "other objects depend on it"},
	{"DROP EXTENSION pg_cron CASCADE", ""},

	{"CREATE EXTENSION supabase_vault", ""},
	{"SELECT vault.update_secret(vault.create_secret('a', 'b'), 'c')", ""},
	{"SELECT decrypted_secret FROM vault.decrypted_secrets", ""},

	{"DROP EXTENSION IF EXISTS pg_net, citext, http, supabase_vault", ""},
	{`DROP SCHEMA home, "It's $$"`, ""},
	{"CREATE SCHEMA net", ""},
}

func TestStandInsBehaveLikeExtensionsForOrdinaryRole(t *testing.T) {
	superuserURL := clustertest.NewDatabase(t)
	owner, url := clustertest.NewRole(t, superuserURL, "owner", "")
	database := clustertest.QueryText(t, url, "SELECT current_database()::text")
	clustertest.Exec(t, superuserURL, "GRANT CREATE ON DATABASE "+database+" TO "+owner)

	conn := clustertest.Connect(t, url)
	sessionSQL := standin.BuildSessionSQL([]standin.Extension{{Name: "http", IsRelocatable: true}})
	err := connect.ExecScript(t.Context(), conn, "CREATE SCHEMA home; SET search_path = home", sessionSQL)
	testkit.FailOnError(t, err)

	for _, c := range conversation {
		err := connect.ExecScript(t.Context(), conn, standin.Rewrite(script.Parse([]byte(c.sql)).Statements[0]))
		if c.wantError == "" && err != nil || !strings.Contains(fmt.Sprint(err), c.wantError) {
			t.Errorf("%s: got %v, want the error %q", c.sql, err, c.wantError)
		}
	}
}
