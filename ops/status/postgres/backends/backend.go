// Package backends reads single sessions of a server, cancels their queries and terminates them. A signal reaches only the
// session and the work that its plan named. Read backend.go first, then signal.go.
package backends

import (
	"context"
	"strconv"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/status/postgres/ask"
)

// Signaller reads and signals sessions over the connections of a Reader.
type Signaller struct {
	reader *postgres.Reader
}

func New(reader *postgres.Reader) *Signaller { return &Signaller{reader: reader} }

// Backend is one session, with everything that a plan to end it or to cancel its query needs.
type Backend struct {
	SystemID string `json:"System"` // identifier of the PostgreSQL cluster
	Database string // name of the database in the cluster
	Role     string // the role as which dbbot reads the session, and would signal it

	PID                int                    `json:"pid"`
	InThisDatabase     bool                   `json:"here"` // it is connected to this database
	IsDbbot            bool                   `json:"own"`  // it belongs to dbbot: to this process or to another one
	BackendType        string                 `json:"kind"` // "client backend", "autovacuum worker" …
	LeaderPID          int                    `json:"leader"`
	SessionStart       *time.Time             `json:"started"`     // nil if dbbot's role may not see it
	TransactionStart   *time.Time             `json:"transaction"` // nil if no transaction is open
	QueryStart         *time.Time             `json:"query_start"`
	StateChange        *time.Time             `json:"state_change"`
	User               string                 `json:"user"`
	Superuser          bool                   `json:"superuser"`
	Application        string                 `json:"application"`
	ClientAddress      string                 `json:"client"` // address, or "a socket"; empty if dbbot's role may not see it
	State              string                 `json:"state"`
	WaitEventType      string                 `json:"wait"`
	Query              postgres.NormalizedSQL `json:"query"`
	PreventsWraparound bool                   `json:"wraparound"` // an autovacuum that prevents the server from running out of transaction ids
	MaySignal          bool                   `json:"signal"`     // Role may send it a signal

	Purpose postgres.Purpose `json:"purpose"`

	PeersIdleSince []time.Time `json:"peers"` // of each ordinary session of its client that is idle in the same way

	Blocked      []postgres.LockWait // sessions that wait for it, directly or indirectly, the longest wait first
	BlockedFault *ops.Error          `json:"Unseen"` // why Blocked is unknown; nil if Blocked is valid
}

// ReadBackend reads one session of a database over url. If the role of url may not signal the session, it also tries the role
// of migrate_url. found is false if no session has this pid. Errors are *ops.Error; they wrap ops.ErrUnavailable if the
// database did not answer.
func (s *Signaller) ReadBackend(ctx context.Context, name string, pid int) (b Backend, found bool, err error) {
	ctx, d, end, err := s.beginOperation(ctx, name)
	if err != nil {
		return Backend{}, false, err
	}
	defer end()
	_, b, err = readSignallableBackend(ctx, d, pid)
	return b, b.PID != 0, err
}

// beginOperation registers an operation, which closing the Reader cancels and waits for. The caller must call end.
func (s *Signaller) beginOperation(ctx context.Context, name string) (_ context.Context, _ *ask.Database, end func(), _ error) {
	_, conns, fault := s.reader.FindDatabase(name)
	if fault != nil {
		return ctx, nil, nil, fault
	}

	ctx, end = s.reader.BeginOperation(ctx)
	return ctx, conns, end, nil
}

// readSignallableBackend reads a session and returns the connection whose role may signal it. If neither role may, it returns
// the connection of url.
func readSignallableBackend(ctx context.Context, d *ask.Database, pid int) (*ask.Conn, Backend, error) {
	b, err := readBackend(ctx, d.Reader, pid)
	if err != nil || b.PID == 0 || b.canSignal() || d.Owner == nil {
		return d.Reader, b, err
	}
	asOwner, err := readBackend(ctx, d.Owner, pid)
	isSameDatabase := asOwner.SystemID == b.SystemID && asOwner.Database == b.Database
	if err == nil && asOwner.canSignal() && isSameDatabase {
		return d.Owner, asOwner, nil
	}
	return d.Reader, b, nil
}

// canSignal reports whether Role may signal the session. Without its start time, a signal could hit another session that has
// got the same pid since.
func (b Backend) canSignal() bool { return b.MaySignal && b.SessionStart != nil }

// readBackend reads a session over one connection. If no session has this pid, the PID of the result is 0.
func readBackend(ctx context.Context, conn *ask.Conn, pid int) (Backend, error) {
	var reading postgres.Reading[struct {
		System, Database, User string
		Backend                *Backend
	}]
	var locks postgres.Reading[postgres.Locks]
	err := runQueriesOn(ctx, conn, postgres.QueryInto("backend", &reading).WithArgs(strconv.Itoa(pid)), postgres.QueryInto("locks", &locks))
	if err == nil && reading.Fault != nil {
		err = reading.Fault
	}
	if err != nil {
		return Backend{}, err
	}
	answer := reading.Value
	b := Backend{}
	if answer.Backend != nil {
		b = *answer.Backend
		b.Blocked, b.BlockedFault = locks.Value.AllWaitersOf(pid), locks.Fault
	}
	b.SystemID, b.Database, b.Role = answer.System, answer.Database, answer.User
	b.convertTimesToUTC()
	return b, nil
}

// convertTimesToUTC makes equal times equal in JSON, whatever time zone the server uses. Plans are compared by their bytes.
func (b *Backend) convertTimesToUTC() {
	for _, t := range []*time.Time{b.SessionStart, b.TransactionStart, b.QueryStart, b.StateChange} {
		if t != nil {
			*t = t.UTC()
		}
	}
}

// runQueriesOn runs queries over one connection, in one round trip. Each query stores its own answer or fault. An error means
// that some answers are missing.
func runQueriesOn(ctx context.Context, conn *ask.Conn, queries ...postgres.Query) error {
	return conn.RunExclusively(ctx, postgres.BindQueries(&postgres.Server{User: conn.Driver.User}, queries...))
}
