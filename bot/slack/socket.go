package slack

import (
	"bytes"
	"context"
	"encoding/json"
	"sync"
	"time"

	"github.com/coder/websocket"
)

// socket is one Socket Mode connection. dbbot reads it until Slack closes it, even after Slack's warning, and handles everything that still
// arrives.
type socket struct {
	conn     *websocket.Conn
	limits   limits
	openedAt time.Time

	greeted        chan struct{} // closed after Slack's hello
	needsSuccessor chan struct{} // closed when dbbot must open another connection: after Slack's warning, or at the end
	finished       chan struct{} // closed when the reader has stopped

	mu           sync.Mutex
	closeReason  string      // why the connection ends; empty until then
	silenceTimer *time.Timer // closes the socket if nothing arrives for silenceTimeout
	closeTimer   *time.Timer // closes the socket if Slack announced to do so and does not
}

// dial opens a connection. The context limits only the handshake.
func dial(ctx context.Context, url string, limits limits) (*socket, error) {
	s := &socket{
		limits: limits, openedAt: time.Now(),
		greeted: make(chan struct{}), needsSuccessor: make(chan struct{}), finished: make(chan struct{}),
	}
	//nolint:bodyclose // the library: "You never need to close resp.Body yourself"
	conn, _, err := websocket.Dial(ctx, url, &websocket.DialOptions{
		OnPingReceived: func(context.Context, []byte) bool {
			s.resetSilenceTimer()
			return true
		},
	})
	if err != nil {
		return nil, err
	}
	conn.SetReadLimit(maxFrameBytes)
	s.conn = conn
	s.silenceTimer = time.AfterFunc(limits.silenceTimeout, func() {
		s.requestSuccessor("silence")
		conn.CloseNow()
	})
	return s, nil
}

// resetSilenceTimer is called for every frame and every ping.
func (s *socket) resetSilenceTimer() {
	if s.silenceTimer != nil {
		s.silenceTimer.Reset(s.limits.silenceTimeout)
	}
}

// readFrames calls handle for every frame, in order, until the connection ends.
func (s *socket) readFrames(handle func(*socket, frame)) error {
	defer s.closeAndStopTimers()
	var buffer bytes.Buffer
	for {
		f, err := readFrame(context.Background(), s.conn, &buffer)
		if err != nil {
			return err
		}
		s.resetSilenceTimer()
		handle(s, f)
	}
}

func (s *socket) closeAndStopTimers() {
	s.requestSuccessor("closed")
	s.conn.CloseNow()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.silenceTimer.Stop()
	if s.closeTimer != nil {
		s.closeTimer.Stop()
	}
	close(s.finished)
}

func (s *socket) markHelloReceived() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !isChannelClosed(s.greeted) {
		close(s.greeted)
	}
}

// requestSuccessor closes needsSuccessor. Only the first reason is kept.
func (s *socket) requestSuccessor(reason string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closeReason == "" {
		s.closeReason = reason
		close(s.needsSuccessor)
	}
}

// handleCloseWarning handles Slack's announcement that it will close the socket. If Slack does not do so in time, dbbot closes the socket.
func (s *socket) handleCloseWarning(reason string) {
	s.requestSuccessor(reason)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closeTimer == nil {
		s.closeTimer = time.AfterFunc(s.limits.closeTimeout, s.close)
	}
}

func (s *socket) isRoutinelyReplaced() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.closeReason == "warning" || s.closeReason == "refresh_requested"
}

// isLive reports whether the socket can be used: after the hello and before the end.
func (s *socket) isLive() bool { return isChannelClosed(s.greeted) && !isChannelClosed(s.finished) }

// close sends a close frame and waits a short time for Slack's. Then it closes the connection in any case.
func (s *socket) close() { s.conn.Close(websocket.StatusNormalClosure, "") }

// ack is the confirmation that Slack waits for. Slack shows Answer to the person if the envelope accepts a reply.
type ack struct {
	ID     string `json:"envelope_id"`
	Answer *reply `json:"payload,omitempty"`
}

// reply answers a command, or says what is wrong with a form. It must stay far below 20 KiB, because Slack silently drops larger acks.
type reply struct {
	Type   string            `json:"response_type,omitempty"`
	Text   string            `json:"text,omitempty"`
	Action string            `json:"response_action,omitempty"`
	Errors map[string]string `json:"errors,omitempty"` // by the id of the field's block
}

// writeAck sends an ack at once, without a queue in which the ack could be lost or outlive its socket. It is safe for concurrent use.
func (s *socket) writeAck(a ack) error {
	body, err := json.Marshal(a)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.Background(), s.limits.ackTimeout)
	defer cancel()
	return s.conn.Write(ctx, websocket.MessageText, body)
}

// isChannelClosed is for channels to which nobody sends.
func isChannelClosed(c chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}
