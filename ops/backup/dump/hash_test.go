package dump

import (
	"context"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/inventory"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// expectEqualHashes checks that each table of the manifest has a hash, and that the server computes the same one.
func expectEqualHashes(t *testing.T, m backup.Manifest, url string) {
	t.Helper()
	conn := clustertest.Connect(t, url)
	defer conn.Close(context.Background())
	for _, table := range m.Contents.Tables {
		var hash string
		err := pgx.BeginFunc(t.Context(), conn, func(tx pgx.Tx) (err error) {
			hash, err = inventory.HashTable(t.Context(), tx, table)
			return err
		})
		if err != nil || hash != table.Hash || !strings.HasPrefix(hash, "4:") {
			t.Errorf("%s: the server's hash = %q, %v, want %q of version 4", table.Name, hash, err, table.Hash)
		}
	}
}

const formattedValuesSQL = `CREATE TABLE formats (z timestamptz, "a ""b"", (c" bytea, m money, i interval, f float8, r regclass, "É" text, gone int);
	INSERT INTO formats VALUES ('2026-07-01 12:00+02', '\x00ff5c', '-1234.5', '1 mon -2 days 03:00', 1.0 / 3, 'formats', E'é\t\\N\n'), (DEFAULT, '', NULL, NULL, NULL, NULL, '');
	ALTER TABLE formats DROP gone;
	CREATE TABLE child (first int) INHERITS (formats); ALTER TABLE formats ADD later int DEFAULT 7; INSERT INTO child (first) VALUES (1);
	CREATE TABLE computed (id int, twice int GENERATED ALWAYS AS (2 * id) STORED); INSERT INTO computed VALUES (1);
	CREATE TABLE long AS SELECT repeat(E'x\n', 1000000) AS body`

// The hashes from the archive do not depend on the encoding, on the formats that a database sets, or on the number of sessions.
func TestHashesOfArchiveEqualThoseOfRestoredServer(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	server := clustertest.Start(t, nil)
	for i, encoding := range []string{"UTF8", "LATIN1", "SQL_ASCII", "EUC_JP"} {
		name := strings.ToLower(encoding)
		for _, database := range []string{name, name + "_back"} {
			clustertest.Exec(t, server.URL("postgres"), "CREATE DATABASE "+database+" TEMPLATE template0 LOCALE 'C' ENCODING "+encoding)
		}
		url, back := server.URL(name), server.URL(name+"_back")
		clustertest.Exec(t, url, "SET client_encoding = UTF8", formattedValuesSQL)
		for _, setting := range []string{
			"timezone = 'Asia/Kolkata'", "bytea_output = escape", "datestyle = German", "intervalstyle = iso_8601", "extra_float_digits = -5", "quote_all_identifiers = on",
		} {
			clustertest.Exec(t, url, "ALTER DATABASE "+name+" SET "+setting)
		}

		w := newFixture(t, url)
		w.ParallelSessions = 1 + i%2
		m := w.takeBackup(t)
		w.restoreInto(t, m, back)
		expectEqualHashes(t, m, back)
	}
}

// PgBouncer refuses dbbot's settings, so pg_dump prints times in the zone of the database.
func TestServerHashesRowsIfPgDumpHasOtherFormats(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	url := newDatabase(t, formattedValuesSQL,
		"DO $$ BEGIN EXECUTE format('ALTER DATABASE %I SET timezone = ''Asia/Kolkata''', current_database()); END $$")
	expectEqualHashes(t, newFixture(t, clustertest.StartPgBouncer(t, url, "session")).takeBackup(t), url)
}
