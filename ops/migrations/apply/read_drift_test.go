package apply

import (
	"fmt"
	"testing"

	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// startDrift returns a database in which dbbot has run a migration, and a function that compares its drift.
func startDrift(t *testing.T, url string) (c *Conn, expectDrift func(when, want string) planner.Drift) {
	t.Helper()
	f := writeFolder(t, planner.GolangMigrate, fileContents{"1_all.up.sql": everyObjectKindSQL + `
		CREATE TABLE days (at date PRIMARY KEY) PARTITION BY RANGE (at); CREATE TABLE visits (at date REFERENCES days);`})
	runForDriftNotes(t, url, 1, f, planOneUp)

	c = openConn(t, url, f.Tool, 2)
	return c, func(when, want string) planner.Drift {
		t.Helper()
		drift, err := c.ReadDrift(t.Context())
		if got := fmt.Sprint(planner.DescribeObjects(drift.Objects())); err != nil || got != want {
			t.Errorf("%s: got %s, %v, want %s", when, got, err, want)
		}
		return drift
	}
}

func TestAcceptedDriftEndsUntilObjectChangesAgain(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	url := clustertest.NewDatabase(t)
	c, expectDrift := startDrift(t, url)
	clustertest.Exec(t, url, "ALTER TABLE orders ADD note text", "DROP SEQUENCE numbers")
	drift := expectDrift("after changes", "[sequence public.numbers column public.orders.note]")

	acceptDrift(t, c, drift)
	expectDrift("after accepting them", "[]")

	clustertest.Exec(t, url, "ALTER TABLE orders ENABLE ROW LEVEL SECURITY")
	expectDrift("after another change", "[table public.orders (row security: off → on)]")
	clustertest.Exec(t, url, "UPDATE schema_migrations SET dirty = true")
	expectDrift("after a failed migration", "[]")
}

func TestDriftIgnoresPartitionsProviderAndApprovedStatements(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	url := clustertest.Start(t, nil).URL("postgres")
	_, expectDrift := startDrift(t, url)
	clustertest.Exec(t, url, "CREATE TABLE days_1 PARTITION OF days DEFAULT",
		"CREATE ROLE supabase_auth_admin", "CREATE SCHEMA auth AUTHORIZATION supabase_auth_admin", "CREATE TABLE auth.users ()",
		"CREATE FUNCTION auth.uid() RETURNS int LANGUAGE sql AS 'SELECT 1'", "CREATE SCHEMA prisma_contract", "CREATE TABLE prisma_contract.marker ()")
	expectDrift("after changes of others", "[]")

	clustertest.Exec(t, url, "CREATE INDEX by_hand ON orders (id)")
	for i, sql := range []string{
		"CREATE INDEX CONCURRENTLY approved ON orders (state)",
		"DROP INDEX approved",
		"ALTER SEQUENCE numbers AS integer",
		"ALTER TABLE orders RENAME state TO phase",
		"DROP TABLE visits",
	} {
		runApprovedStatement(t, url, int64(3+i), sql)
		expectDrift(sql, "[index public.by_hand]")
	}
}

func TestMigrationOutOfOrderByOriginalToolIsNoDrift(t *testing.T) {
	t.Parallel()
	url := clustertest.NewDatabase(t)
	f := writeFolder(t, planner.Supabase, fileContents{"20261220000000_later.sql": "CREATE TABLE later (id int);"})
	runForDriftNotes(t, url, 1, f, planAllUp)
	c := openConn(t, url, f.Tool, 2)

	clustertest.Exec(t, url, "CREATE TABLE earlier (id int)")
	if drift, err := c.ReadDrift(t.Context()); err != nil || len(drift.Created) != 1 || len(drift.Dropped) > 0 {
		t.Errorf("without a migration: got %+v, %v, want only the new table", drift, err)
	}

	clustertest.Exec(t, url, "INSERT INTO supabase_migrations.schema_migrations (version, name) VALUES ('20261215000000', 'earlier')")
	if drift, err := c.ReadDrift(t.Context()); err != nil || !drift.IsEmpty() {
		t.Errorf("with a migration: got %+v, %v, want no drift", drift, err)
	}
}
