package job

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dbbot/dbbot/ops"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
)

const (
	// registerRetryDelay is the pause between two attempts to register while the state database is unavailable.
	registerRetryDelay = time.Second
	registerTimeout    = 5 * time.Second
)

// Queue does this process's share of the work. It is safe for concurrent use.
type Queue struct {
	Options
	timings  timings
	lease    *lease
	tasks    *taskTracker
	metrics  *metrics
	workerID atomic.Int64

	// Each kind of work has its own slots. So a long run delays no take-over, no message and no request that ends a
	// session, and a chat that hangs delays no request.
	runSlots        chan struct{}
	sessionEndSlots chan struct{}
	messageSlots    chan struct{}
	shortTaskSlots  chan struct{}

	acceptCtx     context.Context // ends when the program is told to stop; then the queue starts nothing new
	stopAccepting context.CancelFunc
	graceCtx      context.Context // ends when the grace period of the runs is over
	endGrace      context.CancelFunc
	recordCtx     context.Context // ends when there is no more time to record results
	stopRecording context.CancelFunc
}

// New does no I/O; Run starts the work. The work gets the values of ctx, but does not end with it.
func New(ctx context.Context, o Options) *Queue {
	ctx = context.WithoutCancel(ctx)
	q := &Queue{Options: o, timings: defaultTimings, tasks: newTaskTracker(), metrics: newMetrics(o.Registry)}
	q.runSlots = make(chan struct{}, maxParallelRuns)
	q.sessionEndSlots = make(chan struct{}, maxParallelSessionEnds)
	q.messageSlots = make(chan struct{}, maxParallelMessages)
	q.shortTaskSlots = make(chan struct{}, maxParallelShortTasks)
	q.acceptCtx, q.stopAccepting = context.WithCancel(ctx)
	q.graceCtx, q.endGrace = context.WithCancel(ctx)
	q.recordCtx, q.stopRecording = context.WithCancel(ctx)
	q.lease = &lease{
		values: ctx, url: o.DirectURL, log: o.Log, timings: &q.timings, lostCounter: q.metrics.leaseLost,
		onNotification: q.startOrCancelNotifiedWork, checkLockVisible: q.checkLockVisible,
	}
	return q
}

// WorkerID returns this process's number in the state database, or zero before it is registered.
func (q *Queue) WorkerID() int64 { return q.workerID.Load() }

// Run does the work until ctx ends. Call it only once. It waits as long as necessary for the state database. After the
// end of ctx it starts nothing new, lets runs continue for GracePeriod, records their results, and returns at most
// twenty seconds after GracePeriod.
func (q *Queue) Run(ctx context.Context) error {
	var running sync.WaitGroup
	leaseCtx, endLease := context.WithCancel(context.WithoutCancel(ctx))
	defer running.Wait()
	defer endLease() // The lease ends last, so that no other worker takes over our requests before.
	troubles := troubleLog{log: q.Log}
	for {
		err := q.registerWorker(ctx)
		if err == nil {
			break
		}
		troubles.warnOnce("this process could not be registered", err)
		if !ops.Sleep(ctx, registerRetryDelay) {
			return nil
		}
	}
	running.Go(func() { q.lease.maintain(leaseCtx, q.WorkerID()) })
	q.Log.Info("working", "worker", q.WorkerID())
	running.Go(q.takeOverOrphanedWorkRegularly)
	running.Go(q.startTicks)
	<-ctx.Done()
	return q.stop(context.WithoutCancel(ctx))
}

func (q *Queue) registerWorker(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, registerTimeout)
	defer cancel()
	id, err := q.Store.RegisterWorker(ctx, q.Host, q.Version)
	if err == nil {
		q.workerID.Store(id)
	}
	return err
}

// metrics count what this worker did. The request state is the only label.
type metrics struct {
	running   prometheus.Gauge
	ended     *prometheus.CounterVec
	takenOver prometheus.Counter
	leaseLost prometheus.Counter
}

func newMetrics(registry prometheus.Registerer) *metrics {
	factory := promauto.With(registry)
	return &metrics{
		running: factory.NewGauge(prometheus.GaugeOpts{Name: "dbbot_runs", Help: "Approved requests that this process runs now."}),
		ended: factory.NewCounterVec(prometheus.CounterOpts{
			Name: "dbbot_runs_ended_total", Help: "Runs whose end this process recorded, by the state they ended in.",
		}, []string{"state"}),
		takenOver: factory.NewCounter(prometheus.CounterOpts{
			Name: "dbbot_runs_taken_over_total", Help: "Runs of vanished workers that this process looked into.",
		}),
		leaseLost: factory.NewCounter(prometheus.CounterOpts{
			Name: "dbbot_lease_lost_total", Help: "Times that the state database did not confirm in time that this process lives.",
		}),
	}
}

// errStillRunning is returned if a run did not end in time. The process may exit anyway, because another worker
// inspects the run.
var errStillRunning = errors.New("a run did not stop in time. Another instance or the next start will check its result")

// stop accepts no new work and lets runs continue for their grace period. Then it cancels them, and waits until their
// results are recorded and their messages are sent. Each step has a timeout, so that stop also ends while the state
// database is unavailable.
func (q *Queue) stop(ctx context.Context) error {
	q.stopAccepting()
	if !q.waitForResults(ctx, q.GracePeriod) {
		q.endGrace()
		if !q.waitForResults(ctx, q.timings.cancelTimeout) {
			q.Log.Error("a run continues although it was cancelled")
		}
	}
	recordTimer := time.AfterFunc(q.timings.recordTimeout, q.stopRecording)
	allRecorded := q.waitForResults(ctx, q.timings.recordTimeout+time.Second)
	recordTimer.Stop()
	q.waitUntilMessagesSent(ctx)
	q.stopRecording()
	ctx, cancel := context.WithTimeout(ctx, exitTimeout)
	defer cancel()
	if !q.tasks.waitUntilIdle(ctx) || !allRecorded {
		return errStillRunning
	}
	return nil
}

// waitForResults waits until no task is left whose result must be recorded. It returns false after the timeout.
func (q *Queue) waitForResults(ctx context.Context, timeout time.Duration) bool {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	return q.tasks.waitUntilOnlyRepeatable(ctx)
}

// IsStopping reports whether the program was told to stop.
func (q *Queue) IsStopping() bool { return q.acceptCtx.Err() != nil }

// WaitForRuns waits until a stop would cancel no run, or until ctx ends.
func (q *Queue) WaitForRuns(ctx context.Context) { q.tasks.waitUntilNothingRuns(ctx) }

// drainInterval is the pause between two checks whether messages are still waiting.
const drainInterval = 50 * time.Millisecond

// waitUntilMessagesSent waits until all due messages are sent, so that people do not read "running" until dbbot starts again.
// It leaves messages that are due later, or that must be retried, to other instances.
func (q *Queue) waitUntilMessagesSent(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, drainTimeout)
	defer cancel()
	defer context.AfterFunc(q.recordCtx, cancel)()
	const hasDueMessagesSQL = "SELECT EXISTS (SELECT FROM dbbot.messages WHERE sent < wanted AND NOT lost AND due <= clock_timestamp())"
	hasDueMessages := true
	for hasDueMessages && ops.Sleep(ctx, drainInterval) {
		err := q.Pool.QueryRow(ctx, hasDueMessagesSQL).Scan(&hasDueMessages)
		if err != nil {
			return
		}
	}
}
