package commands

import (
	"context"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/commands/databases"
	"github.com/dbbot/dbbot/ops/platform/statuspage"
	"github.com/dbbot/dbbot/ops/postgres"
)

type pages []statuspage.ProviderStatus

func (p pages) ReadStatusesWithShortTimeout(context.Context) []statuspage.ProviderStatus { return p }

type faultyPages struct{}

func (faultyPages) ReadStatusesWithShortTimeout(context.Context) []statuspage.ProviderStatus {
	panic("a fault of ours")
}

type ways struct{ databases.Diagnoser }

func (ways) Diagnose(_ context.Context, database string) postgres.Diagnosis {
	return postgres.Diagnosis{Target: orders}
}

// A person who asks why a database cannot be reached also sees the provider's incident.
func TestIncidentsOfProviders(t *testing.T) {
	t.Parallel()
	s, _ := deployed(t)
	s.tools.Reader = reading(ways{})
	s.tools.StatusPages = pages{{Provider: "Neon", Incidents: []statuspage.Incident{{Title: "Slow <!here> starts", Since: noon}}}, {Provider: "Vercel", IsUnreadable: true}, {Provider: "Sentry"}}
	text := asks(t, s.tools, ana, "diagnose orders").FormatText()
	for _, want := range []string{"All checks OK on our side: orders can be reached.", "Neon: warning, reports an incident: “Slow <!here> starts”, since 2026", "not known whether there is an incident at Vercel: no answer from the status page"} {
		if !strings.Contains(text, want) || strings.Contains(text, "Sentry") {
			t.Errorf("without %q: %s", want, text)
		}
	}
	s.tools.StatusPages = faultyPages{}
	if text := asks(t, s.tools, ana, "diagnose orders").FormatText(); !strings.Contains(text, "All checks OK: orders can be reached.") {
		t.Errorf("with a fault of ours: %s", text)
	}
}
