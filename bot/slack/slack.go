// Package slack is the only package that opens a connection to Slack. It keeps overlapping Socket Mode connections, acks what arrives, and
// passes it as a bot.UserAction to a Handler. It also implements chat.Messenger, chat.Responder and chat.Directory with
// the Web API and response URLs. Read receiver.go first: it shows the way of an envelope from the socket to the
// handler.
//
// The package uses slack-go for the Web API and the types of the payloads. Its socket loop is our own, because
// slack-go's drops what Slack sends on a socket that is being recycled.
package slack

import (
	"cmp"
	"context"
	"log/slog"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	slackgo "github.com/slack-go/slack"
	"golang.org/x/sync/errgroup"

	"github.com/dbbot/dbbot/bot"
	"github.com/dbbot/dbbot/ops"
)

// Config configures the connection to one workspace. If a number is 0, the default below applies.
type Config struct {
	APIURL      string     // base URL of the Web API, ending in /api/; empty for Slack's own
	BotToken    ops.Secret // xoxb-…
	AppToken    ops.Secret // xapp-…, with connections:write
	Team        string     // the only workspace that dbbot serves; empty for the workspace of the bot token
	Sockets     int        // number of overlapping connections
	Workers     int        // how many commands and clicks are handled at the same time
	QueueLength int        // how many more may wait; later ones get the answer that the bot is busy
	Log         *slog.Logger
	Registry    prometheus.Registerer // nil if nobody reads the metrics

	// DisableFallbacks returns Slack's refusal of blocks or of a response URL, instead of sending the message in another way.
	DisableFallbacks bool
}

const (
	defaultSockets = 2  // one keeps working while the other is recycled
	defaultWorkers = 64 // as many as bot answers at the same time; handlers mostly wait for databases and Slack
	defaultQueue   = 16 // people see nothing while their action waits here
	maxSockets     = 5  // Slack allows ten, and each socket needs room for its successor
)

// Handler handles the actions of users. The three Handle methods run on a worker, after the ack. Their context ends when the program stops,
// or some time after bot.AnswerTimeout.
type Handler interface {
	AnswerQuestionPrivately(context.Context, bot.Invocation)
	HandleAnswerButton(context.Context, bot.Click)
	HandleHomeVisit(context.Context, bot.HomeVisit)
	// MustAcceptBeforeAck reports whether AcceptBeforeAck must handle an action before the ack. For a form, that is always so. The reader
	// of a socket calls this method, so it must do no I/O.
	MustAcceptBeforeAck(bot.UserAction) bool
	// Accept stores or decides an action before the ack. It must respect its context, which ends early enough for the ack to be in time.
	// The receiver runs Acceptance.AfterAck after the ack, with a context like that of the Handle methods.
	AcceptBeforeAck(context.Context, bot.UserAction) bot.Acceptance
}

// Client connects one app to one workspace. It is safe for concurrent use, but only one Run at a time is allowed.
type Client struct {
	config         Config
	limits         limits
	log            *slog.Logger
	metrics        *metrics
	http           *httpClient     // sends every HTTP request, also those of web
	web            *slackgo.Client // the Web API
	connectLimiter *connectLimiter
	socketSlots    chan struct{} // holds one element for each socket that is open or being opened, because Slack counts both
	status         clientStatus
}

// New checks the configuration and does no I/O. Its errors are *ops.Error and say how to fix the configuration.
func New(config Config) (*Client, error) {
	config, err := config.withDefaults()
	if err != nil {
		return nil, err
	}
	c := &Client{config: config, limits: defaultLimits, log: config.Log}
	c.metrics = newMetrics(config.Registry, &c.status)
	c.http = newHTTPClient()
	c.connectLimiter = &connectLimiter{maxAttempts: c.limits.maxConnectAttempts, window: c.limits.connectWindow}
	c.socketSlots = make(chan struct{}, maxAppConnections)
	c.web = slackgo.New(config.BotToken.Reveal(),
		slackgo.OptionAppLevelToken(config.AppToken.Reveal()),
		slackgo.OptionAPIURL(config.APIURL),
		slackgo.OptionHTTPClient(c.http),
		slackgo.OptionRetryConfig(slackgo.RetryConfig{MaxRetries: maxRetries, Handlers: []slackgo.RetryHandler{retryPolicy{}}}),
		slackgo.OptionOnResponseHeaders(c.status.recordScopes))
	c.status.wantedSockets = config.Sockets
	return c, nil
}

func (c Config) withDefaults() (Config, error) {
	c.APIURL, c.Log = cmp.Or(c.APIURL, slackgo.APIURL), cmp.Or(c.Log, slog.New(slog.DiscardHandler))
	if !strings.HasSuffix(c.APIURL, "/api/") {
		return c, &ops.Error{
			Message: "SLACK_API_URL does not end in /api/.",
			Hint:    "Use an address like https://slack.com/api/, or remove the variable.",
		}
	}
	if err := checkToken(c.BotToken, "xoxb-", "SLACK_BOT_TOKEN", "bot token"); err != nil {
		return c, err
	}
	if err := checkToken(c.AppToken, "xapp-", "SLACK_APP_TOKEN", "app-level token"); err != nil {
		return c, err
	}
	c.Sockets = cmp.Or(c.Sockets, defaultSockets)
	c.Workers = cmp.Or(c.Workers, defaultWorkers)
	c.QueueLength = cmp.Or(c.QueueLength, defaultQueue)
	if c.Sockets < 1 || c.Sockets > maxSockets {
		return c, &ops.Error{
			Message: "slack.sockets must be between 1 and 5.",
			Hint:    "Set it to 2. Slack allows ten sockets, and each needs a second one for its replacement.",
		}
	}
	return c, nil
}

// checkToken checks the prefix, which Slack documents for each kind of token. Its error never contains the token.
func checkToken(token ops.Secret, prefix, name, kind string) error {
	value := token.Reveal()
	switch {
	case value == "":
		return &ops.Error{Message: name + " is empty.", Hint: "Set it to the app's " + kind + ", which begins with " + prefix + "."}
	case !strings.HasPrefix(value, prefix):
		return &ops.Error{
			Message: name + " is not the " + kind + ".",
			Hint:    "The " + kind + " begins with " + prefix + ". The two tokens may be swapped.",
		}
	case strings.ContainsAny(value, " \t\r\n"):
		return &ops.Error{Message: name + " contains a space or a line break.", Hint: "Copy the " + kind + " again, without spaces or quotes."}
	}
	return nil
}

// limits has all timeouts in one place, so that tests can shorten them.
type limits struct {
	maxConnectAttempts int           // attempts to open a connection within connectWindow, for all sockets together
	connectWindow      time.Duration // see connectLimiter
	connectTimeout     time.Duration // for each of three steps: apps.connections.open, the handshake, and Slack's hello
	silenceTimeout     time.Duration // a socket without a frame or a ping for so long is dead
	minSteadyTime      time.Duration // after a socket that lived at least this long, dbbot reconnects without a delay
	maxRecycleDelay    time.Duration // longest delay before dbbot replaces a socket that Slack is about to close
	maxReconnectDelay  time.Duration // longest delay after any other failure
	closeTimeout       time.Duration // dbbot closes a socket itself if Slack announced to close it and does not
	ackTimeout         time.Duration // for writing one ack
	slotTimeout        time.Duration // for a free slot of the workers, from the time when they last accepted an action
	acceptTimeout      time.Duration // from the arrival of an action until Handler.AcceptBeforeAck must return
	latestAckTimeout   time.Duration // from the arrival until the ack is sent even if Handler.AcceptBeforeAck has not returned
	drainTimeout       time.Duration // for finishing work while the program stops
	handlerTimeout     time.Duration // for one command or click
}

// maxAppConnections is Slack's limit of connections per app.
const maxAppConnections = 10

var defaultLimits = limits{
	maxConnectAttempts: 8, connectWindow: 10 * time.Second, // the design allows ten; clocks and networks are not exact
	connectTimeout:    5 * time.Second,                 // Slack answers in well under a second
	silenceTimeout:    75 * time.Second,                // Slack pings several times a minute
	minSteadyTime:     time.Minute,                     // Slack recycles a socket after hours; one that lives less than a minute has a problem
	maxRecycleDelay:   5 * time.Second,                 // Slack closes a socket about ten seconds after the warning; the new one must be ready by then
	maxReconnectDelay: 10 * time.Second,                // dbbot must be ready within thirty seconds after Slack is back
	closeTimeout:      30 * time.Second,                // three times as long as Slack needs
	ackTimeout:        2500 * time.Millisecond,         // Slack gives up after three seconds
	slotTimeout:       time.Second,                     // leaves more than half of acceptTimeout
	acceptTimeout:     2300 * time.Millisecond,         // the rest of these three seconds is for the ack and the network
	latestAckTimeout:  2600 * time.Millisecond,         // for a handler that ignores its context
	drainTimeout:      10 * time.Second,                // an orchestrator kills after thirty seconds
	handlerTimeout:    bot.AnswerTimeout + time.Minute, // only a last resort
}

// Run connects to Slack and passes the actions of users to h. It returns when ctx ends, or with an *ops.Error if Slack returns an error
// that no retry can fix. Before it returns, Run refuses new work and tells the users so, finishes the current work within ten seconds, and
// closes its sockets with a close frame.
func (c *Client) Run(ctx context.Context, h Handler) error {
	self, err := c.waitForIdentity(ctx)
	if err != nil || ctx.Err() != nil {
		return err
	}
	handlerCtx, cancelHandlers := context.WithCancel(context.WithoutCancel(ctx))
	defer cancelHandlers()
	in := newReceiver(handlerCtx, c, h, self)
	group, groupCtx := errgroup.WithContext(ctx)
	for range c.config.Sockets {
		group.Go(func() error { return c.maintainConnection(groupCtx, in) })
	}
	err = group.Wait()
	c.shutDown(in, cancelHandlers)
	return err
}

// shutDown finishes the work before it closes the sockets, so that acks and answers can still be sent.
func (c *Client) shutDown(in *receiver, cancelHandlers context.CancelFunc) {
	in.isStopping.Store(true)
	drainCtx, cancel := context.WithTimeout(context.Background(), c.limits.drainTimeout)
	defer cancel()
	if left := in.drain(drainCtx); left > 0 {
		c.log.Warn("slack: stopped with unfinished work", "left", left)
	}
	cancelHandlers()
	waitCtx, cancel := context.WithTimeout(context.Background(), c.limits.ackTimeout)
	defer cancel()
	in.waitForWorkers(waitCtx)
	var closing sync.WaitGroup
	for _, s := range c.status.allSockets() {
		closing.Go(s.close)
	}
	closing.Wait()
	in.readers.Wait()
}

// waitForIdentity asks Slack who the bot is, because dbbot checks every payload against that. It retries while Slack cannot be reached, and
// returns only errors that no retry can fix.
func (c *Client) waitForIdentity(ctx context.Context) (ownIdentity, error) {
	for failures := 1; ; failures++ {
		identity, err := c.FetchIdentity(ctx)
		switch {
		case err == nil:
			return ownIdentity{
				team:       identity.Team,
				enterprise: identity.Enterprise,
				grid:       identity.Grid,
				botUser:    identity.BotUser,
				botID:      identity.BotID,
			}, nil
		case ctx.Err() != nil:
			return ownIdentity{}, nil
		case isFatal(err):
			return ownIdentity{}, err
		}
		c.recordConnectionFault(err)
		if !ops.Sleep(ctx, reconnectDelay(failures, c.limits.maxReconnectDelay)) {
			return ownIdentity{}, nil
		}
	}
}
