// Package workspace is a Slack workspace on localhost with Web API, Socket Mode, response URLs, views, events and a web
// page. All its state is in memory. Developers run and test real apps with it, so it is as strict as Slack: it refuses
// what Slack refuses, with the same error code. `workspace --coverage` lists what it cannot do.
//
// An app needs only the base URL of the Web API, http://HOST/api/. The API returns all other URLs. People use the page
// at /. Tests inject faults and read the state over HTTP at /control/ (GET /control/ explains the paths), or with the
// methods of Server in the same process.
//
// The package and its Block Kit validator share no code with the rest of dbbot or with a Slack library, because shared
// code would hide shared mistakes.
//
// Read this file first, then api.go and methods.go.
package workspace

import (
	"cmp"
	"net/http"
	"strings"
	"sync"
	"time"
)

// Server is a running workspace. Its methods can be called concurrently.
type Server struct {
	cfg     Config
	handler http.Handler

	mu                 sync.Mutex // guards the following fields and all state that they lead to
	clockOffset        time.Duration
	lastTS             time.Time
	closed             bool
	idCounter          int
	maskedTokens       map[string]bool // all tokens, which the log must not contain
	people             orderedMap[Person]
	usergroups         []*Usergroup
	channels           orderedMap[channel]
	apps               []*app
	socketTickets      map[string]*socketTicket
	triggers           map[string]*trigger
	recentTriggers     ring[*trigger]
	responseURLs       map[string]*responseURL
	recentResponseURLs ring[*responseURL]
	views              map[string]*view
	modalStacks        map[viewOwner][]*view
	homeTabs           map[viewOwner]*view
	files              fileStore
	envelopes          ring[*envelope]
	envelopesByID      map[string]*envelope
	calls              ring[Call]
	notices            ring[Notice]
	allowanceFullAt    map[rateLimitKey]time.Time
	callFaults         []*CallFault
	pageHub            pageHub
	counts             Counts

	background sync.WaitGroup // counts the goroutines of the sockets
	stop       chan struct{}
}

// Counts counts events that have no entry in a log.
type Counts struct {
	UnknownAcks   int `json:"unknown_acks"`   // acks for envelopes that were never sent or are no longer stored
	DuplicateAcks int `json:"duplicate_acks"` // second acks for one envelope
	LateAcks      int `json:"late_acks"`      // acks after the deadline
	OversizeAcks  int `json:"oversize_acks"`  // dropped acks, of 20,480 bytes or more
	BadFrames     int `json:"bad_frames"`     // frames without valid JSON
	Connects      int `json:"connects"`       // successful calls of apps.connections.open
	Opened        int `json:"opened"`         // sockets that received their hello
}

// New creates a workspace without any I/O. Callers serve its Handler, and call Close at the end.
func New(cfg Config) *Server {
	cfg.Periods = cfg.Periods.withDefaults()
	cfg.Limits = cfg.Limits.withDefaults()
	if cfg.Now == nil {
		cfg.Now = time.Now
	}
	cfg.Team.Domain = cmp.Or(cfg.Team.Domain, strings.ReplaceAll(strings.ToLower(cfg.Team.Name), " ", "-"))
	s := &Server{
		cfg:             cfg,
		maskedTokens:    map[string]bool{},
		people:          orderedMap[Person]{byID: map[string]*Person{}},
		usergroups:      []*Usergroup{},
		channels:        orderedMap[channel]{byID: map[string]*channel{}},
		socketTickets:   map[string]*socketTicket{},
		triggers:        map[string]*trigger{},
		responseURLs:    map[string]*responseURL{},
		views:           map[string]*view{},
		modalStacks:     map[viewOwner][]*view{},
		homeTabs:        map[viewOwner]*view{},
		files:           fileStore{byID: map[string]*file{}, pendingUploads: map[string]*file{}},
		envelopes:       ring[*envelope]{max: cfg.Limits.History},
		envelopesByID:   map[string]*envelope{},
		calls:           ring[Call]{max: cfg.Limits.History},
		notices:         ring[Notice]{max: cfg.Limits.History},
		allowanceFullAt: map[rateLimitKey]time.Time{},
		stop:            make(chan struct{}),
	}
	s.envelopes.onEvict = func(e *envelope) { delete(s.envelopesByID, e.ID) }
	s.recentResponseURLs = ring[*responseURL]{max: maxResponseURLs, onEvict: func(u *responseURL) { delete(s.responseURLs, u.id) }}
	s.recentTriggers = ring[*trigger]{max: maxTriggers, onEvict: func(t *trigger) { delete(s.triggers, t.id) }}
	s.pageHub = pageHub{streams: map[*pageStream]bool{}, recentEvents: ring[pageEvent]{max: maxRecentEvents}}
	s.createSeedState()
	s.handler = s.newRouter()
	return s
}

// Handler serves the Web API, sockets, response URLs, files, the page and /control/.
func (s *Server) Handler() http.Handler { return s.handler }

// Close ends all sockets and streams without a close frame, and waits for them. It can be called twice.
func (s *Server) Close() {
	s.mu.Lock()
	if !s.closed {
		s.closed = true
		close(s.stop)
		for _, a := range s.apps {
			for _, socket := range a.sockets {
				socket.kill()
			}
		}
	}
	s.mu.Unlock()
	s.background.Wait()
}

func (s *Server) newRouter() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("/api/{method}", s.serveAPI)
	mux.HandleFunc("GET /link/", s.serveSocket)
	mux.HandleFunc("POST /hooks/{id}", s.serveResponseURL)
	mux.HandleFunc("POST /upload/{id}", s.serveUpload)
	s.addPageRoutes(mux)
	s.addControlRoutes(mux)
	return http.NewCrossOriginProtection().Handler(mux) // other websites must not send commands to a workspace on localhost
}

// runLocked runs f with mu held. It returns the refusal with which f panicked, if any. It also unlocks mu if f panics
// for another reason, so that one mistake does not stop the whole workspace.
func (s *Server) runLocked(f func()) (err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	defer recoverRefusal(&err)
	f()
	return nil
}

// now returns the workspace's time, which tests can move forward. Callers hold mu.
func (s *Server) now() time.Time { return s.cfg.Now().Add(s.clockOffset) }

// runAfter runs f with mu held after d, unless the workspace is closed by then.
func (s *Server) runAfter(d time.Duration, f func()) *time.Timer {
	return time.AfterFunc(d, func() {
		_ = s.runLocked(func() {
			if !s.closed {
				f()
			}
		})
	})
}
