package emulator

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"time"
)

// StatusPage emulates the status page of a provider, in the formats of all services for status pages.
type StatusPage struct {
	Name           string
	OmitsIncidents bool // the page shows an outage only in its overall status or its components

	mu           sync.Mutex
	outages      []Outage
	requestCount int
	resumed      chan struct{} // requests wait until this channel is closed; nil if they do not wait
}

type Outage struct {
	Name  string
	Since time.Time
}

func (s *StatusPage) SetOutages(outages ...Outage) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.outages = outages
}

func (s *StatusPage) CountRequests() int { s.mu.Lock(); defer s.mu.Unlock(); return s.requestCount }

func (s *StatusPage) Hang() (resume func()) {
	resumed := make(chan struct{})
	s.mu.Lock()
	defer s.mu.Unlock()
	s.resumed = resumed
	return func() { close(resumed) }
}

// ServeHTTP answers in the format of Statuspage at /api/v2/summary.json (https://support.atlassian.com/statuspage), of incident.io with a
// page for each region at /api/v1/summary, and of Status.io below /1.0/status/ (https://status.io/developer-api). It refuses requests with
// a token.
func (s *StatusPage) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	s.mu.Lock()
	s.requestCount++
	resumed, outages := s.resumed, s.outages
	s.mu.Unlock()
	if resumed != nil {
		select {
		case <-resumed:
		case <-r.Context().Done():
			return
		}
	}
	var answer map[string]any
	switch {
	case r.Header.Get("Authorization") != "":
		http.Error(w, "a status page is no place for a token", http.StatusBadRequest)
		return
	case r.URL.Path == "/api/v2/summary.json":
		answer = s.statuspageSummary(outages)
	case r.URL.Path == "/api/v1/summary":
		answer = s.incidentIOSummary(outages)
	case strings.HasPrefix(r.URL.Path, "/1.0/status/"):
		answer = s.statusIOSummary(outages)
	default:
		http.NotFound(w, r)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(answer) // the client may have closed the connection
}

func (s *StatusPage) statuspageSummary(outages []Outage) map[string]any {
	incidents := []any{}
	overall := map[string]any{"indicator": "none", "description": "All Systems Operational"}
	for _, o := range outages {
		overall = map[string]any{"indicator": "major", "description": "Partial System Outage"}
		if s.OmitsIncidents {
			continue
		}
		incidents = append(incidents, map[string]any{
			"id": "i1", "name": o.Name, "status": "investigating", "impact": "major",
			"started_at": o.Since.UTC().Format(time.RFC3339), "shortlink": "https://stspg.example/i1",
		})
	}
	return map[string]any{
		"page": map[string]any{"id": "p1", "name": s.Name}, "status": overall,
		"components": []any{}, "incidents": incidents, "scheduled_maintenances": []any{},
	}
}

func (s *StatusPage) incidentIOSummary(outages []Outage) map[string]any {
	incidents := []any{}
	for _, o := range outages {
		incidents = append(incidents, map[string]any{
			"id": "i1", "name": o.Name, "status": "investigating", "url": "https://neonstatus.example/i1",
		})
	}
	region := map[string]any{
		"page_title": "Frankfurt", "ongoing_incidents": incidents, "in_progress_maintenances": []any{}, "scheduled_maintenances": []any{},
	}
	return map[string]any{"page_title": s.Name, "subpages": []any{map[string]any{"subpage": "aws-europe-frankfurt", "summary": region}}}
}

func (s *StatusPage) statusIOSummary(outages []Outage) map[string]any {
	incidents := []any{}
	overall, code := "Operational", 100
	for i, o := range outages {
		overall, code = "Partial Service Disruption", 400
		since := o.Since.UTC().Format(time.RFC3339)
		message := map[string]any{"details": o.Name, "state": 100, "status": code, "datetime": since}
		incidents = append(incidents, map[string]any{
			"_id": "i1", "name": fmt.Sprintf("ES-%d", i+1), "datetime_open": since, "messages": []any{message},
		})
	}
	if s.OmitsIncidents {
		incidents = []any{}
	}
	component := func(name string, containers ...any) any {
		return map[string]any{"id": "c1", "name": name, "status": overall, "status_code": code, "containers": containers}
	}
	return map[string]any{"result": map[string]any{
		"status_overall": map[string]any{"status": overall, "status_code": code},
		"status":         []any{component("Database Connectivity", component("AWS eu-central-1"))},
		"incidents":      incidents, "maintenance": map[string]any{"active": []any{}, "upcoming": []any{}},
	}}
}
