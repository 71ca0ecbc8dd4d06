package workspace

import (
	"cmp"
	"encoding/json"
	"slices"
	"strings"
	"unicode/utf8"
)

// requireWritableChannel finds the channel for a new message. The argument is a channel's id, its #name, or the id of a
// person, which means the direct message with this person.
func (s *Server) requireWritableChannel(r *apiRequest, argument string) *channel {
	id := r.text(argument)
	c := s.channels.byID[id]
	if p := s.people.byID[id]; p != nil {
		c = s.findDirectChannel(r.app, id)
		refuseIf(c != nil && p.Kind == Deleted, "user_disabled")
	} else if c == nil && id != "" {
		c = s.findChannelByName(id)
	}
	bot := r.botPerson(s)
	refuseIf(id == "", "invalid_arguments")
	refuseIf(c == nil || c.Kind != Public && !c.hasMember(bot.ID), "channel_not_found")
	refuseIf(c.Archived, "is_archived")
	refuseIf(c.Kind == Direct && !r.app.MessagesTab, "messages_tab_disabled")
	refuseIf(!c.hasMember(bot.ID) && !r.app.hasScope("chat:write.public"), "not_in_channel")
	return c
}

// chatPostMessage checks the message before the rate limit, so that an invalid message uses no allowance.
func chatPostMessage(s *Server, r *apiRequest) fields {
	c := s.requireWritableChannel(r, "channel")
	content := readNonEmptyContent(r.arguments)
	m := s.newBotMessage(r)
	// A reply to a deleted message appears in the channel (https://github.com/slack-go/slack/issues/1571).
	if thread := r.text("thread_ts"); !slices.Contains(c.deletedStamps, thread) {
		s.setThread(c, m, thread)
	}
	if m.ThreadTS != "" && r.isTrue("reply_broadcast") {
		m.Subtype, m.isBroadcast = "thread_broadcast", true
	}
	if wait := s.takeMessageAllowance(r.app, c.ID); wait > 0 {
		panic(newRateLimitRefusal(wait))
	}
	content.applyTo(m)
	m.UnfurlLinks, m.UnfurlMedia = r.isTrue("unfurl_links"), !r.has("unfurl_media") || r.isTrue("unfurl_media")
	s.postMessage(c, m)
	return fields{"channel": c.ID, "ts": m.TS, "message": m.apiObject()}
}

// newBotMessage returns a message of the app's bot, with the author that the call asks for. It does not post it.
func (s *Server) newBotMessage(r *apiRequest) *Message {
	m := r.app.newEmptyBotMessage(s)
	r.customizeAuthor(m)
	return m
}

// customizeAuthor changes the name and picture of a message if the call asks for this. A scope of its own is required.
func (a *apiRequest) customizeAuthor(m *Message) {
	if !a.has("username") && !a.has("icon_emoji") && !a.has("icon_url") {
		return
	}
	a.requireScope("chat:write.customize")
	m.Username, m.Subtype = a.text("username"), "bot_message"
	m.Icons = encodeJSON(icons{a.text("icon_emoji"), a.text("icon_url")})
}

// setThread puts a message into the thread that ts belongs to. The thread must exist.
func (s *Server) setThread(c *channel, m *Message, ts string) {
	if ts == "" {
		return
	}
	parent := c.findMessage(ts)
	refuseIf(parent == nil || parent.ephemeralTo != "", "thread_not_found")
	m.ThreadTS = cmp.Or(parent.ThreadTS, ts) // if ts is a reply, use the thread that contains it
}

type icons struct {
	Emoji string `json:"emoji,omitempty"`
	URL   string `json:"image_48,omitempty"`
}

// chatPostEphemeral shows a message to one person in a channel. Nobody can update the message afterwards.
func chatPostEphemeral(s *Server, r *apiRequest) fields {
	c := s.requireWritableChannel(r, "channel")
	p := s.people.byID[r.text("user")]
	refuseIf(p == nil || p.Kind == Deleted, "user_not_found")
	refuseIf(!c.hasMember(p.ID), "user_not_in_channel")
	refuseIf(len(r.text("text")) > maxUpdateTextLength, "msg_too_long") // Slack counts bytes here, and code points elsewhere
	content := readNonEmptyContent(r.arguments)
	m := s.newBotMessage(r)
	s.setThread(c, m, r.text("thread_ts"))
	content.applyTo(m)
	m.ephemeralTo, m.Metadata = p.ID, nil
	s.postMessage(c, m)
	return fields{"message_ts": m.TS}
}

// chatUpdate changes a message of the app. An update with text and without blocks removes the blocks.
func chatUpdate(s *Server, r *apiRequest) fields {
	c, m := s.requireOwnMessage(r, "cant_update_message")
	refuseIf(utf8.RuneCountInString(r.text("text")) > maxUpdateTextLength, "msg_too_long")
	content := readContent(r.arguments)
	refuseIf(!content.hasVisibleContent() && len(m.Files) == 0, "no_text")
	if content.attachments == nil { // only an empty list removes attachments
		content.attachments = m.Attachments
	}
	refuseIf(hasRichText(m.Blocks) && content.blocks != nil && !hasRichText(content.blocks), "block_mismatch")
	s.updateMessage(c, m, content)
	return fields{"channel": c.ID, "ts": m.TS, "text": m.Text, "message": m.apiObject()}
}

// hasRichText reports whether blocks contain rich text. Slack lets apps replace rich text only with rich text.
func hasRichText(blocks json.RawMessage) bool {
	type blockType struct{ Type string }
	var list []blockType
	return json.Unmarshal(blocks, &list) == nil && slices.Contains(list, blockType{"rich_text"})
}

// requireOwnMessage finds the message that an app wants to change. It must be a message of the app and not ephemeral.
// The argument "channel" must be an id here, unlike in chat.postMessage.
func (s *Server) requireOwnMessage(r *apiRequest, code string) (*channel, *Message) {
	c := s.requireRequestChannel(r)
	refuseIf(c.Archived, "is_archived")
	m := c.requireNonEphemeralMessage(r.text("ts"))
	refuseIf(m.AppID != r.app.ID || m.Subtype == "tombstone", code)
	return c, m
}

func chatDelete(s *Server, r *apiRequest) fields {
	c, m := s.requireOwnMessage(r, "cant_delete_message")
	s.deleteMessage(c, m)
	return fields{"channel": c.ID, "ts": m.TS}
}

// chatGetPermalink returns the address of a message. It has the path of Slack's permalinks on the host of this
// workspace.
func chatGetPermalink(s *Server, r *apiRequest) fields {
	c := s.requireRequestChannel(r)
	m := c.requireNonEphemeralMessage(r.text("message_ts"))
	link := r.baseURL + "/archives/" + c.ID + "/p" + strings.Replace(m.TS, ".", "", 1)
	if m.isThreadOnly() {
		link += "?thread_ts=" + m.ThreadTS + "&cid=" + c.ID
	}
	return fields{"channel": c.ID, "permalink": link}
}

// updateMessage replaces a message's text, blocks and attachments. Metadata stays unless the new content has metadata.
// Callers hold mu.
func (s *Server) updateMessage(c *channel, m *Message, content messageContent) {
	before := m.apiObject()
	content.applyTo(m)
	if m.Blocks == nil && m.ephemeralTo == "" { // Slack does not mark messages with blocks as edited
		m.Edited = &Edit{User: m.User, TS: s.nextTS()}
	}
	s.sendMessageToPages("changed", c, m)
	s.sendMessageChangeEvents(c, "message_changed", m, &before)
}

// deleteMessage removes a message from its channel and its thread. Callers hold mu.
func (s *Server) deleteMessage(c *channel, m *Message) {
	i := slices.Index(c.messages, m)
	if i < 0 {
		return
	}
	before := m.apiObject()
	if len(m.replies) > 0 { // a tombstone replaces the first message of a thread
		m.Subtype, m.Text, m.Blocks, m.Attachments, m.Files = "tombstone", "This message was deleted.", nil, nil, nil
		m.User, m.BotID, m.AppID, m.Username = slackbotID, "", "", ""
		s.sendMessageToPages("changed", c, m)
	} else {
		c.messages = slices.Delete(c.messages, i, i+1)
		c.deletedStamps = append(c.deletedStamps, m.TS)
		to := audience{user: m.ephemeralTo, channel: c}
		s.pageHub.publish("deleted", to, func() any { return fields{"channel": c.ID, "ts": m.TS} })
	}
	if parent := c.findMessage(m.ThreadTS); parent != nil && parent != m {
		parent.replies = slices.DeleteFunc(parent.replies, func(r *Message) bool { return r == m })
		parent.recountReplies()
		s.sendMessageToPages("changed", c, parent)
	}
	s.sendMessageChangeEvents(c, "message_deleted", m, &before)
}
