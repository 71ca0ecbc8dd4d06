package clock

import (
	"context"
	"slices"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/problem"
)

// Heartbeat tells an external monitor that dbbot works, so that somebody notices when it is gone.
type Heartbeat struct {
	Send    func(context.Context) error // nil without a monitor
	IsReady func() bool
}

// heartbeatReadyTimeout keeps a start, or a new connection to Slack, from costing the call of a whole minute.
const heartbeatReadyTimeout = 20 * time.Second

// heartbeatStoppers mean that a backup is overdue, or that dbbot has long been unable to tell.
var heartbeatStoppers = []problem.Kind{problem.BackupNotStarted, problem.BackupTooOld, problem.BackupStoreUnreadable}

// listHeartbeatTasks returns a local task, because an installation that only answers questions has no ticks.
func (s *Scheduler) listHeartbeatTasks() []Task {
	if s.Heartbeat.Send == nil {
		return nil
	}
	return []Task{{
		Task: problem.Task{
			Name: "heartbeat", Activity: "Sending the heartbeat", Consequence: "An outage of dbbot may go unnoticed",
		},
		Interval: time.Minute, Timeout: tickTimeout, IsLocal: true, Run: s.sendHeartbeat,
	}}
}

func (s *Scheduler) sendHeartbeat(ctx context.Context) error {
	err := s.Heartbeat.waitUntilReady(ctx)
	if err == nil {
		err = s.checkNoBackupIsOverdue(ctx)
	}
	if err == nil {
		return s.Heartbeat.Send(ctx)
	}

	if !isStopping(ctx) {
		s.Log.Warn("dbbot sends no heartbeat", "because", ops.ErrorMessageWithHint(err, "The alarms were not read."))
	}
	return errSkipped // the monitor reports it
}

func (h Heartbeat) waitUntilReady(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, heartbeatReadyTimeout)
	defer cancel()

	for !h.IsReady() {
		if !ops.Sleep(ctx, readyPollInterval) {
			return &ops.Error{Message: "dbbot is not ready.", Hint: "Details: dbbot ready"}
		}
	}
	return nil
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
