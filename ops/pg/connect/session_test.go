package connect

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/Shopify/toxiproxy/v2"
	"github.com/jackc/pgerrcode"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/proxytest"
)

func openAndReadSettings(t *testing.T, o Options) (got string, err error) {
	t.Helper()
	o.DisplayName, o.URLSetting, o.Application = "orders", "migrate_url", "dbbot test"
	o.Settings = map[string]string{"lock_timeout": "1234ms", "row_security": "off", "transaction_timeout": "0"} // versions before 17 do not know the last one
	conn, err := Open(t.Context(), o)
	if err != nil {
		return "", err
	}
	defer Close(conn)
	err = conn.QueryRow(t.Context(), "SELECT concat_ws(' ', current_setting('search_path'), current_setting('lock_timeout'), current_setting('row_security'))").Scan(&got)
	return got, err
}

// Open accepts dedicated sessions through any proxy, whatever pid it reports, and refuses pooled ones.
func TestDedicatedSessionAcceptsProxiesAndRefusesTransactionPoolers(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	directURL := clustertest.NewDatabase(t)
	for name, through := range map[string]string{
		"directly":                     directURL,
		"managed proxy":                clustertest.StartManagedProxy(t, directURL),
		"session pooler":               clustertest.StartPgBouncer(t, directURL, "session"),
		"session pooler with one slot": clustertest.StartPgBouncer(t, directURL, "session", "default_pool_size = 1"),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			if got, err := openAndReadSettings(t, Options{
				URL: ops.Secret(through + "&search_path=app"), DedicatedSession: true,
			}); err != nil || got != "app 1234ms off" {
				t.Errorf("settings = %q, %v, %v, want app 1234ms off", got, err, errors.Unwrap(err))
			}
		})
	}
	for name, lines := range map[string][]string{
		"transaction": nil, "transaction, one slot": {"default_pool_size = 1"}, "transaction, round robin": {"server_round_robin = 1", "min_pool_size = 3"}, "statement": nil,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			mode := "transaction"
			if name == "statement" {
				mode = name
			}
			through := clustertest.StartPgBouncer(t, directURL, mode, lines...)
			for range 2 { // the second attempt gets the connections that the first one used
				if _, err := openAndReadSettings(t,
					Options{URL: ops.Secret(through), DedicatedSession: true}); !errors.Is(err, ErrPooled) {
					t.Errorf("error = %v, want ErrPooled", err)
				}
			}
			if mode == "transaction" {
				if _, err := openAndReadSettings(t, Options{URL: ops.Secret(through)}); err != nil {
					t.Errorf("without a dedicated session: error = %v, want none", err)
				}
			}
		})
	}
}

// At Neon, the database and its pooler have the same address and differ only in the host name. So the result for one says nothing about the
// other.
func TestPoolerDetectionIsSeparateForEachHostName(t *testing.T) {
	t.Parallel()
	directURL := clustertest.NewDatabase(t)
	proxy := proxytest.Start(t, directURL)
	if _, err := openAndReadSettings(t, Options{URL: ops.Secret(proxy.URL), DedicatedSession: true}); err != nil {
		t.Fatal(err)
	}
	pooled, err := url.Parse(clustertest.StartPgBouncer(t, directURL, "transaction"))
	if err != nil {
		t.Fatal(err)
	}
	// The proxy closes its port and opens it again, which can fail for a moment.
	clustertest.WaitUntil(t, "the proxy leads to the pooler", func() bool {
		return proxy.Update(&toxiproxy.Proxy{Listen: proxy.Listen, Upstream: pooled.Host, Enabled: true}) == nil
	})
	_, port, _ := strings.Cut(proxy.Listen, ":")
	pooled.Host = "localhost:" + port
	if _, err := openAndReadSettings(t, Options{URL: ops.Secret(pooled.String()), DedicatedSession: true}); !errors.Is(err,
		ErrPooled) {
		t.Errorf("error = %v, want ErrPooled", err)
	}
}

// The cancel request contains the pid that the proxy reported to the client.
func TestCancelThroughProxyKeepsSessionUsable(t *testing.T) {
	t.Parallel()
	url := clustertest.NewDatabase(t)
	conn, err := Open(t.Context(), Options{URL: ops.Secret(clustertest.StartManagedProxy(t, url)), CancelTimeout: time.Minute})
	if err != nil {
		t.Fatal(err)
	}
	defer Close(conn)
	ctx, cancel := context.WithCancel(t.Context())
	go func() {
		defer cancel()
		clustertest.Exec(t, url, `DO $$ BEGIN WHILE NOT EXISTS (SELECT FROM pg_stat_activity WHERE datname = current_database() AND query LIKE 'SELECT pg_sleep%')
			LOOP PERFORM pg_stat_clear_snapshot(), pg_sleep(0.001); END LOOP; END $$`)
	}()
	if _, err := conn.Exec(ctx, "SELECT pg_sleep(60)"); SQLState(err) != pgerrcode.QueryCanceled {
		t.Errorf("error = %v, want query_canceled", err)
	}
	if err := conn.Ping(t.Context()); err != nil {
		t.Error(err)
	}
}

func TestConnectionErrorNamesRefusedURLSetting(t *testing.T) {
	t.Parallel()
	_, err := Open(t.Context(), Options{
		URL: ops.Secret(clustertest.NewDatabase(t) + "&work_mem=much"), DisplayName: "orders", URLSetting: "url",
	})
	if err == nil || err.Error() != "orders does not accept the setting work_mem of its URL." {
		t.Errorf("error = %v, want one that names work_mem", err)
	}
}

func TestEndOrphanedSessionsEndsOnlyMatchingSessions(t *testing.T) {
	t.Parallel()
	url := ops.Secret(clustertest.NewDatabase(t))
	var orphan, keeper string
	for application, target := range map[string]*string{"dbbot lost 1": &orphan, "another": &keeper} {
		conn, err := Open(t.Context(), Options{URL: url, Application: application})
		if err != nil {
			t.Fatal(err)
		}
		defer Close(conn)
		*target = application
	}
	conn, err := Open(t.Context(), Options{URL: url, Application: "dbbot lost 2"})
	if err != nil {
		t.Fatal(err)
	}
	defer Close(conn)
	ended, err := EndOrphanedSessions(t.Context(), conn, "application_name LIKE $1 || '%'", "dbbot lost")
	if err != nil || len(ended) != 1 || ended[0].Application != orphan || ended[0].SessionStart == nil {
		t.Errorf("ended = %+v, %v, want only %s", ended, err, orphan)
	}
	var left string
	err = conn.QueryRow(t.Context(), "SELECT string_agg(application_name, ',') FROM pg_stat_activity WHERE datname = current_database() AND pid <> pg_backend_pid()").
		Scan(&left)
	if err != nil || left != keeper {
		t.Errorf("remaining sessions = %q, %v, want %q", left, err, keeper)
	}
}

// Supabase shows addresses with [YOUR-PASSWORD], and people write theirs between the brackets.
func TestBracketedPasswordGetsPlaceholderHint(t *testing.T) {
	t.Parallel()
	database := clustertest.NewDatabase(t)
	for password, wantHint := range map[string]bool{"[geheim]": true, "geheim": false} {
		_, err := openAndReadSettings(t, Options{URL: ops.Secret(clustertest.URLForRole(t, database, "postgres", password))})
		visible, ok := errors.AsType[*ops.Error](err)
		if !ok || strings.Contains(visible.Hint, "looks like a placeholder") != wantHint ||
			!strings.Contains(visible.Hint, "ALTER ROLE") || strings.Contains(visible.MessageWithHint(), "geheim") {
			t.Errorf("%s: error = %+v, want placeholder hint = %t, and no password", password, visible, wantHint)
		}
	}
}

// Amazon and Supabase have their own certificate authorities, and the hint says where to find their certificates.
func TestUnknownAuthorityHintNamesProviderCertificate(t *testing.T) {
	t.Parallel()
	for host, want := range map[string]string{
		"orders.c1.eu-central-1.rds.amazonaws.com": "global-bundle.pem",
		"aws-0-eu.pooler.supabase.com":             "SSL configuration",
		"db.example.com":                           "Set sslrootcert in the URL",
	} {
		o := Options{URL: ops.Secret("postgres://a:geheim@" + host + "/shop?sslmode=verify-full"), DisplayName: "orders"}
		if explained := o.ExplainError(fmt.Errorf("tls: %w", x509.UnknownAuthorityError{})); !strings.Contains(explained.Hint, want) {
			t.Errorf("%s: error = %s, want %q in its hint", host, explained.MessageWithHint(), want)
		}
	}
}
