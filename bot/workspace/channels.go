package workspace

import (
	"encoding/base64"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"
)

// channel is a conversation with its messages, oldest first.
type channel struct {
	Channel
	created  time.Time
	messages []*Message

	deletedStamps []string // of the messages that left no tombstone
}

func (c *channel) hasMember(user string) bool { return slices.Contains(c.Members, user) }

func (c *channel) isShared() bool { return len(c.SharedWith) > 0 }

// isVisibleTo reports whether a person can read the channel. Members can read every channel, and full members of the
// workspace can also read public channels.
func (c *channel) isVisibleTo(p *Person) bool {
	if p == nil || p.Kind == Deleted {
		return false
	}
	return c.hasMember(p.ID) || c.Kind == Public && (p.Kind == Member || p.Kind == Bot)
}

func (s *Server) requireVisibleChannel(p *Person, id string) *channel {
	c := s.requireChannel(id)
	refuseIf(!c.isVisibleTo(p), "channel_not_found")
	return c
}

// findDirectChannel returns the direct message between an app's bot and a person, or nil if there is none.
func (s *Server) findDirectChannel(a *app, user string) *channel {
	return findFirst(s.channels.ordered, func(c *channel) bool {
		return c.Kind == Direct && c.User == user && c.hasMember(a.BotUser)
	})
}

// findChannelByName finds a channel by its name, with or without the #. It does not find direct messages.
func (s *Server) findChannelByName(name string) *channel {
	name = strings.TrimPrefix(name, "#")
	return findFirst(s.channels.ordered, func(c *channel) bool { return c.Name == name && c.Kind != Direct })
}

// channelKinds holds Slack's names for each kind of conversation.
var channelKinds = map[ChannelKind]struct {
	read, history string // the scopes for reading the conversation's properties, and its messages
	subscription  string // the event type that apps subscribe to for its messages
	event         string // channel_type in events
	name          string // the name in interaction payloads; empty means the channel's own name
}{
	Public:  {"channels:read", "channels:history", "message.channels", "channel", ""},
	Private: {"groups:read", "groups:history", "message.groups", "group", "privategroup"},
	Direct:  {"im:read", "im:history", "message.im", "im", "directmessage"},
}

// requireReadableChannel finds the conversation of a call and requires the scope for its kind.
func (s *Server) requireReadableChannel(r *apiRequest) *channel {
	c := s.requireRequestChannel(r)
	r.requireScope(channelKinds[c.Kind].read)
	return c
}

func (s *Server) requireChannel(id string) *channel {
	c := s.channels.byID[id]
	refuseIf(c == nil, "channel_not_found")
	return c
}

// requireRequestChannel finds the conversation that a call names. The conversation must be public, or the bot must be a
// member.
func (s *Server) requireRequestChannel(r *apiRequest) *channel {
	c := s.requireChannel(r.text("channel"))
	refuseIf(c.Kind != Public && !c.hasMember(r.app.BotUser), "channel_not_found")
	return c
}

func (c *channel) apiObject(s *Server, a *app) fields {
	out := fields{
		"id": c.ID, "created": c.created.Unix(), "is_archived": c.Archived, "is_org_shared": false, "is_im": c.Kind == Direct,
		"context_team_id": s.cfg.Team.ID, "updated": c.created.UnixMilli(),
	}
	if c.Kind == Direct {
		out["user"], out["is_open"] = c.User, true
		return out
	}
	teamIDs := append([]string{s.cfg.Team.ID}, c.SharedWith...)
	maps.Copy(out, fields{
		"name": c.Name, "name_normalized": c.Name, "previous_names": []string{}, "creator": slackbotID, "unlinked": 0,
		"is_channel": c.Kind == Public, "is_group": false, "is_mpim": false, "is_private": c.Kind == Private,
		"is_general": c.Name == "general", "is_member": c.hasMember(a.BotUser),
		"is_shared": c.isShared(), "is_ext_shared": c.isShared(), "shared_team_ids": teamIDs,
		"is_pending_ext_shared": false, "pending_shared": []string{},
		"topic":   fields{"value": c.Topic, "creator": "", "last_set": 0},
		"purpose": fields{"value": c.Purpose, "creator": "", "last_set": 0},
	})
	if c.isShared() {
		out["connected_team_ids"], out["conversation_host_id"] = c.SharedWith, s.cfg.Team.ID
	}
	return out
}

// addMember adds a person to a channel and informs the pages and the apps. Callers hold mu.
func (s *Server) addMember(c *channel, p *Person) {
	c.Members = append(c.Members, p.ID)
	s.sendMembershipChange(c, p, "member_joined_channel")
}

// removeMember removes a person from a channel and informs the pages and the apps. Callers hold mu.
func (s *Server) removeMember(c *channel, p *Person) {
	c.Members = difference(c.Members, []string{p.ID})
	s.sendMembershipChange(c, p, "member_left_channel")
}

func (s *Server) sendMembershipChange(c *channel, p *Person, event string) {
	s.sendChannelToPages(c)
	for _, a := range s.apps {
		s.sendEvent(a, c, event, fields{
			"type": event, "user": p.ID, "channel": c.ID, "channel_type": strings.ToUpper(c.ID[:1]),
			"team": s.cfg.Team.ID, "event_ts": s.nextTS(),
		})
	}
}

// sendChannelToPages sends every page the channel's new state, or that its person can no longer see the channel.
func (s *Server) sendChannelToPages(c *channel) {
	for stream := range s.pageHub.streams {
		state := fields{"id": c.ID, "visible": false}
		if c.isVisibleTo(stream.person) {
			state = c.pageObject(stream.person)
			state["visible"] = true
		}
		s.pageHub.publish("channel", audience{user: stream.person.ID}, func() any { return fields{"channel": state} })
	}
}

// paginate returns one page of a list in the field name, and the cursor of the next page.
func paginate[T any](r *apiRequest, name string, list []T) fields {
	limit := r.number("limit", 100, 1000)
	start := 0
	if cursor := r.text("cursor"); cursor != "" {
		decoded, _ := base64.StdEncoding.DecodeString(cursor) // Atoi refuses the result if this fails
		index, err := strconv.Atoi(strings.TrimPrefix(string(decoded), "at:"))
		refuseIf(err != nil || index < 0 || index > len(list), "invalid_cursor")
		start = index
	}
	end := min(start+limit, len(list))
	next := ""
	if end < len(list) {
		next = base64.StdEncoding.EncodeToString([]byte("at:" + strconv.Itoa(end)))
	}
	return fields{name: append([]T{}, list[start:end]...), "response_metadata": fields{"next_cursor": next}}
}
