package clock

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/dbbot/dbbot/bot"
	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/alarm"
	"github.com/dbbot/dbbot/ops/audit"
	"github.com/dbbot/dbbot/ops/migrate"
	"github.com/dbbot/dbbot/ops/postgres"
	"github.com/dbbot/dbbot/ops/postgres/connect"
	"github.com/dbbot/dbbot/ops/statedb"
)

// ticksPerDriftCheck makes this check rarer than others, because it reads the whole catalogue.
const ticksPerDriftCheck = 5

// announceAllDrift checks only the databases that dbbot has just read, so that it wakes none. After a migration it checks
// at once, because it cannot notice edits until it has recorded the new schema.
func (s *Scheduler) announceAllDrift(ctx context.Context, state StateDB, statuses []postgres.Status) {
	forEachConcurrently(s.DriftDatabases, func(target ops.Target) {
		name := target.Database
		i := slices.IndexFunc(statuses, func(status postgres.Status) bool { return status.Target.Database == name && status.Down == nil })
		if i < 0 {
			return
		}

		key := "drift " + name
		if history, isRead := statuses[i].MigrationHistory.Value.(migrate.History); isRead {
			key += fmt.Sprint(history.Position(), history.Running != nil)
		}
		if !s.tryStartInterval(key, ticksPerDriftCheck*cmp.Or(s.CheckInterval, time.Minute)) {
			return
		}

		task := alarm.Task{
			Name: "drift", Database: name,
			Activity: "Comparing the schema of " + name, Consequence: "Schema changes outside migrations go unnoticed on " + name,
		}
		s.runTask(task, func() error { return s.announceDrift(ctx, state, target) })
	})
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
