package incidents_test

import (
	"strings"
	"testing"
	"time"

	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/commands/incidents"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/platform/logsource"
	"github.com/dbbot/dbbot/ops/platform/sentry"
	"github.com/dbbot/dbbot/ops/platform/vercel"
	"github.com/dbbot/dbbot/ops/status/alarm"
	"github.com/dbbot/dbbot/ops/status/endpoint"
	"github.com/dbbot/dbbot/ops/status/problem"
	"github.com/dbbot/dbbot/ops/testkit"
)

func TestOnlyErrorsThatStillOccurExplainAFailingApplication(t *testing.T) {
	// Times are minutes after noon. The release ccccccc goes live shortly before 370.
	const blamed, unexplained = "Likely cause: release ccccccc", "found no release or migration"
	at := func(minute int) time.Time { return Noon.Add(time.Duration(minute) * time.Minute) }
	failing := []endpoint.CheckResult{{Health: ops.Finding{Severity: ops.Critical, Summary: "503"}}}

	for name, test := range map[string]struct {
		errors        []int
		rollback, now int
		isOnlyInLog   bool
		want          string
	}{
		"continues":                   {errors: []int{370, 590}, now: 600, want: blamed},
		"has ended":                   {errors: []int{370, 380}, now: 600, want: unexplained},
		"ended with an old rollback":  {errors: []int{370, 379}, rollback: 380, now: 600, want: unexplained},
		"ended with a new rollback":   {errors: []int{370, 380}, rollback: 380, now: 385, want: unexplained},
		"continues despite rollback":  {errors: []int{370, 384}, rollback: 380, now: 385, want: blamed},
		"is back long after rollback": {[]int{370, 599}, 380, 600, true, unexplained},
	} {
		s, deploys := newAppFixture(t)
		if test.rollback > 0 {
			deploys.Production.LiveDeployment = "dpl_bb"
			deploys.Production.LastChange = vercel.LastChange{
				Kind: vercel.Rollback, From: "dpl_cc", To: "dpl_bb", At: at(test.rollback), Status: "succeeded",
			}
		}
		history, err := s.Tools.Releases.FetchDeploymentsMigrationsAndErrors(t.Context(), s.Tools.Apps[0])
		testkit.FailOnError(t, err)

		logged := incidents.TimelineData{Now: at(test.now), Releases: history}
		reported := logged
		logged.AppErrors = ops.Map(test.errors, func(minute int) logsource.Line {
			return logsource.Line{At: at(minute), Severity: "ERROR", Message: "no total"}
		})
		reported.NewIssues = []sentry.Issue{
			{Title: "no total", Level: "error", FirstSeenAt: at(test.errors[0]), LastSeenAt: at(test.errors[1])},
		}

		sources := map[string]incidents.TimelineData{"log": logged, "Sentry": reported}
		if test.isOnlyInLog {
			delete(sources, "Sentry")
		}
		for source, timeline := range sources {
			item, _ := incidents.NewAppFailure(failing, timeline).Problem(Ana)
			if got := item.Headline.String(); !strings.Contains(got, test.want) {
				t.Errorf("%s, %s: got %q, want %q", name, source, got, test.want)
			}
		}
	}
}

func TestAlarmOfFailingApplicationBeginsWithItsCause(t *testing.T) {
	const application = "The application on orders fails"
	for name, test := range map[string]struct {
		topic string
		other problem.Problem
		want  string
	}{
		"lock": {
			problem.UnexplainedTopic, problem.SessionsBlocked.AbsentFrom("orders"), "Sessions are blocked on orders",
		},
		"lock elsewhere": {problem.UnexplainedTopic, problem.SessionsBlocked.AbsentFrom("reporting"), application},
		"old backup":     {problem.UnexplainedTopic, problem.BackupTooOld.AbsentFrom("orders"), application},
		"bad release":    {"", problem.SessionsBlocked.AbsentFrom("orders"), application},
	} {
		failure := problem.Problem{Database: "orders", Kind: problem.EndpointFailing, Topic: test.topic}
		incident := alarm.Incident{Alarms: []alarm.Alarm{{Problem: failure}, {Problem: test.other}}}
		if got := incidents.IncidentView(incident).Title; got != test.want {
			t.Errorf("%s: title = %q, want %q", name, got, test.want)
		}
	}
}

func TestAlarmOfFailingApplicationNamesAnOlderAlarmAsItsCause(t *testing.T) {
	full := problem.Problem{Database: "orders", Kind: problem.ConnectionsFull, Summary: "all connections are in use"}
	alarms := fakeAlarms{Open: []alarm.Incident{{Alarms: []alarm.Alarm{{Problem: full}}}}}
	failing := FakeEndpoints{"orders": {{Health: ops.Finding{Severity: ops.Critical, Summary: "503"}}}}
	s, _ := newAppFixture(t)
	tools := WithEndpoints(s.Tools, failing)
	tools.Alarms, tools.Reader = alarms, FakeServerLog{}

	got, _ := tools.ObserveAppEndpoints(t.Context(), Orders)
	if want := "Likely cause: All connections are in use."; got.Fix != want {
		t.Errorf("advice = %q, want %q", got.Fix, want)
	}
}
