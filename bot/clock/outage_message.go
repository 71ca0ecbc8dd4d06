package clock

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"time"

	"github.com/dbbot/dbbot/bot"
	"github.com/dbbot/dbbot/bot/chat"
	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/incidents"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/problem"
)

// stateDBOutageMessage is the message about an outage in one channel. The instances share it through the coordinator. If the coordinator loses it,
// there may be two messages, which is better than none.
type stateDBOutageMessage struct {
	Location chat.MessageLocation `json:"At"`
	BeganAt  time.Time            `json:"Began"`
	// the message is in ChannelOf(""), because dbbot cannot post in its own channel
	InFallbackChannel bool      `json:"Away,omitempty"`
	AlertedDatabases  []string  `json:"Told,omitempty"` // databases about which people were notified
	AlertedAt         time.Time `json:"Called"`         // when people were last notified
	EndedAt           time.Time `json:"Over,omitzero"`  // when the outage ended, according to the message

	isOurs           bool      // this process keeps the message up to date
	shownText        string    // the current text of the message
	hasTurn          bool      // of all instances, this process posts the next message that must be posted only once
	unconfirmedSince time.Time // when dbbot posted a message that Slack did not confirm; zero if there is none
	isFinished       bool      // nothing is left to post
}

// alertGroupingTime is the time during which dbbot does not notify the same people again about more databases. If a server goes down, dbbot
// notices its databases one after the other.
const alertGroupingTime = time.Minute

func (s *stateDBOutageMessage) isAt(location chat.MessageLocation) bool {
	return s.Location.Channel == location.Channel && s.Location.Timestamp == location.Timestamp
}

func outageMessageKey(channel string) string { return "outage " + channel }

func outageEndKey(channel string) string { return outageMessageKey(channel) + " over" }

// maintainOutageMessage posts the message of a channel or updates it. If the message was deleted, it posts a new one in the same channel.
// If that is impossible, it posts in the channel for messages about dbbot itself.
func (s *Scheduler) maintainOutageMessage(
	ctx context.Context, channel string, m *stateDBOutageMessage, down []problem.Problem,
) error {
	stored, isStored := s.loadOutageMessage(ctx, channel)
	switch {
	case isStored && stored.EndedAt.After(s.outage.beganAt):
		return nil // another process has seen the end of the outage; this one will see it at the next check
	case isStored && !stored.EndedAt.IsZero() && m.isAt(stored.Location):
		*m = stateDBOutageMessage{} // the message belongs to an earlier outage
	case isStored && stored.EndedAt.IsZero() && !m.isOurs:
		*m = stored
		return nil
	}
	m.isOurs, m.EndedAt = m.Location.Timestamp != "", time.Time{} // take over the message of a process that has ended
	for {
		err := s.postOrUpdateOutage(ctx, channel, m, down)
		switch {
		case !errors.Is(err, chat.ErrDestinationGone):
			return err
		case m.Location.Timestamp != "":
			m.Location, m.isOurs = chat.MessageLocation{}, false
		case !m.InFallbackChannel && s.ChannelOf("") != "":
			m.InFallbackChannel = true
		default:
			return err
		}
	}
}

func (s *Scheduler) postOrUpdateOutage(
	ctx context.Context, channel string, m *stateDBOutageMessage, down []problem.Problem,
) error {
	down = ops.Map(down, func(o problem.Problem) problem.Problem {
		return s.Bot.HidePrivateDetails(o, s.outageChannel(channel, m))
	})
	post := chat.Post{View: incidents.StateDatabaseDownView(down, s.outage.beganAt, s.outage.shownReason)}
	bot.AddCallTokens(post.View.Buttons)
	s.addAlertMentions(ctx, &post, databaseNames(down))
	if m.InFallbackChannel && s.ChannelOf("") != channel {
		post.View.Notes = append(post.View.Notes, incidents.UnwritableChannelNote(channel))
	}
	text := post.View.FormatText()
	if m.isOurs {
		if m.shownText != text {
			if err := s.Messenger.UpdateMessage(ctx, m.Location, post); err != nil {
				return err
			}
		}
	} else {
		if !m.hasTurn {
			m.hasTurn = s.Coordinator.TryClaimKey(ctx, outageMessageKey(channel)+s.Now().Format(" 15:04"))
		}
		if !m.hasTurn {
			return nil // another instance is posting it
		}
		destination := chat.Destination{Channel: s.outageChannel(channel, m)}
		location, err := s.postOrUpdateUnconfirmedPost(ctx, m, destination, outageMessageKey(channel), post)
		if err != nil {
			return err
		}
		m.Location, m.BeganAt, m.isOurs, m.hasTurn, m.AlertedAt = location, s.outage.beganAt, true, false, time.Time{}
	}
	m.shownText = text
	if m.AlertedAt.IsZero() { // the new message has just notified people, or the message of an earlier process did
		m.AlertedDatabases, m.AlertedAt = databaseNames(down), s.Now()
	}
	err := s.alertNewlyDownDatabases(ctx, channel, m, down)
	s.storeOutageMessage(ctx, channel, m) // at each check, because the coordinator forgets it after half an hour
	return err
}

func (s *Scheduler) outageChannel(channel string, m *stateDBOutageMessage) string {
	if m.InFallbackChannel {
		return s.ChannelOf("")
	}
	return channel
}

// addAlertMentions mentions the people to notify about some databases. For no databases, it mentions those to notify about dbbot itself.
func (s *Scheduler) addAlertMentions(ctx context.Context, post *chat.Post, databases []string) {
	if len(databases) == 0 {
		databases = []string{""}
	}
	if mentions := s.Bot.AlertMentions(ctx, databases); mentions != nil {
		post.View.Lead = answer.JoinTexts(" ", post.View.Lead, mentions)
	}
}

// alertNewlyDownDatabases notifies people about databases that have gone down since the last notification.
func (s *Scheduler) alertNewlyDownDatabases(
	ctx context.Context, channel string, m *stateDBOutageMessage, down []problem.Problem,
) error {
	wasAlerted := func(observation problem.Problem) bool {
		return slices.Contains(m.AlertedDatabases, observation.Database)
	}
	newlyDown := slices.DeleteFunc(slices.Clone(down), wasAlerted)
	if len(newlyDown) == 0 {
		return nil
	}
	newNames := databaseNames(newlyDown)
	allNames := slices.Concat(m.AlertedDatabases, newNames)
	isSamePeople := len(m.AlertedDatabases) > 0 &&
		slices.Equal(s.Bot.AlertMentions(ctx, allNames), s.Bot.AlertMentions(ctx, m.AlertedDatabases))
	if !isSamePeople || s.Now().Sub(m.AlertedAt) >= alertGroupingTime {
		post := chat.Post{View: incidents.MoreDatabasesDownView(newlyDown)}
		s.addAlertMentions(ctx, &post, newNames)
		if _, err := s.postOrUpdateUnconfirmedPost(ctx, m, threadOf(m), outageMessageKey(channel)+" and "+newNames[0], post); err != nil {
			return err
		}
		m.AlertedAt = s.Now()
	}
	m.AlertedDatabases = allNames
	return nil
}

// threadOf returns the message's thread. Slack also shows the replies in the channel.
func threadOf(m *stateDBOutageMessage) chat.Destination {
	return chat.Destination{Channel: m.Location.Channel, Thread: m.Location.Timestamp, Broadcast: true}
}

// postOrUpdateUnconfirmedPost posts a message. If Slack did not confirm the last post, it first looks for that one and updates it.
func (s *Scheduler) postOrUpdateUnconfirmedPost(
	ctx context.Context, m *stateDBOutageMessage, to chat.Destination, key string, post chat.Post,
) (location chat.MessageLocation, err error) {
	if !m.unconfirmedSince.IsZero() {
		location, found, err := s.Messenger.LocateMessage(ctx, to, key, m.unconfirmedSince)
		if err != nil {
			return location, err
		}
		if found {
			m.unconfirmedSince = time.Time{}
			return location, s.Messenger.UpdateMessage(ctx, location, post)
		}
	}
	startedAt := s.Now()
	location, err = s.Messenger.PostMessage(ctx, to, key, post)
	isUnconfirmed := errors.Is(err, chat.ErrOutcomeUnknown) || errors.Is(err, context.DeadlineExceeded)
	switch {
	case !isUnconfirmed:
		m.unconfirmedSince = time.Time{}
	case m.unconfirmedSince.IsZero():
		m.unconfirmedSince = startedAt
	}
	return location, err
}

func (s *Scheduler) storeOutageMessage(ctx context.Context, channel string, m *stateDBOutageMessage) {
	if value, err := json.Marshal(m); err == nil {
		s.Coordinator.StoreValue(ctx, outageMessageKey(channel), value)
	}
}

func (s *Scheduler) loadOutageMessage(ctx context.Context, channel string) (m stateDBOutageMessage, found bool) {
	value, found := s.Coordinator.LoadValue(ctx, outageMessageKey(channel))
	return m, found && json.Unmarshal(value, &m) == nil && m.Location.Timestamp != ""
}
