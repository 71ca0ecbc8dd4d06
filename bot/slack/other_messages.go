package slack

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"net/url"

	"github.com/dbbot/dbbot/bot"
	"github.com/dbbot/dbbot/bot/chat"
	"github.com/dbbot/dbbot/ops"

	slackgo "github.com/slack-go/slack"
)

// decodeForwarded returns nil unless a message forwards another one that dbbot has not written, or links to one. Slack
// does not document the flags. They are described in ColeMurray/background-agents#1143 and
// NousResearch/hermes-agent#96384.
func decodeForwarded(raw json.RawMessage, self ownIdentity) *bot.ForwardedMessage {
	var attachments []map[string]any
	if json.Unmarshal(raw, &attachments) != nil { // the person's own words still count
		return nil
	}

	var forwarded []any
	for _, attachment := range attachments {
		isMessage := attachment["is_share"] == true || attachment["is_msg_unfurl"] == true
		if isMessage && !isByDbbot(attachment, self.botUser, self.botID) {
			forwarded = append(forwarded, attachment)
		}
	}
	if len(forwarded) == 0 {
		return nil
	}
	return &bot.ForwardedMessage{Text: extractText(forwarded)}
}

// isByDbbot is for a message, or for the attachment that forwards one.
func isByDbbot(message map[string]any, botUser, botID string) bool {
	for _, key := range []string{"user", "bot_id", "author_id"} {
		if id, _ := message[key].(string); id != "" && (id == botUser || id == botID) {
			return true
		}
	}
	return false
}

// FetchAlert returns the text of a thread's first message, if another app has posted it. Errors are *ops.Error.
func (c *Client) FetchAlert(ctx context.Context, thread chat.Location) (text string, isAlert bool, _ error) {
	self, err := c.getOrFetchIdentity(ctx)
	if err != nil {
		return "", false, err
	}

	messages, err := c.fetchMessageAt(ctx, thread.Channel, thread.Thread)
	switch {
	case lacksUnrequestedScope(err):
		return "", false, &ops.Error{Message: "dbbot has no access to the direct messages of groups.", Cause: err}
	case err != nil:
		return "", false, explainError("conversations.history", err)
	case len(messages) == 0 || messages[0]["ts"] != thread.Thread:
		return "", false, &ops.Error{Message: "Slack no longer has it."}
	}

	message := messages[0]
	isByApp := message["bot_id"] != nil || message["subtype"] == "bot_message"
	if !isByApp || isByDbbot(message, self.BotUser, self.BotID) {
		return "", false, nil
	}
	return extractText(message), true, nil
}

// fetchMessageAt returns the newest message up to a timestamp, or none. It uses conversations.history, because Slack's
// pages disagree on whether a bot may call conversations.replies in a channel. It avoids slack-go, which refuses a
// whole message for one element that it does not know.
func (c *Client) fetchMessageAt(ctx context.Context, channel, timestamp string) ([]map[string]any, error) {
	form := url.Values{"channel": {channel}, "latest": {timestamp}, "inclusive": {"true"}, "limit": {"1"}}
	request, err := c.newFormRequest(ctx, "conversations.history", form)
	if err != nil {
		return nil, err
	}
	request.Header.Set("Authorization", "Bearer "+c.config.BotToken.Reveal())

	response, err := c.http.Do(request)
	if err != nil {
		return nil, err
	}
	defer func() { _ = response.Body.Close() }()

	switch response.StatusCode {
	case http.StatusOK:
	case http.StatusTooManyRequests:
		return nil, &slackgo.RateLimitedError{RetryAfter: parseRetryAfter(response)}
	default:
		return nil, slackgo.StatusCodeError{Code: response.StatusCode, Status: response.Status}
	}

	var history struct {
		slackgo.SlackResponse
		Messages []map[string]any `json:"messages"`
	}
	if err := json.NewDecoder(response.Body).Decode(&history); err != nil {
		return nil, err
	}
	if !history.Ok && history.Err() == nil {
		return nil, errors.New("the answer is not ok")
	}
	return history.Messages, history.Err()
}
