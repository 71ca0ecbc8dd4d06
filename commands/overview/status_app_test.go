package overview_test

import (
	"strings"
	"testing"
	"time"

	. "github.com/dbbot/dbbot/commands/commandtest"
	. "github.com/dbbot/dbbot/commands/wiredtest"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/platform/sentry"
	"github.com/dbbot/dbbot/ops/status/endpoint"
	"github.com/dbbot/dbbot/ops/status/postgres"
)

// TestStatusBeginsWithFailingAppAndRollbackButton checks that a status begins with what customers cannot do, since when and why, and that it has the right button.
func TestStatusBeginsWithFailingAppAndRollbackButton(t *testing.T) {
	t.Parallel()
	s, _ := NewAppFixture(t)
	s.Tools.SetStatus(FakeStatus{"orders": HealthyStatus(Orders), "reporting": HealthyStatus(Reporting)})
	s.Tools.Querier = FakeServerLog{}
	s.Tools.Targets = ShopTargets
	s.Tools.Apps[0].Issues = &FakeIssues{Issues: []sentry.Issue{{Title: "no column `orders.note`", Level: "error", FirstSeenAt: Noon.Add(370 * time.Minute), EventCount: 2, UserCount: 2}}}
	s.Tools = WithEndpoints(s.Tools, FakeEndpoints{"orders": {{
		Address: "https://shop.example.com/health", Health: ops.Finding{Severity: ops.Critical, Summary: "503"}, Components: []endpoint.Component{{Name: "checkout", Severity: ops.Critical}, {Name: "search", Severity: ops.OK}},
	}}})
	for _, line := range []string{"the site is down", "checkout is broken", "is it us?", "status orders"} {
		view := Ask(t, s.Tools, Ana, line)
		first := view.Parts[0].Section
		if first == nil || first.Title != "web fails" || !strings.HasPrefix(first.Summary.String(), "customers cannot use checkout since 2026-11-22 17:40:05 UTC. Likely cause: release ccccccc") || len(first.Buttons) != 1 || first.Buttons[0].Name != "Roll back to bbbbbbb" {
			t.Errorf("%q: first section = %+v, want the failure of web, its cause and a rollback button", line, first)
		}

		short := view.FirstAnswer()
		cause := short.Parts[0].Section
		if short.Title != "Customers cannot use checkout" || !strings.HasPrefix(cause.Summary.String(), "Likely cause: release ccccccc") ||
			len(cause.Buttons) != 1 || cause.Buttons[0].Name != "Roll back to bbbbbbb" {
			t.Errorf("%q: got %s\nwant the failure as the title, then its cause and a rollback button", line, short.FormatText())
		}
	}
}

func TestStatusOfFailingAppBeginsWithTheCauseInItsDatabase(t *testing.T) {
	full, oldVersion := HealthyStatus(Orders), HealthyStatus(Orders)
	full.Connections = IncidentStatus(Orders).Connections
	oldVersion.Server.Value.Version = "13.23"
	shortLock := IncidentStatus(Orders)
	shortLock.Connections = oldVersion.Connections
	shortLock.Thresholds.BlockedCritical, shortLock.Thresholds.IdleCritical = time.Hour, time.Hour

	for name, test := range map[string]struct {
		status  postgres.Status
		isCause bool
		title   string
	}{
		"lock":             {IncidentStatus(Orders), true, "An idle transaction blocks"},
		"short lock":       {shortLock, true, "An idle transaction blocks"},
		"full connections": {full, true, "95 of 97 usable connections"},
		"down":             {DownStatus(Orders), true, "orders is down"},
		"old version":      {oldVersion, false, "Customers cannot use the application"},
		"healthy":          {HealthyStatus(Orders), false, "Customers cannot use the application"},
	} {
		tools := newHealthyBackups()
		tools.Querier = FakeServerLog{}
		tools.SetStatus(FakeStatus{"orders": test.status})
		failing := endpoint.CheckResult{Health: ops.Finding{Severity: ops.Critical, Summary: "503"}}
		view := Ask(t, WithEndpoints(tools, FakeEndpoints{"orders": {failing}}), Ana, "status orders")

		short := view.FirstAnswer().FormatText()
		if !strings.HasPrefix(short, test.title) || strings.Count(short, "Customers cannot use") != 1 {
			t.Errorf("%s: got\n%s\nwant the title %q, and the failure once", name, short, test.title)
		}
		for _, text := range []string{"found no release or migration", "Likely cause: unknown"} {
			if got := short + view.FormatText(); strings.Contains(got, text) == test.isCause {
				t.Errorf("%s: got\n%s\nwant %q only without a known cause", name, got, text)
			}
		}
	}
}
