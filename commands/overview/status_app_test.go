package overview_test

import (
	"strings"
	"testing"
	"time"

	. "github.com/dbbot/dbbot/commands/commandtest"
	. "github.com/dbbot/dbbot/commands/wiredtest"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/endpoint"
	"github.com/dbbot/dbbot/ops/platform/sentry"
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
