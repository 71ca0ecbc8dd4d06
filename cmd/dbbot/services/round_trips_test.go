package services

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/commands/migrations"
	"github.com/dbbot/dbbot/commands/wiredtest"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/apply"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/migrations/review"
	"github.com/dbbot/dbbot/ops/migrations/review/gap"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/pgtest"
)

// distantShop is a Prisma project whose database has TLS, passwords and an owner who is no superuser.
type distantShop struct {
	*wiredtest.MigrationFixture
	directURL string
	network   *clustertest.Network
}

func newDistantShop(t *testing.T, roundTripTime time.Duration) distantShop {
	t.Helper()
	url, _ := pgtest.StartTLSServer(t, time.Hour, "127.0.0.1")
	owner, ownerURL := clustertest.NewRole(t, url, "owner", "CREATEDB")
	clustertest.Exec(t, url, "ALTER DATABASE postgres OWNER TO "+owner, "GRANT CREATE ON SCHEMA public TO "+owner)
	network := clustertest.NewNetwork(t, pgtest.WithSSLMode(ownerURL, "require", ""), roundTripTime)

	shop := newShopOfLogin(t, network.URL, planner.Prisma)
	shop.directURL, shop.network = ownerURL, network
	return shop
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
	change := commandtest.ParseChange(t, d.Tools, "migrate up orders")
	_, err := change.Run(t.Context(), request, planned.Plan, commandtest.IgnoreProgress)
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

func TestMergedFilesAreTriedOnSmallTablesWithoutChangingThePlan(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	s := newDistantShop(t, 10*time.Millisecond)
	s.count(t, func() { s.createTables(t, 4) })
	clustertest.Exec(t, s.directURL, "INSERT INTO t1 (note) SELECT generate_series(1, 2000)")
	const backfill = "ALTER TABLE t1 ADD COLUMN number int; UPDATE t1 SET number = note::int;"
	s.WriteFile(t, "2_number/migration.sql", backfill)

	for _, maxRoundTrips := range []int{220, 25} { // the second plan uses the stored result
		var text string
		roundTrips, _ := s.count(t, func() { text = s.askForPlan(t) })
		t.Logf("a plan on rows: %d round trips", roundTrips)
		if roundTrips > maxRoundTrips || !strings.Contains(text, "with the rows of the tables") {
			t.Errorf("the plan needs %d round trips, want at most %d and rows:\n%s", roundTrips, maxRoundTrips, text)
		}
	}

	approved := s.Plan(t, "migrate up orders")
	clustertest.Exec(t, s.directURL, "INSERT INTO t1 (note) VALUES ('swordfish')")
	again := s.Plan(t, "migrate up orders")
	card := again.View.Short.FormatText()
	if again.Severe || string(again.Plan) != string(approved.Plan) || !strings.Contains(card, "Fails on real rows") {
		t.Errorf("severe = %t, want the same plan and approvals, and the failure on the card:\n%s", again.Severe, card)
	}

	session := s.Tools.Migrator.NewSession("orders")
	defer session.Close()
	steps := []apply.PreparedStep{migrations.PrepareStatement(backfill)}
	unmerged, err := review.Run(t.Context(), review.Request{Steps: steps, Database: session, CanRehearse: true})
	if err != nil || !unmerged.HasPassedRehearsal() || !unmerged.MayDependOnRows() {
		t.Errorf("an unmerged file: %+v, %v, want a rehearsal without rows", unmerged.Rehearsal, err)
	}
	if !unmerged.WillFail() {
		t.Errorf("an unmerged file has the findings %+v, want the refused value", unmerged.Findings)
	}
}

func TestBackupsSupplyRowsOnlyOnAnotherServer(t *testing.T) {
	const live, same, other = "postgres://a@127.0.0.1:1/shop", "postgres://b@127.0.0.1:1/postgres", "postgres://b@127.0.0.1:2/postgres"
	for _, tt := range []struct {
		backup                   *config.Backup
		restoreURL, rehearsalURL ops.Secret
		want                     bool
	}{
		{nil, "", other, false},
		{&config.Backup{}, "", "", false},
		{&config.Backup{}, same, "", false},
		{&config.Backup{}, other, "", true},
		{&config.Backup{}, same, other, true},
	} {
		d := config.Database{URL: live, RestoreURL: tt.restoreURL, Backup: tt.backup, Migrations: &config.Migrations{RehearsalURL: tt.rehearsalURL}}
		if got := chooseRowSource(config.Config{}, d, NewBackups(config.Config{})) != nil; got != tt.want {
			t.Errorf("%+v: uses backups = %t", tt, got)
		}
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
	if trace := session.Rehearse(t.Context(), nil, review.Merged); trace.Gaps.Has(gap.Refused, gap.Stopped) {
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
	got := NewMigrations(config.Config{Databases: []config.Database{d}}, nil, nil, nil).NewSession("orders").Rehearse(t.Context(), nil, review.Merged)
	if !strings.HasPrefix(got.Gaps.Find(gap.Refused).String(), "orders is unreachable: nothing listens") ||
		strings.Contains(got.Gaps.Find(gap.Refused).String(), "hunter2") {
		t.Errorf("trace = %+v, want a refusal without the password", got)
	}
}
