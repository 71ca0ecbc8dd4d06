package commands

import (
	"context"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/commands/databases"
	"github.com/dbbot/dbbot/ops/platform/statuspage"
	"github.com/dbbot/dbbot/ops/postgres"
)

type fakeStatusPages []statuspage.ProviderStatus

func (p fakeStatusPages) ReadStatusesWithShortTimeout(context.Context) []statuspage.ProviderStatus {
	return p
}

type panickingStatusPages struct{}

func (panickingStatusPages) ReadStatusesWithShortTimeout(context.Context) []statuspage.ProviderStatus {
	panic("a fault of ours")
}

type emptyDiagnoser struct{ databases.Diagnoser }

func (emptyDiagnoser) Diagnose(_ context.Context, database string) postgres.Diagnosis {
	return postgres.Diagnosis{Target: orders}
}

// A person who asks why a database cannot be reached also sees the provider's incident.
func TestDiagnoseShowsProviderIncidents(t *testing.T) {
	t.Parallel()
	s, _ := newAppFixture(t)
	s.tools.Reader = fakeReader(emptyDiagnoser{})
	s.tools.StatusPages = fakeStatusPages{{Provider: "Neon", Incidents: []statuspage.Incident{{Title: "Slow <!here> starts", Since: noon}}}, {Provider: "Vercel", IsUnreadable: true}, {Provider: "Sentry"}}
	text := ask(t, s.tools, ana, "diagnose orders").FormatText()
	for _, want := range []string{"All checks OK on our side: orders can be reached.", "Neon: warning, reports an incident: “Slow <!here> starts”, since 2026", "not known whether there is an incident at Vercel: no answer from the status page"} {
		if !strings.Contains(text, want) || strings.Contains(text, "Sentry") {
			t.Errorf("want %q and nothing about Sentry, got %s", want, text)
		}
	}
	s.tools.StatusPages = panickingStatusPages{}
	if text := ask(t, s.tools, ana, "diagnose orders").FormatText(); !strings.Contains(text, "All checks OK: orders can be reached.") {
		t.Errorf("after a panic in the status pages: got %s\nwant the diagnosis", text)
	}
}
