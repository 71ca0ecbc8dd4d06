package rehearse

import (
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

const shopSQL = `CREATE TABLE customers (id bigint PRIMARY KEY, name text NOT NULL);
CREATE TABLE orders (id bigint PRIMARY KEY, customer bigint REFERENCES customers, total numeric, note varchar(20));
CREATE INDEX orders_total ON orders (total);
INSERT INTO customers SELECT i, 'x' FROM generate_series(1, 500) i;
INSERT INTO orders SELECT i, i, i, 'x' FROM generate_series(1, 500) i;`

func newShopDatabase(tb testing.TB) string {
	tb.Helper()
	url := clustertest.NewDatabase(tb)
	clustertest.Exec(tb, url, shopSQL)
	return url
}

// startShopServer is for tests that create roles. It returns the URLs of the shop and of another database.
func startShopServer(tb testing.TB) (shopURL, otherURL string) {
	tb.Helper()
	server := clustertest.Start(tb, nil)
	clustertest.Exec(tb, server.URL("postgres"), "CREATE DATABASE shop", "CREATE DATABASE other")
	clustertest.Exec(tb, server.URL("shop"), shopSQL)
	return server.URL("shop"), server.URL("other")
}

func TestRehearsalTracesLocksOfEachStatement(t *testing.T) {
	url := newShopDatabase(t)
	got := rehearseFiles(t, sameServerOptions(t, url),
		"ALTER TABLE orders ADD COLUMN paid boolean;\nALTER TABLE orders ALTER total TYPE bigint;\nCREATE INDEX ON orders (note);",
		"CREATE INDEX CONCURRENTLY late ON orders (paid);\nALTER TABLE customers ALTER name SET NOT NULL;",
		"BEGIN; CREATE TABLE fresh (id bigint REFERENCES customers); COMMIT; DO $$ BEGIN EXECUTE 'ALTER TABLE customers ADD x uuid DEFAULT gen_random_uuid()'; END $$;",
		"ALTER TABLE orders RENAME TO bought; ALTER TABLE bought ADD CHECK (id > 0)",
	)
	want := []string{
		"public.orders AccessExclusive", "public.orders AccessExclusive rewrite scan", "public.orders  scan", // the last statement already had its lock
		"untraced", "public.customers AccessExclusive",
		"untraced", "public.customers ShareRowExclusive", "untraced", "public.customers AccessExclusive rewrite scan",
		"public.orders AccessExclusive", "public.orders  scan",
	}
	if reported := formatTracedLocks(got); strings.Join(reported, "\n") != strings.Join(want, "\n") {
		t.Errorf("%+v\ngot\n%s\nwant\n%s", got, strings.Join(reported, "\n"), strings.Join(want, "\n"))
	}
	if held := got.Steps[0].Statements[2].Trace.HeldModes["public.orders"]; held != "AccessExclusive" {
		t.Errorf("held mode = %q, want AccessExclusive", held)
	}
	if got.Failure != nil || got.refusalText()+got.stopText() != "" || got.Copy.HasRows() ||
		len(got.listMissing()) > 0 || got.Copy.Server != "the same server" || got.Took == 0 {
		t.Errorf("got %+v, want a finished rehearsal without rows on the same server", got)
	}
	if left := listScratchDatabases(t, url); len(left) > 0 {
		t.Errorf("scratch databases = %q, want none", left)
	}
	if n := clustertest.QueryText(t, url, "SELECT count(*)::text FROM information_schema.columns WHERE table_name = 'orders'"); n != "4" {
		t.Errorf("columns of the real table = %s, want 4", n)
	}
}

func TestRehearsalAcceptsSetTransactionWherePostgreSQLDoes(t *testing.T) {
	const isolation, change = "SET TRANSACTION ISOLATION LEVEL REPEATABLE READ;", "ALTER TABLE customers ALTER name DROP DEFAULT; COMMIT;"
	got := rehearseFiles(t, sameServerOptions(t, newShopDatabase(t)),
		"BEGIN;"+isolation+change,
		"BEGIN; SET LOCAL lock_timeout = '5s';"+isolation+"SET TRANSACTION NOT DEFERRABLE;"+change,
		"START TRANSACTION; SET LOCAL transaction_isolation = 'serializable';"+change,
		"BEGIN; SELECT 1;"+isolation+change,
	)

	if got.Failure == nil || got.Failure.Step != 3 || got.Failure.Code != "25001" {
		t.Errorf("failure = %+v, want one only for SET TRANSACTION after a query", got.Failure)
	}
	if locks := strings.Join(formatTracedLocks(got), "\n"); strings.Count(locks, "public.customers AccessExclusive") != 3 {
		t.Errorf("got the locks\n%s\nwant one for each ALTER TABLE", locks)
	}
}

func formatTracedLocks(trace Observation) (all []string) {
	for _, s := range trace.Steps {
		for _, one := range s.Statements {
			if !one.Traced {
				all = append(all, "untraced")
				continue
			}
			all = append(all, formatLocks(one.Trace.Locks))
		}
	}
	return all
}

// Each case is a reason for which dbbot does not rehearse at all.
func TestRehearsalIsRefusedForUnsafeOrUnreachableServers(t *testing.T) {
	url, other := startShopServer(t)
	good := sameServerOptions(t, url)
	clustertest.Exec(t, url, "CREATE ROLE weak LOGIN PASSWORD 'w'", "CREATE ROLE reader LOGIN CREATEDB PASSWORD 'r' IN ROLE pg_read_server_files")
	for _, tt := range []struct {
		change func(*Options)
		want   string
	}{
		{func(o *Options) { o.ScratchServerURL = o.URL }, "rehearsal_url is orders itself. "},
		{func(o *Options) { o.ScratchServerURL = o.SameServerURL }, "rehearsal_url is orders itself. "},
		{func(o *Options) { o.SameServerURL = "" }, `dbbot does not rehearse on the server of orders as "postgres", because this role can act outside a scratch database. Set restore_url to a role`},
		{func(o *Options) { o.ScratchServerURL = ops.Secret(other) }, `dbbot does not rehearse on the server of orders as "postgres"`},
		{func(o *Options) { o.SameServerURL = ops.Secret(clustertest.URLForRole(t, url, "reader", "r")) }, `dbbot does not rehearse on the server of orders as "reader"`},
		{func(o *Options) { o.SameServerURL = ops.Secret(clustertest.URLForRole(t, url, "weak", "w")) }, `dbbot's role "weak" may not create databases on the rehearsal server. ALTER ROLE "weak" CREATEDB;`},
		{
			func(o *Options) { o.SameServerURL = ops.Secret(clustertest.URLForRole(t, url, "keeper", "wrong-pass")) },
			"The rehearsal server refused dbbot's password. " +
				"To store a new password, run `dbbot init` on dbbot's server. " +
				"At a host such as Fly, change DATABASE_URL or STAGING_DATABASE_URL. " +
				`Otherwise: Set the password of role "keeper" in restore_url`,
		},
		{func(o *Options) {
			o.ScratchServerURL = ops.Secret("postgres://nobody:hunter2@" + clustertest.UnusedAddress(t) + "/none")
		}, "The rehearsal server is unreachable: nothing listens at the address in its URL."},
		{func(o *Options) { o.ScratchServerURL = "://x" }, "The rehearsal_url of the rehearsal server "},
		{func(o *Options) { o.URL = o.SameServerURL }, "The schema could not be read for the rehearsal. pg_dump says: "},
	} {
		o := good
		tt.change(&o)
		got := rehearseFiles(t, o, "ALTER TABLE orders ADD x int")
		if !strings.HasPrefix(got.refusalText(), tt.want) || len(got.Steps) > 0 ||
			strings.Contains(got.refusalText(), "hunter2") {
			t.Errorf("want %q, got %+v", tt.want, got)
		}
	}
	if left := listScratchDatabases(t, url); len(left) > 0 {
		t.Errorf("scratch databases = %q, want none", left)
	}
}
