package job

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/approval"
)

// fakeHandler is a chat with one command, which writes a row into the table effects. Tests can replace each part.
type fakeHandler struct {
	queue   *instance
	check   func(context.Context, approval.Request) error
	run     func(context.Context, approval.Request, func(string, int64, int64)) RunResult
	inspect func(context.Context, approval.Request) RunResult
	deliver func(context.Context, int64) (time.Duration, error)
	redraw  func(context.Context) (time.Duration, error)

	mu               sync.Mutex
	inspected        []approval.RequestID
	orphanedCommands []string
}

func (f *fakeHandler) RecheckRequestBeforeRun(ctx context.Context, r approval.Request) error {
	if f.check != nil {
		return f.check(ctx, r)
	}
	return nil
}

func (f *fakeHandler) RunRequest(ctx context.Context, r approval.Request, progress func(string, int64, int64)) RunResult {
	if f.run != nil {
		return f.run(ctx, r, progress)
	}
	return f.writeEffect(ctx, r)
}

// writeEffect writes the row of a request.
func (f *fakeHandler) writeEffect(ctx context.Context, r approval.Request) RunResult {
	_, err := f.queue.Store.Pool().Exec(ctx, "INSERT INTO public.effects (request, worker) VALUES ($1, $2)", r.ID, f.queue.WorkerID())
	switch stopped, _ := errors.AsType[*CancelCause](context.Cause(ctx)); {
	case err == nil:
		outcome := approval.Outcome{Result: ops.RequestResult{FinishedSteps: 1}, View: []byte(`{"title":"done"}`)}
		return RunResult{State: approval.Succeeded, Outcome: outcome}
	case stopped != nil:
		return RunResult{State: approval.Cancelled, Why: stopped.Why}
	}
	return RunResult{State: approval.Failed, Why: err.Error()}
}

// runUntilCancelled runs until it is cancelled.
func (f *fakeHandler) runUntilCancelled(ctx context.Context, _ approval.Request, _ func(string, int64, int64)) RunResult {
	<-ctx.Done()
	stopped, ok := errors.AsType[*CancelCause](context.Cause(ctx))
	if !ok {
		return RunResult{State: approval.Failed, Why: fmt.Sprintf("the cause is %v", context.Cause(ctx))}
	}
	return RunResult{State: approval.Cancelled, Why: stopped.Why + " By " + stopped.By.User + "."}
}

func (f *fakeHandler) InspectOrphanedRun(ctx context.Context, r approval.Request) RunResult {
	f.mu.Lock()
	f.inspected = append(f.inspected, r.ID)
	f.mu.Unlock()
	if f.inspect != nil {
		return f.inspect(ctx, r)
	}
	return f.inspectEffect(ctx, r)
}

// inspectEffect inspects a run by looking for its row.
func (f *fakeHandler) inspectEffect(ctx context.Context, r approval.Request) RunResult {
	var n int
	err := f.queue.Store.Pool().QueryRow(ctx, "SELECT count(*) FROM public.effects WHERE request = $1", r.ID).Scan(&n)
	switch {
	case err != nil:
		return RunResult{State: approval.Interrupted, Why: "Nobody could look."}
	case n > 0:
		return RunResult{State: approval.Succeeded}
	}
	return RunResult{State: approval.Failed, Why: "It did not happen."}
}

func (f *fakeHandler) DeliverMessage(ctx context.Context, message int64) (time.Duration, error) {
	if f.deliver != nil {
		return f.deliver(ctx, message)
	}
	m, _, ok, err := f.queue.Store.LeaseMessage(ctx, message, time.Minute)
	if ok {
		m.Channel, m.Timestamp = "C0ORDERS", "1.2"
		_, err = f.queue.Store.RecordDelivery(ctx, m, m.WantedVersion)
	}
	return 0, err
}

func (f *fakeHandler) RedrawChangedHomeTabs(ctx context.Context) (time.Duration, error) {
	if f.redraw != nil {
		return f.redraw(ctx)
	}
	return 0, nil
}

func (f *fakeHandler) NotifyOrphanedCommand(ctx context.Context, key string) error {
	f.mu.Lock()
	f.orphanedCommands = append(f.orphanedCommands, key)
	f.mu.Unlock()
	return f.queue.Store.SettleInvocation(ctx, key, "lost")
}

// countInspections returns how often a run was inspected.
func (f *fakeHandler) countInspections(id approval.RequestID) (n int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, l := range f.inspected {
		if l == id {
			n++
		}
	}
	return n
}
