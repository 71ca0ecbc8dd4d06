package compare

import (
	"slices"
	"testing"

	"github.com/dbbot/dbbot/ops/pg/toolhistory"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

func TestStatementsOfMissingObjectsAreLeftOut(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	owner := connectAs(t, startServer(t), "app")

	const (
		schemaSQL = `
			CREATE TABLE media (id int PRIMARY KEY, url text, kind text);
			CREATE UNIQUE INDEX ON media (url) WHERE kind = 'image';
			CREATE TABLE users (id int);
			CREATE SCHEMA tenant;
			CREATE TABLE tenant.users (id int, phone text);
			CREATE TABLE tenant.orders (id int);
			CREATE FUNCTION tenant.rank(int) RETURNS int LANGUAGE sql AS 'SELECT 1'`
		migration = "ALTER TABLE media ADD note text"
		insert    = "INSERT INTO media (id, url) VALUES ($1, $2) ON CONFLICT "
	)
	for statement, isLeftOut := range map[string]bool{
		"SELECT width FROM media":                          true,
		"INSERT INTO media (id, width) VALUES ($1, $2)":    true,
		"SELECT id FROM media JOIN albums USING (id)":      true,
		"SELECT id FROM media JOIN gone.albums USING (id)": true,
		"SELECT phone FROM media, public.users":            true,
		"SELECT url FROM media, public.orders":             true,
		"SELECT score(id) FROM media":                      true,
		`UPDATE media SET kind = $1::"public"."Kind"`:      true,
		insert + "(kind) DO NOTHING":                       true,
		insert + "ON CONSTRAINT media_url_key DO NOTHING":  true,

		"SELECT url FROM media, orders":                              false,
		"SELECT phone FROM media, users":                             false,
		"SELECT url FROM media, imported":                            false,
		"SELECT url FROM media, pg_temp.batch":                       false,
		"SELECT rank(id) FROM media":                                 false,
		"SELECT left(url, $1) FROM media GROUP BY left(url, $2)":     false,
		"SELECT DISTINCT left(url, $1) FROM media ORDER BY url":      false,
		insert + "(url) WHERE kind = $3 DO UPDATE SET id = media.id": false,
	} {
		t.Run(statement, func(t *testing.T) {
			application := newRepeatingApplication(migration, statement, "SELECT url FROM media")
			application.Workload.TemporaryNames = []string{"imported"}
			got := compareMigration(t, owner, application, schemaSQL, migration).Statements

			want := [3]int{2, 1, 1}
			if isLeftOut {
				want = [3]int{1, 1, 0}
			}
			if counts := [3]int{got.Total, got.Checked, got.Skipped}; counts != want {
				t.Errorf("total, checked and skipped are %v, want %v", counts, want)
			}
		})
	}
}

func TestObsoleteInsertDoesNotOmitRequiredColumn(t *testing.T) {
	t.Parallel()
	const migration = "ALTER TABLE media ALTER path SET NOT NULL"
	application := newRepeatingApplication(migration,
		"INSERT INTO media (url) VALUES ($1)", "INSERT INTO media (path) VALUES ($1)")

	owner := connectAs(t, startServer(t), "app")
	report := compareMigration(t, owner, application, "CREATE TABLE media (path text)", migration)
	if !report.StillWorks("public.media", "path") {
		t.Errorf("got %+v, want that all INSERTs fill the column", report.OmittedColumns)
	}
}

func TestWorkloadHasNamesOfTemporaryTables(t *testing.T) {
	t.Parallel()
	conn := clustertest.Connect(t, startServer(t))
	execSQL(t, conn, `
		CREATE EXTENSION pg_stat_statements;
		CREATE TABLE weather (temp int);
		CREATE TEMP TABLE imported(id int);
		/* job */ create temporary table if not exists "Batch" (id int);
		SELECT temp INTO TEMP copied FROM weather`)

	got := ReadWorkload(t.Context(), conn, toolhistory.GolangMigrateHistory).TemporaryNames
	for _, name := range []string{"imported", "batch", "copied"} {
		if !slices.Contains(got, name) {
			t.Errorf("got %q, want %s among them", got, name)
		}
	}
}
