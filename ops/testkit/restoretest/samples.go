package restoretest

import (
	"testing"

	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// SetDatabaseProperties sets properties of a database that no dump contains.
func SetDatabaseProperties(tb testing.TB, address string, role string) {
	tb.Helper()
	db := DatabaseName(tb, address)
	clustertest.Exec(tb, address, "CREATE ROLE "+role+" LOGIN", "ALTER TABLE orders OWNER TO "+role,
		"GRANT SELECT ON customers TO "+role,
		"ALTER DATABASE "+db+" OWNER TO "+role, "REVOKE ALL ON DATABASE "+db+" FROM PUBLIC",
		"GRANT CONNECT ON DATABASE "+db+" TO pg_monitor WITH GRANT OPTION",
		"ALTER DATABASE "+db+" SET search_path = shop, \"Od d\", public",
		"ALTER DATABASE "+db+` SET app.motto = 'it''s \a'`, "ALTER DATABASE "+db+" CONNECTION LIMIT 17",
		"ALTER ROLE "+role+" IN DATABASE "+db+" SET work_mem = '5MB'",
		"COMMENT ON DATABASE "+db+" IS 'Orders of the shop.\nAsk Ana.'")
}

// NewDatabaseWithOwner creates a role that owns a database and may create others, but is no superuser.
func NewDatabaseWithOwner(tb testing.TB, role string) (super, own string) {
	tb.Helper()
	super = NewExclusiveDatabase(tb)
	db := DatabaseName(tb, super)
	clustertest.Exec(tb, super, "CREATE ROLE "+role+" LOGIN CREATEDB PASSWORD 'stone'",
		"ALTER DATABASE "+db+" OWNER TO "+role)
	return super, clustertest.URLForRole(tb, super, role, "stone")
}

const ShopSQL = `CREATE TABLE customers (id int PRIMARY KEY, name text NOT NULL);
	INSERT INTO customers SELECT n, 'name ' || n FROM generate_series(1, 500) n;
	CREATE TABLE orders (id serial PRIMARY KEY, customer int REFERENCES customers, note text,
		total numeric CHECK (total > 0));
	INSERT INTO orders (customer, note, total) SELECT 1 + n % 500, repeat(md5(n::text), 3), n
		FROM generate_series(1, 5000) n;
	CREATE INDEX by_total ON orders (total); CREATE VIEW large AS SELECT * FROM orders WHERE total > 100;
	SELECT lo_from_bytea(7, 'large')`
