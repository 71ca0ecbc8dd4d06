package postgres

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"strings"
	"testing"

	"github.com/jackc/pgerrcode"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/pg/privateserver"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/pgtest"
)

// runInPsql gives a script to psql, as a superuser would. Every statement must work.
func runInPsql(t *testing.T, url, script string) {
	t.Helper()
	psql, err := exec.LookPath("psql")
	if err != nil {
		t.Skip("no psql: what /db setup prints is not tried")
	}
	command := exec.Command(psql, "--no-psqlrc", "-v", "ON_ERROR_STOP=1", url)
	command.Stdin = strings.NewReader(script)
	if out, err := command.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s\n%s", err, out, script)
	}
}

func readMissingSetup(t *testing.T, r *Reader, duties []Duty) MissingSetup {
	t.Helper()
	s := r.CheckSetup(t.Context(), "orders", duties)
	if s.Down != nil || s.Missing.Fault != nil {
		t.Fatalf("down = %v, fault = %v, want neither", s.Down, s.Missing.Fault)
	}
	return s.Missing.Value
}

// After the printed statements have run, nothing is missing, whoever owned the tables.
func TestSetupPrintsScriptThatLeavesNothingMissing(t *testing.T) {
	testkit.SkipIfShort(t)
	pgtest.ForEachVersion(t, func(t *testing.T, c *privateserver.Cluster) {
		for _, owner := range []string{"postgres", `Shop's "owner"`} {
			t.Run(owner, func(t *testing.T) {
				url := pgtest.CreateShop(t, c)
				super := clustertest.Connect(t, url)
				pgtest.ExecSQL(t, super, `CREATE SCHEMA "Old Things"`, `CREATE TABLE "Old Things"."a b" (id serial PRIMARY KEY)`,
					"CREATE VIEW v AS SELECT * FROM orders",
					"ALTER TABLE orders ENABLE ROW LEVEL SECURITY", "DROP EXTENSION pg_stat_statements")
				if owner != "postgres" {
					name := connect.QuoteIdent(owner)
					pgtest.ExecSQL(t, super, "CREATE ROLE "+name,
						fmt.Sprintf("DO $$ BEGIN EXECUTE format('ALTER DATABASE %%I OWNER TO %%I', current_database(), %s); END $$", ops.QuoteLiteral(owner)),
						"ALTER TABLE orders OWNER TO "+name, "ALTER SCHEMA public OWNER TO "+name)
				}
				duties := []Duty{
					{Name: "read", Role: `watch"er\`},
					{Name: "cancel", Role: `watch"er\`},
					{Name: "migrate", Role: "deploy er"},
					{Name: "backup", Role: "keeper"},
					{Name: "restore", Role: "mason"},
				}
				t.Cleanup(func() { dropDutyRoles(url, append(duties, Duty{Role: owner})) })
				r := newTestReader(t, Database{URL: ops.Secret(url)})
				first := readMissingSetup(t, r, duties)
				if len(first.Steps) < 10 || strings.Count(first.PasswordCommands(), `\password`) != 4 {
					t.Errorf("setup = %+v\n%s\nwant at least 10 steps and 4 passwords", first, first.PasswordCommands())
				}
				runInPsql(t, c.URL("postgres"), first.Script())
				if open := first.OpenSchemas; (open.Count == 1) != (r.CheckSetup(t.Context(), "orders", nil).Server.Value.Version < "15") {
					t.Errorf("open schemas = %+v, want 1 exactly before PostgreSQL 15", open)
				} else if open.Count == 1 { // the separate advice on open schemas takes nothing from dbbot that it needs
					pgtest.ExecSQL(t, super, "REVOKE CREATE ON SCHEMA "+open.First[0]+" FROM PUBLIC")
				}
				if again := readMissingSetup(t, r, duties); again.Script() != "" {
					t.Errorf("after\n%s\ngot the script\n%s\nwant none", first.Script(), again.Script())
				}
				checkRightsAfterSetup(t, super, url)
			})
		}
	})
}

// Objects that no role except a superuser could restore are reported before a restore is needed.
func TestSetupListsSuperuserOnlyObjects(t *testing.T) {
	pgtest.ForEachVersion(t, func(t *testing.T, c *privateserver.Cluster) {
		url := pgtest.CreateShop(t, c)
		pgtest.ExecSQL(t, clustertest.Connect(t, url),
			"CREATE FUNCTION heard() RETURNS event_trigger LANGUAGE plpgsql AS 'BEGIN END'",
			"CREATE EVENT TRIGGER hear ON sql_drop EXECUTE FUNCTION heard()",
			"CREATE FUNCTION long(text) RETURNS int LANGUAGE internal AS 'textlen'")
		m := readMissingSetup(t, newTestReader(t, Database{URL: ops.Secret(url)}), []Duty{{Name: "restore", Role: "keeper"}})
		if got := strings.Join(m.SuperuserOnlyObjects.First, ", "); got != "event trigger hear, function public.long(text)" {
			t.Errorf("objects = %s, want the event trigger and the internal function", got)
		}
	})
}

// If PUBLIC has no rights on the database, the migrating role gets back what it needs, and the other roles only CONNECT.
func TestSetupGrantsDatabaseRightsRevokedFromPublic(t *testing.T) {
	pgtest.ForEachVersion(t, func(t *testing.T, c *privateserver.Cluster) {
		url := pgtest.CreateShop(t, c)
		duties := []Duty{{Name: "read", Role: "looker"}, {Name: "migrate", Role: "mover"}}
		t.Cleanup(func() { dropDutyRoles(url, duties) })
		r := newTestReader(t, Database{URL: ops.Secret(url)})
		if script := readMissingSetup(t, r, duties).Script(); strings.Contains(script, "ON DATABASE") {
			t.Errorf("script = %s, want no grant on the database", script)
		}
		pgtest.ExecSQL(t, clustertest.Connect(t, url),
			"DO $$ BEGIN EXECUTE format('REVOKE ALL ON DATABASE %I FROM PUBLIC', current_database()); END $$")
		runInPsql(t, c.URL("postgres"), readMissingSetup(t, r, duties).Script())
		if again := readMissingSetup(t, r, duties).Script(); again != "" {
			t.Errorf("script after the setup = %s, want none", again)
		}
		super := clustertest.Connect(t, url)
		for role, may := range map[string]bool{"looker": false, "mover": true} {
			pgtest.ExecSQL(t, super, "ALTER ROLE "+role+" PASSWORD 'swordfish'")
			if _, err := clustertest.Connect(t, clustertest.URLForRole(t, url, role, "swordfish")).Exec(t.Context(),
				"CREATE TEMPORARY TABLE twin ()"); (err == nil) != may {
				t.Errorf("%s: error = %v, want allowed = %t", role, err, may)
			}
		}
	})
}

// Supabase's command line creates a schema for its history. The migrating role may do that until the schema exists.
func TestSetupGrantsCreateUntilHistorySchemaExists(t *testing.T) {
	pgtest.ForEachVersion(t, func(t *testing.T, c *privateserver.Cluster) {
		url := pgtest.CreateShop(t, c)
		duties := []Duty{{Name: "migrate", Role: "shifter", CreatesSchema: "supabase_migrations"}}
		t.Cleanup(func() { dropDutyRoles(url, duties) })
		r := newTestReader(t, Database{URL: ops.Secret(url)})
		if script := readMissingSetup(t, r, duties).Script(); !strings.Contains(script, "GRANT CREATE ON DATABASE") {
			t.Errorf("script = %s, want GRANT CREATE ON DATABASE", script)
		}
		runInPsql(t, c.URL("postgres"), readMissingSetup(t, r, duties).Script())
		if again := readMissingSetup(t, r, duties).Script(); again != "" {
			t.Errorf("script after the setup = %s, want none", again)
		}
		pgtest.ExecSQL(t, clustertest.Connect(t, url),
			"DO $$ BEGIN EXECUTE format('REVOKE CREATE ON DATABASE %I FROM shifter', current_database()); END $$",
			"CREATE SCHEMA supabase_migrations")
		if script := readMissingSetup(t, r, duties).Script(); strings.Contains(script, "ON DATABASE") {
			t.Errorf("script = %s, want no grant on the database", script)
		}
	})
}

// The owner of a table cannot change while somebody reads the table. The statement gives up before all others wait behind it.
func TestOwnershipTransferTimesOutOnLockedTable(t *testing.T) {
	testkit.SkipIfShort(t)
	pgtest.ForEachVersion(t, func(t *testing.T, c *privateserver.Cluster) {
		url := pgtest.CreateShop(t, c)
		pgtest.CreateRole(t, url, "heir")
		script := MissingSetup{NewOwner: "heir", Schemas: []string{"public"}}.transferOwnershipSQL()
		reading, super := clustertest.Connect(t, url), clustertest.Connect(t, url)
		pgtest.ExecSQL(t, reading, "BEGIN", "SELECT FROM orders")
		_, err := super.Exec(t.Context(), script)
		if refused, is := errors.AsType[*pgconn.PgError](err); !is || refused.Code != pgerrcode.LockNotAvailable {
			t.Errorf("error = %v, want a lock timeout", err)
		}
		pgtest.ExecSQL(t, reading, "COMMIT")
		pgtest.ExecSQL(t, super, script, "SET ROLE heir", "ALTER TABLE orders ADD COLUMN paid boolean")
	})
}

// checkRightsAfterSetup checks that each role can do its own duty, and not those of the others.
func checkRightsAfterSetup(t *testing.T, super *pgx.Conn, url string) {
	t.Helper()
	for _, tt := range []struct {
		role, sql string
		may       bool
	}{
		{`watch"er\`, "SELECT last_value FROM pg_sequences", true},
		{`watch"er\`, "SELECT count(*) FROM orders", false},
		{`watch"er\`, "DELETE FROM orders", false},
		{`watch"er\`, "CREATE TABLE mine ()", false},
		{`watch"er\`, "CREATE ROLE another", false},
		{"deploy er", "ALTER TABLE orders ADD COLUMN more text", true},
		{"deploy er", `ALTER TABLE "Old Things"."a b" ADD COLUMN more text`, true},
		{"deploy er", "CREATE TABLE newer (id serial PRIMARY KEY)", true},
		{"deploy er", "CREATE DATABASE mine", false},
		{"deploy er", "CREATE ROLE another", false},
		{"keeper", "SELECT count(*) FROM orders", true},
		{"keeper", "SELECT count(*) FROM newer", true},
		{"keeper", "DELETE FROM orders", false},
		{"mason", "CREATE DATABASE built", true},
		{"mason", "DROP DATABASE built", true},
		{"mason", "CREATE ROLE another", false},
		{"mason", "SHOW data_directory", true},
		{"keeper", "SHOW data_directory", false},
	} {
		pgtest.ExecSQL(t, super, "ALTER ROLE "+connect.QuoteIdent(tt.role)+" PASSWORD 'swordfish'")
		_, err := clustertest.Connect(t, clustertest.URLForRole(t, url, tt.role, "swordfish")).Exec(t.Context(), tt.sql)
		refused, ok := errors.AsType[*pgconn.PgError](err)
		if tt.may && err != nil || !tt.may && (!ok || refused.Code != pgerrcode.InsufficientPrivilege) {
			t.Errorf("%s: %s: error = %v, want allowed = %t", tt.role, tt.sql, err, tt.may)
		}
	}
}

// dropDutyRoles drops the roles of a test, with everything that they own. A test that has failed may not have
// created all of them.
func dropDutyRoles(url string, duties []Duty) {
	ctx := context.Background()
	conn := pgtest.Must(pgx.Connect(ctx, url))
	pgtest.Must(conn.Exec(ctx, "DO $$ BEGIN EXECUTE format('ALTER DATABASE %I OWNER TO postgres', current_database()); END $$"))
	for _, d := range duties {
		found := pgtest.Must(conn.Exec(ctx, "SELECT FROM pg_roles WHERE rolname = $1 AND NOT rolsuper", d.Role))
		if name := (pgx.Identifier{d.Role}).Sanitize(); found.RowsAffected() == 1 {
			pgtest.Must(conn.Exec(ctx, "DROP OWNED BY "+name+" CASCADE"))
			pgtest.Must(conn.Exec(ctx, "DROP ROLE "+name))
		}
	}
	_ = conn.Close(ctx)
}
