package clock

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/dbbot/dbbot/bot"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/incidents"
	"github.com/dbbot/dbbot/commands/requests"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/alarm"
	"github.com/dbbot/dbbot/ops/approval"
	"github.com/dbbot/dbbot/ops/statedb"
)

// followUpTimes are the times of the checks after a change, counted from its end. They become rarer, because services that count errors
// limit how often they can be asked.
var followUpTimes = []time.Duration{2 * time.Minute, 5 * time.Minute, 10 * time.Minute, 20 * time.Minute, incidents.FollowUpDuration}

const (
	// maxFollowUpDelay is how late the last check may be, for example after a restart of dbbot.
	maxFollowUpDelay = 30 * time.Minute
	// followUpTimeout is for one check of one change.
	followUpTimeout = 20 * time.Second
	// maxFollowedRequests limits how many changes are checked in the same period.
	maxFollowedRequests = 50
)

// followUpOnRequests does the work that stored requests cause after their creation or their end.
func (t *tick) followUpOnRequests(ctx context.Context) error {
	type step = func(context.Context, StateDB) error
	steps := []step{
		t.checkAfterChangesAndUpdateCards, t.resumeProviderRestores, t.queueMissedRowRehearsals, t.updateBuildWarnings,
	}
	return tryEachConcurrently(t.Log, steps, func(run step) error { return run(ctx, t.state) })
}

// updateBuildWarnings lets the cards of pending migrations show builds that have failed or were repaired since.
func (s *Scheduler) updateBuildWarnings(ctx context.Context, state StateDB) error {
	if len(s.Apps) == 0 {
		return nil
	}

	filter := approval.Filter{States: []approval.State{approval.Pending}, Command: command.MigrateUpInfo.Path}
	pending, err := state.ListRequests(ctx, filter)
	if err != nil {
		return err
	}
	update := func(r approval.Request) error { return s.Bot.UpdateBuildWarnings(ctx, state, r) }
	return tryEachConcurrently(s.Log, pending, update)
}

// checkAfterChangesAndUpdateCards checks whether recent migrations and deployments have broken something. It stores everything with the requests' cards, so
// that any process can continue.
func (s *Scheduler) checkAfterChangesAndUpdateCards(ctx context.Context, state StateDB) error {
	alarms, err := state.ReadAlarmState(ctx)
	if err != nil {
		return err
	}
	recent, err := state.ListRequests(ctx, approval.Filter{
		States: []approval.State{approval.Succeeded},
		Since:  alarms.ReadAt.Add(-incidents.IndexCheckDelay - maxFollowUpDelay), Limit: maxFollowedRequests,
	})
	if err != nil {
		return err
	}
	recent = slices.DeleteFunc(recent, func(r approval.Request) bool { return !incidents.NeedsFollowUp(r) && !incidents.HasBuiltIndex(r) })
	releases, err := s.listRecentReleases(ctx, state, alarms.ReadAt)
	if err != nil {
		return err
	}
	changes := append(ops.Map(recent, incidents.RequestedChange), releases...)
	if err := s.storeStatementReadings(ctx, state, changes, alarms.ReadAt); err != nil {
		return err
	}
	err = s.reportSlowerStatementsSinceReleases(ctx, state, changes, alarms.ReadAt)
	if err != nil {
		return err
	}
	return tryEachConcurrently(s.Log, recent, func(r approval.Request) error {
		if incidents.HasBuiltIndex(r) {
			return s.checkBuiltIndexAndUpdateCard(ctx, state, r, alarms.ReadAt)
		}
		return s.checkAfterChangeAndUpdateCard(ctx, state, r, recent, changes, alarms)
	})
}

// checkAfterChangeAndUpdateCard checks one change if it is time. If there is a later change to the same database, new problems belong to that one, so this
// was the last check.
func (s *Scheduler) checkAfterChangeAndUpdateCard(
	ctx context.Context, state StateDB, r approval.Request, recent []approval.Request, changes []incidents.DatabaseChange, alarms alarm.State,
) error {
	var laterChange approval.RequestID
	isLater := func(q approval.Request) bool {
		return q.Target == r.Target && q.EndedAt.After(r.EndedAt) && !incidents.HasBuiltIndex(q)
	}
	if i := slices.IndexFunc(recent, isLater); i >= 0 { // the newest comes first
		laterChange = recent[i].ID
	}
	dueCount := 0
	for dueCount < len(followUpTimes) && alarms.ReadAt.Sub(r.EndedAt) >= followUpTimes[dueCount] {
		dueCount++
	}
	if laterChange != 0 {
		dueCount = len(followUpTimes)
	}
	if dueCount == 0 || alarms.ReadAt.Sub(r.EndedAt) > incidents.FollowUpDuration+maxFollowUpDelay {
		return nil
	}
	card, err := state.FindCard(ctx, r.ID)
	if errors.Is(err, approval.ErrNotFound) {
		return nil
	}
	supplement := bot.ParseCardSupplement(card.Body)
	if err != nil || supplement.CheckCount >= dueCount {
		return err
	}
	followUpCtx, cancel := context.WithTimeout(ctx, followUpTimeout)
	defer cancel()
	result, hasData := incidents.FollowUp{CardSection: supplement.Section}, supplement.Section.Title != ""
	if laterChange == 0 {
		result, hasData = s.Incidents.FindProblemsSinceChange(followUpCtx, r, alarms)
	} else if hasData {
		result.CardSection = incidents.SupersededFollowUp(supplement.Section, laterChange)
	}
	if dueCount == len(followUpTimes) {
		hadThread := result.ThreadView != nil
		found, err := s.addSlowerStatements(followUpCtx, state, incidents.RequestedChange(r), changes, alarms.ReadAt, &result)
		if err != nil {
			return err
		}
		hasData = hasData || found
		if thread := result.ThreadView; thread != nil && !hadThread && laterChange == 0 {
			thread.Buttons = append(thread.Buttons, requests.BlamedUndoButtons(r)...)
		}
	}
	if !hasData {
		return nil
	}
	var replies []statedb.Message
	if result.ThreadView != nil {
		replies = append(replies, replyAfterChange(r, *result.ThreadView))
	}
	return state.SupplementCard(ctx, card, bot.CardSupplement{Section: result.CardSection, CheckCount: dueCount}.Encode(), replies...)
}

// tryEachConcurrently is forEachConcurrently for the steps of one task. It returns all errors, not only the first.
func tryEachConcurrently[T any](log *slog.Logger, items []T, do func(T) error) (errs error) {
	var mu sync.Mutex
	forEachConcurrently(items, func(item T) {
		err := bot.CatchPanic(log, func() error { return do(item) })
		mu.Lock()
		defer mu.Unlock()
		errs = errors.Join(errs, err)
	})
	return errs
}
