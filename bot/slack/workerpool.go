package slack

import (
	"context"
	"sync"
	"time"
)

// workerPool runs a limited number of jobs at the same time, with a queue of limited length. The caller reserves a slot before the ack and
// submits the job after it. So no work begins before its ack, and dbbot acks no work for which it has no slot.
type workerPool struct {
	slots        chan struct{}        // holds one element for each job that waits or runs
	runningSlots chan struct{}        // holds one element for each job that runs
	closed       chan struct{}        // closed when no slot may be reserved any more
	drained      chan struct{}        // closed when no waiting job may start any more
	reportTaken  func(taken int)      // for the metric of the queue's length
	reportPanic  func(panicValue any) // for the log

	mu             sync.Mutex
	lastReservedAt time.Time
	jobs           sync.WaitGroup
}

func newWorkerPool(workers, queueLength int, reportTaken func(taken int), reportPanic func(panicValue any)) *workerPool {
	return &workerPool{
		slots: make(chan struct{}, workers+queueLength), runningSlots: make(chan struct{}, workers),
		closed: make(chan struct{}), drained: make(chan struct{}),
		reportTaken: reportTaken, reportPanic: reportPanic,
	}
}

// tryReserveSlot reserves a slot. It returns false if there is none or the pool is closed. After true, the caller must call submit or release.
func (w *workerPool) tryReserveSlot() bool {
	if isChannelClosed(w.closed) {
		return false
	}

	select {
	case w.slots <- struct{}{}:
		return w.confirmSlot()
	default:
		return false
	}
}

// reserveSlotBefore is tryReserveSlot, but waits for a slot until the deadline. Callers get slots in the order of their
// arrival.
func (w *workerPool) reserveSlotBefore(deadline time.Time) bool {
	select {
	case w.slots <- struct{}{}:
		return w.confirmSlot()
	case <-w.closed:
		return false
	case <-time.After(time.Until(deadline)):
		return w.tryReserveSlot()
	}
}

// confirmSlot counts a slot that the caller has just taken. If the pool is closed, it frees the slot and returns false.
func (w *workerPool) confirmSlot() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if isChannelClosed(w.closed) {
		<-w.slots
		return false
	}

	w.lastReservedAt = time.Now()
	w.jobs.Add(1)
	w.reportTaken(len(w.slots))
	return true
}

// lastReservation returns when the pool last accepted a job.
func (w *workerPool) lastReservation() time.Time {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.lastReservedAt
}

// submit runs a job in a reserved slot, as soon as a worker is free. It does not block.
func (w *workerPool) submit(job func()) {
	go func() {
		defer w.releaseSlot()
		select {
		case w.runningSlots <- struct{}{}:
		case <-w.drained:
			return
		}
		defer func() {
			<-w.runningSlots
			if panicValue := recover(); panicValue != nil {
				w.reportPanic(panicValue)
			}
		}()
		job()
	}()
}

func (w *workerPool) releaseSlot() {
	<-w.slots
	w.reportTaken(len(w.slots))
	w.jobs.Done()
}

// refuseNewJobs makes reserve return false. Jobs with a slot still run.
func (w *workerPool) refuseNewJobs() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if !isChannelClosed(w.closed) {
		close(w.closed)
	}
}

// drain waits until all jobs have ended. If ctx ends first, it returns how many are left, and those that have not started never will.
func (w *workerPool) drain(ctx context.Context) (left int) {
	w.wait(ctx)
	left = len(w.slots)
	close(w.drained)
	return left
}

// wait waits until all jobs have ended, or ctx has ended. A job that ignores its context must not block the end of the program.
func (w *workerPool) wait(ctx context.Context) {
	ended := make(chan struct{})
	go func() {
		w.jobs.Wait()
		close(ended)
	}()
	select {
	case <-ended:
	case <-ctx.Done():
	}
}
