package lockwait

import (
	"context"
	_ "embed"
	"encoding/json"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/connect"
)

// Session is a session that holds a lock. Fields that dbbot's role may not see are empty.
type Session struct {
	ops.LockHolder // ConnectedAt is the start of its transaction. PID is nil for a prepared transaction
	SessionStart   *time.Time
	QueryStart     *time.Time
	State          string
	Transaction    string // its virtual id, which every role can read
	IsAutovacuum   bool
}

// Holder is a transaction that holds a conflicting lock, or has asked for one.
type Holder struct {
	Session
	Relation  string // the name for people; empty if dbbot does not know what the transaction holds
	TableSQL  string // the relation's name for LOCK; empty if it is no ordinary table
	Statement int    // that needs the relation; negative if it is unknown
	Age       time.Duration
}

// Needs says what a change would wait for.
type Needs struct {
	Locks        []Lock
	SearchPath   []string
	Transactions []string // that have blocked an attempt, for example with a row
}

// IsEmpty reports whether nobody can be a holder.
func (n Needs) IsEmpty() bool { return len(n.Locks) == 0 && len(n.Transactions) == 0 }

//go:embed holders.sql
var holdersSQL string

// ReadHolders returns the transactions for which the change would wait, the oldest first. It locks none of its tables.
func (n Needs) ReadHolders(ctx context.Context, database connect.Reader) (holders []Holder, _ error) {
	type neededLock struct {
		Lock
		Conflicts []string
	}
	locks := make([]neededLock, len(n.Locks))
	for i, lock := range n.Locks {
		locks[i] = neededLock{Lock: lock, Conflicts: conflictingModes[lock.Mode]}
	}
	encoded, err := json.Marshal(locks)
	if err != nil {
		return nil, err
	}

	var batch pgx.Batch
	query := batch.Queue(holdersSQL, string(encoded), n.SearchPath, n.Transactions)
	query.Query(connect.CollectInto(&holders, scanHolder))
	err = database.SendBatch(ctx, &batch).Close()
	return holders, err
}

func scanHolder(row pgx.CollectableRow) (h Holder, _ error) {
	var seconds float64
	err := row.Scan(&h.Transaction, &h.PID, &h.Application, &h.Role, &h.Client,
		&h.ConnectedAt, &h.SessionStart, &h.QueryStart, &h.State, &h.IsAutovacuum,
		&h.Relation, &h.TableSQL, &h.Statement, &seconds)
	h.Age = time.Duration(seconds * float64(time.Second))
	return h, err
}

const detailsSQL = `SELECT /* dbbot */ host(client_addr), xact_start, backend_start, query_start, coalesce(state, '')
	FROM pg_catalog.pg_stat_activity
	WHERE pid = $1 AND pid IN (SELECT pid FROM pg_catalog.pg_locks WHERE virtualtransaction = $2)`

// ReadDetails adds what only a role with pg_read_all_stats sees of another role's session.
func (s *Session) ReadDetails(ctx context.Context, monitor connect.RowQuerier) error {
	row := monitor.QueryRow(ctx, detailsSQL, s.PID, s.Transaction)
	return row.Scan(&s.Client, &s.ConnectedAt, &s.SessionStart, &s.QueryStart, &s.State)
}

// FormatName names the session without its times.
func (s Session) FormatName() string {
	switch {
	case s.IsAutovacuum:
		return "autovacuum"
	case s.PID == nil:
		return "a prepared transaction"
	}

	s.ConnectedAt = nil
	return s.LockHolder.String()
}

// String names the session, and says when its transaction began.
func (s Session) String() string {
	if s.ConnectedAt == nil {
		return s.FormatName()
	}
	return s.FormatName() + ", in a transaction since " + s.ConnectedAt.UTC().Format("15:04:05") + " UTC"
}
