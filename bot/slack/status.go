package slack

import (
	"cmp"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/dbbot/dbbot/ops"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
)

// ConnectionState describes the connection to Slack now, for /db ping, /readyz and the log.
type ConnectionState struct {
	OpenSockets   int // sockets after Slack's hello; for a few seconds more than WantedSockets, while one is replaced
	WantedSockets int
	Team          string
	BotUser       string
	AppID         string // empty until the first hello
	// Connections is how many connections Slack counted at the last hello. ForeignConnections of them do not belong to this process:
	// another program or another instance uses the same app-level token and gets some of the commands.
	Connections        int
	ForeignConnections int
	LastHelloAt        time.Time
	Fault              string    // one sentence; empty if all wanted sockets are open
	Since              time.Time // when the fault began or ended
	GrantedScopes      []string  // scopes of the bot token, from Slack's last response
}

// clientStatus is the data that the parts of a Client share.
type clientStatus struct {
	mu            sync.Mutex
	wantedSockets int
	sockets       []*socket
	socketEnds    []time.Time // when sockets ended, within maxCountLag
	identity      Identity
	state         ConnectionState // without the fields that ConnectionState() computes
}

func (c *clientStatus) addSocket(x *socket) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.sockets = append(c.sockets, x)
}

func (c *clientStatus) removeSocket(x *socket) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.sockets = slices.DeleteFunc(c.sockets, func(y *socket) bool { return y == x })
	c.socketEnds = append(c.socketEnds, time.Now())
}

// maxCountLag is how long Slack may still count a socket after its end.
const maxCountLag = 30 * time.Second

// countRecentlyClosedSockets returns how many ended sockets Slack may still count.
func (c *clientStatus) countRecentlyClosedSockets() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.socketEnds = slices.DeleteFunc(c.socketEnds, func(endedAt time.Time) bool { return time.Since(endedAt) > maxCountLag })
	return len(c.socketEnds)
}

func (c *clientStatus) allSockets() []*socket {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.sockets)
}

func (c *clientStatus) countOpenSockets() (n int) {
	for _, x := range c.allSockets() {
		if x.isLive() {
			n++
		}
	}
	return n
}

func (c *clientStatus) appID() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.state.AppID
}

// setFault replaces the text of the fault, but keeps the time of the first one.
func (c *clientStatus) setFault(err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.state.Fault == "" {
		c.state.Since = time.Now()
	}
	c.state.Fault = ops.Redact(err.Error())
}

// recordHello stores the data of a hello. If all wanted sockets are open, the fault is over.
func (c *clientStatus) recordHello(e envelope, foreignConnections int) {
	open := c.countOpenSockets()
	c.mu.Lock()
	defer c.mu.Unlock()
	c.state.AppID = cmp.Or(e.App.ID, c.state.AppID)
	c.state.Connections, c.state.ForeignConnections = e.ConnectionCount, foreignConnections
	c.state.LastHelloAt = time.Now()
	if open >= c.wantedSockets && (c.state.Fault != "" || c.state.Since.IsZero()) {
		c.state.Fault, c.state.Since = "", time.Now()
	}
}

// recordScopes stores the scopes of the bot token, which Slack sends with every response. It ignores the one method that uses the app-level
// token.
func (c *clientStatus) recordScopes(method string, header http.Header) {
	scopes := splitScopes(header.Get("X-OAuth-Scopes"))
	if len(scopes) == 0 || method == openConnectionMethod {
		return
	}
	slices.Sort(scopes)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.state.GrantedScopes = scopes
}

// splitScopes splits Slack's list of scopes, which has commas and sometimes blanks between them.
func splitScopes(scopes string) []string {
	return strings.FieldsFunc(scopes, func(r rune) bool { return r == ',' || r == ' ' })
}

// ConnectionState does not ask Slack.
func (c *Client) ConnectionState() ConnectionState {
	open := c.status.countOpenSockets()
	s := &c.status
	s.mu.Lock()
	defer s.mu.Unlock()
	state := s.state
	state.OpenSockets, state.WantedSockets, state.Team, state.BotUser = open, s.wantedSockets, s.identity.Team, s.identity.BotUser
	state.GrantedScopes = slices.Clone(state.GrantedScopes)
	return state
}

// handleHello marks a socket as usable. It also warns if another program uses the same token. So that it never warns about this process
// itself, it counts all own sockets, including those that are being opened and those that have just ended.
func (c *Client) handleHello(s *socket, e envelope) {
	s.markHelloReceived()
	foreignConnections := max(0, e.ConnectionCount-len(c.socketSlots)-c.status.countRecentlyClosedSockets())
	c.status.recordHello(e, foreignConnections)
	c.log.Info("slack: connected", "app", ops.PrintableName(e.App.ID), "connections", e.ConnectionCount)
	if foreignConnections > 0 {
		c.log.Warn("slack: another instance or program uses the same app-level token and receives some of the commands",
			"connections", e.ConnectionCount, "strangers", foreignConnections)
	}
}

func (c *Client) recordRefusedEnvelope(r *envelopeRefusal) {
	c.metrics.refusals.WithLabelValues(r.reason).Inc()
	if r.reason == reasonIgnored {
		c.log.Debug("slack: ignored", "detail", r.detail)
		return
	}
	c.log.Warn("slack: refused", "reason", r.reason, "detail", r.detail)
}

type metrics struct {
	ackSeconds       prometheus.Histogram
	envelopes        *prometheus.CounterVec // by type; see envelopeTypeLabel
	refusals         *prometheus.CounterVec // by reason
	connections      *prometheus.CounterVec // by outcome
	busyRefusals     prometheus.Counter
	lateAcks         prometheus.Counter
	droppedNotices   prometheus.Counter
	panics           prometheus.Counter
	queueDepth       prometheus.Gauge
	acceptQueueDepth prometheus.Gauge
}

// ackBuckets go from a tenth of a millisecond to Slack's limit, in seconds.
var ackBuckets = []float64{.0001, .00025, .0005, .001, .0025, .005, .01, .025, .05, .1, .25, .5, 1, 2, 3}

func newMetrics(registry prometheus.Registerer, s *clientStatus) *metrics {
	with := promauto.With(prometheus.WrapRegistererWithPrefix("dbbot_slack_", registry))
	counter := func(name, help string) prometheus.Counter {
		return with.NewCounter(prometheus.CounterOpts{Name: name, Help: help})
	}
	counters := func(name, help, label string) *prometheus.CounterVec {
		return with.NewCounterVec(prometheus.CounterOpts{Name: name, Help: help}, []string{label})
	}
	gauge := func(name, help string) prometheus.Gauge {
		return with.NewGauge(prometheus.GaugeOpts{Name: name, Help: help})
	}
	with.NewGaugeFunc(prometheus.GaugeOpts{Name: "sockets_open", Help: "Sockets on which Slack has said hello."},
		func() float64 { return float64(s.countOpenSockets()) })
	return &metrics{
		ackSeconds: with.NewHistogram(prometheus.HistogramOpts{
			Name: "ack_seconds", Help: "From the receipt of an envelope until its ack was written.", Buckets: ackBuckets,
		}),
		envelopes:        counters("envelopes_total", "Envelopes received, by type.", "type"),
		refusals:         counters("refused_total", "Envelopes that were acked and not acted upon, by reason.", "reason"),
		connections:      counters("connections_total", "Attempts to open a connection, by outcome.", "outcome"),
		busyRefusals:     counter("busy_total", "Commands and clicks turned away because the queue was full."),
		lateAcks:         counter("late_total", "Acks that were sent before dbbot knew whether the action was accepted."),
		droppedNotices:   counter("unsaid_total", "Error messages that were not sent, because too many were waiting."),
		panics:           counter("panics_total", "Panics in handlers, in apologies and in the readers of sockets."),
		queueDepth:       gauge("queue_depth", "Commands and clicks that are waiting or being handled."),
		acceptQueueDepth: gauge("decisions_depth", "Acts that must be certain before their ack, waiting or being taken."),
	}
}
