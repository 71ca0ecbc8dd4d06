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

// IndexKindsSQL creates indexes of many kinds. Only covering, plain and search may stay empty in a verification.
const IndexKindsSQL = `CREATE TABLE t (id int PRIMARY KEY, name text, body jsonb); INSERT INTO t VALUES (1, 'a', '{}');
	CREATE INDEX plain ON t (name DESC, id); COMMENT ON INDEX plain IS 'for lists';
	CREATE INDEX search ON t USING gin (body jsonb_path_ops);
	CREATE INDEX covering ON t (name) INCLUDE (id) WITH (fillfactor = 70);
	CREATE UNIQUE INDEX once ON t (name);
	CREATE INDEX computed ON t (lower(name));
	CREATE INDEX partial ON t (id) WHERE id > 0;
	CREATE INDEX sorted ON t (id); CLUSTER t USING sorted;
	CREATE TABLE parted (id int) PARTITION BY RANGE (id);
	CREATE TABLE part PARTITION OF parted DEFAULT;
	CREATE INDEX ON parted (id);
	CREATE EXTENSION pg_trgm; CREATE INDEX trigrams ON t USING gin (name gin_trgm_ops);
	CREATE EXTENSION bloom; CREATE INDEX other_method ON t USING bloom (id);
	CREATE EXTENSION citext; CREATE TABLE mails (address citext);
	CREATE INDEX default_class ON mails (address)`
