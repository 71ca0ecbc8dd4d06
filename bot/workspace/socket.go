package workspace

import (
	"context"
	"maps"
	"time"

	"github.com/coder/websocket"
)

const (
	// maxQueuedFrames limits the frames that wait for one socket. A client with more waiting frames has stopped
	// reading.
	maxQueuedFrames = 8192
	// writeTimeout limits the writing of one frame. On localhost this takes no time unless the client has stopped
	// reading.
	writeTimeout = 10 * time.Second
	// maxFrameBytes is far above the size of the largest valid ack.
	maxFrameBytes = 1 << 20
)

type socket struct {
	SocketInfo // guarded by Server.mu, like the fields after cancel

	server         *Server
	app            *app
	conn           *websocket.Conn
	outgoingFrames chan []byte // frames to write, in order; after a nil frame the socket is closed with a close frame
	ctx            context.Context
	cancel         context.CancelFunc

	isOpen       bool // the socket can receive envelopes: hello was sent and no disconnect
	pingsStopped bool // a test has stopped the pings
	refreshTimer *time.Timer
	allAcked     chan struct{} // closed when a socket with Ending has no unacked envelopes
}

func newSocket(s *Server, a *app, conn *websocket.Conn) *socket {
	conn.SetReadLimit(maxFrameBytes)
	ctx, cancel := context.WithCancel(context.Background())
	k := &socket{
		server: s, app: a, conn: conn, outgoingFrames: make(chan []byte, maxQueuedFrames),
		ctx: ctx, cancel: cancel, allAcked: make(chan struct{}),
	}
	s.mu.Lock()
	k.ID, k.App, k.Since = s.nextID("W"), a.ID, s.now()
	s.mu.Unlock()
	return k
}

// run reads the app's acks until the socket ends. lifetime is the time until Slack would replace the socket.
func (s *socket) run(lifetime time.Duration) {
	defer s.cancel()
	s.server.background.Go(s.writeFrames)
	s.server.background.Go(s.sendPings)
	s.server.registerSocket(s, lifetime)
	for {
		kind, frame, err := s.conn.Read(s.ctx)
		if err != nil {
			break
		}
		if kind == websocket.MessageText {
			s.server.handleAck(s, frame)
		}
	}
	s.server.unregisterSocket(s)
	s.conn.CloseNow()
}

// writeFrames writes the queued frames in order. After the last one it waits for the acks of the delivered envelopes,
// at most as long as an ack can take, so that no ack is lost. Then it closes the socket.
func (s *socket) writeFrames() {
	for {
		select {
		case <-s.ctx.Done():
			return
		case frame := <-s.outgoingFrames:
			if frame == nil {
				s.waitForAcks()
				s.conn.Close(websocket.StatusNormalClosure, "")
				return
			}
			ctx, cancel := context.WithTimeout(s.ctx, writeTimeout)
			err := s.conn.Write(ctx, websocket.MessageText, frame)
			cancel()
			if err != nil {
				s.cancel()
				return
			}
		}
	}
}

func (s *socket) waitForAcks() {
	select {
	case <-s.allAcked:
	case <-time.After(s.server.cfg.Periods.Ack):
	case <-s.ctx.Done():
	}
}

// sendPings sends pings, because clients close a silent socket. It ends a socket whose client does not answer.
func (s *socket) sendPings() {
	tick := time.NewTicker(s.server.cfg.Periods.Ping)
	defer tick.Stop()
	for {
		s.server.mu.Lock()
		isStopped := s.pingsStopped
		s.server.mu.Unlock()
		if !isStopped {
			ctx, cancel := context.WithTimeout(s.ctx, s.server.cfg.Periods.Pong)
			err := s.conn.Ping(ctx)
			cancel()
			if err != nil {
				s.cancel()
			}
		}
		select {
		case <-s.ctx.Done():
			return
		case <-tick.C:
		}
	}
}

// queueMessage queues a message for the app. Callers hold Server.mu.
func (s *socket) queueMessage(message fields) {
	s.queueFrame(encodeJSON(message))
}

// queueEnvelope queues an envelope for the app. Callers hold Server.mu.
func (s *socket) queueEnvelope(e *envelope) {
	s.Sent++
	s.queueFrame(e.encodeFrame())
}

// queueFrame queues a frame. If the queue is full, it ends the socket. Callers hold Server.mu.
func (s *socket) queueFrame(frame []byte) {
	if s.Ending {
		return
	}
	select {
	case s.outgoingFrames <- frame:
	default:
		s.kill()
	}
}

// disconnect sends a disconnect message with a reason and more fields, and ends the socket with a close frame. The
// socket receives no more envelopes. Callers hold Server.mu.
func (s *socket) disconnect(reason string, extraFields fields) {
	if s.Ending {
		return
	}
	message := fields{"type": "disconnect", "reason": reason, "debug_info": fields{"host": "localhost"}}
	maps.Copy(message, extraFields)
	s.queueMessage(message)
	s.queueFrame(nil)
	s.isOpen, s.Ending = false, true
	s.signalIfAllAcked()
}

// signalIfAllAcked lets an ending socket close when all its envelopes are acked. Callers hold Server.mu.
func (s *socket) signalIfAllAcked() {
	if !s.Ending || s.Unacked > 0 {
		return
	}
	select {
	case <-s.allAcked:
	default:
		close(s.allAcked)
	}
}

// kill ends the socket without a message and a close frame, like a broken connection. Callers hold Server.mu.
func (s *socket) kill() {
	s.isOpen, s.Ending = false, true
	s.cancel() // this also closes the connection and ends run
}
