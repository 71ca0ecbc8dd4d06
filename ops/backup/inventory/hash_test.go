package inventory

import (
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// A restore is compared with every value of the source, also in the middle of a table, in columns and materialized views that
// PostgreSQL computes again, and in the partitions among which rows can move. Hashing runs no user functions.
func TestInventoryCompareDetectsAnyChangedValue(t *testing.T) {
	testkit.SkipIfShort(t)
	url := clustertest.NewDatabase(t)
	clustertest.Exec(t, url, "CREATE TYPE mood AS ENUM ('good', 'bad')", "CREATE TABLE many (id int, total money, price numeric, every interval, mood mood, tags text[], body jsonb)",
		"INSERT INTO many SELECT n, n::money, n, n * interval '1 day', 'good', ARRAY['a'], '{}' FROM generate_series(1, 3000) n",
		"CREATE FUNCTION tax(int) RETURNS int LANGUAGE sql IMMUTABLE AS 'SELECT $1 * 19'", "CREATE TABLE taxed (net int, tax int GENERATED ALWAYS AS (tax(net)) STORED)", "INSERT INTO taxed SELECT generate_series(1, 9)",
		"CREATE TABLE pairs (a int, b text); INSERT INTO pairs VALUES (1, 'x'), (2, 'y')", "CREATE MATERIALIZED VIEW draw AS SELECT a AS place, b AS winner FROM pairs",
		"CREATE FUNCTION level(int) RETURNS int LANGUAGE sql IMMUTABLE AS 'SELECT $1'", "CREATE TABLE members (id int, level int GENERATED ALWAYS AS (level(id)) STORED); INSERT INTO members VALUES (1), (2)",
		"CREATE MATERIALIZED VIEW totals AS SELECT mood, count(*) AS n FROM many GROUP BY mood", "CREATE TABLE empty (); INSERT INTO empty DEFAULT VALUES",
		"CREATE TABLE parted (id int, note text) PARTITION BY HASH (id)", "CREATE TABLE parted_0 PARTITION OF parted FOR VALUES WITH (MODULUS 2, REMAINDER 0)",
		"CREATE TABLE parted_1 PARTITION OF parted FOR VALUES WITH (MODULUS 2, REMAINDER 1)", "INSERT INTO parted SELECT n, 'x' FROM generate_series(1, 9) n",
		"CREATE FUNCTION never(int) RETURNS int LANGUAGE plpgsql IMMUTABLE AS 'BEGIN RETURN $1; END'", "CREATE TABLE lure (id int); INSERT INTO lure VALUES (1); CREATE INDEX ON lure (never(id))")
	conn := clustertest.Connect(t, url)
	want := readInventoryAfterChange(t, conn, "SELECT 1")
	if uncompared := want.DescribeUncomparedValues(); uncompared != "dbbot did not compare the values of public.lure, only the number of rows." {
		t.Errorf("description = %q, want only public.lure uncompared", uncompared)
	}
	for change, wantText := range map[string]string{
		"SELECT 1": "",
		"UPDATE many SET total = '1' WHERE id = 1500":                "Table public.many has",
		"UPDATE many SET price = 7.0 WHERE id = 7":                   "Table public.many has",
		"UPDATE many SET every = '1 month' WHERE id = 30":            "Table public.many has",
		"UPDATE many SET mood = 'bad' WHERE id = 5":                  "Table public.many has",
		"UPDATE many SET tags = '{b}' WHERE id = 5":                  "Table public.many has",
		"UPDATE many SET body = '[1]' WHERE id = 5":                  "Table public.many has",
		"UPDATE parted SET note = 'y' WHERE id = 5":                  "Table public.parted has",
		"UPDATE pairs SET a = 3 - a":                                 "Table public.pairs has",
		"UPDATE pairs SET a = 3 - a; REFRESH MATERIALIZED VIEW draw": "materialized view public.draw is different: some of its 2 rows have other values",
		"CREATE OR REPLACE FUNCTION level(int) RETURNS int LANGUAGE sql IMMUTABLE AS 'SELECT 3 - $1'; UPDATE members SET id = id": "table public.members is different in its generated columns",
		"DELETE FROM many; REFRESH MATERIALIZED VIEW totals":                                                                      "materialized view public.totals is different: it had 1 row and now has 0",
		"UPDATE many SET mood = 'bad'; REFRESH MATERIALIZED VIEW totals":                                                          "materialized view public.totals is different: its row has other values",
		"CREATE OR REPLACE FUNCTION tax(int) RETURNS int LANGUAGE sql IMMUTABLE AS 'SELECT $1 * 16'; UPDATE taxed SET net = net":  "table public.taxed is different in its generated columns",
	} {
		got := readInventoryAfterChange(t, conn, change)
		got.ObjectDigests = want.ObjectDigests
		differences := Compare(want, got)
		for _, object := range FindRecomputedObjects(want, got) {
			differences = append(differences, object.String())
		}
		if all := strings.Join(differences, " "); (wantText == "") != (all == "") || !strings.Contains(all, wantText) {
			t.Errorf("%s: differences = %q, want %q", change, all, wantText)
		}
	}
}

// The hash must notice another value, NULL, and values that have changed their row or column.
func TestTableHashDetectsSwappedAndNullValuesOfEachType(t *testing.T) {
	testkit.SkipIfShort(t)
	conn := clustertest.Connect(t, clustertest.NewDatabase(t))
	for kind, v := range map[string][2]string{
		"int2": {"0", "1"}, "int4": {"0", "-1"}, "int8": {"0", "5000000000"}, "bool": {"f", "t"}, "float4": {"0", "NaN"}, "float8": {"0", "1e-300"},
		"numeric": {"1.0", "1.00"}, "numeric(9, 2)": {"5", "-5"}, "text": {"", " "}, "varchar(5)": {"a", "a "}, "char(2)": {"a", "A"}, "bytea": {"", "x"}, "jsonb": {"null", "{}"},
		"uuid": {"00000000-0000-0000-0000-000000000000", "00000000-0000-0000-0000-000000000001"}, "date": {"2000-01-01", "infinity"},
		"time": {"00:00", "24:00"}, "timestamp(3)": {"2000-01-01", "2000-01-01 00:00:00.001"}, "timestamptz": {"2000-01-01 00:00Z", "2000-01-01 00:00+01"},
		"json": {"{}", "{ }"}, "int[]": {"{}", "{NULL}"},
	} {
		seen := map[string]string{}
		for _, rows := range []string{"(1, A, A), (2, B, B)", "(1, B, B), (2, A, A)", "(1, A, B), (2, B, A)", "(1, B, A), (2, A, B)", "(1, NULL, A), (2, B, B)", "(1, A, NULL), (2, B, B)"} {
			values := strings.NewReplacer("A", "'"+v[0]+"'", "B", "'"+v[1]+"'").Replace(rows)
			hash := readInventoryAfterChange(t, conn, "CREATE TABLE t (id int, a "+kind+", b "+kind+"); INSERT INTO t VALUES "+values).Tables[0].Hash
			if hash == "" || seen[hash] != "" {
				t.Errorf("%s: hash of %s = %q (also of %q), want a unique hash", kind, rows, hash, seen[hash])
			}
			seen[hash] = rows
		}
	}
	widest := "DO $$ BEGIN EXECUTE (SELECT format('CREATE TABLE t (%s)', string_agg(format('c%s numeric', n), ', ')) FROM generate_series(1, 1600) n); END $$"
	if readInventoryAfterChange(t, conn, widest+"; INSERT INTO t VALUES (1)").Tables[0].Hash == "" {
		t.Error("hash of a table with 1,600 columns is empty, want a hash")
	}
}

// The hashes of older backups are still compared, except those of only the first and last rows.
func TestOlderBackupsAreComparedWithTheirOwnHashVersion(t *testing.T) {
	url := clustertest.NewDatabase(t)
	clustertest.Exec(t, url, "CREATE TABLE small (id int, name text); INSERT INTO small VALUES (1, 'a'), (2, NULL)", "CREATE TABLE large AS SELECT 1 AS id",
		"CREATE TABLE prices AS SELECT 1 AS id, 2.50 AS price, 'Lamp' AS name")
	old := backup.Inventory{Tables: []backup.Table{
		{Schema: "public", Name: "large", Rows: 1, Hash: "ends:7"},
		{Schema: "public", Name: "small", Rows: 2},
		{Schema: "public", Name: "prices", Rows: 1},
	}}
	clustertest.Exec(t, url, "CREATE TABLE typed AS SELECT 1 AS id")
	old.Tables = append(old.Tables, backup.Table{Schema: "public", Name: "typed", Rows: 1})
	old.Tables[3].Hash = clustertest.QueryText(t, url, "SELECT '3:' || hashint4extended(1, hashint8extended(1, 0))")
	conn := clustertest.Connect(t, url)
	if err := conn.QueryRow(t.Context(), `SELECT sum(hashtextextended(ROW(id, name)::text COLLATE "C", 0))::text FROM small`).Scan(&old.Tables[1].Hash); err != nil {
		t.Fatal(err)
	}
	if err := conn.QueryRow(t.Context(), `SELECT '2:' || hash_record_extended(ROW(id, name COLLATE "C", price, scale(price)), 0) FROM prices`).Scan(&old.Tables[2].Hash); err != nil {
		t.Fatal(err)
	}
	for change, wantText := range map[string]string{
		"SELECT 1": "", "UPDATE large SET id = 2": "",
		"UPDATE small SET name = 'b' WHERE id = 1": "Table public.small has the right number of rows, but not the same ones.",
		"UPDATE typed SET id = 2":                  "Table public.typed has the right number of rows, but not the same ones.",
		"UPDATE prices SET price = 2.5":            "Table public.prices has the right number of rows, but not the same ones.",
	} {
		tx, err := conn.Begin(t.Context())
		var got backup.Inventory
		if err == nil {
			_, err = tx.Exec(t.Context(), change)
		}
		if err == nil {
			got, err = readAndCount(t.Context(), tx, ignoreProgress)
		}
		if err == nil {
			err = HashRows(t.Context(), tx, &got, &old, ignoreProgress)
		}
		if err != nil {
			t.Fatal(err)
		}
		if differences := strings.Join(Compare(old, backup.Inventory{Tables: got.Tables}), " "); differences != wantText {
			t.Errorf("%s: differences = %q, want %q", change, differences, wantText)
		}
		_ = tx.Rollback(t.Context())
	}
}

func TestLiveServerHashesOnlyComputedValues(t *testing.T) {
	url := clustertest.NewDatabase(t)
	clustertest.Exec(t, url, "CREATE TABLE computed (id int, twice int GENERATED ALWAYS AS (2 * id) STORED)", "CREATE TABLE plain (id int)",
		"CREATE MATERIALIZED VIEW totals AS SELECT 1 AS n")
	runInSnapshot(t, url, func(tx pgx.Tx) error {
		got, err := Read(t.Context(), tx)
		if err == nil {
			err = HashComputedRows(t.Context(), tx, &got)
		}
		if err == nil && (got.Tables[0].Hash != "4:0/0" || got.Tables[1].Hash != "" || got.MaterializedViews[0].Hash == "") {
			t.Errorf("inventory = %+v, want hashes of computed and totals only", got)
		}
		return err
	})
}

// Rows that moved to another partition are not missing. Rows that are in no partition are.
func TestRowsMovedToAnotherPartitionAreNotMissing(t *testing.T) {
	want := []backup.Table{{Schema: "s", Name: "a", Rows: 3, PartitionRoot: "s.t"}, {Schema: "s", Name: "b", Rows: 1, PartitionRoot: "s.t"}}
	for rows, wantEqual := range map[int64]bool{2: true, 1: false} {
		got := backup.Inventory{Tables: []backup.Table{{Schema: "s", Name: "a", Rows: rows}, {Schema: "s", Name: "b", Rows: 2}}}
		if differences := Compare(backup.Inventory{Tables: want}, got); (len(differences) == 0) != wantEqual {
			t.Errorf("%d rows in the first partition: differences = %q, want equal: %t", rows, differences, wantEqual)
		}
	}
}
