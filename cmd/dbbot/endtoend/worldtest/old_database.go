package worldtest

import (
	"fmt"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/hosted"
)

// OldDatabaseTables is the number of tables after two years. With it, there are 200 migrations and 5,100 statements.
const OldDatabaseTables = 300

const statementsPerTable = 17

var oldServerSettings = map[string]string{
	"shared_preload_libraries": "pg_stat_statements", "pg_stat_statements.max": "10000",
	"fsync": "on", "full_page_writes": "on",
	"maintenance_work_mem": "512MB", "work_mem": "16MB", "random_page_cost": "1.1", "TimeZone": "Europe/Berlin",
}

const firstOldMigration = `CREATE EXTENSION citext;
CREATE EXTENSION pg_trgm;
CREATE EXTENSION pgcrypto;
CREATE EXTENSION "uuid-ossp";
CREATE TABLE users (id bigserial PRIMARY KEY, email citext UNIQUE, public_id uuid DEFAULT uuid_generate_v4());
CREATE TABLE pages (id bigserial PRIMARY KEY, title text);
CREATE TABLE comments (id bigserial PRIMARY KEY, body text);
CREATE INDEX ON pages USING gin (title gin_trgm_ops);
INSERT INTO users (email) SELECT 'user' || n || '@example.com' FROM generate_series(1, 200) n;
INSERT INTO pages (title) SELECT 'Page ' || n FROM generate_series(1, 1000) n;
INSERT INTO comments (body) SELECT 'Comment ' || n FROM generate_series(1, 1000) n;
`

const oldTableSQL = `CREATE TABLE items_%[1]d (id bigserial PRIMARY KEY, user_id bigint REFERENCES users, name text);
CREATE INDEX ON items_%[1]d (user_id);
INSERT INTO items_%[1]d (user_id, name) SELECT id, 'Item ' || id FROM users;
`

const oldBackfillSQL = `ALTER TABLE items_%[1]d ADD slug text;
UPDATE items_%[1]d SET slug = lower(name);
`

// StartOldDatabase starts a server whose database has a long history of Prisma's migrations, and writes their files to
// the project. The owner may create databases, and cannot see the server's disk.
func StartOldDatabase(tb testing.TB, project programtest.Shop, tables int) hosted.Server {
	tb.Helper()
	cluster := clustertest.Start(tb, oldServerSettings)
	clustertest.UseEnglishLocale(tb, cluster.URL("postgres"))
	server := hosted.SetUpOwn(tb, cluster)

	statements := []string{"SET synchronous_commit = off", PrismaHistorySQL}
	for i, sql := range listOldMigrations(tables) {
		name := fmt.Sprintf("20250101%06d_step", i)
		project.WriteFile(tb, name+"/migration.sql", sql)
		statements = append(statements, sql, FormatPrismaHistoryRow(name, sql))
	}
	clustertest.Exec(tb, server.OwnerURL(), statements...)

	clustertest.Exec(tb, server.SuperuserURL(), "ALTER ROLE app CREATEDB", "VACUUM ANALYZE",
		"CREATE EXTENSION pg_stat_statements", "SELECT pg_stat_statements_reset()")
	clustertest.Exec(tb, server.OwnerURL(), listOldStatements(tables)...)
	return server
}

// listOldMigrations returns two files for every three tables: one creates them, and the next one has a backfill.
func listOldMigrations(tables int) (files []string) {
	for first := 0; first < tables; first += 3 {
		var creations strings.Builder
		for n := range 3 {
			fmt.Fprintf(&creations, oldTableSQL, first+n)
		}
		files = append(files, creations.String(), fmt.Sprintf(oldBackfillSQL, first))
	}

	files[0] = firstOldMigration + files[0]
	return files
}

func listOldStatements(tables int) (statements []string) {
	for table := range tables {
		for n := range statementsPerTable {
			sql := fmt.Sprintf("SELECT id%s FROM items_%d WHERE id = 1;", strings.Repeat(", name", n), table)
			statements = append(statements, strings.Repeat(sql, 3))
		}
	}
	return statements
}

// DeleteOneComment is what users of the old database do every day.
func DeleteOneComment(tb testing.TB, server hosted.Server) {
	tb.Helper()
	clustertest.Exec(tb, server.OwnerURL(), "DELETE FROM comments WHERE id = (SELECT min(id) FROM comments)")
}
