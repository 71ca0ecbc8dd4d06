package slack

import (
	"bytes"
	"context"
	"encoding/json"
	"io"

	"github.com/coder/websocket"
)

// envelope is one message of Socket Mode. slack-go's socketmode.Request has the same data, but needs slack-go's own socket.
type envelope struct {
	Type            string          `json:"type"`
	ID              string          `json:"envelope_id"`
	Payload         json.RawMessage `json:"payload"`
	AcceptsReply    bool            `json:"accepts_response_payload"` // the ack may contain a reply
	Reason          string          `json:"reason"`                   // only disconnect
	ConnectionCount int             `json:"num_connections"`          // only hello: how many connections Slack counts for this app
	App             struct {
		ID string `json:"app_id"`
	} `json:"connection_info"` // only hello
}

// Types of envelopes.
const (
	typeHello       = "hello"
	typeDisconnect  = "disconnect"
	typeCommand     = "slash_commands"
	typeInteraction = "interactive"
	typeEvent       = "events_api"
	typeUnknown     = "unknown" // all others, in the metrics
	typeOversized   = "oversized"
)

const (
	// maxEnvelopeBytes is how much of a frame dbbot keeps. Slack's frames have a few kilobytes; a view may have 250 kB.
	maxEnvelopeBytes = 1 << 20
	// maxFrameBytes is the size above which dbbot closes the connection. It reads a smaller frame to the end and drops what exceeds
	// maxEnvelopeBytes. So a frame of 10 MB costs neither memory nor the socket, and dbbot can ack it if its id is in the first part.
	maxFrameBytes = 64 << 20
)

// frame is a message as it arrived; only its beginning if it was too large.
type frame struct {
	data        []byte // valid until the next call of readFrame
	isOversized bool
}

func readFrame(ctx context.Context, conn *websocket.Conn, buffer *bytes.Buffer) (frame, error) {
	_, r, err := conn.Reader(ctx)
	if err != nil {
		return frame{}, err
	}
	buffer.Reset()
	if _, err := buffer.ReadFrom(io.LimitReader(r, maxEnvelopeBytes+1)); err != nil {
		return frame{}, err
	}
	f := frame{data: buffer.Bytes()}
	if len(f.data) > maxEnvelopeBytes {
		f.isOversized = true
		if _, err := io.Copy(io.Discard, r); err != nil {
			return frame{}, err
		}
	}
	return f, nil
}

// decode decodes the frame. From an oversized frame, it reads only the id, and only if that comes before the payload, as it does with
// Slack.
func (f frame) decode() (envelope, error) {
	if f.isOversized {
		return envelope{Type: typeOversized, ID: findEnvelopeID(f.data)}, nil
	}
	var e envelope
	err := json.Unmarshal(f.data, &e)
	return e, err
}

// findEnvelopeID reads the fields of the outermost object until it finds envelope_id or the data ends.
func findEnvelopeID(data []byte) string {
	d := json.NewDecoder(bytes.NewReader(data))
	if open, err := d.Token(); err != nil || open != json.Delim('{') {
		return ""
	}
	for d.More() {
		var value any
		name, err := d.Token()
		if err != nil || d.Decode(&value) != nil {
			return ""
		}
		if id, ok := value.(string); ok && name == "envelope_id" {
			return id
		}
	}
	return ""
}
