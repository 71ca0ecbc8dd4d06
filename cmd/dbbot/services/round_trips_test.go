package services

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/approval"
	"github.com/dbbot/dbbot/ops/migrate"
	"github.com/dbbot/dbbot/ops/migrate/review/rehearse"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/pgtest"
)

// distantShop is a Prisma project whose database has TLS, passwords and an owner who is no superuser.
type distantShop struct {
	*commandtest.MigrationFixture
	directURL string
	network   *clustertest.Network
}

func newDistantShop(t *testing.T, roundTripTime time.Duration) distantShop {
	t.Helper()
	url, _ := pgtest.StartTLSServer(t, time.Hour, "127.0.0.1")
	owner, ownerURL := clustertest.NewRole(t, url, "owner", "CREATEDB")
	clustertest.Exec(t, url, "ALTER DATABASE postgres OWNER TO "+owner, "GRANT CREATE ON SCHEMA public TO "+owner)
	network := clustertest.NewNetwork(t, pgtest.WithSSLMode(ownerURL, "require", ""), roundTripTime)

	rehearser := rehearse.New(slog.New(slog.DiscardHandler))
	t.Cleanup(rehearser.Close)
	migrations := NewMigrations(config.Config{Databases: []config.Database{{
		Name: "orders", URL: ops.Secret(network.URL), MigrateURL: ops.Secret(network.URL),
		Migrations: &config.Migrations{Tool: migrate.Prisma, Rehearse: config.RehearseSchema},
	}}}, rehearser, nil, func(approval.Request, answer.View) {})

	fixture := commandtest.NewMigrationFixture(t, migrate.Prisma, nil)
	fixture.Tools.Migrator, fixture.Tools.Rehearsals = migrations, migrations
	return distantShop{fixture, ownerURL, network}
}

// count waits until the work in the background has ended too, such as dropping a scratch database.
func (d distantShop) count(t *testing.T, work func()) (roundTrips, connections int) {
	t.Helper()
	roundTrips, connections = d.network.RoundTrips(), d.network.Connections()
	work()
	clustertest.WaitUntil(t, "all sessions have ended", func() bool {
		return clustertest.QueryText(t, d.directURL, "SELECT count(*)::text FROM pg_stat_activity WHERE application_name LIKE 'dbbot %'") == "0"
	})
	return d.network.RoundTrips() - roundTrips, d.network.Connections() - connections
}

func (d distantShop) askForPlan(t *testing.T) string {
	t.Helper()
	return commandtest.Ask(t, d.Tools, command.UnrestrictedAsker, "migrate plan orders").FormatText()
}

func (d distantShop) createTables(t *testing.T, count int) {
	t.Helper()
	var sql strings.Builder
	for i := range count {
		fmt.Fprintf(&sql, "CREATE TABLE t%d (id serial PRIMARY KEY, note text, parent int REFERENCES t0);\n", i)
	}
	d.WriteFile(t, "1_init/migration.sql", sql.String())
	d.migrateUp(t, 1)
}

func (d distantShop) migrateUp(t *testing.T, id approval.RequestID) {
	t.Helper()
	planned := d.Plan(t, "migrate up orders")
	request := approval.Request{ID: id, RequestedAt: time.Now(), Plan: planned.Plan}
	_, err := d.ParseChange(t, "migrate up orders").Run(t.Context(), request, planned.Plan, func(string, int64, int64) {})
	testkit.FailOnError(t, err)
}

func TestPlansStayWithinTheirRoundTrips(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	s := newDistantShop(t, 10*time.Millisecond)
	s.count(t, func() { s.createTables(t, 4) }) // the fifth table is Prisma's

	s.WriteFile(t, "2_gift/migration.sql", "ALTER TABLE t1 ADD COLUMN gift text;")
	var text string
	roundTrips, _ := s.count(t, func() { text = s.Plan(t, "migrate up orders").View.FormatText() })
	t.Logf("the first card: %d round trips", roundTrips)
	if roundTrips > 150 || !strings.Contains(text, "It succeeded in a rehearsal") {
		t.Errorf("the first card needs %d round trips, want at most 150 and a rehearsal:\n%s", roundTrips, text)
	}

	roundTrips, connections := s.count(t, func() { text = s.askForPlan(t) })
	t.Logf("a rehearsed plan: %d round trips", roundTrips)
	if roundTrips > 20 || connections != 1 || !strings.Contains(text, "It succeeded in a rehearsal") {
		t.Errorf("the plan needs %d round trips and %d logins, want at most 20, one login and a rehearsal:\n%s", roundTrips, connections, text)
	}
}

func TestSessionOfPlanLogsInAgainAfterSuspension(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	s := newDistantShop(t, 0)
	session := s.Tools.Migrator.NewSession("orders")
	defer session.Close()
	_, _, err := session.ReadHistory(t.Context())
	testkit.FailOnError(t, err)

	s.network.Suspend(0)
	if trace := session.Rehearse(t.Context(), nil); trace.RefusalReason+trace.StopReason != "" {
		t.Errorf("trace = %+v, want a complete rehearsal", trace)
	}
	s.network.Suspend(0)
	if _, err := session.ReadFacts(t.Context(), nil, nil); err != nil {
		t.Errorf("reading the facts: %v", err)
	}
}

func TestRehearsalSaysThatTheDatabaseIsUnreachable(t *testing.T) {
	t.Parallel()
	url := ops.Secret("postgres://nobody:hunter2@" + clustertest.UnusedAddress(t) + "/none")
	d := config.Database{Name: "orders", MigrateURL: url, Migrations: &config.Migrations{Rehearse: config.RehearseSchema}}
	got := NewMigrations(config.Config{Databases: []config.Database{d}}, nil, nil, nil).NewSession("orders").Rehearse(t.Context(), nil)
	if !strings.HasPrefix(got.RefusalReason, "orders is unreachable: nothing listens") || strings.Contains(got.RefusalReason, "hunter2") {
		t.Errorf("trace = %+v, want a refusal without the password", got)
	}
}
