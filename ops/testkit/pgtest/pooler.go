package pgtest

import (
	"net/url"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// StartPooler starts PgBouncer in transaction mode, with a pool of two connections, for a server of the test's own. It returns two
// URLs of the database: through PgBouncer for a role with pg_monitor, and directly for a superuser.
func StartPooler(t *testing.T) (through, past string) {
	t.Helper()

	past = CreateShop(t, clustertest.Start(t, map[string]string{"shared_preload_libraries": "pg_stat_statements"}))
	ExecSQL(t, clustertest.Connect(t, past), "CREATE ROLE pooled LOGIN PASSWORD 'swordfish' IN ROLE pg_monitor",
		"GRANT SELECT ON schema_migrations TO pooled")
	databases := []string{strings.TrimPrefix(Must(url.Parse(past)).Path, "/"), "gone"}
	through = clustertest.StartPgBouncerFor(t, clustertest.URLForRole(t, past, "pooled", "swordfish"), databases,
		[]string{"stranger"}, "pool_mode = transaction", "default_pool_size = 2")
	return through, past
}
