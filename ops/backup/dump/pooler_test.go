package dump

import (
	"fmt"
	"net/url"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// ignoreOptionsSetting lets PgBouncer accept the settings of a new session, without passing them on.
const ignoreOptionsSetting = "ignore_startup_parameters = options"

// startPoolerWithConnectQuery starts a PgBouncer that gives each client a new session, in which it has run sql.
func startPoolerWithConnectQuery(t *testing.T, databaseURL, sql string, settings ...string) string {
	t.Helper()
	address, err := url.Parse(databaseURL)
	testkit.FailOnError(t, err)

	route := fmt.Sprintf("%s = host=127.0.0.1 port=%s connect_query='%s'",
		strings.TrimPrefix(address.Path, "/"), address.Port(), sql)
	settings = append(settings, "server_lifetime = 0", "[databases]", route)
	return clustertest.StartPgBouncer(t, databaseURL, "session", settings...)
}

// fillPool leaves sessions in the pool, which keep the settings that the database has now.
func fillPool(t *testing.T, pooledURL string, sessionCount int) {
	t.Helper()
	var clients []*pgx.Conn
	for range sessionCount {
		client := clustertest.Connect(t, pooledURL)
		testkit.FailOnError(t, client.Ping(t.Context()))
		clients = append(clients, client)
	}

	for _, client := range clients {
		testkit.FailOnError(t, client.Close(t.Context()))
	}
}

// setDatabaseSQL changes a setting of the current database. Quotes in assignment must be doubled.
func setDatabaseSQL(assignment string) string {
	return "DO $$ BEGIN EXECUTE format('ALTER DATABASE %I SET " + assignment + "', current_database()); END $$"
}

func expectHashesSurviveRestore(t *testing.T, f *fixture) {
	t.Helper()
	manifest := f.takeBackup(t)
	expectEqualHashes(t, manifest, f.restoreIntoNewDatabase(t, manifest))
}

func TestHashesAreRightIfPoolerChangesFormats(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	for name, tt := range map[string]struct{ sql, poolerSetting string }{
		"time zone":       {sql: `SET timezone = "Asia/Tokyo"`},
		"bytes":           {sql: "SET bytea_output = escape"},
		"names":           {sql: "SET quote_all_identifiers = on"},
		"ignored options": {sql: `SET timezone = "Asia/Tokyo"`, poolerSetting: ignoreOptionsSetting},
		"formats that pg_dump sets": {
			sql: "SET datestyle = German; SET intervalstyle = iso_8601; SET extra_float_digits = -5",
		},
	} {
		t.Run(name, func(t *testing.T) {
			direct := newDatabase(t, formattedValuesSQL, fixedTextTableSQL)
			pooled := startPoolerWithConnectQuery(t, direct, tt.sql, tt.poolerSetting)
			expectHashesSurviveRestore(t, newFixture(t, pooled))
		})
	}
}

// The lock and the snapshot get the two old sessions, and pg_dump gets new ones.
func TestHashesAreRightIfPooledSessionsAreOlderThanSetting(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	direct := newDatabase(t, formattedValuesSQL)
	pooled := clustertest.StartPgBouncer(t, direct, "session")
	fillPool(t, pooled, 2)
	clustertest.Exec(t, direct, setDatabaseSQL("bytea_output = escape"))

	f := newFixture(t, pooled)
	f.ParallelSessions = 2
	expectHashesSurviveRestore(t, f)
}

// The server plans no query on such a table, because the planner could run the function.
func TestTableWithFunctionInIndexIsHashedBehindPooler(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	server := clustertest.Start(t, nil)
	clustertest.Exec(t, server.URL("postgres"), "CREATE DATABASE latin TEMPLATE template0 LOCALE 'C' ENCODING LATIN1")

	direct := server.URL("latin")
	clustertest.Exec(t, direct, "SET client_encoding = UTF8", formattedValuesSQL,
		"CREATE FUNCTION twice(n int) RETURNS int IMMUTABLE RETURN 2 * n", "CREATE INDEX ON formats (twice(later))")

	pooled := startPoolerWithConnectQuery(t, direct, "SET bytea_output = escape")
	expectEqualHashes(t, newFixture(t, pooled).takeBackup(t), direct)
}

// fixedTextTableSQL has only types that pg_dump prints in the same way in every session.
const fixedTextTableSQL = `CREATE TYPE mood AS ENUM ('calm');
	CREATE DOMAIN amount AS numeric;
	CREATE TABLE fixed AS SELECT 1 AS id, true AS flag, 'é'::varchar AS name, ARRAY['a b'] AS tags,
		1 / 3::float8 AS share, 1.50::amount AS total, 'calm'::mood, '{"a": 1}'::jsonb, gen_random_uuid(),
		'2026-07-01'::date, '2026-07-01 12:00'::timestamp, '1 mon -2 days 03:00'::interval`
