package rows_test

import (
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/migrations/runner"
	"github.com/dbbot/dbbot/ops/rows/fromcopy"
	"github.com/dbbot/dbbot/ops/rows/relation"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

func TestRestoreFromCopyLeavesMigrationHistory(t *testing.T) {
	t.Parallel()
	live, copied := newOwnedDatabase(t), newOwnedDatabase(t)
	for _, d := range []*ownedDatabase{live, copied} {
		for _, schema := range []string{"meta", "wiki", "prisma"} {
			clustertest.Exec(t, d.adminURL, "CREATE SCHEMA "+schema+" AUTHORIZATION "+d.role)
		}
		d.exec("CREATE TABLE wiki.versions (version int PRIMARY KEY, hash text)") // of the application
	}
	copied.exec("INSERT INTO wiki.versions VALUES (1)")

	const golangColumns = "version bigint PRIMARY KEY, dirty boolean"
	const drizzleColumns = "id int PRIMARY KEY, hash text, created_at bigint"
	for _, tt := range []struct {
		table, columns string
		settings       runner.Database
	}{
		{"schema_migrations", golangColumns, runner.Database{}},
		{"app_migrations", golangColumns, runner.Database{Tool: planner.GolangMigrate, Table: "app_migrations"}},
		{"meta.versions", golangColumns, runner.Database{Tool: planner.GolangMigrate, Table: "meta.versions"}},
		{"meta.versions", golangColumns, runner.Database{Tool: planner.GolangMigrate, Table: "versions"}},
		{`"Shop's \ Log"`, golangColumns, runner.Database{Tool: planner.GolangMigrate, Table: `"Shop's \ Log"`}},
		{"applied", golangColumns, runner.Database{Tool: planner.GolangMigrate, URL: "?x-migrations-table=applied"}},
		{"journal", drizzleColumns, runner.Database{Tool: planner.Drizzle, Table: "journal"}},
		{"prisma.signatures", "space text PRIMARY KEY, core_hash text", runner.Database{Tool: planner.Prisma}},
		{"dbbot_migrations", "step int PRIMARY KEY", runner.Database{}},
	} {
		createSQL := "CREATE TABLE " + tt.table + " (" + tt.columns + ")"
		copied.exec(createSQL, "INSERT INTO "+tt.table+" VALUES (3)")
		live.exec(createSQL, "INSERT INTO "+tt.table+" VALUES (4)", "DELETE FROM wiki.versions")
		from := copied.connectAsCopy(tt.settings)

		_, done := live.restoreFrom(from, fromcopy.Selection{IncludeChanged: true})
		versions := live.readText("SELECT count(*)::text FROM " + tt.table)
		if versions != "1" || done.Rows != 1 {
			t.Errorf("%s has %s versions after restoring %+v, want 1 and the wiki", tt.table, versions, done.Tables)
		}

		var preview fromcopy.Preview
		err := live.read(relation.StoreResult(&preview, from.PreviewRestore(fromcopy.Selection{Table: tt.table})))
		if !strings.Contains(ops.ErrorMessage(err, ""), "belongs to a migration tool") {
			t.Errorf("selecting %s: error = %v, want a refusal", tt.table, err)
		}

		from.Close(t.Context())
		copied.exec("DROP TABLE " + tt.table)
		live.exec("DROP TABLE " + tt.table)
	}
}

// connectAsCopy connects like /db restore rows, for a live database with these settings.
func (o *ownedDatabase) connectAsCopy(settings runner.Database) fromcopy.Connection {
	o.t.Helper()
	settings.RestoreURL = ops.Secret(o.url)
	service := runner.New(map[string]runner.Database{"shop": settings}, nil, nil).ForStatements()

	from, err := service.ConnectToCopy(o.t.Context(), "shop", o.conn.Config().Database, "")
	o.failOnError("connect", err)
	return from
}
