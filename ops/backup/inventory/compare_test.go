package inventory

import (
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

const shopSQL = `CREATE SCHEMA shop; CREATE TABLE shop.customers (id int PRIMARY KEY, name text NOT NULL, kind varchar(3) CHECK (kind IN ('a', 'b'))); INSERT INTO shop.customers SELECT n, 'name ' || n, 'a' FROM generate_series(1, 50) n;
	CREATE TABLE orders (id serial PRIMARY KEY, customer int REFERENCES shop.customers, total numeric DEFAULT 3 CHECK (total > 0)); INSERT INTO orders (customer) SELECT 1 + n % 50 FROM generate_series(1, 300) n;
	CREATE VIEW large AS SELECT * FROM orders WHERE total > 100; CREATE FUNCTION twice(a int) RETURNS int RETURN a * 2; CREATE TYPE mood AS ENUM ('good', 'bad'); CREATE POLICY seen ON orders USING (id > 0);
	CREATE FUNCTION t() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NEW; END'; CREATE TRIGGER t BEFORE UPDATE ON orders FOR EACH ROW EXECUTE FUNCTION t(); SELECT lo_from_bytea(0, 'x')`

// Compare names each change and nothing else.
func TestInventoryCompareNamesEachSchemaAndDataChange(t *testing.T) {
	testkit.SkipIfShort(t)
	before := clustertest.NewDatabase(t)
	clustertest.Exec(t, before, shopSQL)
	want := readInventory(t, before)
	conn := clustertest.Connect(t, before)
	for change, wantText := range map[string]string{
		"SELECT 1":                                                               "",
		"DELETE FROM orders WHERE id = 7":                                        "Table public.orders has 299 rows instead of 300.",
		"UPDATE orders SET total = 4":                                            "Table public.orders has the right number of rows, but not the same ones.",
		"UPDATE orders SET total = total":                                        "", // moves the rows within the table
		"ALTER TABLE orders ADD x int; ALTER TABLE orders DROP x":                "",
		"DROP TABLE shop.customers CASCADE":                                      "Table shop.customers is missing. There are 2 constraints instead of 5. There is 1 index instead of 2. There are 6 columns instead of 9. There is 1 table instead of 2.",
		"CREATE TABLE more ()":                                                   "Table public.more is not in the backup. There are 3 tables instead of 2.",
		"SELECT setval('orders_id_seq', 2)":                                      "Sequence public.orders_id_seq is at 2 instead of 300, and would repeat numbers.",
		"SELECT setval('orders_id_seq', 300, false)":                             "Sequence public.orders_id_seq is at 300 instead of 300, and would repeat numbers.",
		"SELECT setval('orders_id_seq', 301)":                                    "",
		"DROP SEQUENCE orders_id_seq CASCADE":                                    "Sequence public.orders_id_seq is missing. The number of columns is right, but some definitions differ.",
		"CREATE SEQUENCE s":                                                      "Sequence public.s is not in the backup.",
		"CREATE OR REPLACE VIEW large AS SELECT * FROM orders WHERE total > 200": "The number of views is right, but some definitions differ.",
		"ALTER TABLE orders ALTER total SET DEFAULT 4":                           "The number of columns is right, but some definitions differ.",
		"ALTER TABLE orders ALTER total TYPE numeric(9, 2)":                      "The number of columns is right, but some definitions differ. Table public.orders has the right number of rows, but not the same ones. The number of views is right, but some definitions differ.",
		"CREATE OR REPLACE FUNCTION twice(a int) RETURNS int RETURN a * 3":       "The number of functions is right, but some definitions differ.",
		"CREATE OR REPLACE FUNCTION t() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NULL; END'":                                   "The number of functions is right, but some definitions differ.",
		"ALTER TABLE orders DISABLE TRIGGER t":                                                                                          "The number of triggers is right, but some definitions differ.",
		"ALTER TYPE mood RENAME VALUE 'bad' TO 'sad'":                                                                                   "The number of enums is right, but some definitions differ.",
		"ALTER TABLE orders DROP CONSTRAINT orders_total_check; ALTER TABLE orders ADD CONSTRAINT orders_total_check CHECK (total > 1)": "The number of constraints is right, but some definitions differ.",
		"CREATE INDEX i ON orders (total)":                                                                                              "There are 3 indexes instead of 2.",
		"DROP TRIGGER t ON orders":                                                                                                      "There are 0 triggers instead of 1.",
		"SELECT lo_unlink(loid) FROM (SELECT oid FROM pg_largeobject_metadata) l (loid)":                                                "There are 0 large objects instead of 1.",
		"ALTER POLICY seen ON orders USING (id > 1)":                                                                                    "The number of policies is right, but some definitions differ.",
		"ALTER TABLE orders ENABLE ROW LEVEL SECURITY":                                                                                  "The number of tables is right, but some definitions differ.",
	} {
		if strings.Contains(change, "numeric(9") {
			change = "DROP VIEW large; " + change + "; CREATE VIEW large AS SELECT * FROM orders WHERE total > 100"
			wantText = "Table public.orders has the right number of rows, but not the same ones. The number of columns is right, but some definitions differ."
		}
		got := readInventoryAfterChange(t, conn, "SELECT setval('orders_id_seq', 300); "+change)
		if got := Compare(want, got); !hasSameSentences(got, wantText) {
			t.Errorf("%s: differences = %q, want %q", change, got, wantText)
		}
	}
}

// readInventoryAfterChange returns the inventory of a database after a change, which is then rolled back.
func readInventoryAfterChange(tb testing.TB, conn *pgx.Conn, change string) (contents backup.Inventory) {
	tb.Helper()
	tx, err := conn.Begin(tb.Context())
	if err == nil {
		_, err = tx.Exec(tb.Context(), change, pgx.QueryExecModeSimpleProtocol)
	}
	if err == nil {
		contents, err = readAndCount(tb.Context(), tx, ignoreProgress)
	}
	if err == nil {
		err = HashRows(tb.Context(), tx, &contents, nil, ignoreProgress)
	}
	if err == nil {
		err = tx.Rollback(tb.Context())
	}
	if err != nil {
		tb.Fatalf("%s: error = %v, want an inventory", change, err)
	}
	return contents
}

// hasSameSentences compares sentences in any order.
func hasSameSentences(differences []string, wantText string) bool {
	for _, one := range differences {
		if !strings.Contains(wantText, one) {
			return false
		}
	}
	return len(strings.Join(differences, " ")) == len(wantText)
}

func TestRestoredDescendingSequenceMayBeAheadButNotBehind(t *testing.T) {
	want := backup.Inventory{Sequences: []backup.Sequence{{Name: "s", Last: -3, Called: true, Increment: -3}}}
	for last, wantEqual := range map[int64]bool{-3: true, -6: true, 0: false} {
		got := backup.Inventory{Sequences: []backup.Sequence{{Name: "s", Last: last, Called: true, Increment: -3}}}
		if differences := Compare(want, got); (len(differences) == 0) != wantEqual {
			t.Errorf("last value %d: differences = %q, want equal: %t", last, differences, wantEqual)
		}
	}
}

func TestInventoryCompareTruncatesLongListOfDifferences(t *testing.T) {
	var want backup.Inventory
	for i := range 40 {
		want.Tables = append(want.Tables, backup.Table{Name: strings.Repeat("x", i+1)})
	}
	want.Extensions = []backup.Extension{{Name: "postgis"}}
	if differences := Compare(want, backup.Inventory{}); len(differences) != maxDifferences+1 || differences[maxDifferences] != "And 11 differences more." {
		t.Errorf("differences = %q, want %d and a count of the rest", differences, maxDifferences)
	}
}

// ReadDatabaseProperties reads the owner and the settings, which no dump contains.
func TestDatabasePropertiesIncludeOwnersPrivilegesAndSettings(t *testing.T) {
	url := newDatabaseOnOwnServer(t)
	db := readProperties(t, url).Server.DatabaseName
	clustertest.Exec(t, url, shopSQL, "CREATE ROLE has", "CREATE ROLE sees", "CREATE ROLE other", "ALTER TABLE orders OWNER TO has", "GRANT SELECT ON shop.customers TO sees",
		"ALTER DATABASE "+db+" SET search_path = shop, \"A b\"", "ALTER DATABASE "+db+" SET app.x = 'a=b'", "ALTER ROLE other IN DATABASE "+db+" SET work_mem = '5MB'",
		"ALTER DATABASE "+db+" CONNECTION LIMIT 7", "GRANT CREATE ON DATABASE "+db+" TO sees")
	f := readProperties(t, url)
	if f.Server.SystemID == "" || f.Server.Major < 14 || f.Server.Encoding == "" || f.Server.Collation == "" || f.Server.LocaleProvider == "" || f.Server.Bytes <= 0 || f.LSN == "" {
		t.Errorf("server = %+v, want all properties and the log position set", f.Server)
	}
	f.Server, f.LSN = backup.Server{}, ""
	want := backup.DatabaseProperties{
		Roles: []string{"has", "postgres", "sees"}, Owners: []string{"has", "postgres"}, Owner: "postgres", ConnectionLimit: 7,
		Privileges: []string{"=Tc/postgres", "postgres=CTc/postgres", "sees=C/postgres"},
		Settings:   []string{`search_path=shop, "A b"`, "app.x=a=b"}, RoleSettings: map[string][]string{"other": {"work_mem=5MB"}},
	}
	if !reflect.DeepEqual(f, want) {
		t.Errorf("properties = %+v\nwant %+v", f, want)
	}
}

func readProperties(tb testing.TB, database string) (f backup.DatabaseProperties) {
	tb.Helper()
	runInSnapshot(tb, database, func(tx pgx.Tx) (err error) {
		f, err = ReadDatabaseProperties(tb.Context(), tx)
		return err
	})
	return f
}

// If a policy hides rows from the role, the table has a CountError instead of a smaller count.
func TestRowSecurityCausesCountErrorInsteadOfLowerCount(t *testing.T) {
	url := newDatabaseOnOwnServer(t)
	clustertest.Exec(t, url, shopSQL, "CREATE ROLE half LOGIN PASSWORD 'half'", "GRANT pg_read_all_data TO half", "ALTER TABLE orders ENABLE ROW LEVEL SECURITY")
	conn := clustertest.Connect(t, clustertest.URLForRole(t, url, "half", "half"))
	tx, err := conn.Begin(t.Context())
	var contents backup.Inventory
	if err == nil {
		contents, err = readAndCount(t.Context(), tx, ignoreProgress)
	}
	at := slices.IndexFunc(contents.Tables, func(t backup.Table) bool { return t.Name == "orders" })
	if err != nil || at < 0 || !strings.Contains(contents.Tables[at].CountError, "row-level security") {
		t.Fatalf("tables = %+v, %v; want a CountError about row-level security for orders", contents.Tables, err)
	}
	want := contents
	want.Tables = slices.Clone(contents.Tables)
	want.Tables[at].CountError = ""
	if differences := Compare(want, contents); len(differences) != 1 || !strings.Contains(differences[0], "orders could not be counted") {
		t.Errorf("differences = %q, want that orders could not be counted", differences)
	}
}

// Thousands of tables are counted in batches, and each table gets its own count.
func TestBatchedCountingGivesEachTableItsOwnCount(t *testing.T) {
	testkit.SkipIfShort(t)
	url := clustertest.NewDatabase(t)
	clustertest.Exec(t, url, "DO $$ BEGIN FOR i IN 1..250 LOOP EXECUTE format('CREATE TABLE t%s AS SELECT generate_series(1, %s) a; CREATE SEQUENCE s%s START %s', i, i, i, i); END LOOP; END $$")
	var reports []int64
	var contents backup.Inventory
	runInSnapshot(t, url, func(tx pgx.Tx) (err error) {
		contents, err = readAndCount(t.Context(), tx, func(done, total int64) { reports = append(reports, done, total) })
		return err
	})
	for i, table := range contents.Tables {
		if want := strings.TrimPrefix(table.Name, "t"); len(contents.Tables) != 250 || parseDigits(want) != table.Rows || parseDigits(strings.TrimPrefix(contents.Sequences[i].Name, "s")) != contents.Sequences[i].Last {
			t.Errorf("table = %+v, sequence = %+v; want 250 of each, with the numbers in their names",
				table, contents.Sequences[i])
		}
	}
	if len(reports) != 8 || reports[0] != 0 || reports[6] != reports[7] {
		t.Errorf("progress = %v, want 4 reports from 0 to the total", reports)
	}
}

func parseDigits(digits string) (n int64) {
	for _, d := range digits {
		n = 10*n + int64(d-'0')
	}
	return n
}
