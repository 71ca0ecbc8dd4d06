package apply

import (
	"testing"

	"github.com/jackc/pgerrcode"

	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/pg/script"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// If a statement fails because of rows, the report has a query that finds them, and the query works.
func TestConstraintFailureIncludesQueryForOffendingRows(t *testing.T) {
	t.Parallel()
	url := clustertest.NewDatabase(t)
	before := clustertest.Connect(t, url)
	for _, sql := range []string{
		`CREATE TABLE states (name text PRIMARY KEY)`, `CREATE TABLE orders (id int, "State" text, total int)`,
		`INSERT INTO orders VALUES (1, 'lost', -1), (1, NULL, 2)`,
	} {
		if _, err := before.Exec(t.Context(), sql); err != nil {
			t.Fatal(err)
		}
	}
	for sql, want := range map[string]string{
		`ALTER TABLE orders ADD FOREIGN KEY ("State") REFERENCES states`:                                                   `SELECT "State", count(*) FROM orders o WHERE o."State" IS NOT NULL AND NOT EXISTS (SELECT FROM states r WHERE r.name = o."State") GROUP BY "State";`,
		`CREATE TABLE kinds (name text PRIMARY KEY); ALTER TABLE orders ADD FOREIGN KEY ("State") REFERENCES kinds`:        `SELECT "State", count(*) FROM orders GROUP BY "State" ORDER BY count(*) DESC;`,
		`CREATE TABLE kinds (name text PRIMARY KEY); ALTER TABLE orders ADD FOREIGN KEY ("State") REFERENCES kinds (name)`: `SELECT "State", count(*) FROM orders GROUP BY "State" ORDER BY count(*) DESC;`,
		`ALTER TABLE orders ADD PRIMARY KEY (id)`:                                                                          `SELECT id, count(*) FROM orders GROUP BY id HAVING count(*) > 1;`,
		`CREATE UNIQUE INDEX ON orders (id)`:                                                                               `SELECT id, count(*) FROM orders WHERE id IS NOT NULL GROUP BY id HAVING count(*) > 1;`,
		`ALTER TABLE orders ALTER "State" SET NOT NULL`:                                                                    `SELECT * FROM orders WHERE "State" IS NULL;`,
		`ALTER TABLE orders ADD CHECK (total > 0 OR id = 10)`:                                                              `SELECT * FROM orders WHERE NOT (total > 0 OR id = 10);`,
	} {
		report, err := runMigrations(t, url, 1, writeFolder(t, planner.GolangMigrate, fileContents{"1_a.up.sql": sql}), planAllUp)
		if err == nil || report.Failure.OffendingRowsSQL != want {
			t.Errorf("%s\ngot  %s\nwant %s\n%v", sql, report.Failure.OffendingRowsSQL, want, err)
			continue
		}
		if tag, err := before.Exec(t.Context(), report.Failure.OffendingRowsSQL); err != nil || tag.RowsAffected() == 0 {
			t.Errorf("%s: got %s, %v, want at least one row", report.Failure.OffendingRowsSQL, tag, err)
		}
	}
	gone := `ALTER TABLE orders ADD note text; ALTER TABLE orders ALTER note SET NOT NULL` // the query would name the column, but the rollback has removed it
	if report, err := runMigrations(t, url, 1, writeFolder(t, planner.GolangMigrate, fileContents{"1_a.up.sql": gone}), planAllUp); err == nil || report.Failure.OffendingRowsSQL != "" {
		t.Errorf("got %v with query %s, want an error without a query", err, report.Failure.OffendingRowsSQL)
	}
}

func TestFailureOnDistantServerIncludesQueryForOffendingRows(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	url := clustertest.NewDatabase(t)
	clustertest.Exec(t, url, "CREATE TABLE orders AS SELECT NULL::int AS total")
	network := clustertest.NewNetwork(t, url, 0)
	c := openConn(t, network.URL, planner.GolangMigrate, 1)

	network.SetRoundTripTime(offendingRowsTimeout / 3) // a login needs more than three
	statement := script.Parse([]byte("ALTER TABLE orders ALTER total SET NOT NULL")).Statements[0]
	got := c.findOffendingRowsSQL(t.Context(), pgerrcode.NotNullViolation, statement)
	if want := "SELECT * FROM orders WHERE total IS NULL;"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
