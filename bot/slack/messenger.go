package slack

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	slackgo "github.com/slack-go/slack"

	"github.com/dbbot/dbbot/bot/blockkit"
	"github.com/dbbot/dbbot/bot/chat"
	"github.com/dbbot/dbbot/ops"
)

var _ chat.Messenger = (*Client)(nil)

const (
	// messageTimeout is for one step, including a short delay that Slack asks for. A longer delay becomes a
	// *chat.RetryLaterError, so that the caller can deliver other messages in the meantime.
	messageTimeout = 8 * time.Second
	// permalinkTimeout is short, because a message without a permalink is still useful.
	permalinkTimeout = 2 * time.Second
	// metadataEventType marks dbbot's metadata. Everybody who reads the channel can read it, so it contains no secret.
	metadataEventType = "dbbot"
	metadataKeyField  = "key"
)

// PostMessage posts a new message, which bot/blockkit/message.go builds. It puts the key into the metadata, where LocateMessage finds it.
// If the channel is the id of a person, Slack posts in their direct messages with the bot, and the result names that channel.
func (c *Client) PostMessage(
	ctx context.Context, to chat.Destination, key string, post chat.Post,
) (chat.MessageLocation, error) {
	const method = "chat.postMessage"
	ctx, cancel := context.WithTimeout(ctx, messageTimeout)
	defer cancel()
	metadata := slackgo.SlackMetadata{EventType: metadataEventType, EventPayload: map[string]any{metadataKeyField: hashKey(key)}}
	extraOptions := []slackgo.MsgOption{slackgo.MsgOptionMetadata(metadata)}
	if to.Broadcast && to.Thread != "" {
		extraOptions = append(extraOptions, slackgo.MsgOptionBroadcast())
	}
	var location chat.MessageLocation
	err := c.sendWithTextFallback(method, newMessage(post), func(m message) (err error) {
		var posted slackgo.Message
		options := append(m.options(to.Thread), extraOptions...)
		location.Channel, location.Timestamp, posted, err = c.web.PostMessageWithResponseContext(
			ctx, to.Channel, options...)
		location.HasLostThread = to.Thread != "" && posted.Timestamp != "" && posted.ThreadTimestamp == ""
		return requireTimestamp(method, location.Timestamp, err)
	})
	if err != nil {
		return chat.MessageLocation{}, classifyError(err)
	}
	location.Link = c.fetchPermalink(ctx, location)
	return location, nil
}

// hashKey hashes a message's key for the metadata, which everybody in the channel can read. A key may contain data that Slack sent only for
// one click.
func hashKey(key string) string {
	sum := sha256.Sum256([]byte(key))
	return hex.EncodeToString(sum[:16])
}

// UpdateMessage replaces the content of a message; its metadata stays. After chat.ErrOutcomeUnknown, the caller can
// simply repeat the call.
func (c *Client) UpdateMessage(ctx context.Context, at chat.MessageLocation, post chat.Post) error {
	ctx, cancel := context.WithTimeout(ctx, messageTimeout)
	defer cancel()
	return classifyError(c.sendUpdate(ctx, at.Channel, at.Timestamp, newMessage(post)))
}

// OpenForm opens a form. Slack accepts each trigger once, within three seconds after the click.
func (c *Client) OpenForm(ctx context.Context, trigger ops.Secret, form chat.Form) error {
	ctx, cancel := context.WithTimeout(ctx, messageTimeout)
	defer cancel()
	response, err := c.web.OpenViewContext(ctx, trigger.Reveal(), blockkit.FormView(form))
	return classifyError(checkResponse("views.open", err, err == nil && response.View.ID != "", "the answer has no view"))
}

// fetchPermalink returns "" if Slack does not answer in time.
func (c *Client) fetchPermalink(ctx context.Context, at chat.MessageLocation) string {
	ctx, cancel := context.WithTimeout(ctx, permalinkTimeout)
	defer cancel()
	link, err := c.web.GetPermalinkContext(ctx, &slackgo.PermalinkParameters{Channel: at.Channel, Ts: at.Timestamp})
	if err != nil {
		c.log.Warn("slack: a message has no link", "cause", ops.Redact(err.Error()))
		return ""
	}
	return link
}

// AttachFiles attaches files in the thread of a message. Slack needs three steps: two for each file, which nobody sees, and a last one that
// shows all files. Without a timestamp, the files become a new message. The channel may then be the id of a person.
func (c *Client) AttachFiles(ctx context.Context, to chat.MessageLocation, files ...chat.Attachment) error {
	openCtx, cancelOpen := context.WithTimeout(ctx, messageTimeout)
	defer cancelOpen()
	channel, err := c.openDirectMessagesIfPerson(openCtx, to.Channel)
	if err != nil {
		return classifyUploadError(err)
	}

	uploads := make([]slackgo.FileSummary, len(files))
	for i, file := range files {
		upload, err := c.uploadUnsharedFile(ctx, file)
		if err != nil {
			return err
		}
		uploads[i] = upload
	}
	ctx, cancel := context.WithTimeout(ctx, messageTimeout)
	defer cancel()
	response, err := c.web.CompleteUploadExternalContext(ctx, slackgo.CompleteUploadExternalParameters{
		Files: uploads, Channel: channel, ThreadTimestamp: to.Timestamp,
	})
	hasFiles := err == nil && len(response.Files) > 0
	return classifyError(checkResponse("files.completeUploadExternal", err, hasFiles, "the answer names no file"))
}

func (c *Client) uploadUnsharedFile(ctx context.Context, file chat.Attachment) (slackgo.FileSummary, error) {
	content, size := file.Stream, file.StreamSize
	if content == nil {
		content, size = bytes.NewReader(file.Content), len(file.Content)
	}

	transferTime := time.Duration(size/minUploadBytesPerSecond) * time.Second
	ctx, cancel := context.WithTimeout(ctx, messageTimeout+transferTime)
	defer cancel()
	upload, err := c.web.GetUploadURLExternalContext(ctx, slackgo.GetUploadURLExternalParameters{
		FileName: file.Name,
		FileSize: size,
	})
	err = checkResponse("files.getUploadURLExternal", err, err == nil && upload.FileID != "", "the answer names no file")
	if err != nil {
		return slackgo.FileSummary{}, classifyUploadError(err)
	}
	err = c.web.UploadToURL(withoutCallTimeout(ctx), slackgo.UploadToURLParameters{
		UploadURL: upload.UploadURL, Filename: file.Name, Reader: content,
	})
	if err != nil {
		err = hideUploadURL(upload.UploadURL, withoutURL(err))
		return slackgo.FileSummary{}, classifyUploadError(explainError("the upload", err))
	}
	return slackgo.FileSummary{ID: upload.FileID, Title: file.Title}, nil
}

// minUploadBytesPerSecond gives 50 MB three minutes.
const minUploadBytesPerSecond = 300_000

// hideUploadURL removes the upload URL from an error, because everybody who has the URL can upload.
func hideUploadURL(address string, err error) error {
	if text := err.Error(); strings.Contains(text, address) {
		return errors.New(strings.ReplaceAll(text, address, "the address of the upload"))
	}
	return err
}

// classifyUploadError is classifyError for the steps that nobody sees. They can be repeated, so an unknown outcome becomes a
// *chat.RetryLaterError.
func classifyUploadError(err error) error {
	if classified := classifyError(err); !errors.Is(classified, chat.ErrOutcomeUnknown) {
		return classified
	}
	return wrapAs(&chat.RetryLaterError{Delay: unreachableRetryDelay}, err)
}

const (
	findPageSize = 200 // messages; Slack recommends at most 200
	maxFindPages = 5   // searching more than a thousand messages would take too long
	// maxClockSkew is how much Slack's clock may be behind the clock of the caller.
	maxClockSkew = 15 * time.Minute
)

// LocateMessage searches for a message of PostMessage by its key, among the messages that the bot has posted since then. Without a thread,
// it searches only in the channel itself. found is false only if LocateMessage has searched all messages; otherwise it returns an error.
func (c *Client) LocateMessage(
	ctx context.Context, to chat.Destination, key string, since time.Time,
) (location chat.MessageLocation, found bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, messageTimeout)
	defer cancel()
	self, err := c.getOrFetchIdentity(ctx)
	if err != nil {
		return location, false, classifyFindError(err)
	}
	channel, err := c.openDirectMessagesIfPerson(ctx, to.Channel)
	if err != nil {
		return location, false, classifyFindError(err)
	}
	search := messageSearch{client: c, channel: channel, thread: to.Thread, oldest: formatTimestamp(since.Add(-maxClockSkew))}
	for range maxFindPages {
		messages, err := search.nextPage(ctx)
		if err != nil {
			return location, false, classifyFindError(err)
		}
		for _, m := range messages {
			if m.User == self.BotUser && hasKey(m.Metadata, key) {
				location = chat.MessageLocation{Channel: channel, Timestamp: m.Timestamp}
				location.Link = c.fetchPermalink(ctx, location)
				return location, true, nil
			}
		}
		if search.cursor == "" {
			return location, false, nil
		}
	}
	return location, false, wrapAs(
		chat.ErrOutcomeUnknown,
		fmt.Errorf("not among the last %d messages", findPageSize*maxFindPages),
	)
}

// hasKey reports whether the metadata has this key.
func hasKey(metadata slackgo.SlackMetadata, key string) bool {
	return metadata.EventType == metadataEventType && metadata.EventPayload[metadataKeyField] == hashKey(key)
}

// classifyFindError is classifyError for a search. A retry does not help if a scope is missing, so such an error becomes
// chat.ErrOutcomeUnknown.
func classifyFindError(err error) error {
	if isFatal(err) {
		return wrapAs(chat.ErrOutcomeUnknown, err)
	}
	return classifyError(err)
}

func (c *Client) openDirectMessagesIfPerson(ctx context.Context, channelOrPersonID string) (channelID string, _ error) {
	isPerson := strings.HasPrefix(channelOrPersonID, "U") || strings.HasPrefix(channelOrPersonID, "W") // by Slack's documentation
	if !isPerson {
		return channelOrPersonID, nil
	}
	channel, _, _, err := c.web.OpenConversationContext(ctx, &slackgo.OpenConversationParameters{Users: []string{channelOrPersonID}})
	err = checkResponse("conversations.open", err, err == nil && channel.ID != "", "the answer names no channel")
	if err != nil {
		return "", err
	}
	return channel.ID, nil
}

// messageSearch reads a conversation page by page: a channel from the newest message, a thread from the oldest.
type messageSearch struct {
	client                  *Client
	channel, thread, oldest string
	cursor                  string
}

func (m *messageSearch) nextPage(ctx context.Context) ([]slackgo.Message, error) {
	if m.thread != "" {
		messages, _, next, err := m.client.web.GetConversationRepliesContext(ctx, &slackgo.GetConversationRepliesParameters{
			ChannelID: m.channel, Timestamp: m.thread, Cursor: m.cursor, Oldest: m.oldest, Limit: findPageSize, IncludeAllMetadata: true,
		})
		m.cursor = next
		return messages, explainError("conversations.replies", err)
	}
	response, err := m.client.web.GetConversationHistoryContext(ctx, &slackgo.GetConversationHistoryParameters{
		ChannelID: m.channel, Cursor: m.cursor, Oldest: m.oldest, Limit: findPageSize, IncludeAllMetadata: true,
	})
	err = checkResponse("conversations.history", err, err == nil && response.Ok, "the answer is not ok")
	if err != nil {
		return nil, err
	}
	m.cursor = response.ResponseMetaData.NextCursor
	return response.Messages, nil
}

// formatTimestamp formats a time in the way of Slack's message timestamps.
func formatTimestamp(t time.Time) string { return strconv.FormatInt(t.Unix(), 10) + ".000000" }

// What Slack's error codes mean for a message, from the documentation of chat.postMessage, chat.update, conversations.history and
// files.completeUploadExternal. With any other code, Slack has refused and posted nothing.
var (
	// goneCodes mean that this channel or message will never work. ekm_access_denied and no_permission can also mean a problem of the whole
	// app, but dbbot treats them as a problem of one conversation, so that the others still get their messages.
	goneCodes = []string{
		"channel_not_found", "not_in_channel", "is_archived", "restricted_action", "restricted_action_read_only_channel",
		"restricted_action_thread_only_channel", "restricted_action_non_threadable_channel", "restricted_action_thread_locked",
		"thread_not_found", "cannot_reply_to_message", "message_not_found", "cant_update_message", "edit_window_closed", "is_inactive",
		"user_disabled", "user_not_found", "user_not_visible", "messages_tab_disabled",
		"posting_to_channel_denied", "invalid_channel", "ekm_access_denied", "no_permission",
	}
	// unclearCodes mean, in Slack's words, that "some aspect of the operation" may have succeeded.
	unclearCodes = []string{"fatal_error", "internal_error"}
	// retryLaterCodes mean that nothing was done, and that a retry will succeed.
	retryLaterCodes = []string{"ratelimited", "rate_limited", "message_limit_exceeded", "service_unavailable", "team_added_to_org"}
	// retryOneLaterCodes mean the same for only one message or channel: "cannot be updated at this time".
	retryOneLaterCodes = []string{"update_failed", "external_channel_migrating", "request_timeout"}
)

// Delays if Slack names none.
const (
	unreachableRetryDelay = 5 * time.Second
	// fatalErrorRetryDelay is for a revoked token or a missing scope. Somebody must fix that; the outbox keeps the messages until then.
	fatalErrorRetryDelay = time.Minute
)

// classifyError tells the caller what to do about an error of Slack: it adds chat.ErrDestinationGone,
// chat.ErrOutcomeUnknown or a *chat.RetryLaterError. If Slack refused for good, it returns err unchanged.
func classifyError(err error) error {
	if err == nil {
		return nil
	}
	limited, isLimited := errors.AsType[*slackgo.RateLimitedError](err)
	code := RefusalCode(err)
	switch {
	case isLimited:
		return wrapAs(&chat.RetryLaterError{Delay: limited.RetryAfter}, err)
	case slices.Contains(retryLaterCodes, code):
		return wrapAs(&chat.RetryLaterError{Delay: defaultRetryDelay}, err)
	case slices.Contains(retryOneLaterCodes, code):
		return wrapAs(&chat.RetryLaterError{Delay: defaultRetryDelay, OnlyThisMessage: true}, err)
	case slices.Contains(goneCodes, code):
		return wrapAs(chat.ErrDestinationGone, err)
	case isFatal(err):
		return wrapAs(&chat.RetryLaterError{Delay: fatalErrorRetryDelay, OnlyThisMessage: code == "missing_scope"}, err)
	case isNotSent(err):
		return wrapAs(&chat.RetryLaterError{Delay: unreachableRetryDelay}, err)
	case code == "", slices.Contains(unclearCodes, code):
		return wrapAs(chat.ErrOutcomeUnknown, err)
	}
	return err
}

func wrapAs(class, err error) error { return fmt.Errorf("%w: %w", class, err) }
