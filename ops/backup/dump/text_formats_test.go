package dump

import (
	"maps"
	"slices"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

const variableTextTablesSQL = `CREATE DOMAIN moment AS timestamptz;
	CREATE DOMAIN moments AS timestamptz[];
	CREATE TYPE event AS (at timestamptz);
	CREATE TABLE arrays (v bytea[]);
	CREATE TABLE composites (v event);
	CREATE TABLE domain_arrays (v moments);
	CREATE TABLE domains (v moment);
	CREATE TABLE names (v regtype);
	CREATE TABLE prices (v money);
	CREATE TABLE ranges (v tstzrange);
	CREATE TABLE dropped (id int, v bytea);
	ALTER TABLE dropped DROP v`

// nameUncertainTables returns the tables that a backup through url lets the server hash, with commas between them.
func nameUncertainTables(t *testing.T, url string) string {
	t.Helper()
	conn, _, err := openSession(t.Context(), newFixture(t, url).Options, "test", serverLocation{})
	testkit.FailOnError(t, err)
	defer connect.Close(conn)

	tx, err := conn.BeginTx(t.Context(), pgx.TxOptions{AccessMode: pgx.ReadOnly})
	testkit.FailOnError(t, err)
	formats, err := readTextFormats(t.Context(), tx)
	testkit.FailOnError(t, err)

	if zone := queryText(t, conn, "SHOW timezone"); zone != "UTC" {
		t.Errorf("time zone afterwards = %s, want UTC", zone)
	}

	const sql = "SELECT concat(string_agg(relname, ',' ORDER BY relname)) FROM pg_class WHERE oid = ANY ($1::oid[])"
	return queryText(t, conn, sql, slices.Collect(maps.Keys(formats.uncertainTables)))
}

func TestServerHashesOnlyTablesWithVariableTextAndOnlyBehindPooler(t *testing.T) {
	t.Parallel()
	direct := newDatabase(t, variableTextTablesSQL, fixedTextTableSQL, setDatabaseSQL("timezone = ''Asia/Tokyo''"))
	if got := nameUncertainTables(t, direct); got != "" {
		t.Errorf("direct connection: tables = %s, want none", got)
	}

	const want = "arrays,composites,domain_arrays,domains,names,prices,ranges"
	for _, setting := range []string{"", ignoreOptionsSetting} {
		if got := nameUncertainTables(t, clustertest.StartPgBouncer(t, direct, "session", setting)); got != want {
			t.Errorf("pooler with %q: tables = %s, want %s", setting, got, want)
		}
	}
}

func TestManifestNamesMonetaryLocaleOnlyIfPgDumpHasUsedIt(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	direct := newDatabase(t, formattedValuesSQL)
	if _, err := clustertest.Connect(t, direct).Exec(t.Context(), "SET lc_monetary = 'de_DE.UTF-8'"); err != nil {
		t.Skip("the locale de_DE.UTF-8 is not installed")
	}
	clustertest.Exec(t, direct, setDatabaseSQL("lc_monetary = ''de_DE.UTF-8''"))

	pooled := clustertest.StartPgBouncer(t, direct, "session", ignoreOptionsSetting)
	for url, want := range map[string]string{direct: "C", pooled: ""} {
		manifest := newFixture(t, url).takeBackup(t)
		if manifest.MonetaryLocale != want {
			t.Errorf("locale = %q, want %q", manifest.MonetaryLocale, want)
		}
		expectEqualHashes(t, manifest, direct)
	}
}
