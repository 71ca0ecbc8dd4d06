package slack

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/bot/blockkit"
	"github.com/dbbot/dbbot/bot/chat"
	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops"

	slackgo "github.com/slack-go/slack"
)

var (
	_ chat.Responder = (*Client)(nil)
	_ chat.Directory = (*Client)(nil)
)

// message is a post in Slack's format: blocks, and a text for notifications.
type message struct {
	text   string
	blocks []slackgo.Block
	post   chat.Post // for the complete text, if Slack refuses the blocks
}

func newMessage(post chat.Post) message {
	blocks, text := blockkit.Message(post)
	return message{text, blocks, post}
}

// ReplyPrivately sends a reply that only one person sees. It tries the response URL, then an ephemeral message, then a direct message. If
// Slack does not confirm one of them, the person may get the reply twice, which is better than not at all.
func (c *Client) ReplyPrivately(ctx context.Context, who ops.PersonID, to chat.Location, post chat.Post) error {
	m := newMessage(post)
	err := ctx.Err()
	if to.ResponseURL != "" {
		err = c.sendToResponseURL(ctx, to.ResponseURL, m, slackgo.WebhookMessage{ResponseType: slackgo.ResponseTypeEphemeral, ThreadTimestamp: to.Thread})
		if err == nil || c.config.DisableFallbacks {
			return err
		}
	}
	if to.Channel != "" && ctx.Err() == nil {
		err = c.sendEphemeral(ctx, who, to, m)
		if err == nil {
			return nil
		}
	}
	if ctx.Err() == nil {
		err = c.sendMessage(ctx, who.User, "", newMessage(addInviteNote(post, to)))
	}
	return err
}

// sendEphemeral sends a message in a channel that only one person sees. In direct messages, it sends a normal message, which stays. That
// message goes to the person's direct messages with the bot, even if the command came from a conversation between two people.
func (c *Client) sendEphemeral(ctx context.Context, who ops.PersonID, to chat.Location, m message) error {
	if to.IsDirectMessage {
		return c.sendMessage(ctx, who.User, to.Thread, m)
	}
	return c.sendWithTextFallback("chat.postEphemeral", m, func(m message) error {
		timestamp, err := c.web.PostEphemeralContext(ctx, to.Channel, who.User, m.options(to.Thread)...)
		return requireTimestamp("chat.postEphemeral", timestamp, err)
	})
}

// addInviteNote explains in a direct message why dbbot did not reply in the channel.
func addInviteNote(post chat.Post, to chat.Location) chat.Post {
	if to.Channel == "" || to.IsDirectMessage {
		return post
	}
	note := answer.Text{
		{Text: "You typed this in "},
		{Kind: answer.Channel, Text: to.Channel},
		{Text: ", where dbbot cannot reply privately. Invite it there: "},
		{Kind: answer.Literal, Text: "/invite @dbbot"},
	}
	post.View.Notes = append(slices.Clone(post.View.Notes), note)
	return post
}

// ReplaceMessage replaces the message whose button was pressed. Slack replaces an ephemeral message only through its response URL; if that
// does not work any more, ReplaceMessage sends a new message. Without a channel, it draws the home tab again.
func (c *Client) ReplaceMessage(ctx context.Context, who ops.PersonID, at chat.Location, post chat.Post) error {
	if at.Channel == "" {
		return c.ShowHomeTab(ctx, who, post)
	}
	m := newMessage(post)
	if at.ResponseURL != "" {
		if err := c.sendToResponseURL(ctx, at.ResponseURL, m, slackgo.WebhookMessage{ReplaceOriginal: true}); err == nil {
			return nil
		}
	}
	if at.IsEphemeral || at.MessageTimestamp == "" {
		at.ResponseURL = ""
		return c.ReplyPrivately(ctx, who, at, post)
	}
	return c.sendUpdate(ctx, at.Channel, at.MessageTimestamp, m)
}

func (c *Client) sendUpdate(ctx context.Context, channel, timestamp string, m message) error {
	return c.sendWithTextFallback("chat.update", m, func(m message) error {
		_, updatedTimestamp, _, err := c.web.UpdateMessageContext(ctx, channel, timestamp, m.options("")...)
		return requireTimestamp("chat.update", updatedTimestamp, err)
	})
}

// ShareInChannel posts a message that everybody sees. If Slack does not say whether it posted the message, ShareInChannel returns an error
// instead of trying again.
func (c *Client) ShareInChannel(ctx context.Context, to chat.Location, post chat.Post) error {
	m := newMessage(post)
	if to.ResponseURL != "" {
		err := c.sendToResponseURL(ctx, to.ResponseURL, m, slackgo.WebhookMessage{ResponseType: slackgo.ResponseTypeInChannel, ThreadTimestamp: to.Thread})
		if err == nil || RefusalCode(err) == "" {
			return explainUnconfirmed(err)
		}
	}
	return explainUnconfirmed(c.sendMessage(ctx, to.Channel, to.Thread, m))
}

// explainUnconfirmed is for errors without one of Slack's codes: Slack may have posted the message.
func explainUnconfirmed(err error) error {
	if err == nil || RefusalCode(err) != "" {
		return err
	}
	return &ops.Error{
		Message: "Slack did not say whether the message was posted.",
		Hint:    "Check the channel before you share it again.", Cause: err,
	}
}

// ShowHomeTab draws somebody's home tab. If Slack refuses the blocks, it draws a version with plain text. For views, Slack's code for that
// is invalid_arguments.
func (c *Client) ShowHomeTab(ctx context.Context, who ops.PersonID, post chat.Post) error {
	publish := func(post chat.Post) error {
		_, err := c.web.PublishViewContext(ctx, slackgo.PublishViewContextRequest{UserID: who.User, View: blockkit.HomeView(post)})
		return explainError("views.publish", err)
	}
	err := publish(post)
	if RefusalCode(err) == "invalid_arguments" || slices.Contains(blockErrorCodes, RefusalCode(err)) {
		c.logRefusedBlocks("views.publish", err)
		content := chat.Post{View: answer.View{Title: post.View.Title, Lead: answer.PlainText(post.View.FormatText())}}
		return publish(content)
	}
	return err
}

// sendMessage calls chat.postMessage, which retryPolicy repeats only if nothing was sent. If the channel is the id of a person, Slack posts
// in their direct messages with the bot.
func (c *Client) sendMessage(ctx context.Context, channel, thread string, m message) error {
	return c.sendWithTextFallback("chat.postMessage", m, func(m message) error {
		_, timestamp, err := c.web.PostMessageContext(ctx, channel, m.options(thread)...)
		return requireTimestamp("chat.postMessage", timestamp, err)
	})
}

// sendToResponseURL sends a message. body says only where it goes.
func (c *Client) sendToResponseURL(ctx context.Context, responseURL ops.Secret, m message, body slackgo.WebhookMessage) error {
	return c.sendWithTextFallback("response_url", m, func(m message) error {
		body.Text, body.UnfurlLinks, body.UnfurlMedia = m.text, new(false), new(false)
		return c.callResponseURL(ctx, responseURL, responseBody{WebhookMessage: body, Blocks: m.blocks})
	})
}

// responseBody has the blocks as a plain list. slack-go's own field makes the encoder parse their JSON again.
type responseBody struct {
	slackgo.WebhookMessage
	Blocks []slackgo.Block `json:"blocks,omitzero"`
}

// options returns the options that every message has. The text is escaped already. Slack must not unfurl links, because the name of a
// database may look like one, and Slack would fetch it.
func (m message) options(thread string) []slackgo.MsgOption {
	options := []slackgo.MsgOption{
		slackgo.MsgOptionText(m.text, false), slackgo.MsgOptionDisableLinkUnfurl(), slackgo.MsgOptionDisableMediaUnfurl(),
	}
	if m.blocks != nil {
		options = append(options, slackgo.MsgOptionBlocks(m.blocks...))
	}
	if thread != "" {
		options = append(options, slackgo.MsgOptionTS(thread))
	}
	return options
}

// requireTimestamp returns an error if the response has no timestamp, which proves that Slack accepted the message.
func requireTimestamp(method, timestamp string, err error) error {
	return checkResponse(method, err, timestamp != "", "the answer has no timestamp")
}

// blockErrorCodes mean that Slack refuses the blocks of a message. Slack introduces new kinds of blocks in one workspace after the other,
// so one workspace may refuse what another accepts.
var blockErrorCodes = []string{"invalid_blocks", "invalid_blocks_format", "msg_blocks_too_long", "only_one_table_allowed"}

// sendWithTextFallback sends a message. If Slack refuses its blocks, it sends the content as text. An update needs at least
// one rich text block, because Slack does not replace rich text by a plain message (block_mismatch).
func (c *Client) sendWithTextFallback(method string, m message, send func(message) error) error {
	err := send(m)
	if m.blocks == nil || c.config.DisableFallbacks || !slices.Contains(blockErrorCodes, RefusalCode(err)) {
		return err
	}
	c.logRefusedBlocks(method, err)

	text := blockkit.TextWithoutBlocks(m.post)
	if method == "chat.update" {
		return send(message{text: text, blocks: plainRichText(text)})
	}
	return send(message{text: text})
}

// maxRichTextLength is Slack's limit for one element of rich text, in characters.
const maxRichTextLength = 3000

func plainRichText(text string) []slackgo.Block {
	var elements []slackgo.RichTextSectionElement
	for piece := range slices.Chunk([]rune(text), maxRichTextLength) {
		elements = append(elements, slackgo.NewRichTextSectionTextElement(string(piece), nil))
	}
	return []slackgo.Block{slackgo.NewRichTextBlock("", slackgo.NewRichTextSection(elements...))}
}

// logRefusedBlocks logs which blocks Slack refused. Slack names them with JSON pointers, which contain no text of the message.
func (c *Client) logRefusedBlocks(method string, err error) {
	refused, ok := errors.AsType[slackgo.SlackErrorResponse](err)
	if !ok {
		return
	}
	reasons := refused.ResponseMetadata.Messages
	for i, reason := range reasons {
		reasons[i] = ops.RedactedExcerpt(reason)
	}
	c.log.Error("slack: a message was refused as drawn", "method", method, "code", refused.Err, "reasons", reasons)
}

// maxResponseURLBytes is enough for the response: "ok", or an error code with its reasons.
const maxResponseURLBytes = 64 << 10

// callResponseURL posts to a response URL. slack-go can do this, too, but its errors contain the whole URL, with which anybody could post
// as the bot.
func (c *Client) callResponseURL(ctx context.Context, responseURL ops.Secret, message responseBody) error {
	const method = "response_url"
	body, err := json.Marshal(message)
	if err != nil {
		return explainError(method, err)
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, responseURL.Reveal(), bytes.NewReader(body))
	if err != nil {
		return explainError(method, withoutURL(err))
	}
	request.Header.Set("Content-Type", "application/json; charset=utf-8")
	response, err := c.http.Do(request)
	if err != nil {
		return explainError(method, withoutURL(err))
	}
	defer response.Body.Close()
	answer, err := io.ReadAll(io.LimitReader(response.Body, maxResponseURLBytes))
	if err != nil {
		return explainError(method, withoutURL(err))
	}
	return explainError(method, parseResponseURLAnswer(response.StatusCode, string(answer)))
}

func withoutURL(err error) error {
	if failed, ok := errors.AsType[*url.Error](err); ok {
		return fmt.Errorf("%s: %w", failed.Op, failed.Err)
	}
	return err
}

// parseResponseURLAnswer parses Slack's answer: "ok" or an error code, as plain text or in JSON.
func parseResponseURLAnswer(status int, answer string) error {
	var parsed struct {
		OK       bool                     `json:"ok"`
		Error    string                   `json:"error"`
		Metadata slackgo.ResponseMetadata `json:"response_metadata"`
	}
	if json.Unmarshal([]byte(answer), &parsed) == nil {
		if parsed.OK {
			return nil
		}
		answer = parsed.Error
	}
	answer = strings.TrimSpace(answer)
	isNoErrorCode := answer == "" || strings.ContainsAny(answer, " <\n")
	switch {
	case status == http.StatusOK && (answer == "ok" || answer == ""):
		return nil
	case status >= 500 || isNoErrorCode:
		return slackgo.StatusCodeError{Code: status, Status: http.StatusText(status)}
	}
	return slackgo.SlackErrorResponse{Err: ops.PrintableName(answer), ResponseMetadata: parsed.Metadata}
}
