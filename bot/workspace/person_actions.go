package workspace

import (
	"context"
	"encoding/json"
	"time"
)

// Answer is the result of a delivery to an app.
type Answer struct {
	Envelope string          `json:"envelope"` // the envelope's id
	Outcome  Outcome         `json:"outcome"`  // acked, timeout or no_socket
	Latency  time.Duration   `json:"latency"`  // in nanoseconds, from sending the envelope to receiving its ack
	Response json.RawMessage `json:"response,omitempty"`
}

// Say posts a message as a person and returns its timestamp. If thread is not empty, the message is a reply. The text
// has Slack's format: <@U0BOT> mentions the bot.
func (s *Server) Say(user, channel, thread, text string) (ts string, err error) {
	err = s.runLocked(func() {
		p, c := s.requirePersonAndChannel(user, channel)
		ts = s.postAsPerson(p, c, thread, text).TS
	})
	return ts, err
}

// Slash sends a slash command as a person, and waits for its ack or the deadline. After an error, nothing was sent.
func (s *Server) Slash(ctx context.Context, user, channel, line string) (Answer, error) {
	return s.sendAndWait(ctx, func(done func(*envelope)) {
		p, c := s.requirePersonAndChannel(user, channel)
		s.sendSlashCommand(p, c, "", line, done)
	})
}

// Click presses the button (or uses another element) with an action id in a message, and waits for the ack.
func (s *Server) Click(ctx context.Context, user, channel, ts, actionID string) (Answer, error) {
	return s.Act(ctx, user, channel, ts, map[string]any{"action_id": actionID})
}

// Act uses an element of a message as a person, and waits for the ack. action is Slack's action object. It needs
// action_id and the element's value, for example selected_option.
func (s *Server) Act(ctx context.Context, user, channel, ts string, action map[string]any) (Answer, error) {
	return s.sendAndWait(ctx, func(done func(*envelope)) {
		s.sendBlockAction(s.requireInteractionTarget(user, "", channel, ts), action, nil, done)
	})
}

// ActInView is Act for an element of a modal or home tab. state is the view's state, or nil if it has not changed.
func (s *Server) ActInView(
	ctx context.Context, user, viewID string, action map[string]any, state json.RawMessage,
) (Answer, error) {
	return s.sendAndWait(ctx, func(done func(*envelope)) {
		s.sendBlockAction(s.requireInteractionTarget(user, viewID, "", ""), action, state, done)
	})
}

// Submit submits a modal as a person, and waits for the ack. state has the form {"values":{block_id:{action_id:{…}}}}.
// When Submit returns, the workspace has applied the ack's response action.
func (s *Server) Submit(ctx context.Context, user, viewID string, state json.RawMessage) (Answer, error) {
	return s.sendAndWait(ctx, func(done func(*envelope)) {
		v := s.requireInteractionTarget(user, viewID, "", "").view
		s.sendViewSubmission(v, state, func(e *envelope, _ fields, _ error) { done(e) })
	})
}

// React adds a person's emoji (its name, without colons) to a message if on is true, or removes it.
func (s *Server) React(user, channel, ts, name string, on bool) error {
	return s.runLocked(func() {
		_, c := s.requirePersonAndChannel(user, channel)
		if on {
			s.addReaction(c, ts, user, name)
		} else {
			s.removeReaction(c, ts, user, name)
		}
	})
}

// OpenHome opens the home tab of an app as a person, and returns the published view, or nil. An empty appID means the
// first app.
func (s *Server) OpenHome(user, appID string) (published json.RawMessage, err error) {
	err = s.runLocked(func() {
		p := s.requireActivePerson(user)
		published = s.openHomeTab(s.requireApp(appID), p)
	})
	return published, err
}

// requirePersonAndChannel finds a person, and a channel that the person can read. Callers hold mu.
func (s *Server) requirePersonAndChannel(user, channelID string) (*Person, *channel) {
	p := s.requireActivePerson(user)
	return p, s.requireVisibleChannel(p, channelID)
}

// sendAndWait calls send with mu held, and waits until the delivery is finished.
func (s *Server) sendAndWait(ctx context.Context, send func(done func(*envelope))) (Answer, error) {
	var out Answer
	settled := make(chan struct{})
	err := s.runLocked(func() {
		send(func(e *envelope) {
			out = Answer{Envelope: e.ID, Outcome: e.Outcome, Latency: e.Latency, Response: e.Response}
			close(settled)
		})
	})
	if err != nil {
		return Answer{}, err
	}
	select {
	case <-settled:
		return out, nil
	case <-ctx.Done():
		return Answer{}, ctx.Err() // a later ack may still write to out
	case <-s.stop:
		return Answer{}, newRefusal("workspace_closed")
	}
}
