package emulator

import (
	"cmp"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/dbbot/dbbot/ops/lazyregexp"
)

// Sentry emulates Sentry's API with one organisation and one project. Set the exported fields before the first request.
type Sentry struct {
	Token        string
	Organization string
	Project      string

	apiServer
	issues []Issue // the newest first
}

type Issue struct {
	ID, Title, Culprit, Level string
	Value                     string    // the whole message; the title has only its first line (github.com/tpmjs/tpmjs/issues/104)
	Environment               string    // default: production
	FirstSeenAt               time.Time // in Environment
	LastSeenAt                time.Time // default: FirstSeenAt
	SeenInPreviewAt           time.Time // before it happened in Environment; zero if it did not
	EventCount, UserCount     int
}

// AddIssues adds issues, the oldest first.
func (s *Sentry) AddIssues(issues ...Issue) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, i := range issues {
		s.issues = append([]Issue{i}, s.issues...)
	}
}

// RepeatIssues records that the issues with these ids have happened again.
func (s *Sentry) RepeatIssues(at time.Time, ids ...string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for n, i := range s.issues {
		if slices.Contains(ids, i.ID) {
			s.issues[n].LastSeenAt = at
		}
	}
}

// agePattern matches a search for the age of issues: -24h finds younger issues, +24h older ones.
var agePattern = lazyregexp.New(`^age:([-+])(\d+)([mhd])$`)

// ServeHTTP answers one operation of Sentry's API: https://docs.sentry.io/api/events/list-an-organizations-issues/
func (s *Sentry) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	s.serveRoutes(w, r, sentryFault, func(r *http.Request) (int, any) {
		if r.Header.Get("Authorization") != "Bearer "+s.Token {
			return http.StatusUnauthorized, sentryFault("", "Invalid token")
		}
		return 0, nil
	}, map[string]operation{"GET /api/0/organizations/" + s.Organization + "/issues/": s.listIssues})
}

// sentryFault has the form of getsentry/sentry, src/sentry/api/exceptions.py.
func sentryFault(_, message string) any { return map[string]string{"detail": message} }

// listIssues refuses environments without any event (getsentry/sentry, src/sentry/api/helpers/environments.py).
func (s *Sentry) listIssues(r *http.Request) (int, any) {
	query := r.URL.Query()
	environments := query["environment"]
	isUnknown := func(name string) bool {
		return !slices.ContainsFunc(s.issues, func(i Issue) bool { return i.environment() == name })
	}
	switch {
	case slices.ContainsFunc(environments, isUnknown):
		return http.StatusNotFound, sentryFault("", "The requested resource does not exist")
	case query.Get("project") != "": // Sentry accepts a slug here only since June 2026 (github.com/getsentry/sentry/pull/117446)
		return http.StatusBadRequest, sentryFault("", "Invalid project parameter. Values must be numbers.")
	case !strings.Contains(query.Get("query"), `project:"`+s.Project+`"`):
		return http.StatusBadRequest, sentryFault("", "Invalid query. Project(s) do not exist or are not actively selected.")
	}
	list, limit := []any{}, 100
	if n, err := strconv.Atoi(query.Get("limit")); err == nil {
		limit = min(n, limit)
	}
	for _, i := range s.issues {
		if len(environments) > 0 && !slices.Contains(environments, i.environment()) {
			continue
		}
		if len(environments) == 0 && !i.SeenInPreviewAt.IsZero() { // times count from all environments (src/sentry/search/snuba/backend.py)
			i.FirstSeenAt = i.SeenInPreviewAt
		}
		matches, isSupported := i.matchesSearch(query.Get("query"))
		if !isSupported {
			return http.StatusBadRequest, sentryFault("", "Error parsing search query")
		}
		if matches && len(list) < limit {
			list = append(list, map[string]any{
				"id": "1", "shortId": i.ID, "title": i.Title, "culprit": i.Culprit, "level": cmp.Or(i.Level, "error"), "status": "unresolved",
				"permalink": "https://sentry.example/issues/1/", "firstSeen": i.FirstSeenAt.UTC().Format(time.RFC3339),
				"lastSeen": cmp.Or(i.LastSeenAt, i.FirstSeenAt).UTC().Format(time.RFC3339),
				"count":    strconv.Itoa(i.EventCount), "userCount": i.UserCount,
				"metadata": map[string]any{"value": cmp.Or(i.Value, UnrequestedSecret)},
				"project":  map[string]any{"id": "2", "slug": s.Project, "name": s.Project},
			})
		}
	}
	return http.StatusOK, list
}

func (i Issue) environment() string { return cmp.Or(i.Environment, "production") }

func (i Issue) matchesSearch(search string) (matches, isSupported bool) {
	matches = true
	for _, word := range strings.Fields(search) {
		parts := agePattern.FindStringSubmatch(word)
		if word != "is:unresolved" && !strings.HasPrefix(word, "project:") && parts == nil {
			return false, false
		}
		if parts != nil {
			n, _ := strconv.Atoi(parts[2]) // the pattern allows only digits
			age := time.Duration(n) * map[string]time.Duration{"m": time.Minute, "h": time.Hour, "d": 24 * time.Hour}[parts[3]]
			matches = matches && (time.Since(i.FirstSeenAt) < age) == (parts[1] == "-")
		}
	}
	return matches, true
}
