package clock

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/dbbot/dbbot/bot"
	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/alarm"
	"github.com/dbbot/dbbot/ops/audit"
	"github.com/dbbot/dbbot/ops/migrate"
	"github.com/dbbot/dbbot/ops/postgres/connect"
	"github.com/dbbot/dbbot/ops/statedb"
	"github.com/dbbot/dbbot/ops/task"
)

// ticksPerDriftCheck makes this check rarer than others, because it reads the whole catalogue.
const ticksPerDriftCheck = 5

// driftChecks has the last check of each database.
var driftChecks = task.Kind[driftCheck]{Name: "drift_check", Version: 1}

type driftCheck struct {
	At      time.Time
	History string // changes with each migration
}

func (t *tick) newDriftTask(target ops.Target) Task {
	name := target.Database
	return Task{
		Task: alarm.Task{
			Name: "drift", Database: name, Activity: "Comparing the schema of " + name,
			Consequence: "Schema changes outside migrations go unnoticed on " + name,
		},
		Timeout: tickTimeout, After: statusesTask.Name,
		Run: func(ctx context.Context) error { return t.announceDriftIfDue(ctx, target) },
	}
}

// announceDriftIfDue checks only a database that dbbot has just read, so that it wakes none. After a migration it
// checks at once, because it cannot notice edits until it has recorded the new schema.
func (t *tick) announceDriftIfDue(ctx context.Context, target ops.Target) error {
	status, isRead := t.findStatus(target.Database)
	if !isRead {
		return errSkipped
	}
	last, err := driftChecks.Read(ctx, t.state, target.Database)
	if err != nil {
		return err
	}

	check := driftCheck{At: last.ReadAt}
	if history, isRead := status.MigrationHistory.Value.(migrate.History); isRead {
		check.History = fmt.Sprint(history.Position(), history.Running != nil)
	}
	isRecent := check.At.Sub(last.Value.At) < ticksPerDriftCheck*cmp.Or(t.CheckInterval, time.Minute)
	if isRecent && check.History == last.Value.History {
		return errSkipped
	}

	return errors.Join(t.announceDrift(ctx, t.state, target), driftChecks.Write(ctx, t.state, target.Database, check))
}

// announceDrift posts one message when the schema begins to differ, and updates it until that ends.
func (s *Scheduler) announceDrift(ctx context.Context, state StateDB, target ops.Target) error {
	notice, err := s.Migrations.CheckDrift(ctx, target)
	if connect.IsLockTimeout(err) { // usually a migration; a lock that lasts has its own alarm
		return nil
	}
	if err != nil || s.ChannelOf(target.Database) == "" {
		return err
	}
	announced, err := readAnnouncedDrift(ctx, state, target.Database)
	if err != nil || announced == notice.Summary {
		return err
	}

	if notice.Summary == "" {
		notice.View.Notes = answer.NonEmptyLines("Last reported: " + announced)
	}

	slotKey := "drift " + target.Database + " "
	_, now, err := state.RegisterSchedule(ctx, slotKey, audit.SchemaCompared)
	key := slotKey + now.UTC().Format(time.RFC3339Nano)
	if err == nil && announced != "" {
		var lastKey string
		lastKey, err = state.FindLastNoticeKey(ctx, slotKey)
		key = cmp.Or(lastKey, key)
	}
	if err != nil {
		return err
	}

	m := statedb.Message{
		Key: key, Kind: statedb.NoticeMessage, Recipient: s.ChannelOf(target.Database), Body: bot.MessageBody{View: notice.View}.Encode(),
	}
	entry := audit.Entry{Event: audit.SchemaCompared, Database: target.Database, Detail: notice.Summary}
	return state.AddMessageUnlessSlotHandled(ctx, statedb.ScheduleSlot{Key: slotKey, Due: now.Add(time.Microsecond)}, m, entry)
}

// readAnnouncedDrift returns "" if no message about changes outside of migrations is open.
func readAnnouncedDrift(ctx context.Context, state StateDB, database string) (summary string, _ error) {
	entries, err := state.ListAuditEntries(ctx, audit.Filter{Databases: []string{database}, Events: []string{audit.SchemaCompared}, Limit: 1})
	if len(entries) == 0 || entries[0].Event != audit.SchemaCompared {
		return "", err
	}
	return entries[0].Detail, err
}
