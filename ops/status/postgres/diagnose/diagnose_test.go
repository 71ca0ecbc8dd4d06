package diagnose

import (
	"context"
	"fmt"
	"net"
	"net/url"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/pgtest"
	"github.com/dbbot/dbbot/ops/testkit/proxytest"
)

// formatDiagnosis formats a diagnosis in one line: the result of each step, then the cause.
func formatDiagnosis(d Diagnosis) string {
	var all []string
	for _, s := range d.Steps {
		all = append(all, s.Title+" "+s.Severity.String())
	}
	message := strings.Join(all, ", ")
	if d.Cause != nil {
		message += ": " + d.Cause.Message
	}
	return message
}

const networkStepsOK = "Address OK, DNS OK, TCP OK, TLS OK, "

func TestDiagnoseNamesTheFailingStep(t *testing.T) {
	c := pgtest.TakeServer(t)
	databaseURL := pgtest.CreateShop(t, c)
	monitor, outsider := pgtest.CreateRole(t, databaseURL, "diagnose_monitor"), pgtest.CreateRole(t, databaseURL,
		"diagnose_outsider")
	pgtest.ExecSQL(t, clustertest.Connect(t, databaseURL), "GRANT pg_monitor TO diagnose_monitor")
	few := pgtest.CreateRole(t, databaseURL, "diagnose_few")
	withoutConnect := pgtest.CreateShop(t, c)
	pgtest.ExecSQL(t, clustertest.Connect(t, withoutConnect),
		`DO $$ BEGIN EXECUTE format('REVOKE CONNECT ON DATABASE %I FROM PUBLIC', current_database()); END $$`,
		"CREATE TABLE cart (id int)", "ALTER TABLE cart OWNER TO diagnose_few")
	shut := pgtest.Must(url.Parse(outsider))
	shut.Path = pgtest.Must(url.Parse(withoutConnect)).Path
	frozen := pgtest.CreateShop(t, c)
	pgtest.ExecSQL(t, clustertest.Connect(t, frozen),
		`DO $$ BEGIN EXECUTE format('ALTER DATABASE %I SET default_transaction_read_only = on', current_database()); END $$`)

	for name, test := range map[string]struct{ url, wantSteps string }{
		"healthy":               {monitor, networkStepsOK + "Login OK, Database OK, Rights OK, Pooler OK, Writing OK, Connections OK"},
		"few rights":            {few, networkStepsOK + "Login OK, Database OK, Rights warning, Pooler OK, Writing OK, Connections OK"},
		"read-only":             {frozen, networkStepsOK + "Login OK, Database OK, Rights OK, Pooler OK, Writing warning, Connections OK"},
		"wrong password":        {clustertest.URLForRole(t, databaseURL, "diagnose_monitor", "catfish"), networkStepsOK + "Login critical: orders refused dbbot's password."},
		"no database":           {c.URL("nonesuch"), networkStepsOK + "Login OK, Database critical: orders has no database of the configured name."},
		"no CONNECT":            {shut.String(), networkStepsOK + "Login OK, Rights critical: orders does not let dbbot connect to this database."},
		"owner without CONNECT": {withoutConnect, networkStepsOK + "Login OK, Database OK, Rights OK, Pooler OK, Writing OK, Connections warning"},
		"no TLS":                {pgtest.WithSSLMode(databaseURL, "require", ""), "Address OK, DNS OK, TCP OK, TLS critical: orders does not offer TLS."},
		"nobody listens":        {"postgres://bot:swordfish@" + clustertest.UnusedAddress(t) + "/orders", "Address OK, DNS OK, TCP critical: orders is unreachable: nothing listens at the address in its URL."},
		"no such host":          {"postgres://bot:swordfish@db.invalid/orders", "Address OK, DNS critical: orders cannot be found: "},
		"no socket":             {"postgres:///orders?host=/nonexistent&user=bot&password=swordfish", "Address OK, DNS OK, TCP critical: orders is unreachable: its socket file does not exist."},
		"a web server":          {"postgres://bot:swordfish@" + pgtest.StartFakeServer(t, "HTTP/1.1 400 Bad Request\r\n\r\n") + "/orders", "Address OK, DNS OK, TCP OK, TLS critical: orders is unreachable: another program answers at that port."},
		"hangs up":              {"postgres://bot:swordfish@" + pgtest.StartFakeServer(t, "") + "/orders", "Address OK, DNS OK, TCP OK, TLS critical: orders closed the connection."},
	} {
		t.Run(name, func(t *testing.T) {
			d := newTestDiagnoser(t, postgres.Database{URL: ops.Secret(test.url)}).Diagnose(t.Context(), "orders")
			if got := formatDiagnosis(d); !strings.HasPrefix(got, test.wantSteps) {
				t.Errorf("got  %s\nwant %s\n%+v", got, test.wantSteps, d.Steps)
			}
			if text := fmt.Sprintf("%+v %+v", d.Steps, d.Cause); strings.Contains(text, "swordfish") ||
				strings.Contains(text, "catfish") {
				t.Errorf("diagnosis = %s, want no password in it", text)
			}
			for _, s := range d.Steps {
				if s.Summary == "" || (s.Severity == ops.OK) != (s.Fix.Verbatim() == "") {
					t.Errorf("step = %+v, want a summary, and a fix unless it is OK", s)
				}
			}
		})
	}
}

// If all slots are in use, the password was right, and the diagnosis does not blame it.
func TestDiagnoseBlamesConnectionsNotLoginOnFullServer(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	c := clustertest.Start(t, map[string]string{"max_connections": "6", "superuser_reserved_connections": "2"})
	admin := clustertest.Connect(t, c.URL("postgres"))
	pgtest.ExecSQL(t, admin, "CREATE ROLE app LOGIN PASSWORD 'swordfish'")
	for n := 0; n != 1; { // the sessions that have started the server may still be connected
		if err := admin.QueryRow(t.Context(),
			"SELECT count(*) FROM pg_stat_activity WHERE backend_type = 'client backend'").Scan(&n); err != nil {
			t.Fatal(err)
		}
	}
	for range 3 {
		clustertest.Connect(t, c.URLWithLogin("app", "swordfish", "postgres"))
	}
	d := newTestDiagnoser(t, postgres.Database{URL: ops.Secret(c.URLWithLogin("app", "swordfish", "postgres"))}).Diagnose(t.Context(), "orders")
	if got := formatDiagnosis(d); got != networkStepsOK+"Login OK, Connections critical: orders has no free connections." {
		t.Errorf("diagnosis = %s, want Login OK and no free connections", got)
	}
}

func TestDiagnoseDetectsPooler(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	through, _ := pgtest.StartPooler(t)
	d := newTestDiagnoser(t, postgres.Database{URL: ops.Secret(through)}).Diagnose(t.Context(), "orders")
	if d.Cause != nil || len(d.Steps) != 10 || !strings.Contains(d.Steps[7].Summary, "a pooler is in use") {
		t.Errorf("diagnosis = %s %+v, want 10 steps that name the pooler", formatDiagnosis(d), d.Steps)
	}
}

// If a step hangs, the diagnosis shows that step and the findings of the steps before.
func TestDiagnoseNamesTheStepThatHangs(t *testing.T) {
	testkit.SkipIfShort(t)
	c := pgtest.TakeServer(t)
	p := proxytest.Start(t, c.URL("postgres"))
	p.AddToxic(`{"type": "timeout", "stream": "downstream", "attributes": {"timeout": 0}}`)
	r := newTestDiagnoser(t, postgres.Database{URL: ops.Secret(p.URLThrough(c.URL("postgres")))})
	if got := formatDiagnosis(r.Diagnose(t.Context(), "orders")); got != "Address OK, DNS OK, TCP OK, TLS critical: orders does not answer." {
		t.Errorf("diagnosis = %s, want a failure at TLS", got)
	}

	connsOf(r).Reader.Driver.DialFunc = func(ctx context.Context, _, _ string) (net.Conn, error) {
		<-ctx.Done() // as if a firewall dropped the packets
		return nil, &net.OpError{Op: "dial", Err: os.ErrDeadlineExceeded}
	}
	if got := formatDiagnosis(r.Diagnose(t.Context(), "orders")); got != "Address OK, DNS OK, TCP critical: orders cannot be reached." {
		t.Errorf("diagnosis = %s, want a failure at TCP", got)
	}
	connsOf(r).Reader.Driver.DialFunc = func(context.Context, string, string) (net.Conn, error) {
		return nil, &net.OpError{Op: "dial", Err: os.NewSyscallError("connect", syscall.ENETUNREACH)}
	}
	connsOf(r).Reader.Driver.LookupFunc = func(context.Context, string) ([]string, error) { return []string{"2001:db8::1"}, nil }
	if got := formatDiagnosis(r.Diagnose(t.Context(), "orders")); !strings.Contains(got, "only IPv6 addresses") {
		t.Errorf("diagnosis = %s, want it to name IPv6", got)
	}
}

func TestDiagnoseVerifiesCertificateAccordingToSSLMode(t *testing.T) {
	testkit.SkipIfShort(t)
	const year = 365 * 24 * time.Hour
	good, authority := pgtest.StartTLSServer(t, year)
	foreign, its := pgtest.StartTLSServer(t, year, "db.example.com")
	old, oldOnes := pgtest.StartTLSServer(t, -time.Hour)
	for name, test := range map[string]struct{ url, wantSteps, seen string }{
		"verified":              {pgtest.WithSSLMode(good, "verify-full", authority), networkStepsOK + "Login OK", "encrypted and verified; certificate ends in 364 days"},
		"unknown authority":     {pgtest.WithSSLMode(good, "verify-full", ""), "Address OK, DNS OK, TCP OK, TLS critical: orders has a certificate from an unknown authority.", "nobody known"},
		"another host":          {pgtest.WithSSLMode(foreign, "verify-full", its), "Address OK, DNS OK, TCP OK, TLS critical: orders has a certificate for another host name.", "for db.example.com"},
		"another host, allowed": {pgtest.WithSSLMode(foreign, "verify-ca", its), networkStepsOK + "Login OK", "name is not verified"},
		"expired":               {pgtest.WithSSLMode(old, "verify-full", oldOnes), "Address OK, DNS OK, TCP OK, TLS critical: orders has a certificate that is not valid today.", "ended 1 hour ago"},
		"expired, not verified": {pgtest.WithSSLMode(old, "require", ""), networkStepsOK + "Login OK", "the server is not verified"},
	} {
		t.Run(name, func(t *testing.T) {
			d := newTestDiagnoser(t, postgres.Database{URL: ops.Secret(test.url)}).Diagnose(t.Context(), "orders")
			if got := formatDiagnosis(d); !strings.HasPrefix(got, test.wantSteps) ||
				!strings.Contains(d.Steps[3].Summary, test.seen) {
				t.Errorf("diagnosis = %s: %+v, want %q with %q", got, d.Steps[3], test.wantSteps, test.seen)
			}
		})
	}
}

func BenchmarkDiagnose(b *testing.B) {
	r := newTestDiagnoser(b, postgres.Database{URL: ops.Secret(pgtest.CreateShop(b, pgtest.TakeServer(b)))})
	for b.Loop() {
		if d := r.Diagnose(b.Context(), "orders"); d.Cause != nil {
			b.Fatal(formatDiagnosis(d))
		}
	}
}
