// Package state finds and opens dbbot's own database, and keeps it open while the bot runs. Read service.go first.
package state

import (
	"cmp"
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dbbot/dbbot/bot"
	"github.com/dbbot/dbbot/bot/clock"
	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/cmd/dbbot/terminal"
	"github.com/dbbot/dbbot/cmd/dbbot/version"
	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/alarm"
	"github.com/dbbot/dbbot/ops/approval"
	"github.com/dbbot/dbbot/ops/audit"
	"github.com/dbbot/dbbot/ops/job"
	"github.com/dbbot/dbbot/ops/statedb"
	"github.com/dbbot/dbbot/ops/trend"

	"github.com/prometheus/client_golang/prometheus"
)

// Service opens dbbot's own database, on which requests, approvals and runs depend, and keeps it open. Everything else
// starts without it: questions work while that database is down, and people need them most then.
type Service struct {
	config            config.Config
	log               *slog.Logger
	metrics           prometheus.Registerer
	MessagesFor       func(approval.Transition) []statedb.Message
	Handler           job.Handler
	Messenger         bot.Messenger
	RunEveryMinute    func(context.Context) error    // runs the scheduler; nil at a terminal
	IsAtTerminal      bool                           // true if nothing can be changed here, and the first question opens the database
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

func (ss *Service) CurrentStore() (*statedb.Store, error) {
	if o := ss.active.Load(); o != nil {
		return o.Store, nil
	}
	return nil, ss.unavailableReason.Load()
}

// cardUpdateTimeout is short, because a run waits for the update of its card.
const cardUpdateTimeout = time.Second

// ShowOnCard shows on the card of a running request what people can do about it. The zero View removes that part of the card.
func (ss *Service) ShowOnCard(r approval.Request, view answer.View) {
	ctx, cancel := context.WithTimeout(context.Background(), cardUpdateTimeout)
	defer cancel()
	state, err := ss.CurrentStore()
	if err == nil {
		err = state.SetRunningView(ctx, r.ID, r.Fence, bot.EncodeView(view))
	}
	if err != nil {
		ss.log.Warn("could not show on the card what the run waits for", "request", int64(r.ID), "error", err)
	}
}

// OpenAndRunQueue opens the state database, with as many attempts as necessary, and then runs the queue until ctx ends.
func (ss *Service) OpenAndRunQueue(ctx context.Context) error {
	if ss.config.ChangesDisabledError() != nil {
		close(ss.firstAttemptDone)
		return nil
	}
	finishFirstAttempt := sync.OnceFunc(func() { close(ss.firstAttemptDone) })
	for {
		o, err := ss.OpenStoreAndQueue(ctx)
		if err == nil {
			ss.active.Store(o)
			ss.log.Info("the state database is open")
			finishFirstAttempt()
			err = o.queue.Run(ctx) // returns after ctx has ended and the results of all runs are recorded
			if err := o.recordProcessStop(ctx); err != nil {
				ss.log.Warn("could not record the stop in the audit log", "error", err)
			}
			return err
		}
		if ctx.Err() != nil {
			return nil
		}
		ss.setUnavailable(err)
		finishFirstAttempt()
		ops.Sleep(ctx, retryDelay)
	}
}

// WaitForFirstOpenAttempt gives the state database a moment to open, so that dbbot does not refuse a change that somebody types
// right after a deployment. The timeout is short, because questions do not need that database.
func (ss *Service) WaitForFirstOpenAttempt(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, firstStateOpenTimeout)
	defer cancel()
	select {
	case <-ss.firstAttemptDone:
	case <-ctx.Done():
	}
}

// setUnavailable stores the reason for people, and logs it if it is new.
func (ss *Service) setUnavailable(err error) {
	explanation := ops.ExplainError(err, "state")
	reason := &ops.Error{Message: "dbbot cannot change anything at the moment. " + explanation.Message, Hint: explanation.Hint, Cause: err}
	last := ss.unavailableReason.Swap(reason)
	if last == nil || last.Message != reason.Message {
		ss.log.Warn("the state database cannot be used", "error", err)
	}
}

func (ss *Service) OpenStoreAndQueue(ctx context.Context) (*storeWithQueue, error) {
	o := &storeWithQueue{}
	cfg := UseTablesOfEarlierVersion(ctx, ss.config)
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
	o.Store, err = open(ctx, cfg, statedb.Options{AuditKey: key, MessagesFor: ss.MessagesFor, WorkerID: workerID})
	if err != nil {
		return nil, err
	}
	// recordProcessStart can fail, so it must come before job.New, which registers metrics and can do so only once.
	if err := o.recordProcessStart(ctx, ss.config); err != nil {
		o.Store.Close()
		return nil, err
	}
	checkpoints := &clock.CheckpointPublisher{
		Checkpointer:     audit.Checkpointer{Key: key, File: ss.config.CheckpointFile(), ReadChain: o.Store.ReadAuditChain},
		RecordAuditEntry: o.Store.RecordAuditEntry,
		PostView:         ss.postInAuditChannel,
	}
	o.queue = job.New(ctx, job.Options{
		Pool: o.Store.BackgroundPool(), DirectURL: cfg.StateURL(), Store: o.Store, Handler: ss.Handler,
		Host: hostname(), Version: version.String(), GracePeriod: shutdownGracePeriod,
		MakeCheckpoint: checkpoints.VerifyAuditAndPublishCheckpoint, CheckpointInterval: ss.config.Audit.CheckpointInterval,
		RunEveryMinute: ss.RunEveryMinute, Log: ss.log, Registry: ss.metrics,
	})
	return o, nil
}

func (ss *Service) Close() {
	if o := ss.active.Load(); o != nil {
		o.Store.Close()
	}
}

// postInAuditChannel posts a checkpoint in the configured channel, if there is one.
func (ss *Service) postInAuditChannel(ctx context.Context, view answer.View) error {
	channel := cmp.Or(ss.config.Audit.Channel, ss.config.Slack.Channel)
	if channel == "" {
		return nil
	}
	_, err := ss.Messenger.PostMessage(ctx, bot.Destination{Channel: channel}, ops.NewReference(), bot.Post{View: view})
	return err
}

// CountLiveReplicas returns the number of replicas that use the same state database, and 1 if there is no state database.
func (ss *Service) CountLiveReplicas(context.Context) (int, error) {
	if ss.config.ChangesDisabledError() != nil {
		return 1, nil
	}
	o := ss.active.Load()
	if o == nil {
		return 0, ss.unavailableReason.Load()
	}
	return o.queue.CountReplicas()
}

// LastReplicaCount returns the last known number of replicas, or 0.
func (ss *Service) LastReplicaCount() int {
	n, _ := ss.CountLiveReplicas(context.Background()) // it needs no connection
	return n
}

// PostOnce posts a message in dbbot's default channel, once for all replicas and restarts.
func (ss *Service) PostOnce(ctx context.Context, key string, view answer.View) error {
	channel := ss.config.Slack.Channel
	if channel == "" {
		return nil // the connections are also shown by /db ping
	}
	if ss.config.ChangesDisabledError() != nil {
		_, err := ss.Messenger.PostMessage(ctx, bot.Destination{Channel: channel}, key, bot.Post{View: view})
		return err
	}
	state, err := ss.CurrentStore()
	if err != nil {
		return err
	}
	return state.UpdateAlarms(ctx, func(alarms alarm.State, _ time.Time) statedb.AlarmUpdate {
		message := statedb.Message{Key: key, Kind: statedb.NoticeMessage, Recipient: channel, Body: bot.MessageBody{View: view}.Encode()}
		return statedb.AlarmUpdate{State: alarms, Messages: []statedb.Message{message}}
	})
}

// The methods below answer questions about requests and the audit, or return the reason why the database is not open.

// CurrentStoreOrOpenAtTerminal returns the open database. At a terminal, the first call opens it.
func (ss *Service) CurrentStoreOrOpenAtTerminal(ctx context.Context) (*statedb.Store, error) {
	if s, err := ss.CurrentStore(); err == nil || !ss.IsAtTerminal {
		return s, err
	}
	store, err := OpenIfEnabled(ctx, ss.config)
	if err != nil {
		return nil, err
	}
	if !ss.active.CompareAndSwap(nil, &storeWithQueue{Store: store}) { // a concurrent call was faster
		store.Close()
	}
	return ss.active.Load().Store, nil
}

func (ss *Service) Ping(ctx context.Context) error {
	s, err := ss.CurrentStoreOrOpenAtTerminal(ctx)
	if err != nil {
		return err
	}
	if err := s.Pool().Ping(ctx); err != nil {
		return &ops.Error{
			Message: "dbbot's own database does not respond: " + terminal.InnermostErrorMessage(err) + ".",
			Hint:    "Details: dbbot check", Cause: err,
		}
	}
	return nil
}

func queryState[T any](ctx context.Context, c *Service, read func(*statedb.Store) (T, error)) (result T, err error) {
	s, err := c.CurrentStoreOrOpenAtTerminal(ctx)
	if err != nil {
		return result, err
	}
	return read(s)
}

func (ss *Service) FindRequest(ctx context.Context, id approval.RequestID) (approval.Request, error) {
	return queryState(ctx, ss, func(s *statedb.Store) (approval.Request, error) { return s.FindRequest(ctx, id) })
}

// ListRequests returns the newest requests first.
func (ss *Service) ListRequests(ctx context.Context, f approval.Filter) ([]approval.Request, error) {
	return queryState(ctx, ss, func(s *statedb.Store) ([]approval.Request, error) { return s.ListRequests(ctx, f) })
}

// ReadCardLinks returns the addresses of the messages that show the requests.
func (ss *Service) ReadCardLinks(ctx context.Context, ids []approval.RequestID) (map[approval.RequestID]string, error) {
	return queryState(ctx, ss, func(s *statedb.Store) (map[approval.RequestID]string, error) { return s.ReadCardLinks(ctx, ids) })
}

// ListAuditEntries returns the newest entries first.
func (ss *Service) ListAuditEntries(ctx context.Context, f audit.Filter) ([]audit.Entry, error) {
	return queryState(ctx, ss, func(s *statedb.Store) ([]audit.Entry, error) { return s.ListAuditEntries(ctx, f) })
}

func (ss *Service) ReadAlarmState(ctx context.Context) (alarm.State, error) {
	return queryState(ctx, ss, func(s *statedb.Store) (alarm.State, error) { return s.ReadAlarmState(ctx) })
}

func (ss *Service) ReadHistory(ctx context.Context, database string, maxAge time.Duration) (trend.History, error) {
	return queryState(ctx, ss, func(s *statedb.Store) (trend.History, error) { return s.ReadHistory(ctx, database, maxAge) })
}

func (ss *Service) CreateAgentToken(ctx context.Context, owner ops.Person) (ops.AgentToken, error) {
	return queryState(ctx, ss, func(s *statedb.Store) (ops.AgentToken, error) { return s.CreateAgentToken(ctx, owner) })
}

func (ss *Service) ListAgentTokens(ctx context.Context, owner ops.PersonID) ([]ops.AgentToken, error) {
	return queryState(ctx, ss, func(s *statedb.Store) ([]ops.AgentToken, error) { return s.ListAgentTokens(ctx, owner) })
}

func (ss *Service) RevokeAgentToken(ctx context.Context, owner ops.Person, id string) error {
	_, err := queryState(ctx, ss, func(s *statedb.Store) (struct{}, error) { return struct{}{}, s.RevokeAgentToken(ctx, owner, id) })
	return err
}

// FindAgentToken returns approval.ErrNotFound if no valid token has this secret.
func (ss *Service) FindAgentToken(ctx context.Context, secret ops.Secret) (ops.AgentToken, error) {
	return queryState(ctx, ss, func(s *statedb.Store) (ops.AgentToken, error) { return s.FindAgentToken(ctx, secret) })
}
