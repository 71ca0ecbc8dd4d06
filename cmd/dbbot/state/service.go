// Package state finds and opens dbbot's own database, and keeps it open while the bot runs. Read service.go first.
package state

import (
	"cmp"
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/dbbot/dbbot/bot"
	"github.com/dbbot/dbbot/bot/chat"
	"github.com/dbbot/dbbot/bot/clock"
	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/cmd/dbbot/terminal"
	"github.com/dbbot/dbbot/cmd/dbbot/version"
	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/privateserver"
	"github.com/dbbot/dbbot/ops/rules/audit"
	"github.com/dbbot/dbbot/ops/state/job"
	"github.com/dbbot/dbbot/ops/state/storage"
	"github.com/dbbot/dbbot/ops/status/alarm"
)

// Service opens dbbot's own database, on which requests, approvals and runs depend, and keeps it open. Everything else
// starts without it: questions work while that database is down, and people need them most then.
type Service struct {
	Bot          *bot.Bot         // nil at a terminal
	Scheduler    *clock.Scheduler // nil at a terminal
	IsAtTerminal bool             // true if nothing can be changed here, and the first question opens the database

	config            config.Config
	log               *slog.Logger
	metrics           prometheus.Registerer
	active            atomic.Pointer[storeWithQueue] // nil while the database is not open
	unavailableReason atomic.Pointer[ops.Error]      // why active is nil
	firstAttemptDone  chan struct{}                  // closed after the first attempt to open the database
	lastBackup        struct {                       // needs no lock, because the scheduler runs one tick at a time
		at  time.Time
		seq int64 // the last audit entry in that backup
	}
}

// NewService opens nothing. If changes are not configured, CurrentStore returns the reason.
func NewService(cfg config.Config, log *slog.Logger, metrics prometheus.Registerer) *Service {
	c := &Service{config: cfg, log: log, metrics: metrics, firstAttemptDone: make(chan struct{})}
	c.unavailableReason.Store(cmp.Or(cfg.ChangesDisabledError(), &ops.Error{
		Message: "dbbot has not reached its own database yet, so it cannot change anything.", Hint: "Try again in a moment. Details: /db ping",
	}))
	return c
}

func (s *Service) CurrentStore() (*storage.Store, error) {
	if reason := s.OwnServerDownReason(); reason != nil {
		return nil, reason
	}
	if o := s.active.Load(); o != nil {
		return o.Store, nil
	}
	return nil, s.unavailableReason.Load()
}

// OwnServerDownReason returns nil unless dbbot's tables are on its private server, and that has ended or has not started.
func (s *Service) OwnServerDownReason() *ops.Error {
	o := s.active.Load()
	switch {
	case o != nil && o.ownServer != nil:
		return o.ownServer.DownReason()
	case o != nil || s.config.ChangesDisabledError() != nil:
		return nil
	case s.config.State.URL == "" && s.config.Path != "" && privateserver.HasServerData(s.config.PrivateServerDir()):
		return s.unavailableReason.Load()
	}
	return nil
}

// WaitForRuns waits until this process runs no request, or until ctx ends.
func (s *Service) WaitForRuns(ctx context.Context) {
	if o := s.active.Load(); o != nil {
		o.queue.WaitForRuns(ctx)
	}
}

// OpenAndRunQueue opens the state database, with as many attempts as necessary, and then runs the queue until ctx ends.
func (s *Service) OpenAndRunQueue(ctx context.Context) error {
	if s.config.ChangesDisabledError() != nil {
		close(s.firstAttemptDone)
		return nil
	}
	finishFirstAttempt := sync.OnceFunc(func() { close(s.firstAttemptDone) })
	for {
		o, err := s.OpenStoreAndQueue(ctx)
		if err == nil {
			s.active.Store(o)
			s.log.Info("the state database is open")
			finishFirstAttempt()
			return s.runQueueAndOwnServer(ctx, o)
		}
		if ctx.Err() != nil {
			return nil
		}
		s.setUnavailable(err)
		finishFirstAttempt()
		ops.Sleep(ctx, retryDelay)
	}
}

// runQueueAndOwnServer returns after ctx has ended and the results of all runs are recorded. Until then, it keeps the
// private server running.
func (s *Service) runQueueAndOwnServer(ctx context.Context, o *storeWithQueue) error {
	var restarting sync.WaitGroup
	defer restarting.Wait()
	if o.ownServer != nil {
		serverCtx, stopRestarting := context.WithCancel(context.WithoutCancel(ctx))
		defer stopRestarting()
		restarting.Go(func() { o.ownServer.RestartWhenEnded(serverCtx, s.log) })
	}

	err := o.queue.Run(ctx)
	if err := o.recordProcessStop(ctx); err != nil {
		s.log.Warn("could not record the stop in the audit log", "error", err)
	}
	return err
}

// WaitForFirstOpenAttempt gives the state database a moment to open, so that dbbot does not refuse a change that somebody types
// right after a deployment. Questions do not need that database, so the wait has a limit.
func (s *Service) WaitForFirstOpenAttempt(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, firstStateOpenTimeout)
	defer cancel()
	select {
	case <-s.firstAttemptDone:
	case <-ctx.Done():
	}
}

// setUnavailable stores the reason for people, and logs it if it is new.
func (s *Service) setUnavailable(err error) {
	explanation := ops.ExplainError(err, "state")
	reason := &ops.Error{Message: "dbbot cannot change anything at the moment. " + explanation.Message, Hint: explanation.Hint, Cause: err}
	last := s.unavailableReason.Swap(reason)
	if last == nil || last.Message != reason.Message {
		s.log.Warn("the state database cannot be used", "error", err)
	}
}

func (s *Service) OpenStoreAndQueue(ctx context.Context) (*storeWithQueue, error) {
	o := &storeWithQueue{}
	cfg := s.config
	if err := CheckStateURL(ctx, cfg); err != nil {
		return nil, err
	}
	key, err := audit.NewKey(cfg.Audit.Key)
	if err != nil {
		return nil, err
	}
	workerID := func() int64 {
		if o.queue == nil { // the queue opens later, and has no number yet
			return 0
		}
		return o.queue.WorkerID()
	}
	o.ownServer, err = StartPrivateServerIfUsed(ctx, cfg)
	if err != nil {
		return nil, err
	}
	o.Store, err = OpenOn(ctx, o.ownServer, cfg, storage.Options{AuditKey: key, MessagesFor: s.Bot.MessagesFor, WorkerID: workerID})
	if err != nil {
		return nil, err
	}
	// recordProcessStart can fail, so it must come before job.New, which registers metrics and can do so only once.
	if err := o.recordProcessStart(ctx, s.config); err != nil {
		o.Store.Close()
		return nil, err
	}
	for _, note := range DescribeUseOfFirstDatabase(ctx, cfg) {
		s.log.Warn(note.Summary + ". " + note.Fix.Verbatim())
	}
	o.checkpoints = s.newCheckpointPublisher(o.Store, key)
	o.queue = job.New(ctx, job.Options{
		Pool: o.Store.BackgroundPool(), DirectURL: cfg.StateURL(), Store: o.Store, Handler: s.Bot,
		Host: hostname(), Version: version.String(), GracePeriod: shutdownGracePeriod,
		Tick: s.Scheduler.Tick, TickInterval: s.config.CheckInterval, Log: s.log, Registry: s.metrics,
	})
	return o, nil
}

// PublishCheckpoint verifies the new entries of the audit log, and publishes a checkpoint of them.
func (s *Service) PublishCheckpoint(ctx context.Context) error {
	o := s.active.Load()
	if o == nil {
		return s.unavailableReason.Load()
	}
	return o.checkpoints.VerifyAuditAndPublishCheckpoint(ctx)
}

func (s *Service) newCheckpointPublisher(store *storage.Store, key audit.Key) *clock.CheckpointPublisher {
	return &clock.CheckpointPublisher{
		Checkpointer: audit.Checkpointer{Key: key, File: s.config.CheckpointFile(), ReadChain: store.ReadAuditChain},
		StateDB:      store, Messenger: s.Bot.Messenger,
		Channel: cmp.Or(s.config.Audit.Channel, s.config.Slack.Channel), UsesThread: s.config.Audit.Channel == "",
	}
}

func (s *Service) Close() {
	if o := s.active.Load(); o != nil {
		o.Store.Close()
	}
}

// CountLiveInstances returns the number of instances that use the same state database, and 1 if there is no state database.
func (s *Service) CountLiveInstances(context.Context) (int, error) {
	if s.config.ChangesDisabledError() != nil {
		return 1, nil
	}
	o := s.active.Load()
	if o == nil {
		return 0, s.unavailableReason.Load()
	}
	return o.queue.CountInstances()
}

// LastInstanceCount returns the last known number of instances, or 0.
func (s *Service) LastInstanceCount() int {
	n, _ := s.CountLiveInstances(context.Background()) // it needs no connection
	return n
}

// FindLastDeparture returns when another instance last ended, or a time long ago.
func (s *Service) FindLastDeparture() time.Time {
	o := s.active.Load()
	if o == nil {
		return time.Time{}
	}
	return o.queue.FindLastDeparture()
}

// PostOnce posts a message in dbbot's default channel, once for all instances and restarts.
func (s *Service) PostOnce(ctx context.Context, key string, view answer.View) error {
	channel := s.config.Slack.Channel
	if channel == "" {
		return nil // the connections are also shown by /db ping
	}
	if s.config.ChangesDisabledError() != nil {
		_, err := s.Bot.Messenger.PostMessage(ctx, chat.Destination{Channel: channel}, key, chat.Post{View: view})
		return err
	}
	state, err := s.CurrentStore()
	if err != nil {
		return err
	}
	return state.UpdateAlarms(ctx, func(alarms alarm.State, _ time.Time) storage.AlarmUpdate {
		message := storage.Message{Key: key, Kind: storage.NoticeMessage, Recipient: channel, Body: bot.MessageBody{View: view}.Encode()}
		return storage.AlarmUpdate{State: alarms, Messages: []storage.Message{message}}
	})
}

// DeferredStore returns the store for commands. While the database is not open, each query returns the reason.
func (s *Service) DeferredStore() *storage.Store {
	return storage.NewDeferred(s.CurrentStoreOrOpenAtTerminal)
}

// CurrentStoreOrOpenAtTerminal returns the open database. At a terminal, the first call opens it.
func (s *Service) CurrentStoreOrOpenAtTerminal(ctx context.Context) (*storage.Store, error) {
	if store, err := s.CurrentStore(); err == nil || !s.IsAtTerminal {
		return store, err
	}
	store, err := OpenIfEnabled(ctx, s.config)
	if err != nil {
		return nil, err
	}
	if !s.active.CompareAndSwap(nil, &storeWithQueue{Store: store}) { // a concurrent call was faster
		store.Close()
	}
	return s.active.Load().Store, nil
}

func (s *Service) Ping(ctx context.Context) error {
	store, err := s.CurrentStoreOrOpenAtTerminal(ctx)
	if err != nil {
		return err
	}
	if err := store.Pool().Ping(ctx); err != nil {
		return &ops.Error{
			Message: "dbbot's own database does not respond: " + terminal.InnermostErrorMessage(err) + ".",
			Hint:    "Details: dbbot check", Cause: err,
		}
	}
	return nil
}
