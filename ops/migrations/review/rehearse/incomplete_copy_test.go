package rehearse

import (
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops/testkit"
)

func TestFileThatNeedsExistingRowsIsNotTriedInEmptyCopy(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	o := sameServerOptions(t, newShopDatabase(t))
	const notTried = "The copy has no rows, and the file needs those of customers."

	for sql, want := range map[string]string{
		"INSERT INTO orders (id, customer) VALUES (501, 1)":                                                   notTried,
		"CREATE TABLE t (a int REFERENCES customers DEFERRABLE INITIALLY DEFERRED); INSERT INTO t VALUES (1)": notTried,
		"CREATE TABLE t (a int NOT NULL); INSERT INTO t VALUES ((SELECT min(id) FROM customers))":             notTried,
		`DO $$ BEGIN IF NOT EXISTS (SELECT FROM public."customers") THEN RAISE 'none'; END IF; END $$`:        notTried,
		"DO $$ DECLARE n int; BEGIN SELECT id INTO STRICT n FROM Customers LIMIT 1; END $$":                   notTried,
		"DO $$ BEGIN UPDATE customers SET id = id; ASSERT FOUND; END $$":                                      notTried,

		"DO $$ BEGIN /* from customers */ RAISE 'never'; END $$":                                                                              "",
		"DO $$ BEGIN PERFORM missing FROM customers; END $$":                                                                                  "",
		"CREATE TABLE t (a int); DO $$ BEGIN PERFORM FROM t; ASSERT FOUND; END $$":                                                            "",
		"CREATE SCHEMA s; CREATE TABLE s.customers (id int PRIMARY KEY, a int REFERENCES s.customers); INSERT INTO s.customers VALUES (1, 2)": "",
		"INSERT INTO customers VALUES (999, NULL)":                                                                                            "",
		"CREATE TABLE t (id int PRIMARY KEY, parent int REFERENCES t); INSERT INTO t VALUES (1, 2)":                                           "",
		"CREATE TABLE t (a int NOT NULL); CREATE TABLE u (a int); INSERT INTO t SELECT max(a) FROM u":                                         "",
	} {
		got := rehearseFiles(t, o, sql)
		if !strings.HasPrefix(got.stopText(), want) || (got.Failure != nil) != (want == "") {
			t.Errorf("%s: got %q and the failure %+v, want the reason %q, or a failure without one",
				sql, got.stopText(), got.Failure, want)
		}
	}
}
