package app

import (
	"errors"
	"maps"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/pg/toolhistory"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

const (
	gooseFile  = "-- +goose Up\nSELECT 1;\n-- +goose Down\nSELECT 1;"
	dbmateFile = "-- migrate:up\nSELECT 1;\n-- migrate:down\nSELECT 1;"

	usedDjangoSQL = "CREATE TABLE django_migrations AS SELECT 'shop' AS app, '0001_initial' AS name;"
	usedKnexSQL   = "CREATE TABLE knex_migrations AS SELECT '1.js' AS name, 1 AS batch;"
	usedGolangSQL = "CREATE TABLE schema_migrations AS SELECT 1::bigint AS version, false AS dirty;"

	renamedDbmateSQL = "CREATE TABLE applied AS SELECT '1'::varchar AS version"
)

func createGooseHistorySQL(table, versions string) string {
	return "CREATE TABLE " + table + ` (id serial PRIMARY KEY, version_id bigint NOT NULL, is_applied boolean NOT NULL,
		tstamp timestamp NOT NULL DEFAULT now());
		INSERT INTO ` + table + " (version_id, is_applied) SELECT unnest(ARRAY[0, " + versions + "]), true;"
}

var movedGooseSQL = "CREATE SCHEMA meta;" + createGooseHistorySQL("meta.versions", "1")

var (
	dbmateProject = map[string]string{"db/migrations/1_a.sql": dbmateFile}
	gooseProject  = map[string]string{"db/00001_a.sql": gooseFile, "db/00002_b.sql": gooseFile}
	twoProjects   = map[string]string{
		"api/db/00001_a.sql":           gooseFile,
		"api/db/00002_b.sql":           gooseFile,
		"search/migrations/1_a.up.sql": "SELECT 1;",
	}
	sharedTableProjects = map[string]string{"a/db/1_a.sql": dbmateFile, "b/migrations/1_a.up.sql": "SELECT 1;"}
)

var trialsWithHistories = []struct {
	name, sql string
	files     map[string]string
	code      int
	want      string
}{
	{"no files", usedDjangoSQL, nil, 2, "Django migrates this database: its history is in public.django_migrations."},
	{"no files, two tools", usedDjangoSQL + usedKnexSQL, nil, 2, "histories of Django and Knex"},
	{"no files of a supported tool", usedGolangSQL, nil, 2, "golang-migrate migrates this database"},
	{"no files, empty history", usedKnexSQL + "DELETE FROM knex_migrations", nil, 2, "This project has no migrations"},
	{"files of an unknown tool", usedKnexSQL, map[string]string{"db/001_a.js": ""}, 2, "Knex migrates this database"},
	{"only Prisma's models", usedDjangoSQL, map[string]string{"prisma/schema.prisma": ""}, 2, "Django migrates"},

	{"unrelated folders", usedDjangoSQL, twoProjects, 2, "django_migrations. The database has run none"},
	{"folders without a history", "SELECT 1", twoProjects, 2, "There are several folders"},
	{"first folder", createGooseHistorySQL("goose_db_version", "1"), twoProjects, 1, "has the migrations of api/db"},
	{"second folder", usedGolangSQL, twoProjects, 0, "has the migrations of search/migrations"},
	{"both folders", usedGolangSQL + createGooseHistorySQL("goose_db_version", "1"), twoProjects, 2, "several folders"},
	{"tools with the same table", usedGolangSQL, sharedTableProjects, 0, "has the migrations of b/migrations"},

	{"renamed history", createGooseHistorySQL("versions", "1, 2"), gooseProject, 0, "history in public.versions"},
	{"renamed history, two folders", createGooseHistorySQL("versions", "1"), twoProjects, 1, "1 migration is pending"},
	{"renamed history in another schema", movedGooseSQL, gooseProject, 1, "history in meta.versions"},
	{"history of another application", createGooseHistorySQL("versions", "77"), gooseProject, 2, "set GOOSE_TABLE="},
	{"renamed history of dbmate", renamedDbmateSQL, dbmateProject, 0, "history in public.applied"},
}

func enterProjectWithDatabase(t *testing.T, sql string, files map[string]string) {
	t.Helper()
	url := clustertest.NewDatabase(t)
	clustertest.Exec(t, url, sql)

	all := map[string]string{".env": "DATABASE_URL=" + url}
	maps.Copy(all, files)
	enterProject(t, ".", all)
}

func TestTrialAsksTheDatabaseWhichMigrationsItHas(t *testing.T) {
	testkit.SkipIfShort(t)
	for _, tt := range trialsWithHistories {
		t.Run(tt.name, func(t *testing.T) {
			enterProjectWithDatabase(t, tt.sql, tt.files)

			code, out, errs := programtest.Run(t, nil, "ask", "migrate", "status")
			if code != tt.code {
				t.Errorf("exit %d, want %d:\n%s%s", code, tt.code, errs, out)
			}
			if !strings.Contains(errs+out, tt.want) {
				t.Errorf("want %q in:\n%s%s", tt.want, errs, out)
			}
			if strings.Contains(errs+out, "migrations.table") {
				t.Errorf("want no setting of a configuration in:\n%s%s", errs, out)
			}
		})
	}
}

func TestAllQuestionsOfTrialUseTheFolderOfTheDatabase(t *testing.T) {
	testkit.SkipIfShort(t)
	enterProjectWithDatabase(t, createGooseHistorySQL("versions", "1, 2"), twoProjects)
	expectAnswer(t, "migrate plan", 2, "Nothing is pending", "00002_b")

	programtest.WriteFile(t, "api/db/00003_c.sql", gooseFile)
	if _, status, _ := programtest.Run(t, nil, "ask", "status"); !strings.Contains(status, "1 pending (api/db)") {
		t.Errorf("want the pending migration in:\n%s", status)
	}
}

func TestTrialSaysThatItCouldNotAskTheDatabase(t *testing.T) {
	address := "DATABASE_URL=postgres://app:geheim@" + clustertest.UnusedAddress(t) + "/shop"
	enterProject(t, ".", map[string]string{".env": address})
	expectAnswer(t, "migrate plan", 2, "could not ask the database", "This project has no migrations")
}

func TestTrialPointsToTheApplicationsFolderIfDbbotMayRunItsTool(t *testing.T) {
	for tool, want := range map[string]bool{"Prisma": true, "dbmate or Rails": true, "Rails": false} {
		err := newMissingFilesError([]toolhistory.Table{{Tool: tool, Name: "public.history"}}, nil)
		if isOtherTool := errors.As(err, &planner.OtherToolError{}); isOtherTool == want {
			t.Errorf("%s: got %v, want the advice to change the folder: %t", tool, err, want)
		}
	}
}
