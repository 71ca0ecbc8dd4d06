package workspace

import (
	"cmp"
	"slices"
)

// conversationsInfo returns channel_not_found for private channels without the bot, as Slack does.
func conversationsInfo(s *Server, r *apiRequest) fields {
	c := s.requireReadableChannel(r)
	out := c.apiObject(s, r.app)
	if r.isTrue("include_num_members") {
		out["num_members"] = len(c.Members)
	}
	return fields{"channel": out}
}

// kindsByTypeName has the values of the argument "types". Group direct messages (mpim) exist in no workspace here.
var kindsByTypeName = map[string]ChannelKind{
	"public_channel": Public, "private_channel": Private, "im": Direct, "mpim": "",
}

// channelKindsArgument reads the argument "types" and requires the scope for each kind of conversation.
func (a *apiRequest) channelKindsArgument() []ChannelKind {
	names := a.list("types")
	if len(names) == 0 {
		names = []string{"public_channel"}
	}
	var out []ChannelKind
	for _, name := range names {
		kind, isKnown := kindsByTypeName[name]
		refuseIf(!isKnown, "invalid_types")
		if kind == "" {
			a.requireScope("mpim:read")
			continue
		}
		a.requireScope(channelKinds[kind].read)
		out = append(out, kind)
	}
	return out
}

// conversationsList lists all public channels, and the private channels and direct messages that the bot is a member
// of.
func conversationsList(s *Server, r *apiRequest) fields {
	return s.listChannels(r, func(c *channel) bool { return c.Kind == Public || c.hasMember(r.app.BotUser) })
}

// usersConversations lists the channels of one person that conversationsList shows to the bot.
func usersConversations(s *Server, r *apiRequest) fields {
	user := cmp.Or(r.text("user"), r.app.BotUser)
	s.requirePerson(user)
	return s.listChannels(r, func(c *channel) bool {
		return c.hasMember(user) && (c.Kind == Public || c.hasMember(r.app.BotUser))
	})
}

func (s *Server) listChannels(r *apiRequest, isListed func(*channel) bool) fields {
	kinds := r.channelKindsArgument()
	excludeArchived := r.isTrue("exclude_archived")
	out := []fields{}
	for _, c := range s.channels.ordered {
		isExcluded := c.Archived && excludeArchived
		if slices.Contains(kinds, c.Kind) && !isExcluded && isListed(c) {
			out = append(out, c.apiObject(s, r.app))
		}
	}
	return paginate(r, "channels", out)
}

// conversationsMembers lists the members of public channels to non-members, too.
func conversationsMembers(s *Server, r *apiRequest) fields {
	c := s.requireReadableChannel(r)
	return paginate(r, "members", c.Members)
}

// conversationsOpen returns the direct message with one person. The workspace creates all direct messages at its start.
func conversationsOpen(s *Server, r *apiRequest) fields {
	if id := r.text("channel"); id != "" {
		c := s.requireChannel(id)
		refuseIf(c.Kind != Direct || !c.hasMember(r.app.BotUser), "channel_not_found")
		return fields{"channel": fields{"id": c.ID}, "no_op": true, "already_open": true}
	}
	users := r.list("users")
	refuseIf(len(users) == 0, "users_list_not_supplied")
	refuseIf(len(users) > 1, "not_supported_by_this_workspace") // group direct messages are not modelled
	p := s.requirePerson(users[0])
	c := s.findDirectChannel(r.app, p.ID)
	refuseIf(p.Kind == Deleted || c == nil, "user_disabled")
	out := fields{"channel": fields{"id": c.ID}}
	if r.isTrue("return_im") {
		out["channel"] = c.apiObject(s, r.app)
	}
	return out
}

// conversationsJoin adds the bot to a public channel. A bot can only be invited to a private channel.
func conversationsJoin(s *Server, r *apiRequest) fields {
	c := s.requireChannel(r.text("channel"))
	refuseIf(c.Kind == Private && !c.hasMember(r.app.BotUser), "channel_not_found")
	refuseIf(c.Kind != Public, "method_not_supported_for_channel_type")
	refuseIf(c.Archived, "is_archived")
	out := fields{}
	if c.hasMember(r.app.BotUser) {
		out["warning"] = "already_in_channel"
	} else {
		s.addMember(c, r.botPerson(s))
	}
	out["channel"] = c.apiObject(s, r.app)
	return out
}

const (
	defaultHistoryLimit = 100
	maxHistoryLimit     = 999
)

// requireHistoryRequest finds the conversation of a call, whose messages the bot may read only as a member, and the requested
// time range.
func (s *Server) requireHistoryRequest(r *apiRequest) (*channel, historyQuery) {
	c := s.requireRequestChannel(r)
	r.requireScope(channelKinds[c.Kind].history)
	refuseIf(!c.hasMember(r.app.BotUser), "not_in_channel")
	return c, r.historyQuery()
}

type historyQuery struct {
	oldest, latest  string
	inclusive       bool
	limit           int
	includeMetadata bool
}

// historyQuery reads the arguments of a call. A cursor is the timestamp of the last message of the previous page.
func (a *apiRequest) historyQuery() historyQuery {
	query := historyQuery{
		oldest: a.text("oldest"), latest: a.text("latest"), inclusive: a.isTrue("inclusive"),
		includeMetadata: a.isTrue("include_all_metadata"), limit: a.number("limit", defaultHistoryLimit, maxHistoryLimit),
	}
	if query.oldest == "0" {
		query.oldest = ""
	}
	if cursor := a.text("cursor"); cursor != "" {
		query.latest, query.inclusive = cursor, false
	}
	return query
}

func (h historyQuery) matchesTS(ts string) bool {
	if h.inclusive && (ts == h.oldest || ts == h.latest) {
		return true
	}
	return (h.oldest == "" || ts > h.oldest) && (h.latest == "" || ts < h.latest)
}

func (h historyQuery) apiObject(m *Message) Message {
	if h.includeMetadata {
		return m.apiObject()
	}
	return m.apiObjectWithoutMetadata()
}

// conversationsHistory returns the newest messages first, without ephemeral messages and replies in threads.
func conversationsHistory(s *Server, r *apiRequest) fields {
	c, query := s.requireHistoryRequest(r)
	out, next := []Message{}, ""
	for _, m := range slices.Backward(c.messages) {
		if m.ephemeralTo != "" || m.isThreadOnly() || !query.matchesTS(m.TS) {
			continue
		}
		if len(out) == query.limit {
			next = out[len(out)-1].TS
			break
		}
		out = append(out, query.apiObject(m))
	}
	return fields{
		"messages": out, "has_more": next != "", "pin_count": 0, "response_metadata": fields{"next_cursor": next},
	}
}

// conversationsReplies returns a thread with its first message, oldest first.
func conversationsReplies(s *Server, r *apiRequest) fields {
	c, query := s.requireHistoryRequest(r)
	m := c.findMessage(r.text("ts"))
	refuseIf(m == nil || m.ephemeralTo != "", "thread_not_found")
	if parent := c.findMessage(m.ThreadTS); parent != nil { // the timestamp is a reply's: return its whole thread
		m = parent
	}
	cursor := r.text("cursor")
	query.latest = r.text("latest")
	out, next := []Message{}, ""
	if cursor == "" {
		out = append(out, query.apiObject(m))
	}
	for _, reply := range m.replies {
		if reply.TS <= cursor || !query.matchesTS(reply.TS) {
			continue
		}
		if len(out) == query.limit {
			next = out[len(out)-1].TS
			break
		}
		out = append(out, query.apiObject(reply))
	}
	return fields{"messages": out, "has_more": next != "", "response_metadata": fields{"next_cursor": next}}
}
