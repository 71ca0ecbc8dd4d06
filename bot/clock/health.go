package clock

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/dbbot/dbbot/bot/slack"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/status/problem"
)

const (
	readyPollInterval = 100 * time.Millisecond
	readyTimeout      = 30 * time.Second // by then, serve is ready or has logged why not
)

// HealthMonitor pings all databases. /readyz, the log and the demo show whether this process can do its work.
type HealthMonitor struct {
	Log                  *slog.Logger
	SlackState           func() slack.ConnectionState
	Databases            []string
	ChangesBlockedReason func() *ops.Error // why nothing can be changed, if the fault is in this installation; otherwise it returns nil
	OnlyOnRequest        map[string]bool   // databases that dbbot connects to only if somebody asks about them
	Ping                 func(ctx context.Context, database string) error
	PingInterval         time.Duration // a ping also keeps our connection slot at the server
	UpGauge              *prometheus.GaugeVec

	mu        sync.Mutex
	lastPings map[string]pingResult
}

type pingResult struct {
	isUp           bool
	problem        string
	hint           string // how to solve the problem
	failuresInARow int
	topic          string // of the alarm
}

// Readiness is the answer of /readyz. dbbot is ready when Slack has accepted a connection and every database was pinged. A
// database that is down does not matter: people can ask about it.
type Readiness struct {
	Ready     bool            `json:"ready"`
	Slack     ReadinessPart   `json:"slack"`
	Databases []ReadinessPart `json:"databases"`
	Changes   *ReadinessPart  `json:"changes,omitempty"` // present while nothing can be changed
}

// ReadinessPart is the state of one part of dbbot or of one database.
type ReadinessPart struct {
	Name    string `json:"name"`
	OK      bool   `json:"ok"`
	Problem string `json:"problem,omitempty"`
}

func (h *HealthMonitor) CurrentReadiness() Readiness {
	r := Readiness{Ready: true, Slack: slackReadiness(h.SlackState())}
	r.Ready = r.Slack.OK
	if h.ChangesBlockedReason != nil {
		if reason := h.ChangesBlockedReason(); reason != nil {
			r.Ready = false
			r.Changes = &ReadinessPart{Name: "changes", Problem: reason.Message}
		}
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, name := range h.Databases {
		if h.OnlyOnRequest[name] {
			r.Databases = append(r.Databases, ReadinessPart{Name: name, OK: true, Problem: "not watched: nobody asks it but people"})
			continue
		}
		result, wasPinged := h.lastPings[name]
		if !wasPinged {
			r.Ready = false
			result.problem = "not looked at yet"
		}
		r.Databases = append(r.Databases, ReadinessPart{Name: name, OK: result.isUp, Problem: result.problem})
	}
	return r
}

func slackReadiness(s slack.ConnectionState) ReadinessPart {
	part := ReadinessPart{Name: "slack", OK: s.OpenSockets > 0}
	switch {
	case s.Fault != "":
		part.Problem = s.Fault
	case !part.OK:
		part.Problem = "no connection has said hello yet"
	case s.OpenSockets < s.WantedSockets:
		part.Problem = fmt.Sprintf("%d of %d connections are open", s.OpenSockets, s.WantedSockets)
	}
	return part
}

// String formats the readiness for people, with one line for each part.
func (r Readiness) String() string {
	var b strings.Builder
	fmt.Fprintln(&b, map[bool]string{true: "ready", false: "not ready"}[r.Ready])
	parts := append([]ReadinessPart{r.Slack}, r.Databases...)
	if r.Changes != nil {
		parts = append(parts, *r.Changes)
	}
	for _, p := range parts {
		fmt.Fprintf(&b, "%s: %s", p.Name, map[bool]string{true: "up", false: "down"}[p.OK])
		if p.Problem != "" {
			fmt.Fprintf(&b, " (%s)", p.Problem)
		}
		fmt.Fprintln(&b)
	}
	return b.String()
}

// ServeHTTP answers /readyz with JSON if the client accepts it, else with text. The status is 503 while dbbot is not ready.
func (h *HealthMonitor) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	readiness := h.CurrentReadiness()
	wantsJSON := strings.Contains(r.Header.Get("Accept"), "application/json")
	if wantsJSON {
		w.Header().Set("Content-Type", "application/json")
	} else {
		w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	}
	if !readiness.Ready {
		w.WriteHeader(http.StatusServiceUnavailable)
	}
	if wantsJSON {
		_ = json.NewEncoder(w).Encode(readiness) // the client may have gone
		return
	}
	fmt.Fprint(w, readiness)
}

// MonitorDatabases pings every database regularly until ctx ends. It logs when a database goes down or comes up.
func (h *HealthMonitor) MonitorDatabases(ctx context.Context) {
	var group sync.WaitGroup
	for _, name := range h.Databases {
		if h.OnlyOnRequest[name] {
			continue
		}
		group.Go(func() {
			for ctx.Err() == nil {
				h.PingDatabase(ctx, name)
				ops.Sleep(ctx, h.PingInterval)
			}
		})
	}
	group.Wait()
}

func (h *HealthMonitor) PingDatabase(ctx context.Context, name string) {
	err := h.Ping(ctx, name)
	if ctx.Err() != nil || errors.Is(err, postgres.ErrNotQueried) {
		return // the program is stopping, or nothing was sent: neither says anything about the database
	}
	result := pingResult{isUp: err == nil, topic: findAlarmTopic(err)}
	if err != nil {
		result.problem = ops.ErrorMessage(err, "it did not answer")
	}
	if marked, ok := errors.AsType[*ops.Error](err); ok {
		result.hint = marked.Hint
	}
	h.mu.Lock()
	last, wasPinged := h.lastPings[name]
	if !result.isUp {
		result.failuresInARow = last.failuresInARow + 1
	}
	if h.lastPings == nil {
		h.lastPings = map[string]pingResult{}
	}
	h.lastPings[name] = result
	h.mu.Unlock()
	switch {
	case result.isUp && (!wasPinged || !last.isUp):
		h.UpGauge.WithLabelValues(name).Set(1)
		h.Log.Info("database: up", "database", name)
	case !result.isUp && (!wasPinged || last.isUp):
		h.UpGauge.WithLabelValues(name).Set(0)
		h.Log.Warn("database: down", "database", name, "problem", result.problem, "cause", errors.Unwrap(err))
	}
}

// WaitUntilReady logs when dbbot is ready, and after half a minute why it is not ready yet. It returns false if ctx ends first.
func (h *HealthMonitor) WaitUntilReady(ctx context.Context) bool {
	startedAt := time.Now()
	for hasWarned := false; ctx.Err() == nil; ops.Sleep(ctx, readyPollInterval) {
		readiness := h.CurrentReadiness()
		if readiness.Ready {
			h.Log.Info("ready", "after", time.Since(startedAt).Round(time.Millisecond))
			return true
		}
		if !hasWarned && time.Since(startedAt) > readyTimeout-readyPollInterval {
			hasWarned = true
			h.Log.Warn("not ready yet", "because", strings.ReplaceAll(strings.TrimSpace(readiness.String()), "\n", "; "))
		}
	}
	return false
}

// minFailedPings is the number of failed pings before an alarm, so that a restart of a few seconds causes none.
const minFailedPings = 2

// UnreachableDatabases returns an observation for each database that has not answered minFailedPings times in a row.
func (h *HealthMonitor) UnreachableDatabases() (observations []problem.Problem) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, name := range h.Databases {
		ping := h.lastPings[name]
		if ping.failuresInARow >= minFailedPings {
			observations = append(observations, problem.Problem{
				Database: name, Kind: problem.Unreachable, Summary: ping.problem, Fix: ping.hint, Topic: ping.topic,
			})
		}
	}
	return observations
}
