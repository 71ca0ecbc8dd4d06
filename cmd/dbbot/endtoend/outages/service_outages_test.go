package outages

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/audit"
	"github.com/dbbot/dbbot/ops/status/problem"
	"github.com/dbbot/dbbot/ops/testkit"

	"golang.org/x/sync/errgroup"
)

const (
	briefOutage = 2 * time.Minute
	longOutage  = 20 * time.Minute
)

// outageReports has a part of the message about a long outage of each service.
var outageReports = map[string]string{
	"Slack":          "dbbot's messages are delayed",
	"git host":       "Merged migrations get no card for shop",
	"GitHub":         "No release of web can go live",
	"Vercel":         "No release of web can go live",
	"Neon":           "dbbot cannot raise alarms about shop",
	"store":          "The backup store of shop cannot be read",
	"state database": "dbbot cannot use its own database",
	"Redis":          "dbbot's instances do not share their limits",
}

type outage struct {
	service  string
	fault    fault
	duration time.Duration
}

func listOutages() (all []outage) {
	for _, f := range []fault{silence, refusedLogin, unavailable} { // the slowest first
		for _, duration := range []time.Duration{longOutage, briefOutage} {
			for service := range outageReports {
				all = append(all, outage{service, f, duration})
			}
		}
	}
	return all
}

// maxParallelOutages is above the limit for parallel tests, because the rows mostly wait. The server has enough
// connections for them.
const maxParallelOutages = 12

// It runs before the parallel tests, because its rows leave them too little processor time for their timeouts.
func TestWorkHappensOnceDespiteOutageAndOnlyLongOutageIsReported(t *testing.T) {
	testkit.SkipIfShort(t)
	databases, stores := programtest.TakeDatabases(t), startGatedStores(t)

	var rows errgroup.Group
	rows.SetLimit(maxParallelOutages)
	for _, o := range listOutages() {
		rows.Go(func() error {
			t.Run(fmt.Sprintf("%s,%s,%s", o.service, o.fault, ops.Duration(o.duration)), func(t *testing.T) {
				startOutageWorld(t, databases, stores).playOutage(o)
			})
			return nil
		})
	}
	_ = rows.Wait()
}

// maxChecks limits the checks until a long outage is reported, and until the work is done after an outage.
const maxChecks = 5

func (o *outageWorld) playOutage(row outage) {
	o.runCheck()
	if messages := o.readChannel(); len(messages) > 0 {
		o.t.Fatalf("messages before the outage = %q, want none", messages)
	}

	func() {
		defer o.breakers[row.service](row.fault)()
		o.hasSilentService = row.fault == silence
		o.causeWork()
		o.runCheck()
		o.backdateGitCache(row.duration)
		o.runCheck()
		o.backdateFailures(row.duration)
		for i := 0; row.duration == longOutage && i < maxChecks && !o.hasRaised(outageReports[row.service]); i++ {
			o.runCheck()
		}
	}()
	o.hasSilentService = false

	// The end of the outage changes its report, so the test reads it before the next check.
	o.waitUntilIdle()
	reports := ops.Filter(o.readChannel(), func(text string) bool { return !isAboutWork(text) })
	o.t.Logf("reports: %q", reports)
	wantCount := 0
	if row.duration == longOutage {
		wantCount = 1
	}
	if len(reports) != wantCount || wantCount > 0 && !strings.Contains(reports[0], outageReports[row.service]) {
		o.t.Errorf("reports = %q, want %d with %q", reports, wantCount, outageReports[row.service])
	}

	isDone := func() bool { return o.hasOnlyAlarmAboutLock() && len(o.readChannel()) >= len(workMessages)+wantCount }
	for i := 0; i < maxChecks && (i < 2 || !isDone()); i++ {
		o.runCheck()
		o.waitUntilIdle()
	}
	o.expectWorkDoneOnce(wantCount)
}

// workMessages are parts of the titles of the messages that causeWork leads to.
var workMessages = []string{"Merged: ", "shop is backed up", "Sessions are blocked on shop"}

func isAboutWork(message string) bool {
	title, _, _ := strings.Cut(message, "\n")
	return slices.ContainsFunc(workMessages, func(part string) bool { return strings.Contains(title, part) })
}

// hasRaised also looks at the stored alarms, because Slack may be away.
func (o *outageWorld) hasRaised(report string) bool {
	return strings.Contains(fmt.Sprint(o.listOpenAlarms(), o.readChannel()), report)
}

func (o *outageWorld) hasOnlyAlarmAboutLock() bool {
	open := o.listOpenAlarms()
	return len(open) == 1 && open[0].Kind == problem.SessionsBlocked
}

func (o *outageWorld) expectWorkDoneOnce(reportCount int) {
	o.t.Helper()
	backups, _, err := o.app.Backups.List(o.t.Context(), "shop")
	if err != nil {
		o.t.Error(err)
	}

	countRows := func(from string) int {
		return programtest.QueryValue[int](o.t, o.stateConn, "SELECT count(*) FROM dbbot."+from)
	}
	counts := map[string]int{
		"backups in the store":       len(backups),
		"requests":                   countRows("requests"),
		"audit entries of the merge": countRows("audit WHERE event = '" + audit.MigrationsMerged + "'"),
		"statuses of the build":      len(o.gitHub.Statuses()) - o.earlierStatusCount,
	}
	messages := o.readChannel()
	for _, part := range workMessages {
		counts["messages with "+part] = len(ops.Filter(messages, func(text string) bool { return strings.Contains(text, part) }))
	}

	for what, count := range counts {
		if count != 1 {
			o.t.Errorf("%s = %d, want 1", what, count)
		}
	}
	if len(messages) != len(workMessages)+reportCount {
		o.t.Errorf("%d messages, want those about the work and %d about the outage", len(messages), reportCount)
	}
	if !o.hasOnlyAlarmAboutLock() {
		o.t.Errorf("open alarms = %+v, want only that about the lock", o.listOpenAlarms())
	}
}
