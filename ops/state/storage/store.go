// Package storage stores dbbot's own data in PostgreSQL, in the schema "dbbot": requests and votes, the commands and
// clicks that dbbot received (the inbox), messages and where they were posted, and the audit chain. Each transition of
// a request is one transaction with all that belongs to it. Read update_request.go first.
package storage

import (
	"context"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/rules/audit"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
)

type Options struct {
	URL ops.Secret
	// AuditKey seals the audit chain. The database never gets it.
	AuditKey audit.Key
	// MessagesFor returns the messages that a transition causes. It must be pure, because it runs inside the
	// transaction.
	MessagesFor func(approval.Transition) []Message
	// QueueWork adds a statement to the transaction that makes the work known. If it is nil, a notification tells all
	// instances.
	QueueWork    func(last *pgx.Batch, work []approval.Work)
	Version      string       // dbbot's version, for the audit
	PolicyDigest string       // digest of the current policy, for the audit
	WorkerID     func() int64 // this process's number, or 0 while it has none; for the audit
	// OwnServer is a database server that runs only for this store; Close stops it. It is nil if somebody else runs the
	// server.
	OwnServer interface{ StopAndRemoveIfTemporary() error }
}

// Store is safe for concurrent use by goroutines and processes. Each call ends with its context, and after callTimeout
// at the latest. All times come from the database's clock.
type Store struct {
	pool           *pgxpool.Pool // has no open connection while nobody needs one
	backgroundPool *pgxpool.Pool // for work that nobody waits for
	options        Options

	// find is set instead of the other fields in a result of NewDeferred.
	find func(context.Context) (*Store, error)
}

// NewDeferred returns a store for callers that exist before the database is open. Each query runs on the store that find
// returns, or fails with its error. The result has no pools of its own, and needs no Close.
func NewDeferred(find func(context.Context) (*Store, error)) *Store { return &Store{find: find} }

var _ approval.Store = (*Store)(nil)

// Pool returns the connection pool, for queries that no method of Store offers.
func (s *Store) Pool() *pgxpool.Pool { return s.pool }

// BackgroundPool returns a pool of two connections for work that nobody waits for.
func (s *Store) BackgroundPool() *pgxpool.Pool { return s.backgroundPool }

type backgroundPoolKey struct{}

// WithBackgroundPool makes the calls with this context use the background pool, so that they take no connection from
// people who wait for an answer.
func WithBackgroundPool(ctx context.Context) context.Context {
	return context.WithValue(ctx, backgroundPoolKey{}, true)
}

func (s *Store) poolFor(ctx context.Context) *pgxpool.Pool {
	if ctx.Value(backgroundPoolKey{}) != nil {
		return s.backgroundPool
	}
	return s.pool
}

// Close closes all connections and stops the store's own server, if there is one.
func (s *Store) Close() {
	s.pool.Close()
	s.backgroundPool.Close()
	if s.options.OwnServer != nil {
		_ = s.options.OwnServer.StopAndRemoveIfTemporary() // the next start of the server repairs what this stop leaves undone
	}
}

type MessageKind string

const (
	CardMessage   MessageKind = "card"   // the one message of a request that dbbot keeps up to date
	ReplyMessage  MessageKind = "reply"  // in the thread of a card, or of another message
	DirectMessage MessageKind = "direct" // to one person
	NoticeMessage MessageKind = "notice" // to a channel
)

// Message is a message to send. Once it is sent, it also says where it was posted.
type Message struct {
	ID            int64
	Key           string             // unique, so that one transition never causes the same message twice
	RequestID     approval.RequestID // zero if the message is about no request
	Kind          MessageKind
	Recipient     string // id of a channel, or of a person for a DirectMessage; for a card, the channel of the request
	Thread        string // of a card: the thread of the request; of a reply about no request: the key of the parent message
	Body          []byte // JSON of the content (bot.MessageBody); empty for a card, which is drawn from the request
	WantedVersion int64  // increases with every change that the message must show
	SentVersion   int64  // the last version that the posted message is known to show
	ButtonToken   string // carried by the buttons: random, 130 bits; empty without buttons

	Channel     string // where it was posted; empty before
	Timestamp   string // Slack's timestamp, which identifies the message in its channel
	Link        string // for people
	MayBePosted bool   // a post was begun, but nobody knows whether it arrived; search for the message before posting it again
	Attempts    int
	IsGivenUp   bool
	CreatedAt   time.Time
	SentAt      time.Time
	SinceSent   time.Duration // since SentAt, by the database's clock; zero if never sent
	LeaseNumber int64         // number of the lease with which LeaseMessage returned it
}

// Invocation is a command as dbbot received it, before parsing.
type Invocation struct {
	IdempotencyKey string
	Who            ops.PersonID
	Text           string // as typed
	Channel        string
	Thread         string
	ReceivedAt     time.Time
	WorkerID       int64  // the process that handles it
	Outcome        string // empty until the command is settled
}

type HomeTab struct {
	Who    ops.PersonID
	Digest string // of the content that the tab shows
}
