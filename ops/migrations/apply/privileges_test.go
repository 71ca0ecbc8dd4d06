package apply

import (
	"errors"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// The GRANT statements that a plan suggests work as they are, and then the migration succeeds.
func TestCheckCanMigrateSuggestsWorkingFixForMissingRights(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	for name, test := range map[string]struct{ setup, wantText string }{
		"the schema":         {"REVOKE CREATE ON SCHEMA public FROM PUBLIC, %r", "may not create objects in schema public"},
		"the tool's table":   {"CREATE TABLE schema_migrations (version bigint PRIMARY KEY, dirty boolean NOT NULL); GRANT SELECT ON schema_migrations TO %r", "may not write into public.schema_migrations"},
		"a read-only one":    {"ALTER DATABASE %d SET default_transaction_read_only = on", "default_transaction_read_only is on"},
		"a role that reads":  {"ALTER ROLE %r SET default_transaction_read_only = on", "default_transaction_read_only is on"},
		"both at once":       {"ALTER ROLE %r IN DATABASE %d SET default_transaction_read_only = on", "default_transaction_read_only is on"},
		"nothing is lacking": {"SELECT 1", ""},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			admin, url := newOwnedDatabase(t)
			names := strings.NewReplacer("%r", clustertest.QueryText(t, url, "SELECT current_user::text"), "%d", clustertest.QueryText(t, url, "SELECT current_database()::text"))
			clustertest.Exec(t, admin, "ALTER SCHEMA public OWNER TO postgres", names.Replace(test.setup))
			f := writeFolder(t, planner.GolangMigrate, threeMigrations)
			allowed := func() error {
				c := openConn(t, url, f.Tool, 0)
				defer c.Close()
				return c.CheckCanMigrate(t.Context())
			}
			if err := allowed(); test.wantText != "" {
				wantText, ok := errors.AsType[*ops.Error](err)
				if !ok || !errors.Is(err, ErrDenied) || !strings.Contains(wantText.Message, test.wantText) {
					t.Fatalf("got %v, want ErrDenied with %q", err, test.wantText)
				}
				clustertest.Exec(t, admin, strings.SplitAfter(strings.TrimPrefix(wantText.Hint, "Find out why, then: "), "; ")...)
			}
			if err := allowed(); err != nil {
				t.Fatal(formatErrorChain(err))
			}
			if _, err := runMigrations(t, url, 1, f, planAllUp); err != nil {
				t.Error(formatErrorChain(err))
			}
		})
	}
}

// If row security hides the rows of the history, an empty answer does not mean that nothing was applied.
func TestReadingMigrationHistoryFailsIfRowSecurityHidesRows(t *testing.T) {
	t.Parallel()
	for tool, table := range map[planner.Tool]string{planner.GolangMigrate: "schema_migrations", planner.Prisma: "_prisma_migrations"} {
		t.Run(string(tool), func(t *testing.T) {
			t.Parallel()
			admin, url := newOwnedDatabase(t)
			clustertest.Exec(t, admin,
				"CREATE TABLE schema_migrations (version bigint PRIMARY KEY, dirty boolean NOT NULL)", "INSERT INTO schema_migrations VALUES (2, false)",
				planner.Prisma.Definition().CreateTableSQL("", "_prisma_migrations"),
				"INSERT INTO _prisma_migrations (id, checksum, migration_name, finished_at) VALUES ('x', 'y', '1_orders', now())",
				"GRANT SELECT ON ALL TABLES IN SCHEMA public TO PUBLIC", "ALTER TABLE "+table+" ENABLE ROW LEVEL SECURITY")
			c := openConn(t, url, tool, 0)
			if _, err := c.ReadHistory(t.Context()); err == nil || !strings.Contains(err.Error(), "Row security hides the migration history") {
				t.Errorf("got %v, want an error about row security", err)
			}
			clustertest.Exec(t, admin, "ALTER TABLE "+table+" DISABLE ROW LEVEL SECURITY")
			if _, err := c.ReadHistory(t.Context()); err != nil {
				t.Error(formatErrorChain(err))
			}
		})
	}
}
