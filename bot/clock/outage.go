package clock

import (
	"cmp"
	"context"
	"errors"
	"strconv"
	"sync"
	"time"

	"github.com/dbbot/dbbot/bot"
	"github.com/dbbot/dbbot/bot/chat"
	"github.com/dbbot/dbbot/commands/incidents"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/alarm"
	"github.com/dbbot/dbbot/ops/status/problem"
	"github.com/dbbot/dbbot/ops/status/trend"
)

const (
	// minFailedChecks is how many checks in a row dbbot's own database must fail before people are told, as with any other database.
	minFailedChecks = 2
	// outageMessageTimeout is for the messages of one check in one channel.
	outageMessageTimeout = 12 * time.Second
)

// outage is what this process knows about an outage of dbbot's own database. During an outage, dbbot cannot store alarms, but people need
// them most. So it keeps one message in each channel up to date without the database (outage_message.go).
type outage struct {
	mu            sync.Mutex
	failedChecks  int // in a row
	beganAt       time.Time
	refusesWrites bool                             // the database answers, but does not store observations
	readableSince time.Time                        // when the database began to answer without interruption; zero if it does not answer
	shownReason   *ops.Error                       // the reason in the messages
	lastReason    string                           // the reason at the last check
	messages      map[string]*stateDBOutageMessage // by channel; nil before the first check
}

// RaiseAlarmsOrPostStateDBOutage takes the databases that this process cannot reach, and raises alarms about them. If dbbot's own database cannot store
// the alarms, it posts about the outage. Every process calls it a few times a minute, because one process alone may have lost the
// connection. It logs its own errors.
func (s *Scheduler) RaiseAlarmsOrPostStateDBOutage(ctx context.Context, unreachable []problem.Problem) {
	o := &s.outage
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.messages == nil {
		s.adoptOutageMessages(ctx)
	}
	err := s.storeObservationsAndRecheckAlarms(ctx, unreachable)
	if ctx.Err() != nil { // the program is stopping, so the error says nothing about the database
		return
	}
	if err == nil {
		o.failedChecks, o.shownReason, o.lastReason = 0, nil, ""
		s.forEachOutageMessage(ctx, "the end of an outage could not be posted", s.endOutageMessage)
		return
	}
	o.failedChecks++
	if o.failedChecks == 1 {
		o.beganAt = s.Now()
		s.Log.Warn("the alarms could not be stored", "error", err, "cause", errors.Unwrap(err))
	}
	// Show a new reason only if it stays for two checks: while a server goes down, its errors change quickly.
	reason := innermostError(err)
	if o.shownReason == nil || reason.Message == o.lastReason {
		o.shownReason = reason
	}
	o.lastReason = reason.Message
	if o.failedChecks >= minFailedChecks {
		s.announceStateDBOutage(ctx, unreachable)
	}
}

// innermostError returns the error of the database itself, without the errors that wrap it.
func innermostError(err error) *ops.Error {
	innermost := &ops.Error{Message: "dbbot's own database does not answer."}
	for {
		userError, ok := errors.AsType[*ops.Error](err)
		if !ok {
			return innermost
		}
		innermost, err = userError, userError.Cause
	}
}

// storeObservationsAndRecheckAlarms stores the observations in dbbot's own database, and checks the other databases with open alarms.
func (s *Scheduler) storeObservationsAndRecheckAlarms(ctx context.Context, down []problem.Problem) error {
	o := &s.outage
	canRecheck := o.failedChecks == 0 || o.refusesWrites
	o.refusesWrites = false
	alarms, err := s.readFreshAlarmState(ctx)
	if err != nil {
		return err
	}
	if canRecheck { // right after an outage, the stored alarms are as old as the outage; the next check updates them
		err = s.recheckDatabasesWithAlarms(ctx, alarms, down)
	}
	if err == nil && o.failedChecks > 0 {
		err = s.updateAlarms(ctx, alarm.CheckResult{}) // test a write: the database may be read-only, or its disk still full
	}
	o.refusesWrites = err != nil
	return err
}

// readFreshAlarmState reads the alarms from dbbot's own database. It returns an error if the database answers, but no check has been stored
// lately.
func (s *Scheduler) readFreshAlarmState(ctx context.Context) (alarms alarm.State, err error) {
	ctx, cancel := context.WithTimeout(ctx, updateAlarmsTimeout)
	defer cancel()
	state, err := s.StateDB()
	if err == nil {
		alarms, err = state.ReadAlarmState(ctx)
	}
	o := &s.outage
	if err != nil {
		o.readableSince = time.Time{}
		return alarms, err
	}
	if o.readableSince.IsZero() {
		o.readableSince = s.Now()
	}
	// If no dbbot was running for some time, the last check is old, too; the next one comes within a minute.
	staleErr := alarms.CheckFreshness()
	if staleErr != nil && s.Now().Sub(o.readableSince) > alarm.MaxCheckAge {
		writeErr := state.AddSamples(ctx, []trend.Reading{}) // a write shows the reason why checks are not stored
		return alarms, cmp.Or(writeErr, staleErr)
	}
	s.gauges.setAlarmState(alarms)
	return alarms, nil
}

// announceStateDBOutage posts in the channels of the databases that are down at the same time. If there are none, it posts in the channel for
// messages about dbbot itself.
func (s *Scheduler) announceStateDBOutage(ctx context.Context, unreachableDatabases []problem.Problem) {
	o := &s.outage
	downByChannel := map[string][]problem.Problem{}
	for _, observation := range unreachableDatabases {
		if s.isConditionWatched(observation.Database, observation.Kind) {
			channel := s.alarmChannel(observation.Database)
			downByChannel[channel] = append(downByChannel[channel], observation)
		}
	}
	if len(downByChannel)+len(o.messages) == 0 {
		if o.failedChecks == minFailedChecks {
			return // wait for one more check, because other databases of the same server may be about to go down
		}
		downByChannel[s.ChannelOf("")] = nil
	}
	for channel := range downByChannel {
		if o.messages[channel] == nil && channel != "" {
			o.messages[channel] = &stateDBOutageMessage{}
		}
	}
	s.forEachOutageMessage(ctx, "an outage could not be posted", func(ctx context.Context, channel string, m *stateDBOutageMessage) error {
		return s.maintainOutageMessage(ctx, channel, m, downByChannel[channel])
	})
}

// forEachOutageMessage calls do for all messages at the same time, each with its own timeout, so that a channel for which Slack is slow
// does not delay the others. It logs errors with the text failureLogText, and forgets finished messages.
func (s *Scheduler) forEachOutageMessage(ctx context.Context, failureLogText string, do func(context.Context, string, *stateDBOutageMessage) error) {
	var wg sync.WaitGroup
	for channel, m := range s.outage.messages {
		wg.Go(func() {
			ctx, cancel := context.WithTimeout(ctx, outageMessageTimeout)
			defer cancel()
			if err := bot.CatchPanic(s.Log, func() error { return do(ctx, channel, m) }); err != nil {
				s.Log.Warn(failureLogText, "channel", channel, "error", err)
			}
		})
	}
	wg.Wait()
	for channel, m := range s.outage.messages {
		if m.isFinished {
			delete(s.outage.messages, channel)
		}
	}
}

// databaseNames returns the names of the databases, without duplicates.
func databaseNames(down []problem.Problem) (names []string) {
	for _, s := range down {
		names = ops.AppendNew(names, s.Database)
	}
	return names
}

// maxInheritedAge is how old an outage message may be that a new process takes over, and how long dbbot tries to post the end of an outage.
const maxInheritedAge = 12 * time.Hour

// adoptOutageMessages finds the outage messages that earlier processes did not finish. Whoever restarts the servers at night restarts
// dbbot, too.
func (s *Scheduler) adoptOutageMessages(ctx context.Context) {
	s.outage.messages = map[string]*stateDBOutageMessage{}
	ownDatabase := Database{} // ChannelOf("") is the channel for messages about dbbot itself
	for _, d := range append([]Database{ownDatabase}, s.Databases...) {
		if channel := s.ChannelOf(d.Name); channel != "" {
			s.outage.messages[channel] = &stateDBOutageMessage{}
		}
	}
	s.forEachOutageMessage(ctx, "earlier outage messages could not be read", func(ctx context.Context, channel string, m *stateDBOutageMessage) error {
		unfinished, found := s.loadOutageMessage(ctx, channel)
		if !found {
			unfinished, found = s.findUnfinishedOutageMessage(ctx, channel)
		}
		*m = unfinished
		m.isFinished = !found || !unfinished.EndedAt.IsZero()
		return nil
	})
}

// findUnfinishedOutageMessage searches the channel for an outage message without a reply about its end. It is needed if the coordinator has lost the
// message, for example because its data was in the process that ended.
func (s *Scheduler) findUnfinishedOutageMessage(ctx context.Context, channel string) (m stateDBOutageMessage, found bool) {
	since := s.Now().Add(-maxInheritedAge)
	destination := chat.Destination{Channel: channel}
	location, found, err := s.Messenger.LocateMessage(ctx, destination, outageMessageKey(channel), since)
	if errors.Is(err, chat.ErrDestinationGone) && s.ChannelOf("") != "" {
		m.InFallbackChannel = true
		destination := chat.Destination{Channel: s.ChannelOf("")}
		location, found, err = s.Messenger.LocateMessage(ctx, destination, outageMessageKey(channel), since)
	}
	if err != nil || !found {
		return m, false
	}
	thread := chat.Destination{Channel: location.Channel, Thread: location.Timestamp}
	_, hasEnded, err := s.Messenger.LocateMessage(ctx, thread, outageEndKey(channel), since)
	seconds, _ := strconv.ParseFloat(location.Timestamp, 64)
	m.Location, m.BeganAt = location, time.Unix(int64(seconds), 0)
	return m, err == nil && !hasEnded
}

// endOutageMessage changes a message to say that the outage is over, and posts a reply, because Slack notifies nobody when a message
// changes. If Slack refuses, the next check tries again.
func (s *Scheduler) endOutageMessage(ctx context.Context, channel string, m *stateDBOutageMessage) error {
	if m.Location.Timestamp == "" && !m.unconfirmedSince.IsZero() {
		if err := s.findUnconfirmedMessage(ctx, channel, m); err != nil {
			return err
		}
	}
	stored, isStored := s.loadOutageMessage(ctx, channel)
	isEndedByOther := isStored && m.isAt(stored.Location) && !stored.EndedAt.IsZero()
	isTooOld := !m.EndedAt.IsZero() && s.Now().Sub(m.EndedAt) > maxInheritedAge
	if m.Location.Timestamp == "" || isEndedByOther && !m.isOurs || isTooOld {
		m.isFinished = true
		return nil
	}
	switch {
	case isEndedByOther: // use the same times, so that the message does not change again
		m.BeganAt, m.EndedAt = stored.BeganAt, stored.EndedAt
	case m.EndedAt.IsZero():
		m.EndedAt = s.Now()
	}
	err := s.announceOutageEnd(ctx, channel, m, isEndedByOther)
	if err != nil && !errors.Is(err, chat.ErrDestinationGone) {
		return err
	}
	m.isFinished = true
	s.storeOutageMessage(ctx, channel, m)
	return nil
}

func (s *Scheduler) findUnconfirmedMessage(ctx context.Context, channel string, m *stateDBOutageMessage) (err error) {
	destination := chat.Destination{Channel: s.outageChannel(channel, m)}
	m.Location, _, err = s.Messenger.LocateMessage(ctx, destination, outageMessageKey(channel), m.unconfirmedSince)
	if err != nil {
		return err
	}
	m.BeganAt, m.isOurs, m.unconfirmedSince = m.unconfirmedSince, true, time.Time{}
	return nil
}

func (s *Scheduler) announceOutageEnd(ctx context.Context, channel string, m *stateDBOutageMessage, isEndedByOther bool) error {
	view := incidents.OwnDatabaseBackView(m.BeganAt, m.EndedAt)
	text := view.FormatText()
	if m.shownText != text { // even if another process has ended it: this process may have updated the message after that
		if err := s.Messenger.UpdateMessage(ctx, m.Location, chat.Post{View: view}); err != nil {
			return err
		}
		m.shownText = text
	}
	if !m.hasTurn && !isEndedByOther {
		m.hasTurn = s.Coordinator.TryClaimKey(ctx, outageEndKey(m.Location.Timestamp))
	}
	if !m.hasTurn {
		return nil
	}

	onlyThread := chat.Destination{Channel: m.Location.Channel, Thread: m.Location.Timestamp}
	_, err := s.postOrUpdateUnconfirmedPost(ctx, m, onlyThread, outageEndKey(channel), chat.Post{View: view})
	return err
}
