package evidence

import (
	"context"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/dbbot/dbbot/cmd/dbbot/endtoend/worldtest"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/alarm"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// situation is known to be bad. Its fields are regular expressions for a first screen.
type situation struct {
	name       string
	harm       string
	notChecked string // may replace the harm if evidence is missing
	falseClaim string // must not appear instead of the harm

	needsRehearsal bool
}

var (
	failingFile = situation{
		name: "a failing file", harm: `accounts.* does not exist`, needsRehearsal: true,
		notChecked: `Not tried`, falseClaim: `🟢|(posts|2|change): OK`,
	}
	brokenStatement = situation{
		name: "a file that breaks a live statement", harm: `is ambiguous`, needsRehearsal: true,
		notChecked: `Not tried|No live statement was checked|of other roles were not checked`,
		falseClaim: `(statements?, |and )none fails|Application: OK`,
	}
	badBackup = situation{
		name: "a backup that cannot be restored", harm: `failed verification`,
		notChecked: `read, not restored|not verified`, falseClaim: `old, verified|verified by`,
	}
	failingRoute = situation{name: "a failing route", harm: `INSERT INTO orders may be failing`}
	rollbacks    = situation{name: "a failing route", harm: `(are|were) rolled back`}
)

// source says how to take one source of evidence away.
type source struct {
	name        string
	sql         string   // for the superuser
	configEdits []string // pairs of old and new text

	hasPrivateLocale    bool
	hasPrivateExtension bool
	holdsLock           bool // reading the schema for a plan runs into its time limit
	restarts            bool // between the backup and the question

	// These say which harms dbbot must still name.
	findsFailure, findsBrokenStatement, findsBadBackup bool
}

const (
	dropStatisticsSQL = "DROP EXTENSION pg_stat_statements"
	revokeMonitorSQL  = "REVOKE pg_monitor FROM reader"
	offlineKey        = "age1w303zn5auldmnxms020m2l2z0gn0zmtgdc2d6nqdty65lg9v4ufqys7jtm"
)

// A machine without the server's version has no temporary server either, so the setting stands for both.
var sources = []source{
	{name: "nothing", findsFailure: true, findsBrokenStatement: true, findsBadBackup: true},
	{name: "the settings", configEdits: []string{"rehearse: rows", "rehearse: false", "verify: each", "verify: never"}},
	{name: "a server of its version", configEdits: []string{"temporary_server: true", "temporary_server: false"}},
	{name: "a locale", hasPrivateLocale: true, findsFailure: true, findsBrokenStatement: true},
	{name: "an extension", hasPrivateExtension: true, sql: "CREATE EXTENSION labels; ALTER TABLE orders ADD tag label"},
	{
		name: "room", sql: "ALTER ROLE app CREATEDB",
		configEdits: []string{
			"temporary_server: true", "temporary_server: false",
			"channel: C0ORDERS", "channel: C0ORDERS\n    disk_size: 40MB",
		},
	},
	{name: "a privilege", sql: revokeMonitorSQL, findsFailure: true, findsBadBackup: true},
	{name: "the statistics", sql: dropStatisticsSQL, findsFailure: true, findsBadBackup: true},
	{
		name: "the key", configEdits: []string{"verify: each", "verify: each, encrypt_to: [" + offlineKey + "]"},
		findsFailure: true, findsBrokenStatement: true,
	},
	{name: "time", holdsLock: true, findsBadBackup: true},
	{name: "memory", restarts: true, findsFailure: true, findsBrokenStatement: true, findsBadBackup: true},
}

// expectHarmOrGap is one row of the table.
func (s situation) expectHarmOrGap(t *testing.T, screens map[string]string, wantsHarm bool) {
	t.Helper()
	t.Run(s.name, func(t *testing.T) {
		for place, screen := range screens {
			matches := func(pattern string) bool { return regexp.MustCompile(pattern).MatchString(screen) }
			switch {
			case matches(s.harm):
			case wantsHarm && (place != localAgent || !s.needsRehearsal):
				t.Errorf("%s: want %q in:\n%s", place, s.harm, screen)
			case !matches(s.notChecked) || matches(s.falseClaim):
				t.Errorf("%s: want %q, or %q without %q, in:\n%s", place, s.harm, s.notChecked, s.falseClaim, screen)
			}
		}
	})
}

func TestBadFileOrBackupGetsNoBetterVerdictWithLessEvidence(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	for _, missing := range sources {
		t.Run("without "+missing.name, func(t *testing.T) {
			t.Parallel()
			s := newShop(t, missing)
			s.startDbbot()

			clustertest.Exec(t, s.server.OwnerURL(),
				"CREATE OR REPLACE FUNCTION find_zone(id int) RETURNS int IMMUTABLE LANGUAGE sql AS 'SELECT id'")
			s.PlaySteps("ana> /db backup now shop", "bot to ana directly: …Request #1…")
			if missing.restarts {
				s.startDbbot()
			}
			badBackup.expectHarmOrGap(t, s.askEverywhere("status shop"), missing.findsBadBackup)

			const liveSQL = "SELECT name FROM orders JOIN customers ON customers.id = customer_id"
			clustertest.Exec(t, s.appURL, liveSQL, liveSQL, liveSQL)
			if missing.holdsLock {
				_, err := clustertest.Connect(t, s.server.OwnerURL()).Exec(t.Context(), "BEGIN; LOCK customers")
				testkit.FailOnError(t, err)
			}

			screens := s.planEverywhere("CREATE TABLE posts (id bigint PRIMARY KEY REFERENCES accounts (id));")
			failingFile.expectHarmOrGap(t, screens, missing.findsFailure)
			screens = s.planEverywhere("ALTER TABLE orders ADD name text;")
			brokenStatement.expectHarmOrGap(t, screens, missing.findsBrokenStatement)
		})
	}
}

// application sends five requests a second until the test ends. Each reads, and then writes an order.
type application struct {
	insertSQL atomic.Value
	requests  atomic.Int64
}

func startApplication(t *testing.T, url string) *application {
	app := &application{}
	app.insertSQL.Store("INSERT INTO orders (customer_id, total) VALUES (1, 100)")
	conn := clustertest.Connect(t, url)

	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	running.Go(func() {
		ctx := context.WithoutCancel(t.Context())
		for ops.Sleep(t.Context(), 200*time.Millisecond) {
			_, _ = conn.Exec(ctx, "SELECT name FROM customers WHERE id = 1")
			_, _ = conn.Exec(ctx, app.insertSQL.Load().(string)) // the test lets it fail
			app.requests.Add(1)
		}
	})
	return app
}

func (a *application) awaitRequests(t *testing.T, count int64) {
	t.Helper()
	goal := a.requests.Load() + count
	clustertest.WaitUntil(t, "the requests are served", func() bool { return a.requests.Load() >= goal })
}

// beginOutage returns when the route has failed for long enough to be noticed.
func beginOutage(t *testing.T, missing source) (*shop, *application) {
	s := newShop(t, missing)
	s.startDbbot()
	s.Person("ana")
	app := startApplication(t, s.appURL)
	app.awaitRequests(t, 250)

	app.insertSQL.Store("INSERT INTO orders (customer_id, total) VALUES (1, NULL)")
	app.awaitRequests(t, 250)
	app.awaitRequests(t, 250)
	return s, app
}

func TestFailingRouteEndsOnlyOnEvidenceOfRecovery(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	s, app := beginOutage(t, source{})
	expectOutage := func(missing string) {
		row := failingRoute
		row.name += " without " + missing
		row.expectHarmOrGap(t, s.askEverywhere("status shop"), true)
	}
	expectOutage("nothing")

	s.instance.Stop()
	s.BackdateAlarms(time.Hour, &alarm.State{})
	expectOutage("a check for an hour")

	s.startDbbot()
	s.AdvanceClock(time.Minute)
	expectOutage("memory")

	clustertest.Exec(t, s.server.SuperuserURL(), revokeMonitorSQL)
	s.AdvanceClock(time.Minute)
	expectOutage("a privilege")

	clustertest.Exec(t, s.server.SuperuserURL(), "GRANT pg_monitor TO reader", dropStatisticsSQL)
	s.AdvanceClock(time.Minute)
	expectOutage("the statistics")
	if t.Failed() {
		return
	}

	clustertest.Exec(t, s.server.SuperuserURL(), "CREATE EXTENSION pg_stat_statements")
	app.insertSQL.Store("INSERT INTO orders (total) VALUES (100)") // the fix replaces the statement
	s.ExpectMessage("ana", worldtest.LaneChannel, ", finally", "…Statements may have failed…")
	if status := s.askAtTerminal("status shop"); strings.Contains(status, failingRoute.harm) {
		t.Errorf("want no failing statement after the fix:\n%s", status)
	}
}

func TestRollbacksAreKnownToOtherProcessesAndStayOutOfTheChannel(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	s, _ := beginOutage(t, source{sql: dropStatisticsSQL})

	s.startDbbot()
	s.AdvanceClock(time.Minute)

	rollbacks.expectHarmOrGap(t, s.askEverywhere("status shop"), true)
	if count := s.Person("ana").CountMessages(worldtest.OrdersChannel); count > 0 {
		t.Errorf("the channel has %d messages, want none", count)
	}
}
