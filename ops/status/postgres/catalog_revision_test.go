package postgres

import (
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/privateserver"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/pgtest"
)

func TestCatalogRevisionChangesWithSchemaAndAccessButNotWithRows(t *testing.T) {
	testkit.SkipIfShort(t)
	pgtest.ForEachVersion(t, func(t *testing.T, server *privateserver.Cluster) {
		url := pgtest.CreateShop(t, server)
		r := newTestReader(t, Database{URL: ops.Secret(pgtest.CreateRole(t, url, "watcher"))})
		isChange := func(sql string) bool {
			before := r.ReadCatalogRevision(t.Context(), "orders")
			clustertest.Exec(t, url, sql)
			return r.ReadCatalogRevision(t.Context(), "orders") != before
		}

		for _, sql := range []string{
			"CREATE TABLE notes (id serial, body text)", "ALTER TABLE notes RENAME body TO words",
			"GRANT SELECT (id) ON notes TO public", "ALTER TABLE notes ENABLE ROW LEVEL SECURITY",
			"CREATE POLICY own ON notes USING (false)", "ALTER POLICY own ON notes USING (true)",
			"DROP POLICY own ON notes", "ALTER SEQUENCE notes_id_seq MAXVALUE 9", "ALTER ROLE watcher BYPASSRLS",
			"GRANT pg_read_all_data TO watcher", "ALTER DEFAULT PRIVILEGES GRANT SELECT ON TABLES TO public",
			`CREATE COLLATION plain FROM "C"`, "ALTER COLLATION plain RENAME TO simple", "DROP COLLATION simple",
			"CREATE PUBLICATION feed FOR TABLE notes", "ALTER PUBLICATION feed SET (publish = 'insert')",
			"CREATE CAST (text AS point) WITH INOUT", "COMMENT ON TABLE notes IS 'kept'",
			"CREATE STATISTICS pairs ON id, words FROM notes", "CREATE TYPE mood AS ENUM ('sad')",
			"ALTER TYPE mood RENAME VALUE 'sad' TO 'glad'", "CREATE TEXT SEARCH CONFIGURATION own (COPY = simple)",
			"ALTER TEXT SEARCH CONFIGURATION own DROP MAPPING FOR email", "ALTER TABLE notes REPLICA IDENTITY FULL",
			"CREATE FOREIGN DATA WRAPPER files", "ALTER ROLE watcher SET work_mem = '5MB'",
			"DO $$ BEGIN EXECUTE format('ALTER DATABASE %I SET work_mem = 6000', current_database()); END $$",
		} {
			if !isChange(sql) {
				t.Errorf("%s: want a new revision", sql)
			}
		}
		if isChange("INSERT INTO notes DEFAULT VALUES") || isChange("VACUUM ANALYZE notes") {
			t.Error("rows or their statistics have changed the revision")
		}
	})
}

func TestOwnerLoginIsTriedAnewEachTime(t *testing.T) {
	url := pgtest.CreateShop(t, pgtest.TakeServer(t))
	r := newTestReader(t, Database{URL: ops.Secret(url), MigrateURL: ops.Secret(pgtest.CreateRole(t, url, "keeper"))})

	before := r.CanOwnerLogIn(t.Context(), "orders")
	clustertest.Exec(t, url, "ALTER ROLE keeper NOLOGIN")
	if after := r.CanOwnerLogIn(t.Context(), "orders"); !before || after {
		t.Errorf("got %t and then %t, want only the first login to work", before, after)
	}
}
