package clock

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/dbbot/dbbot/bot"
	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/state/storage"
)

const (
	// rehearsalLease is how long a card belongs to the process that rehearses its request. A dead process does not renew it, and then another
	// one repeats the rehearsal.
	rehearsalLease = 2 * time.Minute
	// pendingCheckInterval is how soon a rehearsal notices that its request was decided.
	pendingCheckInterval = 5 * time.Second
	// maxQueuedRehearsals limits the waiting requests of a process. Tick finds the others.
	maxQueuedRehearsals = 20
)

// QueueRowRehearsal has a new request rehearsed as soon as the earlier ones are done.
func (s *Scheduler) QueueRowRehearsal(r approval.Request) {
	if r.State != approval.Pending || !s.Migrations.CanRehearseOnRows(r) {
		return
	}
	select {
	case s.queuedRehearsals <- r.ID:
	default:
	}
}

// queueMissedRowRehearsals finds pending requests whose rehearsal has not begun, or whose process has died.
func (s *Scheduler) queueMissedRowRehearsals(ctx context.Context, state StateDB) error {
	if len(s.queuedRehearsals) > 0 {
		return nil
	}
	pending, err := state.ListRequests(ctx, approval.Filter{States: []approval.State{approval.Pending}})
	if err != nil {
		return err
	}

	s.requestsWithoutRehearsal.Range(func(id, _ any) bool {
		if !slices.ContainsFunc(pending, func(r approval.Request) bool { return r.ID == id }) {
			s.requestsWithoutRehearsal.Delete(id)
		}
		return true
	})

	for _, r := range pending {
		card, err := state.FindCard(ctx, r.ID)
		if err == nil && s.needsRehearsal(card) {
			s.QueueRowRehearsal(r)
		}
	}
	return nil
}

func (s *Scheduler) needsRehearsal(card storage.Message) bool {
	rehearsal := bot.ParseCardSupplement(card.Body).Rehearsal
	return rehearsal == nil || !rehearsal.LeasedUntil.IsZero() && rehearsal.LeasedUntil.Before(s.Now())
}

// RunRowRehearsals runs the queued rehearsals one after the other until ctx ends, because two at the same time would falsify each other's
// durations.
func (s *Scheduler) RunRowRehearsals(ctx context.Context) {
	ctx = storage.WithBackgroundPool(ctx)
	for {
		select {
		case <-ctx.Done():
			return
		case id := <-s.queuedRehearsals:
			err := s.catchPanic(rehearsalsTask, func() error { return s.rehearseAndUpdateCard(ctx, id) })
			s.storeTaskResult(ctx, rehearsalsTask, err) // Tick queues a failed rehearsal again
		}
	}
}

// rehearseAndUpdateCard does nothing if another process rehearses the request, or if it was decided.
func (s *Scheduler) rehearseAndUpdateCard(ctx context.Context, id approval.RequestID) error {
	state, err := s.StateDB()
	if err != nil {
		return err
	}
	r, err := state.FindRequest(ctx, id)
	if err != nil || r.State != approval.Pending {
		return err
	}
	if isNeeded, err := s.checkRehearsalIsNeeded(ctx, r); err != nil || !isNeeded {
		return err
	}

	section := answer.Section{ID: "row_rehearsal", Title: "On real rows", Summary: answer.PlainText("dbbot is trying it.")}
	lease, err := s.leaseRehearsal(ctx, state, id, time.Time{}, section)
	if err != nil || lease.IsZero() {
		return err
	}
	rehearsalCtx, cancel := context.WithCancel(ctx)
	defer cancel()
	renewed := make(chan struct{})
	go func() {
		defer close(renewed)
		defer cancel()
		for ops.Sleep(rehearsalCtx, pendingCheckInterval) {
			r, err := state.FindRequest(rehearsalCtx, id)
			if err == nil && r.State != approval.Pending {
				return
			}
			if lease.Sub(s.Now()) < rehearsalLease/2 {
				next, err := s.leaseRehearsal(rehearsalCtx, state, id, lease, section)
				if err == nil {
					lease = next
				}
			}
		}
	}()
	result, isComplete := s.Migrations.RehearseOnRows(rehearsalCtx, r)
	wasDecided := rehearsalCtx.Err() != nil
	cancel()
	<-renewed
	if !isComplete || wasDecided {
		return nil
	}
	_, err = updateCardRehearsal(ctx, state, id, lease, bot.CardRehearsal{Section: result[0], Facts: result[1:]})
	return err
}

// checkRehearsalIsNeeded remembers a no, because the answer needs the database.
func (s *Scheduler) checkRehearsalIsNeeded(ctx context.Context, r approval.Request) (bool, error) {
	if _, isKnown := s.requestsWithoutRehearsal.Load(r.ID); isKnown {
		return false, nil
	}

	isNeeded, err := s.Migrations.NeedsRowRehearsal(ctx, r)
	if err == nil && !isNeeded {
		s.requestsWithoutRehearsal.Store(r.ID, true)
	}
	return isNeeded, err
}

// leaseRehearsal writes on the card that this process rehearses the request. It returns the end of the lease, or the zero time if another
// process has it. lastLease is zero for a new one.
func (s *Scheduler) leaseRehearsal(
	ctx context.Context, state StateDB, id approval.RequestID, lastLease time.Time, section answer.Section,
) (lease time.Time, err error) {
	if lastLease.IsZero() {
		card, err := state.FindCard(ctx, id)
		if errors.Is(err, approval.ErrNotFound) || err == nil && !s.needsRehearsal(card) {
			return lease, nil
		}
		if err != nil {
			return lease, err
		}
		if expired := bot.ParseCardSupplement(card.Body).Rehearsal; expired != nil {
			lastLease = expired.LeasedUntil
		}
	}
	lease = s.Now().Add(rehearsalLease)
	isOurs, err := updateCardRehearsal(ctx, state, id, lastLease, bot.CardRehearsal{Section: section, LeasedUntil: lease})
	if err != nil || !isOurs {
		return time.Time{}, err
	}
	return lease, nil
}

// updateCardRehearsal replaces the rehearsal on a card, unless another process has changed it since lastLease. Other parts of the supplement
// may change meanwhile, so it makes several attempts.
func updateCardRehearsal(
	ctx context.Context, state StateDB, id approval.RequestID, lastLease time.Time, next bot.CardRehearsal,
) (isWritten bool, err error) {
	for range 3 {
		card, err := state.FindCard(ctx, id)
		if err != nil {
			return false, err
		}
		supplement := bot.ParseCardSupplement(card.Body)
		var current bot.CardRehearsal
		if supplement.Rehearsal != nil {
			current = *supplement.Rehearsal
		}
		if current.LeasedUntil.Equal(next.LeasedUntil) && !next.LeasedUntil.IsZero() {
			return true, nil // the last attempt has succeeded
		}
		if !current.LeasedUntil.Equal(lastLease) {
			return next.LeasedUntil.IsZero() && current.LeasedUntil.IsZero(), nil
		}
		supplement.Rehearsal = &next
		if err := state.SupplementCard(ctx, card, supplement.Encode()); err != nil {
			return false, err
		}
	}
	return false, nil
}
