package clock

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/dbbot/dbbot/bot"
	"github.com/dbbot/dbbot/commands/backups"
	"github.com/dbbot/dbbot/commands/weekly"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/rules/audit"
	"github.com/dbbot/dbbot/ops/state/storage"
	"github.com/dbbot/dbbot/ops/status/trend"
)

const (
	// maxWeeklyMessageDelay is the delay after which dbbot leaves out a weekly message.
	maxWeeklyMessageDelay = 24 * time.Hour
	// maxWeeklyRequests limits how many successful requests the message counts, and how many unsuccessful ones.
	maxWeeklyRequests = 200
	// weeklyReadTimeout is for the optional parts of the message.
	weeklyReadTimeout = 20 * time.Second
)

// postDueWeeklyMessage sums up the last week of the database when that is due.
func (bc *backupCheck) postDueWeeklyMessage(ctx context.Context) error {
	channel := bc.clock.ChannelOf(bc.Target.Database)
	slot, err := bc.findDueSlot(ctx, "digest "+bc.Target.Database, *bc.DigestSchedule)
	switch {
	case err != nil || slot.Due.IsZero():
		return err
	case bc.now.Sub(slot.Due) > maxWeeklyMessageDelay || channel == "":
		return bc.stateDB.MarkSlotHandled(ctx, slot.ScheduleSlot)
	case !bc.isStoreRead: // there is an alarm about the store
		return nil
	}

	week, err := bc.readWeek(ctx, bc.now.In(slot.Due.Location()))
	if err != nil {
		return err
	}

	readCtx, cancel := context.WithTimeout(ctx, weeklyReadTimeout)
	defer cancel()
	view := bc.clock.Weekly.BuildView(readCtx, week)
	for _, part := range view.Parts {
		bot.AddCallTokens(part.Section.Buttons)
	}

	m := storage.Message{
		Key:  slot.Key + " " + slot.Due.UTC().Format(time.RFC3339),
		Kind: storage.NoticeMessage, Recipient: channel, Body: bot.MessageBody{View: view}.Encode(),
	}
	entry := audit.Entry{Event: audit.BackupSummaryPosted, Database: bc.Target.Database, IdempotencyKey: m.Key}
	return bc.stateDB.AddMessageUnlessSlotHandled(ctx, slot.ScheduleSlot, m, entry)
}

func (bc *backupCheck) readWeek(ctx context.Context, endsAt time.Time) (weekly.Week, error) {
	stored := backups.DatabaseBackups{Target: bc.Target, Rules: bc.Rules, StoreContents: bc.contents}
	stored.ReadAt = endsAt
	week := weekly.Week{DatabaseBackups: stored, EndsAt: endsAt}
	if bc.Schedule != nil {
		week.NextBackupAt = bc.Schedule.Next(bc.now)
	}

	var errs [4]error
	week.Succeeded, errs[0] = bc.listRequestsOfWeek(ctx, approval.Succeeded)
	week.Failed, errs[1] = bc.listRequestsOfWeek(ctx, approval.Failed, approval.Interrupted, approval.Cancelled, approval.Invalidated)
	week.Alarms, errs[2] = bc.stateDB.ReadAlarmState(ctx)
	week.StatementReadings, errs[3] = bc.stateDB.ListAllStatementReadings(ctx, bc.Target.Database)
	return week, errors.Join(errs[:]...)
}

func (bc *backupCheck) listRequestsOfWeek(ctx context.Context, states ...approval.State) ([]approval.Request, error) {
	weekAgo := bc.now.Add(-trend.Week)
	requests, err := bc.stateDB.ListRequests(ctx, approval.Filter{
		States: states, Databases: []string{bc.Target.Database}, Since: weekAgo, Limit: maxWeeklyRequests,
	})
	return slices.DeleteFunc(requests, func(r approval.Request) bool { return r.EndedAt.Before(weekAgo) }), err
}
