package slack

import (
	"context"
	"errors"
	"sync"
	"time"

	slackgo "github.com/slack-go/slack"

	"github.com/dbbot/dbbot/ops"
)

// maintainConnection keeps one connection open. When a connection is about to end, it opens the next one while the old one is still read.
// It returns when ctx ends, or with an error that no retry can fix.
func (c *Client) maintainConnection(ctx context.Context, in *receiver) error {
	failures := 0
	for {
		s, err := c.connect(ctx, in)
		maxDelay := c.limits.maxReconnectDelay
		switch {
		case ctx.Err() != nil:
			return nil
		case isFatal(err):
			return err
		case err != nil:
			c.recordConnectionFault(err)
			failures++
		default:
			select {
			case <-ctx.Done():
				return nil
			case <-s.needsSuccessor:
			}
			if s.isRoutinelyReplaced() {
				maxDelay = c.limits.maxRecycleDelay
			} else {
				c.recordConnectionFault(s.closeError())
			}
			failures++
			if time.Since(s.openedAt) >= c.limits.minSteadyTime {
				failures = 0
			}
		}
		if !ops.Sleep(ctx, reconnectDelay(failures, maxDelay)) {
			return nil
		}
	}
}

// connect opens a connection and returns when Slack has sent its hello.
func (c *Client) connect(ctx context.Context, in *receiver) (*socket, error) {
	select {
	case c.socketSlots <- struct{}{}:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	s, err := c.openSocket(ctx)
	if err != nil {
		<-c.socketSlots
		c.metrics.connections.WithLabelValues("failed").Inc()
		return nil, err
	}
	c.status.addSocket(s)
	in.readers.Go(func() {
		err := s.readFrames(in.handleFrame)
		c.log.Debug("slack: a connection has ended", "cause", ops.Redact(err.Error()))
		c.status.removeSocket(s)
		<-c.socketSlots
	})
	return s, c.waitForHello(ctx, s)
}

func (c *Client) waitForHello(ctx context.Context, s *socket) error {
	select {
	case <-s.greeted:
		c.metrics.connections.WithLabelValues("hello").Inc()
		return nil
	case <-s.needsSuccessor:
		// Both channels may be ready; then the hello counts.
		if isChannelClosed(s.greeted) {
			return nil
		}
		c.metrics.connections.WithLabelValues("refused").Inc()
		return s.closeError()
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(c.limits.connectTimeout):
		s.conn.CloseNow()
		c.metrics.connections.WithLabelValues("silent").Inc()
		return errNoHello
	}
}

// openSocket asks Slack for the address of a new connection and opens it. Each of the two steps may take connectTimeout.
func (c *Client) openSocket(ctx context.Context) (*socket, error) {
	address, err := c.fetchSocketURL(ctx)
	if err != nil {
		return nil, err
	}
	dialCtx, cancel := context.WithTimeout(ctx, c.limits.connectTimeout)
	defer cancel()
	s, err := dial(dialCtx, address, c.limits)
	if err != nil {
		// Whoever has the address can open the connection, so no error may contain more than its host.
		return nil, &ops.Error{Message: "Slack's connection could not be opened.", Cause: &hostError{hostOf(address), withoutURL(err)}}
	}
	return s, nil
}

// maxConnectPause limits a Retry-After. Slack's are well below a minute; a broken proxy must not disconnect the bot for a day.
const maxConnectPause = 5 * time.Minute

// fetchSocketURL waits for connectLimiter and then asks Slack for the address of a new connection.
func (c *Client) fetchSocketURL(ctx context.Context) (string, error) {
	if err := c.connectLimiter.wait(ctx); err != nil {
		return "", err
	}
	ctx, cancel := context.WithTimeout(ctx, c.limits.connectTimeout)
	defer cancel()
	_, address, err := c.web.StartSocketModeContext(ctx)
	if limited, ok := errors.AsType[*slackgo.RateLimitedError](err); ok {
		c.connectLimiter.pause(min(limited.RetryAfter, maxConnectPause))
	}
	return address, checkResponse(openConnectionMethod, err, address != "", "the answer has no address")
}

func (s *socket) closeError() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch s.closeReason {
	case "link_disabled":
		return &ops.Error{
			Message: "Socket Mode is turned off for this Slack app.",
			Hint:    "Turn it on at api.slack.com/apps, under Socket Mode. dbbot keeps trying.",
		}
	case "too_many_websockets":
		return &ops.Error{
			Message: "This app already has Slack's maximum of ten connections.",
			Hint:    "Another program uses the same app-level token. Create a separate Slack app for it.",
		}
	case "silence":
		return &ops.Error{Message: "Slack's connection went silent."}
	case "closed":
		return &ops.Error{Message: "Slack's connection was lost."}
	default:
		return &ops.Error{Message: "Slack ended a connection: " + ops.PrintableName(s.closeReason) + "."}
	}
}

// recordConnectionFault logs a fault and shows it in ConnectionState until all sockets are open again.
func (c *Client) recordConnectionFault(err error) {
	c.status.setFault(err)
	attributes := []any{"fault", ops.Redact(err.Error())}
	cause := errors.Unwrap(err)
	if userError, ok := errors.AsType[*ops.Error](err); ok {
		cause = userError.Cause
	}
	if cause != nil {
		attributes = append(attributes, "cause", ops.Redact(cause.Error()))
	}
	c.log.Warn("slack: no connection", attributes...)
}

// Hello is the data that Slack sends when a connection opens.
type Hello struct {
	AppID       string
	Connections int // how many Slack counts for this app, including the new one
}

// testConnectionText answers a command that arrives on the short connection of TestConnection.
const testConnectionText = "`dbbot check` was testing the connection and did not run this. Please try again."

var errNoHello = &ops.Error{Message: "Slack accepted a connection but did not respond."}

// TestConnection opens a connection in the same way as Run, and closes it after Slack's hello. If a connection is open already, it returns
// the data of that one. Errors are *ops.Error.
func (c *Client) TestConnection(ctx context.Context) (Hello, error) {
	if c.status.countOpenSockets() == 0 {
		c.socketSlots <- struct{}{}
		defer func() { <-c.socketSlots }()
		s, err := c.openSocket(ctx)
		if err != nil {
			return Hello{}, err
		}
		var reading sync.WaitGroup
		reading.Go(func() { _ = s.readFrames(c.handleTestFrame) }) // it ends when the connection does
		defer reading.Wait()
		defer s.close()
		if err := c.waitForHello(ctx, s); err != nil {
			return Hello{}, err
		}
	}
	state := c.ConnectionState()
	return Hello{state.AppID, state.Connections}, nil
}

// handleTestFrame does not ack events, so that Slack sends them again on another connection.
func (c *Client) handleTestFrame(s *socket, f frame) {
	e, err := f.decode()
	switch {
	case err != nil:
	case e.Type == typeHello:
		c.handleHello(s, e)
	case e.Type == typeDisconnect:
		s.requestSuccessor(e.Reason)
	case e.Type == typeCommand && e.AcceptsReply:
		// Without an ack, Slack tells the user that the app did not respond.
		_ = s.writeAck(ack{ID: e.ID, Answer: &reply{Text: testConnectionText}})
	}
}
