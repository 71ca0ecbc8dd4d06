// Package statuspage reads the status pages of providers. It sends no token and reads each page at most once a minute. If a page does not
// answer, the caller still gets a result quickly. Start with statuspage.go.
package statuspage

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/platform/rest"
)

// PageURLs has the status page of each provider that the configuration can name.
var PageURLs = map[string]string{
	"vercel":   "https://www.vercel-status.com/api/v2/summary.json",
	"supabase": "https://status.supabase.com/api/v2/summary.json",
	"upstash":  "https://status.upstash.com/api/v2/summary.json",
	"sentry":   "https://status.sentry.io/api/v2/summary.json",
	"neon":     "https://api.status.io/1.0/status/6878fc85709daa75be6c7e3c", // the data behind neonstatus.com
}

const (
	cacheTTL       = time.Minute
	readTimeout    = 10 * time.Second // for one page, in the background
	waitTimeout    = time.Second      // for callers that answer another question
	maxIncidents   = 3                // per provider
	maxTitleLength = 120
)

type Incident struct {
	Title string
	Since time.Time // zero if the page does not say it
}

// ProviderStatus is the content of one status page.
type ProviderStatus struct {
	Provider     string
	Incidents    []Incident
	IsUnreadable bool  // the page did not answer, so the status is unknown
	ReadError    error // nil if the page is readable, or if the request is still running
}

// Reader reads status pages. It is safe for concurrent use.
type Reader struct{ pages []*page }

// New returns a Reader without connecting to the pages. Each page is a key of PageURLs or the address of another status page.
func New(pages []string) *Reader {
	reader := &Reader{}
	for _, name := range pages {
		firstLetter, others := name[:min(1, len(name))], name[min(1, len(name)):]
		p := &page{name: strings.ToUpper(firstLetter) + others, address: PageURLs[name]}
		if p.address == "" {
			host, path, _ := strings.Cut(strings.TrimPrefix(strings.TrimPrefix(name, "https://"), "http://"), "/")
			p.name, p.address = host, name
			if path == "" { // the address that people open in a browser
				p.address = strings.TrimRight(name, "/") + "/api/v2/summary.json"
			}
		}
		reader.pages = append(reader.pages, p)
	}
	return reader
}

// ReadStatusesWithShortTimeout returns the status of each page, in the order of the configuration. It does not wait for slow pages: they are
// unreadable in this result, and a later call gets their answer.
func (r *Reader) ReadStatusesWithShortTimeout(ctx context.Context) []ProviderStatus {
	ctx, cancel := context.WithTimeout(ctx, waitTimeout)
	defer cancel()
	return r.ReadAllStatuses(ctx)
}

// ReadAllStatuses is like ReadStatusesWithShortTimeout, but waits for all pages until ctx ends.
func (r *Reader) ReadAllStatuses(ctx context.Context) []ProviderStatus {
	return ops.MapParallel(r.pages, func(p *page) ProviderStatus { return p.currentStatus(ctx) })
}

type page struct {
	name, address string

	mu         sync.Mutex
	lastStatus ProviderStatus
	readAt     time.Time     // time of lastStatus
	readDone   chan struct{} // closed when the running request has ended; nil if none is running
}

func (p *page) currentStatus(ctx context.Context) ProviderStatus {
	p.mu.Lock()
	if time.Since(p.readAt) < cacheTTL {
		defer p.mu.Unlock()
		return p.lastStatus
	}
	if p.readDone == nil {
		p.readDone = make(chan struct{})
		go p.refresh(p.readDone)
	}
	reading := p.readDone
	p.mu.Unlock()
	select {
	case <-reading:
	case <-ctx.Done():
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if time.Since(p.readAt) < cacheTTL {
		return p.lastStatus
	}
	return ProviderStatus{Provider: p.name, IsUnreadable: true}
}

// refresh reads the page in the background. It continues after its caller has returned, up to readTimeout.
func (p *page) refresh(done chan struct{}) {
	defer close(done)
	ctx, cancel := context.WithTimeout(context.Background(), readTimeout)
	defer cancel()
	service := rest.Service{Name: p.name, BaseURL: p.address, Pause: func(context.Context, time.Duration) bool { return false }}
	var answer summary
	err := service.Get(ctx, "", nil, &answer)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.lastStatus, p.readAt, p.readDone = answer.toStatus(p.name), time.Now(), nil
	if err == nil && answer.Page.Name+answer.Title+answer.Result.Overall.Status == "" {
		err = &ops.Error{
			Message: "The address does not return the summary of a status page.",
			Hint:    "Use an address that ends in /api/v2/summary.json or begins with https://api.status.io/1.0/status/.",
		}
	}
	if err != nil {
		p.lastStatus = ProviderStatus{Provider: p.name, IsUnreadable: true, ReadError: err}
	}
}

// summary is the answer of a status page of any kind: Statuspage, which most providers use, incident.io, whose regions have pages of their
// own, or Status.io (https://status.io/developer-api), which Neon uses.
type summary struct {
	Page      struct{ Name rest.LenientText }
	Title     rest.LenientText `json:"page_title"`
	Status    struct{ Indicator, Description rest.LenientText }
	Incidents []struct {
		Name, Status rest.LenientText
		StartedAt    rest.LenientText `json:"started_at"`
	}
	Ongoing  []struct{ Name rest.LenientText } `json:"ongoing_incidents"`
	Subpages []struct{ Summary summary }
	Result   struct {
		Overall   struct{ Status rest.LenientText } `json:"status_overall"`
		Status    []component
		Incidents []struct {
			Name     rest.LenientText
			Opened   rest.LenientText `json:"datetime_open"`
			Messages []struct{ Details rest.LenientText }
		}
	}
}

// component is a part of a service at Status.io. Its containers have the status in each region.
type component struct {
	Name, Status rest.LenientText
	Code         int `json:"status_code"`
	Containers   []component
}

// minDegradedCode is the first code for a component that does not work correctly. Lower codes mean that it works or has announced
// maintenance.
const minDegradedCode = 300

func (s summary) toStatus(name string) ProviderStatus {
	status := ProviderStatus{Provider: name}
	if strings.Contains(name, ".") || strings.Contains(name, ":") { // its name is only its address
		if title := rest.PrintableFirstLine(string(s.Page.Name+s.Title), maxTitleLength); title != "" {
			status.Provider = title
		}
	}
	add := func(title, since rest.LenientText) {
		at, _ := time.Parse(time.RFC3339, string(since)) // without a valid time, the incident has none
		if line := rest.PrintableFirstLine(string(title), maxTitleLength); line != "" && len(status.Incidents) < maxIncidents {
			status.Incidents = append(status.Incidents, Incident{Title: line, Since: at.UTC()})
		}
	}
	for _, i := range s.Incidents {
		if !slices.Contains([]rest.LenientText{"resolved", "postmortem"}, i.Status) {
			add(i.Name, i.StartedAt)
		}
	}
	for _, i := range s.Ongoing {
		add(i.Name, "")
	}
	for _, region := range s.Subpages {
		for _, i := range region.Summary.Ongoing {
			add(region.Summary.Title+": "+i.Name, "")
		}
	}
	for _, i := range s.Result.Incidents { // the name is often only the number of a ticket
		title := i.Name
		if newest := len(i.Messages) - 1; newest >= 0 && i.Messages[newest].Details != "" {
			title = i.Messages[newest].Details
		}
		add(title, i.Opened)
	}
	for _, c := range s.Result.Status {
		if c.Code >= minDegradedCode && len(s.Result.Incidents) == 0 {
			add(c.describeProblem(), "")
		}
	}
	// Pages that have moved to incident.io, such as Supabase's, may list no incidents.
	if len(status.Incidents) == 0 && slices.Contains([]rest.LenientText{"minor", "major", "critical"}, s.Status.Indicator) {
		add(cmp.Or(s.Status.Description, "An outage without details"), "")
	}
	return status
}

// describeProblem says what is wrong with the component, and in which regions.
func (c component) describeProblem() rest.LenientText {
	var regions []string
	for _, region := range c.Containers {
		if region.Code >= minDegradedCode {
			regions = append(regions, string(region.Name))
		}
	}
	if len(regions) == 0 {
		return c.Name + ": " + c.Status
	}
	return c.Name + " in " + rest.LenientText(strings.Join(regions, ", ")) + ": " + c.Status
}
