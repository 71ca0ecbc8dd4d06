package apply

import (
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// planOneUp applies only the next migration.
func planOneUp(v planner.Status) ([]planner.Step, error) { return v.PlanUp(1, "") }

// readStatus returns the status that results from a folder and a database.
func readStatus(tb testing.TB, url string, f planner.Folder) planner.Status {
	tb.Helper()
	set, err := f.Load()
	if err != nil {
		tb.Fatal(err)
	}
	return set.CompareWith(readHistory(tb, url, f.Tool))
}

// If the first schema of the search path changes, dbbot continues with the table in which it recorded its last step.
func TestHistoryTableIsFoundAfterSearchPathChanges(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	for name, change := range map[string]string{
		"a schema named like the role": "CREATE SCHEMA AUTHORIZATION %s",
		"a setting of the role":        "CREATE SCHEMA other AUTHORIZATION %s; ALTER ROLE %s SET search_path = other, public",
		"a setting of the database":    "CREATE SCHEMA other AUTHORIZATION %s; ALTER DATABASE CURRENT SET search_path = other, public",
		"an empty table of the tool's": "CREATE SCHEMA AUTHORIZATION %s; CREATE TABLE %s.schema_migrations (version bigint PRIMARY KEY, dirty boolean NOT NULL); ALTER TABLE %s.schema_migrations OWNER TO %s",
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			admin, url := newOwnedDatabase(t)
			role := clustertest.QueryText(t, url, "SELECT current_user::text")
			f := writeFolder(t, planner.GolangMigrate, threeMigrations)
			if _, err := runMigrations(t, url, 1, f, func(v planner.Status) ([]planner.Step, error) { return v.PlanUp(2, "") }); err != nil {
				t.Fatal(formatErrorChain(err))
			}
			sql := strings.ReplaceAll(change, "DATABASE CURRENT", "DATABASE "+clustertest.QueryText(t, url, "SELECT current_database()::text"))
			clustertest.Exec(t, admin, strings.ReplaceAll(sql, "%s", role))
			if v := readStatus(t, url, f); v.CurrentVersion != "2" || len(v.Pending) != 1 || len(v.Faults) > 0 || !strings.Contains(strings.Join(v.Notes, " "), "public.schema_migrations") {
				t.Errorf("got %+v, want version 2 with a note about public.schema_migrations", v)
			}
			if _, err := runMigrations(t, url, 2, f, planAllUp); err != nil {
				t.Fatal(formatErrorChain(err))
			}
			if got := clustertest.QueryText(t, admin, "SELECT version::text || (SELECT count(*) FROM public.orders) FROM public.schema_migrations"); got != "32" {
				t.Errorf("version and rows: got %s, want 32", got)
			}
		})
	}
}

// newOwnedDatabase creates a database that belongs to a role of its own, which is no superuser.
func newOwnedDatabase(t *testing.T) (admin, url string) {
	t.Helper()
	admin = clustertest.NewDatabase(t)
	role := "owner_of_" + clustertest.QueryText(t, admin, "SELECT current_database()::text")
	clustertest.Exec(t, admin, "CREATE ROLE "+role+" LOGIN PASSWORD 'swordfish'", "ALTER DATABASE "+clustertest.QueryText(t, admin, "SELECT current_database()::text")+" OWNER TO "+role, "GRANT ALL ON SCHEMA public TO "+role)
	return admin, clustertest.URLForRole(t, admin, role, "swordfish")
}

// Without a record of its own, dbbot does not guess. It lists the tables that it found, and runs nothing until somebody
// has chosen one.
func TestHistoryTableInAnotherSchemaBlocksRunUntilConfigured(t *testing.T) {
	t.Parallel()
	for tool, sql := range map[planner.Tool]string{
		planner.GolangMigrate: "CREATE TABLE schema_migrations (version bigint PRIMARY KEY, dirty boolean NOT NULL); INSERT INTO schema_migrations VALUES (2, false)",
		planner.Prisma:        planner.Prisma.Definition().CreateTableSQL("", "_prisma_migrations") + "INSERT INTO _prisma_migrations (id, checksum, migration_name, finished_at) VALUES ('x', 'y', '20260101000000_orders', now())",
	} {
		t.Run(string(tool), func(t *testing.T) {
			t.Parallel()
			url, all := clustertest.NewDatabase(t), threeMigrations
			if tool == planner.Prisma {
				all = prismaFiles
			}
			clustertest.Exec(t, url, sql, "CREATE SCHEMA later")
			f, elsewhere := writeFolder(t, tool, all), url+"&search_path=later,public"
			v := readStatus(t, elsewhere, f)
			if _, err := v.PlanUp(0, ""); err == nil || !strings.Contains(err.Error(), "Has the search path changed?") || len(v.Applied) == 0 {
				t.Errorf("got %v, applied %v, want a question about the search path", err, planner.Names(v.Applied))
			}
			o := testOptions(elsewhere, tool, 0)
			for schema, applied := range map[string]int{"public": len(v.Applied), "later": 0} {
				o.Table = schema + "." + map[planner.Tool]string{planner.GolangMigrate: "schema_migrations", planner.Prisma: "_prisma_migrations"}[tool]
				c, err := Open(t.Context(), o)
				if err != nil {
					t.Fatal(formatErrorChain(err))
				}
				h, err := c.ReadHistory(t.Context())
				c.Close()
				set, _ := f.Load()
				if v := set.CompareWith(h); err != nil || len(v.Faults) > 0 || len(v.Applied) != applied {
					t.Errorf("%s: got %+v, %v, want %d applied without faults", schema, v, err, applied)
				}
			}
		})
	}
}

// The history of another application in the same database is ignored if its migrations have other names.
func TestMigrationHistoryOfAnotherApplicationIsIgnored(t *testing.T) {
	t.Parallel()
	url := clustertest.NewDatabase(t)
	if _, err := runMigrations(t, url, 1, writeFolder(t, planner.Prisma, fileContents{"1_theirs/migration.sql": "CREATE TABLE theirs ()"}), planAllUp); err != nil {
		t.Fatal(formatErrorChain(err))
	}
	clustertest.Exec(t, url, "CREATE SCHEMA ours")
	if _, err := runMigrations(t, url+"&schema=ours", 2, writeFolder(t, planner.Prisma, prismaFiles), planAllUp); err != nil {
		t.Fatal(formatErrorChain(err))
	}
}

// golang-migrate's own command line and dbbot work alternately on a table with another name.
func TestCustomHistoryTableIsSharedWithGolangMigrateCLI(t *testing.T) {
	t.Parallel()
	requireCLI(t)
	for _, parameters := range []string{"&x-migrations-table=billing", "&x-migrations-table=%22ops%22.%22billing%22&x-migrations-table-quoted=true"} {
		url, f := clustertest.NewDatabase(t), writeFolder(t, planner.GolangMigrate, threeMigrations)
		clustertest.Exec(t, url, "CREATE SCHEMA ops")
		url += parameters
		if out, err := runCLI(t, url, f, "up", "1"); err != nil {
			t.Fatal(out)
		}
		if _, err := runMigrations(t, url, 1, f, planOneUp); err != nil {
			t.Fatal(formatErrorChain(err))
		}
		if out, err := runCLI(t, url, f, "up"); err != nil {
			t.Fatal(out)
		}
		if v := readStatus(t, url, f); v.CurrentVersion != "3" {
			t.Errorf("%s: at %s, want 3", parameters, v.CurrentVersion)
		}
	}
}
