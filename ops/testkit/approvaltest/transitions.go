package approvaltest

import (
	"errors"
	"slices"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/approval"
)

// updateRequest is UpdateRequest for callers that hold the lock.
func (m *MemoryStore) updateRequest(id approval.RequestID, transition approval.TransitionFunc) (approval.Request, error) {
	r, err := m.find(id)
	if err != nil {
		return approval.Request{}, err
	}
	move, err := transition(cloneRequest(*r), m.Now())
	if err != nil {
		if m.recordRefusal(err) {
			return cloneRequest(*r), err
		}
		return approval.Request{}, err
	}
	startsRun := move.After.State == approval.Running && move.Before.State != approval.Running
	if startsRun && !approval.RunsBesideOthers(move.After.Command) {
		if holder := m.findRunning(r.DatabaseIdentity); holder != 0 {
			return approval.Request{}, &approval.BusyError{RunningRequest: holder}
		}
	}
	return m.storeTransition(move), nil
}

func (m *MemoryStore) recordRefusal(err error) (isRefusal bool) {
	refusal, isRefusal := errors.AsType[*approval.Refusal](err)
	if isRefusal {
		m.refusals = append(m.refusals, *refusal)
	}
	return isRefusal
}

// storeTransition stores a transition and queues the work that follows from it.
func (m *MemoryStore) storeTransition(move approval.Transition) approval.Request {
	r := cloneRequest(move.After)
	m.requests[r.ID-1] = r
	m.transitions = append(m.transitions, move)
	m.work = append(append(m.work, move.FollowUpWork()...), m.nextRuns(move)...)
	return cloneRequest(r)
}

// nextRuns returns the run that must start after a transition, if any. When a run ends, this is the oldest request that waits for the same
// database. A request that starts to wait for a run that has just ended is next itself.
func (m *MemoryStore) nextRuns(move approval.Transition) []approval.Work {
	r := move.After
	if move.Event == approval.EventWaiting {
		if holder, err := m.find(r.WaitsFor); err != nil || holder.State != approval.Running {
			return []approval.Work{{Kind: approval.WorkRunRequest, ID: int64(r.ID)}}
		}
		return nil
	}
	heldDatabase := move.Before.State == approval.Approved || move.Before.State == approval.Running
	if !heldDatabase || r.State.IsOpen() || m.findRunning(r.DatabaseIdentity) != 0 {
		return nil
	}
	for _, next := range m.requests {
		if next.DatabaseIdentity == r.DatabaseIdentity && next.State == approval.Approved && next.WaitsFor != 0 {
			return []approval.Work{{Kind: approval.WorkRunRequest, ID: int64(next.ID)}}
		}
	}
	return nil
}

func (m *MemoryStore) findRunning(database approval.DatabaseIdentity) approval.RequestID {
	running, _ := ops.Find(m.requests, func(r approval.Request) bool {
		return r.State == approval.Running && r.DatabaseIdentity == database && !approval.RunsBesideOthers(r.Command)
	})
	return running.ID
}

// draftKey returns a key that is equal for requests with the same change.
func draftKey(r approval.Request) [4]string {
	return [...]string{r.Command, r.DatabaseIdentity.System, r.DatabaseIdentity.Database, r.Digest}
}

func (m *MemoryStore) find(id approval.RequestID) (*approval.Request, error) {
	if id < 1 || int(id) > len(m.requests) {
		return nil, approval.ErrNotFound
	}
	return &m.requests[id-1], nil
}

func (b ButtonLocation) matches(p approval.ButtonPress) bool {
	if b.Home != (ops.PersonID{}) {
		return p.Who == b.Home && p.Channel == "" && p.MessageTimestamp == ""
	}
	return p.Channel == b.Channel && p.MessageTimestamp == b.Message
}

func matchesFilter(f approval.Filter, r approval.Request) bool {
	switch {
	case len(f.States) > 0 && !slices.Contains(f.States, r.State), f.Command != "" && f.Command != r.Command:
		return false
	case f.Requester != (ops.PersonID{}) && f.Requester != r.Requester:
		return false
	case f.Databases != nil && !slices.Contains(f.Databases, r.Target.Database):
		return false
	}
	return f.Since.IsZero() || r.RequestedAt.After(f.Since) || r.EndedAt.After(f.Since)
}

// cloneRequest returns a deep copy. Results of a database share no memory either.
func cloneRequest(r approval.Request) approval.Request {
	r.Plan, r.PlanView, r.OutcomeView = slices.Clone(r.Plan), slices.Clone(r.PlanView), slices.Clone(r.OutcomeView)
	r.Votes, r.RequiredApprovals.Groups = slices.Clone(r.Votes), slices.Clone(r.RequiredApprovals.Groups)
	if r.Cancellation != nil {
		r.Cancellation = new(*r.Cancellation)
	}
	if r.Result != nil {
		r.Result = new(*r.Result)
	}
	return r
}
