// Package sentry reads the new errors of an application. Start with sentry.go.
//
// Its tests are in ops/platform.
package sentry

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/platform/rest"
)

// DefaultURL is the API for most organisations. Organisations with data in Europe use https://de.sentry.io.
const DefaultURL = "https://us.sentry.io"

type Config struct {
	URL          string     // default: DefaultURL
	Token        ops.Secret // token of an internal integration with event:read
	Organization string     // slug
	Project      string     // slug
	Environments []string   // environments whose errors count; nil means the names that Next.js and Vercel use for production

	TokenVariable string // for advice; default: SENTRY_AUTH_TOKEN
}

// Project is a project at Sentry. It is safe for concurrent use.
type Project struct {
	service      rest.Service
	issuesPath   string
	searchFilter string   // selects the project
	environments []string // empty for all
	known        atomic.Pointer[knownEnvironments]
}

// New returns the project without connecting to Sentry.
func New(c Config) *Project {
	if c.Environments == nil {
		c.Environments = []string{"production", "vercel-production"}
	}
	// The project is part of the search, because older servers accept no slug as a separate parameter.
	filter := `project:"` + strings.NewReplacer(`\`, `\\`, `"`, `\"`).Replace(c.Project) + `"`
	service := rest.Service{
		Name: "Sentry", BaseURL: strings.TrimRight(cmp.Or(c.URL, DefaultURL), "/"), Token: c.Token,
		TokenHint: "The token needs event:read for the organization that owns the project.",
		TokenSource: ops.TokenSource{
			Variable: cmp.Or(c.TokenVariable, "SENTRY_AUTH_TOKEN"),
			Origin:   "Create it in an internal integration with event:read.",
		},
	}
	issuesPath := "/api/0/organizations/" + url.PathEscape(c.Organization) + "/issues/"
	return &Project{service: service, issuesPath: issuesPath, searchFilter: filter, environments: c.Environments}
}

const (
	maxListedIssues  = 25  // in an answer
	maxCountedIssues = 100 // Sentry's limit for one answer
	maxTitleLength   = 160
)

// Issue is an error of the application, which may have happened many times.
type Issue struct {
	ID          string // as in Sentry's messages: WEB-1A
	Title       string
	Culprit     string // where in the code it happened
	Level       string // fatal, error, warning, info
	FirstSeenAt time.Time
	LastSeenAt  time.Time // zero if unknown
	EventCount  int
	UserCount   int
}

// ListNewIssues returns the issues that first happened within the last period, the newest first. previousCount is the number of new issues
// in the period before, or -1 if unknown. The period is rounded up to minutes.
func (p *Project) ListNewIssues(ctx context.Context, period time.Duration) (issues []Issue, previousCount int, err error) {
	issues, err = p.searchIssues(ctx, "age:-"+formatSearchAge(period), maxListedIssues)
	if err != nil {
		return nil, -1, err
	}
	previous, err := p.searchIssues(ctx, "age:-"+formatSearchAge(2*period)+" age:+"+formatSearchAge(period), maxCountedIssues)
	if err != nil {
		return issues, -1, nil
	}
	return issues, len(previous), nil
}

// formatSearchAge returns a period in the form of Sentry's search: 24h, 90m.
func formatSearchAge(d time.Duration) string {
	if d%time.Hour == 0 {
		return fmt.Sprintf("%dh", d/time.Hour)
	}
	return fmt.Sprintf("%dm", max(1, (d+time.Minute-1)/time.Minute))
}

// knownEnvironments are the configured environments that exist at Sentry.
type knownEnvironments struct {
	names  []string
	readAt time.Time
}

// environmentsTTL is short enough to notice that a new application has had its first error.
const environmentsTTL = 10 * time.Minute

// findKnownEnvironments searches each environment alone, because Sentry creates an environment with its first event, and refuses a search that
// names another one (github.com/getsentry/sentry, src/sentry/api/helpers/environments.py).
func (p *Project) findKnownEnvironments(ctx context.Context) (names []string, _ error) {
	if known := p.known.Load(); known != nil && time.Since(known.readAt) < environmentsTTL {
		return known.names, nil
	}
	for _, name := range p.environments {
		err := p.service.Get(ctx, p.issuesPath, url.Values{"query": {p.searchFilter}, "limit": {"1"}, "environment": {name}}, new([]struct{}))
		if err == nil {
			names = append(names, name)
		} else if rest.RefusalStatus(err) != http.StatusNotFound {
			return nil, err
		}
	}
	if len(names) == 0 { // nothing has happened yet, or the organization is wrong
		return nil, p.service.Get(ctx, p.issuesPath, url.Values{"query": {p.searchFilter}, "limit": {"1"}}, new([]struct{}))
	}
	p.known.Store(&knownEnvironments{names, time.Now()})
	return names, nil
}

// searchIssues sends the environments as a parameter. Only then, an age counts from the first event in these environments, and not from one in
// a preview (github.com/getsentry/sentry, src/sentry/search/snuba/backend.py).
func (p *Project) searchIssues(ctx context.Context, ageFilter string, limit int) ([]Issue, error) {
	environments, err := p.findKnownEnvironments(ctx)
	if err != nil || len(environments) == 0 && len(p.environments) > 0 {
		return nil, err
	}
	var answer []struct {
		ShortID, Title, Culprit, Level, Count rest.LenientText
		FirstSeen, LastSeen                   rest.LenientText
		UserCount                             float64
		Metadata                              struct{ Value rest.LenientText }
	}
	query := url.Values{
		"query": {"is:unresolved " + p.searchFilter + " " + ageFilter}, "sort": {"new"}, "limit": {strconv.Itoa(limit)}, "environment": environments,
	}
	if err := p.service.Get(ctx, p.issuesPath, query, &answer); err != nil {
		return nil, err
	}
	issues := make([]Issue, 0, len(answer))
	for _, a := range answer {
		firstSeenAt, _ := time.Parse(time.RFC3339, string(a.FirstSeen)) // without a valid time, the issue has none
		lastSeenAt, _ := time.Parse(time.RFC3339, string(a.LastSeen))   // likewise
		count, _ := strconv.Atoi(string(a.Count))                       // Sentry sends it as a string
		title := a.Title
		if strings.HasSuffix(strings.TrimSpace(string(title)), ":") { // the lines after the title say what is wrong
			title += "\n" + a.Metadata.Value
		}
		issues = append(issues, Issue{
			ID:          rest.PrintableFirstLine(string(a.ShortID), maxTitleLength),
			Title:       rest.PrintableFirstLine(string(title), maxTitleLength),
			Culprit:     rest.PrintableFirstLine(string(a.Culprit), maxTitleLength),
			Level:       rest.PrintableFirstLine(string(a.Level), maxTitleLength),
			LastSeenAt:  lastSeenAt.UTC(),
			FirstSeenAt: firstSeenAt.UTC(), EventCount: count, UserCount: int(min(a.UserCount, math.MaxInt32)),
		})
	}
	return issues, nil
}
