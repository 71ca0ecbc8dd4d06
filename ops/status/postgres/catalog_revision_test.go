package postgres

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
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

func TestCatalogRevisionCoversAllThatDriftCompares(t *testing.T) {
	revisionSQL := Query{fileName: "catalog_revision"}.fileText()
	files := pgtest.Must(filepath.Glob("../../migrations/snapshot/*.sql"))
	if len(files) == 0 {
		t.Fatal("the queries of the snapshot have moved")
	}

	catalogPattern := regexp.MustCompile(`(?:FROM|JOIN) (pg_\w+)[\s)]`)
	for _, file := range files {
		for _, match := range catalogPattern.FindAllStringSubmatch(string(pgtest.Must(os.ReadFile(file))), -1) {
			if !strings.Contains(revisionSQL, match[1]) {
				t.Errorf("%s reads %s. Add it to catalog_revision.sql", file, match[1])
			}
		}
	}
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
