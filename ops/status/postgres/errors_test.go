package postgres

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/status/postgres/ask"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/pgtest"
)

// Whatever is wrong with a URL, the error contains no part of it, in any form.
func TestInvalidDatabaseURLErrorOmitsPassword(t *testing.T) {
	for _, url := range []string{
		"postgres://bot:swordfish@db:notaport/orders",
		"postgres://bot:sword/swordfish@db:5432/orders",
		"postgres://bot:swordfish%zz@db/orders",
		"postgres://bot:swordfish@db:5432/orders?sslmode=nonsense",
		"postgres://bot:swordfish@[::1/orders",
		"postgres://bot:swordfish@db/orders?connect_timeout=swordfish",
		"host=db user=bot password = swordfish sslmode=nonsense",
		"host=db user=bot password='swordfish",
		"host=db user=bot password=swordfish port=swordfish",
		"swordfish",
		"postgres://bot:swordfish@db/orders?sslmode=verify-full&sslrootcert=/nonexistent/ca.pem",
		"\x00swordfish",
	} {
		_, err := NewReader([]Database{{Target: ops.Target{Database: "orders"}, URL: ops.Secret(url)}}, slog.New(slog.DiscardHandler))
		marked, ok := errors.AsType[*ops.Error](err)
		if !ok {
			t.Errorf("%q: error = %v, want an *ops.Error", url, err)
			continue
		}
		if all := fmt.Sprintf("%v %+v %#v %s %s %v", err, err, marked, marked.Message, marked.Hint, errors.Unwrap(err)); strings.Contains(all, "swordfish") {
			t.Errorf("%q: error = %s, want no password in it", url, all)
		}
		if marked.Message == "" || marked.Hint == "" {
			t.Errorf("%q: error = %+v, want a message and a hint", url, marked)
		}
		if missing := strings.Contains(url, "nonexistent"); missing != strings.Contains(marked.Hint, "no such file") {
			t.Errorf("%q: hint = %s, want \"no such file\" only for a missing file", url, marked.Hint)
		}
	}
}

func TestDatabaseConnectionFailuresHaveMessageAndHint(t *testing.T) {
	c := pgtest.TakeServer(t)
	databaseURL := pgtest.CreateShop(t, c)
	pgtest.CreateRole(t, databaseURL, "shut_out")
	pgtest.ExecSQL(t, clustertest.Connect(t, databaseURL), "ALTER ROLE shut_out NOLOGIN")
	outsider := pgtest.CreateRole(t, databaseURL, "outsider")
	pgtest.ExecSQL(t, clustertest.Connect(t, databaseURL),
		`DO $$ BEGIN EXECUTE format('REVOKE CONNECT ON DATABASE %I FROM PUBLIC', current_database()); END $$`)

	for name, test := range map[string]struct{ url, message, hint string }{
		"wrong password":   {clustertest.URLForRole(t, databaseURL, "postgres", "swordfish"), "orders refused dbbot's password.", `ALTER ROLE "postgres" PASSWORD`},
		"no such role":     {clustertest.URLForRole(t, databaseURL, "no`body", "swordfish"), "orders refused dbbot's password.", "Set the password of role \"no`body\""},
		"no such database": {c.URL("nonesuch"), "orders has no database of the configured name.", "CREATE DATABASE"},
		"may not log in":   {clustertest.URLForRole(t, databaseURL, "shut_out", "swordfish"), "orders refuses dbbot's login.", "has LOGIN"},
		"may not connect":  {outsider, "orders does not let dbbot connect to this database.", `TO "outsider";`},
		"nobody listens":   {"postgres://bot:swordfish@" + clustertest.UnusedAddress(t) + "/orders", "orders is unreachable: nothing listens at the address in its URL.", "Start PostgreSQL"},
		"no such host":     {"postgres://bot:swordfish@db.invalid/orders", "orders cannot be found: ", "DNS"},
		"no socket":        {"postgres:///orders?host=/nonexistent&user=bot&password=swordfish", "orders is unreachable: its socket file does not exist.", "Start PostgreSQL"},
		"no TLS":           {strings.Replace(databaseURL, "sslmode=disable", "sslmode=require", 1), "orders does not offer TLS.", "Turn on ssl"},
		"not a PostgreSQL": {"postgres://bot:swordfish@" + pgtest.StartFakeServer(t, "HTTP/1.1 400 Bad Request\r\n\r\n") + "/orders?sslmode=disable", "orders could not be read.", "log"},
		"hangs up":         {"postgres://bot:swordfish@" + pgtest.StartFakeServer(t, "") + "/orders?sslmode=disable", "orders closed the connection.", "restart"},
		"a bad setting":    {databaseURL + "&work_mem=much", "orders does not accept the value of a setting in its URL.", "after the ?"},
	} {
		t.Run(name, func(t *testing.T) {
			r := newTestReader(t, Database{URL: ops.Secret(test.url)})
			down := r.Status(t.Context(), "orders").Down
			if down == nil || !strings.HasPrefix(down.Message, test.message) || !strings.Contains(down.Hint, test.hint) {
				t.Fatalf("down = %+v, want %q with hint %q", down, test.message, test.hint)
			}
			if shown := down.Message + down.Hint; strings.Contains(shown, "swordfish") || strings.Contains(shown, "127.0.0.1") {
				t.Errorf("error = %s, want no password or address in it", shown)
			}
			if _, err := r.Ping(t.Context(), "orders"); err == nil || err.Error() != down.Message {
				t.Errorf("Ping error = %v, want %q", err, down.Message)
			}
		})
	}
}

// dbbot distinguishes a server that accepts connections but does not answer from one that cannot be reached, with every
// sslmode.
func TestSilentServerIsDistinguishedFromUnreachableOne(t *testing.T) {
	testkit.SkipIfShort(t)
	l, err := net.Listen("tcp", "127.0.0.1:0") // the kernel accepts the connections
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })

	url := "postgres://bot@" + l.Addr().String() + "/orders"
	for _, sslmode := range []string{"disable", "prefer", "require"} {
		t.Run(sslmode, func(t *testing.T) {
			t.Parallel()
			r := newTestReader(t, Database{URL: ops.Secret(url + "?sslmode=" + sslmode), AnswerTimeout: shortAnswerTimeout})
			down := r.Status(t.Context(), "orders").Down
			if down == nil || down.Message != "orders does not answer." || !strings.Contains(down.Hint, "accepted the connection") {
				t.Errorf("down = %+v, want that the server accepts but does not answer", down)
			}
		})
	}
	t.Run("nobody there", func(t *testing.T) {
		t.Parallel()
		r := newTestReader(t, Database{URL: ops.Secret(url), AnswerTimeout: shortAnswerTimeout})
		r.databases["orders"].conns.Reader.Driver.DialFunc = func(ctx context.Context, _, _ string) (net.Conn, error) {
			<-ctx.Done() // as if a firewall dropped the packets
			return nil, &net.OpError{Op: "dial", Err: os.ErrDeadlineExceeded}
		}
		if down := r.Status(t.Context(), "orders").Down; down == nil || down.Message != "orders cannot be reached." {
			t.Errorf("down = %+v, want that it cannot be reached", down)
		}
	})
}

// The original texts of PostgreSQL 15, PgBouncer 1.18, Neon's proxy and Supabase's pooler. Other tests provoke the errors that
// a test can provoke.
func TestServerAndPoolerRefusalsMapToPlainMessages(t *testing.T) {
	l, err := ask.NewConn(ask.ConnConfig{Options: connect.Options{URL: "postgres://bot@db/orders", DisplayName: "orders", URLSetting: "url"}})
	if err != nil {
		t.Fatal(err)
	}
	for refusal, want := range map[[2]string]string{
		{"28000", `role "bot" does not exist`}:                                                               "orders does not know dbbot's role.",
		{"28000", `role "bot" is not permitted to log in`}:                                                   "orders refuses dbbot's login.",
		{"28000", `no pg_hba.conf entry for host "::1", user "bot"`}:                                         "orders refuses dbbot's login.",
		{"53300", "sorry, too many clients already"}:                                                         "orders has no free connections.",
		{"53300", `too many connections for role "bot"`}:                                                     "orders has no free connections for dbbot's role.",
		{"53300", `too many connections for database "orders"`}:                                              "orders has reached its own connection limit.",
		{"08P01", `cached error: too many connections for role "b"`}:                                         "orders has no free connections for dbbot's role.",
		{"08P01", "no such user: bot"}:                                                                       "orders does not know dbbot's role.",
		{"08P01", "SASL authentication failed"}:                                                              "orders refused dbbot's password.",
		{"08P01", "no more connections allowed (max_client_conn)"}:                                           "orders has no free connections in its pooler.",
		{"08P01", "query_wait_timeout"}:                                                                      "orders has no free connections in its pooler.",
		{"08P01", "client_login_timeout (server down)"}:                                                      "orders has a pooler that cannot reach its server.",
		{"08P01", "server login has been failing, try again later"}:                                          "orders has a pooler that cannot reach its server.",
		{"XX000", "Your project has exceeded the compute time quota. Upgrade your plan to increase limits."}: "orders has used up its provider's quota.",
		{"XX000", "The endpoint has been disabled. Enable it using Neon API and retry."}:                     "orders is switched off at its provider.",
		{"XX000", "Tenant or user not found"}:                                                                "orders is not known to its provider.",
		{"XX000", "(ENOTFOUND) tenant/user postgres.abc not found"}:                                          "orders is not known to its provider.",
		{"XX000", "MaxClientsInSessionMode: max clients reached - in Session mode max clients are limited"}:  "orders has no free connections in its pooler.",
		{"08P01", "unsupported startup parameter: search_path"}:                                              "orders does not understand the connection's settings.",
		{"08006", `connection lost; password authentication failed?`}:                                        "orders refused the connection (SQLSTATE 08006).",
	} {
		down := l.ExplainError(&pgconn.PgError{Severity: "FATAL", Code: refusal[0], Message: refusal[1]})
		if down.Message != want || strings.Contains(down.Hint, "%!") {
			t.Errorf("%q: error = %+v, want %q", refusal, down, want)
		}
	}
}

// An attacker can choose names. dbbot shows them on one line, shortened and with visible control characters.
func TestStatusShortensAndEscapesHostileNamesAndQueries(t *testing.T) {
	c := pgtest.TakeServer(t)
	databaseURL := pgtest.CreateShop(t, c)
	const hostile = "<!channel> <@U1> `x` \u202egnp.exe\n<https://evil|x>"
	plain := pgtest.CreateRole(t, databaseURL, hostile)
	conn := clustertest.Connect(t, plain+"&application_name=%3C%21channel%3E%60%0A%E2%80%AE%3C@U1%3E")
	pgtest.ExecInBackground(t, conn, "SELECT pg_sleep(600) /* "+hostile+" */ AS \""+hostile+"\" -- "+strings.Repeat("x", 10_000))

	r := newTestReader(t, Database{URL: ops.Secret(databaseURL)})
	s := waitForStatus(t, r, func(s Status) bool { return s.Activity.Value.Active == 1 })
	q := s.Activity.Value.LongestQueries[0]
	if q.User != hostile || len(q.Query) > 1100 || strings.Contains(string(q.Query), "xxx") || !strings.HasPrefix(string(q.Query), `SELECT pg_sleep(?) AS "<!channel>`) {
		t.Errorf("query = %+v, want the hostile user and a short text without the comment", q)
	}
	own := newTestReader(t, withHistory(planner.GolangMigrate, Database{URL: ops.Secret(plain)}))
	s = readStatus(t, own)
	for _, shown := range []string{s.MigrationHistory.Fault.Hint, GrantMonitorSQL(s.Server.Value.User)} {
		if strings.ContainsAny(shown, "\n\u202e") {
			t.Errorf("hint = %q, want no line break or direction mark", shown)
		}
	}
	long := GrantMonitorSQL(strings.Repeat("x", 10_000))
	if len(long) > 200 {
		t.Errorf("GRANT for a role of 10,000 characters has %d bytes, want at most 200", len(long))
	}
}
