package clock

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/dbbot/dbbot/bot"
	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/backups"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/incidents"
	"github.com/dbbot/dbbot/commands/limits"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/rules/audit"
	"github.com/dbbot/dbbot/ops/state/storage"
	"github.com/dbbot/dbbot/ops/status/problem"
)

// minTurnTimeout is how long a backup may wait for its turn if the next one is due earlier. If a hundred backups are due at three o'clock,
// some wait long.
const minTurnTimeout = 30 * time.Minute

const (
	// maxReusedCardAge is how long further attempts take over the card of a failed backup. Nobody looks at an older message.
	maxReusedCardAge = 12 * time.Hour
	// failedCardTTL is how long that card waits for the news of a later backup. It is enough for a weekly schedule.
	failedCardTTL = 8 * 24 * time.Hour
)

// dueWork is the latest slot of a schedule that is due and not handled. Due is zero if there is none.
type dueWork struct {
	storage.ScheduleSlot
	handledUntil time.Time
	missedCount  int  // of the earlier slots
	isFirst      bool // the backup is for an empty store, and does not belong to the schedule

	attempt       int                // 1, unless it is the retry of a backup
	failedRequest approval.RequestID // whose card the backup takes over; may be 0
}

func (bc *backupCheck) findDueSlot(ctx context.Context, key string, schedule backup.Schedule) (dueWork, error) {
	since, now, err := bc.stateDB.RegisterSchedule(ctx, key, schedule.String())
	if err != nil {
		return dueWork{}, err
	}
	bc.now = now
	due, missedCount := schedule.FindLastMissedRun(since, now)
	slot := storage.ScheduleSlot{Key: key, Due: due}
	return dueWork{ScheduleSlot: slot, handledUntil: since, missedCount: missedCount, attempt: 1}, nil
}

// findDueBackup also finds the retry of a backup that has failed since the last handled slot. A retry is a slot of the same schedule, so
// only one instance requests it, and the next regular backup replaces it.
func (bc *backupCheck) findDueBackup(ctx context.Context) (dueWork, error) {
	work, err := bc.findDueSlot(ctx, "backup "+bc.Target.Database, *bc.Schedule)
	if err != nil {
		return work, err
	}

	failed, err := bc.findLastRequest(ctx, approval.Filter{
		Requester: ops.PersonID{Team: bc.clock.Bot.Team(), User: ops.DbbotUser}, Since: bc.now.Add(-failedCardTTL),
		States: []approval.State{approval.Failed, approval.Cancelled, approval.Interrupted, approval.Invalidated},
	})
	if err != nil || failed.ID == 0 {
		return work, err
	}

	attempt, due := backups.FindRetry(failed)
	hasRetry := attempt > 0 && failed.EndedAt.After(work.handledUntil)
	if work.Due.IsZero() && hasRetry && !due.After(bc.now) {
		work.Due, work.attempt = due, attempt
	}

	later, err := bc.findLastRequest(ctx, approval.Filter{States: []approval.State{approval.Succeeded}, Since: failed.EndedAt})
	switch {
	case later.ID != 0:
		err = bc.noteSuccessOnFailedCard(ctx, failed.ID, later)
	case bc.now.Sub(failed.EndedAt) < maxReusedCardAge:
		work.failedRequest = failed.ID
	}
	return work, err
}

// findLastRequest returns the zero request if no backup of the database matches.
func (bc *backupCheck) findLastRequest(ctx context.Context, filter approval.Filter) (approval.Request, error) {
	filter.Command, filter.Databases, filter.Limit = command.BackupNowInfo.Path, []string{bc.Target.Database}, 1
	found, err := bc.stateDB.ListRequests(ctx, filter)
	if len(found) == 0 {
		return approval.Request{}, err
	}
	return found[0], err
}

// noteSuccessOnFailedCard does nothing if the card has the note already, or if a later attempt has taken the card over.
func (bc *backupCheck) noteSuccessOnFailedCard(ctx context.Context, failed approval.RequestID, later approval.Request) error {
	card, err := bc.stateDB.FindCard(ctx, failed)
	if errors.Is(err, approval.ErrNotFound) {
		return nil
	}
	if err != nil || card.IsGivenUp || bot.ParseCardSupplement(card.Body).CheckCount > 0 {
		return err
	}

	section := answer.Section{
		ID: "follow_up", Title: incidents.FollowUpTitle, Severity: ops.OK,
		Summary: answer.Textf("a backup succeeded %v", answer.MomentSpan(later.EndedAt)),
	}
	return bc.stateDB.SupplementCard(ctx, card, bot.CardSupplement{Section: section, CheckCount: 1}.Encode())
}

// requestDueBackup requests a scheduled backup if one is due.
func (bc *backupCheck) requestDueBackup(ctx context.Context) error {
	if bc.Schedule == nil {
		return nil
	}
	work, err := bc.findDueBackup(ctx)
	if err != nil {
		return err
	}

	bc.isWaitingForSchedule = work.Due.IsZero()
	if bc.isWaitingForSchedule {
		return nil
	}
	if pause := bc.findPause(ctx); pause != nil {
		return bc.skipBackup(ctx, work, *pause)
	}
	return bc.requestBackup(ctx, work)
}

func (bc *backupCheck) findPause(ctx context.Context) *limits.BackupPause {
	if bc.FindPause == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, backups.OptionalReadTimeout)
	defer cancel()
	return bc.FindPause(ctx, bc.Target)
}

// skipBackup tells the channel in one message for each billing period.
func (bc *backupCheck) skipBackup(ctx context.Context, work dueWork, pause limits.BackupPause) error {
	key := "fewer backups " + bc.Target.Database + " " + pause.PeriodEnd.UTC().Format(time.DateOnly)
	err := bc.clock.postOrUpdateNotice(ctx, bc.stateDB, bc.Target, key, pause.Notice, audit.BackupSkipped)
	if err != nil {
		return err
	}
	return bc.stateDB.MarkSlotHandled(ctx, work.ScheduleSlot)
}

// requestBackup raises an alarm if it fails and the backup is late. The next check tries again. It ends the alarm if
// nothing is due.
func (bc *backupCheck) requestBackup(ctx context.Context, work dueWork) error {
	if work.Due.IsZero() {
		bc.addObservation(problem.BackupNotStarted, "")
		return nil
	}
	err := bc.createBackupRequest(ctx, work)
	if err == nil {
		return nil // the next check finds no due slot and ends the alarm
	}
	if bc.now.Sub(work.Due) >= backups.MaxStartDelay {
		summary := fmt.Sprintf("The scheduled backup of %s has not started: %s dbbot keeps trying.",
			bc.Target.Database, bot.ErrorMessageWithHint(err))
		bc.observations = append(bc.observations, problem.Problem{
			Database: bc.Target.Database, Kind: problem.BackupNotStarted, Summary: summary, Topic: findAlarmTopic(err),
		})
	}
	return ownAlarmError{err}
}

// createBackupRequest creates the request for a slot, unless there is one already. It replaces a person's request for the same backup that
// nobody has approved. An approved one may still fail or be cancelled, so the slot stays due until that request has ended.
func (bc *backupCheck) createBackupRequest(ctx context.Context, work dueWork) error {
	draft, err := bc.clock.Bot.PlanBackup(ctx, bc.Target)
	if err != nil {
		return err
	}
	ops.MarkCrashPoint(ctx, "due")
	bc.addScheduleDetails(&draft, work)

	newRequest := func(now time.Time) (approval.Transition, error) {
		transition, err := approval.NewRequest(draft, now)
		transition.ReplacedRequest = work.failedRequest
		return transition, err
	}
	r, created, err := bc.stateDB.CreateRequestUnlessSlotHandled(ctx, work.ScheduleSlot, newRequest)
	if err == nil && r.State == approval.Pending {
		if _, err := bc.stateDB.UpdateRequest(ctx, r.ID, withdrawReplacedRequest("Replaced by the scheduled backup.")); err != nil {
			return err
		}
		r, created, err = bc.stateDB.CreateRequestUnlessSlotHandled(ctx, work.ScheduleSlot, newRequest)
	}

	if err != nil || created || !r.Requester.IsDbbot() {
		return err
	}
	return bc.stateDB.MarkSlotHandled(ctx, work.ScheduleSlot)
}

// addScheduleDetails adds the reason and the channel. With OnlyFailures, a backup that runs in time gets no channel, and therefore no card
// unless it fails.
func (bc *backupCheck) addScheduleDetails(q *approval.Request, work dueWork) {
	q.IdempotencyKey = backups.ScheduledKey(bc.Target.Database, work.Due, work.attempt)
	q.Reason = bc.Schedule.String()
	if work.isFirst {
		q.Reason = "the first backup"
	}
	q.RequiredApprovals.Timeout = max(bc.Schedule.Next(bc.now).Sub(bc.now), minTurnTimeout)

	isRetry, isLate := work.attempt > 1, bc.now.Sub(work.Due) >= backups.MaxStartDelay
	if isRetry {
		q.Reason += fmt.Sprintf(", attempt %d", work.attempt)
	} else if work.failedRequest != 0 {
		q.Reason += ", after " + work.failedRequest.String() + " failed"
	}
	if isLate {
		q.Reason += ", " + ops.Duration(bc.now.Sub(work.Due)).String() + " late"
	}
	if work.missedCount > 0 {
		q.Reason += fmt.Sprintf(", %s before it did not run", ops.FormatCount(work.missedCount, "time"))
	}
	if !bc.OnlyFailures || work.failedRequest != 0 || isLate || work.missedCount > 0 {
		q.Conversation.Channel = bc.clock.ChannelOf(bc.Target.Database)
	}
}
