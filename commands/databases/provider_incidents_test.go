package databases_test

import (
	"context"
	"strings"
	"testing"

	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/commands/databases"
	"github.com/dbbot/dbbot/ops/platform/statuspage"
)

type fakeStatusPages []statuspage.ProviderStatus

func (f fakeStatusPages) ReadStatusesWithShortTimeout(context.Context) []statuspage.ProviderStatus {
	return f
}

type panickingStatusPages struct{}

func (panickingStatusPages) ReadStatusesWithShortTimeout(context.Context) []statuspage.ProviderStatus {
	panic("a fault of ours")
}

func diagnotools(pages databases.StatusPageReader) Tools {
	return fakeDiagnoser{"orders": {Target: Orders}}.tools(pages)
}

// A person who asks why a database cannot be reached also sees the provider's incident.
func TestDiagnoseShowsProviderIncidents(t *testing.T) {
	t.Parallel()
	tools := diagnotools(fakeStatusPages{{Provider: "Neon", Incidents: []statuspage.Incident{{Title: "Slow <!here> starts", Since: Noon}}}, {Provider: "Vercel", IsUnreadable: true}, {Provider: "Sentry"}})
	text := Ask(t, tools, Ana, "diagnose orders").FormatText()
	for _, want := range []string{"dbbot can connect to orders. Neon reports an incident.", "Neon: warning, reports an incident: “Slow <!here> starts”, since 2026", "not known whether there is an incident at Vercel: no answer from the status page"} {
		if !strings.Contains(text, want) || strings.Contains(text, "Sentry") {
			t.Errorf("want %q and nothing about Sentry, got %s", want, text)
		}
	}
	tools = diagnotools(panickingStatusPages{})
	if text := Ask(t, tools, Ana, "diagnose orders").FormatText(); !strings.Contains(text, "dbbot can connect to orders.") {
		t.Errorf("after a panic in the status pages: got %s\nwant the diagnosis", text)
	}
}
