package statuspage

import (
	"context"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops/testkit/emulator"
)

func TestStatusPageIncidentsAreReadAndCached(t *testing.T) {
	t.Parallel()
	noon := time.Date(2026, 12, 19, 12, 0, 0, 0, time.UTC)
	page := &emulator.StatusPage{Name: "Neon"}
	page.SetOutages(emulator.Outage{Name: "Slow starts in eu-central-1\n<!channel>", Since: noon})
	server := httptest.NewServer(page)
	defer server.Close()
	reader := New([]string{server.URL + "/", server.URL + "/api/v1/summary", server.URL + "/nothing"})
	for range 3 { // only the first call sends a request
		statuses := reader.ReadStatusesWithShortTimeout(t.Context())
		if len(statuses) != 3 || statuses[0].Provider != "Neon" || len(statuses[0].Incidents) != 1 || statuses[0].Incidents[0] != (Incident{
			Title: "Slow starts in eu-central-1", Since: noon,
		}) {
			t.Fatalf("statuses = %+v, want 3, the first with Neon's incident", statuses)
		}
		if own := statuses[1]; own.Provider != "Neon" || len(own.Incidents) != 1 || own.IsUnreadable || !statuses[2].IsUnreadable ||
			statuses[2].ReadError == nil {
			t.Errorf("statuses = %+v, want the second with an incident and the third unreadable", statuses)
		}
	}
	if page.CountRequests() != 3 {
		t.Errorf("requests = %d, want 3", page.CountRequests())
	}
}

// The incidents on Neon's page have the number of a ticket as their name. Sometimes the page only marks components.
func TestStatusIOIncidentsAndComponentsAreParsed(t *testing.T) {
	t.Parallel()
	noon := time.Date(2026, 12, 19, 12, 0, 0, 0, time.UTC)
	for want, page := range map[string]*emulator.StatusPage{
		"":                      {},
		"Computes do not start": {},
		"Database Connectivity in AWS eu-central-1: Partial Service Disruption": {OmitsIncidents: true},
	} {
		if want != "" {
			page.SetOutages(emulator.Outage{Name: "Computes do not start", Since: noon})
		}
		server := httptest.NewServer(page)
		defer server.Close()
		got := New([]string{server.URL + "/1.0/status/x"}).ReadAllStatuses(t.Context())[0]
		if got.IsUnreadable || (len(got.Incidents) == 1) != (want != "") || want != "" && got.Incidents[0].Title != want {
			t.Errorf("status = %+v, want the incident %q", got, want)
		}
	}
}

// The first caller does not wait for a page that hangs. The next caller gets its answer.
func TestHangingStatusPageDoesNotBlockCaller(t *testing.T) {
	t.Parallel()
	page := &emulator.StatusPage{Name: "Vercel"}
	resume := page.Hang()
	server := httptest.NewServer(page)
	defer server.Close()
	reader := New([]string{server.URL + "/api/v2/summary.json"})
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if statuses := reader.ReadStatusesWithShortTimeout(ctx); !statuses[0].IsUnreadable || !strings.HasPrefix(statuses[0].Provider, "127.0.0.1") {
		t.Errorf("statuses = %+v, want unreadable, named after the host", statuses)
	}
	resume()
	if statuses := reader.ReadStatusesWithShortTimeout(t.Context()); statuses[0].IsUnreadable || statuses[0].Provider != "Vercel" ||
		page.CountRequests() != 1 {
		t.Errorf("statuses = %+v after %d requests, want Vercel's after 1", statuses, page.CountRequests())
	}
}

// Without configured pages, the Reader sends no requests.
func TestOnlyConfiguredStatusPagesAreRead(t *testing.T) {
	t.Parallel()
	if statuses := New(nil).ReadStatusesWithShortTimeout(t.Context()); len(statuses) != 0 {
		t.Errorf("statuses = %+v, want none", statuses)
	}
	for name, address := range PageURLs {
		if reader := New([]string{name}); reader.pages[0].address != address || !strings.EqualFold(reader.pages[0].name, name) {
			t.Errorf("page = %+v, want %s at %s", reader.pages[0], name, address)
		}
	}
}

// An answer that is not a status page does not mean that the provider has no problems.
func TestNonStatusPageAnswerIsUnreadable(t *testing.T) {
	t.Parallel()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write([]byte(`{"ok": true}`)) }))
	defer server.Close()
	if statuses := New([]string{server.URL}).ReadAllStatuses(t.Context()); !statuses[0].IsUnreadable ||
		!strings.Contains(statuses[0].ReadError.Error(), "does not return the summary of a status page") {
		t.Errorf("statuses = %+v, want unreadable because it is no status page", statuses)
	}
}

func TestOverallStatusCountsOnlyIfPageListsNoIncident(t *testing.T) {
	t.Parallel()
	for want, page := range map[string]*emulator.StatusPage{
		"":                      {Name: "Supabase"},
		"Logins fail":           {Name: "Supabase"},
		"Partial System Outage": {Name: "Supabase", OmitsIncidents: true},
	} {
		if want != "" {
			page.SetOutages(emulator.Outage{Name: "Logins fail"})
		}
		server := httptest.NewServer(page)
		got := New([]string{server.URL + "/api/v2/summary.json"}).ReadAllStatuses(t.Context())[0]
		server.Close()

		titles := ""
		for _, incident := range got.Incidents {
			titles += incident.Title
		}
		if got.IsUnreadable || titles != want {
			t.Errorf("got %+v, want the incident %q", got, want)
		}
	}
}
