package postgres

import (
	"slices"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/privateserver"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/pgtest"
)

func TestTableDefinitionHasWhatMigrationNeedsWithoutSecrets(t *testing.T) {
	pgtest.ForEachVersion(t, func(t *testing.T, c *privateserver.Cluster) {
		url := pgtest.CreateShop(t, c)
		r := newTestReader(t, Database{URL: ops.Secret(pgtest.CreateRole(t, url, "monitor"))})
		clustertest.Exec(t, url,
			`CREATE SCHEMA app`, `CREATE TYPE app."Stage" AS ENUM ('DRAFT', 'it''s paid')`, `CREATE DOMAIN cents AS int CHECK (VALUE > 0)`,
			`CREATE TABLE app."Note" (id int PRIMARY KEY, ticket_id int CHECK (ticket_id < 99), stages app."Stage"[], price cents,
				twice int GENERATED ALWAYS AS (id * 2) STORED, source text DEFAULT 'postgres://app:hunter2@db/shop')`,
			`CREATE INDEX recent ON app."Note" (lower(source)) WHERE id > 5`, `COMMENT ON COLUMN app."Note".price IS 'with tax'`,
			`ALTER TABLE app."Note" ENABLE ROW LEVEL SECURITY`, `CREATE POLICY own ON app."Note" FOR SELECT USING (ticket_id = 42)`,
			`CREATE VIEW app.logins AS SELECT id FROM (SELECT id, source AS password FROM app."Note") n WHERE password = 'hunter2'`)

		for table, wanted := range map[string][]string{
			"Note": {
				`CREATE TYPE app."Stage" AS ENUM ('DRAFT', 'it''s paid');`, "CREATE DOMAIN public.cents AS integer CHECK (VALUE > 0);",
				"CHECK (ticket_id < 99)", "twice integer GENERATED ALWAYS AS ((id * 2)) STORED", "(lower(source)) WHERE (id > 5);",
				`CREATE POLICY own ON app."Note" FOR SELECT TO PUBLIC USING (ticket_id = 42);`, `.price IS 'with tax';`,
			},
			"logins": {"CREATE VIEW app.logins AS", `FROM app."Note"`},
		} {
			definition := r.Table(t.Context(), "orders", table).Definition
			got := strings.Join(ops.Map(definition.Value, func(sql RedactedSchemaSQL) string { return string(sql) }), "\n")
			for _, want := range wanted {
				if !strings.Contains(got, want) || strings.Contains(got, "hunter2") {
					t.Errorf("definition (fault: %v) = %s\nwant %s and no password", definition.Fault, got, want)
				}
			}
		}
		if views := r.TableList(t.Context(), "orders").Tables.Value.Views; !slices.Equal(views, []string{"app.logins"}) {
			t.Errorf("views = %q, want app.logins", views)
		}
	})
}
