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
	"github.com/dbbot/dbbot/ops/platform/statuspage"
	"github.com/dbbot/dbbot/ops/platform/vercel"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/status/alarm"
	"github.com/dbbot/dbbot/ops/status/problem"
)

// The timeline shows changes and errors together, grouped by the deployment that was live.
func TestTimelineOfChangesAndErrorsMatchesGoldenFile(t *testing.T) {
	t.Parallel()
	s, f := newAppFixture(t)
	hours := func(n int) time.Time { return Noon.Add(time.Duration(n) * time.Hour) }
	f.Variables.All = []vercel.Variable{{Name: "STRIPE_KEY", Environments: vercel.Environments(), ChangedAt: hours(3)}}
	p := incidents.TimelineData{WantedTimeline: incidents.WantedTimeline{App: s.Tools.Apps[0], Target: Orders, Hours: 10}, Now: hours(9), Since: hours(-1), UsualIssueCount: 1, Variables: f.Variables}
	p.App.Issues = &FakeIssues{}
	var err error
	if p.Releases, err = s.Tools.Releases.FetchDeploymentsMigrationsAndErrors(t.Context(), p.App); err != nil {
		t.Fatal(err)
	}
	p.NewIssues = []sentry.Issue{
		{ID: "WEB-2", Title: "P2022: The column `orders.note` does not exist", Culprit: "POST /api/checkout", Level: "error", FirstSeenAt: hours(7), EventCount: 41, UserCount: 12},
		{ID: "WEB-1", Title: "slow", Level: "warning", FirstSeenAt: hours(1), EventCount: 1, UserCount: 1},
	}
	p.Requests = []approval.Request{
		{ID: 7, Command: "restore over", EncodedCall: "restore x over orders", Risk: ops.RiskDestroy, State: approval.Succeeded, Target: Orders, Requester: Ana.Person.ID, StartedAt: hours(4), EndedAt: hours(5)},
		{ID: 6, Command: "migrate up", EncodedCall: "migrate up orders", State: approval.Succeeded, Target: Orders, StartedAt: hours(2), EndedAt: hours(2)},
	}
	good := hours(8)
	p.Alarms.Open = []alarm.Incident{{Alarms: []alarm.Alarm{
		{
			Problem: problem.Problem{
				Database: "orders", Kind: problem.EndpointFailing, Summary: "the health endpoint says 500",
			}, FirstSeenAt: hours(7),
		},
		{
			Problem:     problem.Problem{Database: "orders", Kind: problem.SessionsBlocked, Summary: "3 sessions wait"},
			FirstSeenAt: hours(1), GoodSince: &good,
		},
		{
			Problem:     problem.Problem{Database: "reporting", Kind: problem.SessionsBlocked, Summary: "another one"},
			FirstSeenAt: hours(1),
		},
	}}}
	line := func(at int, severity, message string) logsource.Line {
		return logsource.Line{At: hours(at), Severity: severity, Message: message}
	}
	p.AppErrors = []logsource.Line{line(8, "ERROR", "Timeout after 3000 ms"), line(8, "ERROR", "P2022: no column `orders.note`"), line(7, "ERROR", "Timeout after 2999 ms")}
	p.ServerErrors = []logsource.Line{line(8, "ERROR", "column orders.note does not exist"), line(2, "FATAL", "sorry, too many clients already")}
	p.Incidents = []statuspage.ProviderStatus{{Provider: "Vercel", Incidents: []statuspage.Incident{{Title: "Slow <!here> builds", Since: hours(8)}}}, {Provider: "Neon"}}
	view := p.View(Ana)
	ExpectGolden(t, "timeline.golden", view.FormatText()+"\n\n"+strings.Join(ListButtons(view), "\n")+"\n")
}

func TestTimelineReportsUnreadableSources(t *testing.T) {
	t.Parallel()
	s, f := newAppFixture(t)
	s.Tools.Reader = FakeServerLog{Fault: &ops.Error{Message: "not there"}}
	away := &ops.Error{Message: "Vercel could not be reached."}
	f.ReadErr, s.Tools.Apps[0].Issues = away, &FakeIssues{Err: &ops.Error{Message: "Sentry could not be reached."}}
	text := Ask(t, s.Tools, Ana, "timeline web 7d").FormatText()
	for _, want := range []string{"Timeline of web, production: the last 7 days", "Deployments could not be read: Vercel could not be reached.", "Errors could not be read: Sentry could not be reached."} {
		if !strings.Contains(text, want) {
			t.Errorf("want %q, got %s", want, text)
		}
	}
	s.Tools.Apps = nil
	if text := Ask(t, s.Tools, Ana, "timeline orders").FormatText(); !strings.Contains(text, "Timeline of orders, production: the last 24 hours") || strings.Contains(text, "could not be read") {
		t.Errorf("without an application: got %s\nwant the timeline of orders without errors", text)
	}
	if _, err := AllCommands(s.Tools).ParseLine("timeline"); err == nil || !strings.Contains(err.Error(), "Which application or database?") {
		t.Errorf("without a name: error = %v, want a question about the application or database", err)
	}
}
