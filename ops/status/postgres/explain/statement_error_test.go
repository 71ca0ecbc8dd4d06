package explain

import (
	"strconv"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/privateserver"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/pgtest"
)

// The planner would call trap, because it is immutable. It cannot write, so it reports its call as a missing column.
const checkedSchemaSQL = `
CREATE TABLE renamed (a int); CREATE TABLE dropped (a int); CREATE TABLE revoked (a int); CREATE TABLE trapped (a int);
CREATE TABLE partial (a int, kind text); CREATE UNIQUE INDEX ON partial (a) WHERE kind = 'open';
CREATE TABLE grouped (at timestamptz); CREATE TABLE inserted (a int); CREATE TABLE guarded (a int);
ALTER TABLE guarded ENABLE ROW LEVEL SECURITY; CREATE POLICY own ON guarded USING (a = 1);
CREATE TABLE priced (a int); CREATE FUNCTION price(int) RETURNS int RETURN 1;
CREATE TABLE taxed (a int); CREATE FUNCTION tax(int) RETURNS int RETURN 1;
CREATE TABLE typed (a int); CREATE FUNCTION twice(int) RETURNS int RETURN 2; CREATE TABLE scoped (a int);
CREATE SCHEMA tenant; CREATE FUNCTION tenant.scope(int) RETURNS int RETURN 1;
CREATE TABLE tenant.hidden (a int); GRANT USAGE ON SCHEMA tenant TO PUBLIC;
GRANT ALL ON ALL TABLES IN SCHEMA public, tenant TO PUBLIC;
CREATE FUNCTION trap() RETURNS int IMMUTABLE LANGUAGE plpgsql AS 'BEGIN RAISE undefined_column; END';`

const checkedChangesSQL = `
DROP FUNCTION price, tax; CREATE FUNCTION tax(int, text) RETURNS int RETURN 1;
ALTER TABLE renamed RENAME a TO b; DROP TABLE dropped; REVOKE ALL ON revoked FROM PUBLIC;
ALTER TABLE trapped ENABLE ROW LEVEL SECURITY; CREATE POLICY own ON trapped USING (a = trap());`

func TestCheckStatementReportsOnlyErrorsThatTheApplicationGets(t *testing.T) {
	const noPrice, noTax = "function price(integer) does not exist", "function tax(integer) does not exist"
	statements := []struct{ table, sql, wantAsRole, wantAsMonitor string }{
		{"renamed", "SELECT a FROM renamed", `column "a" does not exist`, `column "a" does not exist`},
		{"dropped", "DELETE FROM dropped", `relation "dropped" does not exist`, `relation "dropped" does not exist`},
		{"revoked", "SELECT a FROM revoked", "permission denied for table revoked", ""},
		{"priced", "SELECT price(a) FROM priced", noPrice, noPrice},
		{"taxed", "SELECT tax(a) FROM taxed", noTax, noTax},
		{"typed", "SELECT twice(coalesce(1, 2)) FROM typed", "", ""},
		{"scoped", "SELECT scope(a) FROM scoped", "", ""},
		{"trapped", "SELECT a FROM trapped", "", ""},
		{"guarded", "SELECT a FROM guarded", "", ""},
		{"inserted", "INSERT INTO inserted VALUES (1)", "", ""},
		{"partial", "INSERT INTO partial VALUES (1, 'open') ON CONFLICT (a) WHERE kind = 'open' DO NOTHING", "", ""},
		{"grouped", "SELECT DISTINCT date_trunc('day', at) FROM grouped ORDER BY date_trunc('day', at)", "", ""},
		{"hidden", "SELECT a FROM hidden", "", ""},
		{"basket", "SELECT a FROM basket", "", ""},
	}

	pgtest.ForEachVersion(t, func(t *testing.T, server *privateserver.Cluster) {
		url := pgtest.CreateShop(t, server)
		appRole, appURL := clustertest.NewRole(t, url, "app", "")
		_, ownerURL := clustertest.NewRole(t, url, "owner", "IN ROLE "+appRole)
		_, readerURL := clustertest.NewRole(t, url, "reader", "IN ROLE pg_monitor")
		clustertest.Exec(t, url, checkedSchemaSQL)

		app := clustertest.Connect(t, appURL)
		pgtest.ExecSQL(t, app, "SET search_path = public, tenant", "CREATE TEMP TABLE basket AS SELECT 1 AS a")
		for _, statement := range statements {
			pgtest.ExecSQL(t, app, statement.sql)
		}
		clustertest.Exec(t, url, checkedChangesSQL)

		asMonitor := newTestExplainer(t, postgres.Database{URL: ops.Secret(readerURL)})
		asRole := newTestExplainer(t, postgres.Database{URL: ops.Secret(readerURL), MigrateURL: ops.Secret(ownerURL)})
		for _, statement := range statements {
			idSQL := `SELECT queryid::text FROM pg_stat_statements
				WHERE userid = '` + appRole + `'::regrole AND query ~ '(FROM|INTO) ` + statement.table + `'`
			id := pgtest.Must(strconv.ParseInt(clustertest.QueryText(t, url, idSQL), 10, 64))

			for explainer, want := range map[*Explainer]string{
				asRole: statement.wantAsRole, asMonitor: statement.wantAsMonitor,
			} {
				check, err := explainer.CheckStatement(t.Context(), "orders", id)
				if err != nil || check.Error != want || !strings.Contains(string(check.Query), statement.table) {
					t.Errorf("%s: check = %+v, %v, want the error %q", statement.sql, check, err, want)
				}
			}
		}

		if count := clustertest.QueryText(t, url, "SELECT count(*)::text FROM inserted"); count != "1" {
			t.Errorf("rows = %s, want only that of the application", count)
		}
	})
}
