package checks

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/privateserver"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/pgtest"
)

func TestChecklistFlagsExcessRightsAndWeakPasswordHashes(t *testing.T) {
	testkit.SkipIfShort(t)
	pgtest.ForEachVersionOnOwnServer(t, func(t *testing.T, c *privateserver.Cluster) {
		url := pgtest.CreateShop(t, c)
		super := clustertest.Connect(t, url)
		pgtest.ExecSQL(t, super, "CREATE TABLE items (id serial PRIMARY KEY)")
		own := pgtest.CreateRole(t, url, "peeper")
		r := newTestReader(t, postgres.Database{URL: ops.Secret(own)})

		// A role without rights sees everything except the sequences, and the suggested GRANT shows them.
		unseen := expectFinding(t, readChecklist(t, r), "Sequences", ops.Unknown, "GRANT SELECT ON ALL SEQUENCES IN SCHEMA public")
		pgtest.ExecSQL(t, super, unseen.Fix.Verbatim())
		for title, c := range readChecklist(t, r) {
			if c.Severity == ops.Unknown {
				t.Errorf("%s = %+v, want a known severity", title, c)
			}
		}

		expectFinding(t, readChecklist(t, r), "dbbot's own rights", ops.OK, "")
		for _, more := range []struct{ give, take, wantText string }{
			{"GRANT INSERT ON orders TO peeper", "REVOKE INSERT ON orders FROM peeper", "can write"},
			{"ALTER ROLE peeper CREATEDB", "ALTER ROLE peeper NOCREATEDB", "CREATEDB"},
			{"ALTER TABLE items OWNER TO peeper", "ALTER TABLE items OWNER TO postgres", "owns"},
			{"ALTER ROLE peeper SUPERUSER", "ALTER ROLE peeper NOSUPERUSER", "is a superuser"},
		} {
			pgtest.ExecSQL(t, super, more.give)
			expectFinding(t, readChecklist(t, r), "dbbot's own rights", ops.Warning, more.wantText)
			pgtest.ExecSQL(t, super, more.take)
		}

		expectFinding(t, readChecklist(t, r), "Archiving", ops.Warning, "not archived")
		for _, c := range ReadinessFindings(r.Readiness(t.Context(), "orders"), releases[postgres.NewestVersion].supportEnd.Add(24*time.Hour)) {
			if c.Title == "Version" && c.Severity != ops.Critical {
				t.Errorf("finding after the end of support = %+v, want critical", c)
			}
		}

		expectFinding(t, readChecklist(t, r), "Password hashing", ops.OK, "scram")
		pgtest.ExecSQL(t, super, "SET password_encryption = 'md5'", "CREATE ROLE elder LOGIN PASSWORD 'x'")
		expectFinding(t, readChecklist(t, newTestReader(t, postgres.Database{URL: ops.Secret(url)})), "Password hashes", ops.Warning,
			"MD5 for elder")
		pgtest.ExecSQL(t, super, "DROP ROLE elder")
		expectFinding(t, readChecklist(t, newTestReader(t, postgres.Database{URL: ops.Secret(url)})), "Password hashing", ops.OK, "scram")

		// since PostgreSQL 18, initdb turns checksums on
		if checksums := readChecklist(t, r)["Checksums"]; (checksums.Severity == ops.OK) != (c.Binaries.Major >= 18) {
			t.Errorf("checksums = %+v, want OK exactly from PostgreSQL 18 on", checksums)
		}
	})
}

// If the first superuser may not log in, the next one is the only way in, so dbbot does not advise to remove it.
func TestChecklistAcceptsOnlyRemainingSuperuser(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	for _, b := range pgtest.RequireBinaries(t) {
		url := pgtest.StartOwnServer(t, b, nil).URL("postgres")
		pgtest.ExecInNewSession(url, "CREATE ROLE second SUPERUSER LOGIN PASSWORD 'swordfish'")
		expectFinding(t, readChecklist(t, newTestReader(t, postgres.Database{URL: ops.Secret(url)})), "Superusers", ops.Warning,
			"ALTER ROLE second NOSUPERUSER;")
		pgtest.ExecInNewSession(url, "ALTER ROLE postgres NOLOGIN")
		expectFinding(t, readChecklist(t, newTestReader(t, postgres.Database{URL: ops.Secret(clustertest.URLForRole(t, url, "second", "swordfish"))})), "Superusers", ops.OK, "")
	}
}

func TestChecklistWarnsAboutRolesWithoutTimeouts(t *testing.T) {
	pgtest.ForEachVersion(t, func(t *testing.T, c *privateserver.Cluster) {
		url := pgtest.CreateShop(t, c)
		super := clustertest.Connect(t, url)
		worker := clustertest.Connect(t, pgtest.CreateRole(t, url, "Web Worker"))
		own := pgtest.CreateRole(t, url, "looker")
		r := newTestReader(t, postgres.Database{URL: ops.Secret(own)})
		found := expectFinding(t, readChecklist(t, r), "Timeouts", ops.Warning,
			`none for statements and idle transactions of "Web Worker"`)
		pgtest.ExecSQL(t, super, "ALTER ROLE looker SET statement_timeout = '5s'")
		expectFinding(t, readChecklist(t, r), "Timeouts", ops.Warning, "none for idle transactions")
		pgtest.ExecSQL(t, super,
			"DO $$ BEGIN EXECUTE format('ALTER DATABASE %I SET idle_in_transaction_session_timeout = %L', current_database(), '1min'); END $$")
		expectFinding(t, readChecklist(t, newTestReader(t, postgres.Database{URL: ops.Secret(own)})), "Timeouts", ops.Unknown,
			"dbbot has a statement_timeout of its own")
		pgtest.ExecSQL(t, super, strings.Split(found.Fix.Verbatim(), "\n")...)
		expectFinding(t, readChecklist(t, r), "Timeouts", ops.OK, "")
		if err := worker.Ping(t.Context()); err != nil {
			t.Error(err)
		}
	})
}

// A superuser who owns the database does maintenance, which a timeout would end.
func TestTimeoutFixDoesNotAffectSuperuser(t *testing.T) {
	pgtest.ForEachVersion(t, func(t *testing.T, c *privateserver.Cluster) {
		url := pgtest.CreateShop(t, c)
		r := newTestReader(t, postgres.Database{URL: ops.Secret(pgtest.CreateRole(t, url, "looker"))})
		expectFinding(t, readChecklist(t, r), "Timeouts", ops.OK, "")
		clustertest.Connect(t, pgtest.CreateRole(t, url, "web"))
		found := expectFinding(t, readChecklist(t, r), "Timeouts", ops.Warning, "of web")
		super := clustertest.Connect(t, url)
		pgtest.ExecSQL(t, super, sqlLinesOf(found.Fix.Verbatim())...)
		expectFinding(t, readChecklist(t, r), "Timeouts", ops.OK, "")
		var limit string
		if err := clustertest.Connect(t, url).QueryRow(t.Context(), "SHOW statement_timeout").Scan(&limit); err != nil || limit != "0" {
			t.Errorf("superuser's statement_timeout = %s, %v, want 0", limit, err)
		}
	})
}

// The reading role owns the database, and may well be the application's role.
func TestChecklistWarnsAboutTimeoutsOfOwningReader(t *testing.T) {
	r := newTestReader(t, postgres.Database{URL: ops.Secret(pgtest.CreateShop(t, pgtest.TakeServer(t)))})
	expectFinding(t, readChecklist(t, r), "Timeouts", ops.Warning, "of postgres")
}

// By its name, the server could be on another machine.
func TestChecklistJudgesConnectionBySSLMode(t *testing.T) {
	testkit.SkipIfShort(t)
	secure, authority := pgtest.StartTLSServer(t, 365*24*time.Hour, "db.example.com")
	plain := pgtest.CreateShop(t, pgtest.TakeServer(t))
	for name, test := range map[string]struct {
		url      string
		want     ops.Severity
		wantText string
	}{
		"verified":            {pgtest.WithSSLMode(secure, "verify-full", authority), ops.OK, "encrypted and verified"},
		"any name":            {pgtest.WithSSLMode(secure, "verify-ca", authority), ops.Warning, "name is not verified"},
		"any certificate":     {pgtest.WithSSLMode(secure, "require", ""), ops.Warning, "the server is not verified"},
		"prefer, with TLS":    {pgtest.WithSSLMode(secure, "prefer", ""), ops.Warning, "only if the server requires it"},
		"prefer, without TLS": {pgtest.WithSSLMode(plain, "prefer", ""), ops.Critical, "not encrypted"},
		"disabled":            {plain, ops.Critical, "not encrypted"},
	} {
		r := newTestReader(t, postgres.Database{URL: ops.Secret(strings.Replace(test.url, "127.0.0.1", "db.example.com", 1))})
		_, conns, _ := r.FindDatabase("orders")
		conns.Reader.Driver.LookupFunc = func(context.Context, string) ([]string, error) { return []string{"127.0.0.1"}, nil }
		if c := expectFinding(t, readChecklist(t, r), "TLS of dbbot's connection", test.want,
			test.wantText); (test.want == ops.OK) != (c.Fix.Verbatim() == "") {
			t.Errorf("%s: finding = %+v, want a fix unless it is OK", name, c)
		}
	}
}
