package clock

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/problem"
)

// Heartbeat tells an external monitor that dbbot works, so that somebody notices when it is gone.
type Heartbeat struct {
	Send      func(context.Context) error // nil without a monitor
	Readiness func() Readiness
	// CheckToken asks Slack whether dbbot may post. Its error wraps ops.ErrUnavailable if waiting may help.
	CheckToken func(context.Context) error
}

// heartbeatReadyTimeout keeps a start, or a new connection to Slack, from costing the call of a whole minute.
const heartbeatReadyTimeout = 20 * time.Second

// maxSlackOutage lets two more heartbeats pass after the last one at which Slack worked.
const maxSlackOutage = 150 * time.Second

// maxMessageDelay is the longest pause between two attempts to send a message, unless Slack asks for a longer one.
const maxMessageDelay = time.Minute

// stalledDeliveryReadTimeout leaves time to call the monitor.
const stalledDeliveryReadTimeout = 5 * time.Second

// heartbeatStoppers mean that a backup is overdue, or that dbbot has long been unable to tell.
var heartbeatStoppers = []problem.Kind{problem.BackupNotStarted, problem.BackupTooOld, problem.BackupStoreUnreadable}

// listHeartbeatTasks returns a local task, because an installation that only answers questions has no ticks.
func (s *Scheduler) listHeartbeatTasks() []Task {
	if s.Heartbeat.Send == nil {
		return nil
	}
	sender := &heartbeatSender{Scheduler: s}
	return []Task{{
		Task: problem.Task{
			Name: "heartbeat", Activity: "Sending the heartbeat", Consequence: "An outage of dbbot may go unnoticed",
		},
		Interval: time.Minute, Timeout: tickTimeout, IsLocal: true, Run: sender.sendHeartbeat,
	}}
}

// heartbeatSender belongs to one timer, whose runs do not overlap.
type heartbeatSender struct {
	*Scheduler
	couldPostAt time.Time
}

func (h *heartbeatSender) sendHeartbeat(ctx context.Context) error {
	err := h.checkPostingDespiteShortOutage(ctx)
	if err == nil {
		err = h.checkNoBackupIsOverdue(ctx)
	}
	if err == nil {
		return h.Heartbeat.Send(ctx)
	}

	if !isStopping(ctx) {
		h.Log.Warn("dbbot sends no heartbeat", "because", ops.ErrorMessageWithHint(err, "The alarms were not read."))
	}
	return errSkipped // the monitor reports it
}

func (h *heartbeatSender) checkPostingDespiteShortOutage(ctx context.Context) error {
	startedAt := time.Now()
	err := h.checkPosting(ctx)
	if err == nil {
		h.couldPostAt = startedAt
	}

	isShortOutage := errors.Is(err, ops.ErrUnavailable) && startedAt.Sub(h.couldPostAt) < maxSlackOutage
	if isShortOutage {
		return nil
	}
	return err
}

// checkPosting asks Slack each time, so that it notices a revoked token before an alarm needs it.
func (s *Scheduler) checkPosting(ctx context.Context) error {
	if err := s.Heartbeat.waitUntilReady(ctx); err != nil {
		return err
	}
	if err := s.Heartbeat.CheckToken(ctx); err != nil {
		return err
	}

	if s.isDeliveryStalled(ctx) {
		return &ops.Error{
			Message: "Slack accepts none of dbbot's messages.", Hint: undeliveredHint, Cause: ops.ErrUnavailable,
		}
	}
	return nil
}

func (h Heartbeat) waitUntilReady(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, heartbeatReadyTimeout)
	defer cancel()

	readiness := h.Readiness()
	for !readiness.Ready && ops.Sleep(ctx, readyPollInterval) {
		readiness = h.Readiness()
	}
	if readiness.Ready {
		return nil
	}

	notReady := &ops.Error{Message: "dbbot is not ready.", Hint: "Details: dbbot ready"}
	if lacksOnlySlack := !readiness.Slack.OK && readiness.Changes == nil; lacksOnlySlack {
		notReady.Cause = ops.ErrUnavailable
	}
	return notReady
}

// isDeliveryStalled is false without the state database, which has the waiting messages.
func (s *Scheduler) isDeliveryStalled(ctx context.Context) bool {
	state, err := s.StateDB()
	if err != nil {
		return false
	}

	ctx, cancel := context.WithTimeout(ctx, stalledDeliveryReadTimeout)
	defer cancel()
	isStalled, err := state.IsDeliveryStalled(ctx, maxMessageDelay)
	return err == nil && isStalled
}

// checkNoBackupIsOverdue reads only the stored alarms, so it wakes no database. It also fails without the state
// database and without ticks, because no backup starts then.
func (s *Scheduler) checkNoBackupIsOverdue(ctx context.Context) error {
	expected := ops.Filter(s.Backups, func(b BackupSettings) bool { return b.Schedule != nil || b.Rules.MaxAge > 0 })
	if len(expected) == 0 {
		return nil
	}

	state, err := s.StateDB()
	if err != nil {
		return err
	}
	alarms, err := state.ReadAlarmState(ctx)
	if err != nil {
		return err
	}

	for _, settings := range expected {
		for _, open := range alarms.OpenAlarms(settings.Target.Database) {
			if slices.Contains(heartbeatStoppers, open.Kind) {
				return &ops.Error{Message: open.Summary, Hint: "Details: /db backup list " + open.Database}
			}
		}
	}
	return alarms.CheckFreshness()
}
