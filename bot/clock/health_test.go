package clock

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"

	"github.com/dbbot/dbbot/bot/slack"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

const (
	pingInterval = 15 * time.Second
	pingTimeout  = 3 * time.Second
)

// lockedBuffer is a log that the program can write while the test reads it.
type lockedBuffer struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (l *lockedBuffer) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.Write(p)
}

func (l *lockedBuffer) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.String()
}

// newTestHealthMonitor returns a health monitor with a simulated connection to Slack and simulated databases.
func newTestHealthMonitor(log *lockedBuffer, state *atomic.Pointer[slack.ConnectionState], ping func(context.Context, string) error, databases ...string) *HealthMonitor {
	return &HealthMonitor{
		Log: slog.New(slog.NewTextHandler(log, nil)), SlackState: func() slack.ConnectionState { return *state.Load() }, Databases: databases, Ping: ping,
		PingInterval: pingInterval, UpGauge: prometheus.NewGaugeVec(prometheus.GaugeOpts{Name: "up"}, []string{"database"}),
	}
}

func newStatePointer(s slack.ConnectionState) *atomic.Pointer[slack.ConnectionState] {
	p := &atomic.Pointer[slack.ConnectionState]{}
	p.Store(&s)
	return p
}

func TestReadyzReportsStateOfSlackAndDatabases(t *testing.T) {
	t.Parallel()
	down := &ops.Error{Message: "nothing listens there", Cause: errors.New("dial swordfish")}
	for name, tt := range map[string]struct {
		state     slack.ConnectionState
		isPinged  bool
		err       error
		ready     bool
		wantTexts []string
	}{
		"all up":                      {slack.ConnectionState{OpenSockets: 2, WantedSockets: 2}, true, nil, true, []string{"ready", "slack: up", "orders: up"}},
		"no hello yet":                {slack.ConnectionState{WantedSockets: 2}, true, nil, false, []string{"not ready", "slack: down (no connection has said hello yet)"}},
		"Slack refuses":               {slack.ConnectionState{WantedSockets: 2, Fault: "Slack does not know the token."}, true, nil, false, []string{"slack: down (Slack does not know the token.)"}},
		"one socket of two":           {slack.ConnectionState{OpenSockets: 1, WantedSockets: 2}, true, nil, true, []string{"slack: up (1 of 2 connections are open)"}},
		"known to be down":            {slack.ConnectionState{OpenSockets: 2, WantedSockets: 2}, true, down, true, []string{"orders: down (nothing listens there)"}},
		"down for an internal reason": {slack.ConnectionState{OpenSockets: 2, WantedSockets: 2}, true, errors.New("swordfish"), true, []string{"orders: down (it did not answer)"}},
		"not pinged yet":              {slack.ConnectionState{OpenSockets: 2, WantedSockets: 2}, false, nil, false, []string{"orders: down (not looked at yet)"}},
	} {
		t.Run(name, func(t *testing.T) {
			var log lockedBuffer
			h := newTestHealthMonitor(&log, newStatePointer(tt.state), func(context.Context, string) error { return tt.err }, "orders")
			if tt.isPinged {
				h.PingDatabase(t.Context(), "orders")
				if up := testutil.ToFloat64(h.UpGauge.WithLabelValues("orders")); (up == 1) != (tt.err == nil) {
					t.Errorf("up gauge = %v, want up = %t", up, tt.err == nil)
				}
			}
			text, asJSON := fetchReadyz(t, h, tt.ready, ""), fetchReadyz(t, h, tt.ready, "application/json")
			for _, words := range tt.wantTexts {
				if !strings.Contains(text, words) {
					t.Errorf("body = %s, want %q in it", text, words)
				}
			}
			var got Readiness
			if err := json.Unmarshal([]byte(asJSON), &got); err != nil || got.Ready != tt.ready || got.Databases[0].Name != "orders" {
				t.Errorf("JSON = %s, %v, want ready = %t and the database orders", asJSON, err, tt.ready)
			}
			if strings.Contains(text+asJSON, "swordfish") {
				t.Errorf("bodies = %s and %s, want them without the cause", text, asJSON)
			}
		})
	}
}

// fetchReadyz requests /readyz, and checks the status code.
func fetchReadyz(t *testing.T, h http.Handler, ready bool, accept string) string {
	t.Helper()
	w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, "/readyz", nil)
	r.Header.Set("Accept", accept)
	h.ServeHTTP(w, r)
	if (w.Code == http.StatusOK) != ready {
		t.Errorf("status code = %d, want 200 = %t", w.Code, ready)
	}
	return w.Body.String()
}

func TestHealthPingLogsOnlyChangesBetweenUpAndDown(t *testing.T) {
	t.Parallel()
	var log lockedBuffer
	var failing error
	h := newTestHealthMonitor(&log, newStatePointer(slack.ConnectionState{}), func(context.Context, string) error { return failing }, "orders")
	for _, failing = range []error{nil, nil, errors.New("gone"), errors.New("gone"), nil} {
		h.PingDatabase(t.Context(), "orders")
	}
	if up, down := strings.Count(log.String(), "database: up"), strings.Count(log.String(), "database: down"); up != 2 || down != 1 {
		t.Errorf("got %d lines for up and %d for down, want 2 and 1:\n%s", up, down, &log)
	}
}

func TestWaitUntilReadyLogsTheReasonOnceAfterTimeout(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var log lockedBuffer
		state := newStatePointer(slack.ConnectionState{WantedSockets: 2})
		h := newTestHealthMonitor(&log, state, func(context.Context, string) error { return nil })
		done := make(chan bool)
		go func() { done <- h.WaitUntilReady(t.Context()) }()
		ops.Sleep(t.Context(), readyTimeout-time.Second)
		synctest.Wait()
		if log.String() != "" {
			t.Errorf("log before the timeout = %s, want it empty", &log)
		}
		ops.Sleep(t.Context(), time.Second)
		synctest.Wait()
		if !strings.Contains(log.String(), "not ready yet") || !strings.Contains(log.String(), "no connection has said hello yet") {
			t.Errorf("log after %s = %s, want why it is not ready", readyTimeout, &log)
		}
		state.Store(&slack.ConnectionState{OpenSockets: 1, WantedSockets: 2})
		if !<-done || !strings.Contains(log.String(), "msg=ready") || strings.Count(log.String(), "not ready yet") != 1 {
			t.Errorf("log = %s, want one line that it is not ready, then ready", &log)
		}
	})
}

func TestMonitorPingsDatabasesRepeatedlyUntilCancelled(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var pings atomic.Int32
		hang := func(ctx context.Context, _ string) error {
			pings.Add(1)
			ops.Sleep(ctx, pingTimeout)
			return context.DeadlineExceeded
		}
		var log lockedBuffer
		h := newTestHealthMonitor(&log, newStatePointer(slack.ConnectionState{OpenSockets: 2, WantedSockets: 2}), hang, "orders", "reporting")
		ctx, stop := context.WithCancel(t.Context())
		ended := make(chan struct{})
		go func() { h.MonitorDatabases(ctx); close(ended) }()
		ops.Sleep(t.Context(), pingTimeout)
		synctest.Wait()
		if now := h.CurrentReadiness(); !now.Ready || now.Databases[0].OK || now.Databases[1].OK {
			t.Errorf("readiness after %s = %+v, want ready with both databases down", pingTimeout, now)
		}
		ops.Sleep(t.Context(), pingInterval)
		synctest.Wait()
		if n := pings.Load(); n != 4 {
			t.Errorf("pings = %d, want 2 for each of 2 databases", n)
		}
		stop()
		<-ended
	})
}

// dbbot does not ping a database that suspends when idle, and is ready without it. A database that was not pinged yet does
// not count as down.
func TestSuspendedDatabaseIsNotPingedAndUnqueriedOneIsNotDown(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var pings atomic.Int32
		var log lockedBuffer
		h := newTestHealthMonitor(&log, newStatePointer(slack.ConnectionState{OpenSockets: 2, WantedSockets: 2}), func(_ context.Context, name string) error {
			pings.Add(1)
			if name != "busy" {
				t.Errorf("%s was pinged, want only busy", name)
			}
			return &ops.Error{Message: "later", Cause: postgres.ErrNotQueried}
		}, "asleep", "busy")
		h.OnlyOnRequest = map[string]bool{"asleep": true}
		ctx, stop := context.WithCancel(t.Context())
		ended := make(chan struct{})
		go func() { h.MonitorDatabases(ctx); close(ended) }()
		ops.Sleep(t.Context(), 10*time.Minute)
		synctest.Wait()
		now := h.CurrentReadiness()
		if !now.Databases[0].OK || now.Databases[1].OK || len(h.UnreachableDatabases()) > 0 || pings.Load() < 40 {
			t.Errorf("readiness = %+v, unreachable = %v, pings = %d, want only asleep OK, none unreachable, 40 pings or more",
				now, h.UnreachableDatabases(), pings.Load())
		}
		stop()
		<-ended
	})
}

func TestRefusedLoginRaisesAlarmThatDoesNotBlameTheDatabase(t *testing.T) {
	address, err := url.Parse(clustertest.NewDatabase(t))
	if err != nil {
		t.Fatal(err)
	}
	address.User = url.UserPassword(address.User.Username(), "rotated")
	_, refusal := connect.Open(t.Context(), connect.Options{URL: ops.Secret(address.String()), DisplayName: "orders"})

	n := newSchedulerFixture(t)
	h := &HealthMonitor{
		Log: n.Log, Databases: []string{"orders"}, Ping: func(context.Context, string) error { return refusal },
		UpGauge: prometheus.NewGaugeVec(prometheus.GaugeOpts{Name: "up"}, []string{"database"}),
	}
	for range minFailedPings {
		h.PingDatabase(t.Context(), "orders")
	}

	n.RaiseAlarmsOrPostStateDBOutage(t.Context(), h.UnreachableDatabases())
	if got := n.takeMessages(); !strings.HasPrefix(got, "C0ORDERS: dbbot cannot log in to orders") {
		t.Errorf("messages = %q, want that dbbot cannot log in", got)
	}
}
