package postgres_test

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/privateserver"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/status/postgres/checks"
	"github.com/dbbot/dbbot/ops/status/postgres/load"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/pgtest"
)

const routesSchemaSQL = `
CREATE TYPE delivery AS ENUM ('post');
CREATE TABLE members (id int, team int, delivery delivery);
CREATE UNIQUE INDEX members_id ON members (id);
CREATE FUNCTION welcome() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN INSERT INTO mails VALUES (1); RETURN NEW; END';
ALTER TABLE members ENABLE ROW LEVEL SECURITY;
CREATE POLICY everybody ON members USING (true);
GRANT ALL ON members TO PUBLIC;`

// routeIncident is a change after which one route of an application fails on every call.
type routeIncident struct {
	name        string
	route       string
	accident    string
	newRoute    string // the route after the accident, if a release changes it
	staysCached bool   // the sessions have prepared the route, and send nothing else

	severity ops.Severity
	want     string
}

var routeIncidents = []routeIncident{
	{
		name: "recursive row policy", route: "SELECT id FROM members WHERE team = 1",
		accident: "ALTER POLICY everybody ON members USING (team IN (SELECT team FROM members))",
		severity: ops.Critical, want: "SELECT … FROM members has not succeeded.*infinite recursion.*SECURITY DEFINER",
	},
	{
		name: "new table without a grant", route: "SELECT 1",
		accident: "CREATE TABLE coupons (id int)", newRoute: "SELECT id FROM coupons",
		severity: ops.Warning, want: "of the transactions were rolled back.*after request #12",
	},
	{
		name: "lost index", route: "INSERT INTO members VALUES (1) ON CONFLICT (id) DO NOTHING",
		accident: "DROP INDEX members_id",
		severity: ops.Critical, want: "INSERT INTO members has not succeeded.*no unique or exclusion constraint",
	},
	{
		name: "broken trigger", route: "INSERT INTO members (team) VALUES (1)",
		accident: "CREATE TRIGGER welcome AFTER INSERT ON members FOR EACH ROW EXECUTE FUNCTION welcome()",
		severity: ops.Warning,
		want: "INSERT INTO members may be failing. It has not succeeded since .* UTC, after request #12.*" +
			"about 15 times a minute.*log",
	},
	{
		name: "missing enum value", route: "UPDATE members SET delivery = 'post'",
		accident: "SELECT", newRoute: "UPDATE members SET delivery = 'courier'",
		severity: ops.Warning,
		want:     "UPDATE members may be failing. It has not succeeded",
	},
	{
		name: "cached plan", route: "SELECT * FROM members", staysCached: true,
		accident: "ALTER TABLE members ADD note text",
		severity: ops.Warning,
		want:     "SELECT … FROM members may be failing. It has not succeeded.*keeps sending",
	},
}

func TestStatusSeesAFailingRoute(t *testing.T) {
	testkit.SkipIfShort(t)
	pgtest.ForEachVersion(t, func(t *testing.T, server *privateserver.Cluster) {
		for _, incident := range routeIncidents {
			t.Run(incident.name, func(t *testing.T) {
				app := newRouteApp(t, server, incident)
				for range 3 {
					if found := app.playMinute(incident.route); len(found) > 0 {
						t.Fatalf("findings before the accident = %+v, want none", found)
					}
				}

				clustertest.Exec(t, app.ownerURL, incident.accident)
				route := cmp.Or(incident.newRoute, incident.route)
				app.playMinute(route)
				app.playMinute(route)
				found := app.playMinute(route)

				if len(found) != 1 || found[0].Severity != incident.severity {
					t.Fatalf("findings = %+v, want one that is %s", found, incident.severity)
				}
				text := strings.Join([]string{found[0].Summary, found[0].Why, found[0].Fix.String()}, " ")
				if !regexp.MustCompile(incident.want).MatchString(text) {
					t.Errorf("finding = %q, want a match of %s", text, incident.want)
				}
				if last := app.meter.FindLastFailure("orders"); last.Topic != found[0].Topic {
					t.Errorf("last failure = %+v, want the topic %v", last, found[0].Topic)
				}
			})
		}
	})
}

// routeApp is an application with its own role, and a dbbot whose clock advances by a minute for each check.
type routeApp struct {
	t                          *testing.T
	ownerURL, appURL, statsURL string
	database                   string
	cachedSessions             []*pgx.Conn

	meter              *load.Meter
	minutes            atomic.Int64
	commits, rollbacks int
}

func newRouteApp(t *testing.T, server *privateserver.Cluster, incident routeIncident) *routeApp {
	url := pgtest.CreateShop(t, server)
	app := &routeApp{t: t, statsURL: server.URL("postgres")}
	app.database = clustertest.QueryText(t, url, "SELECT current_database()")

	appRole, appURL := clustertest.NewRole(t, url, "app", "")
	owner, ownerURL := clustertest.NewRole(t, url, "owner", "IN ROLE "+appRole)
	_, readerURL := clustertest.NewRole(t, url, "reader", "IN ROLE pg_monitor")
	app.appURL, app.ownerURL = appURL, ownerURL
	clustertest.Exec(t, url, "GRANT CREATE ON SCHEMA public TO "+owner)
	clustertest.Exec(t, ownerURL, routesSchemaSQL)

	reader := postgres.NewTestReader(t, postgres.Database{URL: ops.Secret(readerURL), MigrateURL: ops.Secret(ownerURL)})
	postgres.SetClock(reader, func() time.Time { return time.Unix(60*app.minutes.Load(), 0) })
	app.meter = load.NewMeter(reader, nil)
	app.meter.FindChange = func(context.Context, string, time.Time, load.SeenMigration) (string, *ops.Suggestion) {
		return "request #12", nil
	}

	for incident.staysCached && len(app.cachedSessions) < 3 {
		session := clustertest.Connect(t, appURL)
		pgtest.Must(session.PgConn().Prepare(t.Context(), "route", incident.route, nil))
		app.cachedSessions = append(app.cachedSessions, session)
	}
	return app
}

// playMinute returns the warnings about failures at the check after a minute of traffic.
func (ra *routeApp) playMinute(route string) []ops.Finding {
	if len(ra.cachedSessions) == 0 {
		ra.sendTraffic(route)
	}
	for _, session := range slices.Repeat(ra.cachedSessions, 5) {
		session.PgConn().ExecPrepared(ra.t.Context(), "route", nil, nil, nil).Read()
	}

	ra.minutes.Add(1)
	status := ra.meter.ReadStatusForAlarms(ra.t.Context(), "orders")

	return ops.Filter(checks.StatusFindings(status, status.Thresholds), func(f ops.Finding) bool {
		return f.Severity > ops.OK && (f.Topic == checks.ThroughputTopic || f.Topic == checks.FailingStatementsTopic)
	})
}

// sendTraffic calls the route in one of twenty requests, and waits until the server has published the counters.
func (ra *routeApp) sendTraffic(route string) {
	session := clustertest.Connect(ra.t, ra.appURL)
	for _, sql := range slices.Repeat(append(slices.Repeat([]string{"SELECT 1"}, 19), route), 15) {
		if _, err := session.PgConn().Exec(ra.t.Context(), sql).ReadAll(); err != nil {
			ra.rollbacks++
		} else {
			ra.commits++
		}
	}
	testkit.FailOnError(ra.t, session.Close(ra.t.Context()))

	publishedSQL := fmt.Sprintf(
		"SELECT (xact_commit >= %d AND xact_rollback >= %d)::text FROM pg_stat_database WHERE datname = '%s'",
		ra.commits, ra.rollbacks, ra.database)
	clustertest.WaitUntil(ra.t, "the counters are published", func() bool {
		return clustertest.QueryText(ra.t, ra.statsURL, publishedSQL) == "true"
	})
}
