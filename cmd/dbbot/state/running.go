package state

import (
	"context"
	"time"

	"github.com/dbbot/dbbot/bot"
	"github.com/dbbot/dbbot/commands/databases"
	"github.com/dbbot/dbbot/commands/requests"
	"github.com/dbbot/dbbot/ops/migrations/apply"
	"github.com/dbbot/dbbot/ops/rules/approval"
)

// cardUpdateTimeout is short, because a run waits for the update of its card.
const cardUpdateTimeout = time.Second

// ShowBlocker shows on the card of a running request for whom it waits. nil removes that part of the card.
func (s *Service) ShowBlocker(r approval.Request, blocker *apply.Blocker) {
	ctx, cancel := context.WithTimeout(context.Background(), cardUpdateTimeout)
	defer cancel()
	state, err := s.CurrentStore()
	if err == nil {
		view := databases.MigrationBlockerView(r.Target, blocker)
		err = state.SetRunningView(ctx, r.ID, r.Fence, bot.EncodeView(view))
	}
	if err != nil {
		s.log.Warn("could not show on the card what the run waits for", "request", int64(r.ID), "error", err)
	}
}

// FindUrgentRequest returns a request that should not wait for r any longer, or zero. While the state database is down,
// no other request could start.
func (s *Service) FindUrgentRequest(ctx context.Context, r approval.Request) approval.RequestID {
	state, err := s.CurrentStore()
	if err != nil {
		return 0
	}

	open, err := state.ListRequests(ctx, approval.Filter{States: []approval.State{approval.Approved, approval.Running}})
	if err != nil {
		s.log.Warn("could not read who waits for the run", "request", int64(r.ID), "error", err)
		return 0
	}
	return requests.FindUrgentRequest(open, r)
}

// LetOthersRun lets the other requests on the database of r start. If that fails, they wait until r has ended.
func (s *Service) LetOthersRun(ctx context.Context, r approval.Request) {
	state, err := s.CurrentStore()
	if err == nil {
		err = state.LetOthersRun(ctx, r.ID, r.Fence)
	}
	if err != nil {
		s.log.Warn("other requests wait for the whole run", "request", int64(r.ID), "error", err)
	}
}

// IsStopping reports whether the program was told to stop.
func (s *Service) IsStopping() bool {
	o := s.active.Load()
	return o != nil && o.queue.IsStopping()
}

// RecheckRequest repeats all checks that came before the run.
func (s *Service) RecheckRequest(ctx context.Context, r approval.Request) error {
	return s.recheck(ctx, r, s.Bot.RecheckRequestBeforeRun)
}

// RecheckApprovers repeats the checks of the people and the policy.
func (s *Service) RecheckApprovers(ctx context.Context, r approval.Request) error {
	return s.recheck(ctx, r, s.Bot.RecheckApprovers)
}

func (s *Service) recheck(
	ctx context.Context, r approval.Request, check func(context.Context, approval.Request) error,
) error {
	o := s.active.Load()
	if o == nil {
		return s.unavailableReason.Load()
	}
	return o.queue.CheckDuringRun(ctx, r, check)
}
