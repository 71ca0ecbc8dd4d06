package scratchserver

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/dbbot/dbbot/ops"
)

// interruptionDelay lets a job in the background end by itself, as that for a small database does.
const interruptionDelay = 2 * time.Second

var errInterrupted = errors.New("another job needs the temporary server")

// queue runs one job at a time. People wait for the urgent jobs, so these interrupt a job in the background.
type queue struct {
	turn              chan struct{} // the running job holds it
	interruptionDelay time.Duration

	mu           sync.Mutex
	urgentCount  int           // waiting or running
	countChanged chan struct{} // closed and replaced with each change of urgentCount
}

func newQueue() *queue {
	return &queue{turn: make(chan struct{}, 1), interruptionDelay: interruptionDelay, countChanged: make(chan struct{})}
}

// runAlone returns errInterrupted if job has failed because an urgent one came.
func (q *queue) runAlone(ctx context.Context, isInBackground bool, job func(context.Context) error) error {
	if isInBackground {
		q.waitUntilUrgentJobsExist(ctx, false)
	} else {
		q.addToUrgentCount(1)
		defer q.addToUrgentCount(-1)
	}

	select {
	case q.turn <- struct{}{}:
		defer func() { <-q.turn }()
	case <-ctx.Done():
		return errors.Join(ErrBusy, context.Cause(ctx))
	}
	if !isInBackground {
		return job(ctx)
	}

	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	go func() {
		q.waitUntilUrgentJobsExist(ctx, true)
		if ops.Sleep(ctx, q.interruptionDelay) {
			cancel(errInterrupted)
		}
	}()

	err := job(ctx)
	if err != nil && errors.Is(context.Cause(ctx), errInterrupted) {
		return errInterrupted
	}
	return err
}

func (q *queue) addToUrgentCount(change int) {
	q.mu.Lock()
	defer q.mu.Unlock()

	q.urgentCount += change
	close(q.countChanged)
	q.countChanged = make(chan struct{})
}

// waitUntilUrgentJobsExist also returns when ctx ends.
func (q *queue) waitUntilUrgentJobsExist(ctx context.Context, shouldExist bool) {
	for {
		q.mu.Lock()
		exist, countChanged := q.urgentCount > 0, q.countChanged
		q.mu.Unlock()
		if exist == shouldExist {
			return
		}

		select {
		case <-countChanged:
		case <-ctx.Done():
			return
		}
	}
}
